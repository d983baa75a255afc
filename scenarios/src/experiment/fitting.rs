//! Fits the headline scenarios to a design. They only receive overrides, so `replay` can repeat every run.

use fencepost_models::base::policy::Timeout;
use fencepost_models::workload::Pace;

use super::probe::Probe;
use super::server_loss::restart_of;
use super::{Experiment, Result, built_in};
use crate::definition::design::{Design, Test};
use crate::definition::scenario::Scenario;
use crate::syntax::quantity::{DURATION_MAX, SECOND, Span, nanos};
use crate::verdict::design::Outage;
use crate::verdict::design::outcome::FaultTest;
use crate::verdict::design::server_loss::hides_servers;

/// The most jobs per client with which short jobs are made to last until a fault.
const JOBS_MAX: i64 = 200;
/// The factor by which the work grows to outlast a fault that blocks writes.
pub(crate) const MORE_JOBS: i64 = 4;

/// Returns a scenario whose fault and load are large enough to reach the design's timers. `takeover` is the
/// wait for the lock of a paused holder.
pub(crate) fn scaled(
    test: Test,
    design: &Design,
    probe: &Probe,
    takeover: Option<Outage>,
) -> Result<Experiment> {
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
        let step_ns = nanos(probe.lease).max(30 * SECOND) + SECOND;
        design.adjust(scenario, "step", Span::exactly(step_ns))?;
    }
    // A leader keeps its first grant until the work is done.
    if test == Test::PowerLoss && design.row().workload.elects_leader() {
        design.adjust(scenario, "nth_grant", Span::exactly(1))?;
    }
    if test == Test::Pause {
        let is_remote =
            probe.lease.is_zero() && design.parameters().has_default_idle_timeout(design.row().lock);
        let takeover_ns = takeover.filter(|it| !it.is_open && !is_remote).map_or(0, |it| it.ns as i64);
        let is_scheduled = design.row().workload.pace == Pace::AtEachTick;
        // No client tries the lock between two ticks, and one that times the lease itself needs two attempts.
        let attempts = 1 + i64::from(design.row().lock.profile().is_timed_by_waiters);
        let tick_ns = if is_scheduled && design.sets("tick_every") { tick_ns(scenario, design) } else { 0 };
        let seconds = ((takeover_ns.max(nanos(probe.lease)) + attempts * tick_ns) / SECOND).max(10);
        let pause = Span { low: seconds * 4 / 5 * SECOND, high: seconds * 2 * SECOND };
        design.adjust(scenario, "pause", pause)?;
        if is_scheduled {
            design.adjust(scenario, "tick_every", Span::exactly((seconds / 2).max(10) * SECOND))?;
        }
        if pause.high > nanos(scenario.run_config(design.row(), 0).give_up_after) {
            design.adjust(scenario, "give_up_after", Span::exactly(pause.high))?;
        }
    }
    if design.row().workload.pace == Pace::AtEachTick {
        add_ticks(scenario, design)?;
    }
    outlast_pause(scenario, design)?;
    Ok(experiment)
}

/// Raises the time limit, whose default allows for a lease but not for a pause that must outlast another timer.
fn outlast_pause(scenario: &mut Scenario, design: &Design) -> Result<()> {
    let pause_ns = scenario.parameters_of(design.row().lock).get("pause").map_or(0, |pause| pause.span.high);
    let limit_ns = nanos(scenario.run_config(design.row(), 0).limit);
    if pause_ns > limit_ns / 2 && limit_ns < DURATION_MAX {
        design.adjust(scenario, "limit", Span::exactly((limit_ns + pause_ns).min(DURATION_MAX)))?;
    }
    Ok(())
}

