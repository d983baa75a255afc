//! How standbys get the log of their primary, and how a commit waits for them.
//!
//! Sources: PostgreSQL's documentation, 20.5.1, 27.2.5 and 27.2.8; `walsender.c`, `walreceiver.c` and `syncrep.c` in
//! `src/backend/replication`. A standby whose log goes another way than its new primary's is wound back to the fork, as by
//! `pg_rewind`: whatever it had acknowledged after that is gone.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::pending;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Message, Node, NodeId};
use futures_util::future::{Either, select};

use super::RESTART;
use super::database::Database;
use super::settings::SynchronousCommit;
use crate::base::signal::Signal;

const REPLICATION: &str = "replication";

/// `wal_receiver_status_interval`
const STATUS_EVERY: Duration = Duration::from_secs(10);

/// `wal_retrieve_retry_interval`
const RETRY: Duration = Duration::from_secs(5);

/// What a standby says.
#[derive(Clone, Copy, Debug)]
enum ToPrimary {
    /// Who it is, and how far its log goes, on which timeline.
    Start {
        standby: NodeId,
        timeline: u32,
        place: usize,
    },
    Status(Progress),
}

/// How much of the log a standby has.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// With its kernel.
    written: usize,
    /// On its disk.
    flushed: usize,
    /// In its tables.
    applied: usize,
}

/// What a primary sends.
#[derive(Clone, Debug)]
enum ToStandby {
    /// From this place on the standby's log is not the primary's.
    Fork(usize),
    /// More of the log.
    Log(Vec<u8>),
}

impl Message for ToPrimary {}
impl Message for ToStandby {}

/// The standbys of a primary.
#[derive(Debug, Default)]
pub(super) struct Standbys {
    connected: RefCell<BTreeMap<NodeId, Progress>>,
    /// Whether commits wait for one of them (`synchronous_standby_names`).
    is_awaited: Cell<bool>,
    change: Signal,
}

impl Standbys {
    /// One that gets the log.
    pub(super) fn connected(&self) -> Option<NodeId> {
        self.connected.borrow().keys().next().copied()
    }

    pub(super) fn await_them(&self, is_awaited: bool) {
        self.is_awaited.set(is_awaited);
        self.change.ring();
    }

    /// Ends when one of them has the log up to a place, if that is awaited.
    pub(super) async fn have(&self, place: usize, level: SynchronousCommit) {
        let has_it = |progress: &Progress| match level {
            SynchronousCommit::Off | SynchronousCommit::Local => true,
            SynchronousCommit::RemoteWrite => progress.written >= place,
            SynchronousCommit::On => progress.flushed >= place,
            SynchronousCommit::RemoteApply => progress.applied >= place,
        };
        let is_local = level <= SynchronousCommit::Local;
        while !is_local && self.is_awaited.get() && !self.connected.borrow().values().any(has_it) {
            self.change.next().await;
        }
    }
}

/// Sends the log to whoever asks for it.
pub(super) async fn serve(node: Node, database: Rc<Database>) {
    let listener = node.listen::<ToPrimary, ToStandby>(REPLICATION);
    loop {
        let connection = listener.accept().await;
        let database = database.clone();
        node.spawn(async move { database.send_log(connection).await });
    }
}

impl Database {
    async fn send_log(&self, connection: Connection<ToStandby, ToPrimary>) {
        let Ok(ToPrimary::Start { standby, timeline, place }) = connection.recv().await else { return };
        let fork = self.wal.end_of(timeline);
        if place > fork {
            return connection.send(ToStandby::Fork(fork));
        }
        let mut sent = place;
        loop {
            if let Some(log) = self.wal.flushed_since(sent) {
                sent += log.len();
                connection.send(ToStandby::Log(log));
            }
            match select(pin!(connection.recv()), pin!(self.wal.grows.next())).await {
                Either::Left((Ok(ToPrimary::Status(progress)), _)) => {
                    self.standbys.connected.borrow_mut().insert(standby, progress);
                    self.standbys.change.ring();
                }
                Either::Left(_) => break,
                Either::Right(_) => {}
            }
        }
        self.standbys.connected.borrow_mut().remove(&standby);
    }
}

/// Does what the primary does, for as long as there is nothing else to do.
pub(super) async fn follow(node: Node, database: Rc<Database>, primary: NodeId) {
    while database.is_standby.get() {
        if let Ok(connection) = node.connect_idly(primary, REPLICATION).await {
            receive_log(&node, &database, connection).await;
        }
        node.idle(RETRY).await;
    }
}

async fn receive_log(node: &Node, database: &Database, connection: Connection<ToPrimary, ToStandby>) {
    let wal = &database.wal;
    let (standby, timeline, mut place) = (node.id(), wal.timeline(), wal.length());
    connection.send(ToPrimary::Start { standby, timeline, place });
    let mut progress = Progress { written: place, flushed: place, applied: place };
    loop {
        connection.send(ToPrimary::Status(progress));
        if !database.is_standby.get() {
            return;
        }
        let told = match select(pin!(connection.recv()), pin!(node.idle(STATUS_EVERY))).await {
            Either::Left((Ok(told), _)) => told,
            Either::Left((Err(_), _)) => return,
            Either::Right(_) => continue,
        };
        let written = match &told {
            ToStandby::Fork(fork) => wal.cut_off(*fork).await,
            ToStandby::Log(log) => wal.append(log),
        };
        let ToStandby::Log(log) = told else {
            node.exit(Some(RESTART));
            return pending().await;
        };
        place += log.len();
        progress.written = place;
        connection.send(ToPrimary::Status(progress));
        if written.is_err() || wal.flush().await.is_err() {
            node.exit(Some(RESTART));
            return pending().await;
        }
        progress.flushed = place;
        database.redo(&log);
        progress.applied = place;
    }
}
