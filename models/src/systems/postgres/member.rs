//! A replicated server, which its controller makes a primary or a standby (`pg_ctl`).

use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::pending;
use std::rc::Rc;

use fencepost_sim::{Incoming, Label, Message, Node, NodeId, Task};

use super::database::Database;
use super::replicated::FAULT_TARGETS;
use super::{RESTART, ServerSetup, accept_clients, records, replication};
use crate::base::fault_targets::PRIMARY;
use crate::recording::authority::Authority;

/// A controller's request to its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlRequest {
    /// Only report the status.
    Status,
    /// Run as the primary.
    Lead {
        /// Whether commits wait for a standby.
        waits_for_standby: bool,
    },
    /// Run as a standby of this primary. `None` means that the primary is unknown.
    Follow(Option<NodeId>),
    /// Stop accepting writes, but keep the sessions and their locks.
    ReadOnly,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServerStatus {
    /// Whether the server is a primary.
    pub(crate) leads: bool,
    /// The timeline and end position of its WAL.
    pub(crate) position: (u32, usize),
    /// A connected standby, if any.
    pub(crate) standby: Option<NodeId>,
    /// Whether that standby has every acknowledged commit.
    pub(crate) is_in_sync: bool,
}

impl ServerStatus {
    /// Returns `false` if the database has not been started. Timelines count from 1.
    pub(super) fn is_running(&self) -> bool {
        self.position.0 > 0
    }
}

impl Message for ControlRequest {
    fn label(&self) -> Option<Label> {
        Some(Label::Heartbeat(match self {
            ControlRequest::Status => "status",
            ControlRequest::Lead { .. } => "lead",
            ControlRequest::Follow(_) => "follow",
            ControlRequest::ReadOnly => "read-only",
        }))
    }
}

impl Message for ServerStatus {}

pub(super) struct Member {
    node: Node,
    setup: Rc<ServerSetup>,
    authority: Rc<Authority>,
    /// `None` until the server is assigned a role.
    database: RefCell<Option<Rc<Database>>>,
    following: RefCell<Option<(NodeId, Task)>>,
    /// Whether this process has been a primary.
    has_led: Cell<bool>,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?})", self.node)
    }
}

impl Member {
    /// Runs a server process. Without `first`, it waits for the controller to assign a role.
    pub(super) async fn serve(
        node: Node,
        setup: Rc<ServerSetup>,
        authority: Rc<Authority>,
        first: Option<ControlRequest>,
    ) {
        FAULT_TARGETS.join(&node);
        let (database, following) = (RefCell::default(), RefCell::default());
        let (control, has_led) = (setup.settings.dialect.control, Cell::new(false));
        let member = Rc::new(Member { node: node.clone(), setup, authority, database, following, has_led });
        let inbox = node.bind::<ControlRequest, ServerStatus>(control).ignoring_endings();
        if let Some(first) = first {
            member.handle(first).await;
        }
        loop {
            let (controller, incoming) = inbox.recv().await;
            if let Incoming::Message(request) = incoming {
                member.handle(request).await;
                controller.send(member.status());
            }
        }
    }

    fn status(&self) -> ServerStatus {
        let database = self.database.borrow();
        let position = |database: &Rc<Database>| (database.wal.timeline(), database.wal.length());
        ServerStatus {
            leads: database.as_ref().is_some_and(|database| !database.is_standby.get()),
            position: database.as_ref().map_or((0, 0), position),
            standby: database.as_ref().and_then(|database| database.standbys.connected()),
            is_in_sync: database.as_ref().is_some_and(|database| database.standbys.is_in_sync()),
        }
    }

    async fn handle(self: &Rc<Self>, request: ControlRequest) {
        let database = self.database.borrow().clone();
        match (request, database) {
            (ControlRequest::Status, _) | (ControlRequest::ReadOnly, None) => {}
            (ControlRequest::ReadOnly, Some(database)) => {
                database.is_standby.set(true);
                self.node.leave_role(PRIMARY.name);
                if self.setup.is_lease {
                    self.authority.on_writes_rejected(self.node.id());
                }
            }
            (ControlRequest::Lead { waits_for_standby }, database) => {
                let database = match database {
                    Some(database) => database,
                    None => self.start(false).await,
                };
                if database.is_standby.get() {
                    self.promote(&database).await;
                }
                database.standbys.set_synchronous(waits_for_standby, database.wal.length());
            }
            // Demotion requires a restart, which ends all sessions.
            (ControlRequest::Follow(_), Some(_)) if self.has_led.get() => {
                self.node.exit(Some(RESTART));
                pending().await
            }
            (ControlRequest::Follow(primary), Some(database)) => self.follow(&database, primary),
            (ControlRequest::Follow(primary), None) => {
                let database = self.start(true).await;
                self.follow(&database, primary);
            }
        }
    }

    async fn start(&self, is_standby: bool) -> Rc<Database> {
        let database = Database::start(&self.node, &self.setup, is_standby);
        self.exit_on_error(database.wal.flush().await).await;
        records::expose(&self.node, &database, true);
        self.database.replace(Some(database.clone()));
        self.node.spawn(accept_clients(self.node.clone(), database.clone(), self.setup.settings));
        self.node.spawn(replication::serve(self.node.clone(), database.clone()));
        if is_standby {
            self.authority.ends(self.node.id());
        } else {
            self.leads();
        }
        database
    }

    fn leads(&self) {
        self.has_led.set(true);
        self.node.enter_role(PRIMARY.name);
        self.authority.on_promoted(self.node.id());
    }

    /// `pg_ctl promote`
    async fn promote(&self, database: &Database) {
        if let Some((_, task)) = self.following.take() {
            task.abort();
        }
        self.exit_on_error(database.promote().await).await;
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

    async fn exit_on_error<E>(&self, written: Result<(), E>) {
        if written.is_err() {
            self.node.exit(Some(RESTART));
            pending::<()>().await;
        }
    }
}
