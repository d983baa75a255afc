//! Derives the nearest neighbours of a scenario's fault, which a setting that only suits that one fault does not survive.
//!
//! ```text
//! appendfsync everysec    stops a kill, because the page cache survives    -> cut the power instead
//! a deadline check        stops a pause before the check                   -> pause after it
//! a longer lease          outlasts the pause                               -> pause for longer
//! ```

use fencepost_checker::history::CheckDepth;
use fencepost_sim::fault::{FaultKind, Target, Trigger};

use super::undersized::{longest_ns, size, timers};
use crate::definition::fault::scene::is_client;
use crate::definition::fault::{Number, Template};
use crate::definition::scenario::{Row, Scenario};
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::{DURATION_MAX, SECOND, Span, nanos};
use crate::verdict::comparison::Condition;

/// A crash that follows its event within this time has no earlier neighbour.
const PROMPT_NS: i64 = SECOND / 10;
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
        // The work needs its usual time after a long fault.
        let limit = match *condition {
            Condition::Larger { ns, .. } => {
                let limit_ns = nanos(self.scenario.run_config(self.row, 0).limit).saturating_add(ns);
                vec![("limit", Span::exactly(limit_ns.min(DURATION_MAX)))]
            }
            _ => Vec::new(),
        };
        let scenario = self.scenario.rescaled(self.row.lock, &limit, &faults, |span| span);
        (faults != self.faults()).then_some(Side { scenario, row: self.row })
    }

    /// Returns the time after which every timer of the lock and its servers has fired.
    fn horizon_ns(&self) -> i64 {
        let (lock, parameters) = (self.row.lock, self.scenario.parameters_of(self.row.lock));
        let failover = lock.profile().failover_setting.map(|(name, _)| name);
        timers(lock, parameters).into_iter().chain(failover).map(|name| longest_ns(parameters, name)).sum()
    }
}

/// Returns the conditions that may be neighbours of a fault. Both sides get the same size, which exceeds the timers of each.
pub(crate) fn conditions(sides: [&Side; 2]) -> Vec<Condition> {
    const ROUND_NS: i64 = 10 * SECOND;
    // Some services wait for two leases.
    let horizon_ns = 2 * sides.map(Side::horizon_ns).into_iter().max().unwrap_or(0);
    let size_ns = ((horizon_ns / ROUND_NS + 1) * ROUND_NS).min(DURATION_MAX);
    let nouns = distinct(sides[1].faults().iter().filter(|fault| !is_setup(fault)).filter_map(noun));
    let larger =
        Condition::Larger { noun: if let [only] = nouns[..] { only } else { "faults" }, ns: size_ns };
    let mut conditions = vec![Condition::PowerLoss, Condition::EarlierPowerLoss, Condition::Kill, larger];
    if sides.iter().any(|side| side.scenario.run_config(side.row, 0).check() != CheckDepth::None) {
        conditions.extend([Condition::PauseAfterCheck, Condition::PauseBeforeCheck]);
    }
    conditions
}

/// A fault at the very start only sets the stage, as a partition that decides a quorum does.
fn is_setup(fault: &Template) -> bool {
    matches!(&fault.when, Trigger::Time { ns } if ns.most() == 0)
}

/// Names a fault that has a length or a size.
fn noun(fault: &Template) -> Option<&'static str> {
    Some(match fault.what {
        _ if is_crash(fault) => fault.lasts_ns.as_ref().map(|_| "a server outage")?,
        FaultKind::Pause { .. } | FaultKind::Busy => "a pause",
        FaultKind::ClockStep { .. } => "a clock step",
        FaultKind::SlowDisk { .. } => "a disk delay",
        _ => size(&mut fault.clone()).map(|_| "a network fault")?,
    })
}

fn is_crash(fault: &Template) -> bool {
    matches!(fault.what, FaultKind::Kill | FaultKind::PowerOff) && !is_client(&fault.target)
}

fn vary(fault: &mut Template, condition: &Condition) {
    let stops_holder = matches!(fault.what, FaultKind::Pause { .. } | FaultKind::Busy)
        && matches!(&fault.target, Target::Role(role) if role == "holder");
    let is_after_check = matches!(&fault.when, Trigger::Point { name, .. } if name == BEFORE_WRITE);
    let at_point = |name: &str, old: &Trigger<Number>| Trigger::Point {
        name: name.to_owned(),
        passing: match old {
            Trigger::Point { passing, .. } => passing.clone(),
            _ => Number::within(Span::exactly(1)),
        },
    };
    match *condition {
        Condition::PowerLoss if is_crash(fault) => fault.what = FaultKind::PowerOff,
        Condition::EarlierPowerLoss if is_crash(fault) => match &mut fault.when {
            Trigger::Event { after_ns, .. } if after_ns.most() > PROMPT_NS => {
                *after_ns = Number::within(Span { low: 0, high: after_ns.most() });
                fault.what = FaultKind::PowerOff;
            }
            _ => {}
        },
        Condition::Kill if is_crash(fault) => fault.what = FaultKind::Kill,
        Condition::PauseAfterCheck if stops_holder => fault.when = at_point(BEFORE_WRITE, &fault.when),
        Condition::PauseBeforeCheck if stops_holder && is_after_check => {
            fault.when = at_point(BEFORE_CHECK, &fault.when)
        }
        Condition::Larger { ns, .. } => {
            let size =
                if is_crash(fault) { fault.lasts_ns.as_mut() } else { size(fault).map(|(_, size)| size) };
            // A step back in time expires nothing.
            if let Some(size) = size.filter(|size| (1..ns).contains(&size.most())) {
                *size = Number::within(Span::exactly(ns));
            }
        }
        _ => {}
    }
}
