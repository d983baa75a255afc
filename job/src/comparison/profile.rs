//! The knowledge about a job that its serial runs provide: which data counts, and what each request does.
//!
//! The calibration builds one [`Profile`] before the search. Requests are recognised by their fingerprint,
//! which is their text without its values. For example, if `UPDATE accounts SET balance = 990` changed the
//! compared data when the job ran alone, then every `UPDATE` of that form is a write. The class of its
//! response says whether it has taken effect in a trial, where the data is not read after each request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_servers::wire::Answer;

use super::difference::{differences, excess};
use super::hold::Hold;
use super::normaliser::Normaliser;
use super::trace::Trace;
use crate::record::Program;
use crate::record::exchange::Exchange;
use crate::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::record::state::{Row, Rows};
use crate::settings::Schedule;

/// The fingerprints of some requests, each with the classes of response that it got when it had an effect.
#[derive(Clone, Default)]
pub(crate) struct Fingerprints(BTreeMap<String, BTreeSet<Answer>>);

impl Fingerprints {
    fn add(&mut self, exchange: &Exchange) {
        self.0.entry(exchange.id.fingerprint.clone()).or_default().insert(exchange.summary.answer);
    }

    /// Returns `true` if an exchange has one of these fingerprints, whatever its response.
    pub(crate) fn contains(&self, exchange: &Exchange) -> bool {
        self.0.contains_key(&exchange.id.fingerprint)
    }

    /// Returns `true` if an exchange has one of these fingerprints, and a response that has gone with an
    /// effect.
    pub(crate) fn has_succeeded(&self, exchange: &Exchange) -> bool {
        self.0.get(&exchange.id.fingerprint).is_some_and(|answers| answers.contains(&exchange.summary.answer))
    }
}

/// The behaviour of a job that runs alone. An instance that departs from it is waiting for another.
#[derive(Clone, Default)]
pub(crate) struct SoloBehaviour {
    /// For each fingerprint and class of response, the most times that one run sends the same masked text. An
    /// instance that exceeds this is polling.
    pub(crate) repeats: BTreeMap<(String, Answer), usize>,
    /// The longest time for which it sleeps.
    pub(crate) longest_sleep: Duration,
}

/// The requests with which one trace of a program has changed the data. An instance that has made all the
/// writes of one such set has done its work.
#[derive(Clone)]
pub(crate) struct WriteSet {
    pub(crate) program: Program,
    pub(crate) fingerprints: BTreeSet<String>,
}

/// A column, key or endpoint and a row in it, named as in a `Difference`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NumberId {
    pub(crate) name: String,
    pub(crate) row: String,
}

/// The summary of a job's serial runs, against which each trial is read.
#[derive(Clone)]
pub(crate) struct Profile {
    /// The job alone, and then the instance that follows it. With a rival, two more traces follow for the
    /// order that begins with the rival.
    pub(crate) traces: Vec<Trace>,
    pub(crate) normaliser: Normaliser,
    pub(crate) solo_behaviour: SoloBehaviour,
    /// The requests that take a lock.
    pub(crate) acquires: Fingerprints,
    /// The requests that release a lock.
    pub(crate) releases: Fingerprints,
    /// The requests that claim an item for some time, and change no other table or key.
    pub(crate) claims: Fingerprints,
    /// The requests that change the compared data.
    pub(crate) writes: Fingerprints,
    /// The writes of each trace that has any.
    pub(crate) write_sets: Vec<WriteSet>,
    /// The place and the name of each difference between the prepared data and that after a serial run.
    pub(crate) touched: BTreeSet<(String, String)>,
    /// The amount by which a second run changes each number that it changes.
    pub(crate) steps: BTreeMap<NumberId, f64>,
}

impl Profile {
    pub(crate) fn new(traces: Vec<Trace>, normaliser: Normaliser, serial_runs: &SerialRuns) -> Profile {
        let (solo_behaviour, acquires, releases, writes, write_sets, touched, steps) = Default::default();
        let mut profile = Profile {
            traces,
            normaliser,
            solo_behaviour,
            acquires,
            releases,
            claims: Fingerprints::default(),
            writes,
            write_sets,
            touched,
            steps,
        };
        let data_after =
            |order: &Order| profile.normaliser.normalise(&serial_runs[order].state, &ClockAdvance::default());
        for (order, serial) in serial_runs {
            profile.solo_behaviour.longest_sleep =
                profile.solo_behaviour.longest_sleep.max(serial.longest_sleep);
            profile.touched.extend(
                differences(&data_after(order), &Rows::default())
                    .into_iter()
                    .map(|change| (change.place, change.name)),
            );
        }
        // A second run shows the step even of a number that the first run creates.
        if let Some(two_runs) = serial_runs.keys().find(|order| order.programs.len() == 2) {
            for change in differences(&data_after(two_runs), &data_after(&two_runs.prefix(1))) {
                if let Some(step) = excess(&change) {
                    profile.steps.insert(NumberId { name: change.name, row: change.row }, step);
                }
            }
        }
        profile.learn_requests();
        profile
    }

