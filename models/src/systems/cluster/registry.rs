//! Reads off a replicated state who owns which lock.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Event, Hold, LockId};
use fencepost_sim::{NodeId, Notice};

use super::agreed::{Agreed, Owner};
use crate::base::rpc::Traced;
use crate::consensus::{Applied, Group, Machine};
use crate::recording::recorder::Recorder;
use crate::resources::ledger::LedgerRecorder;

/// A state from which it follows who owns a lock.
pub(crate) trait Deeds: Machine {
    /// The locks that somebody has or wants.
    fn locks(&self) -> impl Iterator<Item = LockId>;

    /// Who owns a lock.
    fn deed(&self, lock: LockId) -> Option<Deed>;

    /// If a command begins a lease, or lets it run anew: which, and for how long.
    fn runs(_command: &Self::Command) -> Option<(u64, Duration)> {
        None
    }

    /// Why this grant has ended with a command.
    fn why(command: &Self::Command, hold: Hold) -> (EndCause, By);

    /// If a command was for a ledger that is kept beside the locks: with what that began, if it was not there, and what came
    /// of the request.
    fn dealings(_output: &Self::Output) -> Option<(Option<&Event>, &Event)> {
        None
    }

    /// Where that ledger stands.
    fn ledger_store(&self) -> Option<Event> {
        None
    }
}

/// What the state says of a lock's owner.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deed {
    /// The fencing token, if there is one.
    pub(crate) token: Option<u64>,
    /// The lease on which the lock hangs.
    pub(crate) lease: u64,
    /// What has asked for it.
    pub(crate) by: By,
}

/// The records of a service that keeps one state on several servers.
#[derive(Debug)]
pub(crate) struct Registry {
    recorder: Rc<Recorder>,
    agreed: OnceCell<Agreed>,
    leases: RefCell<BTreeMap<u64, Lease>>,
    ledger_recorder: LedgerRecorder,
}

/// When a lease last began to run, in true time.
#[derive(Clone, Copy, Debug)]
struct Lease {
    since_ns: u64,
    ttl_ns: u64,
}

impl Registry {
    pub(crate) fn new(recorder: &Rc<Recorder>) -> Rc<Self> {
        let (agreed, leases) = (OnceCell::new(), RefCell::default());
        let ledger_recorder = LedgerRecorder::new(recorder);
        Rc::new(Registry { recorder: recorder.clone(), agreed, leases, ledger_recorder })
    }

    /// Watches a group from now on.
    pub(crate) fn watch<M: Deeds>(self: &Rc<Self>, group: &Group<M>, servers: &[NodeId]) {
        self.agreed.set(Agreed::new(&self.recorder, servers)).expect("one group");
        let registry = self.clone();
        group.observe(move |applied| registry.applied(applied));
    }

    fn agreed(&self) -> &Agreed {
        self.agreed.get().expect("it watches a group before the run begins")
    }

    pub(crate) fn add_client(&self, node: NodeId) {
        self.agreed().add_client(node);
    }

    pub(crate) fn on_fault(&self, notice: &Notice) {
        self.agreed().on_fault(notice);
    }

    fn applied<M: Deeds>(&self, applied: &Applied<'_, M>) {
        if !applied.is_first {
            return;
        }
        let command = applied.done.map(|(command, _)| command);
        if command.is_none() {
            self.agreed().leads(applied.leader);
            applied.state.ledger_store().into_iter().for_each(|stand| self.ledger_recorder.go_on(stand));
        }
        if let Some((begun, event)) = applied.done.and_then(|(_, output)| M::dealings(output)) {
            begun.into_iter().for_each(|begun| self.ledger_recorder.begin(begun.clone()));
            self.ledger_recorder.record(event.clone());
        }
        if let Some((lease, ttl)) = command.and_then(M::runs) {
            self.run(lease, ttl);
        }
        let why = |hold: Hold| match command {
            Some(command) => M::why(command, hold),
            // The servers have another history than before.
            None => (EndCause::Forgotten, By::default()),
        };
        let locks: BTreeSet<LockId> = applied.state.locks().chain(self.agreed().owned()).collect();
        for lock in locks {
            self.agreed().owns(lock, applied.state.deed(lock).and_then(|deed| self.owner(deed)), why);
        }
    }

    fn owner(&self, deed: Deed) -> Option<Owner> {
        let now_ns = self.recorder.probe().now_ns();
        let left_ns = |lease: &Lease| lease.ttl_ns.saturating_sub(now_ns - lease.since_ns).max(1);
        let ttl_ns = self.leases.borrow().get(&deed.lease).map(left_ns);
        let Deed { token, lease, by } = deed;
        Some(Owner { hold: by.hold?, token, lease, ttl_ns, by })
    }

    fn run(&self, lease: u64, ttl: Duration) {
        let (since_ns, ttl_ns) = (self.recorder.probe().now_ns(), ttl.as_nanos() as u64);
        self.leases.borrow_mut().insert(lease, Lease { since_ns, ttl_ns });
    }

    /// The one who leads keeps a free lock back for a while, or does so no longer.
    pub(crate) fn delays(&self, is_delayed: bool) {
        self.agreed().delays(is_delayed);
    }

    /// A server tells somebody that his lease runs anew.
    pub(crate) fn renewed(&self, lease: u64, ttl: Duration, header: &Traced<()>) {
        self.run(lease, ttl);
        if let Some(hold) = header.hold {
            self.agreed().renews(lease, hold, ttl.as_nanos() as u64, header.by());
        }
    }
}
