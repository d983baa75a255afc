//! The lock of etcd's client library.
//!
//! Source: `client/v3/concurrency/mutex.go` and `key.go` of etcd-io/etcd. Whoever wants the lock
//!
//! 1. writes a key of his own under the lock's name, which ends with his lease: *name*/*lease*. The revision at which it was
//!    created is his number in the queue, and his fencing token;
//! 2. has the lock if no older key is there;
//! 3. waits until the key just before his own is deleted, and looks again, until there is none;
//! 4. looks whether his own key is still there: his lease may have run out meanwhile.
//!
//! To give the lock back, he deletes his key.
//!
//! A watch for a deletion goes on at another server when one does not answer, or does not hear of a leader
//! (`WithRequireLeader`).

use std::rc::Rc;

use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::Endpoints;
use crate::consensus::LeaseId;
use crate::systems::etcd::api::{LEASE_NOT_FOUND, Request, Response};
use crate::systems::etcd::names::key;
use crate::systems::etcd::store::{KeyValue, Op, Output, Text, Txn};

/// How far somebody goes who waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::etcd) enum Waits {
    /// Up to step 4.
    Carefully,
    /// Up to step 3, as everybody did before 3.5.0 (etcd-io/etcd#11456).
    WithoutLook,
    /// Until the key just before his own is deleted.
    ForOne,
}

/// Why somebody does not have the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::etcd) enum NotLocked {
    /// `ErrSessionExpired`: his lease has run out while he waited.
    SessionExpired,
    /// A server did not answer.
    NoReply(NoReply),
    /// The same, and his key may still be in the queue.
    StillThere(NoReply),
}

impl From<NoReply> for NotLocked {
    fn from(no_reply: NoReply) -> Self {
        NotLocked::NoReply(no_reply)
    }
}

/// A lock, as a client sees it.
#[derive(Debug)]
pub(in crate::systems::etcd) struct Mutex {
    endpoints: Rc<Endpoints<Request, Response>>,
    name: Text,
    waits: Waits,
}

impl Mutex {
    pub(in crate::systems::etcd) fn new(
        endpoints: &Rc<Endpoints<Request, Response>>,
        name: Text,
        waits: Waits,
    ) -> Self {
        Mutex { endpoints: endpoints.clone(), name, waits }
    }

    /// `Lock`: waits until nobody is before it.
    pub(in crate::systems::etcd) async fn lock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<KeyValue, NotLocked> {
        let (mine, is_owner) = self.enter(header, lease).await?;
        if is_owner {
            return Ok(mine);
        }
        match self.wait(header, &mine).await {
            Ok(true) => Ok(mine),
            Ok(false) => Err(NotLocked::SessionExpired),
            Err(no_reply) => {
                self.unlock(header, lease).await.map_err(NotLocked::StillThere)?;
                Err(no_reply.into())
            }
        }
    }

    /// Waits for its turn. Tells whether its key is still there.
    async fn wait(&self, header: &Traced<()>, mine: &KeyValue) -> Result<bool, NoReply> {
        self.wait_deletes(header, mine.create_revision - 1).await?;
        if self.waits != Waits::Carefully {
            return Ok(true);
        }
        let still_there = self.endpoints.ask_any(header, Request::Get(mine.key.clone())).await?;
        Ok(matches!(still_there, Response::Found(Some(_), _)))
    }

    /// `TryLock`: does not wait.
    pub(in crate::systems::etcd) async fn try_lock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<Option<KeyValue>, NotLocked> {
        let (mine, is_owner) = self.enter(header, lease).await?;
        if !is_owner {
            self.unlock(header, lease).await.map_err(NotLocked::StillThere)?;
        }
        Ok(is_owner.then_some(mine))
    }

    /// Writes its key, unless it is there from an earlier call. Tells whether it is the oldest one.
    async fn enter(&self, header: &Traced<()>, lease: LeaseId) -> Result<(KeyValue, bool), NotLocked> {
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
            self.endpoints.ask(header, Request::Txn(txn)).await.map_err(|no_reply| match no_reply {
                NoReply::Error(LEASE_NOT_FOUND) => NotLocked::SessionExpired,
                _ => no_reply.into(),
            })?;
        let Response::Output(Output::Txn { succeeded, revision, found }) = reply.reply else {
            return Err(NoReply::TimedOut.into());
        };
        let [existing, owner] = <[_; 2]>::try_from(found).expect("each branch has two steps");
        let mine = match existing {
            Some(existing) if !succeeded => existing,
            _ => KeyValue { key, create_revision: revision, lease, by },
        };
        let is_owner = owner.is_none_or(|owner| owner.create_revision == mine.create_revision);
        Ok((mine, is_owner))
    }

    /// `waitDeletes`: waits until no key of this lock is left that was created up to a revision.
    async fn wait_deletes(&self, header: &Traced<()>, max_create_revision: u64) -> Result<(), NoReply> {
        loop {
            let prefix = self.name.clone();
            let last = self.endpoints.ask_any(header, Request::GetLastCreate { prefix, max_create_revision });
            let Response::Found(Some(KeyValue { key, .. }), revision) = last.await? else { return Ok(()) };
            let watch = Request::WatchDelete { key, revision };
            while self.endpoints.wait_at_any(header, watch.clone()).await? != Response::Deleted {}
            if self.waits == Waits::ForOne {
                return Ok(());
            }
        }
    }

    /// `Unlock`: deletes its key; says whether it was there.
    pub(in crate::systems::etcd) async fn unlock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<bool, NoReply> {
        let (key, by) = (key(&self.name, lease), header.by());
        let delete = vec![Op::Delete(key.clone())];
        let txn = Txn { key, create_revision: 0, then: Vec::new(), otherwise: delete, by };
        let reply = self.endpoints.ask(header, Request::Txn(txn)).await?.reply;
        Ok(matches!(reply, Response::Output(Output::Txn { found, .. }) if found.iter().any(Option::is_some)))
    }
}
