//! Pins the ranges that a team gave to their ends, so that a review tests those too. Twenty runs that draw
//! from a range rarely come near its ends, which is where a job outlasts its lease or an outage its limit.
//!
//! `lease=10s..30s` and `work=1s..12s` give four designs, of which the one with a 10 s lease and 12 s jobs
//! shows that the lease is too short.

use fencepost_input::distinct::distinct;
use fencepost_input::quantity::Span;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::fitting::scaled;
use super::probe::Probe;
use super::{Experiment, Result};
use crate::definition::parameters::{Drawn, Parameter};
use crate::design::{Design, Test, overrides};

/// The runs of each test at each end. They are few, because every test is repeated at every end.
pub const SEEDS: u64 = 3;

/// The length of a job, of which a run draws only a few.
pub const WORK: &str = "work";

/// The delays that a run draws for each attempt or message, and that add to an outage.
const DELAYS: [&str; 2] = ["retry", "latency"];

/// Returns the team's ranges whose ends are tested: the work, the delays, and those that a run draws once.
pub fn ranges(design: &Design) -> impl Iterator<Item = &Parameter> {
    let has_ends = |range: &Parameter| {
        range.name == WORK
            || DELAYS.contains(&&*range.name)
            || range.known().is_some_and(|known| known.drawn == Drawn::OncePerRun)
    };
    overrides(&design.scenario).filter(move |given| !given.span.is_single() && has_ends(given))
}

/// Returns one end of a range. A delay keeps a tenth of its range, because without any jitter clients would
/// collide in lockstep.
fn end(range: &Parameter, is_low: bool) -> Span {
    let Span { low, high } = range.span;
    let jitter = if DELAYS.contains(&&*range.name) { (high - low) / 10 } else { 0 };
    if is_low { Span { low, high: low + jitter } } else { Span { low: high - jitter, high } }
}

/// Returns the design with its ranges reduced to their ends: all high, all low, and each one low while the
/// others are high, as with the shortest lease and the longest job.
pub fn ends(design: &Design) -> Result<Vec<Design>> {
    let ranges: Vec<_> = ranges(design).collect();
    // Returns the flags that pin every range: to its low end if `is_low` holds for its index.
    let pinned = |is_low: &dyn Fn(usize) -> bool| -> Vec<_> {
        let pin = |(index, range): (usize, &&Parameter)| {
            format!("{}={}", range.name, end(range, is_low(index)).written(range.kind))
        };
        ranges.iter().enumerate().map(pin).collect()
    };
    let (all_high, all_low) = (pinned(&|_| false), pinned(&|_| true));
    let one_low = (0..ranges.len()).map(|low| pinned(&|index| index == low));
    let combinations = distinct([all_high].into_iter().chain(one_low).chain([all_low]));
    let applied = |flags: Vec<String>| {
        let mut end = design.clone();
        flags.iter().try_for_each(|flag| end.scenario.set(flag))?;
        Ok(end)
    };
    combinations.into_iter().filter(|flags| !flags.is_empty()).map(applied).collect()
}

/// Returns the test without a fault, with the clock of one client at one end of the team's ranges for offset
/// and drift, and all other clocks at the other end. Only the difference matters, and a range cannot express
/// that.
pub fn with_skewed_clocks(design: &Design, probe: &Probe) -> Result<Vec<Experiment>> {
    let [offset, drift] = [design.parameters().clock_offset(), design.parameters().drift_ppm()];
    if offset.is_single() && drift.is_single() {
        return Ok(Vec::new());
    }
    let calm = scaled(Test::Calm, design, probe, None)?.scenario;
    // `ends` returns the value for the other clocks, and then that for `client-1`. The parameters set all
    // clocks to the first, and faults at time zero add the difference to that client's.
    let skewed = |ends: fn(Span) -> [i64; 2]| {
        let [[offset, own_offset], [drift, own_drift]] = [offset, drift].map(ends);
        let (by_ns, ppm) = (own_offset - offset, own_drift - drift);
        let kinds = [
            (by_ns != 0).then_some(FaultKind::ClockStep { by_ns }),
            (ppm != 0).then_some(FaultKind::ClockRate { wall_ppm: ppm, monotonic_ppm: ppm }),
        ];
        let (target, when) = (Target::Node("client-1".to_owned()), Trigger::Time { ns: 0 });
        let from_start =
            |kind| Fault { kind, target: target.clone(), trigger: when.clone(), duration_ns: None };
        let faults: Vec<_> = kinds.into_iter().flatten().map(from_start).collect();
        let builder = design.builder("The clocks are as far apart as the design allows").schedule(&faults);
        let mut experiment = design.form_of(Test::Calm, &builder)?;
        let scenario = &mut experiment.scenario;
        let parameters = calm.parameters_of(design.row().lock);
        overrides(&calm).try_for_each(|given| scenario.set(&parameters.flag(&given.name)))?;
        scenario.set_to("clock_offset", Span::exactly(offset))?;
        scenario.set_to("drift_ppm", Span::exactly(drift))?;
        Result::Ok(experiment)
    };
    Ok(vec![skewed(|range| [range.low, range.high])?, skewed(|range| [range.high, range.low])?])
}
