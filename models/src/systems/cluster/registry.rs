//! Derives history events from a replicated state machine.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Event, Hold, LockId};
use fencepost_sim::{FaultEvent, Node, NodeId};

use super::tenures::{Owner, TenureRecorder};
use crate::base::rpc::Traced;
use crate::consensus::{Applied, Group, Machine, Member};
use crate::recording::inspection::{AtGrant, ServerState};
use crate::recording::notes::Note;
use crate::recording::recorder::Recorder;
use crate::resources::ledger::LedgerRecorder;

/// A state machine that determines lock ownership.
pub(crate) trait LockState: Machine {
    /// Returns at least the locks that have an owner, possibly with duplicates.
    fn locks(&self) -> impl Iterator<Item = LockId>;

    /// Returns the ownership of `lock`, or `None` if it is free.
    fn ownership(&self, lock: LockId) -> Option<Ownership>;

    /// Returns a word for `command`, and the grant on whose behalf it was proposed.
    fn label(command: &Self::Command) -> (&'static str, Option<Hold>);

    /// Returns the ID and TTL of the lease that `command` creates or renews, if any.
    fn started_lease(_command: &Self::Command) -> Option<(u64, Duration)> {
        None
    }

    /// Returns the grant that `command` renews on its started lease, and the operation behind it. That may be another
    /// client's, if the two share an identity.
    fn renewed_by(_command: &Self::Command, _output: &Self::Output) -> Option<(Hold, By)> {
        None
    }

    /// Returns the cause and the responsible operation, given that `command` ended the grant `hold`.
    fn end_cause(command: &Self::Command, hold: Hold) -> (EndCause, By);

    /// Returns the events of a request to a co-located ledger: the initial state if the request created the
    /// ledger, and the request's effect. Returns `None` for other outputs.
    fn ledger_events(_output: &Self::Output) -> Option<(Option<&Event>, &Event)> {
        None
    }

    /// Returns an event with the current state of the co-located ledger, if there is one.
    fn ledger_state(&self) -> Option<Event> {
        None
    }
}

/// Exposes a member's log, and the owner according to its own state machine.
pub(super) fn expose<M: LockState>(node: &Node, member: &Rc<Member<M>>) {
    let applied = AtGrant::default();
    node.expose(member, move |member, state: &mut ServerState| {
        if let Some(ownership) = member.state().ownership(state.lock) {
            (state.owner, state.lease) = (ownership.by.hold, Some(ownership.lease));
        }
        member.describe(state, &applied, M::label);
    });
}

/// The ownership of a lock according to the state machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ownership {
    /// The fencing token, if there is one.
    pub(crate) token: Option<u64>,
    /// The lease to which the lock is attached.
    pub(crate) lease: u64,
    /// The operation that requested the lock.
    pub(crate) by: By,
}

/// The observer that records a cluster's lock and ledger events.
#[derive(Debug)]
pub(crate) struct Registry {
    recorder: Rc<Recorder>,
    tenures: OnceCell<TenureRecorder>,
    leases: RefCell<BTreeMap<u64, Lease>>,
    ledger_recorder: LedgerRecorder,
}

/// The latest grant or renewal of a lease, in true time without the rests of sessions.
#[derive(Clone, Copy, Debug)]
struct Lease {
    since_ns: u64,
    ttl_ns: u64,
}

impl Registry {
    pub(crate) fn note(&self, server: fencepost_sim::NodeId, note: Note) {
        self.recorder.note(server, note);
    }

    pub(crate) fn new(recorder: &Rc<Recorder>) -> Rc<Self> {
        let (tenures, leases) = (OnceCell::new(), RefCell::default());
        let ledger_recorder = LedgerRecorder::new(recorder);
        Rc::new(Registry { recorder: recorder.clone(), tenures, leases, ledger_recorder })
    }

