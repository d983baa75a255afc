//! Fits the headline scenarios to a design. They only receive overrides, so `replay` can repeat every run.

use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::workload::Pace;

use super::probe::{PAUSE, Probe};
use super::{Design, ReviewError};
use crate::batch::hunt::Hunt;
use crate::batch::hunt::trial::{SECOND, nanos};
use crate::definition::scenario::Scenario;
use crate::definition::selection::Selection;
use crate::execution::row::{RowResult, Verdict};
use crate::execution::runner::{Options, run_scenario};
use crate::file::builtin;
use crate::syntax::quantity::Span;

pub(super) const GC_PAUSE: &str = "gc-pause";
const CLOCK_STEP: &str = "clock-step";
const FAILOVER: &str = "failover";

/// The built-in scenarios that a review runs.
pub const HEADLINES: [&str; 4] = [GC_PAUSE, CLOCK_STEP, FAILOVER, "lost-fsync"];

const SEEDS: u64 = 20;
/// The settings that determine how long a failover takes.
const FAILOVER_TIMERS: [&str; 2] = ["sentinel_down_after", "patroni_ttl"];
/// The most jobs per client with which short jobs are made to last until a fault.
const JOBS_MAX: i64 = 200;

/// The effect of a fault on a design.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// A debit was lost, doubled or invented.
    Corrupted,
    /// The data stayed correct, but the lock had two holders.
    Overlapped,
    /// The data stayed correct, and the lock had one holder at a time.
    Held,
    /// The runs prove nothing, for this reason.
    Inconclusive(String),
    /// The lock's model does not have this fault, for this reason.
    Inapplicable(String),
}

/// The runs of one headline scenario.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FaultTest {
    /// The scenario, with the overrides that fit it to the design.
    pub scenario: Scenario,
    /// The sum of its runs.
    pub result: RowResult,
    /// The verdict on them.
    pub outcome: Outcome,
    /// The blamed party and its error in the first run with a data anomaly, if there is one.
    pub cause: Option<String>,
}

impl FaultTest {
    /// The reason why a test that [lacks a replica](Self::lacks_replica) is incomplete.
    pub const NO_REPLICA: &str = "except as a restart: no replica is modelled";

    pub(super) fn run(
        name: &str,
        design: &Design,
        probe: &Probe,
        hunt: &Hunt,
        options: &Options,
    ) -> Result<FaultTest, ReviewError> {
        let scenario = scaled(name, design, probe)?;
        let selection = Selection { rows: vec![(design.row(), SEEDS)], first_seed: 0 };
        let mut results = run_scenario(&scenario, &selection, options, &|| {})?;
        let result = results.rows.pop().filter(|_| !results.interrupted).ok_or(ReviewError::Interrupted)?;
        let failing = result.first_harmed_seed().map(|seed| scenario.run_config(design.row(), seed));
        let cause = failing.and_then(|it| hunt.violations(&it).into_iter().next()).map(|(_, cause)| cause);
        Ok(FaultTest { outcome: outcome(&scenario, &result), scenario, result, cause })
    }

    /// Returns `true` if this is a failover in which the server only restarts, because no replica is modelled.
    pub fn lacks_replica(&self) -> bool {
        lacks_replica(&self.scenario, &self.result)
    }
}

fn lacks_replica(scenario: &Scenario, result: &RowResult) -> bool {
    scenario.name == FAILOVER && scenario.faults_of(result.row.lock) == scenario.faults
}

fn outcome(scenario: &Scenario, result: &RowResult) -> Outcome {
    let reason = || result.inconclusive_reason(scenario).unwrap_or("the lock stayed stuck".to_owned());
    let lacks_handovers =
        scenario.name == CLOCK_STEP && result.row.workload.elects_leader() && result.missing_faults().eq([1]);
    match (result.data(), result.exclusion()) {
        (Verdict::Fail, _) => Outcome::Corrupted,
        _ if result.faults.iter().any(|it| !it.applies) => {
            Outcome::Inapplicable("the lock has no such server".to_owned())
        }
        (Verdict::Pass, Verdict::Fail) => Outcome::Overlapped,
        (_, Verdict::Fail) if lacks_handovers => Outcome::Overlapped,
        _ if lacks_handovers => {
            Outcome::Inapplicable("except on the server: the holder's step needs five grants".to_owned())
        }
        // A long enough pause breaks every lease.
        (Verdict::Pass, _) if scenario.name == GC_PAUSE && has_lease(result.row.lock) => {
            Outcome::Inconclusive("no other client took the lock during the pause".to_owned())
        }
        _ if lacks_replica(scenario, result) => Outcome::Inapplicable(FaultTest::NO_REPLICA.to_owned()),
        (Verdict::Pass, Verdict::Pass) => Outcome::Held,
        _ => Outcome::Inconclusive(reason()),
    }
}

