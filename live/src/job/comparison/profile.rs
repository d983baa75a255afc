//! What serial runs show about a job: which data counts, and what each request does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_scenarios::internal::job::Schedule;

use super::difference::{differences, excess};
use super::hold::Hold;
use super::normaliser::Normaliser;
use super::trace::Trace;
use crate::job::record::Program;
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::job::record::state::{Row, Rows};
use crate::wire::Answer;

/// The fingerprints of some requests, each with the responses that it got when it had an effect.
#[derive(Default)]
pub(crate) struct Fingerprints(BTreeMap<String, BTreeSet<Answer>>);

impl Fingerprints {
    fn add(&mut self, exchange: &Exchange) {
        self.0.entry(exchange.id.fingerprint.clone()).or_default().insert(exchange.summary.answer);
    }

    pub(crate) fn contains(&self, exchange: &Exchange) -> bool {
        self.0.contains_key(&exchange.id.fingerprint)
    }

    /// Returns `true` if an exchange is one of them, and has got such a response.
    pub(crate) fn has_succeeded(&self, exchange: &Exchange) -> bool {
        self.0.get(&exchange.id.fingerprint).is_some_and(|it| it.contains(&exchange.summary.answer))
    }
}

/// The behaviour of a job that runs alone. An instance that departs from it is waiting for another.
#[derive(Clone, Default)]
pub(crate) struct SoloBehaviour {
    /// For each fingerprint of request and class of response, the most times that one attempt occurs in a run.
    pub(crate) repeats: BTreeMap<(String, Answer), usize>,
    /// The longest time for which it sleeps.
    pub(crate) longest_sleep: Duration,
}

/// The requests with which one trace of a program has changed the data.
pub(crate) struct WriteSet {
    pub(crate) program: Program,
    pub(crate) fingerprints: BTreeSet<String>,
}

pub(crate) struct Profile {
    /// The job alone, the instance that follows it, and with a rival the same in the other order.
    pub(crate) traces: Vec<Trace>,
    pub(crate) normaliser: Normaliser,
    pub(crate) solo_behaviour: SoloBehaviour,
    pub(crate) acquires: Fingerprints,
    pub(crate) releases: Fingerprints,
    /// The requests that change the data, and those of each trace that has any.
    pub(crate) writes: Fingerprints,
    pub(crate) write_sets: Vec<WriteSet>,
    /// The place and the name of each difference between the prepared data and that after a serial run.
    pub(crate) touched: BTreeSet<(String, String)>,
    /// The amount by which a second run changes each number that it changes, by its name and its row.
    pub(crate) steps: BTreeMap<(String, String), f64>,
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
            writes,
            write_sets,
            touched,
            steps,
        };
        let view =
            |order: &Order| profile.normaliser.normalise(&serial_runs[order].state, &ClockAdvance::default());
        for (order, serial) in serial_runs {
            profile.solo_behaviour.longest_sleep =
                profile.solo_behaviour.longest_sleep.max(serial.longest_sleep);
            profile.touched.extend(
                differences(&view(order), &Rows::default())
                    .into_iter()
                    .map(|change| (change.place, change.name)),
            );
        }
        let both = serial_runs.keys().find(|order| order.programs.len() == 2);
        for change in both.into_iter().flat_map(|both| differences(&view(both), &view(&both.prefix(1)))) {
            profile.steps.extend(excess(&change).map(|step| ((change.name, change.row), step)));
        }
        profile.learn_requests();
        profile
    }

    fn learn_requests(&mut self) {
        for trace in &self.traces {
            let commits = trace.commits();
            let authors =
                |index: usize| trace.authors(index, &commits).into_iter().map(|it| &trace.exchanges[it]);
            let mut work = BTreeSet::new();
            for (&index, states) in trace.observations.iter().filter(|it| trace.has_effect(*it.0)) {
                let [old, new] =
                    states.each_ref().map(|it| self.normaliser.normalise(it, &ClockAdvance::default()));
                for author in authors(index).filter(|_| old != new) {
                    self.writes.add(author);
                    work.insert(author.id.fingerprint.clone());
                }
            }
            self.write_sets.extend(
                (!work.is_empty()).then_some(WriteSet { program: trace.program, fingerprints: work }),
            );
            for lock in trace.locks() {
                self.acquires.add(trace.acquire(lock));
                if lock.is_of_session() {
                    // Such a lock can also end with its transaction or its connection.
                    let is_release = |it: &&Exchange| {
                        ["unlock", "release_"].iter().any(|word| it.id.fingerprint.contains(word))
                    };
                    lock.to
                        .map(|it| &trace.exchanges[it])
                        .iter()
                        .copied()
                        .filter(is_release)
                        .for_each(|it| self.releases.add(it));
                } else {
                    lock.to
                        .and_then(|it| authors(it).next_back())
                        .into_iter()
                        .for_each(|it| self.releases.add(it));
                }
            }
            let mut counts = BTreeMap::new();
            for it in &trace.exchanges {
                let count = counts.entry((&it.masked_text, it.summary.answer)).or_insert(0);
                *count += 1;
                let most = self
                    .solo_behaviour
                    .repeats
                    .entry((it.id.fingerprint.clone(), it.summary.answer))
                    .or_default();
                *most = (*most).max(*count);
            }
        }
    }

    /// Returns `true` if the job changes more than the row of its lock, which its first run may have to create.
    pub(crate) fn has_data(&self, serial_runs: &SerialRuns) -> bool {
        let created = self.traces.iter().flat_map(Trace::locks).filter(|it| it.is_created && !it.is_deleted);
        let created = Vec::from_iter(created.filter_map(|it| it.row.as_ref()));
        let is_data = |row: &Row| created.iter().all(|it| (&it.place, &it.key) != (&row.place, &row.key));
        !self.write_sets.is_empty()
            && serial_runs.values().any(|it| {
                self.normaliser.normalise(&it.state, &ClockAdvance::default()).counts.keys().any(is_data)
            })
    }

    /// Returns `true` if the prepared data has a key that expires, or if that is unknown.
    pub(crate) fn has_prepared_lifetimes(&self) -> bool {
        self.traces[0].observations.get(&0).is_none_or(|[before, _]| !before.lifetimes.is_empty())
    }

    /// Returns `true` if a write has taken effect, or will with its transaction.
    pub(crate) fn has_written(&self, exchange: &Exchange) -> bool {
        self.writes.has_succeeded(exchange)
            || self.writes.contains(exchange) && exchange.summary.answer == Answer::Yes
    }

    /// Returns `true` if a request of this fingerprint occurs in a serial run.
    pub(crate) fn knows(&self, exchange: &Exchange) -> bool {
        self.solo_behaviour.repeats.keys().any(|it| it.0 == exchange.id.fingerprint)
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

    /// Returns the trace of the instance that suffers the fault.
    pub(crate) fn trace(&self, schedule: Schedule) -> &Trace {
        // A later run is the second of the order that starts with the other program.
        let order = usize::from(schedule.is_swapped != schedule.is_later_run);
        &self.traces[(2 * order + usize::from(schedule.is_later_run)) % self.traces.len()]
    }

    /// Returns a schedule as `--schedule` takes it.
    pub(crate) fn numbered(&self, schedule: Schedule) -> Schedule {
        let stop =
            self.trace(schedule).numbering().into_iter().position(|index| Some(index) == schedule.stop);
        Schedule { stop, ..schedule }
    }

    /// Returns what the other instance does if it goes first.
    pub(crate) fn rival_trace(&self, schedule: Schedule) -> &Trace {
        self.trace(Schedule { is_swapped: !schedule.is_swapped, ..schedule })
    }
}
