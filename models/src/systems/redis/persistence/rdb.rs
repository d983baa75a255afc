//! RDB snapshots.
//!
//! Source: `serverCron` in `server.c`, `rdbSaveBackground` and `rdbLoadRio` in `rdb.c` of redis/redis, and
//! the save points in `redis.conf`. A child process writes the keys as of the fork, and its file replaces the
//! previous one once it is durable. A restarted server recovers only the unexpired keys of the last snapshot.
//!
//! Deviations: the file is JSON. It has no replication offset, so a restarted replica always needs a full
//! resynchronization. Replicas also drop expired keys on load.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::rc::Rc;

use fencepost_sim::{Disk, DiskError, Node, Task};

use crate::systems::redis::keyspace::{Change, Deletion, Keyspace};

const FILE: &str = "dump.rdb";

/// `save 3600 1 300 100 60 10000`, as (seconds, minimum changes).
const SAVE_POINTS: [(i64, u64); 3] = [(3_600, 1), (300, 100), (60, 10_000)];
/// The delay before retrying a failed snapshot.
const RETRY_MS: i64 = 5_000;

/// The snapshot state of a server process.
#[derive(Debug)]
pub(in crate::systems::redis) struct Rdb {
    node: Node,
    disk: Disk,
    state: Rc<State>,
}

#[derive(Debug)]
struct State {
    /// Changes since the last snapshot.
    dirty: Cell<u64>,
    last_save_ms: Cell<i64>,
    /// The running `BGSAVE` child, if any.
    child: RefCell<Option<Task>>,
    /// The time at which the last snapshot failed, or `None` if it did not.
    failed_ms: Cell<Option<i64>>,
}

impl Rdb {
    pub(super) fn new(node: &Node) -> Self {
        let state = State {
            dirty: Cell::new(0),
            last_save_ms: Cell::new(node.wall_ms()),
            child: RefCell::new(None),
            failed_ms: Cell::new(None),
        };
        Rdb { node: node.clone(), disk: node.disk(), state: Rc::new(state) }
    }

    /// Loads the unexpired keys of the last snapshot.
    pub(super) fn load(&self, now_ms: i64) -> Keyspace {
        let mut keys = Keyspace::default();
        let snapshot: Vec<Change> = serde_json::from_slice(&self.disk.read(FILE)).unwrap_or_default();
        let lives = |change: &&Change| match change {
            Change::Stored { deadline_ms, .. } => deadline_ms.is_none_or(|deadline_ms| now_ms <= deadline_ms),
            Change::Extended { .. } | Change::Deleted { .. } => false,
        };
        snapshot.iter().filter(lives).for_each(|change| keys.replicate(change));
        keys
    }

    pub(super) fn feed(&self, changes: &[Change]) {
        let by_itself = |change: &&Change| {
            matches!(change, Change::Deleted { cause: Deletion::Expired | Deletion::Evicted, .. })
        };
        let by_clients = changes.iter().filter(|change| !by_itself(change)).count() as u64;
        self.state.dirty.set(self.state.dirty.get() + by_clients);
    }

    pub(super) fn save_if_due(&self, keys: &Keyspace) {
        let now_ms = self.node.wall_ms();
        if self.state.child.borrow().is_some() || self.next_ms().is_none_or(|next_ms| now_ms < next_ms) {
            return;
        }
        self.save(keys);
    }

    /// `BGSAVE`.
    fn save(&self, keys: &Keyspace) {
        let (state, node, dirty) = (self.state.clone(), self.node.clone(), self.state.dirty.get());
        let write = self.write(keys);
        let child = self.node.spawn(async move {
            let saved = write.await;
            let now_ms = node.wall_ms();
            if saved.is_ok() {
                state.dirty.set(state.dirty.get() - dirty);
                state.last_save_ms.set(now_ms);
            }
            state.failed_ms.set(saved.is_err().then_some(now_ms));
            state.child.take();
        });
        self.state.child.replace(Some(child));
    }

    fn write(&self, keys: &Keyspace) -> impl Future<Output = Result<(), DiskError>> + use<> {
        let (disk, snapshot) =
            (self.disk.clone(), serde_json::to_vec(&keys.snapshot()).expect("changes serialize to JSON"));
        async move { disk.replace(FILE, snapshot).await }
    }

    /// Saves the result of a full resynchronization as the replica's snapshot.
    pub(super) fn reset_to(&self, keys: &Keyspace) {
        self.kill_child();
        self.save(keys);
    }

    /// Runs `SAVE` at shutdown.
    pub(super) fn save_and_wait(
        &self,
        keys: &Keyspace,
    ) -> impl Future<Output = Result<(), DiskError>> + use<> {
        self.kill_child();
        self.write(keys)
    }

    fn kill_child(&self) {
        if let Some(child) = self.state.child.take() {
            child.abort();
        }
    }

    pub(super) fn next_ms(&self) -> Option<i64> {
        let is_reached = |(_, changes): &&(i64, u64)| self.state.dirty.get() >= *changes;
        let seconds = SAVE_POINTS.iter().filter(is_reached).map(|(seconds, _)| seconds).min()?;
        let due_ms = self.state.last_save_ms.get() + (seconds + 1) * 1_000;
        Some(self.state.failed_ms.get().map_or(due_ms, |failed_ms| due_ms.max(failed_ms + RETRY_MS)))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.state.failed_ms.get().is_some()
    }
}
