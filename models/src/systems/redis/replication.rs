//! A Redis server that is one of several: the primary, or a replica that follows it.
//!
//! A replica does what its primary does, some time later, and refuses the writes of clients. What a server is, is
//! decided from outside: `REPLICAOF host`, `REPLICAOF NO ONE`. It is written to the server's configuration, so that it is
//! the same after a restart: an old primary that comes back is a primary until somebody tells it otherwise.
//!
//! `replication/lineage.rs` has the place of a server in the common history, `followers.rs` what a primary does with its
//! replicas, `following.rs` what a replica does with its primary.

mod followers;
mod following;
mod lineage;
mod messages;

use std::cell::RefCell;
use std::fmt;
use std::rc::{Rc, Weak};

use fencepost_sim::{Inbox, Incoming, Node, NodeId, World};

use super::sentinel::{ADMINISTRATION, Answer, Info, Request};
use super::server::{Replication, Server};
use crate::base::aims::{PRIMARY, Role};
use crate::recording::authority::Authority;
use followers::Followers;
use following::Following;
use lineage::Lineage;

pub(super) const REPLICA: Role =
    Role { name: "replica", plural: "replicas", meaning: "a server of the lock that follows the primary" };
/// The name under which a primary is found by its replicas. In Redis it is the port of the clients.
const REPLICATION: &str = "replication";
/// What a server must not forget.
const CONF: &str = "redis.conf";
/// The history that all servers have in common at the start of a run. There is nothing in it yet. A process that is
/// started later has a history of its own, whatever its disk has, and gets a copy of its primary.
const FIRST_HISTORY: u64 = 1;

/// What the operator has decided.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Config {
    /// `min-replicas-to-write`.
    pub(super) min_replicas: u64,
    /// `min-replicas-max-lag`, in seconds.
    pub(super) replica_lag_max_s: i64,
}

/// A server that is one of several.
pub(super) struct Member {
    node: Node,
    pub(super) server: Rc<Server>,
    authority: Rc<Authority>,
    terms: Config,
    run_id: u64,
    lineage: RefCell<Lineage>,
    followers: Followers,
    /// A primary follows nobody.
    following: RefCell<Option<Following>>,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?})", self.node)
    }
}

/// Prepares the disk of a server before the run: whom it follows.
pub(super) fn configure(world: &mut World, server: NodeId, primary: NodeId) {
    let follows = Some(primary).filter(|primary| *primary != server);
    world.put_file(server, CONF, configuration(follows).into_bytes());
}

fn configuration(follows: Option<NodeId>) -> String {
    follows.map_or_else(|| "replicaof no one".to_owned(), |primary| format!("replicaof {}", primary.0))
}

impl Member {
    /// The process of a server; the first one on its host, or one that was started again.
    pub(super) async fn serve(
        node: Node,
        server: Rc<Server>,
        authority: Rc<Authority>,
        terms: Config,
        is_first: bool,
    ) {
        let run_id = node.draw(0..=u64::MAX - 1);
        let history = if is_first { FIRST_HISTORY } else { run_id };
        let member = Rc::new(Member {
            node: node.clone(),
            server: server.clone(),
            authority,
            terms,
            run_id,
            lineage: RefCell::new(Lineage::at(history, 0)),
            followers: Followers::default(),
            following: RefCell::default(),
        });
        let replication: Weak<dyn Replication> = Rc::downgrade(&member) as _;
        server.replication.replace(Some(replication));
        node.spawn(member.clone().serve_followers(node.bind(REPLICATION)));
        node.spawn(member.clone().count_replicas());
        node.spawn(member.clone().be_administered(node.bind(ADMINISTRATION).ignoring_endings()));
        match member.configured() {
            Some(primary) => member.becomes_replica(primary),
            None => member.becomes_primary(),
        }
        server.run().await;
    }

