//! Decides which faults tested anything: one that begins after all work is done, or hits an idle node, does not
//! count as fired. A row whose faults never fire is inconclusive, where it would otherwise pass without a test.

use fencepost_checker::history::{Entry, Event, F};
use fencepost_models::catalogue::targets::{GRANT, RELEASE};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::fault::{Fault, FaultKind, Trigger};

use super::nodes;
use crate::definition::fault::{exactly, kinds};
use crate::definition::unused::is_empty;

/// Returns, for each fault of a run, whether it counts as fired. `is_finished` says whether all work was done.
pub(super) fn fired(config: &RunConfig, output: &RunOutput, is_finished: bool) -> Vec<bool> {
    let mut fired = if hit_only_idle_nodes(config, output) {
        vec![false; output.faults_fired.len()]
    } else if is_finished {
        fired_in_time(&config.faults, output)
    } else {
        output.faults_fired.clone()
    };
    // A range or a list can draw a length or size of zero.
    for (has_fired, fault) in fired.iter_mut().zip(&config.faults) {
        *has_fired &= !is_empty(&exactly(fault));
    }
    fired
}

/// Returns `true` if faults were injected, and all of them into idle nodes, which a target such as `one node` can select.
fn hit_only_idle_nodes(config: &RunConfig, output: &RunOutput) -> bool {
    let idle = nodes::idle(&output.header, config.workload, Some(config.data()));
    let mut hits_idle = output.entries.iter().filter_map(|entry| match &entry.event {
        Event::Nemesis(fault) => Some(nodes::idle_target(&output.header, fault, &idle).is_some()),
        _ => None,
    });
    hits_idle.next() == Some(true) && hits_idle.all(|is_idle| is_idle)
}

/// Returns, for each fault of a run in which all work finished, whether it fired before the last activity of a client or
/// the resource. A late repetition of a timely fault counts, since a periodic schedule may outlast the work.
fn fired_in_time(faults: &[Fault], output: &RunOutput) -> Vec<bool> {
    let end_ns = last_activity_ns(&output.entries);
    // A fault whose time is unknown is trusted to have fired in time.
    let is_timely = |fault: &&Fault| effect_ns(fault, &output.entries).is_none_or(|ns| ns <= end_ns);
    let fired = || faults.iter().zip(output.faults_fired.iter().copied());
    let timely: Vec<&Fault> =
        fired().filter(|(_, fired)| *fired).map(|(fault, _)| fault).filter(is_timely).collect();
    let is_repetition =
        |a: &Fault, b: &Fault| kinds::of(&a.kind).name == kinds::of(&b.kind).name && a.target == b.target;
    fired().map(|(fault, fired)| fired && timely.iter().any(|other| is_repetition(fault, other))).collect()
}

/// Returns the time of the last activity of a client or the resource.
pub(super) fn last_activity_ns(entries: &[Entry]) -> u64 {
    use Event::{Apply, Fail, Info, Ok, Recover, Refuse};
    let is_activity =
        |entry: &&Entry| matches!(entry.event, Ok(_) | Fail(_) | Info(_) | Apply(_) | Refuse(_) | Recover(_));
    entries.iter().rfind(is_activity).map_or(0, |entry| entry.time_ns)
}

/// Returns when a fault was due to take effect, or `None` if the history does not show it.
fn effect_ns(fault: &Fault, entries: &[Entry]) -> Option<u64> {
    // This fault only takes a backup when it begins. Its effect is the restore at its end.
    let delay_ns = fault.duration_ns.filter(|_| fault.kind == FaultKind::RestoreBackup).unwrap_or(0);
    start_ns(&fault.trigger, entries)?.checked_add_signed(delay_ns)
}

/// Returns when a trigger was due, or `None` if the history does not show it.
fn start_ns(trigger: &Trigger, entries: &[Entry]) -> Option<u64> {
    match trigger {
        Trigger::Time { ns } => u64::try_from(*ns).ok(),
        Trigger::Event { name, occurrence, after_ns } => {
            let mut events = entries.iter().filter(|entry| match &entry.event {
                Event::Ok(op) => name == GRANT && op.f == F::Acquire,
                Event::Invoke(op) => name == RELEASE && op.f == F::Release,
                _ => false,
            });
            let index = usize::try_from(occurrence - 1).ok()?;
            events.nth(index)?.time_ns.checked_add_signed(*after_ns)
        }
        Trigger::Point { .. } => None,
    }
}
