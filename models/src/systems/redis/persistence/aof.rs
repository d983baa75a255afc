//! The append-only file (AOF). Each line holds all changes of one command.
//!
//! Source: `flushAppendOnlyFile` in `aof.c`, and `bio.c`, of redis/redis 7.4. The event loop writes the
//! buffer before it sleeps, and written data survives a process crash. `appendfsync` determines when it is
//! fsynced:
//!
//! - `always`: before any reply is sent. The changes of one iteration share an fsync. If it fails, the server
//!   exits.
//! - `everysec`: in the background, a second after the previous fsync began **on the wall clock**, so a
//!   backward step of 20 s suspends fsyncs for 21 s. During an fsync, writes are postponed for up to 2 s
//!   while replies still go out. A process crash in that window loses acknowledged writes.
//! - `no`: never. The kernel writes the data back eventually.
//!
//! Deviations: lines are JSON. A torn last line is truncated, as with `aof-load-truncated`. So is a
//! zero-filled tail, for which a real server requires `redis-check-aof --fix`.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Disk, DiskError, Node, Task};

use super::PERSISTENCE;
use crate::base::setting::Settings;
use crate::systems::redis::keyspace::{Change, Keyspace};

pub(super) const FILE: &str = "appendonly.aof";

/// The interval between the starts of background fsyncs.
const SECOND_MS: i64 = 1_000;
/// The longest time that a write is postponed by a running fsync.
const POSTPONED_MS_MAX: i64 = 2_000;
/// The delay before retrying a failed rewrite.
const RETRY: Duration = Duration::from_secs(1);

/// The fsync policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appendfsync {
    No,
    Everysec,
    Always,
}

impl Appendfsync {
    /// Returns the configured policy, or `None` if the AOF is disabled.
    pub(super) fn chosen(settings: &Settings) -> Option<Self> {
        match settings.choice(&PERSISTENCE) {
            "no" => Some(Appendfsync::No),
            "everysec" => Some(Appendfsync::Everysec),
            "always" => Some(Appendfsync::Always),
            _ => None,
        }
    }
}

/// The AOF state of a server process.
#[derive(Debug)]
pub(in crate::systems::redis) struct Aof {
    node: Node,
    disk: Disk,
    policy: Appendfsync,
    /// `aof_buf`: data that has not been written to the file.
    buffer: RefCell<Vec<u8>>,
    /// The time at which a running fsync first postponed the pending write.
    postponed_since_ms: Cell<Option<i64>>,
    /// Whether anything was written since the last fsync began.
    has_unsynced: Cell<bool>,
    last_fsync_ms: Cell<i64>,
    background: Rc<Background>,
    write_has_failed: Cell<bool>,
    /// The number of changes by this process. Of these, `written` are in the file and `synced` are considered
    /// durable.
    fed: Cell<u64>,
    written: Cell<u64>,
    synced: Rc<Cell<u64>>,
    /// Enables the bug of Redis 7.4 in which `WAITAOF` counts data as synced whose fsync is not yet due.
    reports_sync_early: bool,
    /// The rewrite in progress, if any.
    rewrite: Rc<RefCell<Option<Task>>>,
}

/// The state of the background fsync thread.
#[derive(Debug, Default)]
struct Background {
    is_syncing: Cell<bool>,
    has_failed: Cell<bool>,
}

impl Aof {
    /// Opens the AOF, truncates a torn last line, and returns the replayed keyspace.
    pub(super) fn open(node: &Node, policy: Appendfsync, reports_sync_early: bool) -> (Self, Keyspace) {
        let disk = node.disk();
        let (keys, length) = replay(&disk);
        if disk.length(FILE) > Some(length) {
            disk.truncate(FILE, length).expect("truncation needs no free space");
        }
        let aof = Aof {
            node: node.clone(),
            disk,
            policy,
            buffer: RefCell::default(),
            postponed_since_ms: Cell::new(None),
            has_unsynced: Cell::new(false),
            last_fsync_ms: Cell::new(node.wall_ms()),
            background: Rc::default(),
            write_has_failed: Cell::new(false),
            fed: Cell::new(0),
            written: Cell::new(0),
            synced: Rc::default(),
            reports_sync_early,
            rewrite: Rc::default(),
        };
        (aof, keys)
    }

    /// Replays the AOF. Expired keys are loaded too, and deleted later.
    pub(super) fn load(&self) -> Keyspace {
        replay(&self.disk).0
    }

    /// `feedAppendOnlyFile`. A script's changes share a line, so they are recovered atomically.
    pub(super) fn feed(&self, changes: &[Change]) {
        if !changes.is_empty() {
            self.buffer.borrow_mut().extend(line(changes));
            self.fed.set(self.fed.get() + changes.len() as u64);
        }
    }

    pub(super) fn fed(&self) -> u64 {
        self.fed.get()
    }

    /// Returns the offset that is durable, or `None` during a rewrite, when the file on disk has older data.
    pub(super) fn synced(&self) -> Option<u64> {
        self.rewrite.borrow().is_none().then(|| self.synced.get())
    }

