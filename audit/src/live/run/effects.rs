//! Applies faults to real processes and links, and records when they took effect.

use std::time::{Duration, Instant};

use fencepost_checker::history::{Nemesis, StopKind};
use fencepost_servers::server::{Cluster, Peer};

use super::state::{Node, Pause, State};
use super::{Run, Step};

/// The effect of a fault on one node or directed link.
#[derive(Clone, Copy)]
pub(super) enum Effect {
    Pause(Node),
    Kill(Node),
    PowerOff(Node),
    /// Holds the step in nanoseconds.
    StepClock(Node, i64),
    Cut(Node, Node),
    /// Adds this latency to all links of the node.
    Slow(Node, Duration),
    /// Delays the client's next request to the ledger. `ledger::send` does that, and counts the fault as fired.
    HoldMessage(Node),
}

impl Effect {
    /// Applies the effect of a fault. Returns `false` if nothing has changed, so that there is nothing to end.
    pub(super) fn begin(self, run: &Run<'_>, fault: usize) -> Step<bool> {
        if let Effect::Pause(node) | Effect::Kill(node) | Effect::PowerOff(node) = self
            && run.lock()?.down.contains(&node)
        {
            return Ok(false);
        }
        match self {
            Effect::Pause(node) => pause(run, &mut *run.lock()?, node),
            Effect::Kill(node) => crash(run, node, false)?,
            Effect::PowerOff(node) => crash(run, node, true)?,
            Effect::StepClock(node, by_ns) => step_clock(run, node, by_ns)?,
            Effect::Cut(from, to) => set_cut(run, &mut *run.lock()?, (from, to), true),
            Effect::Slow(node, by) => change_latency(run, &mut *run.lock()?, node, |latency| latency + by),
            Effect::HoldMessage(node) => {
                if let Node::Client(client) = node {
                    run.lock()?.clients[client].held_by = Some(fault);
                }
                return Ok(false);
            }
        }
        if let Effect::Pause(Node::Client(client))
        | Effect::Kill(Node::Client(client))
        | Effect::PowerOff(Node::Client(client)) = self
        {
            run.lock()?.clients[client].is_gone = run.config.faults[fault].duration_ns.is_none();
        }
        Ok(true)
    }

    pub(super) fn end(self, run: &Run<'_>) -> Step {
        match self {
            Effect::Pause(node) => resume(run, &mut *run.lock()?, node),
            Effect::Kill(node) | Effect::PowerOff(node) => restart(run, node)?,
            Effect::StepClock(node, by_ns) => step_clock(run, node, -by_ns)?,
            Effect::Cut(from, to) => set_cut(run, &mut *run.lock()?, (from, to), false),
            Effect::Slow(node, by) => change_latency(run, &mut *run.lock()?, node, |latency| latency - by),
            Effect::HoldMessage(_) => {}
        }
        Ok(())
    }
}

/// Pauses a node. Pauses may overlap, and the node resumes when the last one ends.
fn pause(run: &Run<'_>, state: &mut State, node: Node) {
    if let Some(pause) = state.paused.get_mut(&node) {
        pause.depth += 1;
        return;
    }
    state.paused.insert(node, Pause { depth: 1, since: Instant::now() });
    state.record_fault(Nemesis::Stop { node: run.id(node), kind: StopKind::Sigstop });
    match peer(node) {
        Peer::Client(client) => state.clients[client].adapter.pause(),
        Peer::Node(server) => cluster(run).pause(server),
    }
}

fn resume(run: &Run<'_>, state: &mut State, node: Node) {
    let Some(Pause { depth, since }) = state.paused.remove(&node) else { return };
    if depth > 1 {
        state.paused.insert(node, Pause { depth: depth - 1, since });
        return;
    }
    match peer(node) {
        Peer::Client(client) => {
            state.clients[client].adapter.resume();
            state.clients[client].paused_for += since.elapsed();
        }
        Peer::Node(server) => cluster(run).resume(server),
    }
    state.record_fault(Nemesis::Resume { node: run.id(node) });
}

