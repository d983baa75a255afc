//! Fault scheduling: triggers, target selection and lifecycle. `core/faults.rs` applies the effects.
//!
//! Every fault begins in its own event, even when node code triggers it by passing a point, marking an event
//! or entering a role. A fault therefore never pauses or kills a process in the middle of a poll. The exception is
//! a hold that a message triggers, which only waits for that message.

pub(crate) mod notice;
mod roles;
mod shapes;

use std::rc::Rc;

use crate::agenda::Agenda;
use crate::event::Fault as Event;
use crate::fault::{Fault, FaultKind, Target, Trigger};
use crate::ids::NodeId;
use crate::rng::{RngDomain, RngStream, SeedSource};

pub use notice::FaultEvent;
use roles::Roles;

pub(crate) struct Nemesis {
    seeds: SeedSource,
    faults: Vec<State>,
    /// Number of leading entries of `faults` that have been bound.
    bound: usize,
    roles: Roles,
    /// Occurrence count of each named event.
    occurrences: Vec<(&'static str, i64)>,
    /// Number of faults in [`Phase::AwaitingMessage`].
    pending_holds: u32,
    /// A filter over the points that faults name: bit `n` stands for names of `n` bytes, modulo 64.
    points: u64,
}

struct State {
    fault: Rc<Fault>,
    /// The target, if given by node name. `other_named` is the equivalent for [`FaultKind::other`].
    named: Option<NodeId>,
    other_named: Option<NodeId>,
    phase: Phase,
    /// Number of times the target has passed the fault's point.
    passes: i64,
    /// The triggering node, if it matches the target. `other_trigger` is the equivalent for [`FaultKind::other`].
    trigger: Option<NodeId>,
    other_trigger: Option<NodeId>,
    victims: Vec<NodeId>,
    /// The operation ID of the held message.
    operation: Option<u64>,
    /// Whether the fault has had any effect.
    fired: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The trigger has not occurred yet.
    Waiting,
    /// The `Begin` event is queued.
    Triggered,
    /// The trigger has occurred, but no node has the required role.
    AwaitingRole,
    /// The fault will hold its victim's next matching message.
    AwaitingMessage,
    Active,
    Finished,
    /// The fault will never begin.
    Cancelled,
}

/// A fault with its targets resolved to nodes.
pub(crate) struct Injection {
    pub(crate) kind: FaultKind,
    pub(crate) lasts_ns: Option<i64>,
    pub(crate) victims: Vec<NodeId>,
    /// The nodes that [`FaultKind::other`] resolved to.
    pub(crate) others: Vec<NodeId>,
}

/// A hold placed on a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    /// Schedule index of the fault that held the message.
    pub(crate) fault: u32,
    /// The delay, or `None` to hold the message forever.
    pub(crate) lasts_ns: Option<u64>,
}

impl Nemesis {
    pub(crate) fn new(seeds: SeedSource) -> Self {
        Nemesis {
            seeds,
            faults: Vec::new(),
            bound: 0,
            roles: Roles::default(),
            occurrences: Vec::new(),
            pending_holds: 0,
            points: 0,
        }
    }

    /// Appends faults to the schedule. They must be [bound](Nemesis::bind) before the world runs.
    pub(crate) fn load(&mut self, faults: &[Fault]) {
        for fault in faults {
            if let Trigger::Point { name, .. } = &fault.trigger {
                self.points |= 1 << (name.len() % 64);
            }
        }
        self.faults.extend(faults.iter().map(|fault| State {
            fault: Rc::new(fault.clone()),
            named: None,
            other_named: None,
            phase: Phase::Waiting,
            passes: 0,
            trigger: None,
            other_trigger: None,
            victims: Vec::new(),
            operation: None,
            fired: false,
        }));
    }

    /// Resolves the node names of newly loaded faults and schedules those with a time trigger.
    ///
    /// # Panics
    /// Panics if a start time is in the past, or if a named node does not exist: a misspelt name would
    /// otherwise disable the fault silently.
    pub(crate) fn bind(&mut self, agenda: &Agenda, node_id: impl Fn(&str) -> Option<NodeId>) {
        let named = |target: &Target| match target {
            Target::Node(name) => {
                let found = node_id(name);
                assert!(found.is_some(), "a fault names a node that does not exist: {name:?}");
                found
            }
            Target::Role(_) | Target::Some { .. } => None,
        };
        for (index, state) in self.faults.iter_mut().enumerate().skip(self.bound) {
            state.named = named(&state.fault.target);
            state.other_named = state.fault.kind.other().and_then(named);
            if let Trigger::Time { ns } = state.fault.trigger {
                state.phase = Phase::Triggered;
                agenda.at(non_negative(ns), Event::Begin(index as u32));
            }
        }
        self.bound = self.faults.len();
    }

