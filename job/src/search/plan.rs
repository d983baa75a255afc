//! Chooses the stops at which each condition is tried, from the requests that the job sent in serial runs.
//!
//! A stop is the index of the request before which A is held. The search runs the schedules in the order in
//! which they are listed here.

use std::collections::{BTreeMap, BTreeSet};

use super::later_runs::has_later_path;
use crate::comparison::hold::Hold;
use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::state::Place;
use crate::record::{JOB, RIVAL};
use crate::settings::{Condition, Job, Schedule};

/// The number of passes at the start of a loop that are tested. The last pass is tested too.
const FIRST_PASSES: usize = 2;
/// The most `wait` schedules of one stage, because each takes seconds of real time.
const WAITS_MAX: usize = 2;

/// One assignment of the roles A and B, on the prepared data or on that of an earlier run.
pub(crate) struct Stage<'p> {
    /// The stage's lockstep schedule. The others are copies of it with a condition and a stop.
    pub(crate) base: Schedule,
    /// The requests that A sends when it runs alone.
    pub(crate) trace: &'p Trace,
}

/// Returns the indices of the requests that can be stops, in ascending order.
///
/// Only the first passes of a loop and its last are included, so that the number of runs does not grow with
/// the number of items.
pub(crate) fn sample(trace: &Trace) -> Vec<usize> {
    let fingerprint = |index: usize| &trace.exchanges[index].id.fingerprint;
    // The number of a worker's polls depends on timing, so another run may not reach a late one.
    let is_repeatable =
        |index: usize| !trace.is_worker || trace.exchanges[index].id.occurrence < FIRST_PASSES;
    // Two requests are the same step of a loop if their fingerprints are equal, and those before them too.
    let mut passes = BTreeMap::<_, Vec<usize>>::new();
    for index in (0..trace.exchanges.len()).filter(|&index| is_repeatable(index) || trace.has_effect(index)) {
        let step = (index.checked_sub(1).map(fingerprint), fingerprint(index));
        passes.entry(step).or_default().push(index);
    }
    let chosen: BTreeSet<usize> = passes
        .values()
        .flat_map(|indices| indices.iter().take(FIRST_PASSES).chain(indices.last()))
        .copied()
        .collect();
    chosen.into_iter().collect()
}

/// Returns the stages that a job needs: each program as A, and again after an earlier run if that can race in
/// another way.
pub(crate) fn stages(profile: &Profile, has_rival: bool) -> Vec<Stage<'_>> {
    let [job_again, rival_again] = [JOB, RIVAL].map(|program| has_later_path(profile, program));
    let job_first = Schedule::LOCKSTEP;
    let bases = [
        Some(job_first),
        has_rival.then_some(Schedule { is_swapped: true, ..job_first }),
        job_again.then_some(Schedule { is_later_run: true, ..job_first }),
        rival_again.then_some(Schedule { is_swapped: true, is_later_run: true, ..job_first }),
    ];
    bases.into_iter().flatten().map(|base| Stage { base, trace: profile.trace(base) }).collect()
}

/// Returns the stops that follow the last read of some data before the first write to it. Most races are
/// there.
fn after_reads(trace: &Trace, profile: &Profile) -> BTreeSet<usize> {
    let stop_for = |place: &Place| {
        let write =
            trace.exchanges.iter().position(|sent| profile.has_written(sent) && sent.mentions(place))?;
        let read = trace.exchanges[..write].iter().rposition(|sent| sent.mentions(place))?;
        (!trace.exchanges[read].locks_rows()).then_some(read + 1)
    };
    trace.changes.places().into_iter().filter_map(stop_for).collect()
}

