//! Triggers faults and selects their targets, by the same rules as the simulator.

use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_sim::fault::{FaultKind, Shape, Target, Trigger};
use fencepost_sim::{RngDomain, RngStream};

use super::effects::Effect;
use super::state::{Node, State};
use super::{Run, Step};
use crate::live::plan::{STREAM, nanos};
use crate::testbed::POLL;

/// Counts a point or event at `client`. Returns `true` if that makes a fault due at once.
pub(super) fn trigger(run: &Run<'_>, state: &mut State, client: usize, passed: &str) -> bool {
    let mut is_due = false;
    for (fault, progress) in run.config.faults.iter().zip(&mut state.faults) {
        let is_target = match &fault.target {
            Target::Node(name) if passed != STREAM => named(run, name).contains(&Node::Client(client)),
            _ => true,
        };
        let (occurrence, after_ns) = match &fault.trigger {
            Trigger::Point { name, passing } if name == passed && is_target => (*passing, 0),
            Trigger::Event { name, occurrence, after_ns } if name == passed => (*occurrence, *after_ns),
            _ => continue,
        };
        progress.occurrences += 1;
        // A fault at `STREAM` watches the count itself, in `await_unreplicated_write`.
        if progress.occurrences == occurrence && passed != STREAM {
            (progress.triggered_by, progress.is_awaited) = (Some(client), after_ns == 0);
            is_due |= progress.is_awaited;
        }
    }
    is_due
}

/// Blocks until every fault that is due has begun, so that a worker cannot overtake its fault.
pub(super) fn await_due_faults(run: &Run<'_>) -> Step {
    run.wait(|state| state.faults.iter().all(|fault| !fault.is_awaited)).map(drop)
}

/// Waits for the trigger of a fault, injects it, and ends it after its duration.
pub(super) fn inject(run: &Run<'_>, index: usize) -> Step {
    let fault = &run.config.faults[index];
    let await_trigger = || run.wait(|state| state.faults[index].triggered_by.is_some()).map(drop);
    let mut stalled_replication = Vec::new();
    match &fault.trigger {
        Trigger::Time { ns } => run.sleep(nanos(*ns))?,
        Trigger::Point { name, passing } if name == STREAM => {
            stalled_replication = await_unreplicated_write(run, index, *passing)?;
        }
        Trigger::Point { .. } => await_trigger()?,
        Trigger::Event { after_ns, .. } => await_trigger().and_then(|()| run.sleep(nanos(*after_ns)))?,
    }
    let mut effects = plan_effects(run, index)?;
    while effects.is_empty() {
        // No node has the role yet, and none will while the workers wait.
        release_workers(run, index)?;
        run.sleep(POLL)?;
        effects = plan_effects(run, index)?;
    }
    let mut begun = Vec::new();
    for effect in effects {
        begun.extend(effect.begin(run, index)?.then_some(effect));
    }
    if !begun.is_empty() {
        run.lock()?.mark_fired(index);
    }
    release_workers(run, index)?;
    let Some(lasts_ns) = fault.duration_ns else { return Ok(()) };
    run.sleep(nanos(lasts_ns))?;
    stalled_replication.iter().chain(&begun).try_for_each(|effect| effect.end(run))
}

/// Lets the workers continue that wait for this fault in [`await_due_faults`].
fn release_workers(run: &Run<'_>, index: usize) -> Step {
    run.lock().map(|mut state| state.faults[index].is_awaited = false)
}

/// Cuts replication before the `nth` grant or release, and waits for its acknowledgement. A real primary replicates
/// within microseconds, so a kill alone would come too late. Returns the cuts.
fn await_unreplicated_write(run: &Run<'_>, index: usize, nth: i64) -> Step<Vec<Effect>> {
    if nth > 1 {
        release_workers(run, index)?;
        drop(run.wait(|state| state.faults[index].occurrences >= nth - 1)?);
    }
    let mut cuts = Vec::new();
    while cuts.is_empty() {
        run.sleep(POLL / 10)?;
        cuts = cuts_between(&servers_in(run, "primary"), &servers_in(run, "replica"), false);
    }
    cuts.iter().try_for_each(|cut| cut.begin(run, index).map(drop))?;
    let replicated = run.lock()?.faults[index].occurrences;
    release_workers(run, index)?;
    run.wait(|state| state.faults[index].occurrences > replicated).map(|_| cuts)
}

