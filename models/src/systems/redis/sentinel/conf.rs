//! What a Sentinel must not forget: which epochs there were, for whom it has voted, and who the primary is.
//!
//! Source: `sentinelFlushConfig`. Redis writes `sentinel.conf` anew at each change, and syncs it; here a line is added to
//! it, and the last whole line counts.

use std::future::Future;

use fencepost_sim::{Node, NodeId};

use super::messages::Vote;

pub(super) const FILE: &str = "sentinel.conf";

/// The configuration of one Sentinel.
#[derive(Debug)]
pub(super) struct Conf {
    node: Node,
    /// The latest epoch that it has heard of.
    pub(super) epoch: u64,
    /// Its last vote.
    pub(super) vote: Option<Vote>,
    /// The primary that it watches.
    pub(super) primary: NodeId,
    /// The primary that it tells others of. During a failover it may be the next one already.
    pub(super) published: NodeId,
    /// The epoch of the failover that made it one.
    pub(super) primary_epoch: u64,
    /// Counts the changes: all, those in the file, and those that a power loss cannot take.
    changes: [u64; 3],
}

/// The file of a Sentinel that was just set up.
pub(super) fn first(primary: NodeId) -> String {
    line(0, None, primary, 0)
}

fn line(epoch: u64, vote: Option<Vote>, primary: NodeId, primary_epoch: u64) -> String {
    let vote = vote.unwrap_or(Vote { epoch: 0, leader: primary });
    format!("{epoch} {} {} {} {primary_epoch}\n", vote.epoch, vote.leader.0, primary.0)
}

impl Conf {
    /// # Panics
    /// If there is no file: whoever builds the world puts one there.
    pub(super) fn load(node: &Node) -> Self {
        let file = String::from_utf8(node.disk().read(FILE)).expect("what it wrote was text");
        let whole = file.rfind('\n').map_or("", |end| &file[..end]);
        let last = whole.lines().next_back().expect("a Sentinel starts with a configuration");
        let numbers: Vec<u64> = last.split(' ').map(|it| it.parse().expect("a whole line")).collect();
        let [epoch, vote_epoch, leader, primary, primary_epoch] = numbers[..] else {
            panic!("a line of the configuration has five numbers: {last}")
        };
        let id = |number: u64| NodeId(u32::try_from(number).expect("the number of a node"));
        let vote = (vote_epoch > 0).then(|| Vote { epoch: vote_epoch, leader: id(leader) });
        let (node, primary) = (node.clone(), id(primary));
        Conf { node, epoch, vote, primary, published: primary, primary_epoch, changes: [0; 3] }
    }

    pub(super) fn hear_of_epoch(&mut self, epoch: u64) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.changes[0] += 1;
        }
    }

    pub(super) fn cast(&mut self, vote: Vote) {
        self.vote = Some(vote);
        self.changes[0] += 1;
    }

    /// A failover has made another server the primary.
    pub(super) fn publish(&mut self, primary: NodeId, epoch: u64) {
        (self.published, self.primary_epoch) = (primary, epoch);
        self.changes[0] += 1;
    }

    /// Writes what has changed, if it is not durable yet; the future ends when it is, with its number for
    /// [`saved`](Conf::saved). A Sentinel that cannot write goes on all the same, as the real one does.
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
        let sync = disk.fsync(FILE);
        Some(async move {
            let _ = sync.await;
            all
        })
    }

    pub(super) fn saved(&mut self, change: u64) {
        self.changes[2] = self.changes[2].max(change);
    }

    /// Whether a power loss could take nothing of it.
    pub(super) fn is_saved(&self) -> bool {
        self.changes[2] == self.changes[0]
    }
}
