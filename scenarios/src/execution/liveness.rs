//! Decides whether one run is a liveness failure. Every command and output format takes that from here.
//!
//! A run fails if the lock does not serve its clients although no fault prevents it. An outage that a fault or the
//! allowance accounts for is healthy, and so is a tick that a client skips because the lock is held.

pub(crate) mod allowance;

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::history::{EndCause, Entry, Event, F, GiveUpReason, Nemesis, NodeId, Op};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_models::workload::Pace;
use fencepost_sim::RunEnd;

use super::row::Verdict;
use crate::execution::fired::last_activity_ns;
use allowance::{allowance_ns, backoff_ns, idle_allowed_ns, longest_hold_ns, nanos, startup};

/// The state of a run after its faults healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Recovery {
    /// Work resumed, or never stopped.
    Recovered,
    /// Clients kept asking, and none obtained the lock again.
    Stuck,
    /// Clients obtained the lock, and none finished a job again.
    Livelock,
    /// Work remained, but a fault was still active or the clients did not try for long enough.
    Unknown,
    /// Clients waited for an unused lock long after the faults had healed, or without any fault.
    Stalled,
    /// A client kept the lock after its last job. It could re-enter the lock, but no other client could obtain it.
    Leaked,
}

impl Recovery {
    /// Returns the verdict on liveness after the faults healed.
    pub fn verdict(self) -> Verdict {
        match self {
            Recovery::Recovered => Verdict::Pass,
            Recovery::Stuck | Recovery::Livelock | Recovery::Stalled | Recovery::Leaked => Verdict::Fail,
            Recovery::Unknown => Verdict::Unknown,
        }
    }

    /// Returns `true` if the run ended with a lock that no other client could ever obtain.
    pub(crate) fn is_stuck(self) -> bool {
        matches!(self, Recovery::Stuck | Recovery::Leaked)
    }
}

/// The availability and recovery of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Liveness {
    /// The outages and lost locks.
    pub availability: Availability,
    /// The state after the faults healed.
    pub recovery: Recovery,
    /// The time within which a working lock passes to the next client, in nanoseconds.
    pub allowance_ns: u64,
    /// Whether work was left undone. Skipped ticks, the jobs of a dead client and those whose write is indeterminate
    /// do not count.
    pub is_unfinished: bool,
    /// Whether the longest outage is only a lower bound: the run ended during one, or its last waiter gave up after a fault.
    pub is_lower_bound: bool,
    /// The time after which nothing could affect the clients: that of their last activity, if no work was left.
    pub(super) work_end_ns: u64,
}