    /// Finds the writes, acquires and releases of each trace, and counts its repeated requests.
    fn learn_requests(&mut self) {
        for trace in &self.traces {
            let commits = trace.commits();
            let authors = |index: usize| {
                trace.authors(index, &commits).into_iter().map(|author| &trace.exchanges[author])
            };

            // A request that changes only a lock or ignored data leaves the normalised data as it was, and is
            // no write.
            let mut fingerprints = BTreeSet::new();
            for (&index, states) in trace.observations.iter().filter(|(index, _)| trace.has_effect(**index)) {
                let [before, after] =
                    states.each_ref().map(|state| self.normaliser.normalise(state, &ClockAdvance::default()));
                for author in authors(index).filter(|_| before != after) {
                    self.writes.add(author);
                    fingerprints.insert(author.id.fingerprint.clone());
                }
            }
            if !fingerprints.is_empty() {
                self.write_sets.push(WriteSet { program: trace.program, fingerprints });
            }

            for hold in trace.holds.iter().filter(|hold| hold.to.is_some() && hold.is_timed()) {
                let [before, after] = &trace.observations[&hold.from];
                if after.rows.minus(&before.rows).places().len() == 1 {
                    self.claims.add(trace.acquire(hold));
                }
            }

            for lock in trace.locks() {
                self.acquires.add(trace.acquire(lock));
                let Some(end) = lock.to else { continue };
                if lock.is_of_session() {
                    // Such a lock can also end with its transaction or its connection. Only an explicit call
                    // counts, such as `pg_advisory_unlock` or `RELEASE_LOCK`.
                    let request = &trace.exchanges[end];
                    if ["unlock", "release_"].iter().any(|word| request.id.fingerprint.contains(word)) {
                        self.releases.add(request);
                    }
                } else if let Some(release) = authors(end).next_back() {
                    self.releases.add(release);
                }
            }

            let mut counts = BTreeMap::new();
            for sent in &trace.exchanges {
                let count = counts.entry((&sent.masked_text, sent.summary.answer)).or_insert(0);
                *count += 1;
                let most = self
                    .solo_behaviour
                    .repeats
                    .entry((sent.id.fingerprint.clone(), sent.summary.answer))
                    .or_default();
                *most = (*most).max(*count);
            }
        }
    }

    /// Returns `true` if the job changes more than the row of its lock, which its first run may have to
    /// create.
    pub(crate) fn has_data(&self, serial_runs: &SerialRuns) -> bool {
        let locks = self.traces.iter().flat_map(Trace::locks);
        let lock_rows: Vec<_> = locks
            .filter(|lock| lock.is_created && !lock.is_deleted)
            .filter_map(|lock| lock.row.as_ref())
            .collect();
        let is_data =
            |row: &Row| lock_rows.iter().all(|lock| (&lock.place, &lock.key) != (&row.place, &row.key));
        !self.write_sets.is_empty()
            && serial_runs.values().any(|serial| {
                self.normaliser.normalise(&serial.state, &ClockAdvance::default()).counts.keys().any(is_data)
            })
    }

    /// Returns `true` if the prepared data has a key that expires, or if that is unknown.
    pub(crate) fn has_prepared_lifetimes(&self) -> bool {
        self.traces[0].observations.get(&0).is_none_or(|[before, _]| !before.lifetimes.is_empty())
    }

    /// Returns `true` if an exchange is a write that has taken effect, or will with its transaction.
    ///
    /// Its response must be like one that has gone with an effect in a serial run, or else plainly positive,
    /// as a row count above zero is.
    pub(crate) fn has_written(&self, exchange: &Exchange) -> bool {
        self.writes.has_succeeded(exchange)
            || self.writes.contains(exchange) && exchange.summary.answer == Answer::Yes
    }

    /// Returns `true` if a request of this fingerprint occurs in a serial run.
    pub(crate) fn knows(&self, exchange: &Exchange) -> bool {
        self.solo_behaviour.repeats.keys().any(|(fingerprint, _)| *fingerprint == exchange.id.fingerprint)
    }

    /// Returns `true` for a key that the job leaves behind, and that would be compared if it lived longer.
    pub(crate) fn is_short_lived(&self, hold: &Hold) -> bool {
        let is_wanted = hold.row.as_ref().is_some_and(|row| {
            self.normaliser.selection.apply(row).is_some() && self.normaliser.is_transient(row)
        });
        is_wanted && !hold.is_released
    }

    /// Returns `true` if an instance has tried to take a lock, and has never got one.
    pub(crate) fn is_locked_out(&self, exchanges: &[&Exchange]) -> bool {
        exchanges.iter().any(|sent| self.acquires.contains(sent))
            && !exchanges.iter().any(|sent| self.acquires.has_succeeded(sent))
    }

    /// Returns the trace of A, the instance that suffers the fault, in a schedule.
    pub(crate) fn trace(&self, schedule: Schedule) -> &Trace {
        // Each order of two programs has two traces, and without a rival there is only one order. A later run
        // is the second of the order that starts with the other program.
        let order = usize::from(schedule.is_swapped != schedule.is_later_run);
        &self.traces[(2 * order + usize::from(schedule.is_later_run)) % self.traces.len()]
    }

    /// Returns a schedule with its stop numbered as `--schedule` takes it. See [`Trace::numbering`].
    pub(crate) fn numbered(&self, schedule: Schedule) -> Schedule {
        let stop =
            self.trace(schedule).numbering().into_iter().position(|index| Some(index) == schedule.stop);
        Schedule { stop, ..schedule }
    }

    /// Returns the trace that B would have if it were in A's place.
    pub(crate) fn rival_trace(&self, schedule: Schedule) -> &Trace {
        self.trace(Schedule { is_swapped: !schedule.is_swapped, ..schedule })
    }
}
