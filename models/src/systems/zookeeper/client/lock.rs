//! Curator's lock.
//!
//! Sources: `InterProcessMutex.java`, `LockInternals.java`, `ProtectedMode.java` of apache/curator; ZooKeeper's *Recipes*,
//! "Locks". Whoever wants the lock
//!
//! 1. creates a node in the lock's directory that ends with his session and has the next number. Its name begins with
//!    something of his own, by which he finds it if the answer is lost;
//! 2. reads the directory, and has the lock if his node is the first one;
//! 3. watches the node just before his own, and goes to 2 when it is gone.
//!
//! To give the lock back, he deletes his node. If no answer comes he goes on to try in the background: a *guaranteed*
//! deletion. The zxid at which the node was created is his fencing token.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::Hold;

use super::session::Session;
use crate::base::rpc::{NoReply, Traced};
use crate::systems::zookeeper::api::{Call, Response};
use crate::systems::zookeeper::names::protected;
use crate::systems::zookeeper::tree::{Output, Text, Token, Znode};
use crate::systems::zookeeper::variants::Departure;

/// How long it waits before it tries again to delete a node.
const DELETE_AGAIN: Duration = Duration::from_secs(1);

/// Why somebody does not have the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NotLocked {
    /// His session has ended while he waited, and his node with it.
    SessionExpired,
    /// A server did not answer.
    NoReply(NoReply),
}

impl From<NoReply> for NotLocked {
    fn from(no_reply: NoReply) -> Self {
        NotLocked::NoReply(no_reply)
    }
}

/// A lock, as a client sees it.
#[derive(Debug)]
pub(super) struct InterProcessMutex {
    session: Rc<Session>,
    directory: Text,
    departure: Option<Departure>,
    /// How the name of its node begins, from the moment at which it has asked for one.
    protection: Cell<Option<Hold>>,
    /// Its node, once it knows it.
    path: RefCell<Option<Text>>,
}

/// The lock is had.
#[derive(Clone, Debug)]
pub(super) struct Acquired {
    /// How the name of its node begins.
    pub(super) protection: Hold,
    pub(super) node: Znode,
    /// How many times the client has looked whether it is the first one.
    pub(super) looks: u32,
}

impl InterProcessMutex {
    pub(super) fn new(session: &Rc<Session>, directory: Text, departure: Option<Departure>) -> Self {
        let (protection, path) = (Cell::new(None), RefCell::new(None));
        InterProcessMutex { session: session.clone(), directory, departure, protection, path }
    }

    /// The same client's lock in another directory.
    pub(super) fn for_path(&self, directory: Text) -> Self {
        InterProcessMutex::new(&self.session, directory, self.departure)
    }

    /// Takes the lock. Nothing: somebody else has it, and the client does not wait.
    pub(super) async fn acquire(
        self: &Rc<Self>,
        header: &Traced<()>,
        waits: bool,
    ) -> Result<Option<Acquired>, NotLocked> {
        let (protection, node) = self.create(header).await?;
        for looks in 1.. {
            let children = self.children(header).await?;
            let place = children.iter().position(|child| child.path == node.path);
            match place.ok_or(NotLocked::SessionExpired)? {
                0 => return Ok(Some(Acquired { protection, node, looks })),
                _ if !waits => {
                    self.release(header).await?;
                    return Ok(None);
                }
                place => self.wait(header, children, place).await?,
            }
        }
        unreachable!("it looks until it has the lock")
    }

    /// Creates a node, unless one is there from a try whose answer was lost.
    async fn create(self: &Rc<Self>, header: &Traced<()>) -> Result<(Hold, Znode), NotLocked> {
        if let Some(protection) = self.protection.get()
            && let Some(mine) = self.find(header, protection).await?
        {
            // It may be one that ends with an earlier session: that is as good as gone (CURATOR-498).
            if Some(mine.session) == self.session.id() || self.departure == Some(Departure::OldSession) {
                self.path.replace(Some(mine.path.clone()));
                return Ok((protection, mine));
            }
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
        let protection = header.hold.expect("whoever wants a lock names his grant");
        self.protection.set(Some(protection));
        self.path.replace(None);
        let takes_sequence = self.departure == Some(Departure::SequenceToken);
        let token = if takes_sequence { Token::Sequence } else { Token::Czxid };
        let create = Call::Create { directory: self.directory.clone(), protection, token };
        let Some(Response::Output(Output::Created(mine))) = self.session.ask(header, create).await? else {
            return Err(NotLocked::SessionExpired);
        };
        self.path.replace(Some(mine.path.clone()));
        Ok((protection, mine))
    }

    /// Waits until it is worth to look again.
    async fn wait(&self, header: &Traced<()>, children: Vec<Znode>, place: usize) -> Result<(), NotLocked> {
        let watch = match self.departure {
            Some(Departure::Herd) => Call::WatchChildren(self.directory.clone(), children),
            _ => Call::WatchDelete(children[place - 1].path.clone()),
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

    /// `findProtectedNode`: the node whose name begins like this.
    async fn find(&self, header: &Traced<()>, protection: Hold) -> Result<Option<Znode>, NotLocked> {
        let beginning = protected(&self.directory, protection);
        Ok(self.children(header).await?.into_iter().find(|child| child.path.starts_with(&beginning)))
    }

    /// Gives the lock back, or its place in the queue; says whether its node was there.
    pub(super) async fn release(self: &Rc<Self>, header: &Traced<()>) -> Result<bool, NoReply> {
        let Some(protection) = self.protection.take() else { return Ok(false) };
        let deleted = match self.path.take() {
            Some(path) => self.session.ask(header, Call::Delete(path)).await,
            // Nobody knows whether it was created.
            None => Err(NoReply::TimedOut),
        };
        if deleted.is_err() && self.departure != Some(Departure::NoCleanup) {
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
        Ok(deleted? == Some(Response::Output(Output::Done)))
    }

    /// Leaves the queue, because a server did not answer.
    pub(super) fn give_up(self: &Rc<Self>, header: &Traced<()>) {
        let protection = self.protection.take().filter(|_| self.departure != Some(Departure::NoCleanup));
        self.path.replace(None);
        if let Some(protection) = protection {
            self.session.node().spawn(self.clone().clean_up(protection, header.clone()));
        }
    }

    /// Leaves its node to the end of the session.
    pub(super) fn abandon(&self) {
        self.protection.set(None);
        self.path.replace(None);
    }

    /// Deletes a node, if it is there. It tries until a server answers, or the session is over, and the node with it.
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
                Err(NotLocked::NoReply(_)) => self.session.node().idle(DELETE_AGAIN).await,
                Ok(()) | Err(NotLocked::SessionExpired) => return,
            }
        }
    }
}
