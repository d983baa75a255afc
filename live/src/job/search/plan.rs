//! Chooses the requests at which each condition is tried.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_scenarios::internal::job::{Condition, Schedule};

use super::later_runs::has_later_path;
use crate::job::comparison::profile::Profile;
use crate::job::comparison::trace::Trace;

/// Returns the indices of the requests to fault. Of a loop, these are its first two passes and its last.
pub(crate) fn sample(trace: &Trace) -> Vec<usize> {
    let mut passes = BTreeMap::<_, Vec<usize>>::new();
    let fingerprint = |index: usize| &trace.exchanges[index].id.fingerprint;
    // The number of a worker's polls is chance.
    let is_repeatable = |index: &usize| !trace.is_worker || trace.exchanges[*index].id.occurrence < 2;
    for index in (0..trace.exchanges.len()).filter(|index| is_repeatable(index) || trace.has_effect(*index)) {
        passes.entry((index.checked_sub(1).map(fingerprint), fingerprint(index))).or_default().push(index);
    }
    let chosen = passes.values().flat_map(|all| all.iter().take(2).chain(all.last()));
    BTreeSet::from_iter(chosen.copied()).into_iter().collect()
}

/// Returns each trace whose requests are faulted, with a schedule that selects it.
pub(crate) fn stages(profile: &Profile, has_rival: bool) -> Vec<(Schedule, &Trace)> {
    let [job_again, rival_again] = [0, 1].map(|program| has_later_path(profile, program));
    let stages =
        [(true, false, false), (has_rival, true, false), (job_again, false, true), (rival_again, true, true)];
    let stage = |(_, is_swapped, is_later_run)| {
        let schedule = Schedule {
            condition: Condition::Order,
            stop: None,
            is_swapped,
            is_later_run,
            overlaps: false,
            is_equal: false,
            has_run: [false; 2],
        };
        (schedule, profile.trace(schedule))
    };
    stages.into_iter().filter(|it| it.0).map(stage).collect()
}

/// Returns the schedules of a condition. `contended` has the order runs in which the rival waited for a lock.
pub(crate) fn schedules_of(
    profile: &Profile,
    has_rival: bool,
    condition: Condition,
    contended: &[Schedule],
) -> Vec<Schedule> {
    let mut schedules = Vec::new();
    for (base, trace) in stages(profile, has_rival) {
        let (sample, commits) = (sample(trace), trace.commits());
        let at = |stop: usize| Schedule { condition, stop: Some(stop), ..base };
        let is_write = |stop: usize| profile.has_written(&trace.exchanges[stop]);
        // Once only releases remain, A has finished as far as the data is concerned.
        let is_release =
            |stop: &usize| profile.releases.contains(&trace.exchanges[*stop]) && !is_write(*stop);
        let end = (0..commits.len()).rfind(|it| !is_release(it)).unwrap_or_default();
        let sample = Vec::from_iter(sample.into_iter().filter(|it| *it <= end || condition.is_caution()));
        let mut add = |is_chosen: &dyn Fn(usize) -> bool| {
            schedules.extend(sample.iter().filter(|it| is_chosen(**it)).map(|it| at(*it)))
        };
        match condition {
            Condition::Order => {
                add(&|stop| stop > 0);
                schedules.push(base);
            }
            Condition::Wait => {
                // Each takes seconds. Before its last write under a lock, the holder has read all that it needs.
                let is_contended = |stop: &usize| contended.contains(&Schedule { stop: Some(*stop), ..base });
                let sections = sample.split(|it| !is_contended(it));
                let last_writes = sections.filter_map(|stops| stops.iter().rfind(|it| is_write(**it)));
                schedules.extend(last_writes.take(2).map(|it| at(*it)));
            }
            Condition::Expiry => {
                let is_leased = |stop| trace.timed_holds(stop).next().is_some();
                add(&is_leased);
                // A fence that only checks writes fails if the old holder writes between the new one's read and write.
                let writes = sample.iter().filter(|it| is_leased(**it) && is_write(**it));
                schedules.extend(writes.map(|it| Schedule { overlaps: true, ..at(*it) }));
            }
            Condition::Session => add(&|stop| {
                let has_lock = trace.holds.iter().any(|it| it.is_of_session() && it.covers(stop));
                // A write in the transaction that has locked a row cannot outlive that lock.
                let escapes = |lock: usize| {
                    is_write(stop) && commits[lock].is_some_and(|it| it > stop && Some(it) != commits[stop])
                };
                has_lock || (0..stop).any(|it| trace.exchanges[it].locks_rows() && escapes(it))
            }),
            Condition::Kill => add(&|stop| {
                let commits_ddl =
                    |index: usize| trace.exchanges[index].is_ddl() && commits[index] == Some(stop - 1);
                stop > 0 && (trace.has_effect(stop - 1) || (0..stop).any(commits_ddl))
            }),
            Condition::Errors => {}
            Condition::LostResponse => add(&|stop| trace.has_effect(stop)),
        }
    }
    schedules
}
