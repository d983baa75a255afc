//! Streaming replication and synchronous commit.
//!
//! Sources: PostgreSQL's documentation, 20.5.1, 27.2.5 and 27.2.8; `walsender.c`, `walreceiver.c` and
//! `syncrep.c` in `src/backend/replication`. A standby whose WAL diverges from the new primary's is rewound
//! to the fork, as by `pg_rewind`, and loses the commits that it acknowledged after that point.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::pending;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Label, Message, Node, NodeId};
use futures_util::future::{Either, select};

use super::RESTART;
use super::database::Database;
use super::settings::SynchronousCommit;
use crate::base::signal::Signal;

const REPLICATION: &str = "replication";

/// `wal_receiver_status_interval`
const STATUS_EVERY: Duration = Duration::from_secs(10);

/// `wal_sender_timeout`: the primary drops a standby that is silent for this long.
const SENDER_TIMEOUT: Duration = Duration::from_secs(60);

/// `wal_retrieve_retry_interval`
const RETRY: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
enum ToPrimary {
    /// Starts streaming from the standby's timeline and WAL position.
    Start {
        standby: NodeId,
        timeline: u32,
        lsn: usize,
    },
    Status(Progress),
}

/// A standby's WAL positions, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// Written to the page cache.
    written: usize,
    /// Flushed to disk.
    flushed: usize,
    /// Replayed and visible to queries.
    applied: usize,
}

#[derive(Clone, Debug)]
enum ToStandby {
    /// The standby's WAL diverges at this position.
    Fork(usize),
    /// The next WAL records.
    Log(Vec<u8>),
}

impl Message for ToPrimary {
    fn label(&self) -> Option<Label> {
        Some(match self {
            ToPrimary::Start { .. } => Label::Named("sync"),
            ToPrimary::Status(_) => Label::Reply("ack"),
        })
    }
}

impl Message for ToStandby {
    fn label(&self) -> Option<Label> {
        Some(Label::Named(match self {
            ToStandby::Fork(_) => "rewind",
            ToStandby::Log(_) => "replicate",
        }))
    }
}

/// The standbys of a primary.
#[derive(Debug, Default)]
pub(super) struct Standbys {
    connected: RefCell<BTreeMap<NodeId, Progress>>,
    /// The LSN from which commits wait for one of them (`synchronous_standby_names`), or `None` if they do not.
    awaited_from: Cell<Option<usize>>,
    /// Whether a wait has timed out, and no standby has caught up since.
    has_fallen_back: Cell<bool>,
    change: Signal,
}

impl Standbys {
    /// Returns a connected standby, if any.
    pub(super) fn connected(&self) -> Option<NodeId> {
        self.connected.borrow().keys().next().copied()
    }

    /// Returns whether commits wait for a standby that also has all earlier commits.
    pub(super) fn is_in_sync(&self) -> bool {
        self.awaited_from
            .get()
            .is_some_and(|lsn| self.connected.borrow().values().any(|standby| standby.flushed >= lsn))
    }

    /// Sets whether commits wait for a standby. `lsn` is the current end of the WAL.
    pub(super) fn set_synchronous(&self, is_awaited: bool, lsn: usize) {
        self.awaited_from.set(is_awaited.then(|| self.awaited_from.get().unwrap_or(lsn)));
        self.change.notify_all();
    }

    /// Lets all commits proceed without a standby, until one has caught up.
    pub(super) fn fall_back(&self) {
        self.has_fallen_back.set(true);
        self.change.notify_all();
    }

    /// Waits until a standby has reached `lsn` at the given level, if replication is synchronous.
    pub(super) async fn replicated(&self, lsn: usize, level: SynchronousCommit) {
        let has_it = |progress: &Progress| match level {
            SynchronousCommit::Off | SynchronousCommit::Local => true,
            SynchronousCommit::RemoteWrite => progress.written >= lsn,
            SynchronousCommit::On => progress.flushed >= lsn,
            SynchronousCommit::RemoteApply => progress.applied >= lsn,
        };
        let is_local = level <= SynchronousCommit::Local;
        let is_awaited = || self.awaited_from.get().is_some() && !self.has_fallen_back.get();
        while !is_local && is_awaited() && !self.connected.borrow().values().any(has_it) {
            self.change.next().await;
        }
    }
}

/// Spawns a WAL sender for each standby that connects.
pub(super) async fn serve(node: Node, database: Rc<Database>) {
    let listener = node.listen::<ToPrimary, ToStandby>(REPLICATION);
    loop {
        let connection = listener.accept().await;
        let (sender, database) = (node.clone(), database.clone());
        node.spawn(async move { database.send_log(&sender, connection).await });
    }
}

impl Database {
    async fn send_log(&self, node: &Node, connection: Connection<ToStandby, ToPrimary>) {
        let Ok(ToPrimary::Start { standby, timeline, lsn }) = connection.recv().await else { return };
        let fork = self.wal.end_of(timeline);
        if lsn > fork {
            return connection.send(ToStandby::Fork(fork));
        }
        let mut sent = lsn;
        let mut silence = pin!(node.idle(SENDER_TIMEOUT));
        loop {
            if let Some(log) = self.wal.flushed_since(sent) {
                sent += log.len();
                connection.send(ToStandby::Log(log));
            }
            match select(pin!(connection.recv()), select(pin!(self.wal.grows.next()), silence.as_mut())).await
            {
                Either::Left((Ok(ToPrimary::Status(progress)), _)) => {
                    self.standbys.connected.borrow_mut().insert(standby, progress);
                    if progress.written >= self.wal.length() {
                        self.standbys.has_fallen_back.set(false);
                    }
                    self.standbys.change.notify_all();
                }
                Either::Right((Either::Left(_), _)) => continue,
                _ => break,
            }
            silence.set(node.idle(SENDER_TIMEOUT));
        }
        self.standbys.connected.borrow_mut().remove(&standby);
    }
}

/// Streams and replays the primary's WAL until this server is promoted, reconnecting as needed.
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
    // An earlier receiver may have been stopped between writing and replaying.
    flush_and_replay(node, database).await;
    let (standby, timeline, mut lsn) = (node.id(), wal.timeline(), wal.length());
    connection.send(ToPrimary::Start { standby, timeline, lsn });
    let mut progress = Progress { written: lsn, flushed: lsn, applied: lsn };
    loop {
        connection.send(ToPrimary::Status(progress));
        if !database.is_standby.get() {
            return;
        }
        let message = match select(pin!(connection.recv()), pin!(node.idle(STATUS_EVERY))).await {
            Either::Left((Ok(message), _)) => message,
            Either::Left((Err(_), _)) => return,
            Either::Right(_) => continue,
        };
        let written = match &message {
            ToStandby::Fork(fork) => wal.truncate(*fork).await,
            ToStandby::Log(log) => wal.append(log),
        };
        let (ToStandby::Log(log), Ok(())) = (message, written) else {
            node.exit(Some(RESTART));
            return pending().await;
        };
        lsn += log.len();
        database.received.borrow_mut().extend(log);
        progress.written = lsn;
        connection.send(ToPrimary::Status(progress));
        flush_and_replay(node, database).await;
        (progress.flushed, progress.applied) = (lsn, lsn);
    }
}

async fn flush_and_replay(node: &Node, database: &Database) {
    if database.wal.flush().await.is_err() {
        node.exit(Some(RESTART));
        return pending().await;
    }
    database.redo();
}
