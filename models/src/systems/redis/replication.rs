//! Asynchronous primary-replica replication.
//!
//! A replica applies the primary's changes with a lag, and rejects client writes. Roles are assigned
//! externally by `REPLICAOF host` or `REPLICAOF NO ONE` and persisted in the configuration, so a restarted
//! former primary remains a primary until it is reconfigured.
//!
//! `replication/lineage.rs` tracks replication IDs and offsets. `followers.rs` is the primary's side of the
//! protocol, and `following.rs` the replica's.

mod followers;
mod following;
mod lineage;
mod messages;

use std::cell::RefCell;
use std::fmt;
use std::rc::{Rc, Weak};
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Node, NodeId, World};

use super::sentinel::{ADMINISTRATION, Info, Request, Response};
use super::server::{Replication, Server};
use crate::base::fault_targets::{PRIMARY, Role};
use crate::base::setting::{Setting, Settings};
use crate::harness::advice::{Advice, Hazard};
use crate::recording::authority::Authority;
use followers::Followers;
use following::Following;
use lineage::Lineage;

pub(crate) const REPLICA: Role =
    Role { name: "replica", plural: "replicas", description: "a lock server that replicates the primary" };
/// The service name that replicas connect to. Real Redis uses the client port.
const REPLICATION: &str = "replication";
/// The file that persists the server's role.
const CONF: &str = "redis.conf";
/// The replication ID that all servers share, at offset 0, when a run starts. A restarted process gets a
/// fresh ID regardless of its disk, and so needs a full resynchronization.
const FIRST_HISTORY: u64 = 1;

pub(super) const MIN_REPLICAS: Setting = Setting::count(
    "redis_min_replicas",
    0,
    (0, 2),
    "number of healthy replicas a primary needs to accept writes (min-replicas-to-write)",
);
pub(super) const REPLICA_LAG: Setting = Setting::duration(
    "redis_replica_lag",
    Duration::from_secs(10),
    "maximum age of a healthy replica's last acknowledgement, in whole seconds (min-replicas-max-lag)",
);

pub(super) const NEEDS_A_REPLICA: &[&str] = &["1", "2"];

pub(super) const SETTINGS: &[Setting] = &[MIN_REPLICAS, REPLICA_LAG];

pub(super) const ADVICE: &[Advice] = &[
    Advice::on(&MIN_REPLICAS)
        .safe(&[(Hazard::LonePrimary, NEEDS_A_REPLICA), (Hazard::SplitBrain, NEEDS_A_REPLICA)]),
    Advice::on(&REPLICA_LAG).needs(&MIN_REPLICAS, NEEDS_A_REPLICA),
];

/// Replication settings.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Config {
    /// `min-replicas-to-write`.
    pub(super) min_replicas: u64,
    /// `min-replicas-max-lag`, in seconds.
    pub(super) replica_lag_max_s: i64,
}

impl Config {
    pub(super) fn of(settings: &Settings) -> Config {
        Config {
            min_replicas: settings.count(&MIN_REPLICAS),
            replica_lag_max_s: settings.duration(&REPLICA_LAG).as_secs() as i64,
        }
    }
}

/// A server's ability to grant locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Primary,
    /// A primary that rejects writes for now, and keeps its grants.
    RefusesWrites,
    Replica,
}

impl Standing {
    pub(super) fn record(self, authority: &Authority, server: NodeId) {
        match self {
            Standing::Primary => authority.on_promoted(server),
            Standing::RefusesWrites => authority.on_writes_rejected(server),
            Standing::Replica => authority.ends(server),
        }
    }
}

/// A server in a replication group.
pub(super) struct Member {
    node: Node,
    pub(super) server: Rc<Server>,
    /// Learns of each change of the standing.
    observer: Box<dyn Fn(Standing)>,
    config: Config,
    run_id: u64,
    lineage: RefCell<Lineage>,
    followers: Followers,
    /// The link to the primary, or `None` on a primary.
    following: RefCell<Option<Following>>,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({:?})", self.node)
    }
}

/// Writes a server's initial role to its disk before the run.
pub(super) fn configure(world: &mut World, server: NodeId, primary: NodeId) {
    let follows = Some(primary).filter(|primary| *primary != server);
    world.put_file(server, CONF, configuration(follows).into_bytes());
}

fn configuration(follows: Option<NodeId>) -> String {
    follows.map_or_else(|| "replicaof no one".to_owned(), |primary| format!("replicaof {}", primary.0))
}

impl Member {
    /// Runs a server process whose role is in its configuration file. `is_first` is `false` after a restart.
    pub(super) async fn serve(
        server: Rc<Server>,
        observer: impl Fn(Standing) + 'static,
        config: Config,
        is_first: bool,
    ) {
        let (member, node) = (Member::start(&server, observer, config, is_first), &server.node);
        node.spawn(member.clone().serve_admin(node.bind(ADMINISTRATION).ignoring_endings()));
        member.assume_role(member.configured());
        server.run().await;
    }

