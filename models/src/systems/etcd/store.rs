//! etcd's replicated state: keys, revisions and leases.
//!
//! Sources: `server/storage/mvcc`, `server/lease` and `api/etcdserverpb/rpc.proto` of etcd-io/etcd. Each
//! modifying transaction increments the store's revision, so every lock key has a unique create revision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Event, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::ledger_store::{Done, Guarded, LedgerStore};
use super::names::{lock_name, lock_of};
use crate::consensus::raft::LogPosition;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::registry::{LockState, Ownership};

/// A key.
pub(super) type Text = Arc<str>;

/// The state of a server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Store {
    revision: u64,
    keys: BTreeMap<Text, KeyValue>,
    leases: BTreeMap<LeaseId, Lease>,
    ledger_store: LedgerStore,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Lease {
    ttl_s: u64,
    keys: BTreeSet<Text>,
}

/// A key and its metadata.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyValue {
    /// The key.
    pub key: Text,
    /// The revision at which it was created.
    pub create_revision: u64,
    /// The attached lease, or 0 for none.
    pub lease: u64,
    /// The operation that wrote the key. Used only to record the history.
    pub by: By,
}

/// A replicated command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Creates a lease.
    LeaseGrant {
        /// The lease ID.
        id: u64,
        /// The TTL, in seconds.
        ttl_s: u64,
    },
    /// Revokes a lease and deletes its keys.
    LeaseRevoke {
        /// The lease ID.
        id: u64,
        /// The revoking operation, or the default value if the lease expired.
        by: By,
    },
    /// Executes a transaction.
    Txn(Txn),
    /// Executes a ledger request if the lock key still exists.
    IfOwner(Guarded),
}

/// `If(CreateRevision(key) == create_revision).Then(then…).Else(otherwise…)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Txn {
    /// The key to compare.
    pub key: Text,
    /// The expected create revision, or 0 to require that the key is absent.
    pub create_revision: u64,
    /// The operations to execute if the comparison succeeds.
    pub then: Vec<Op>,
    /// The operations to execute if it fails.
    pub otherwise: Vec<Op>,
    /// The client operation. Used only to record the history.
    pub by: By,
}

/// An operation in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Writes a key.
    Put {
        /// The key.
        key: Text,
        /// The lease to attach, or 0 for none.
        lease: u64,
    },
    /// Reads a key.
    Get(Text),
    /// Reads the key with this prefix that was created first.
    GetFirstCreate(Text),
    /// Deletes a key.
    Delete(Text),
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// The command succeeded.
    Done,
    /// There is no such lease.
    LeaseNotFound,
    /// The lock key no longer exists, so the request had no effect.
    NotOwner,
    /// The ledger handled the request.
    Ledger(Box<Done>),
    /// A transaction was executed.
    Txn {
        /// Whether the condition was true.
        succeeded: bool,
        /// The revision of the store after it.
        revision: u64,
        /// For each operation, the key that it read or deleted, if any.
        found: Vec<Option<KeyValue>>,
    },
}

impl Machine for Store {
    type Command = Command;
    type Output = Output;

    fn apply(&mut self, _: LogPosition, command: &Command) -> Output {
        match command {
            Command::LeaseGrant { id, ttl_s } => {
                self.leases.insert(*id, Lease { ttl_s: *ttl_s, keys: BTreeSet::new() });
                Output::Done
            }
            Command::LeaseRevoke { id, .. } => self.revoke(*id),
            Command::Txn(txn) => self.execute(txn),
            Command::IfOwner(guarded) if self.create_revision(&guarded.key) == guarded.create_revision => {
                self.revision += 1;
                Output::Ledger(Box::new(self.ledger_store.execute(guarded)))
            }
            Command::IfOwner(_) => Output::NotOwner,
        }
    }
}

impl Store {
    fn revoke(&mut self, id: LeaseId) -> Output {
        let Some(lease) = self.leases.remove(&id) else { return Output::LeaseNotFound };
        self.revision += u64::from(!lease.keys.is_empty());
        for key in &lease.keys {
            self.keys.remove(key);
        }
        Output::Done
    }

    fn execute(&mut self, txn: &Txn) -> Output {
        let succeeded = self.create_revision(&txn.key) == txn.create_revision;
        let ops = if succeeded { &txn.then } else { &txn.otherwise };
        let mut writes = ops.iter().filter_map(|op| match op {
            Op::Put { lease, .. } => Some(*lease),
            _ => None,
        });
        if writes.any(|lease| lease != 0 && !self.leases.contains_key(&lease)) {
            return Output::LeaseNotFound;
        }
        // All changes of a transaction have one revision.
        let next = self.revision + 1;
        let found = ops.iter().map(|op| self.step(op, next, txn.by)).collect();
        Output::Txn { succeeded, revision: self.revision, found }
    }

