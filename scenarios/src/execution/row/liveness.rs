//! Decides whether one run recovered from its faults.

use std::time::Duration;

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::history::{Entry, Event, F, Nemesis, Op};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::FaultKind;

use super::Verdict;

/// The time allowed for elections and reconnections, whatever the lease.
const SETTLING: Duration = Duration::from_secs(30);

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
}

impl Recovery {
    /// Returns the verdict on liveness after the faults healed.
    pub fn verdict(self) -> Verdict {
        match self {
            Recovery::Recovered => Verdict::Pass,
            Recovery::Stuck | Recovery::Livelock => Verdict::Fail,
            Recovery::Unknown => Verdict::Unknown,
        }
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
}

impl Liveness {
    /// Judges a run, given the analysis from [`judge`](crate::runner::judge).
    pub fn of(config: &RunConfig, output: &RunOutput, analysis: &Analysis) -> Self {
        let has_work = analysis.counts.jobs_unfinished > 0 || analysis.waiting_at_end > 0;
        // A client that waits in a quiescent world would still be waiting at the limit.
        let reaches_limit = match output.end {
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
        let allowance_ns = nanos(allowance(config, output));

        let last_ns = |is_one: fn(&Event) -> bool| {
            output.entries.iter().rfind(|it| is_one(&it.event)).map(|it: &Entry| it.time_ns)
        };
        let progress_ns =
            last_ns(|it| matches!(it, Event::Ok(Op { f: F::Write | F::Charge, .. }))).unwrap_or(0);
        let gave_up_ns = last_ns(|it| matches!(it, Event::GiveUp(_)))
            .filter(|&ns| ns > progress_ns && analysis.counts.jobs_given_up > 0);
        let held_ns = last_ns(|it| matches!(it, Event::Nemesis(Nemesis::HoldMessage { .. })));
        let delivered_ns = held_ns.map_or(0, |ns| ns.saturating_add(longest_hold_ns(config)));
        let healed_ns = availability.healed_ns.map_or(u64::MAX, |ns| ns.max(delivered_ns));
        let healthy_ns = |from_ns: u64, to_ns: u64| to_ns.saturating_sub(from_ns.max(healed_ns));
        let two_jobs_ns = nanos(2 * (*config.work.end() + config.tick_every));
        let recovery = match (availability.open, limit_ns.or(gave_up_ns)) {
            (Some(open), _) if healthy_ns(open.from_ns, open.to_ns) > allowance_ns => Recovery::Stuck,
            (_, Some(end_ns))
                if healthy_ns(progress_ns, end_ns).saturating_sub(two_jobs_ns) > allowance_ns =>
            {
                Recovery::Livelock
            }
            (None, None) if output.end != RunEnd::Stopped => Recovery::Recovered,
            _ => Recovery::Unknown,
        };
        Liveness { availability, recovery, allowance_ns }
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

/// Allows for a service that expires a lease late, its lock-delay, and a client at its longest backoff.
fn allowance(config: &RunConfig, output: &RunOutput) -> Duration {
    let declared = output.header.locks.first().map_or((0, 0), |lock| (lock.ttl_ns, lock.lock_delay_ns));
    let [ttl, lock_delay] = <[u64; 2]>::from(declared).map(Duration::from_nanos);
    2 * (ttl.max(config.lock_at_least) + config.timeout) + lock_delay + 32 * *config.retry.end() + SETTLING
}

/// Returns the longest delay of a held message. The history omits its delivery if the connection closed first.
fn longest_hold_ns(config: &RunConfig) -> u64 {
    let holds = config.faults.iter().filter(|fault| matches!(fault.what, FaultKind::HoldMessage { .. }));
    holds.map(|fault| fault.lasts_ns.map_or(u64::MAX, i64::unsigned_abs)).max().unwrap_or(0)
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
