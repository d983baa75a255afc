//! Whether a fault can strike at all: a lock that lives through a fault which never came has shown nothing.

use fencepost_models::catalogue::WORKLOADS;
use fencepost_sim::fault::{Fault, Target, When};

use super::Template;
use super::fit::fits;
use super::scene::{Scene, written};
use crate::definition::scenario::Row;

/// How one fault of a scenario fared in the runs of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strikes {
    /// Whether there is anything in this row for it to strike.
    pub applies: bool,
    /// In how many runs it struck.
    pub runs: u64,
}

/// Whether a fault can strike in the runs of a row.
///
/// # Errors
/// Why not.
pub fn can_strike<N>(fault: &Fault<N>, row: Row) -> Result<(), String> {
    let scene = Scene::of_row(row);
    targets(fault).try_for_each(|target| {
        is_called(target, row)?;
        match scene.has(target) {
            true => Ok(()),
            false => Err(format!("with the lock `{}` there is no `{}`", row.lock.name, written(target))),
        }
    })?;
    if let When::Point { name, .. } = &fault.when
        && !scene.points().iter().any(|point| point.name == name)
    {
        return Err(format!("with the lock `{}` nobody passes the point `{name}`", row.lock.name));
    }
    fits(fault, &scene).map_err(|misfit| misfit.why)
}

fn targets<N>(fault: &Fault<N>) -> impl Iterator<Item = &Target> {
    [Some(&fault.target), fault.what.other()].into_iter().flatten()
}

/// Whether the workload of a row lets at least one of a scenario's faults strike. Without a lock there is no
/// server to strike: that row is what the others are compared with.
///
/// # Errors
/// The place of the first fault, and why it cannot strike.
pub(crate) fn workload_fits(faults: &[Template], row: Row) -> Result<(), (usize, String)> {
    let refusal = |fault: &Template| targets(fault).find_map(|target| is_called(target, row).err());
    let refusals: Option<Vec<String>> = faults.iter().map(refusal).collect();
    match refusals.and_then(|all| all.into_iter().next()) {
        Some(why) => Err((0, why)),
        None => Ok(()),
    }
}

/// Whether a target is no service that only other workloads call.
fn is_called(target: &Target, row: Row) -> Result<(), String> {
    let Target::Node(name) = target else { return Ok(()) };
    let calls = |workload: &fencepost_models::workload::WorkloadInfo| {
        workload.aims().nodes.iter().any(|node| node.name == name)
    };
    match WORKLOADS.iter().any(calls) && !calls(row.workload) {
        true => Err(format!("the workload `{}` never calls `{name}`", row.workload.name)),
        false => Ok(()),
    }
}