impl Liveness {
    /// Judges a run, given the analysis from [`judge`](crate::runner::judge).
    pub fn of(config: &RunConfig, output: &RunOutput, analysis: &Analysis) -> Self {
        let has_work = jobs_outstanding(config, analysis) > 0 || analysis.waiting_at_end > 0;
        // A client that waits in a quiescent world would still be waiting at the limit.
        let end = end_of_work(config, output);
        let reaches_limit = match end {
            RunEnd::TimeLimit => has_work,
            RunEnd::Quiescent => analysis.waiting_at_end > 0,
            RunEnd::Stopped => false,
        };
        let limit_ns = reaches_limit.then(|| nanos(config.deadline(&output.entries)));
        let mut availability = Availability::of(&output.header, &output.entries, limit_ns.unwrap_or(0));
        if config.workload.elects_leader() && availability.open.is_none() && !has_work {
            availability.longest =
                Availability::of(&output.header, until_shutdown(&output.entries), 0).longest;
        }
        let allowance_ns = allowance_ns(config, output);

        let last_ns = |is_one: fn(&Event) -> bool| {
            output.entries.iter().rfind(|it| is_one(&it.event)).map(|it: &Entry| it.time_ns)
        };
        let progress_ns =
            last_ns(|it| matches!(it, Event::Ok(Op { f: F::Write | F::Charge, .. }))).unwrap_or(0);
        let gave_up_ns = last_ns(|it| matches!(it, Event::GiveUp(_)))
            .filter(|&ns| ns > progress_ns && analysis.counts.jobs_given_up > 0);
        let held_ns = last_ns(|it| matches!(it, Event::Nemesis(Nemesis::HoldMessage { .. })));
        let delivered_ns = held_ns.map_or(0, |ns| ns.saturating_add(longest_hold_ns(config)));
        let loaded_ns = startup(config, &output.header, &output.entries).map_or(0, |it| it.end);
        let healed_ns = availability.healed_ns.map_or(u64::MAX, |ns| ns.max(delivered_ns).max(loaded_ns));
        let healthy_ns = |from_ns: u64, to_ns: u64| to_ns.saturating_sub(from_ns.max(healed_ns));
        let two_jobs_ns = nanos(2 * (*config.work.end() + config.tick_every));
        // A failed tick is not retried, so a schedule can be over long before the run is.
        let tried_until = |end_ns: u64| match config.workload.pace {
            Pace::AtEachTick => last_ns(|it| matches!(it, Event::Ok(Op { f: F::Acquire, .. }))).unwrap_or(0),
            _ => end_ns,
        };
        let recovery = match (availability.open, limit_ns.or(gave_up_ns)) {
            (Some(open), _) if healthy_ns(open.from_ns, open.to_ns) > allowance_ns => Recovery::Stuck,
            (_, Some(end_ns))
                if healthy_ns(progress_ns, tried_until(end_ns)).saturating_sub(two_jobs_ns)
                    > allowance_ns =>
            {
                Recovery::Livelock
            }
            _ if is_long_outage(config, output, &availability, allowance_ns) => Recovery::Stalled,
            _ if is_idle(config, output, analysis, healed_ns, allowance_ns) => Recovery::Stalled,
            _ if is_leaked(output, healed_ns, allowance_ns) => Recovery::Leaked,
            (None, None) if output.end != RunEnd::Stopped => Recovery::Recovered,
            _ => Recovery::Unknown,
        };
        let is_unfinished = is_unfinished(config, output, analysis, end);
        let is_lower_bound = availability.open.is_some()
            || analysis.counts.jobs_given_up > analysis.counts.jobs_unknown
                && last_ns(|it| matches!(it, Event::GiveUp(it) if it.reason == GiveUpReason::NoAnswer))
                    > last_ns(|it| matches!(it, Event::Ok(Op { f: F::Acquire, .. })))
                && last_ns(|it| matches!(it, Event::Nemesis(_))).is_some();
        let work_end_ns = if has_work { analysis.end_ns } else { last_activity_ns(&output.entries) };
        Liveness { availability, recovery, allowance_ns, is_unfinished, is_lower_bound, work_end_ns }
    }

    /// Returns the verdict on the run. It is unknown if work was left undone that a fault or the time limit may explain.
    pub fn verdict(&self) -> Verdict {
        match self.recovery.verdict() {
            Verdict::Fail => Verdict::Fail,
            _ if self.is_unfinished => Verdict::Unknown,
            verdict => verdict,
        }
    }

    /// Returns the duration of the longest outage, in nanoseconds.
    pub fn longest_outage_ns(&self) -> u64 {
        self.availability.longest.map_or(0, |outage| outage.duration_ns())
    }
}

/// Drops the end of an election, in which the standbys take the lock only to find that no task is left.
fn until_shutdown(entries: &[Entry]) -> &[Entry] {
    let is_work = |it: &Entry| matches!(&it.event, Event::Ok(op) | Event::Info(op) if op.resource.is_some());
    entries.iter().rposition(is_work).map_or(entries, |last| &entries[..=last])
}

/// Returns the number of unfinished jobs, without the ticks that were skipped by design.
fn jobs_outstanding(config: &RunConfig, analysis: &Analysis) -> u64 {
    let skipped = if config.workload.pace == Pace::AtEachTick { analysis.counts.jobs_missed } else { 0 };
    analysis.counts.jobs_unfinished.saturating_sub(skipped)
}

fn is_dead_at_end(output: &RunOutput, worker: NodeId) -> bool {
    let is_dead = output.entries.iter().rev().find_map(|entry| match entry.event {
        Event::Nemesis(Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node }) => {
            (node == worker).then_some(true)
        }
        Event::Nemesis(Nemesis::Restart { node }) => (node == worker).then_some(false),
        _ => None,
    });
    is_dead == Some(true)
}

