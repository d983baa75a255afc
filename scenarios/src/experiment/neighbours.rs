//! Derives the nearest neighbours of a scenario's fault, which a setting that only suits that one fault does not survive.
//!
//! ```text
//! appendfsync everysec    stops a kill, because the page cache survives    -> cut the power instead
//! a deadline check        stops a pause before the check                   -> pause after it
//! a longer lease          outlasts the pause                               -> pause for longer
//! a shorter lease         renews mid-job, which reveals a lost lock        -> shorten the jobs
//! ```

use fencepost_checker::history::CheckDepth;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{DURATION_MAX, Kind, SECOND, Span, nanos};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_sim::fault::{FaultKind, Target, Trigger};

use super::undersized::{longest_ns, size, timers};
use crate::definition::fault::scene::is_client;
use crate::definition::fault::{Number, Template};
use crate::definition::parameters::{Origin, Parameter};
use crate::definition::scenario::{Row, Scenario};
use crate::verdict::comparison::Condition;

/// A crash that follows its event within this time has no earlier neighbour.
const PROMPT_NS: i64 = SECOND / 10;
const OFFSET: &str = "clock_offset";
const PATIENCE: &str = "give_up_after";
const WORK: &str = "work";
const BEFORE_CHECK: &str = "before-check";
const BEFORE_WRITE: &str = "before-write";

/// A row of a scenario, with the overrides or without them.
#[derive(Clone, Debug)]
pub(crate) struct Side {
    pub scenario: Scenario,
    pub row: Row,
}

impl Side {
    pub fn faults(&self) -> &[Template] {
        self.scenario.faults_of(self.row.lock)
    }

    /// Returns `true` if a server crashes in the scenario.
    pub fn has_crash(&self) -> bool {
        self.faults().iter().any(is_crash)
    }

    /// Returns the side with the fault of a neighbour, or `None` if that is the scenario's own.
    pub fn under(&self, condition: &Condition) -> Option<Side> {
        let mut faults = self.faults().to_vec();
        faults.iter_mut().filter(|fault| !is_setup(fault)).for_each(|fault| vary(fault, condition));
        let values = self.values_under(condition);
        let is_varied =
            faults != self.faults() || values.iter().any(|(name, _)| [OFFSET, WORK].contains(name));
        let scenario = self.scenario.rescaled(self.row.lock, &values, &faults, |span| span);
        is_varied.then_some(Side { scenario, row: self.row })
    }

    /// Returns the parameters that a neighbour changes.
    fn values_under(&self, condition: &Condition) -> Vec<(&'static str, Span)> {
        match *condition {
            Condition::ShorterJobs(ns) => vec![(WORK, Span { low: ns / 2, high: ns })],
            Condition::Larger { ns, .. } => {
                // The clients must outlast the fault, and then have their usual time.
                let longer = |usual_ns: i64| Span::exactly(usual_ns.saturating_add(ns).min(DURATION_MAX));
                let limit = longer(nanos(self.scenario.run_config(self.row, 0).limit));
                let patience = longer(self.longest_ns(PATIENCE));
                let offset = self.has_offset().then_some((OFFSET, Span { low: -ns, high: ns }));
                [("limit", limit), (PATIENCE, patience)].into_iter().chain(offset).collect()
            }
            _ => Vec::new(),
        }
    }

    fn longest_ns(&self, name: &str) -> i64 {
        longest_ns(self.scenario.parameters_of(self.row.lock), name)
    }

    /// Returns `true` if the clients' clocks disagree, and that is the scenario's only fault.
    fn has_offset(&self) -> bool {
        self.faults().is_empty() && self.longest_ns(OFFSET) > 0
    }

    /// Returns the time after which every timer of the lock and its servers has fired, or a longer one that `--set` gives.
    fn horizon_ns(&self) -> i64 {
        let (lock, parameters) = (self.row.lock, self.scenario.parameters_of(self.row.lock));
        let failover = lock.profile().failover_setting.map(|(name, _)| name);
        let own =
            timers(lock, parameters).into_iter().chain(failover).map(|name| self.longest_ns(name)).sum();
        let is_timer = |given: &&Parameter| {
            given.origin == Origin::Override
                && given.kind == Kind::Duration
                && given.known().is_some_and(|known| known.is_of_design())
        };
        parameters.iter().filter(is_timer).map(|given| given.span.high).fold(own, i64::max)
    }
}

