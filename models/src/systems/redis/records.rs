//! Records the tenures of a Redis server in the history.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use fencepost_checker::history::{By, EndCause, Hold, LockId, NodeId, Tenure};
use fencepost_sim::{EPOCH_NS, FaultEvent};

use super::command::{Command, Reply, Script};
use super::flush::Flushes;
use super::keyspace::{Change, Deletion, Keyspace};
use super::ledger_store::LedgerStore;
use super::names::{LEDGER_KEY, deadline_of, hold_of, lock_key, lock_of, owner_id};
use super::persistence::Persistence;
use crate::base::rpc::Traced;
use crate::client::owner::OwnerId;
use crate::recording::authority::Grants;
use crate::recording::lull::Lull;
use crate::recording::notes::Note;
use crate::recording::tenures::Tenures;

/// The tenure recorder of one server.
#[derive(Debug)]
pub(super) struct Records {
    tenures: Rc<Tenures>,
    server: Cell<fencepost_sim::NodeId>,
    /// The keyspace of the running process, which is dropped when it exits.
    keys: RefCell<Weak<RefCell<Keyspace>>>,
    /// The persistence state of the most recent process.
    persistence: RefCell<Rc<Persistence>>,
    pub(super) flushes: Rc<Flushes>,
    /// The ledger, if this server holds a copy.
    pub(super) ledger: Option<Rc<LedgerStore>>,
}

impl Records {
    pub(super) fn new(tenures: &Rc<Tenures>, ledger: Option<Rc<LedgerStore>>) -> Self {
        let server = Cell::new(fencepost_sim::NodeId(0));
        let persistence = RefCell::new(Rc::new(Persistence::None));
        Records {
            tenures: tenures.clone(),
            server,
            keys: RefCell::default(),
            persistence,
            flushes: Rc::default(),
            ledger,
        }
    }

    pub(super) fn set_server(&self, node: fencepost_sim::NodeId) {
        self.server.set(node);
    }

    pub(super) fn server(&self) -> fencepost_sim::NodeId {
        self.server.get()
    }

    fn server_id(&self) -> NodeId {
        NodeId(self.server.get().0)
    }

    pub(super) fn process_started(&self, keys: &Rc<RefCell<Keyspace>>, persistence: &Rc<Persistence>) {
        self.keys.replace(Rc::downgrade(keys));
        self.persistence.replace(persistence.clone());
    }

    /// Records that clients can now reach this process's copy of the ledger.
    pub(super) fn serve_ledger(&self) {
        if let Some(ledger) = &self.ledger {
            ledger.on_promoted(self.server(), self.keys.borrow().clone());
        }
    }

    /// Ends the tenures that are lost with the process. A grant on disk continues, because the next process
    /// would honour it and no other client can acquire the lock here in the meantime.
    fn process_ended(&self) {
        self.keys.take();
        let left = self.persistence.borrow().load(self.tenures.wall_ms(self.server_id()));
        self.has_only(&left);
    }

    /// Reconciles the recorded tenures with the unexpired locks in `keys`.
    pub(super) fn has_only(&self, keys: &Keyspace) {
        let living = keys.living(self.tenures.wall_ms(self.server_id()));
        let held = living.filter_map(|(key, value, deadline_ms)| {
            let lock = lock_of(key)?;
            Some((lock, self.owner_of(lock, value)?, deadline_ms))
        });
        self.tenures.replace_grants(self.server_id(), &held.collect::<Vec<_>>());
    }

    /// Records what a command did to locks.
    pub(super) fn record(&self, traced: &Traced<Command>, reply: &Reply, changes: &[Change]) {
        let by = By { op: Some(traced.op), hold: traced.hold };
        let ttl_ns = px(&traced.request).map(|px| px.unsigned_abs() * 1_000_000);
        let token = match (&traced.request, reply) {
            (Command::Eval(Script::Acquire { .. }), Reply::Integer(token)) => Some(token.unsigned_abs()),
            _ => None,
        };
        for change in changes {
            let Some(lock) = lock_of(change.key()) else { continue };
            let tenure = |hold, token| Tenure { server: self.server_id(), lock, hold, token, ttl_ns, by };
            match change {
                Change::Stored { value, deadline_ms, .. } => {
                    // A value that identifies no grant is attributed to its writer.
                    if let Some(hold) = hold_of(value).or(traced.hold) {
                        let is_checked =
                            matches!(traced.request, Command::Eval(Script::ExtendOrCreate { .. }));
                        self.record_stored(tenure(hold, token), value, *deadline_ms, is_checked);
                    }
                }
                Change::Extended { value, deadline_ms, .. } => {
                    if let Some(hold) = self.owner_of(lock, value) {
                        self.tenures.renew(tenure(hold, None), Some(*deadline_ms));
                    }
                }
                Change::Deleted { value, cause, .. } => self.record_deleted(lock, value, *cause, by),
            }
        }
    }

