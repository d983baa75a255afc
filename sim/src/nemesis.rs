//! Executes a fault schedule: when a fault begins, whom it hits, when it ends. What it does to them is up to the
//! core (`core/faults.rs`).
//!
//! Every fault begins as an event of its own, also one that code triggers (by passing a point, marking an
//! event or entering a role). So no code runs on in a process that was stopped or killed.

pub(crate) mod notice;
mod roles;
mod shapes;

use std::rc::Rc;

use crate::agenda::Agenda;
use crate::event::Fault as Event;
use crate::fault::{Fault, Target, What, When};
use crate::ids::NodeId;
use crate::rng::{Concern, SeedSource, Stream};

pub use notice::Notice;
use roles::Roles;

pub(crate) struct Nemesis {
    seeds: SeedSource,
    faults: Vec<State>,
    /// How many of them have their triggers set.
    bound: usize,
    roles: Roles,
    /// How often each event occurred.
    occurrences: Vec<(&'static str, i64)>,
    /// How many faults want the next message of their victims.
    pending_holds: u32,
}

struct State {
    fault: Rc<Fault>,
    /// The node that its target names, and the one that `what` names besides.
    named: Option<NodeId>,
    other_named: Option<NodeId>,
    phase: Phase,
    /// How often the target passed the fault's point.
    passes: i64,
    /// Who triggered it and is meant by its target, and who is meant by the other one.
    trigger: Option<NodeId>,
    other_trigger: Option<NodeId>,
    victims: Vec<NodeId>,
    /// The operation in the message that it held.
    operation: Option<u64>,
    /// Whether it did anything to anybody.
    fired: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It waits for its trigger.
    Waiting,
    /// Its beginning is on the heap.
    Triggered,
    /// Its time has come, but nobody plays the role.
    AwaitingRole,
    /// It wants the next message of its victim.
    AwaitingMessage,
    /// It began.
    Active,
    /// It is over.
    Finished,
    /// It will not begin any more.
    Cancelled,
}

/// A fault that begins now, with the nodes that it hits.
pub(crate) struct Injection {
    pub(crate) fault: Rc<Fault>,
    pub(crate) victims: Vec<NodeId>,
    /// The other nodes that it concerns.
    pub(crate) others: Vec<NodeId>,
}

/// A message that is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    /// The fault that holds it.
    pub(crate) fault: u32,
    /// For how long; for ever if absent.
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
        }
    }

    /// Takes a schedule over. It means something once it is [bound](Nemesis::bind).
    pub(crate) fn load(&mut self, faults: &[Fault]) {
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

    /// Looks up the nodes that new faults name, and sets their triggers.
    ///
    /// # Panics
    /// If a node does not exist: such a fault would never do anything, and somebody misspelt a name. If a
    /// fault should begin at a time that is over.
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
            state.other_named = state.fault.what.other().and_then(named);
            if let When::Time { ns } = state.fault.when {
                state.phase = Phase::Triggered;
                agenda.at(non_negative(ns), Event::Begin(index as u32));
            }
        }
        self.bound = self.faults.len();
    }

    /// No fault begins any more. What has begun goes on, and ends when it would.
    pub(crate) fn cancel_pending(&mut self) {
        for state in &mut self.faults {
            if matches!(state.phase, Phase::Waiting | Phase::Triggered | Phase::AwaitingRole) {
                state.phase = Phase::Cancelled;
            }
        }
    }

    /// Of each fault of the schedule, whether it has done anything to anybody.
    pub(crate) fn struck(&self) -> Vec<bool> {
        self.faults.iter().map(|state| state.fired).collect()
    }

    pub(crate) fn enter_role(&mut self, agenda: &Agenda, node: NodeId, role: &'static str) {
        self.roles.enter(node, role);
        let is_role = |target: &Target| match target {
            Target::Role(name) | Target::Some { role: name, .. } => name == role,
            Target::Node(_) => false,
        };
        for (index, state) in self.faults.iter_mut().enumerate() {
            let waits = is_role(&state.fault.target) || state.fault.what.other().is_some_and(is_role);
            if state.phase == Phase::AwaitingRole && waits {
                state.phase = Phase::Triggered;
                agenda.at(agenda.now_ns(), Event::Begin(index as u32));
            }
        }
    }

    pub(crate) fn leave_role(&mut self, node: NodeId, role: &'static str) {
        self.roles.leave(node, role);
    }

    /// A process is gone: it plays no role any more.
    pub(crate) fn leave_all_roles(&mut self, node: NodeId) {
        self.roles.leave_all(node);
    }

    /// An event happens to a node. A fault that it triggers and that is aimed at a role which the node plays
    /// now is meant for this node, whoever plays the role when the fault begins.
    pub(crate) fn mark(&mut self, agenda: &Agenda, node: NodeId, event: &'static str) {
        let count = self.count(event);
        let roles = &self.roles;
        let has_role = |target: &Target| matches!(target, Target::Role(role) if roles.has_role(node, role));
        for (index, state) in self.faults.iter_mut().enumerate() {
            let When::Event { name, occurrence, after_ns } = &state.fault.when else { continue };
            if name == event && *occurrence == count && state.phase != Phase::Cancelled {
                assert_eq!(state.phase, Phase::Waiting, "an occurrence happens once");
                state.phase = Phase::Triggered;
                state.trigger = has_role(&state.fault.target).then_some(node);
                state.other_trigger = state.fault.what.other().is_some_and(has_role).then_some(node);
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

    /// A node passes a point; tells whether that begins a fault, which is an event of its own.
    pub(crate) fn pass_point(&mut self, agenda: &Agenda, node: NodeId, point: &str) -> bool {
        let mut begins = false;
        for (index, state) in self.faults.iter_mut().enumerate() {
            let When::Point { name, passing } = &state.fault.when else { continue };
            let is_targeted = match &state.fault.target {
                Target::Node(_) => state.named == Some(node),
                Target::Role(role) | Target::Some { role, .. } => self.roles.has_role(node, role),
            };
            if state.phase != Phase::Waiting || name != point || !is_targeted {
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

    /// A fault begins, on the one who triggered it, else on whoever its target means now. Nothing if it lurks
    /// for a message, or has to wait for somebody to play the role.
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
        let needs_other = matches!(state.fault.what, What::Cut { .. });
        if victims.is_empty() || (needs_other && others.is_empty()) {
            state.phase = Phase::AwaitingRole;
            return None;
        }
        state.victims.clone_from(&victims);
        if matches!(state.fault.what, What::HoldMessage { .. }) {
            state.phase = Phase::AwaitingMessage;
            self.pending_holds += 1;
            return None;
        }
        state.phase = Phase::Active;
        Some(Injection { fault: state.fault.clone(), victims, others })
    }

    /// Whom a fault means now.
    fn victims(&self, index: u32) -> Vec<NodeId> {
        let state = &self.faults[index as usize];
        match &state.fault.target {
            Target::Node(_) => state.named.into_iter().collect(),
            // A partition needs the whole group.
            Target::Role(role) if matches!(state.fault.what, What::Partition { .. }) => {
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
        match state.fault.what.other() {
            Some(Target::Node(_)) => state.other_named.into_iter().collect(),
            Some(Target::Role(role) | Target::Some { role, .. }) => {
                state.other_trigger.map_or_else(|| self.roles.members(role), |node| vec![node])
            }
            None => Vec::new(),
        }
    }

    /// The links that a partition cuts.
    pub(crate) fn partition(&self, index: u32, injection: &Injection) -> Vec<(NodeId, NodeId)> {
        let What::Partition { shape } = injection.fault.what else { return Vec::new() };
        shapes::cuts(shape, &injection.victims, &mut self.rng(index))
    }

    /// What a fault leaves to chance: the same whatever other faults there are.
    fn rng(&self, index: u32) -> Stream {
        self.seeds.stream(Concern::Victims, index)
    }

    /// A fault did something to somebody.
    pub(crate) fn record_fired(&mut self, index: u32) {
        self.faults[index as usize].fired = true;
    }

    /// A fault ends; whoever asks takes it back.
    pub(crate) fn end(&mut self, index: u32) {
        let state = &mut self.faults[index as usize];
        assert_eq!(state.phase, Phase::Active, "only an active fault ends");
        state.phase = Phase::Finished;
    }

    /// Whether any fault waits for a message to hold.
    pub(crate) fn has_pending_hold(&self) -> bool {
        self.pending_holds > 0
    }

    /// Whether a fault wants the message that is about to be sent.
    pub(crate) fn take_hold(&mut self, from: NodeId, to: NodeId, operation: Option<u64>) -> Option<Held> {
        if self.pending_holds == 0 {
            return None;
        }
        let wants = |state: &State| {
            let is_other = || match (state.other_trigger, state.fault.what.other()) {
                (Some(other), _) => other == to,
                (None, Some(Target::Role(role) | Target::Some { role, .. })) => self.roles.has_role(to, role),
                (None, _) => state.other_named == Some(to),
            };
            state.phase == Phase::AwaitingMessage && state.victims.contains(&from) && is_other()
        };
        let index = self.faults.iter().position(wants)?;
        self.pending_holds -= 1;
        let state = &mut self.faults[index];
        (state.phase, state.fired, state.operation) = (Phase::Finished, true, operation);
        Some(Held { fault: index as u32, lasts_ns: state.fault.lasts_ns.map(non_negative) })
    }

    /// The operation in the message that a fault held.
    pub(crate) fn held_operation(&self, index: u32) -> Option<u64> {
        self.faults[index as usize].operation
    }
}

/// Counts and durations of a schedule are checked where it is made; a negative one means nothing.
pub(crate) fn non_negative(number: i64) -> u64 {
    u64::try_from(number).expect("a count or duration of a fault is negative")
}
