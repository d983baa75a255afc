//! Finds the line at which each client-go leader stopped leading.
//!
//! A failed renewal is not yet the end. With `ReleaseOnCancel`, the elector first tries to release the lease, for up to
//! its renew deadline, and only then tells the leader to stop. The end is therefore known only from later lines.

mod work;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use work::{Kind, kind_of};

/// What a message says about its writer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// The process starts to compete, so it holds nothing from before.
    Start,
    Attempt,
    Acquire,
    Renew,
    Release,
    /// A renewal has failed for good.
    Fail,
    /// After a failed renewal, the elector tries to release the lease, so the process has not yet stopped leading.
    Aftermath,
    /// That release has failed. Only a leader attempts one.
    FailedRelease,
    /// After a failed renewal, the program says in its own words that it has stopped leading.
    Stop,
    /// The program logs something else, which may be the work of a leader.
    Other,
    /// A line from the writer's file, container or host that names no process, as when the program has a second logger.
    Nearby,
    /// The process stops acting on every lease that it holds, because it has lost one.
    Lost,
    /// The process shuts down.
    Exit,
}

pub(super) struct Entry {
    pub(super) line: u64,
    /// A number that grows with the time of the line, in seconds if the line has a date or a time of day.
    pub(super) time: Option<f64>,
    pub(super) step: Step,
    pub(super) lock: Option<String>,
    /// For a line that is not about the election, a number that it shares with the lines that say the same.
    pub(super) kind: Option<Kind>,
}

/// The ends of the holds in one file.
#[derive(Default)]
pub(super) struct Ends {
    /// The leases whose holds end at each line.
    pub(super) locks: BTreeMap<u64, Vec<String>>,
    /// For each line on which a second logger reports an end, the fields that name its elector.
    pub(super) electors: BTreeMap<u64, Vec<(String, String)>>,
    /// For an end that follows the program's word that it has stopped, the time since that or since its last work.
    pub(super) idle_ns: BTreeMap<u64, i64>,
    /// The lines at which a writer loses a lease that no line names, because it has led since before the log.
    pub(super) unnamed: BTreeSet<u64>,
    /// The lines at which a writer acquires after its shutdown and without a new start. It is really several processes,
    /// so the shutdown may have been that of a standby.
    pub(super) impossible: BTreeSet<u64>,
}

/// The time for which a program may go on logging while it stops to lead, in seconds.
const STOPPING_MAX: f64 = 1.0;

/// Returns `true` if `now`, the time of a later line, is too long after `then` to belong to the same start or stop.
fn is_well_after(now: Option<f64>, then: Option<f64>) -> bool {
    const HALF_A_YEAR: f64 = 182.0 * 86_400.0;
    const QUARTER_HOUR: f64 = 900.0;
    let Some((now, then)) = now.zip(then) else { return false };
    let elapsed = now - then;
    // A time without a year is placed long before 1970.
    if now.min(then) >= 0.0 || elapsed.abs() < HALF_A_YEAR {
        return elapsed > STOPPING_MAX;
    }
    // klog writes neither the year nor the zone, and a second logger may write both. Zones differ by whole quarter hours.
    let remainder = elapsed.rem_euclid(QUARTER_HOUR);
    remainder.min(QUARTER_HOUR - remainder) > STOPPING_MAX
}

/// The latest line of an elector since its renewal failed, or the line on which it lost the election.
#[derive(Clone, Copy)]
struct Failure {
    line: u64,
    time: Option<f64>,
    /// Whether the program has said that it stopped.
    has_stopped: bool,
    /// Whether the program has instead logged other lines for a while, so that the hold has no known end.
    goes_on: bool,
}

impl Failure {
    fn at(line: u64, time: Option<f64>, has_stopped: bool) -> Self {
        Failure { line, time, has_stopped, goes_on: false }
    }

    /// Notes that the program has logged something else.
    fn continue_at(&mut self, time: Option<f64>) {
        self.goes_on |= is_well_after(time, self.time) && !self.has_stopped;
    }
}

