//! Causes that a history cannot hold, because its format is closed and its digest is pinned.
//!
//! A model notes a cause at the instant that it takes effect. A run is deterministic, so the notes are collected only when
//! a diagnosis needs them, by running it again.

use std::ops::RangeBounds;

use fencepost_checker::history::NodeId;
use fencepost_sim::{Node, Probe};

use super::Shared;

/// Something that a node did, and that can explain a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Note {
    /// A replica became the primary.
    Promotion,
    /// The lock's slot, or a key in it, moved to another shard.
    SlotMove,
    /// A shard stopped importing the lock's slot without becoming its owner.
    AbandonedSlotMove,
    /// While a shard imported the lock's slot, the source's primary was replaced by one that knows nothing of that.
    InterruptedSlotMove,
    /// The server evicted a token counter.
    EvictedCounter,
    /// The server deleted the ledger, in a flush or to free memory.
    DeletedLedger,
    /// The server rejected a command because its memory was full.
    FullMemory,
    /// The server decided to end a session because its client had failed a health check.
    FailedHealthCheck,
    /// The server deleted all of its keys on command.
    Flush,
    /// The server rolled back a transaction on command.
    Rollback,
    /// A client sent a request again, because it had no response.
    Resend,
    /// A client sent a release, because its acquire had no response.
    CleanUp,
}

/// Notes what a node has just done, if its run collects notes.
pub(crate) fn note(node: &Node, note: Note) {
    let probe = Probe::of(node);
    if let Some(notes) = Shared::of(&probe).notes.borrow_mut().as_mut() {
        notes.push(probe.now_ns(), NodeId(node.id().0), note);
    }
}

/// The notes of one run, in order of time.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    all: Vec<(u64, NodeId, Note)>,
    /// The index of each entry that a fault has caused directly, with that fault's position in the schedule.
    pub effects: Vec<(u64, usize)>,
}

impl Notes {
    pub(crate) fn push(&mut self, time_ns: u64, node: NodeId, note: Note) {
        self.all.push((time_ns, node, note));
    }

    /// Returns `true` if any node made this note within a period, in nanoseconds of true time.
    pub fn has(&self, note: Note, period: impl RangeBounds<u64>) -> bool {
        self.all.iter().any(|(time_ns, _, made)| *made == note && period.contains(time_ns))
    }

    /// Returns the node that made the latest such note up to this instant.
    pub fn latest(&self, note: Note, time_ns: u64) -> Option<NodeId> {
        self.all.iter().rfind(|&&(at_ns, _, made)| made == note && at_ns <= time_ns).map(|&(_, node, _)| node)
    }

    /// Returns the time at which a node first made this note.
    pub fn first(&self, note: Note, node: NodeId) -> Option<u64> {
        self.all.iter().find(|(_, by, made)| (*by, *made) == (node, note)).map(|(time_ns, ..)| *time_ns)
    }

    /// Returns the first note that a node made at this instant.
    pub fn at(&self, time_ns: u64, node: NodeId) -> Option<Note> {
        self.all.iter().find(|&&(at_ns, by, _)| (at_ns, by) == (time_ns, node)).map(|&(.., note)| note)
    }
}