/// Resolves a fault against the current roles. Returns no effects if a role is vacant.
fn plan_effects(run: &Run<'_>, index: usize) -> Step<Vec<Effect>> {
    let fault = &run.config.faults[index];
    let mut random = RngStream::new(run.config.seed, RngDomain::Victims, index as u32);
    let mut victims = candidates(run, index, &fault.target)?;
    let is_partition = matches!(fault.kind, FaultKind::Partition { .. });
    match &fault.target {
        Target::Some { share, .. } => victims.truncate(share.of(victims.len())),
        _ if is_partition => random.shuffle(&mut victims),
        _ => victims.truncate(1),
    }
    let each = |effect: &mut dyn FnMut(Node) -> Effect| victims.iter().copied().map(effect).collect();
    Ok(match &fault.kind {
        FaultKind::Pause { .. } => each(&mut Effect::Pause),
        FaultKind::Kill => each(&mut Effect::Kill),
        FaultKind::PowerOff => each(&mut Effect::PowerOff),
        FaultKind::ClockStep { by_ns } => each(&mut |node| Effect::StepClock(node, *by_ns)),
        FaultKind::SlowLink { by_ns } => each(&mut |node| Effect::Slow(node, nanos(*by_ns))),
        FaultKind::HoldMessage { .. } => each(&mut Effect::HoldMessage),
        FaultKind::Isolate => {
            let all: Vec<Node> = run.nodes.iter().map(|(node, _)| *node).collect();
            cuts_between(&victims, &all, true)
        }
        FaultKind::Cut { to, both_ways } => {
            let mut others = candidates(run, index, to)?;
            if let Target::Some { share, .. } = to {
                // The victims come from the other end, so that two shares of a role overlap least.
                others.drain(..others.len() - share.of(others.len()));
            }
            cuts_between(&victims, &others, *both_ways)
        }
        FaultKind::Partition { shape } => {
            let minority = if *shape == Shape::One { victims.len().min(1) } else { victims.len() / 2 };
            // The bridge is the node between the two sides, and keeps its links to both.
            let majority = victims.get(minority + usize::from(*shape == Shape::Bridge)..).unwrap_or_default();
            cuts_between(&victims[..minority], majority, true)
        }
        other => unreachable!("the plan refuses {other:?}"),
    })
}

/// Returns the nodes that `target` can select, in order of preference.
fn candidates(run: &Run<'_>, index: usize, target: &Target) -> Step<Vec<Node>> {
    let triggered_by = run.lock()?.faults[index].triggered_by;
    let mut nodes = match (target, triggered_by) {
        (Target::Node(name), _) => named(run, name),
        // Only a holder passes points and events.
        (Target::Role(role), Some(client)) if role == "holder" || role == "client" => {
            vec![Node::Client(client)]
        }
        (Target::Role(role) | Target::Some { role, .. }, _) if is_client(target) => {
            run.lock()?.clients_in(role)
        }
        (Target::Role(role) | Target::Some { role, .. }, _) => servers_in(run, role),
    };
    if matches!(target, Target::Some { .. }) {
        RngStream::new(run.config.seed, RngDomain::Victims, index as u32).shuffle(&mut nodes);
    }
    Ok(nodes)
}

fn named(run: &Run<'_>, name: &str) -> Vec<Node> {
    run.nodes.iter().filter(|(_, known)| known == name).map(|(node, _)| *node).collect()
}

/// Returns the running servers that have `role`.
fn servers_in(run: &Run<'_>, role: &str) -> Vec<Node> {
    let Some((cluster, kind)) = run.testbed.cluster.zip(run.testbed.plan.subject.server) else {
        return Vec::new();
    };
    let nodes: Vec<usize> = match role {
        "server" => kind.lock_servers(),
        "sentinel" => (kind.servers()..kind.nodes()).collect(),
        "shard" => (0..kind.servers()).filter(|node| !kind.lock_servers().contains(node)).collect(),
        "replica" => cluster.leader().map_or_else(Vec::new, |primary| {
            kind.lock_servers().into_iter().filter(|node| *node != primary).collect()
        }),
        // `primary` and `leader`
        _ => cluster.leader().into_iter().collect(),
    };
    nodes.into_iter().filter(|node| cluster.is_running(*node)).map(Node::Server).collect()
}

fn cuts_between(some: &[Node], others: &[Node], both_ways: bool) -> Vec<Effect> {
    let mut cuts = Vec::new();
    for &from in some {
        for &to in others.iter().filter(|&&to| to != from) {
            cuts.push(Effect::Cut(from, to));
            if both_ways {
                cuts.push(Effect::Cut(to, from));
            }
        }
    }
    cuts
}
