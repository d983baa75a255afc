//! Distinguishes an outage that never ends from one that only outlasted its run.

use fencepost_checker::history::{Event, F, Op};
use fencepost_models::base::setting::SettingKind;
use fencepost_sim::RunEnd;

use super::failover::EXTENSIONS_MAX;
use super::{Design, FaultTest, ReviewError};
use crate::definition::expectation::{Count, Measure};
use crate::execution::row::Liveness;
use crate::experiment::fitting::MORE_JOBS;
use crate::experiment::probe::{GRACE, Probe};
use crate::syntax::quantity::{DURATION_MAX, Span, nanos};
use crate::verdict::design::server_loss::ServerLoss;

/// The most jobs that a scenario accepts.
const JOBS_MAX: i64 = 100_000;

/// Marks a test in which work stopped for good. A run that left work undone is repeated with clients that keep trying
/// until every timer has long expired.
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
    let cut_off = test.result.measure(Measure::OutageMaxMs).filter(|it| it.is_lower_bound);
    let undone = [Count::JobsGivenUp, Count::JobsUnfinished].map(|it| test.result.tally(it).first);
    let Some(example) = undone.into_iter().flatten().next().or(cut_off.and_then(|it| it.example)) else {
        return Ok(());
    };
    let horizon_ns = horizon_ns(design, probe);
    let limit_ns = nanos(test.scenario.run_config(design.row(), example.seed).limit);
    let longer_limit_ns = limit_ns.saturating_add(2 * horizon_ns).min(DURATION_MAX);
    let mut scenario = test.scenario.clone();
    scenario.set_to("limit", Span::exactly(longer_limit_ns))?;
    for _ in 0..=EXTENSIONS_MAX {
        let config = scenario.run_config(design.row(), example.seed);
        let (result, output) = probe.run(&config)?;
        let liveness = Liveness::of(&config, &output, &result.analysis);
        let last_ns = |is_one: fn(&Event) -> bool| {
            output.entries.iter().rfind(|it| is_one(&it.event)).map_or(0, |it| it.time_ns)
        };
        let is_cut_off = output.end == RunEnd::TimeLimit && liveness.is_unfinished;
        let tried_ns = last_ns(|it| matches!(it, Event::GiveUp(_)))
            .max(liveness.availability.open.map_or(0, |it| it.to_ns))
            .max(if is_cut_off { nanos(config.limit).unsigned_abs() } else { 0 });
        let progress_ns = last_ns(|it| matches!(it, Event::Ok(Op { f: F::Write | F::Charge, .. })));
        let idle_ns = tried_ns.saturating_sub(progress_ns);
        if idle_ns >= horizon_ns.unsigned_abs() {
            test.is_standstill = true;
            test.blocks_writes = liveness.longest_outage_ns() < idle_ns / 2;
            break;
        }
        if idle_ns == 0 || is_cut_off {
            break;
        }
        scenario.set_to("jobs", Span::exactly((i64::from(config.jobs) * MORE_JOBS).min(JOBS_MAX)))?;
    }
    Ok(())
}

/// Returns a time without progress that no job and no timer of the design explains, in nanoseconds. The defaults of
/// the timers on which a recovery waits are well within the grace period.
fn horizon_ns(design: &Design, probe: &Probe) -> i64 {
    let (lock, parameters) = (design.row().lock, design.parameters());
    let timers =
        lock.family.settings.iter().filter(|it| it.kind == SettingKind::Duration && design.sets(it.name));
    let timer_ns = timers.filter_map(|it| parameters.get(it.name)).map(|it| it.span.high).max().unwrap_or(0);
    let timeout_ns = parameters.timeout().high;
    2 * (parameters.work().high + timer_ns + timeout_ns) + nanos(probe.lease * 3 + GRACE)
}