    /// Cancels all faults that have not begun. The others end as scheduled.
    pub(crate) fn cancel_pending(&mut self) {
        for state in &mut self.faults {
            if matches!(state.phase, Phase::Waiting | Phase::Triggered | Phase::AwaitingRole) {
                state.phase = Phase::Cancelled;
            }
        }
    }

    /// Returns whether each fault has had any effect, in schedule order.
    pub(crate) fn faults_fired(&self) -> Vec<bool> {
        self.faults.iter().map(|state| state.fired).collect()
    }

    pub(crate) fn enter_role(&mut self, agenda: &Agenda, node: NodeId, role: &'static str) {
        self.roles.enter(node, role);
        let is_role = |target: &Target| match target {
            Target::Role(name) | Target::Some { role: name, .. } => name == role,
            Target::Node(_) => false,
        };
        for (index, state) in self.faults.iter_mut().enumerate() {
            let waits = is_role(&state.fault.target) || state.fault.kind.other().is_some_and(is_role);
            if state.phase == Phase::AwaitingRole && waits {
                state.phase = Phase::Triggered;
                agenda.at(agenda.now_ns(), Event::Begin(index as u32));
            }
        }
    }

    pub(crate) fn leave_role(&mut self, node: NodeId, role: &'static str) {
        self.roles.leave(node, role);
    }

    pub(crate) fn leave_all_roles(&mut self, node: NodeId) {
        self.roles.leave_all(node);
    }

    /// Records an event at `node`. If this triggers a fault that targets one of the node's current roles, the
    /// fault is pinned to this node, even if the role changes hands before it begins.
    pub(crate) fn mark(&mut self, agenda: &Agenda, node: NodeId, event: &'static str) {
        self.trigger(agenda, node, None, event);
    }

    /// Records the event of a message that is about to be sent. A fault is pinned to the sender or else the receiver,
    /// and the far end of its link to the other one. A hold without a delay applies to this very message.
    pub(crate) fn mark_message(
        &mut self,
        agenda: &Agenda,
        (from, to): (NodeId, NodeId),
        event: &'static str,
    ) {
        self.trigger(agenda, from, Some(to), event);
    }

    fn trigger(&mut self, agenda: &Agenda, node: NodeId, receiver: Option<NodeId>, event: &'static str) {
        let count = self.count(event);
        for index in 0..self.faults.len() {
            let (roles, state) = (&self.roles, &mut self.faults[index]);
            let Trigger::Event { name, occurrence, after_ns } = &state.fault.trigger else { continue };
            if name != event || *occurrence != count || state.phase == Phase::Cancelled {
                continue;
            }
            assert_eq!(state.phase, Phase::Waiting, "an occurrence happens once");
            let pinned = |target: &Target, taken: Option<NodeId>| {
                let Target::Role(role) = target else { return None };
                let mut ends = std::iter::once(node).chain(receiver);
                ends.find(|end| Some(*end) != taken && roles.has_role(*end, role))
            };
            state.phase = Phase::Triggered;
            state.trigger = pinned(&state.fault.target, None);
            let taken = receiver.and(state.trigger.or(state.named));
            state.other_trigger = state.fault.kind.other().and_then(|other| pinned(other, taken));
            if matches!(state.fault.kind, FaultKind::HoldMessage { .. })
                && receiver.is_some()
                && *after_ns == 0
            {
                self.begin(index as u32);
            } else {
                let at_ns = agenda.now_ns().saturating_add(non_negative(*after_ns));
                agenda.at(at_ns, Event::Begin(index as u32));
            }
        }
    }

    fn count(&mut self, event: &'static str) -> i64 {
        let position = self.occurrences.iter().position(|(name, _)| *name == event).unwrap_or_else(|| {
            self.occurrences.push((event, 0));
            self.occurrences.len() - 1
        });
        self.occurrences[position].1 += 1;
        self.occurrences[position].1
    }

    /// Returns `false` if no fault names `point`. Servers pass a point for every request, so this must be cheap.
    #[inline(always)]
    pub(crate) fn may_await(&self, point: &str) -> bool {
        self.points & (1 << (point.len() % 64)) != 0
    }

    /// Records that `node` passed `point`. Returns `true` if this queued the `Begin` event of a fault.
    pub(crate) fn pass_point(&mut self, agenda: &Agenda, node: NodeId, point: &str) -> bool {
        let mut begins = false;
        for (index, state) in self.faults.iter_mut().enumerate() {
            let Trigger::Point { name, passing } = &state.fault.trigger else { continue };
            let is_targeted = || match &state.fault.target {
                Target::Node(_) => state.named == Some(node),
                Target::Role(role) | Target::Some { role, .. } => self.roles.has_role(node, role),
            };
            if state.phase != Phase::Waiting || name != point || !is_targeted() {
                continue;
            }
            state.passes += 1;
            if state.passes == *passing {
                state.phase = Phase::Triggered;
                state.trigger = (!matches!(state.fault.target, Target::Some { .. })).then_some(node);
                agenda.at(agenda.now_ns(), Event::Begin(index as u32));
                begins = true;
            }
        }
        begins
    }

