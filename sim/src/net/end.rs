//! One end of a connection, as the kernel of its host sees it, and where all of them are kept.
//!
//! Ends lie two by two; a place is used again once no process holds either end. So every reference carries the
//! connection's number: a late event, or the destructor of a dead process, never meets the next tenant.

use super::keepalive::KeepaliveState;
use super::links::LinkId;
use super::pipe::Pipe;
use super::{Disconnected, NEVER, NO_INDEX};
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::waiting::Waiter;

/// What a kernel knows of an end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Socket {
    /// Nothing, or nothing any more: it answers with a reset.
    Closed,
    /// The connection is being made.
    Opening,
    /// It receives for a process.
    Open,
    /// The process has closed it; what it had sent is still delivered, and what comes is refused.
    Orphaned,
}

pub(super) struct End {
    pub(super) serial: u32,
    /// The process that it belongs to.
    pub(super) node: NodeId,
    /// Whether a run goes on for the sake of what happens here.
    pub(super) activity: Activity,
    /// The way from here to the peer.
    pub(super) link: LinkId,
    pub(super) socket: Socket,
    /// Whether a process holds it, or a service on its behalf.
    pub(super) is_held: bool,
    /// Whether the process said that it sends nothing more.
    pub(super) is_finished: bool,
    /// Why nothing more comes.
    pub(super) ending: Option<Disconnected>,
    pub(super) incoming: Pipe,
    /// When anything came from the peer's kernel.
    pub(super) last_received_at: u64,
    pub(super) probing: KeepaliveState,
    pub(super) user_timeout_ns: Option<u64>,
    /// The service whose inbox reads it.
    pub(super) inbox: u32,
    /// Its places among the ends of its process, and among those that send through the same link.
    pub(super) process_index: u32,
    pub(super) link_index: u32,
    /// When the last message came that it has not answered. Its kernel waits a moment with the acknowledgement, for
    /// an answer to go with it; but not before the process has answered for the first time.
    pub(super) ack_pending_since: u64,
    pub(super) has_replied: bool,
    pub(super) reader: Option<Waiter>,
    pub(super) writer: Option<Waiter>,
    /// Waits for the end of the connection.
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

    /// Makes room for the next connection, and keeps the memory of what was on its way.
    pub(super) fn reuse(&mut self, serial: u32, node: NodeId, activity: Activity, link: LinkId) {
        let mut incoming = std::mem::take(&mut self.incoming);
        incoming.clear();
        *self = End { incoming, ..End::new(serial, node, activity, link) };
    }
}

/// The other end of the same connection.
pub(super) fn peer(end_index: u32) -> u32 {
    end_index ^ 1
}

/// An end, and its peer.
pub(super) fn both(ends: &mut [[End; 2]], end_index: u32) -> (&mut End, &mut End) {
    let [client, server] = &mut ends[end_index as usize / 2];
    if is_server(end_index) { (server, client) } else { (client, server) }
}

/// Whether it is the end of the one who was connected to.
pub(super) fn is_server(end_index: u32) -> bool {
    end_index % 2 == 1
}