fn unchanged(name: &str) -> Scenario {
    builtin::find(name).and_then(|it| it.scenario().ok()).expect("the headline scenarios are built in")
}

/// Returns a scenario with the design's settings, lease and server configuration in place of its own.
pub(super) fn configured(name: &str, design: &Design) -> Result<Scenario, ReviewError> {
    let mut scenario = unchanged(name);
    design.settings().iter().try_for_each(|it| scenario.set(it))?;
    let names = design.row().lock.family.settings.iter().map(|it| it.name).chain(["lease"]);
    for parameter in names.filter_map(|name| design.parameters().get(name)) {
        adjust(&mut scenario, design, &parameter.name, parameter.span)?;
    }
    Ok(scenario)
}

/// Overrides a parameter, unless the team has set it or it already has the value.
fn adjust(scenario: &mut Scenario, design: &Design, name: &str, value: Span) -> Result<(), ReviewError> {
    match scenario.parameters_of(design.row().lock).get(name) {
        Some(old) if old.span != value && !design.sets(name) => {
            Ok(scenario.set(&format!("{name}={}", value.written(old.kind)))?)
        }
        _ => Ok(()),
    }
}

/// Returns a scenario whose fault and load are large enough to reach the design's timers.
fn scaled(name: &str, design: &Design, probe: &Probe) -> Result<Scenario, ReviewError> {
    let mut scenario = configured(name, design)?;
    scale_load(&mut scenario, design, probe)?;
    if name == CLOCK_STEP {
        let step_ns = nanos(probe.lease).max(30 * SECOND) + SECOND;
        adjust(&mut scenario, design, "step", Span::exactly(step_ns))?;
    }
    if name == GC_PAUSE {
        let takeover_ns = probe.outage(&PAUSE)?.filter(|it| !it.is_open).map_or(0, |it| it.ns as i64);
        let seconds = (takeover_ns.max(nanos(probe.lease)) / SECOND).max(10);
        let pause = Span { low: seconds * 4 / 5 * SECOND, high: seconds * 2 * SECOND };
        adjust(&mut scenario, design, "pause", pause)?;
        if design.row().workload.pace == Pace::AtEachTick {
            adjust(&mut scenario, design, "tick_every", Span::exactly((seconds / 2).max(10) * SECOND))?;
        }
        if pause.high > nanos(scenario.run_config(design.row(), 0).give_up_after) {
            adjust(&mut scenario, design, "give_up_after", Span::exactly(pause.high))?;
        }
    }
    Ok(scenario)
}

/// Returns job lengths with which the scenario's fault can do harm, and which do none by themselves.
fn job_lengths(original: &Scenario, design: &Design, probe: &Probe) -> Span {
    let (lock, lease_ns) = (design.row().lock, nanos(probe.lease));
    let parameters = original.parameters_of(lock);
    let capped = |work: Span, ns| {
        if lease_ns > 0 && ns < work.high { Span { low: work.low.min(ns / 2), high: ns } } else { work }
    };
    let work = parameters.work();
    let work = match lock.family.settings.iter().find(|it| FAILOVER_TIMERS.contains(&it.name)) {
        _ if original.name != FAILOVER => work,
        // The holder must still be working when a replica is promoted.
        Some(timer) => {
            let [ours, theirs] =
                [design.parameters(), parameters].map(|it| it.get(timer.name).map_or(0, |it| it.span.high));
            let longer_ns = (ours - theirs).max(0);
            Span { low: work.low + longer_ns, high: work.high + longer_ns }
        }
        // The holder must write before a renewal reveals that its grant is gone.
        None => capped(work, (lease_ns / 3 / SECOND).max(2) * SECOND),
    };
    if probe.renews { work } else { capped(work, lease_ns * 4 / 5) }
}

fn scale_load(scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<(), ReviewError> {
    let (row, original) = (design.row(), unchanged(&scenario.name));
    adjust(scenario, design, "work", job_lengths(&original, design, probe))?;
    // The work must last until the fault, even with shorter jobs, fewer clients, or jobs that they share.
    let (original, now) = (original.parameters_of(row.lock), scenario.parameters_of(row.lock));
    let planned = original.jobs().low * original.clients().low;
    let shorter = (original.work().low + original.work().high) / (now.work().low + now.work().high).max(1);
    let workers = if row.workload.shares_jobs { 1 } else { now.clients().low };
    let jobs = ((planned * shorter.max(1) + workers - 1) / workers).clamp(original.jobs().low, JOBS_MAX);
    adjust(scenario, design, "jobs", Span::exactly(jobs))
}
