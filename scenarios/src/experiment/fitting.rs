//! Fits the built-in scenarios of a review's tests to a design. They only receive overrides, so `replay` can
//! repeat every run.
//!
//! A fault that is too small for the design's timers, or that comes after the work is done, would give a
//! clean result that proves nothing. The pause, the clock step, the length of the jobs and their number
//! therefore grow or shrink with what the [`Probe`] has measured. A value that the team has set is never
//! changed, apart from a [load](crate::design::load) that is larger than a test needs.

use fencepost_input::quantity::{DURATION_MAX, SECOND, Span, nanos};
use fencepost_models::base::policy::Timeout;
use fencepost_models::workload::Pace;

use super::probe::Probe;
use super::server_loss::restart_of;
use super::{Experiment, Result, built_in};
use crate::definition::scenario::Scenario;
use crate::design::outage::Outage;
use crate::design::{Design, Test};
use crate::verdict::server_loss::hides_servers;

/// The most jobs per client with which short jobs are made to last until a fault. It bounds the time of a
/// run.
const JOBS_MAX: i64 = 200;
/// The factor by which the work grows to outlast a fault that blocks writes.
pub const MORE_JOBS: i64 = 4;
/// The lease for which the built-in pause was written, in seconds. No pause is sized for a shorter wait.
const WAIT_MIN_SECONDS: i64 = 10;

/// Returns a scenario whose fault and load are large enough to reach the design's timers. `takeover` is the
/// wait for the lock of a paused holder.
pub fn scaled(test: Test, design: &Design, probe: &Probe, takeover: Option<Outage>) -> Result<Experiment> {
    let mut experiment = design.configure(test)?;
    // A cluster's failover leaves a single server down for good, after which nothing can go wrong.
    if let [only] = &probe.lock_servers[..]
        && test == Test::Failover
        && !hides_servers(design.row().lock)
        && !experiment.lacks_replica
    {
        experiment = restart_of(design, only)?;
    }
    let scenario = &mut experiment.scenario;
    scale_load(test, scenario, design, probe)?;
    if test == Test::ClockStep {
        // The step must exceed the lease to expire it.
        let step_ns = nanos(probe.lease).max(30 * SECOND) + SECOND;
        design.adjust(scenario, "step", Span::exactly(step_ns))?;
    }
    // A leader keeps its first grant until the work is done.
    if test == Test::PowerLoss && design.row().workload.elects_leader() {
        design.adjust(scenario, "nth_grant", Span::exactly(1))?;
    }
    if test == Test::Pause {
        scale_pause(scenario, design, probe, takeover)?;
    }
    if design.row().workload.pace == Pace::Scheduled {
        add_ticks(scenario, design)?;
    }
    outlast_pause(scenario, design)?;
    if test == Test::Calm {
        design.calm_load().iter().try_for_each(|flag| scenario.set(flag))?;
    }
    Ok(experiment)
}

/// Sizes the pause by the time that a waiter needs to get a paused holder's lock.
fn scale_pause(
    scenario: &mut Scenario,
    design: &Design,
    probe: &Probe,
    takeover: Option<Outage>,
) -> Result<()> {
    // A default idle timeout is off or hours long, as MySQL's 8 h is. No pause is stretched that far.
    let waits_for_default_timeout =
        probe.lease.is_zero() && design.parameters().has_default_idle_timeout(design.row().lock);
    let takeover_ns = takeover
        .filter(|outage| !outage.is_open && !waits_for_default_timeout)
        .map_or(0, |outage| outage.ns as i64);
    let is_scheduled = design.row().workload.pace == Pace::Scheduled;
    // No client tries the lock between two ticks, and one that times the lease itself needs two attempts.
    let attempts = 1 + i64::from(design.is_timed_by_waiters());
    let tick_ns = if is_scheduled && design.sets("tick_every") { tick_ns(scenario, design) } else { 0 };
    let wait_seconds =
        ((takeover_ns.max(nanos(probe.lease)) + attempts * tick_ns) / SECOND).max(WAIT_MIN_SECONDS);
    // From 0.8 to 2 times the wait, which is the proportion of the built-in 8 to 20 s to its lease.
    let pause = Span { low: wait_seconds * 4 / 5 * SECOND, high: wait_seconds * 2 * SECOND };
    design.adjust(scenario, "pause", pause)?;
    if is_scheduled {
        // Some ticks must fall within the pause.
        design.adjust(scenario, "tick_every", Span::exactly((wait_seconds / 2).max(10) * SECOND))?;
    }
    // A waiter that gives up during the pause cannot become the second holder.
    if pause.high > nanos(scenario.run_config(design.row(), 0).give_up_after) {
        design.adjust(scenario, "give_up_after", Span::exactly(pause.high))?;
    }
    Ok(())
}

/// Raises the time limit, whose default allows for a lease but not for a pause that must outlast another
/// timer.
fn outlast_pause(scenario: &mut Scenario, design: &Design) -> Result<()> {
    let pause_ns = scenario.parameters_of(design.row().lock).get("pause").map_or(0, |pause| pause.span.high);
    let limit_ns = nanos(scenario.run_config(design.row(), 0).limit);
    // Keep at least half of the limit for the work.
    if pause_ns > limit_ns / 2 && limit_ns < DURATION_MAX {
        design.adjust(scenario, "limit", Span::exactly((limit_ns + pause_ns).min(DURATION_MAX)))?;
    }
    Ok(())
}

