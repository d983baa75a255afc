//! Curator's lock.
//!
//! Sources: `InterProcessMutex.java`, `LockInternals.java`, `ProtectedMode.java` of apache/curator;
//! ZooKeeper's *Recipes*, "Locks". To acquire the lock, a client:
//!
//! 1. Creates an ephemeral sequential znode in the lock's directory. A unique name prefix lets it find the
//!    znode if the response is lost.
//! 2. Lists the children, and holds the lock if its znode is first.
//! 3. Otherwise watches the preceding znode, and returns to step 2 when that is deleted.
//!
//! To release the lock, the client deletes its znode, retrying in the background on failure (a *guaranteed*
//! delete). The fencing token is the zxid at which the znode was created.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::Hold;

use super::session::Session;
use crate::base::rpc::{NoReply, Traced};
use crate::systems::zookeeper::api::{Call, Response};
use crate::systems::zookeeper::names::protected;
use crate::systems::zookeeper::tree::{Output, Text, Token, Znode};
use crate::systems::zookeeper::variants::Deviation;

const DELETE_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The reason that an acquire failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NotLocked {
    /// The session expired during the wait, which deleted the client's znode.
    SessionExpired,
    /// A request failed.
    NoReply(NoReply),
}

impl From<NoReply> for NotLocked {
    fn from(no_reply: NoReply) -> Self {
        NotLocked::NoReply(no_reply)
    }
}

#[derive(Debug)]
pub(super) struct InterProcessMutex {
    session: Rc<Session>,
    directory: Text,
    deviation: Option<Deviation>,
    /// The unique prefix of the client's znode, set before the create is sent.
    protection: Cell<Option<Hold>>,
    /// The path of the client's znode, once known.
    path: RefCell<Option<Text>>,
}

/// A successful acquire.
#[derive(Clone, Debug)]
pub(super) struct Acquired {
    /// The unique prefix of the znode.
    pub(super) protection: Hold,
    pub(super) node: Znode,
    /// The number of times that the client listed the children.
    pub(super) checks: u32,
}

impl InterProcessMutex {
    pub(super) fn new(session: &Rc<Session>, directory: Text, deviation: Option<Deviation>) -> Self {
        let (protection, path) = (Cell::new(None), RefCell::new(None));
        InterProcessMutex { session: session.clone(), directory, deviation, protection, path }
    }

    /// Returns a mutex for another directory that shares this session.
    pub(super) fn for_path(&self, directory: Text) -> Self {
        InterProcessMutex::new(&self.session, directory, self.deviation)
    }

    /// Acquires the lock. Returns `None` if it is taken and `waits` is false.
    pub(super) async fn acquire(
        self: &Rc<Self>,
        header: &Traced<()>,
        waits: bool,
    ) -> Result<Option<Acquired>, NotLocked> {
        let (protection, node) = self.create(header).await?;
        for checks in 1.. {
            let children = self.children(header).await?;
            let position = children.iter().position(|child| child.path == node.path);
            match position.ok_or(NotLocked::SessionExpired)? {
                0 => return Ok(Some(Acquired { protection, node, checks })),
                _ if !waits => {
                    self.release(header).await?;
                    return Ok(None);
                }
                position => self.wait(header, children, position).await?,
            }
        }
        unreachable!("the loop exits only by returning")
    }

    /// Creates the client's znode, or recovers it from an attempt whose response was lost.
    async fn create(self: &Rc<Self>, header: &Traced<()>) -> Result<(Hold, Znode), NotLocked> {
        if let Some(protection) = self.protection.get()
            && let Some(mine) = self.find(header, protection).await?
        {
            // A znode from an earlier session is about to be deleted and must not be reused (CURATOR-498).
            if Some(mine.session) == self.session.id() || self.deviation == Some(Deviation::OldSession) {
                self.path.replace(Some(mine.path.clone()));
                return Ok((protection, mine));
            }
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
        let protection = header.hold.expect("an acquire carries a grant ID");
        self.protection.set(Some(protection));
        self.path.replace(None);
        let takes_sequence = self.deviation == Some(Deviation::SequenceToken);
        let token = if takes_sequence { Token::Sequence } else { Token::Czxid };
        let create = Call::Create { directory: self.directory.clone(), protection, token };
        let Some(Response::Output(Output::Created(mine))) = self.session.ask(header, create).await? else {
            return Err(NotLocked::SessionExpired);
        };
        self.path.replace(Some(mine.path.clone()));
        Ok((protection, mine))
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
        while self.session.ask(header, watch.clone()).await? == Some(Response::Progress) {}
        Ok(())
    }

    async fn children(&self, header: &Traced<()>) -> Result<Vec<Znode>, NotLocked> {
        match self.session.ask(header, Call::GetChildren(self.directory.clone())).await? {
            Some(Response::Children(children)) => Ok(children),
            _ => Err(NotLocked::SessionExpired),
        }
    }

    /// `findProtectedNode`: finds the znode with the prefix `protection`.
    async fn find(&self, header: &Traced<()>, protection: Hold) -> Result<Option<Znode>, NotLocked> {
        let prefix = protected(&self.directory, protection);
        Ok(self.children(header).await?.into_iter().find(|child| child.path.starts_with(&prefix)))
    }

    /// Releases the lock or leaves the queue. Returns `true` if the znode existed.
    pub(super) async fn release(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        let Some(protection) = self.protection.take() else { return Ok(false) };
        let deleted = match self.path.take() {
            Some(path) => self.session.ask(header, Call::Delete(path)).await,
            // The create is indeterminate.
            None => Err(NoReply::TimedOut),
        };
        if deleted.is_err() && self.deviation != Some(Deviation::NoCleanup) {
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
        Ok(deleted? == Some(Response::Output(Output::Done)))
    }

    /// Leaves the queue in the background after a failed acquire.
    pub(super) fn give_up(self: &Rc<Self>, header: &Traced<()>) {
        let protection = self.protection.take().filter(|_| self.deviation != Some(Deviation::NoCleanup));
        self.path.replace(None);
        if let Some(protection) = protection {
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
    }

    /// Forgets the znode, which remains until the session expires.
    pub(super) fn abandon(&self) {
        self.protection.set(None);
        self.path.replace(None);
    }

    /// Deletes a znode if it exists, retrying until a server responds or the session ends.
    async fn clean_up(self: Rc<Self>, protection: Hold, header: Traced<()>) {
        let session = self.session.id();
        let delete = async || {
            if let Some(node) = self.find(&header, protection).await? {
                self.session.ask(&header, Call::Delete(node.path)).await?;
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
