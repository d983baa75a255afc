//! Moves the lock's slot to another shard, key by key, as `redis-cli --cluster reshard` does.
//!
//! Source: the documentation of `CLUSTER SETSLOT`, and `migrateCommand` in `cluster.c`. After an error, the operator
//! starts over with the current primaries, as `redis-cli --cluster fix` would.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::system_fault::{self, Firing, SystemKind};
use fencepost_sim::{Incoming, Label, Message, Node, NodeId, World};

use super::bus::Kind;
use super::conf::SlotState;
use super::process::Process;
use super::{FAULT_TARGETS, Layout};
use crate::base::fault_targets::PRIMARY;
use crate::base::rpc::{Replied, Rpc};
use crate::base::setting::Setting;
use crate::base::signal::Signal;
use crate::client::advice::Prerequisite;
use crate::harness::advice::{Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::harness::system_fault::SystemFault;
use crate::recording::notes::Note;
use crate::systems::redis::command::Text;
use crate::systems::redis::keyspace::{Change, Deletion};

pub(crate) const COMPLETED: SystemFault = SystemFault {
    kind: SystemKind::SlotMigration,
    meaning: "moves the lock's slot to another shard of Redis Cluster, key by key",
    template: "migration of the lock's slot from {target}",
    end: "automatically, once the other shard owns the slot",
    is_of: |system| *system == FAULT_TARGETS,
    role: Some(PRIMARY),
    is_routine: true,
};
pub(crate) const ABANDONED: SystemFault = SystemFault {
    kind: SystemKind::AbandonedMigration,
    meaning: "starts to move the lock's slot in Redis Cluster, and closes it after the first key, which strands that key",
    template: "abandoned migration of the lock's slot from {target}",
    end: "automatically, once the slot is closed",
    is_routine: false,
    ..COMPLETED
};
pub(crate) const FAULTS: &[&SystemFault] = &[&COMPLETED, &ABANDONED];

const MIGRATION: Setting = Setting::choice(
    "cluster_migration",
    &["none", "completed", "abandoned"],
    "whether the lock's slot is moved to another shard during the run",
)
.with_detail(
    "An alias for a fault at `cluster_migration_at`: `completed` for `slot-migration`, and `abandoned` for \
     `abandoned-migration`.",
);
const MIGRATION_AT: Setting = Setting::duration(
    "cluster_migration_at",
    Duration::from_secs(1),
    "time at which the slot starts to move",
);
const MIGRATION_PAUSE: Setting = Setting::duration(
    "cluster_migration_pause",
    Duration::from_millis(10),
    "time that the slot's other keys take to move, after each lock or token counter",
)
.varying_up_to(Duration::from_millis(100));

pub(super) const MIGRATES: Prerequisite =
    Prerequisite { of: MIGRATION_AT.name, setting: &MIGRATION, options: &["completed", "abandoned"] };

pub(in crate::systems::redis) const SETTINGS: &[Setting] = &[MIGRATION, MIGRATION_AT, MIGRATION_PAUSE];

pub(in crate::systems::redis) const ADVICE: &[Advice] = &[
    Advice::on(&MIGRATION).injects().safe(&[(Hazard::StrandedKey, &["completed", "none"])]),
    Advice::on(&MIGRATION_AT)
        .needs(&MIGRATION, MIGRATES.options)
        .schedules("the slot's migration", Note::SlotMove),
    Advice::on(&MIGRATION_PAUSE).needs(&MIGRATION, MIGRATES.options).or_any_of(FAULTS),
];

/// The shard to which the slot moves from shard 0.
pub(super) const TARGET_SHARD: usize = 1;
/// The service name for these commands. Real Redis uses the client port.
const SERVICE: &str = "cluster-migration";
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
enum Request {
    /// `CLUSTER SETSLOT` with `MIGRATING`, `IMPORTING` or `STABLE`.
    Open(SlotState),
    /// `CLUSTER GETKEYSINSLOT`, then `MIGRATE … REPLACE` of the first key.
    MoveKey,
    /// `RESTORE-ASKING` of a key, its value and its remaining TTL in milliseconds.
    Restore(Text, Text, Option<i64>),
    /// `CLUSTER SETSLOT … NODE`.
    Assign,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Response {
    Done,
    NoKey,
    Error,
}

impl Message for Request {
    fn label(&self) -> Option<Label> {
        Some(Label::Named(match self {
            Request::Open(SlotState::Stable) => "close slot",
            Request::Open(_) => "open slot",
            Request::MoveKey => "migrate",
            Request::Restore(..) => "move key",
            Request::Assign => "assign slot",
        }))
    }
}

impl Message for Response {}

async fn call(node: &Node, to: NodeId, request: Request, timeout: Duration) -> Response {
    let replied = Rpc::new(node, to, SERVICE, timeout).background().call(request).await;
    replied.map_or(Response::Error, |Replied { reply, .. }| reply)
}

impl Process {
    pub(super) async fn serve_operator(self: Rc<Self>) {
        let inbox = self.node.bind::<Request, Response>(SERVICE).ignoring_endings();
        loop {
            if let (client, Incoming::Message(request)) = inbox.recv().await {
                client.send(self.migrate(request).await);
            }
        }
    }

    async fn migrate(&self, request: Request) -> Response {
        let conf = self.state.borrow().conf;
        match request {
            _ if !conf.map.is_primary(self.me) || self.member.server.is_loading() => return Response::Error,
            Request::Open(_) if conf.map.lock_shard == TARGET_SHARD => {}
            Request::Open(slot) => self.update(|state| state.conf.slot = slot),
            Request::MoveKey if conf.map.lock_shard == TARGET_SHARD => return Response::NoKey,
            Request::MoveKey if conf.slot == SlotState::Migrating => return self.move_key().await,
            Request::Restore(key, value, ttl_ms) if conf.slot == SlotState::Importing => {
                let deadline_ms = ttl_ms.map(|ttl_ms| self.node.wall_ms() + ttl_ms);
                self.member.server.transfer(Change::Stored { key, value, deadline_ms });
                self.start_importing();
            }
            Request::MoveKey | Request::Restore(..) => return Response::Error,
            Request::Assign => self.update(|state| {
                state.conf.map.lock_shard = TARGET_SHARD;
                self.broadcast(state, Kind::Pong);
            }),
        }
        Response::Done
    }

    /// Notes that a key or a redirected client has reached a node that imports the slot. Until then, it is no authority
    /// for the lock: if the source dies, no client is sent here.
    pub(super) fn start_importing(&self) {
        if self.state.borrow().conf.slot == SlotState::Importing {
            self.update(|state| state.has_imported = true);
        }
    }

    async fn move_key(&self) -> Response {
        let (server, now_ms) = (&self.member.server, self.node.wall_ms());
        let owned = |(key, value, deadline_ms): (&Text, &Text, Option<i64>)| {
            (key.clone(), value.clone(), deadline_ms)
        };
        let Some((key, value, deadline_ms)) = server.keys.borrow().living(now_ms).next().map(owned) else {
            return Response::NoKey;
        };
        let target = self.update(|state| {
            state.is_moving_key = true;
            state.peers[state.conf.map.claims[TARGET_SHARD].primary].id
        });
        let restore = Request::Restore(
            key.clone(),
            value.clone(),
            deadline_ms.map(|deadline_ms| (deadline_ms - now_ms).max(1)),
        );
        let response = call(&self.node, target, restore, TIMEOUT).await;
        self.state.borrow_mut().is_moving_key = false;
        if response == Response::Done && !server.is_read_only.get() {
            server.transfer(Change::Deleted { key, value, cause: Deletion::Unconditional });
        }
        response
    }
}

/// The tool that moves the slot.
#[derive(Clone, Debug)]
struct Operator {
    /// The nodes of the source shard, and those of the target.
    shards: [Vec<NodeId>; 2],
    pause: RangeInclusive<Duration>,
}

/// The way in which the operator ends a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Completed,
    Abandoned,
}

/// The migrations that the operator has been told to carry out.
#[derive(Debug, Default)]
struct Orders {
    placed: RefCell<Vec<(Ending, Firing)>>,
    arrival: Signal,
}

impl Orders {
    /// Adds an order, unless a completed migration precedes it: the slot moves in one direction only.
    fn place(&self, ending: Ending, firing: Firing) {
        if self.placed.borrow().iter().all(|(earlier, _)| *earlier != Ending::Completed) {
            self.placed.borrow_mut().push((ending, firing));
            self.arrival.notify_all();
        }
    }

    /// Waits for the order with this 0-based number.
    async fn nth(&self, number: usize) -> (Ending, Firing) {
        while self.placed.borrow().len() <= number {
            self.arrival.next().await;
        }
        self.placed.borrow()[number].clone()
    }
}

/// Adds the node that moves the slot, if a fault or a setting asks for that.
pub(super) fn add_operator(world: &mut World, layout: &Layout, nodes: &[NodeId], config: &RunConfig) {
    let settings = &config.settings;
    let configured = match settings.choice(&MIGRATION) {
        "completed" => Some(Ending::Completed),
        "abandoned" => Some(Ending::Abandoned),
        _ => None,
    };
    if configured.is_none() && !FAULTS.iter().any(|kind| kind.is_in(&config.faults)) {
        return;
    }
    let orders = Rc::new(Orders::default());
    for (fault, ending) in [(COMPLETED, Ending::Completed), (ABANDONED, Ending::Abandoned)] {
        let orders = orders.clone();
        system_fault::handle(world, fault.kind, move |_, firing| orders.place(ending, firing));
    }

    let of_shard = |shard| {
        layout
            .iter()
            .zip(nodes)
            .filter(|((_, own_shard), _)| *own_shard == shard)
            .map(|(_, id)| *id)
            .collect()
    };
    let operator =
        Operator { shards: [0, TARGET_SHARD].map(of_shard), pause: settings.durations(&MIGRATION_PAUSE) };
    let start = settings.duration(&MIGRATION_AT);
    world.add_node("operator", move |node| {
        let (operator, orders) = (operator.clone(), orders.clone());
        async move {
            let timer = async {
                let Some(ending) = configured else { return };
                node.idle(start).await;
                orders.place(ending, Firing::default());
            };
            let work = async {
                for number in 0.. {
                    let (ending, firing) = orders.nth(number).await;
                    while operator.reshard(&node, ending, &firing).await.is_none() {
                        node.idle(TIMEOUT).await;
                    }
                }
            };
            futures_util::future::join(timer, work).await;
        }
    });
}

impl Operator {
    /// Returns `None` after an error.
    async fn reshard(&self, node: &Node, ending: Ending, firing: &Firing) -> Option<()> {
        let send = async |to, request| {
            Some(call(node, to, request, 3 * TIMEOUT).await).filter(|response| *response != Response::Error)
        };
        // Only a primary accepts the command.
        let open = async |shard: &[NodeId], slot| {
            for &candidate in shard {
                if send(candidate, Request::Open(slot)).await.is_some() {
                    return Some(candidate);
                }
            }
            None
        };
        let target = open(&self.shards[1], SlotState::Importing).await?;
        let source = open(&self.shards[0], SlotState::Migrating).await?;
        while send(source, Request::MoveKey).await? == Response::Done {
            firing.record();
            node.idle(node.draw_duration(self.pause.clone())).await;
            if ending == Ending::Abandoned {
                break;
            }
        }
        let last = match ending {
            Ending::Completed => Request::Assign,
            Ending::Abandoned => Request::Open(SlotState::Stable),
        };
        send(target, last.clone()).await?;
        // Even an empty slot changes hands, which redirects the clients.
        if ending == Ending::Completed {
            firing.record();
        }
        send(source, last).await.map(drop)
    }
}
