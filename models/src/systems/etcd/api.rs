//! The etcd client protocol.

use std::time::Duration;

use fencepost_sim::Message;

use super::ledger_store::Guarded;
use super::store::{KeyValue, Output, Text, Txn};
use crate::base::rpc::NoReply;
use crate::client::endpoints::ServerResponse;
use crate::consensus::LeaseId;
use crate::resources::ledger;

/// The error for an unknown or revoked lease.
pub(super) const LEASE_NOT_FOUND: &str = "etcdserver: requested lease not found";

/// The error for a transaction whose `IsOwner` comparison failed.
pub(super) const NOT_OWNER: &str = "the key of the lock is gone";

/// A request. Each may be sent to any server.
#[derive(Clone, Debug)]
pub enum Request {
    /// Creates a lease.
    LeaseGrant {
        /// The requested TTL, in seconds.
        ttl_s: u64,
    },
    /// Renews a lease.
    LeaseKeepAlive {
        /// The lease ID.
        id: LeaseId,
    },
    /// Revokes a lease and deletes its keys.
    LeaseRevoke {
        /// The lease ID.
        id: LeaseId,
    },
    /// Executes a transaction.
    Txn(Txn),
    /// Executes a request on the ledger stored in etcd, if the lock key still exists.
    IfOwner(Guarded),
    /// A linearizable read of one key.
    Get(Text),
    /// A linearizable read of the most recently created key that matches.
    GetLastCreate {
        /// The key prefix.
        prefix: Text,
        /// Inclusive upper bound on the create revision.
        max_create_revision: u64,
    },
    /// `Watch(key, WithRev(revision), WithProgressNotify())`: blocks until the key is deleted or a progress
    /// notification is due.
    WatchDelete {
        /// The key.
        key: Text,
        /// A revision at which the key existed.
        revision: u64,
    },
    /// The `Lock` service: the server acquires the lock on the client's behalf.
    Lock {
        /// The lock's name.
        name: Text,
        /// The client's lease, which the client keeps alive.
        lease: LeaseId,
        /// Maximum wait, or `None` to wait indefinitely as a real server does.
        timeout: Option<Duration>,
    },
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// The result of a lease grant or keepalive.
    Lease {
        /// The lease ID.
        id: LeaseId,
        /// The TTL in seconds, or 0 if the lease no longer exists.
        ttl_s: u64,
    },
    /// The result of a transaction or revocation.
    Output(Output),
    /// The ledger's response.
    Ledger(ledger::Response),
    /// The key that a read found, if any, and the store revision.
    Found(Option<KeyValue>, u64),
    /// The key was deleted.
    Deleted,
    /// The wait ended before the key was deleted or the lock acquired.
    Progress,
    /// This server has no leader. The client should try another.
    NoLeader,
    /// The lock was acquired with this key.
    Locked(KeyValue),
    /// `etcdserver: request timed out`. The outcome is indeterminate.
    TimedOut,
    /// The request was rejected and had no effect.
    Rejected(&'static str),
}

impl Message for Request {}

impl Message for Response {}

impl ServerResponse for Response {
    fn no_reply(&self) -> Option<NoReply> {
        match self {
            Response::TimedOut => Some(NoReply::TimedOut),
            Response::NoLeader => Some(NoReply::Disconnected),
            Response::Rejected(why) => Some(NoReply::Error(why)),
            _ => None,
        }
    }
}
