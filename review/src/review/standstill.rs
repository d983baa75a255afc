//! Distinguishes a *standstill*, in which work never resumes after the loss of a server, from an outage that only
//! outlasted its run.
//!
//! A run can end during an outage because its clients have given up all their jobs, or at its time limit. That does not
//! show whether the service would have recovered. So such a run is repeated with more time and ever more jobs. It is a
//! standstill if the clients have tried in vain for longer than any timer explains.

use fencepost_checker::history::{Event, F, Op};
use fencepost_input::quantity::{DURATION_MAX, Span, nanos};
use fencepost_models::base::setting::SettingKind;
use fencepost_models::catalogue::advice;
use fencepost_models::harness::advice::Advice;
use fencepost_models::harness::run::RunOutput;
use fencepost_scenarios::definition::expectation::{Count, Measure};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::row::{Example, Liveness, RowResult};
use fencepost_scenarios::experiment::fitting::MORE_JOBS;
use fencepost_scenarios::experiment::probe::{GRACE, Probe};
use fencepost_scenarios::verdict::server_loss::ServerLoss;
use fencepost_sim::RunEnd;

use super::failover::EXTENSIONS_MAX;
use super::{FaultTest, ReviewError};

/// The most jobs that a scenario accepts.
const JOBS_MAX: i64 = 100_000;

/// Sets `is_standstill` if a test loses a server, and work then stops for good.
pub(super) fn record_standstill(
    test: &mut FaultTest,
    design: &Design,
    probe: &Probe,
) -> Result<(), ReviewError> {
    if test.loss.is_none() || test.result.lacks_fault() {
        return Ok(());
    }
    if test.loss == Some(ServerLoss::TOTAL) {
        test.is_standstill = true;
        return Ok(());
    }
    let Some(Example { seed, .. }) = unfinished_run(&test.result) else { return Ok(()) };
    let horizon_ns = horizon_ns(design, probe);
    let mut scenario = test.scenario.clone();
    // The limit must leave room for an idle time of more than the horizon.
    let limit_ns = nanos(scenario.run_config(design.row(), seed).limit);
    scenario.set_to("limit", Span::exactly(limit_ns.saturating_add(2 * horizon_ns).min(DURATION_MAX)))?;
    for _ in 0..=EXTENSIONS_MAX {
        let config = scenario.run_config(design.row(), seed);
        let (result, output) = probe.run(&config)?;
        let liveness = Liveness::of(&config, &output, &result.analysis);
        // Clients that have work left at the time limit were still trying then.
        let is_cut_off = output.end == RunEnd::TimeLimit && liveness.is_unfinished;
        let cut_off_ns = if is_cut_off { nanos(config.limit).unsigned_abs() } else { 0 };
        let tried_until_ns = last_attempt_ns(&output, &liveness).max(cut_off_ns);
        let idle_ns = tried_until_ns.saturating_sub(last_write_ns(&output));
        if idle_ns >= horizon_ns.unsigned_abs() {
            test.is_standstill = true;
            // If no wait for the lock covers even half of that time, it is the writes that fail.
            test.blocks_writes = liveness.longest_outage_ns() < idle_ns / 2;
            break;
        }
        // More jobs show nothing new if work has resumed, or if the time limit ends the run anyway.
        let has_resumed = idle_ns == 0;
        if has_resumed || is_cut_off {
            break;
        }
        // The clients gave up their last job before the horizon. More jobs keep them trying for longer.
        scenario.set_to("jobs", Span::exactly((i64::from(config.jobs) * MORE_JOBS).min(JOBS_MAX)))?;
    }
    Ok(())
}

/// Returns a run that may hide a standstill: one in which a job was given up or left unfinished, or else one that ended
/// during the longest outage.
fn unfinished_run(result: &RowResult) -> Option<Example> {
    let with_job_undone =
        result.tally(Count::JobsGivenUp).first.or(result.tally(Count::JobsUnfinished).first);
    let open_outage = result.measure(Measure::OutageMaxMs).filter(|longest| longest.is_lower_bound);
    with_job_undone.or(open_outage.and_then(|longest| longest.example))
}

/// Returns the last time at which a client gave up a job, or waited in an outage that did not end. It is 0 if none did.
fn last_attempt_ns(output: &RunOutput, liveness: &Liveness) -> u64 {
    let gave_up_ns = last_time_ns(output, |event| matches!(event, Event::GiveUp(_)));
    let waited_until_ns = liveness.availability.open.map_or(0, |outage| outage.to_ns);
    gave_up_ns.max(waited_until_ns)
}

/// Returns the time of the last write or charge that succeeded, or 0 if none did.
fn last_write_ns(output: &RunOutput) -> u64 {
    last_time_ns(output, |event| matches!(event, Event::Ok(Op { f: F::Write | F::Charge, .. })))
}

fn last_time_ns(output: &RunOutput, is_wanted: fn(&Event) -> bool) -> u64 {
    output.entries.iter().rfind(|entry| is_wanted(&entry.event)).map_or(0, |entry| entry.time_ns)
}

/// Returns a time without progress that no job and no timer of the design explains, in nanoseconds.
fn horizon_ns(design: &Design, probe: &Probe) -> i64 {
    let (lock, parameters) = (design.row().lock, design.parameters());
    // Only the timers that the design sets or turns on are added. The defaults of the others on which a recovery waits
    // are well within the grace period.
    let is_turned_on = |name| {
        advice::named(name).and_then(Advice::switch).is_some_and(|switch| design.sets(switch))
            && !design.ignores(name)
    };
    let settings = lock.family.settings.iter();
    let timers = settings.filter(|setting| setting.kind == SettingKind::Duration);
    let own_timers = timers.filter(|timer| design.sets(timer.name) || is_turned_on(timer.name));
    let values = own_timers.filter_map(|timer| parameters.get(timer.name));
    let longest_timer_ns = values.map(|parameter| parameter.span.high).max().unwrap_or(0);
    let (job_ns, timeout_ns) = (parameters.work().high, parameters.timeout().high);
    2 * (job_ns + longest_timer_ns + timeout_ns) + nanos(probe.lease * 3 + GRACE)
}
