//! What a primary and its replicas tell each other.

use fencepost_sim::Message;

use super::super::keyspace::{Change, Keyspace};

/// What a replica sends.
#[derive(Clone, Copy, Debug)]
pub(super) enum ToPrimary {
    /// `PSYNC id offset`: it has this much of this history, and wants the rest.
    Psync { id: u64, offset: u64 },
    /// `REPLCONF ACK offset FACK synced`: it has executed this much, and its disk has so much of that.
    Ack { offset: u64, synced: u64 },
}

/// What a primary sends.
#[derive(Clone, Debug)]
pub(super) enum ToReplica {
    /// `+CONTINUE id`: what the replica has is the beginning of this history.
    Continue { id: u64 },
    /// `+FULLRESYNC id offset`, and everything that the primary had when it began to copy.
    Copy { id: u64, offset: u64, keys: Keyspace },
    /// The stream: what was changed, in its order.
    Changes(Vec<Change>),
    /// `REPLCONF GETACK`: somebody waits.
    GetAck,
}

impl Message for ToPrimary {}
impl Message for ToReplica {}
