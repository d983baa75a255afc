//! The append-only file: a line for each command that has changed something, with all that it changed.
//!
//! Source: `flushAppendOnlyFile` in `aof.c` and `bio.c` of redis/redis, 7.4. Before the event loop sleeps, it writes
//! what is in its buffer; what was written survives the end of the process. When the disk gets it, is up to
//! `appendfsync`:
//!
//! - `always`: now, and nobody gets a reply before. All that one turn has changed shares one fsync. If that fails, the
//!   server ends itself.
//! - `everysec`: in the background, if the last one began a second ago **by the wall clock**: after a step back by 20 s
//!   there is none for 21 s. While one is under way, nothing is even written, for up to 2 s, though replies go out: who
//!   kills the process then, takes what was acknowledged.
//! - `no`: when the kernel likes.
//!
//! Departures: the lines are JSON. A log whose last line is not whole is cut off there, as `aof-load-truncated` does;
//! so is one that ends in zeros, where a real server waits for somebody to run `redis-check-aof --fix`.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Disk, DiskError, Node, Task};

use super::PERSISTENCE;
use crate::base::setting::Settings;
use crate::systems::redis::keyspace::{Change, Keyspace};

pub(super) const FILE: &str = "appendonly.aof";

/// How long after the beginning of an fsync the next one begins.
const SECOND_MS: i64 = 1_000;
/// How long a write waits for an fsync that is under way.
const POSTPONED_MS_MAX: i64 = 2_000;
/// How long it waits after a new log that failed.
const RETRY: Duration = Duration::from_secs(1);

/// When the log is synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appendfsync {
    No,
    Everysec,
    Always,
}

impl Appendfsync {
    /// Of a server that writes a log.
    pub(super) fn chosen(settings: &Settings) -> Option<Self> {
        match settings.choice(&PERSISTENCE) {
            "no" => Some(Appendfsync::No),
            "everysec" => Some(Appendfsync::Everysec),
            "always" => Some(Appendfsync::Always),
            _ => None,
        }
    }
}

/// The log of a server's process.
#[derive(Debug)]
pub(in crate::systems::redis) struct Aof {
    node: Node,
    disk: Disk,
    policy: Appendfsync,
    /// `aof_buf`: what is not written yet, in the memory of the process.
    buffer: RefCell<Vec<u8>>,
    /// Since when it waits there for an fsync to end.
    postponed_since_ms: Cell<Option<i64>>,
    /// Whether anything was written since the last fsync began.
    has_unsynced: Cell<bool>,
    last_fsync_ms: Cell<i64>,
    background: Rc<Background>,
    write_has_failed: Cell<bool>,
    /// How many changes this process has made, how many of them it has written, and how many are durable, as it believes.
    fed: Cell<u64>,
    written: Cell<u64>,
    synced: Rc<Cell<u64>>,
    /// The bug of 7.4: what need not be synced yet is taken for synced.
    believes_too_early: bool,
    /// Writes a new log in the place of this one, if that is under way.
    rewrite: Rc<RefCell<Option<Task>>>,
}

/// The thread that syncs in the background.
#[derive(Debug, Default)]
struct Background {
    is_syncing: Cell<bool>,
    has_failed: Cell<bool>,
}

impl Aof {
    /// Goes on with the log that is there, without a last line that is not whole. Tells what it makes.
    pub(super) fn open(node: &Node, policy: Appendfsync, believes_too_early: bool) -> (Self, Keyspace) {
        let disk = node.disk();
        let (keys, length) = replay(&disk);
        if disk.length(FILE) > Some(length) {
            disk.truncate(FILE, length).expect("there is room for less");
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
            believes_too_early,
            rewrite: Rc::default(),
        };
        (aof, keys)
    }

    /// All that the log has: what has expired meanwhile, expires afterwards.
    pub(super) fn load(&self) -> Keyspace {
        replay(&self.disk).0
    }

    /// `feedAppendOnlyFile`: what a script changes is there as a whole after a restart, or not at all.
    pub(super) fn feed(&self, changes: &[Change]) {
        if !changes.is_empty() {
            self.buffer.borrow_mut().extend(line(changes));
            self.fed.set(self.fed.get() + changes.len() as u64);
        }
    }

    pub(super) fn fed(&self) -> u64 {
        self.fed.get()
    }

    pub(super) fn synced(&self) -> Option<u64> {
        self.rewrite.borrow().is_none().then(|| self.synced.get())
    }

    /// `restartAOFAfterSYNC`: the log begins anew with a copy of `keys`. What comes after that waits in the buffer until
    /// the new log is there; until then, the disk has the old one.
    pub(super) fn begin_anew(&self, keys: &Keyspace) {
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

    /// What a process does last. If the disk does not let it, it ends all the same.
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
                    // One that takes too long lets the next one skip its turn.
                    self.last_fsync_ms.set(now_ms);
                }
            }
            Appendfsync::Everysec if self.believes_too_early && !has_more => {
                self.synced.set(self.written.get());
            }
            Appendfsync::Everysec => {}
        }
        Ok(())
    }

    /// Whether what is in the buffer must stay there for now: a write would wait for the disk as long as an fsync is
    /// under way.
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
            // It stays in the buffer, and is tried again.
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
    let mut line = serde_json::to_vec(changes).expect("plain data");
    line.push(b'\n');
    line
}

/// What a log makes, and how long it is without a last line that is not whole.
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