    /// `restartAOFAfterSYNC`: rewrites the AOF from `keys`. Until that completes, the old file stays on disk
    /// and new changes stay in the buffer.
    pub(super) fn reset_to(&self, keys: &Keyspace) {
        self.buffer.borrow_mut().clear();
        self.has_unsynced.set(false);
        self.written.set(self.fed.get());
        let (node, disk, rewrite) = (self.node.clone(), self.disk.clone(), self.rewrite.clone());
        let (copy, synced, copied) = (line(&keys.snapshot()), self.synced.clone(), self.fed.get());
        let task = self.node.spawn(async move {
            while disk.replace(FILE, copy.clone()).await.is_err() {
                node.idle(RETRY).await;
            }
            synced.set(copied);
            rewrite.take();
        });
        if let Some(earlier) = self.rewrite.replace(Some(task)) {
            earlier.abort();
        }
    }

    /// Flushes the AOF at shutdown, ignoring disk errors.
    pub(super) async fn write_and_sync(&self) {
        if self.rewrite.borrow().is_none() && self.write().is_ok() {
            let _ = self.disk.fsync(FILE).await;
        }
    }

    /// `flushAppendOnlyFile`.
    pub(super) async fn flush(&self) -> Result<(), DiskError> {
        if self.rewrite.borrow().is_some() {
            return Ok(());
        }
        let now_ms = self.node.wall_ms();
        let has_more = !self.buffer.borrow().is_empty();
        if has_more {
            if self.must_wait(now_ms) {
                return Ok(());
            }
            self.write()?;
        }
        if !self.has_unsynced.get() {
            return Ok(());
        }
        match self.policy {
            Appendfsync::No => {}
            Appendfsync::Always => {
                self.has_unsynced.set(false);
                let written = self.written.get();
                self.disk.fsync(FILE).await?;
                self.synced.set(written);
            }
            Appendfsync::Everysec if now_ms - self.last_fsync_ms.get() >= SECOND_MS => {
                if !self.background.is_syncing.get() {
                    self.sync_in_background();
                    self.last_fsync_ms.set(now_ms);
                } else if has_more {
                    // The previous fsync is still running, so this one is skipped. Redis restarts its timer all
                    // the same, but gets this far only if it had something to write.
                    self.last_fsync_ms.set(now_ms);
                }
            }
            Appendfsync::Everysec if self.reports_sync_early && !has_more => {
                self.synced.set(self.written.get());
            }
            Appendfsync::Everysec => {}
        }
        Ok(())
    }

    /// Postpones the write if it would block on a running fsync. Returns `true` if it is postponed.
    fn must_wait(&self, now_ms: i64) -> bool {
        let is_syncing = self.policy == Appendfsync::Everysec && self.background.is_syncing.get();
        let since_ms = self.postponed_since_ms.get().unwrap_or(now_ms);
        let must_wait = is_syncing && now_ms - since_ms < POSTPONED_MS_MAX;
        self.postponed_since_ms.set(must_wait.then_some(since_ms));
        must_wait
    }

    fn write(&self) -> Result<(), DiskError> {
        let mut buffer = self.buffer.borrow_mut();
        let written = self.disk.append(FILE, &buffer);
        self.write_has_failed.set(written.is_err());
        match written {
            Ok(()) => {
                buffer.clear();
                self.written.set(self.fed.get());
                self.has_unsynced.set(true);
                Ok(())
            }
            Err(error) if self.policy == Appendfsync::Always => Err(error),
            // The data stays in the buffer for a retry.
            Err(_) => Ok(()),
        }
    }

    fn sync_in_background(&self) {
        self.has_unsynced.set(false);
        self.background.is_syncing.set(true);
        let (background, fsync) = (self.background.clone(), self.disk.fsync(FILE));
        let (synced, written) = (self.synced.clone(), self.written.get());
        self.node.spawn(async move {
            let outcome = fsync.await;
            background.has_failed.set(outcome.is_err());
            if outcome.is_ok() {
                synced.set(synced.get().max(written));
            }
            background.is_syncing.set(false);
        });
    }

    /// Returns the wall time of the next write or fsync, or `None` if none is due.
    pub(super) fn next_ms(&self) -> Option<i64> {
        if !self.buffer.borrow().is_empty() {
            return Some(self.node.wall_ms());
        }
        let is_awaited = self.policy == Appendfsync::Everysec && self.has_unsynced.get();
        is_awaited.then(|| self.last_fsync_ms.get() + SECOND_MS)
    }

    pub(super) fn has_failed(&self) -> bool {
        self.write_has_failed.get() || self.background.has_failed.get()
    }
}

fn line(changes: &[Change]) -> Vec<u8> {
    let mut line = serde_json::to_vec(changes).expect("changes serialize to JSON");
    line.push(b'\n');
    line
}

/// Returns the replayed keyspace, and the length of the file's valid prefix in bytes.
fn replay(disk: &Disk) -> (Keyspace, usize) {
    let (log, mut keys, mut length) = (disk.read(FILE), Keyspace::default(), 0);
    for line in log.split_inclusive(|byte| *byte == b'\n') {
        let changes = line.strip_suffix(b"\n").map(serde_json::from_slice::<Vec<Change>>);
        let Some(Ok(changes)) = changes else { break };
        changes.iter().for_each(|change| keys.replicate(change));
        length += line.len();
    }
    (keys, length)
}
