//! Checks that a fault can fire. A clean run without its fault proves nothing.

use fencepost_models::base::fault_targets::CLIENTS;
use fencepost_models::catalogue::WORKLOADS;
use fencepost_models::harness::run::misses_ledger;
use fencepost_sim::fault::{Fault, Target, Trigger};

use super::Template;
use super::fit::fits;
use super::kinds::is_of_clock;
use super::scene::{Scene, written};
use crate::definition::scenario::{Row, Scenario};

/// The firing statistics of one fault in one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strikes {
    /// Whether the fault can fire in this row.
    pub applies: bool,
    /// The number of runs in which it fired.
    pub runs: u64,
}

/// Checks that a fault can fire in a row.
///
/// # Errors
/// Returns the reason why it cannot.
pub fn can_fire<N>(fault: &Fault<N>, row: Row) -> Result<(), String> {
    let scene = Scene::of_row(row);
    targets(fault).try_for_each(|target| {
        check_called(target, row)?;
        match scene.has(target) {
            true => Ok(()),
            false => Err(format!("with the lock `{}` there is no `{}`", row.lock.name, written(target))),
        }
    })?;
    if misses_ledger(fault, row.lock) {
        return Err(format!(
            "the lock `{}` keeps the data in its own servers, so `ledger` is idle",
            row.lock.name
        ));
    }
    // Only the clocks of the clients and of the lock's own servers can affect the lock.
    if let Target::Node(name) = &fault.target
        && is_of_clock(&fault.kind)
        && scene
            .node(name)
            .is_some_and(|(group, _)| *group != CLIENTS && group != row.lock.family.fault_targets)
    {
        return Err(format!("`{name}` takes no part in the lock, and never reads its clock"));
    }
    if let Trigger::Point { name, .. } = &fault.trigger
        && !scene.points().iter().any(|point| point.name == name)
    {
        return Err(format!("with the lock `{}` no node passes the point `{name}`", row.lock.name));
    }
    fits(fault, &scene).map_err(|misfit| misfit.why)
}

/// Returns `true` if a fault that cannot fire in `row` is meant for another row of the file, as a fault of `redis` is in a
/// comparison with etcd. A fault of the ledger never is: every row has data, and this one's would go untested.
pub(crate) fn is_for_another_row(fault: &Template, row: Row, scenario: &Scenario) -> bool {
    let fires_in =
        |other: Row| scenario.faults_of(other.lock).contains(fault) && can_fire(fault, other).is_ok();
    !misses_ledger(fault, row.lock) && scenario.rows().into_iter().any(fires_in)
}

/// Returns the target of a fault, and the other end of its connection if it has one.
pub(crate) fn targets<N>(fault: &Fault<N>) -> impl Iterator<Item = &Target> {
    [Some(&fault.target), fault.kind.other()].into_iter().flatten()
}

/// Returns why the first fault cannot fire, if none of them can with the row's workload. The lock is ignored, because
/// the unlocked baseline has no server to target and is still a valid row.
pub(crate) fn why_none_fires(faults: &[Template], row: Row) -> Option<String> {
    let rejection = |fault: &Template| targets(fault).find_map(|target| check_called(target, row).err());
    let reasons: Vec<String> = faults.iter().map(rejection).collect::<Option<_>>()?;
    reasons.into_iter().next()
}

/// Rejects a target that only other workloads call.
fn check_called(target: &Target, row: Row) -> Result<(), String> {
    let Target::Node(name) = target else { return Ok(()) };
    let calls = |workload: &fencepost_models::workload::WorkloadInfo| {
        workload.fault_targets().nodes.iter().any(|node| node.name == name)
    };
    match WORKLOADS.iter().any(calls) && !calls(row.workload) {
        true => Err(format!("the workload `{}` never calls `{name}`", row.workload.name)),
        false => Ok(()),
    }
}