    /// Adds replication to a server, which must then [assume a role](Self::assume_role).
    pub(super) fn start(
        server: &Rc<Server>,
        observer: impl Fn(Standing) + 'static,
        config: Config,
        is_first: bool,
    ) -> Rc<Member> {
        let node = &server.node;
        let run_id = node.draw(0..=u64::MAX - 1);
        let history = if is_first { FIRST_HISTORY } else { run_id };
        let member = Rc::new(Member {
            node: node.clone(),
            server: server.clone(),
            observer: Box::new(observer),
            config,
            run_id,
            lineage: RefCell::new(Lineage::at(history, 0)),
            followers: Followers::new(node.bind(REPLICATION)),
            following: RefCell::default(),
        });
        let replication: Weak<dyn Replication> = Rc::downgrade(&member) as _;
        server.replication.replace(Some(replication));
        node.spawn(member.clone().serve_followers());
        node.spawn(member.clone().count_replicas());
        member
    }

    /// Follows `primary`, or becomes the primary for `None`.
    pub(super) fn assume_role(self: &Rc<Self>, primary: Option<NodeId>) {
        match primary {
            Some(primary) => self.become_replica(primary),
            None => self.become_primary(),
        }
    }

    /// Handles requests from Sentinels or a control plane.
    async fn serve_admin(self: Rc<Self>, inbox: Inbox<Request, Response>) {
        loop {
            let (sentinel, incoming) = inbox.recv().await;
            let Incoming::Message(request) = incoming else { continue };
            sentinel.send(match request {
                Request::Ping => Response::Pong,
                Request::Info => Response::Info(self.info()),
                // Rejected while loading. Sentinels ignore the reply and check the role later.
                Request::ReplicaOf(_) if self.server.is_loading() => Response::Done,
                Request::ReplicaOf(primary) => {
                    self.replicaof(primary).await;
                    Response::Done
                }
                Request::Hello(_) | Request::IsPrimaryDown { .. } | Request::PrimaryAddress => {
                    unreachable!("this request is only sent to Sentinels")
                }
            });
        }
    }

    pub(super) fn info(&self) -> Info {
        let follows = self.following.borrow().as_ref().map(|following| following.link(self.wall_ms()));
        Info { run_id: self.run_id, follows, offset: self.position().1 }
    }

    /// `REPLICAOF`, `CONFIG REWRITE`, `CLIENT KILL TYPE normal`.
    async fn replicaof(self: &Rc<Self>, primary: Option<NodeId>) {
        let is_unchanged = match (&*self.following.borrow(), primary) {
            (Some(following), Some(primary)) => following.is_of(primary),
            (None, None) => true,
            _ => false,
        };
        if !is_unchanged {
            self.assume_role(primary);
        }
        self.server.disconnect_clients();
        // Redis logs a failed configuration rewrite and continues.
        let _ = self.node.disk().replace(CONF, configuration(primary).into_bytes()).await;
    }

    fn become_primary(&self) {
        if let Some(following) = self.following.take() {
            following.stop();
        }
        self.lineage.borrow_mut().branch(self.node.draw(FIRST_HISTORY + 1..=u64::MAX - 1));
        self.disconnect_followers();
        self.server.is_read_only.set(false);
        self.server.schedule_cron();
        self.node.leave_role(REPLICA.name);
        self.node.enter_role(PRIMARY.name);
        (self.observer)(Standing::Primary);
        if self.server.lacks_replicas.get() {
            (self.observer)(Standing::RefusesWrites);
        }
    }

    fn become_replica(self: &Rc<Self>, primary: NodeId) {
        if let Some(following) = self.following.take() {
            following.stop();
        }
        self.server.is_read_only.set(true);
        self.server.waiters.dismiss_all();
        self.node.leave_role(PRIMARY.name);
        self.node.enter_role(REPLICA.name);
        (self.observer)(Standing::Replica);
        self.follow(primary);
    }

    /// Returns the primary named in the configuration, or `None` if this server is the primary.
    fn configured(&self) -> Option<NodeId> {
        let conf = String::from_utf8(self.node.disk().read(CONF)).expect("the configuration is UTF-8");
        conf.strip_prefix("replicaof ").and_then(|id| id.parse().ok()).map(NodeId)
    }

    /// Returns the replication ID and offset.
    fn position(&self) -> (u64, u64) {
        let lineage = self.lineage.borrow();
        (lineage.id, lineage.offset)
    }

    /// Returns the replication offset up to which the AOF is fsynced.
    fn synced(&self) -> u64 {
        let persistence = &self.server.persistence;
        let unsynced = persistence.fed().zip(persistence.synced()).map(|(fed, synced)| fed - synced);
        unsynced.map_or(0, |unsynced| self.position().1.saturating_sub(unsynced))
    }

    fn wall_s(&self) -> i64 {
        self.wall_ms().div_euclid(1_000)
    }

    /// Returns the time by which heartbeats are judged.
    pub(super) fn wall_ms(&self) -> i64 {
        self.server.records.lull().wall_ms(&self.node)
    }

    fn refuse_writes(&self, is_refused: bool) {
        if self.server.lacks_replicas.replace(is_refused) == is_refused || self.server.is_read_only.get() {
            return;
        }
        (self.observer)(if is_refused { Standing::RefusesWrites } else { Standing::Primary });
    }
}