    /// Starts observing `group`. Must be called exactly once, before the run.
    pub(crate) fn watch<M: LockState>(self: &Rc<Self>, group: &Rc<Group<M>>, servers: &[NodeId]) {
        self.tenures.set(TenureRecorder::new(&self.recorder, servers)).expect("only one group is watched");
        let (registry, observed) = (self.clone(), Rc::downgrade(group));
        group.observe(move |applied| {
            // Replicas that have diverged can give one grant different tokens. Only the client's is then meaningful.
            if applied.is_first && observed.upgrade().is_some_and(|group| !group.violations().is_empty()) {
                registry.recorder.discard_tokens();
            }
            registry.applied(applied);
        });
    }

    fn tenures(&self) -> &TenureRecorder {
        self.tenures.get().expect("`watch` is called before the run starts")
    }

    pub(crate) fn add_client(&self, node: NodeId) {
        self.tenures().add_client(node);
    }

    pub(crate) fn on_fault(&self, notice: &FaultEvent) {
        self.tenures().on_fault(notice);
    }

    fn applied<M: LockState>(&self, applied: &Applied<'_, M>) {
        if !applied.is_first {
            return;
        }
        let command = applied.result.map(|(command, _)| command);
        if command.is_none() {
            self.tenures().set_leader(applied.leader);
            applied
                .state
                .ledger_state()
                .into_iter()
                .for_each(|state| self.ledger_recorder.record_recovery_if_changed(state));
        }
        if let Some((begun, event)) = applied.result.and_then(|(_, output)| M::ledger_events(output)) {
            begun.into_iter().for_each(|begun| self.ledger_recorder.begin(begun.clone()));
            self.ledger_recorder.record(event.clone());
        }
        if let Some((lease, ttl)) = command.and_then(M::started_lease) {
            self.restart_lease(lease, ttl);
        }
        let end_cause = |hold: Hold| match command {
            Some(command) => M::end_cause(command, hold),
            // A no-op entry changes the owner only if the cluster lost committed entries.
            None => (EndCause::Forgotten, By::default()),
        };
        let locks: BTreeSet<LockId> = applied.state.locks().chain(self.tenures().owned()).collect();
        for lock in locks {
            self.tenures().set_owner(
                lock,
                applied.state.ownership(lock).and_then(|ownership| self.owner(ownership)),
                end_cause,
            );
        }
        if let Some((command, output)) = applied.result
            && let Some((hold, by)) = M::renewed_by(command, output)
            && let Some((lease, ttl)) = M::started_lease(command)
        {
            self.tenures().record_renewal(lease, hold, ttl.as_nanos() as u64, by);
        }
    }

    fn now_ns(&self) -> u64 {
        self.recorder.probe().now_ns() - self.recorder.lull.rested_ns()
    }

    fn owner(&self, ownership: Ownership) -> Option<Owner> {
        let now_ns = self.now_ns();
        let left_ns = |lease: &Lease| lease.ttl_ns.saturating_sub(now_ns - lease.since_ns).max(1);
        let ttl_ns = self.leases.borrow().get(&ownership.lease).map(left_ns);
        let Ownership { token, lease, by } = ownership;
        Some(Owner { hold: by.hold?, token, lease, ttl_ns, by })
    }

    fn restart_lease(&self, lease: u64, ttl: Duration) {
        let (since_ns, ttl_ns) = (self.now_ns(), ttl.as_nanos() as u64);
        self.leases.borrow_mut().insert(lease, Lease { since_ns, ttl_ns });
    }

    /// Records whether the leader is enforcing a lock-delay.
    pub(crate) fn set_delayed(&self, is_delayed: bool) {
        self.tenures().set_delayed(is_delayed);
    }

    /// Records that a server acknowledged a lease renewal.
    pub(crate) fn renewed(&self, lease: u64, ttl: Duration, header: &Traced<()>) {
        self.restart_lease(lease, ttl);
        if let Some(hold) = header.hold {
            self.tenures().record_renewal(lease, hold, ttl.as_nanos() as u64, header.by());
        }
    }
}