    /// Takes the commands of Sentinels.
    async fn be_administered(self: Rc<Self>, inbox: Inbox<Request, Answer>) {
        loop {
            let (sentinel, incoming) = inbox.recv().await;
            let Incoming::Message(request) = incoming else { continue };
            sentinel.send(match request {
                Request::Ping => Answer::Pong,
                Request::Info => Answer::Info(self.info()),
                // It is refused. Sentinels do not look at the reply, but at what the server is later.
                Request::ReplicaOf(_) if self.server.is_loading() => Answer::Done,
                Request::ReplicaOf(primary) => {
                    self.replicaof(primary).await;
                    Answer::Done
                }
                Request::Hello(_) | Request::IsPrimaryDown { .. } | Request::PrimaryAddress => {
                    unreachable!("only Sentinels are asked for it")
                }
            });
        }
    }

    fn info(&self) -> Info {
        let follows = self.following.borrow().as_ref().map(|following| following.link(self.node.wall_ms()));
        Info { run_id: self.run_id, follows, offset: self.place().1 }
    }

    /// `REPLICAOF`, `CONFIG REWRITE`, `CLIENT KILL TYPE normal`.
    async fn replicaof(self: &Rc<Self>, primary: Option<NodeId>) {
        let is_so_already = match (&*self.following.borrow(), primary) {
            (Some(following), Some(primary)) => following.is_of(primary),
            (None, None) => true,
            _ => false,
        };
        if !is_so_already {
            match primary {
                Some(primary) => self.becomes_replica(primary),
                None => self.becomes_primary(),
            }
        }
        self.server.disconnect_clients();
        // A server that cannot write its configuration says so in its log, and goes on.
        let _ = self.node.disk().replace(CONF, configuration(primary).into_bytes()).await;
    }

    fn becomes_primary(&self) {
        if let Some(following) = self.following.take() {
            following.stop();
        }
        self.lineage.borrow_mut().branches(self.node.draw(FIRST_HISTORY + 1..=u64::MAX - 1));
        self.server.is_read_only.set(false);
        self.server.look_ahead();
        self.node.leave_role(REPLICA.name);
        self.node.enter_role(PRIMARY.name);
        self.authority.begins(self.node.id());
    }

    fn becomes_replica(self: &Rc<Self>, primary: NodeId) {
        if let Some(following) = self.following.take() {
            following.stop();
        }
        self.server.is_read_only.set(true);
        self.followers.are_dismissed();
        self.server.waiters.are_dismissed();
        self.node.leave_role(PRIMARY.name);
        self.node.enter_role(REPLICA.name);
        self.authority.ends(self.node.id());
        self.follow(primary);
    }

    /// Whom it follows, as its configuration says.
    fn configured(&self) -> Option<NodeId> {
        let conf = String::from_utf8(self.node.disk().read(CONF)).expect("what it wrote was text");
        conf.strip_prefix("replicaof ").and_then(|whom| whom.parse().ok()).map(NodeId)
    }

    /// The history in which its data are, and how much of it they are.
    fn place(&self) -> (u64, u64) {
        let lineage = self.lineage.borrow();
        (lineage.id, lineage.offset)
    }

    /// How much of its data its disk has for certain, as a place in that history.
    fn synced(&self) -> u64 {
        let persistence = &self.server.persistence;
        let unsynced = persistence.fed().zip(persistence.synced()).map(|(fed, synced)| fed - synced);
        unsynced.map_or(0, |unsynced| self.place().1.saturating_sub(unsynced))
    }

    fn wall_s(&self) -> i64 {
        self.node.wall_ms().div_euclid(1_000)
    }

    fn refuse_writes(&self, is_refused: bool) {
        if self.server.lacks_replicas.replace(is_refused) == is_refused || self.server.is_read_only.get() {
            return;
        }
        if is_refused {
            self.authority.refuses(self.node.id());
        } else {
            self.authority.begins(self.node.id());
        }
    }
}
