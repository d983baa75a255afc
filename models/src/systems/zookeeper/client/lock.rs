//! Curator's `InterProcessMutex` and `LeaderLatch`, which share one algorithm.
//!
//! Sources: `InterProcessMutex.java`, `LockInternals.java`, `LeaderLatch.java` and `ProtectedMode.java` of
//! apache/curator; ZooKeeper's *Recipes*, "Locks". To acquire the lock, a client:
//!
//! 1. Creates an ephemeral sequential znode in the lock's directory. A unique name prefix lets it find the
//!    znode if the response is lost.
//! 2. Lists the children, and holds the lock if its znode is first.
//! 3. Otherwise watches the preceding znode, and returns to step 2 when that is deleted.
//!
//! To release the lock, the client deletes its znode, retrying in the background on failure (a *guaranteed*
//! delete). The fencing token is the zxid at which the znode was created.
//!
//! A latch keeps its znode while it is disconnected, even if it was the leader, and then continues at step 2. If the
//! znode turns out to belong to an earlier session, the latch deletes it and starts again.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::Hold;

use super::session::Session;
use crate::base::rpc::{NoReply, Replied, Traced};
use crate::systems::zookeeper::api::{Call, Response};
use crate::systems::zookeeper::names::protected;
use crate::systems::zookeeper::tree::{Output, Text, Token, Znode};
use crate::systems::zookeeper::variants::{Deviation, Recipe};

const DELETE_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The reason that an acquire failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NotLocked {
    /// The session that owned the client's znode has ended.
    SessionExpired,
    /// A request failed.
    NoReply(NoReply),
}

impl From<NoReply> for NotLocked {
    fn from(no_reply: NoReply) -> Self {
        NotLocked::NoReply(no_reply)
    }
}

/// A client's place in the queue of one lock.
#[derive(Debug)]
pub(super) struct Contender {
    session: Rc<Session>,
    directory: Text,
    recipe: Recipe,
    deviation: Option<Deviation>,
    /// The header of the acquire that sent the create. Its grant ID is the unique prefix of the znode.
    created_by: RefCell<Option<Traced<()>>>,
    /// The client's znode, once known.
    node: RefCell<Option<Znode>>,
}

/// A successful acquire.
#[derive(Clone, Debug)]
pub(super) struct Acquired {
    /// The unique prefix of the znode.
    pub(super) protection: Hold,
    pub(super) node: Znode,
    /// The number of times that the client listed the children.
    pub(super) checks: u32,
    /// The monotonic time at which it sent the last of those requests.
    pub(super) sent_ns: u64,
}

impl Contender {
    pub(super) fn new(
        session: &Rc<Session>,
        directory: Text,
        recipe: Recipe,
        deviation: Option<Deviation>,
    ) -> Rc<Self> {
        let (created_by, node) = Default::default();
        Rc::new(Contender { session: session.clone(), directory, recipe, deviation, created_by, node })
    }

    /// Returns a contender for another directory that shares this session.
    pub(super) fn for_path(&self, directory: Text) -> Rc<Self> {
        Contender::new(&self.session, directory, self.recipe, self.deviation)
    }

    /// Acquires the lock. Returns `None` if it is taken and `waits` is false.
    pub(super) async fn acquire(
        self: &Rc<Self>,
        header: &Traced<()>,
        waits: bool,
    ) -> Result<Option<Acquired>, NotLocked> {
        let kept = self.node.borrow().clone().filter(|_| self.recipe == Recipe::Latch);
        let node = match kept {
            Some(node) => node,
            None => self.create(header).await?,
        };
        let protection = self.protection().expect("a znode has a prefix");
        // The znode may come from an earlier attempt, whose grant these requests then renew.
        let header = &Traced { hold: Some(protection), ..header.clone() };
        for checks in 1.. {
            let (children, sent_ns) = self.children(header).await?;
            match children.iter().position(|child| child.path == node.path) {
                Some(0) if self.accepts(&node) => {
                    return Ok(Some(Acquired { protection, node, checks, sent_ns }));
                }
                // `reset`.
                Some(0) | None => break,
                Some(_) if !waits => {
                    self.release(header).await?;
                    return Ok(None);
                }
                Some(position) => self.wait(header, children, position).await?,
            }
        }
        self.leave();
        Err(NotLocked::SessionExpired)
    }

    /// Returns `false` for a znode of an earlier session, which is about to be deleted (CURATOR-498, CURATOR-696).
    fn accepts(&self, node: &Znode) -> bool {
        Some(node.session) == self.session.id() || self.deviation == Some(Deviation::OldSession)
    }