    fn step(&mut self, op: &Op, next: u64, by: By) -> Option<KeyValue> {
        match op {
            Op::Put { key, lease } => {
                self.revision = next;
                let create_revision = self.get(key).map_or(next, |before| before.create_revision);
                let key_value = KeyValue { key: key.clone(), create_revision, lease: *lease, by };
                if let Some(before) = self.keys.insert(key.clone(), key_value) {
                    self.detach(&before);
                }
                self.leases.get_mut(lease).map(|lease| lease.keys.insert(key.clone()));
                None
            }
            Op::Get(key) => self.get(key).cloned(),
            Op::GetFirstCreate(prefix) => self.first_created(prefix).cloned(),
            Op::Delete(key) => {
                let deleted = self.keys.remove(key)?;
                self.revision = next;
                self.detach(&deleted);
                Some(deleted)
            }
        }
    }

    fn detach(&mut self, key_value: &KeyValue) {
        if let Some(lease) = self.leases.get_mut(&key_value.lease) {
            lease.keys.remove(&key_value.key);
        }
    }

    /// Returns 0 if the key does not exist.
    fn create_revision(&self, key: &str) -> u64 {
        self.get(key).map_or(0, |key_value| key_value.create_revision)
    }

    pub(super) fn get(&self, key: &str) -> Option<&KeyValue> {
        self.keys.get(key)
    }

    /// Returns the oldest key with `prefix`.
    pub(super) fn first_created(&self, prefix: &str) -> Option<&KeyValue> {
        self.with_prefix(prefix).min_by_key(|key_value| key_value.create_revision)
    }

    /// Returns the newest key with `prefix` that was created at or before `max_create_revision`.
    pub(super) fn last_created(&self, prefix: &str, max_create_revision: u64) -> Option<&KeyValue> {
        let old =
            self.with_prefix(prefix).filter(|key_value| key_value.create_revision <= max_create_revision);
        old.max_by_key(|key_value| key_value.create_revision)
    }

    fn with_prefix(&self, prefix: &str) -> impl Iterator<Item = &KeyValue> {
        let from = self.keys.range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        from.take_while(move |(key, _)| key.starts_with(prefix)).map(|(_, key_value)| key_value)
    }

    pub(super) fn revision(&self) -> u64 {
        self.revision
    }
}

impl Leased for Store {
    fn lease_ids(&self) -> impl Iterator<Item = LeaseId> {
        self.leases.keys().copied()
    }

    fn ttl(&self, id: LeaseId) -> Option<Duration> {
        self.leases.get(&id).map(|lease| Duration::from_secs(lease.ttl_s))
    }

    fn expire(id: LeaseId) -> Command {
        Command::LeaseRevoke { id, by: By::default() }
    }
}

/// The oldest key under a lock's prefix owns the lock.
impl LockState for Store {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.keys.keys().filter_map(|key| lock_of(key))
    }

    fn ownership(&self, lock: LockId) -> Option<Ownership> {
        let key = self.first_created(&lock_name(lock))?;
        Some(Ownership { token: Some(key.create_revision), lease: key.lease, by: key.by })
    }

    fn label(command: &Command) -> (&'static str, Option<Hold>) {
        match command {
            Command::LeaseGrant { .. } => ("lease", None),
            Command::LeaseRevoke { by, .. } => ("revoke", by.hold),
            Command::Txn(txn) if txn.then.iter().any(|op| matches!(op, Op::Put { .. })) => {
                ("acquire", txn.by.hold)
            }
            Command::Txn(txn) if txn.then.iter().any(|op| matches!(op, Op::Delete(_))) => {
                ("release", txn.by.hold)
            }
            Command::Txn(txn) => ("check", txn.by.hold),
            Command::IfOwner(guarded) => ("ledger", guarded.request.hold),
        }
    }

    fn started_lease(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::LeaseGrant { id, ttl_s } => Some((*id, Duration::from_secs(*ttl_s))),
            _ => None,
        }
    }

    fn end_cause(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::LeaseRevoke { by, .. } if by.hold == Some(hold) => (EndCause::Released, *by),
            Command::LeaseRevoke { .. } => (EndCause::Expired, By::default()),
            Command::Txn(txn) if txn.by.hold == Some(hold) => (EndCause::Released, txn.by),
            Command::Txn(txn) => (EndCause::Deleted, txn.by),
            Command::LeaseGrant { .. } | Command::IfOwner(_) => (EndCause::Forgotten, By::default()),
        }
    }

    fn ledger_events(output: &Output) -> Option<(Option<&Event>, &Event)> {
        match output {
            Output::Ledger(done) => Some((done.begun.as_ref(), &done.event)),
            _ => None,
        }
    }

    fn ledger_state(&self) -> Option<Event> {
        self.ledger_store.recovered_event()
    }
}
