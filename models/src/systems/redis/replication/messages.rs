//! Replication protocol messages.

use fencepost_sim::{Label, Message};

use super::super::keyspace::{Change, Keyspace};

#[derive(Clone, Copy, Debug)]
pub(super) enum ToPrimary {
    /// `PSYNC id offset`: requests the stream from this position.
    Psync { id: u64, offset: u64 },
    /// `REPLCONF ACK offset FACK synced`: reports the applied and fsynced offsets.
    Ack { offset: u64, synced: u64 },
}

#[derive(Clone, Debug)]
pub(super) enum ToReplica {
    /// `+CONTINUE id`: accepts a partial resynchronization.
    Continue { id: u64 },
    /// `+FULLRESYNC id offset`, with a snapshot of the primary.
    Copy { id: u64, offset: u64, keys: Keyspace },
    /// The next changes in the stream.
    Changes(Vec<Change>),
    /// `REPLCONF GETACK`: requests an immediate acknowledgement for a waiting client.
    GetAck,
}

impl Message for ToPrimary {
    fn label(&self) -> Option<Label> {
        Some(match self {
            ToPrimary::Psync { .. } => Label::Named("sync"),
            ToPrimary::Ack { .. } => Label::Heartbeat("ack"),
        })
    }
}

impl Message for ToReplica {
    fn label(&self) -> Option<Label> {
        Some(Label::Named(match self {
            ToReplica::Continue { .. } => "continue",
            ToReplica::Copy { .. } => "snapshot",
            ToReplica::Changes(_) => "replicate",
            ToReplica::GetAck => "request ack",
        }))
    }
}
