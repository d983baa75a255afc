//! What clients ask of a server of etcd, and what it answers.

use std::time::Duration;

use fencepost_sim::Message;

use super::ledger_store::Guarded;
use super::store::{KeyValue, Output, Text, Txn};
use crate::base::rpc::NoReply;
use crate::client::endpoints::Answer;
use crate::consensus::LeaseId;
use crate::resources::ledger;

/// What a server says of a lease that is gone.
pub(super) const LEASE_NOT_FOUND: &str = "etcdserver: requested lease not found";

/// What a client makes of a transaction whose condition was not true.
pub(super) const NOT_OWNER: &str = "the key of the lock is gone";

/// A request. Each may be sent to any server.
#[derive(Clone, Debug)]
pub enum Request {
    /// A new lease.
    LeaseGrant {
        /// How long it shall last, in seconds.
        ttl_s: u64,
    },
    /// The lease shall run anew.
    LeaseKeepAlive {
        /// Its number.
        id: LeaseId,
    },
    /// The lease shall end, and all keys with it.
    LeaseRevoke {
        /// Its number.
        id: LeaseId,
    },
    /// Something is done to keys.
    Txn(Txn),
    /// Something is done to the ledger, if that is in etcd and the lock is still there.
    IfOwner(Guarded),
    /// A linearizable read of one key.
    Get(Text),
    /// A linearizable read: the key with this prefix that was created last, but not after this revision.
    GetLastCreate {
        /// The prefix.
        prefix: Text,
        /// The revision.
        max_create_revision: u64,
    },
    /// Answered when the key that existed at this revision is deleted, or else after a while: `Watch(key, WithRev(revision),
    /// WithProgressNotify())`.
    WatchDelete {
        /// The key.
        key: Text,
        /// The revision.
        revision: u64,
    },
    /// The server itself waits for a lock, on behalf of a lease of the client: the `Lock` service.
    Lock {
        /// The lock's name.
        name: Text,
        /// The client's lease, which the client keeps alive.
        lease: LeaseId,
        /// After how long the server gives up and says so; a real one waits for as long as the lock is taken.
        within: Option<Duration>,
    },
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// A lease began, or runs anew.
    Lease {
        /// Its number.
        id: LeaseId,
        /// How long it lasts, in seconds; 0 if there is none any more.
        ttl_s: u64,
    },
    /// What came of a transaction.
    Output(Output),
    /// The answer of the ledger.
    Ledger(ledger::Response),
    /// What a read has found, and the revision at which it was made.
    Found(Option<KeyValue>, u64),
    /// The key was deleted.
    Deleted,
    /// It was not, so far.
    Progress,
    /// This server does not hear of anybody who leads: another one may.
    NoLeader,
    /// The client's lease has the lock, by this key.
    Locked(KeyValue),
    /// `etcdserver: request timed out`. It may be done, now or later.
    TimedOut,
    /// It was certainly not done.
    Refused(&'static str),
}

impl Message for Request {}

impl Message for Response {}

impl Answer for Response {
    fn no_reply(&self) -> Option<NoReply> {
        match self {
            Response::TimedOut => Some(NoReply::TimedOut),
            Response::NoLeader => Some(NoReply::Disconnected),
            Response::Refused(why) => Some(NoReply::Error(why)),
            _ => None,
        }
    }
}