    /// Begins a fault on the node that triggered it, or else on the nodes that its target now resolves to.
    /// Returns `None` if the fault was cancelled or must wait for a message or a role.
    pub(crate) fn begin(&mut self, index: u32) -> Option<Injection> {
        if self.faults[index as usize].phase == Phase::Cancelled {
            return None;
        }
        assert_eq!(
            self.faults[index as usize].phase,
            Phase::Triggered,
            "a fault fires once, after its trigger"
        );
        let victims = self.victims(index);
        let others = self.others(index);
        let state = &mut self.faults[index as usize];
        let kind = state.fault.kind.clone();
        let needs_other = matches!(kind, FaultKind::Cut { .. });
        if victims.is_empty() || (needs_other && others.is_empty()) {
            state.phase = Phase::AwaitingRole;
            return None;
        }
        state.victims.clone_from(&victims);
        if matches!(kind, FaultKind::HoldMessage { .. }) {
            state.phase = Phase::AwaitingMessage;
            self.pending_holds += 1;
            return None;
        }
        state.phase = Phase::Active;
        Some(Injection { kind, lasts_ns: state.fault.duration_ns, victims, others })
    }

    /// Resolves a fault's target against the current roles.
    fn victims(&self, index: u32) -> Vec<NodeId> {
        let state = &self.faults[index as usize];
        match &state.fault.target {
            Target::Node(_) => state.named.into_iter().collect(),
            // A partition needs the whole group.
            Target::Role(role) if matches!(state.fault.kind, FaultKind::Partition { .. }) => {
                self.roles.members(role)
            }
            Target::Role(role) => {
                state.trigger.or_else(|| self.roles.members(role).first().copied()).into_iter().collect()
            }
            Target::Some { role, share } => {
                let mut members = self.roles.members(role);
                self.rng(index).shuffle(&mut members);
                members.truncate(share.of(members.len()));
                members.sort_unstable();
                members
            }
        }
    }

    fn others(&self, index: u32) -> Vec<NodeId> {
        let state = &self.faults[index as usize];
        match state.fault.kind.other() {
            Some(Target::Node(_)) => state.other_named.into_iter().collect(),
            Some(Target::Some { role, share }) => {
                let mut members = self.roles.members(role);
                self.rng(index).shuffle(&mut members);
                // The victims come from the other end of the same order, so two shares of a role overlap least.
                members.reverse();
                members.truncate(share.of(members.len()));
                members.sort_unstable();
                members
            }
            Some(Target::Role(role)) => {
                state.other_trigger.map_or_else(|| self.roles.members(role), |node| vec![node])
            }
            None => Vec::new(),
        }
    }

    /// Returns the directed links that a partition cuts.
    pub(crate) fn partition(&self, index: u32, injection: &Injection) -> Vec<(NodeId, NodeId)> {
        let FaultKind::Partition { shape } = injection.kind else { return Vec::new() };
        shapes::cuts(shape, &injection.victims, &mut self.rng(index))
    }

    /// Returns the fault's own random stream, which draws by other faults do not affect.
    fn rng(&self, index: u32) -> RngStream {
        self.seeds.stream(RngDomain::Victims, index)
    }

    pub(crate) fn record_fired(&mut self, index: u32) {
        self.faults[index as usize].fired = true;
    }

    /// Marks a fault finished. The caller reverts its effects.
    pub(crate) fn end(&mut self, index: u32) {
        let state = &mut self.faults[index as usize];
        assert_eq!(state.phase, Phase::Active, "only an active fault ends");
        state.phase = Phase::Finished;
    }

    pub(crate) fn has_pending_hold(&self) -> bool {
        self.pending_holds > 0
    }

    /// Consumes the first pending hold that matches an outgoing message, if any.
    pub(crate) fn take_hold(&mut self, from: NodeId, to: NodeId, operation: Option<u64>) -> Option<Held> {
        if self.pending_holds == 0 {
            return None;
        }
        let wants = |(index, state): (u32, &State)| {
            let is_other = || self.others(index).contains(&to);
            state.phase == Phase::AwaitingMessage && state.victims.contains(&from) && is_other()
        };
        let index = (0..).zip(&self.faults).position(wants)?;
        self.pending_holds -= 1;
        let state = &mut self.faults[index];
        (state.phase, state.fired, state.operation) = (Phase::Finished, true, operation);
        Some(Held { fault: index as u32, lasts_ns: state.fault.duration_ns.map(non_negative) })
    }

    /// Returns the operation ID of the message that the fault held, if it had one.
    pub(crate) fn held_operation(&self, index: u32) -> Option<u64> {
        self.faults[index as usize].operation
    }
}

/// Converts a count or duration to `u64`. Panics if it is negative: the schedule's producer must validate it.
pub(crate) fn non_negative(number: i64) -> u64 {
    u64::try_from(number).expect("a count or duration of a fault is negative")
}
