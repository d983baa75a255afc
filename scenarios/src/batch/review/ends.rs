//! The ends of the ranges that a team gave. Twenty runs that draw from a range rarely come near its ends, which is
//! where a job outlasts its lease or an outage its limit.

use super::fitting::scaled;
use super::probe::Probe;
use super::{Design, ReviewError};
use crate::definition::design::overrides;
use crate::definition::parameters::{Drawn, Parameter};
use crate::definition::scenario::Scenario;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::{Kind, Span};
use crate::verdict::design::outcome::CALM;

/// The runs of each test at each end.
pub(super) const SEEDS: u64 = 3;

/// The length of a job, of which a run draws only a few.
pub(super) const WORK: &str = "work";

/// Returns the team's ranges whose ends are tested.
///
/// Delays that are drawn for each message or attempt keep their ranges. One run has hundreds of them, and without their
/// jitter clients would collide in lockstep.
pub(super) fn ranges(design: &Design) -> impl Iterator<Item = &Parameter> {
    let is_sparse =
        |it: &Parameter| it.name == WORK || it.known().is_some_and(|it| it.drawn == Drawn::OncePerRun);
    overrides(&design.scenario).filter(move |it| !it.span.is_single() && is_sparse(it))
}

/// Returns the design with its ranges reduced to their ends: all high, all low, and each one low while the others are
/// high, as with the shortest lease and the longest job.
pub(super) fn ends(design: &Design) -> Result<Vec<Design>, ReviewError> {
    let ranges = Vec::from_iter(ranges(design));
    let pinned = |is_low: &dyn Fn(usize) -> bool| {
        Vec::from_iter(ranges.iter().enumerate().map(|(index, it)| {
            let end = if is_low(index) { it.span.low } else { it.span.high };
            setting(&it.name, it.kind, end)
        }))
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
pub(super) fn with_skewed_clocks(design: &Design, probe: &Probe) -> Result<Vec<Scenario>, ReviewError> {
    let [offset, drift] = [design.parameters().clock_offset(), design.parameters().drift_ppm()];
    if offset.is_single() && drift.is_single() {
        return Ok(Vec::new());
    }
    let calm = scaled(CALM, design, probe, None)?;
    let skewed = |ends: fn(Span) -> [i64; 2]| {
        let [[offset, own_offset], [drift, own_drift]] = [offset, drift].map(ends);
        let (by, ppm) = (Span::exactly(own_offset - offset).written(Kind::Duration), own_drift - drift);
        let kinds = [
            (own_offset != offset).then(|| format!("kind = \"clock-step\", by = \"{by}\"")),
            (ppm != 0).then(|| format!("kind = \"clock-rate\", wall_ppm = {ppm}, monotonic_ppm = {ppm}")),
        ];
        let faults =
            kinds.into_iter().flatten().map(|it| format!("{{ {it}, target = \"client-1\", at = \"0s\" }}"));
        let body = format!("faults = [{}]\n", Vec::from_iter(faults).join(", "));
        let mut scenario = design.written(CALM, "The clocks are as far apart as the design allows", &body)?;
        let parameters = calm.parameters_of(design.row().lock);
        overrides(&calm).try_for_each(|it| scenario.set(&parameters.flag(&it.name)))?;
        scenario.set(&setting("clock_offset", Kind::Duration, offset))?;
        scenario.set(&format!("drift_ppm={drift}"))?;
        Ok::<_, ReviewError>(scenario)
    };
    Ok(vec![skewed(|it| [it.low, it.high])?, skewed(|it| [it.high, it.low])?])
}

fn setting(name: &str, kind: Kind, value: i64) -> String {
    format!("{name}={}", Span::exactly(value).written(kind))
}
