//! A Sentinel's durable state: its epoch, its vote and the current primary.
//!
//! Source: `sentinelFlushConfig`. Redis rewrites and fsyncs `sentinel.conf` on every change. The model
//! appends a line, and loads the last complete one.

use std::future::Future;

use fencepost_sim::{Node, NodeId};

use super::messages::Vote;

pub(super) const FILE: &str = "sentinel.conf";

/// The configuration of one Sentinel.
#[derive(Debug)]
pub(super) struct Conf {
    node: Node,
    /// The highest epoch seen.
    pub(super) epoch: u64,
    /// Its last vote.
    pub(super) vote: Option<Vote>,
    /// The monitored primary.
    pub(super) primary: NodeId,
    /// The primary announced to peers and clients. During a failover, this may already be the promoted
    /// replica.
    pub(super) published: NodeId,
    /// The epoch of the failover that promoted `published`.
    pub(super) primary_epoch: u64,
    /// The number of changes made, written and fsynced.
    changes: [u64; 3],
}

/// Returns the initial contents of the file.
pub(super) fn first(primary: NodeId) -> String {
    line(0, None, primary, 0)
}

fn line(epoch: u64, vote: Option<Vote>, primary: NodeId, primary_epoch: u64) -> String {
    let vote = vote.unwrap_or(Vote { epoch: 0, leader: primary });
    format!("{epoch} {} {} {} {primary_epoch}\n", vote.epoch, vote.leader.0, primary.0)
}

impl Conf {
    /// # Panics
    /// If the file is missing. It must be created before the run.
    pub(super) fn load(node: &Node) -> Self {
        let file = String::from_utf8(node.disk().read(FILE)).expect("the configuration is UTF-8");
        let whole = file.rfind('\n').map_or("", |end| &file[..end]);
        if whole.len() + 1 < file.len() {
            // A torn line would corrupt the next one.
            node.disk().truncate(FILE, whole.len() + 1).expect("shortening a file needs no space");
        }
        // A failed fsync leaves zeros in place of a line.
        let last = whole.rsplit(['\n', '\0']).next().expect("a Sentinel starts with a configuration");
        let numbers: Vec<u64> =
            last.split(' ').map(|field| field.parse().expect("configuration fields are integers")).collect();
        let [epoch, vote_epoch, leader, primary, primary_epoch] = numbers[..] else {
            panic!("expected five numbers in configuration line: {last}")
        };
        let id = |number: u64| NodeId(u32::try_from(number).expect("a node ID fits in u32"));
        let vote = (vote_epoch > 0).then(|| Vote { epoch: vote_epoch, leader: id(leader) });
        let (node, primary) = (node.clone(), id(primary));
        Conf { node, epoch, vote, primary, published: primary, primary_epoch, changes: [0; 3] }
    }

    pub(super) fn observe_epoch(&mut self, epoch: u64) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.changes[0] += 1;
        }
    }

    pub(super) fn cast(&mut self, vote: Vote) {
        self.vote = Some(vote);
        self.changes[0] += 1;
    }

    /// Announces the primary promoted in `epoch`.
    pub(super) fn publish(&mut self, primary: NodeId, epoch: u64) {
        (self.published, self.primary_epoch) = (primary, epoch);
        self.changes[0] += 1;
    }

    /// Persists pending changes, or returns `None` if there are none. The future resolves after the fsync,
    /// with the count to pass to [`saved`](Conf::saved). As in Redis, disk errors are ignored.
    pub(super) fn save(&mut self) -> Option<impl Future<Output = u64> + use<>> {
        let [all, written, saved] = self.changes;
        if saved == all {
            return None;
        }
        let disk = self.node.disk();
        if written < all {
            let line = line(self.epoch, self.vote, self.published, self.primary_epoch);
            let _ = disk.append(FILE, line.as_bytes());
            self.changes[1] = all;
        }
        // The timer and the request loop both save. If the other has written the line but not yet synced it,
        // this caller must still wait for the disk.
        let sync = disk.fsync(FILE);
        Some(async move {
            let _ = sync.await;
            all
        })
    }

    pub(super) fn saved(&mut self, change: u64) {
        self.changes[2] = self.changes[2].max(change);
    }

    /// Returns whether every change has been fsynced.
    pub(super) fn is_saved(&self) -> bool {
        self.changes[2] == self.changes[0]
    }
}