    fn protection(&self) -> Option<Hold> {
        self.created_by.borrow().as_ref()?.hold
    }

    /// Creates the client's znode, or recovers it from an attempt whose response was lost.
    async fn create(self: &Rc<Self>, header: &Traced<()>) -> Result<Znode, NotLocked> {
        if let Some(protection) = self.protection()
            && let Some(mine) = self.find(header, protection).await?
        {
            if self.accepts(&mine) {
                self.node.replace(Some(mine.clone()));
                return Ok(mine);
            }
            self.delete_in_background();
        }
        let protection = header.hold.expect("an acquire carries a grant ID");
        self.created_by.replace(Some(header.clone()));
        self.node.replace(None);
        let takes_sequence = self.deviation == Some(Deviation::SequenceToken);
        let token = if takes_sequence { Token::Sequence } else { Token::Czxid };
        let create = Call::Create { directory: self.directory.clone(), protection, token };
        let Some(Response::Output(Output::Created(mine))) = self.call(header, create).await? else {
            return Err(NotLocked::SessionExpired);
        };
        self.node.replace(Some(mine.clone()));
        Ok(mine)
    }

    /// Waits until the predecessor is deleted or, in the herd variant, any child changes.
    async fn wait(
        &self,
        header: &Traced<()>,
        children: Vec<Znode>,
        position: usize,
    ) -> Result<(), NotLocked> {
        let watch = match self.deviation {
            Some(Deviation::Herd) => Call::WatchChildren(self.directory.clone(), children),
            _ => Call::WatchDelete(children[position - 1].path.clone()),
        };
        while self.call(header, watch.clone()).await? == Some(Response::Progress) {}
        Ok(())
    }

    async fn call(&self, header: &Traced<()>, call: Call) -> Result<Option<Response>, NoReply> {
        Ok(self.session.call(header, call).await?.map(|replied| replied.reply))
    }

    /// Returns the children, and the monotonic send time of the request.
    async fn children(&self, header: &Traced<()>) -> Result<(Vec<Znode>, u64), NotLocked> {
        match self.session.call(header, Call::GetChildren(self.directory.clone())).await? {
            Some(Replied { reply: Response::Children(children), sent_ns }) => Ok((children, sent_ns)),
            _ => Err(NotLocked::SessionExpired),
        }
    }

    /// `findProtectedNode`: finds the znode with the prefix `protection`.
    async fn find(&self, header: &Traced<()>, protection: Hold) -> Result<Option<Znode>, NotLocked> {
        let prefix = protected(&self.directory, protection);
        Ok(self.children(header).await?.0.into_iter().find(|child| child.path.starts_with(&prefix)))
    }

    /// Releases the lock or leaves the queue. Returns `true` if the znode existed.
    pub(super) async fn release(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        let Some(node) = self.node.take() else { return Ok(false) };
        let deleted = self.call(header, Call::Delete(node.path)).await;
        match deleted {
            Ok(_) => self.forget(),
            Err(_) => self.leave(),
        }
        Ok(deleted? == Some(Response::Output(Output::Done)))
    }

    /// Leaves the queue in the background, after a request has failed.
    pub(super) fn leave(self: &Rc<Self>) {
        match self.deviation {
            Some(Deviation::NoCleanup) => self.forget(),
            _ => self.delete_in_background(),
        }
    }

    /// Forgets the znode, which remains until the session expires.
    pub(super) fn forget(&self) {
        self.created_by.take();
        self.node.take();
    }

    pub(super) fn delete_in_background(self: &Rc<Self>) {
        if let Some((protection, header)) = self.protection().zip(self.created_by.take()) {
            self.session.node().spawn(self.clone().guaranteed_delete(protection, header));
        }
        self.forget();
    }

    /// Deletes a znode if it exists, retrying until a server responds or the session ends.
    async fn guaranteed_delete(self: Rc<Self>, protection: Hold, header: Traced<()>) {
        let session = self.session.id();
        let delete = async || {
            if let Some(node) = self.find(&header, protection).await? {
                self.call(&header, Call::Delete(node.path)).await?;
            }
            Ok(())
        };
        while session.is_some() && self.session.id() == session {
            match delete().await {
                Err(NotLocked::NoReply(_)) => self.session.node().idle(DELETE_RETRY_DELAY).await,
                Ok(()) | Err(NotLocked::SessionExpired) => return,
            }
        }
    }
}