/// Returns the conditions that may be neighbours of a fault, besides the [`larger`] ones.
pub(crate) fn conditions(sides: [&Side; 2]) -> Vec<Condition> {
    let mut conditions = vec![Condition::PowerLoss, Condition::EarlierPowerLoss, Condition::Kill];
    let [_, after] = sides;
    if sides.iter().any(|side| side.scenario.run_config(side.row, 0).check() != CheckDepth::None) {
        conditions.extend([Condition::PauseAfterCheck, Condition::PauseBeforeCheck]);
    }
    let lease_ns = after.longest_ns("lease");
    if has_lease(after.row.lock)
        && lease_ns < after.longest_ns(WORK)
        && lease_ns < sides[0].longest_ns("lease")
    {
        conditions.push(Condition::ShorterJobs(lease_ns));
    }
    conditions
}

/// Returns the same fault in two sizes that exceed the timers of both sides. Some services wait for two leases.
pub(crate) fn larger(sides: [&Side; 2]) -> [Condition; 2] {
    const ROUND_NS: i64 = 10 * SECOND;
    let horizon_ns = sides.map(Side::horizon_ns).into_iter().max().unwrap_or(0);
    let faults = sides[1].faults().iter().filter(|fault| !is_setup(fault));
    let nouns = distinct(faults.filter_map(noun).chain(sides[1].has_offset().then_some("a clock offset")));
    let noun = if let [only] = nouns[..] { only } else { "faults" };
    [2 * horizon_ns, horizon_ns]
        .map(|ns| Condition::Larger { noun, ns: ((ns / ROUND_NS + 1) * ROUND_NS).min(DURATION_MAX) })
}

/// A fault at the very start only sets the stage, as a partition that decides a quorum does.
fn is_setup(fault: &Template) -> bool {
    matches!(&fault.trigger, Trigger::Time { ns } if ns.max() == 0)
}

/// Names a fault that has a length or a size.
fn noun(fault: &Template) -> Option<&'static str> {
    Some(match fault.kind {
        _ if is_crash(fault) => fault.duration_ns.as_ref().map(|_| "a server outage")?,
        FaultKind::Pause { .. } | FaultKind::Busy => "a pause",
        FaultKind::ClockStep { .. } => "a clock step",
        FaultKind::SlowDisk { .. } => "a disk delay",
        _ => size(&mut fault.clone()).map(|_| "a network fault")?,
    })
}

fn is_crash(fault: &Template) -> bool {
    matches!(fault.kind, FaultKind::Kill | FaultKind::PowerOff) && !is_client(&fault.target)
}

fn vary(fault: &mut Template, condition: &Condition) {
    let stops_holder = matches!(fault.kind, FaultKind::Pause { .. } | FaultKind::Busy)
        && matches!(&fault.target, Target::Role(role) if role == "holder");
    let is_after_check = matches!(&fault.trigger, Trigger::Point { name, .. } if name == BEFORE_WRITE);
    let at_point = |name: &str, old: &Trigger<Number>| Trigger::Point {
        name: name.to_owned(),
        passing: match old {
            Trigger::Point { passing, .. } => passing.clone(),
            _ => Number::within(Span::exactly(1)),
        },
    };
    match *condition {
        Condition::PowerLoss if is_crash(fault) => fault.kind = FaultKind::PowerOff,
        Condition::EarlierPowerLoss if is_crash(fault) => match &mut fault.trigger {
            Trigger::Event { after_ns, .. } if after_ns.max() > PROMPT_NS => {
                *after_ns = Number::within(Span { low: 0, high: after_ns.max() });
                fault.kind = FaultKind::PowerOff;
            }
            _ => {}
        },
        Condition::Kill if is_crash(fault) => fault.kind = FaultKind::Kill,
        Condition::PauseAfterCheck if stops_holder => fault.trigger = at_point(BEFORE_WRITE, &fault.trigger),
        Condition::PauseBeforeCheck if stops_holder && is_after_check => {
            fault.trigger = at_point(BEFORE_CHECK, &fault.trigger)
        }
        Condition::Larger { ns, .. } => {
            let size =
                if is_crash(fault) { fault.duration_ns.as_mut() } else { size(fault).map(|(_, size)| size) };
            // A step back in time expires nothing.
            if let Some(size) = size.filter(|size| (1..ns).contains(&size.max())) {
                *size = Number::within(Span::exactly(ns));
            }
        }
        _ => {}
    }
}
