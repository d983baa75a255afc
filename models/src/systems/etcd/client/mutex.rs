//! The lock of etcd's client library.
//!
//! Source: `client/v3/concurrency/mutex.go` and `key.go` of etcd-io/etcd. To acquire the lock, a client:
//!
//! 1. Creates the key *name*/*lease*, attached to its lease. The create revision is both its queue position
//!    and its fencing token.
//! 2. Holds the lock if no older key exists.
//! 3. Otherwise waits for the deletion of the preceding key, and repeats until none is left.
//! 4. Verifies that its own key still exists, because its lease may have expired during the wait.
//!
//! To release the lock, the client deletes its key.
//!
//! A watch moves to another server if the current one is unresponsive or has no leader (`WithRequireLeader`).

use std::rc::Rc;
use std::time::Duration;

use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::systems::etcd::api::{LEASE_NOT_FOUND, Request, Response};
use crate::systems::etcd::names::key;
use crate::systems::etcd::store::{KeyValue, Op, Output, Text, Txn};

/// The steps that a waiter performs before it considers the lock acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::etcd) enum WaitPolicy {
    /// Performs all four steps.
    VerifyOwnKey,
    /// Skips step 4, as releases before 3.5.0 did (etcd-io/etcd#11456).
    SkipVerification,
    /// Waits only for the deletion of the immediately preceding key.
    PredecessorOnly,
}

/// The reason that an acquire failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::etcd) enum NotLocked {
    /// `ErrSessionExpired`: the lease expired during the wait.
    SessionExpired,
    /// A request failed.
    NoReply(NoReply),
    /// A request failed, and the client's key could not be removed from the queue.
    MaybeQueued(NoReply),
}

impl From<NoReply> for NotLocked {
    fn from(no_reply: NoReply) -> Self {
        NotLocked::NoReply(no_reply)
    }
}

/// `concurrency.Mutex`.
#[derive(Debug)]
pub(in crate::systems::etcd) struct Mutex {
    endpoints: Rc<Endpoints<Request, Response>>,
    name: Text,
    waits: WaitPolicy,
}

impl Mutex {
    pub(in crate::systems::etcd) fn new(
        endpoints: &Rc<Endpoints<Request, Response>>,
        name: Text,
        waits: WaitPolicy,
    ) -> Self {
        Mutex { endpoints: endpoints.clone(), name, waits }
    }

    /// `Lock`: waits until the client's key is first in the queue.
    pub(in crate::systems::etcd) async fn lock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<KeyValue, NotLocked> {
        let (mine, is_owner) = self.enqueue(header, lease).await?;
        if is_owner {
            return Ok(mine);
        }
        match self.wait(header, &mine).await {
            Ok(true) => Ok(mine),
            Ok(false) => Err(NotLocked::SessionExpired),
            Err(no_reply) => {
                self.unlock(header, lease).await.map_err(NotLocked::MaybeQueued)?;
                Err(no_reply.into())
            }
        }
    }

    /// Waits for older keys to be deleted. Returns `false` if it then finds its own key missing.
    async fn wait(&self, header: &Traced<()>, mine: &KeyValue) -> Result<bool, NoReply> {
        self.wait_deletes(header, mine.create_revision - 1).await?;
        if self.waits != WaitPolicy::VerifyOwnKey {
            return Ok(true);
        }
        let still_there = self.endpoints.call_any(header, Request::Get(mine.key.clone())).await?;
        Ok(matches!(still_there, Response::Found(Some(_), _)))
    }

    /// `TryLock`: returns `None` instead of waiting.
    pub(in crate::systems::etcd) async fn try_lock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<Option<KeyValue>, NotLocked> {
        let (mine, is_owner) = self.enqueue(header, lease).await?;
        if !is_owner {
            self.unlock(header, lease).await.map_err(NotLocked::MaybeQueued)?;
        }
        Ok(is_owner.then_some(mine))
    }

    /// Creates the client's key unless it exists. Returns the key and whether it is the oldest.
    async fn enqueue(&self, header: &Traced<()>, lease: LeaseId) -> Result<(KeyValue, bool), NotLocked> {
        let (key, by) = (key(&self.name, lease), header.by());
        let get_owner = Op::GetFirstCreate(self.name.clone());
        let txn = Txn {
            key: key.clone(),
            create_revision: 0,
            then: vec![Op::Put { key: key.clone(), lease }, get_owner.clone()],
            otherwise: vec![Op::Get(key.clone()), get_owner],
            by,
        };
        let reply =
            self.endpoints.call(header, Request::Txn(txn)).await.map_err(|no_reply| match no_reply {
                NoReply::Error(LEASE_NOT_FOUND) => NotLocked::SessionExpired,
                _ => no_reply.into(),
            })?;
        let Response::Output(Output::Txn { succeeded, revision, found }) = reply.reply else {
            return Err(NoReply::TimedOut.into());
        };
        let [existing, owner] = <[_; 2]>::try_from(found).expect("each branch has two operations");
        let mine = match existing {
            Some(existing) if !succeeded => existing,
            _ => KeyValue { key, create_revision: revision, lease, by },
        };
        let is_owner = owner.is_none_or(|owner| owner.create_revision == mine.create_revision);
        Ok((mine, is_owner))
    }

    /// `waitDeletes`: waits for the deletion of this lock's keys created up to `max_create_revision`.
    async fn wait_deletes(&self, header: &Traced<()>, max_create_revision: u64) -> Result<(), NoReply> {
        loop {
            let prefix = self.name.clone();
            let last =
                self.endpoints.call_any(header, Request::GetLastCreate { prefix, max_create_revision });
            let Response::Found(Some(KeyValue { key, .. }), revision) = last.await? else { return Ok(()) };
            let watch = Request::WatchDelete { key, revision };
            while self.endpoints.wait_at_any(header, watch.clone()).await? != Response::Deleted {
                self.endpoints.skip_idle_polls(Duration::ZERO).await;
            }
            if self.waits == WaitPolicy::PredecessorOnly {
                return Ok(());
            }
        }
    }

    /// `Unlock`: deletes the client's key. Returns `true` if it existed.
    pub(in crate::systems::etcd) async fn unlock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<bool, NoReply> {
        let (key, by) = (key(&self.name, lease), header.by());
        let delete = vec![Op::Delete(key.clone())];
        let txn = Txn { key, create_revision: 0, then: Vec::new(), otherwise: delete, by };
        let reply = self.endpoints.call(header, Request::Txn(txn)).await?.reply;
        Ok(matches!(reply, Response::Output(Output::Txn { found, .. }) if found.iter().any(Option::is_some)))
    }
}
