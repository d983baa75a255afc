//! Decides whether one run is a liveness failure. Every command and output format takes that from here.
//!
//! A run fails if the lock does not serve its clients although no fault prevents it. An outage that a fault or the
//! allowance accounts for is healthy, and so is a tick that a client skips because the lock is held.
//!
//! An *outage* is a period in which a running client wants the lock and none believes that it holds it. The *allowance*
//! is the time that a working lock may take to pass to the next client. [`Recovery`] lists the ways to fail.

pub mod allowance;
pub(crate) mod ending;
mod stall;

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::history::{Entry, Event, F, GiveUp, GiveUpReason, Op};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_models::workload::Pace;
use fencepost_reports::verdict::Verdict;
use fencepost_sim::RunEnd;

use super::events::{is_acquired, is_fault, is_held_message, last, last_ns};
use super::fired::last_activity_ns;
use allowance::{allowance_ns, longest_hold_ns, nanos, startup};
use ending::{end_of_work, is_unfinished, jobs_outstanding};
use stall::{is_idle, is_long_outage};

/// The state of a run after its faults healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    pub(crate) is_lower_bound: bool,
    /// The time after which nothing could affect the clients: that of their last activity, if no work was left.
    pub(super) work_end_ns: u64,
}

impl Liveness {
    /// Judges a run, given the analysis from [`judge`](crate::execution::runner::judge).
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
        let recovery = recovery(config, output, analysis, &availability, allowance_ns, limit_ns);
        let is_unfinished = is_unfinished(config, output, analysis, end);
        let is_lower_bound = availability.open.is_some() || gave_up_after_fault(&output.entries, analysis);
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

/// Classifies a run by the first failure that applies. `limit_ns` is the time limit if clients still had work when it
/// came, and otherwise `None`.
fn recovery(
    config: &RunConfig,
    output: &RunOutput,
    analysis: &Analysis,
    availability: &Availability,
    allowance_ns: u64,
    limit_ns: Option<u64>,
) -> Recovery {
    let entries = &output.entries;
    let healed_ns = healed_ns(config, output, availability);
    // The part of a period for which no fault is an excuse.
    let healthy_ns = |from_ns: u64, to_ns: u64| to_ns.saturating_sub(from_ns.max(healed_ns));
    if availability.open.is_some_and(|open| healthy_ns(open.from_ns, open.to_ns) > allowance_ns) {
        return Recovery::Stuck;
    }

    let is_written = |event: &Event| matches!(event, Event::Ok(Op { f: F::Write | F::Charge, .. }));
    let progress_ns = last_ns(entries, is_written).unwrap_or(0);
    let gave_up_ns = last_ns(entries, |event| matches!(event, Event::GiveUp(_)))
        .filter(|&ns| ns > progress_ns && analysis.counts.jobs_given_up > 0);
    // The time at which the clients stopped trying although they had work left.
    let stopped_ns = limit_ns.or(gave_up_ns);
    let two_jobs_ns = nanos(2 * (*config.work.end() + config.tick_every));
    let is_livelock = stopped_ns.is_some_and(|stopped_ns| {
        let tried_until_ns = match config.workload.pace {
            // A failed tick is not retried, so a schedule can be over long before the run is.
            Pace::Scheduled => last_ns(entries, is_acquired).unwrap_or(0),
            _ => stopped_ns,
        };
        healthy_ns(progress_ns, tried_until_ns).saturating_sub(two_jobs_ns) > allowance_ns
    });

    if is_livelock {
        Recovery::Livelock
    } else if is_long_outage(config, output, availability, allowance_ns)
        || is_idle(config, output, analysis, healed_ns, allowance_ns)
    {
        Recovery::Stalled
    } else if is_leaked(output, healed_ns, allowance_ns) {
        Recovery::Leaked
    } else if availability.open.is_none() && stopped_ns.is_none() && output.end != RunEnd::Stopped {
        Recovery::Recovered
    } else {
        Recovery::Unknown
    }
}

/// Returns the time from which no fault was active, or `u64::MAX` if one never healed. A held message and a server that
/// is loading its data count as active faults, although the history alone does not show when they end.
fn healed_ns(config: &RunConfig, output: &RunOutput, availability: &Availability) -> u64 {
    let held_ns = last_ns(&output.entries, is_held_message);
    let delivered_ns = held_ns.map_or(0, |ns| ns.saturating_add(longest_hold_ns(config)));
    let loaded_ns = startup(config, &output.header, &output.entries).map_or(0, |loading| loading.end);
    availability.healed_ns.map_or(u64::MAX, |ns| ns.max(delivered_ns).max(loaded_ns))
}

/// Returns `true` if, in a run with a fault, a client gave up for lack of a response and none obtained the lock after
/// that. The outage then ended only because its waiter had left.
fn gave_up_after_fault(entries: &[Entry], analysis: &Analysis) -> bool {
    let is_timed_out =
        |event: &Event| matches!(event, Event::GiveUp(GiveUp { reason: GiveUpReason::NoAnswer, .. }));
    analysis.counts.jobs_given_up > analysis.counts.jobs_unknown
        && last_ns(entries, is_timed_out) > last_ns(entries, is_acquired)
        && last(entries, is_fault).is_some()
}

/// Drops the end of an election, in which the standbys take the lock only to find that no task is left.
fn until_shutdown(entries: &[Entry]) -> &[Entry] {
    let is_work =
        |entry: &Entry| matches!(&entry.event, Event::Ok(op) | Event::Info(op) if op.resource.is_some());
    entries.iter().rposition(is_work).map_or(entries, |last| &entries[..=last])
}

/// Returns `true` if a lock that others had asked for outlived its last release, although no fault could have
/// kept a release from the service.
fn is_leaked(output: &RunOutput, healed_ns: u64, allowance_ns: u64) -> bool {
    let entries = &output.entries;
    let changes_tenure = |event: &Event| matches!(event, Event::Grant(_) | Event::Renew(_) | Event::End(_));
    let Some(extended) = last(entries, changes_tenure) else { return false };
    if matches!(extended.event, Event::End(_)) {
        return false;
    }
    let last_call = last(entries, |event| {
        is_acquired(event)
            || matches!(event, Event::Ok(Op { f: F::Release, .. }) | Event::Fail(Op { f: F::Release, .. }))
    });
    let Some(release) = last_call.filter(|call| !is_acquired(&call.event)) else { return false };

    // A lease that is left behind expires unless something keeps renewing it. A session's lock needs no renewal.
    let by_session = output.header.locks.iter().any(|lock| lock.by_session);
    let is_kept_by_session = by_session && healed_ns < release.time_ns;
    let is_still_renewed = extended.time_ns.saturating_sub(release.time_ns.max(healed_ns)) > allowance_ns;
    let is_refusal = |event: &Event| matches!(event, Event::Fail(Op { f: F::Acquire, .. }));
    (is_kept_by_session || is_still_renewed)
        && last(entries, is_refusal).is_some()
        && last(entries, can_lose_release).is_none()
}

/// Returns `true` for any fault but a pause, a computation or a clock error, none of which discards a request.
fn can_lose_release(event: &Event) -> bool {
    use fencepost_checker::history::Nemesis::{Busy, ClockRate, ClockStep, Resume, Stop, Yield};
    let Event::Nemesis(fault) = event else { return false };
    !matches!(
        fault,
        Stop { .. } | Resume { .. } | Busy { .. } | Yield { .. } | ClockStep { .. } | ClockRate { .. }
    )
}