    /// Records a write to a lock key, which ends the tenure of any other owner.
    fn record_stored(&self, tenure: Tenure, value: &str, deadline_ms: Option<i64>, is_checked: bool) {
        let Tenure { server, lock, hold, by, .. } = tenure;
        let owner = self.tenures.owner(server, lock);
        if owner == Some(hold) {
            return self.tenures.renew(tenure, deadline_ms);
        }
        if let Some(owner) = owner {
            // Only the owner check of a script lets a client replace its own earlier grant.
            let is_resumed = is_checked && owner_id(value).is_some_and(|id| id != OwnerId::SHARED);
            let (cause, by) =
                if is_resumed { (EndCause::Released, By::default()) } else { (EndCause::Extended, by) };
            self.tenures.end(server, lock, owner, cause, by);
        }
        // A deadline that has already passed grants nothing. Only clients read it, so the server's clock is irrelevant.
        let now_s = EPOCH_NS.saturating_add_unsigned(self.tenures.recorder.probe().now_ns()) / 1_000_000_000;
        if deadline_of(value).is_none_or(|deadline_s| now_s <= deadline_s) {
            self.tenures.grant(tenure, deadline_ms);
        }
    }

    /// Returns the grant that `value` identifies, falling back to the recorded owner.
    pub(super) fn owner_of(&self, lock: LockId, value: &str) -> Option<Hold> {
        hold_of(value).or_else(|| self.tenures.owner(self.server_id(), lock))
    }

    /// Records what the active expire cycle did to locks.
    pub(super) fn record_expired(&self, changes: &[Change]) {
        for change in changes {
            match (lock_of(change.key()), change) {
                (Some(lock), Change::Deleted { value, cause, .. }) => {
                    self.record_deleted(lock, value, *cause, By::default());
                }
                _ if **change.key() == *LEDGER_KEY => self.note(Note::DeletedLedger),
                // The only other keys are token counters.
                (None, Change::Deleted { cause: Deletion::Evicted, .. }) => self.note(Note::EvictedCounter),
                _ => {}
            }
        }
    }

    pub(super) fn lull(&self) -> &Lull {
        &self.tenures.recorder.lull
    }

    pub(super) fn note(&self, note: Note) {
        self.tenures.recorder.note(self.server(), note);
    }

    fn record_deleted(&self, lock: LockId, value: &str, why: Deletion, by: By) {
        let (cause, by) = match why {
            Deletion::Expired => (EndCause::Expired, By::default()),
            Deletion::Evicted => (EndCause::Evicted, By::default()),
            Deletion::Compared => (EndCause::Released, by),
            Deletion::Unconditional => (EndCause::Deleted, by),
        };
        if let Some(hold) = self.owner_of(lock, value) {
            self.tenures.end(self.server_id(), lock, hold, cause, by);
        }
    }

    pub(super) fn on_fault(&self, notice: &FaultEvent) {
        match *notice {
            FaultEvent::ClockStep { node, .. } if node == self.server.get() => {
                self.tenures.clock_stepped(self.server_id(), |lock| self.in_memory(lock));
            }
            FaultEvent::Exit { node } | FaultEvent::Kill { node } | FaultEvent::PowerOff { node }
                if node == self.server.get() =>
            {
                self.process_ended();
            }
            _ => {}
        }
    }

    /// Returns the grant stored for `lock`, even if it has expired. Reads the disk if the server is down.
    fn in_memory(&self, lock: LockId) -> Option<Hold> {
        let hold = |keys: &Keyspace| keys.peek(&lock_key(lock)).and_then(|(value, _)| hold_of(value));
        match self.keys.borrow().upgrade() {
            Some(keys) => hold(&keys.borrow()),
            None => hold(&self.persistence.borrow().load(self.tenures.wall_ms(self.server_id()))),
        }
    }
}

impl Grants for Records {
    fn count(&self) {
        let keys = self.keys.borrow().upgrade().expect("the server is running");
        self.has_only(&keys.borrow());
        self.serve_ledger();
    }

    fn on_demoted(&self) {
        if let Some(ledger) = &self.ledger {
            ledger.on_demoted(self.server());
        }
    }

    fn outlast_server(&self) -> bool {
        matches!(**self.persistence.borrow(), Persistence::Log(_))
    }

    fn on_fault(&self, notice: &FaultEvent) {
        Records::on_fault(self, notice);
    }
}

/// Returns the TTL that a command sets, in milliseconds.
fn px(command: &Command) -> Option<i64> {
    match command {
        Command::SetNxPx { px, .. } | Command::Pexpire { px, .. } => Some(*px),
        Command::Set { px, .. } => *px,
        Command::Eval(script) | Command::EvalSha(script) => match script {
            Script::Acquire { px, .. }
            | Script::CompareAndExtend { px, .. }
            | Script::ExtendOrCreate { px, .. }
            | Script::Reentrant { px, .. } => Some(*px),
            Script::CompareAndDelete { .. } => None,
        },
        Command::SetNx { .. }
        | Command::GetSet { .. }
        | Command::Ledger { .. }
        | Command::Pttl { .. }
        | Command::Get { .. }
        | Command::Del { .. }
        | Command::DelexIfeq { .. }
        | Command::Incr { .. }
        | Command::Wait { .. } => None,
    }
}
