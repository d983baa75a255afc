//! A server that is one of several: it takes writes, or follows the one that does, as its controller says (`pg_ctl`).

use std::cell::RefCell;
use std::fmt;
use std::future::pending;
use std::rc::Rc;

use fencepost_sim::{Incoming, Message, Node, NodeId, Task};

use super::database::Database;
use super::replicated::AIMS;
use super::{RESTART, Site, accept_clients, replication};
use crate::base::aims::PRIMARY;
use crate::recording::authority::Authority;

/// The name under which a controller finds its server.
pub(super) const CONTROL: &str = "pg_ctl";

/// What a controller wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// To know how it is.
    Tell,
    /// That it takes writes, and that commits wait for a standby or not.
    Lead {
        /// Whether they do.
        waits_for_standby: bool,
    },
    /// That it takes none, and follows this server, if it is known.
    Follow(Option<NodeId>),
}

/// How a server is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    /// Whether it takes writes.
    pub(super) leads: bool,
    /// How far its log goes, and on which timeline.
    pub(super) place: (u32, usize),
    /// A standby that gets its log.
    pub(super) standby: Option<NodeId>,
}

impl Message for Order {}
impl Message for Condition {}

pub(super) struct Member {
    node: Node,
    site: Rc<Site>,
    authority: Rc<Authority>,
    /// Nothing before it is told what to do.
    database: RefCell<Option<Rc<Database>>>,
    following: RefCell<Option<(NodeId, Task)>>,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?})", self.node)
    }
}

impl Member {
    /// The process of a server. A new one waits for its first order, unless it has one.
    pub(super) async fn serve(node: Node, site: Rc<Site>, authority: Rc<Authority>, first: Option<Order>) {
        AIMS.join(&node);
        let (database, following) = (RefCell::default(), RefCell::default());
        let member = Rc::new(Member { node: node.clone(), site, authority, database, following });
        let orders = node.bind::<Order, Condition>(CONTROL).ignoring_endings();
        if let Some(first) = first {
            member.obey(first).await;
        }
        loop {
            let (controller, incoming) = orders.recv().await;
            if let Incoming::Message(order) = incoming {
                member.obey(order).await;
                controller.send(member.condition());
            }
        }
    }

    fn condition(&self) -> Condition {
        let database = self.database.borrow();
        let place = |it: &Rc<Database>| (it.wal.timeline(), it.wal.length());
        Condition {
            leads: database.as_ref().is_some_and(|it| !it.is_standby.get()),
            place: database.as_ref().map_or((0, 0), place),
            standby: database.as_ref().and_then(|it| it.standbys.connected()),
        }
    }

    async fn obey(self: &Rc<Self>, order: Order) {
        let database = self.database.borrow().clone();
        match (order, database) {
            (Order::Tell, _) => {}
            (Order::Lead { waits_for_standby }, database) => {
                let database = match database {
                    Some(database) => database,
                    None => self.start(false).await,
                };
                if database.is_standby.get() {
                    self.promote(&database).await;
                }
                database.standbys.await_them(waits_for_standby);
            }
            // It ends all sessions, and begins anew.
            (Order::Follow(_), Some(database)) if !database.is_standby.get() => {
                self.node.exit(Some(RESTART));
                pending().await
            }
            (Order::Follow(primary), Some(database)) => self.follow(&database, primary),
            (Order::Follow(primary), None) => {
                let database = self.start(true).await;
                self.follow(&database, primary);
            }
        }
    }

    async fn start(&self, is_standby: bool) -> Rc<Database> {
        let database = Database::start(&self.node, &self.site, is_standby);
        self.survives(database.wal.flush().await).await;
        self.database.replace(Some(database.clone()));
        self.node.spawn(accept_clients(self.node.clone(), database.clone(), self.site.settings));
        self.node.spawn(replication::serve(self.node.clone(), database.clone()));
        if is_standby {
            self.authority.ends(self.node.id());
        } else {
            self.leads();
        }
        database
    }

    fn leads(&self) {
        self.node.enter_role(PRIMARY.name);
        self.authority.begins(self.node.id());
    }

    /// `pg_ctl promote`
    async fn promote(&self, database: &Database) {
        if let Some((_, task)) = self.following.take() {
            task.abort();
        }
        self.survives(database.promote().await).await;
        self.leads();
    }

    fn follow(&self, database: &Rc<Database>, primary: Option<NodeId>) {
        let mut following = self.following.borrow_mut();
        if following.as_ref().map(|(primary, _)| *primary) != primary {
            if let Some((_, task)) = following.take() {
                task.abort();
            }
            let follow = |primary| replication::follow(self.node.clone(), database.clone(), primary);
            *following = primary.map(|primary| (primary, self.node.spawn(follow(primary))));
        }
    }

    async fn survives<E>(&self, written: Result<(), E>) {
        if written.is_err() {
            self.node.exit(Some(RESTART));
            pending::<()>().await;
        }
    }
}