/// Returns the experiment of these runs, with so many more jobs that some start after its fault has healed.
pub(crate) fn outlasting(runs: FaultTest, design: &Design) -> Result<Experiment> {
    let FaultTest { test, lacks_replica, mut scenario, .. } = runs;
    let jobs = scenario.parameters_of(design.row().lock).jobs().high;
    design.adjust(&mut scenario, "jobs", Span::exactly(jobs * MORE_JOBS))?;
    Ok(Experiment { test, scenario, lacks_replica })
}

fn tick_ns(scenario: &Scenario, design: &Design) -> i64 {
    scenario.parameters_of(design.row().lock).get("tick_every").map_or(0, |it| it.span.high)
}

/// Makes up for the ticks that pass while the lock is held, and lets the schedule outlast a pause.
fn add_ticks(scenario: &mut Scenario, design: &Design) -> Result<()> {
    let parameters = scenario.parameters_of(design.row().lock);
    let longest = |name| parameters.get(name).map_or(0, |it| it.span.high);
    let ticks = |ns: i64| ns / tick_ns(scenario, design).max(1);
    let per_grant = 1 + ticks(longest("work").max(longest("lock_at_least")));
    let jobs = parameters.jobs().low.saturating_mul(per_grant) + ticks(longest("pause"));
    design.adjust(scenario, "jobs", Span::exactly(jobs.min(JOBS_MAX)))
}

/// Returns job lengths with which the scenario's fault can do harm, and which do none by themselves.
fn job_lengths(test: Test, original: &Scenario, design: &Design, probe: &Probe) -> Span {
    let (lock, lease_ns) = (design.row().lock, nanos(probe.lease));
    let parameters = original.parameters_of(lock);
    let capped =
        |work: Span, ns| if ns < work.high { Span { low: work.low.min(ns / 2), high: ns } } else { work };
    let work = parameters.work();
    let work = match lock.profile().failover_setting {
        _ if test != Test::Failover => work,
        // The holder must still be working when a replica is promoted.
        Some((timer, _)) => {
            let [ours, theirs] =
                [design.parameters(), parameters].map(|it| it.get(timer).map_or(0, |it| it.span.high));
            let longer_ns = (ours - theirs).max(0);
            // A waiter may need one more timeout to give up on the silent primary.
            let config = design.scenario.run_config(design.row(), 0);
            let slower_ns = match config.request_policy().timeout {
                Timeout::After(timeout) => nanos(timeout.saturating_sub(config.timeout)),
                _ => 0,
            };
            Span { low: work.low + longer_ns, high: work.high + longer_ns + slower_ns }
        }
        // The holder must write before a renewal reveals that its grant is gone.
        None if lease_ns > 0 => capped(work, (lease_ns / 3 / SECOND).max(2) * SECOND),
        None => work,
    };
    if lease_ns > 0 {
        return if probe.renews { work } else { capped(work, lease_ns * 4 / 5) };
    }
    // An idle timeout would end a stretched job. One that ends the design's own jobs is its defect.
    let idle = lock.profile().expiry_setting.and_then(|it| design.parameters().get(it));
    let longest_ns = idle.map(|it| it.span.low).filter(|ns| *ns > 0).map(|ns| ns * 4 / 5);
    longest_ns.map_or(work, |ns| capped(work, ns.max(design.parameters().work().high)))
}

fn scale_load(test: Test, scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<()> {
    let (row, original) = (design.row(), built_in(test));
    design.adjust(scenario, "work", job_lengths(test, &original, design, probe))?;
    // The work must last until the fault, even with shorter jobs, fewer clients, or jobs that they share.
    let (original, now) = (original.parameters_of(row.lock), scenario.parameters_of(row.lock));
    let planned = original.jobs().low * original.clients().low;
    let shorter = (original.work().low + original.work().high) / (now.work().low + now.work().high).max(1);
    let workers = if row.workload.shares_jobs { 1 } else { now.clients().low };
    let jobs = ((planned * shorter.max(1) + workers - 1) / workers).clamp(original.jobs().low, JOBS_MAX);
    design.adjust(scenario, "jobs", Span::exactly(jobs))
}
