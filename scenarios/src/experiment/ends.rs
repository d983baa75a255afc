//! The ends of the ranges that a team gave. Twenty runs that draw from a range rarely come near its ends, which is
//! where a job outlasts its lease or an outage its limit.

use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::fitting::scaled;
use super::probe::Probe;
use super::{Experiment, Result};
use crate::definition::design::{Design, Test, overrides};
use crate::definition::parameters::{Drawn, Parameter};
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::Span;

/// The runs of each test at each end.
pub(crate) const SEEDS: u64 = 3;

/// The length of a job, of which a run draws only a few.
pub(crate) const WORK: &str = "work";

/// The delays that a run draws for each attempt or message, and that add to an outage.
const DELAYS: [&str; 2] = ["retry", "latency"];

/// Returns the team's ranges whose ends are tested.
pub(crate) fn ranges(design: &Design) -> impl Iterator<Item = &Parameter> {
    let has_ends = |it: &Parameter| {
        it.name == WORK
            || DELAYS.contains(&&*it.name)
            || it.known().is_some_and(|it| it.drawn == Drawn::OncePerRun)
    };
    overrides(&design.scenario).filter(move |it| !it.span.is_single() && has_ends(it))
}

/// Returns one end of a range. A delay keeps a tenth of its range, because without any jitter clients would collide in lockstep.
fn end(range: &Parameter, is_low: bool) -> Span {
    let Span { low, high } = range.span;
    let jitter = if DELAYS.contains(&&*range.name) { (high - low) / 10 } else { 0 };
    if is_low { Span { low, high: low + jitter } } else { Span { low: high - jitter, high } }
}

/// Returns the design with its ranges reduced to their ends: all high, all low, and each one low while the others are
/// high, as with the shortest lease and the longest job.
pub(crate) fn ends(design: &Design) -> Result<Vec<Design>> {
    let ranges = Vec::from_iter(ranges(design));
    let pinned = |is_low: &dyn Fn(usize) -> bool| {
        let pin = |(index, it): (usize, &&Parameter)| {
            format!("{}={}", it.name, end(it, is_low(index)).written(it.kind))
        };
        Vec::from_iter(ranges.iter().enumerate().map(pin))
    };
    let mixed = (0..ranges.len()).map(|low| pinned(&|index| index == low));
    let all = distinct([pinned(&|_| false)].into_iter().chain(mixed).chain([pinned(&|_| true)]));
    let applied = |settings: Vec<String>| {
        let mut end = design.clone();
        settings.iter().try_for_each(|it| end.scenario.set(it))?;
        Ok(end)
    };
    all.into_iter().filter(|it| !it.is_empty()).map(applied).collect()
}

/// Returns the test without a fault, with the clock of one client at one end of the team's ranges for offset and drift,
/// and all other clocks at the other end. Only the difference matters, and a range cannot express that.
pub(crate) fn with_skewed_clocks(design: &Design, probe: &Probe) -> Result<Vec<Experiment>> {
    let [offset, drift] = [design.parameters().clock_offset(), design.parameters().drift_ppm()];
    if offset.is_single() && drift.is_single() {
        return Ok(Vec::new());
    }
    let calm = scaled(Test::Calm, design, probe, None)?.scenario;
    let skewed = |ends: fn(Span) -> [i64; 2]| {
        let [[offset, own_offset], [drift, own_drift]] = [offset, drift].map(ends);
        let (by_ns, ppm) = (own_offset - offset, own_drift - drift);
        let kinds = [
            (by_ns != 0).then_some(FaultKind::ClockStep { by_ns }),
            (ppm != 0).then_some(FaultKind::ClockRate { wall_ppm: ppm, monotonic_ppm: ppm }),
        ];
        let (target, when) = (Target::Node("client-1".to_owned()), Trigger::Time { ns: 0 });
        let from_start = |what| Fault { what, target: target.clone(), when: when.clone(), lasts_ns: None };
        let faults = Vec::from_iter(kinds.into_iter().flatten().map(from_start));
        let builder = design.builder("The clocks are as far apart as the design allows").schedule(&faults);
        let mut experiment = design.form_of(Test::Calm, &builder)?;
        let scenario = &mut experiment.scenario;
        let parameters = calm.parameters_of(design.row().lock);
        overrides(&calm).try_for_each(|it| scenario.set(&parameters.flag(&it.name)))?;
        scenario.set_to("clock_offset", Span::exactly(offset))?;
        scenario.set_to("drift_ppm", Span::exactly(drift))?;
        Result::Ok(experiment)
    };
    Ok(vec![skewed(|it| [it.low, it.high])?, skewed(|it| [it.high, it.low])?])
}