/// Returns an experiment with so many more jobs that some start after its fault has healed.
pub fn outlasting(experiment: Experiment, design: &Design) -> Result<Experiment> {
    let Experiment { test, lacks_replica, mut scenario } = experiment;
    let jobs = scenario.parameters_of(design.row().lock).jobs().high;
    design.adjust(&mut scenario, "jobs", Span::exactly(jobs * MORE_JOBS))?;
    Ok(Experiment { test, scenario, lacks_replica })
}

/// Returns the longest interval between the ticks of a scheduled job.
fn tick_ns(scenario: &Scenario, design: &Design) -> i64 {
    scenario.parameters_of(design.row().lock).get("tick_every").map_or(0, |interval| interval.span.high)
}

/// Raises the number of jobs of a scheduled workload, in which each job is one tick. That makes up for the
/// ticks that pass while the lock is held, and lets the schedule outlast a pause.
fn add_ticks(scenario: &mut Scenario, design: &Design) -> Result<()> {
    let parameters = scenario.parameters_of(design.row().lock);
    let longest = |name| parameters.get(name).map_or(0, |parameter| parameter.span.high);
    let ticks = |ns: i64| ns / tick_ns(scenario, design).max(1);
    let per_grant = 1 + ticks(longest("work").max(longest("lock_at_least")));
    let jobs = parameters.jobs().low.saturating_mul(per_grant) + ticks(longest("pause"));
    design.adjust(scenario, "jobs", Span::exactly(jobs.min(JOBS_MAX)))
}

/// Returns job lengths with which the scenario's fault can do harm, and which do none by themselves.
/// `original` is the built-in scenario. The lengths are first fitted to a failover, and then kept below the
/// timer that would end the lock.
fn job_lengths(test: Test, original: &Scenario, design: &Design, probe: &Probe) -> Span {
    let (lock, lease_ns) = (design.row().lock, nanos(probe.lease));
    let parameters = original.parameters_of(lock);
    let capped =
        |work: Span, ns| if ns < work.high { Span { low: work.low.min(ns / 2), high: ns } } else { work };
    let work = parameters.work();
    let work = match lock.profile().failover_setting {
        _ if test != Test::Failover => work,
        // The holder must still be working when a replica is promoted, so the jobs grow by as much as the
        // design's failure detection is slower than the scenario's.
        Some((timer, _)) => {
            let [design_ns, built_in_ns] = [design.parameters(), parameters]
                .map(|parameters| parameters.get(timer).map_or(0, |detection| detection.span.high));
            let longer_ns = (design_ns - built_in_ns).max(0);
            // A waiter may need one more timeout to give up on the silent primary.
            let config = design.scenario.run_config(design.row(), 0);
            let slower_ns = match config.request_policy().timeout {
                Timeout::After(timeout) => nanos(timeout.saturating_sub(config.timeout)),
                _ => 0,
            };
            Span { low: work.low + longer_ns, high: work.high + longer_ns + slower_ns }
        }
        // The holder must write before a renewal reveals that its grant is gone. Clients usually renew after
        // a third of the lease.
        None if lease_ns > 0 => capped(work, (lease_ns / 3 / SECOND).max(2) * SECOND),
        None => work,
    };
    if lease_ns > 0 {
        // Without renewals, a job must end within its lease. A fifth is the margin for its requests.
        return if probe.renews { work } else { capped(work, lease_ns * 4 / 5) };
    }
    // An idle timeout would end a stretched job, so the same margin applies. One that ends the design's own
    // jobs is its defect, so those are not shortened.
    let idle = lock.profile().expiry_setting.and_then(|name| design.parameters().get(name));
    let longest_ns = idle.map(|timeout| timeout.span.low).filter(|ns| *ns > 0).map(|ns| ns * 4 / 5);
    longest_ns.map_or(work, |ns| capped(work, ns.max(design.parameters().work().high)))
}

/// Sets the length and the number of the jobs, so that the work lasts about as long as in the built-in
/// scenario, up to [`JOBS_MAX`].
fn scale_load(test: Test, scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<()> {
    let (row, original) = (design.row(), built_in(test));
    design.adjust(scenario, "work", job_lengths(test, &original, design, probe))?;
    // The work must last until the fault, even with shorter jobs, fewer clients, or jobs that they share.
    let (original, now) = (original.parameters_of(row.lock), scenario.parameters_of(row.lock));
    let total_jobs = original.jobs().low * original.clients().low;
    let speedup = (original.work().low + original.work().high) / (now.work().low + now.work().high).max(1);
    let workers = if row.workload.shares_jobs { 1 } else { now.clients().low };
    let jobs = ((total_jobs * speedup.max(1) + workers - 1) / workers).clamp(original.jobs().low, JOBS_MAX);
    design.adjust(scenario, "jobs", Span::exactly(jobs))
}
