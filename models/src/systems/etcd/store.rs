//! What every server of etcd has: keys with their revisions, and the leases that some of them hang on.
//!
//! Sources: `server/storage/mvcc`, `server/lease` and `api/etcdserverpb/rpc.proto` of etcd-io/etcd. A change of any key makes
//! the revision of the whole store greater by one, and so a key's create revision is a number that no other key ever gets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Event, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::ledger_store::{Done, Guarded, LedgerStore};
use super::names::{lock_name, lock_of};
use crate::consensus::raft::Place;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::registry::{Deed, Deeds};

/// A key.
pub(super) type Text = Arc<str>;

/// The state of a server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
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

/// A key, as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyValue {
    /// Its name.
    pub key: Text,
    /// The revision at which it was created.
    pub create_revision: u64,
    /// The lease with which it ends; 0 if none.
    pub lease: u64,
    /// What has written it, for the records.
    pub by: By,
}

/// What changes the state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A lease begins.
    LeaseGrant {
        /// Its number.
        id: u64,
        /// How long it lasts.
        ttl_s: u64,
    },
    /// A lease ends, and all of its keys with it.
    LeaseRevoke {
        /// Its number.
        id: u64,
        /// The client that gives it back; nobody if it has run out.
        by: By,
    },
    /// Something is done to keys, depending on one of them.
    Txn(Txn),
    /// Something is done to the ledger, if the lock is still there.
    IfOwner(Guarded),
}

/// `If(CreateRevision(key) == create_revision).Then(then…).Else(otherwise…)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Txn {
    /// The key that is looked at.
    pub key: Text,
    /// Its create revision, if that is so; 0 if there is no such key.
    pub create_revision: u64,
    /// What is done then.
    pub then: Vec<Op>,
    /// What is done otherwise.
    pub otherwise: Vec<Op>,
    /// What does it, for the records.
    pub by: By,
}

/// A step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Writes a key.
    Put {
        /// Which.
        key: Text,
        /// The lease with which it ends.
        lease: u64,
    },
    /// Reads a key.
    Get(Text),
    /// Reads the key with this prefix that was created first.
    GetFirstCreate(Text),
    /// Deletes a key.
    Delete(Text),
}

/// What came of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// It was done.
    Done,
    /// There is no such lease.
    LeaseNotFound,
    /// The lock is not there any more: nothing was done.
    NotOwner,
    /// Something was done to the ledger.
    Ledger(Box<Done>),
    /// A transaction was carried out.
    Txn {
        /// Whether the condition was true.
        succeeded: bool,
        /// The revision of the store after it.
        revision: u64,
        /// What its steps have read, or deleted.
        found: Vec<Option<KeyValue>>,
    },
}

impl Machine for Store {
    type Command = Command;
    type Output = Output;

    fn apply(&mut self, _: Place, command: &Command) -> Output {
        match command {
            Command::LeaseGrant { id, ttl_s } => {
                self.leases.insert(*id, Lease { ttl_s: *ttl_s, keys: BTreeSet::new() });
                Output::Done
            }
            Command::LeaseRevoke { id, .. } => self.revoke(*id),
            Command::Txn(txn) => self.carry_out(txn),
            Command::IfOwner(guarded) if self.create_revision(&guarded.key) == guarded.create_revision => {
                self.revision += 1;
                Output::Ledger(Box::new(self.ledger_store.carry_out(guarded)))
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

    fn carry_out(&mut self, txn: &Txn) -> Output {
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

    /// 0 if there is no such key.
    fn create_revision(&self, key: &str) -> u64 {
        self.get(key).map_or(0, |key_value| key_value.create_revision)
    }

    /// A key.
    pub(super) fn get(&self, key: &str) -> Option<&KeyValue> {
        self.keys.get(key)
    }

    /// The key with this prefix that was created first.
    pub(super) fn first_created(&self, prefix: &str) -> Option<&KeyValue> {
        self.with_prefix(prefix).min_by_key(|key_value| key_value.create_revision)
    }

    /// The key with this prefix that was created last, but not after this revision.
    pub(super) fn last_created(&self, prefix: &str, max_create_revision: u64) -> Option<&KeyValue> {
        let old =
            self.with_prefix(prefix).filter(|key_value| key_value.create_revision <= max_create_revision);
        old.max_by_key(|key_value| key_value.create_revision)
    }

    fn with_prefix(&self, prefix: &str) -> impl Iterator<Item = &KeyValue> {
        let from = self.keys.range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        from.take_while(move |(key, _)| key.starts_with(prefix)).map(|(_, key_value)| key_value)
    }

    /// The revision of the latest change.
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

/// Whoever has the oldest key under the name of a lock has the lock.
impl Deeds for Store {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.keys.keys().filter_map(|key| lock_of(key))
    }

    fn deed(&self, lock: LockId) -> Option<Deed> {
        let key = self.first_created(&lock_name(lock))?;
        Some(Deed { token: Some(key.create_revision), lease: key.lease, by: key.by })
    }

    fn runs(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::LeaseGrant { id, ttl_s } => Some((*id, Duration::from_secs(*ttl_s))),
            _ => None,
        }
    }

    fn why(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::LeaseRevoke { by, .. } if by.hold == Some(hold) => (EndCause::Released, *by),
            Command::LeaseRevoke { .. } => (EndCause::Expired, By::default()),
            Command::Txn(txn) if txn.by.hold == Some(hold) => (EndCause::Released, txn.by),
            Command::Txn(txn) => (EndCause::Deleted, txn.by),
            Command::LeaseGrant { .. } | Command::IfOwner(_) => (EndCause::Forgotten, By::default()),
        }
    }

    fn dealings(output: &Output) -> Option<(Option<&Event>, &Event)> {
        match output {
            Output::Ledger(done) => Some((done.begun.as_ref(), &done.event)),
            _ => None,
        }
    }

    fn ledger_store(&self) -> Option<Event> {
        self.ledger_store.stand()
    }
}
