//! Kernel state for one end of a connection.
//!
//! Ends are stored in pairs, and a slot is reused once neither end is held. Every handle carries the
//! connection's serial number, so that a late event or a dead process's destructor cannot affect the slot's
//! next connection.

use super::keepalive::KeepaliveState;
use super::links::LinkId;
use super::pipe::Pipe;
use super::{Disconnected, NEVER, NO_INDEX};
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::waiting::Waiter;

/// The state of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Socket {
    /// The socket does not exist, or no longer does. The kernel replies with a reset.
    Closed,
    /// The handshake is in progress.
    Opening,
    /// The connection is established.
    Open,
    /// The process has closed the socket. Outgoing data is still delivered; incoming data triggers a reset.
    Orphaned,
}

pub(super) struct End {
    pub(super) serial: u32,
    /// The owning process.
    pub(super) node: NodeId,
    pub(super) activity: Activity,
    /// The link from this end to its peer.
    pub(super) link: LinkId,
    pub(super) socket: Socket,
    /// Whether the process, or a service on its behalf, holds this end.
    pub(super) is_held: bool,
    /// Whether the process has shut down the sending half.
    pub(super) is_finished: bool,
    /// The reason for the disconnect, or `None` while messages can still arrive.
    pub(super) ending: Option<Disconnected>,
    pub(super) incoming: Pipe,
    /// Time of the last packet from the peer's kernel.
    pub(super) last_received_at: u64,
    pub(super) probing: KeepaliveState,
    pub(super) user_timeout_ns: Option<u64>,
    /// Index of the inbox service that reads this end, or `NO_INDEX`.
    pub(super) inbox: u32,
    /// Position in the process's list of ends. `link_index` is the position in the link's list.
    pub(super) process_index: u32,
    pub(super) link_index: u32,
    /// Arrival time of the last message not yet replied to, or `NEVER`. Once the process has replied for the
    /// first time, its kernel delays ACKs so that they can piggyback on replies.
    pub(super) ack_pending_since: u64,
    pub(super) has_replied: bool,
    pub(super) reader: Option<Waiter>,
    pub(super) writer: Option<Waiter>,
    pub(super) close_waiter: Option<Waiter>,
}

impl End {
    pub(super) fn new(serial: u32, node: NodeId, activity: Activity, link: LinkId) -> Self {
        End {
            serial,
            node,
            activity,
            link,
            socket: Socket::Closed,
            is_held: false,
            is_finished: false,
            ending: None,
            incoming: Pipe::default(),
            last_received_at: 0,
            probing: KeepaliveState::default(),
            user_timeout_ns: None,
            inbox: NO_INDEX,
            process_index: NO_INDEX,
            link_index: NO_INDEX,
            ack_pending_since: NEVER,
            has_replied: false,
            reader: None,
            writer: None,
            close_waiter: None,
        }
    }

    /// Resets this end for a new connection, keeping the segment queue's allocation.
    pub(super) fn reuse(&mut self, serial: u32, node: NodeId, activity: Activity, link: LinkId) {
        let mut incoming = std::mem::take(&mut self.incoming);
        incoming.clear();
        *self = End { incoming, ..End::new(serial, node, activity, link) };
    }
}

/// Returns the index of the connection's other end.
pub(super) fn peer(end_index: u32) -> u32 {
    end_index ^ 1
}

/// Returns an end and its peer, in that order.
pub(super) fn both(ends: &mut [[End; 2]], end_index: u32) -> (&mut End, &mut End) {
    let [client, server] = &mut ends[end_index as usize / 2];
    if is_server(end_index) { (server, client) } else { (client, server) }
}

pub(super) fn is_server(end_index: u32) -> bool {
    end_index % 2 == 1
}