/// Kills a node, or powers it off.
fn crash(run: &Run<'_>, node: Node, loses_power: bool) -> Step {
    let (mut state, id) = (run.lock()?, run.id(node));
    state.down.insert(node);
    state.paused.remove(&node);
    state.record_fault(if loses_power { Nemesis::PowerOff { node: id } } else { Nemesis::Kill { node: id } });
    match peer(node) {
        Peer::Client(index) => {
            let client = &mut state.clients[index];
            (client.deaths, client.role) = (client.deaths + 1, None);
            // A host without power does not close its connections.
            if loses_power { client.adapter.pause() } else { run.testbed.pool.discard(index) }
        }
        Peer::Node(server) => {
            drop(state);
            if loses_power { _ = cluster(run).power_off(server)? } else { cluster(run).kill(server) }
        }
    }
    Ok(())
}

fn restart(run: &Run<'_>, node: Node) -> Step {
    let mark_restarted = || {
        let mut state = run.lock()?;
        state.down.remove(&node);
        state.record_fault(Nemesis::Restart { node: run.id(node) });
        Ok(())
    };
    match peer(node) {
        Peer::Client(client) => {
            run.testbed.pool.discard(client);
            let (adapter, _) = run.testbed.connect(client)?;
            run.lock()?.clients[client].adapter = adapter;
            mark_restarted()
        }
        // A failover manager would not let the old primary accept writes again.
        Peer::Node(0) if run.lock()?.is_promoted => Ok(()),
        // The restart is recorded first, because a server may grant the lock before it is known to be up.
        Peer::Node(server) => {
            mark_restarted()?;
            let started = Instant::now();
            cluster(run).restart(server)?;
            run.lock().map(|mut state| state.lag = state.lag.max(started.elapsed()))
        }
    }
}

fn step_clock(run: &Run<'_>, node: Node, by_ns: i64) -> Step {
    let Node::Server(server) = node else { unreachable!("the plan refuses other clocks") };
    run.lock()?.record_fault(Nemesis::ClockStep { node: run.id(node), by_ns });
    Ok(cluster(run).step_clock(server, by_ns / 1_000_000)?)
}

fn set_cut(run: &Run<'_>, state: &mut State, link: (Node, Node), is_cut: bool) {
    let (source, destination) = link;
    let (from, to) = (run.id(source), run.id(destination));
    state.record_fault(if is_cut { Nemesis::Cut { from, to } } else { Nemesis::Heal { from, to } });
    if is_cut {
        state.cuts.push(link);
    } else if let Some(index) = state.cuts.iter().position(|cut| *cut == link) {
        state.cuts.remove(index);
    }
    // A link to the ledger has no proxy. Its messages wait while it is in `state.cuts`.
    if source != Node::Ledger && destination != Node::Ledger {
        let change = if is_cut { Cluster::cut } else { Cluster::heal };
        change(cluster(run), peer(source), peer(destination));
    }
}

fn change_latency(run: &Run<'_>, state: &mut State, node: Node, change: impl Fn(Duration) -> Duration) {
    let latency = change(state.latency_of(node));
    state.latency.insert(node, latency);
    state.record_fault(Nemesis::Links {
        node: run.id(node),
        slower_by_ns: latency.as_nanos() as u64,
        lost_percent: 0,
        duplicated_percent: 0,
        reordered_percent: 0,
    });
    for &(other, _) in run.nodes.iter().filter(|(other, _)| *other != node && *other != Node::Ledger) {
        for (from, to) in [(node, other), (other, node)] {
            cluster(run).delay(peer(from), peer(to), latency + state.latency_of(other));
        }
    }
}

/// Stands in for Patroni: promotes the standby once the primary has been down or paused for `patroni_ttl`.
pub(super) fn promote_standby(run: &Run<'_>) -> Step {
    let must_fail_over =
        |state: &State| !state.is_running(Node::Server(0)) && state.is_running(Node::Server(1));
    loop {
        drop(run.wait(must_fail_over)?);
        let mut state =
            run.wait_at_most(run.testbed.plan.duration("patroni_ttl"), |state| !must_fail_over(state))?;
        if must_fail_over(&state) {
            state.is_promoted = true;
            drop(state);
            return Ok(cluster(run).promote(1)?);
        }
    }
}

fn peer(node: Node) -> Peer {
    match node {
        Node::Client(client) => Peer::Client(client),
        Node::Server(server) => Peer::Node(server),
        Node::Ledger => unreachable!("the plan refuses faults of the ledger"),
    }
}

fn cluster<'a>(run: &Run<'a>) -> &'a Cluster {
    run.testbed.cluster.expect("without servers, the plan refuses faults of servers and links")
}