/// Returns the schedules of a condition. `contended` lists the `order` schedules in which B waited for a
/// lock.
pub(crate) fn schedules_of(
    profile: &Profile,
    job: &Job,
    condition: Condition,
    contended: &[Schedule],
) -> Vec<Schedule> {
    let (mut schedules, mut likeliest) = (Vec::new(), Vec::new());
    for Stage { base, trace } in stages(profile, job.has_rival()) {
        // If the two instances run the same code, their values can decide which of them loses a race. They do
        // not decide whether a fault does damage, or which path a later run takes.
        let is_mirror_image =
            base.is_swapped && job.is_own_rival() && trace.has_requests_of(profile.rival_trace(base));
        if is_mirror_image && (condition != Condition::Order || base.is_later_run) {
            continue;
        }

        let (sample, commits) = (sample(trace), trace.commits());
        let at = |stop: usize| Schedule { condition, stop: Some(stop), ..base };
        let is_write = |stop: usize| profile.has_written(&trace.exchanges[stop]);
        // Once only releases remain, A has finished as far as the data is concerned. A kill or a lost
        // response still matters there, because it can leave the lock behind.
        let is_release = |stop: usize| profile.releases.contains(&trace.exchanges[stop]) && !is_write(stop);
        let last_work = (0..commits.len()).rfind(|&stop| !is_release(stop)).unwrap_or_default();
        let stops: Vec<usize> =
            sample.into_iter().filter(|&stop| stop <= last_work || condition.is_caution()).collect();
        let mut add = |is_chosen: &dyn Fn(usize) -> bool| {
            schedules.extend(stops.iter().copied().filter(|&stop| is_chosen(stop)).map(at))
        };
        match condition {
            Condition::Order => {
                // A stop before the first request would be a serial run.
                add(&|stop| stop > 0);
                // Lockstep finds races in which both must advance, as for a lock made of `GET` and `SET`.
                schedules.push(base);
            }
            Condition::Wait => {
                // One stop in each critical section is enough: before its last write under the lock, the
                // holder has read all that it needs.
                let is_contended = |stop: usize| contended.contains(&Schedule { stop: Some(stop), ..base });
                let sections = stops.split(|&stop| !is_contended(stop));
                let last_writes =
                    sections.filter_map(|section| section.iter().rfind(|&&stop| is_write(stop)));
                schedules.extend(last_writes.take(WAITS_MAX).copied().map(at));
            }
            Condition::Expiry => {
                let is_leased = |stop| trace.timed_holds(stop).next().is_some();
                add(&is_leased);
                // A fence that only checks writes fails if the old holder writes between the new one's read
                // and write.
                let writes = stops.iter().filter(|&&stop| is_leased(stop) && is_write(stop));
                schedules.extend(writes.map(|&stop| Schedule { overlaps: true, ..at(stop) }));
            }
            Condition::Session => add(&|stop| {
                let has_session_lock =
                    trace.holds.iter().any(|hold| hold.is_of_session() && hold.covers(stop));
                // A write in the transaction that has locked a row cannot outlive that lock. One that is
                // sent on another connection can.
                let escapes = |lock: usize| {
                    is_write(stop)
                        && commits[lock].is_some_and(|commit| commit > stop && Some(commit) != commits[stop])
                };
                has_session_lock
                    || (0..stop).any(|earlier| trace.exchanges[earlier].locks_rows() && escapes(earlier))
            }),
            // A kill leaves something new behind only right after a change to the data or the schema.
            Condition::Kill => add(&|stop| {
                let commits_ddl =
                    |index: usize| trace.exchanges[index].is_ddl() && commits[index] == Some(stop - 1);
                stop > 0 && (trace.has_effect(stop - 1) || (0..stop).any(commits_ddl))
            }),
            // This condition is judged from the trials of `order`.
            Condition::Errors => {}
            Condition::LostResponse => add(&|stop| trace.has_effect(stop)),
        }
        match condition {
            Condition::Order => likeliest.extend(after_reads(trace, profile).into_iter().map(at)),
            // The first failure ends a condition, and a stuck lock matters more than any caution.
            Condition::Kill => {
                let may_stay = |lock: &&Hold| !lock.is_of_session() && lock.expires_from != Some(lock.from);
                likeliest.extend(trace.locks().filter(may_stay).map(|lock| at(lock.from + 1)));
            }
            _ => {}
        }
    }
    schedules.sort_by_key(|schedule| !likeliest.contains(schedule));
    schedules
}