/// Returns how the run ended for its clients. A server that keeps probing one that has died or given up reaches the time
/// limit long after the others have finished.
pub(crate) fn end_of_work(config: &RunConfig, output: &RunOutput) -> RunEnd {
    if output.end != RunEnd::TimeLimit {
        return output.end;
    }
    let between_jobs = *config.work.end() + config.tick_every + 32 * *config.retry.end();
    let silent_from_ns = nanos(config.deadline(&output.entries).saturating_sub(2 * between_jobs));
    let is_silent = |id: u32| {
        let last = output.entries.iter().rev().find_map(|entry| match &entry.event {
            Event::Invoke(op) if op.worker.0 == id => Some(u64::MAX),
            Event::Ok(op) | Event::Fail(op) | Event::Info(op) if op.worker.0 == id => Some(entry.time_ns),
            _ => None,
        });
        last.is_some_and(|ns| ns < silent_from_ns)
    };
    let workers = output.header.workers.iter().zip(0..);
    let (dead, live): (Vec<_>, Vec<_>) = workers.partition(|(it, _)| is_dead_at_end(output, it.node));
    let has_given_up = output.entries.iter().any(|it| matches!(it.event, Event::GiveUp(_)));
    let is_over = live.iter().all(|(_, id)| is_silent(*id))
        && (!dead.is_empty()
            || has_given_up && live.iter().all(|(_, id)| has_no_job_left(config, output, *id)));
    if is_over { RunEnd::Quiescent } else { output.end }
}

/// Returns `true` if each job of a client was written, may have been, or was given up by that client.
fn has_no_job_left(config: &RunConfig, output: &RunOutput, worker: u32) -> bool {
    let (mut written, mut given_up) = (BTreeMap::new(), BTreeSet::new());
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op @ Op { f: F::Write | F::Charge, job: Some(job), .. })
                if config.workload.shares_jobs || op.worker.0 == worker =>
            {
                written.insert(op.op, *job);
            }
            Event::Fail(op) => _ = written.remove(&op.op),
            Event::GiveUp(it) if it.worker.0 == worker => _ = given_up.insert(it.job),
            _ => {}
        }
    }
    // A client that gives up on a list leaves all of it to the others.
    let has_left = config.workload.pace == Pace::FromAList && !given_up.is_empty();
    given_up.extend(written.into_values());
    has_left || given_up.len() >= config.jobs as usize
}

fn is_unfinished(config: &RunConfig, output: &RunOutput, analysis: &Analysis, end: RunEnd) -> bool {
    let (counts, has_jobs) = (&analysis.counts, jobs_outstanding(config, analysis) > 0);
    counts.jobs_given_up > counts.jobs_unknown
        || analysis.waiting_at_end > 0
        || has_jobs && end == RunEnd::TimeLimit
        || has_jobs && !output.header.workers.iter().any(|it| is_dead_at_end(output, it.node))
}

/// Returns `true` if a lock that others had asked for outlived its last release, although no fault could have
/// kept a release from the service.
fn is_leaked(output: &RunOutput, healed_ns: u64, allowance_ns: u64) -> bool {
    let last = |is_one: fn(&Event) -> bool| output.entries.iter().rfind(|it| is_one(&it.event));
    let tenure = last(|it| matches!(it, Event::Grant(_) | Event::Renew(_) | Event::End(_)));
    let Some(tenure) = tenure.filter(|it| !matches!(it.event, Event::End(_))) else { return false };
    let used = last(|it| {
        matches!(it, Event::Ok(Op { f: F::Acquire | F::Release, .. }) | Event::Fail(Op { f: F::Release, .. }))
    });
    let released = used.filter(|it| !matches!(it.event, Event::Ok(Op { f: F::Acquire, .. })));
    let by_session = output.header.locks.iter().any(|it| it.by_session);
    let is_renewed =
        |since: &Entry| tenure.time_ns.saturating_sub(since.time_ns.max(healed_ns)) > allowance_ns;
    let can_lose_release = |it: &Event| {
        use Nemesis::{Busy, ClockRate, ClockStep, Resume, Stop, Yield};
        matches!(it, Event::Nemesis(it) if !matches!(
            it,
            Stop { .. } | Resume { .. } | Busy { .. } | Yield { .. } | ClockStep { .. } | ClockRate { .. }
        ))
    };
    released.is_some_and(|it| by_session && healed_ns < it.time_ns || is_renewed(it))
        && last(|it| matches!(it, Event::Fail(Op { f: F::Acquire, .. }))).is_some()
        && last(can_lose_release).is_none()
}

/// Returns `true` if the longest outage outlasted the faults before it by more than a recovery takes.
fn is_long_outage(
    config: &RunConfig,
    output: &RunOutput,
    availability: &Availability,
    allowance_ns: u64,
) -> bool {
    let Some(outage) = availability.longest.filter(|it| it.duration_ns() > allowance_ns) else {
        return false;
    };
    let earlier = &output.entries[..output.entries.partition_point(|it| it.time_ns <= outage.to_ns)];
    Availability::of(&output.header, earlier, 0).healed_ns.is_some_and(|healed_ns| {
        let from_ns = outage.from_ns.max(healed_ns.saturating_add(backoff_ns(config)));
        outage.to_ns.saturating_sub(from_ns) > allowance_ns
    })
}