impl Ends {
    /// Finds the ends from the messages of each writer, in the order of the file.
    pub(super) fn of(mut writers: Vec<Vec<Entry>>) -> Ends {
        let mut ends = Ends::default();
        for entries in &mut writers {
            // The times of a second logger may be on another scale.
            let own = Vec::from_iter(entries.iter().filter(|it| it.step != Step::Nearby));
            let steps = |is_step: fn(&[&Entry]) -> bool| own.windows(2).filter(|it| is_step(it)).count();
            // Log viewers export the newest line first.
            if steps(|it| it[0].time > it[1].time) > steps(|it| it[0].time < it[1].time) {
                entries.reverse();
            }
            ends.add(entries);
            ends.idle_ns.extend(work::idle_times(entries));
        }
        for line in work::disproved_ends(&writers, &ends) {
            ends.locks.remove(&line);
        }
        ends
    }

    fn add(&mut self, entries: &[Entry]) {
        // The leases that the writer holds.
        let (mut held, mut is_known) = (BTreeMap::<String, Option<Failure>>::new(), false);
        let mut is_running = None;
        // The leases that it has declared lost. The process then exits, so later lines must be those of its restart.
        let mut lost: Option<(Failure, Vec<String>)> = None;
        for &Entry { line, time, step, ref lock, .. } in entries.iter().filter(|it| it.step != Step::Nearby) {
            match (step, &mut lost) {
                (Step::Other | Step::Aftermath | Step::FailedRelease, _) | (_, None) => {}
                (Step::Stop, Some((failure, _))) if !failure.goes_on => failure.has_stopped = true,
                (Step::Stop, _) => self.locks.extend(lost.take().map(|(_, locks)| (line, locks))),
                _ => self.locks.extend(lost.take().map(|(failure, locks)| (failure.line, locks))),
            }
            match step {
                Step::Start => is_running = Some(true),
                Step::Exit => is_running = is_running.and(Some(false)),
                Step::Acquire if is_running == Some(false) => drop(self.impossible.insert(line)),
                _ => {}
            }
            match (step, lock.clone()) {
                (Step::Lost | Step::Exit, _) => {
                    self.unnamed.extend((step == Step::Lost && !is_known).then_some(line));
                    let locks = Vec::from_iter(std::mem::take(&mut held).into_keys());
                    lost = (!locks.is_empty()).then(|| (Failure::at(line, time, step == Step::Exit), locks));
                }
                (Step::Aftermath | Step::FailedRelease | Step::Stop, lock) => {
                    self.unnamed.extend((step == Step::FailedRelease && !is_known).then_some(line));
                    let named = held.iter_mut().filter(|it| lock.as_ref().is_none_or(|lock| lock == it.0));
                    named
                        .flat_map(|it| it.1)
                        .for_each(|it| *it = Failure::at(line, time, step == Step::Stop || it.has_stopped));
                }
                (Step::Other, _) => {
                    let failures = held.values_mut().flatten().chain(lost.iter_mut().map(|it| &mut it.0));
                    failures.for_each(|it| it.continue_at(time));
                }
                (_, None) => {}
                (_, Some(lock)) => {
                    is_known = true;
                    let earlier = match step {
                        Step::Fail => held.insert(lock.clone(), Some(Failure::at(line, time, false))),
                        Step::Acquire | Step::Renew => held.insert(lock.clone(), None),
                        _ => held.remove(&lock),
                    };
                    self.end(lock, earlier.flatten());
                }
            }
        }
        held.into_iter().for_each(|(lock, failure)| self.end(lock, failure));
        self.locks.extend(
            lost.filter(|(failure, _)| !failure.goes_on).map(|(failure, locks)| (failure.line, locks)),
        );
    }

    fn end(&mut self, lock: String, failure: Option<Failure>) {
        if let Some(Failure { line, goes_on: false, .. }) = failure {
            self.locks.entry(line).or_default().push(lock);
        }
    }
}
