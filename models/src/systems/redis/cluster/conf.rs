//! A node's durable state: `nodes.conf`.

use fencepost_sim::Node;
use serde::{Deserialize, Serialize};

use super::{Layout, SHARDS};

pub(super) const FILE: &str = "nodes.conf";

/// A node's claim to be the primary of its shard. The greater claim wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Claim {
    /// `configEpoch`: the epoch of the election that it won.
    pub(super) epoch: u64,
    pub(super) primary: usize,
}

/// A node's view of the primaries and of the lock's slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SlotMap {
    pub(super) claims: [Claim; SHARDS],
    /// The shard that owns the lock's slot. The slot only ever moves to a higher one.
    pub(super) lock_shard: usize,
}

impl SlotMap {
    pub(super) fn merge(&mut self, other: &SlotMap) {
        self.claims.iter_mut().zip(other.claims).for_each(|(own, other)| *own = other.max(*own));
        self.lock_shard = self.lock_shard.max(other.lock_shard);
    }

    pub(super) fn is_primary(&self, node: usize) -> bool {
        self.claims.iter().any(|claim| claim.primary == node)
    }

    /// Returns the primary that owns the lock's slot.
    pub(super) fn owner(&self) -> usize {
        self.claims[self.lock_shard].primary
    }
}

/// A primary's part in a migration. Its replicas do not know of it, so a failover forgets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SlotState {
    Stable,
    Migrating,
    Importing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Conf {
    pub(super) current_epoch: u64,
    pub(super) last_vote_epoch: u64,
    pub(super) map: SlotMap,
    pub(super) slot: SlotState,
}

impl Conf {
    /// Reads the file. A node that has never saved one, or whose disk has lost it, has the initial configuration.
    pub(super) fn load(node: &Node, layout: &Layout) -> Conf {
        serde_json::from_slice(&node.disk().read(FILE)).unwrap_or_else(|_| {
            let first = |shard| {
                layout.iter().position(|(_, own_shard)| *own_shard == shard).expect("a shard has a node")
            };
            let claims = std::array::from_fn(|shard| Claim { epoch: 0, primary: first(shard) });
            let map = SlotMap { claims, lock_shard: 0 };
            Conf { current_epoch: 0, last_vote_epoch: 0, map, slot: SlotState::Stable }
        })
    }

    pub(super) fn to_bytes(self) -> Vec<u8> {
        serde_json::to_vec(&self).expect("the configuration has only numbers and names")
    }
}