/// Returns `true` if clients waited for an unused lock when no fault could still be the reason. That is the mark of a
/// release that does not work, which leaves every handover to the lease.
fn is_idle(
    config: &RunConfig,
    output: &RunOutput,
    analysis: &Analysis,
    healed_ns: u64,
    allowance_ns: u64,
) -> bool {
    let Some(from_ns) = analysis.times.longest_stuck_from_ns else { return false };
    let first_ns =
        |is_one: fn(&Event) -> bool| output.entries.iter().find(|it| is_one(&it.event)).map(|it| it.time_ns);
    // A service may need an election before its first grant.
    let Some(started_ns) = first_ns(|it| matches!(it, Event::Ok(Op { f: F::Acquire, .. }))) else {
        return false;
    };
    // A holder may notice a fault only at the end of its job.
    let settling_ns = allowance_ns.saturating_add(nanos(*config.work.end()));
    let settled_ns = match first_ns(|it| matches!(it, Event::Nemesis(_))) {
        Some(_) => healed_ns.saturating_add(backoff_ns(config)).saturating_add(settling_ns),
        None => 0,
    };
    let idle_ns =
        (from_ns + analysis.times.longest_stuck_ns).saturating_sub(from_ns.max(started_ns).max(settled_ns));
    let allowed_ns = idle_allowed_ns(config).saturating_add(analysis.times.tolerance_ns);
    // The longest wait may belong to a fault, and hide a later one. With a minimum hold, a release is an expiry.
    idle_ns > allowed_ns
        || analysis.times.longest_stuck_ns > allowed_ns
            && config.lock_at_least.is_zero()
            && wait_for_expiry_ns(output, settled_ns) > allowed_ns
}

/// Returns for how long the longest outage after `from_ns` waited for a lease to expire, in nanoseconds.
fn wait_for_expiry_ns(output: &RunOutput, from_ns: u64) -> u64 {
    // Starting at an acquire ensures that the holder is known.
    let is_start =
        |it: &Entry| it.time_ns >= from_ns && matches!(it.event, Event::Ok(Op { f: F::Acquire, .. }));
    let rest = output.entries.iter().position(is_start).map_or(&[][..], |start| &output.entries[start..]);
    let is_expiry = |it: &Entry| matches!(&it.event, Event::End(end) if end.cause == EndCause::Expired);
    let Some(outage) = Availability::of(&output.header, rest, 0).longest else { return 0 };
    let expiry = rest.iter().rfind(|it| it.time_ns <= outage.to_ns && is_expiry(it));
    expiry.map_or(0, |it| it.time_ns.saturating_sub(outage.from_ns))
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{FenceMode, GiveUp, JobId, WorkerId};
    use fencepost_models::catalogue;
    use fencepost_models::harness::run::run;

    use super::*;

    #[test]
    fn a_silent_client_with_a_job_left_has_not_finished_because_another_gave_up() {
        for workload in ["ledger", "invoice", "batch"] {
            let (lock, info) = (catalogue::lock("redis").unwrap(), catalogue::workload(workload).unwrap());
            let config = RunConfig { clients: 2, jobs: 4, ..RunConfig::new(0, lock, info, FenceMode::Off) };
            let whole = run(&config);
            let is_write = |it: &Entry| matches!(it.event, Event::Invoke(Op { f: F::Write | F::Charge, .. }));
            let end = |entries: &[Entry]| {
                let (mut entries, last) = (entries.to_vec(), entries.last().unwrap());
                let give_up =
                    |job| GiveUp { worker: WorkerId(0), job: JobId(job), reason: GiveUpReason::NoAnswer };
                entries
                    .extend((1..=4).map(|job| Entry { event: Event::GiveUp(give_up(job)), ..last.clone() }));
                // No request is pending, so both clients are silent.
                entries.retain(|it| is_write(it) || !matches!(it.event, Event::Invoke(_)));
                end_of_work(&config, &RunOutput { entries, end: RunEnd::TimeLimit, ..whole.clone() })
            };
            assert_eq!(end(&whole.entries), RunEnd::Quiescent, "{workload}");
            let is_second = |it: &Entry| matches!(&it.event, Event::Invoke(op) if op.worker == WorkerId(1));
            let is_its_job = |it: &Entry| is_write(it) && (info.shares_jobs || is_second(it));
            let cut = whole.entries.iter().rposition(is_its_job).unwrap();
            assert_eq!(end(&whole.entries[..cut]), RunEnd::TimeLimit, "{workload}");
        }
    }
}
