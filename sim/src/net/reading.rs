//! What a process does with its end of a connection but for sending: reading, and waiting.
//!
//! What arrived is read before the end of the connection, even if that was a reset.

use std::task::Poll;

use super::end::{Socket, peer};
use super::{Disconnected, Endpoint, NO_INDEX, Network};
use crate::agenda::Agenda;
use crate::ids::NodeId;
use crate::waiting::Caller;

impl Network {
    /// Waits for the next message, which then lies first in the queue of its direction.
    #[inline(always)]
    pub(crate) fn poll_read(
        &mut self,
        agenda: &Agenda,
        at: Endpoint,
        caller: Caller<'_>,
    ) -> Poll<Result<(), Disconnected>> {
        if let Some(read) = self.take(agenda, at) {
            return Poll::Ready(read);
        }
        self.end_mut(at.end_index).reader = Some(caller.waiter());
        Poll::Pending
    }

    /// What is there to be read at an end: a message, its end, or nothing yet. Whoever closed it reads nothing more.
    #[inline(always)]
    pub(super) fn take(&mut self, agenda: &Agenda, at: Endpoint) -> Option<Result<(), Disconnected>> {
        let end = self.end_mut(at.end_index);
        if end.serial != at.serial || !end.is_held {
            return Some(Err(Disconnected::Closed));
        }
        if !end.incoming.is_readable() {
            return end.ending.map(Err);
        }
        end.incoming.read();
        if end.incoming.is_window_closed {
            self.reopen_window(agenda, at.end_index);
        }
        Some(Ok(()))
    }

    /// Waits until the kernel has room again, or the connection is over.
    pub(crate) fn poll_writable(&mut self, at: Endpoint, caller: Caller<'_>) -> Poll<()> {
        let Some(end_index) = self.held(at) else { return Poll::Ready(()) };
        let has_room = self.end(peer(end_index)).incoming.is_writable(self.buffers.send);
        let end = self.end_mut(end_index);
        if has_room || end.socket == Socket::Closed {
            return Poll::Ready(());
        }
        end.writer = Some(caller.waiter());
        Poll::Pending
    }

    /// Waits until nothing more can come, without reading what did.
    pub(crate) fn poll_closed(&mut self, at: Endpoint, caller: Caller<'_>) -> Poll<Disconnected> {
        let Some(end_index) = self.held(at) else { return Poll::Ready(Disconnected::Closed) };
        let end = self.end_mut(end_index);
        match end.ending {
            Some(ending) => Poll::Ready(ending),
            None => {
                end.close_waiter = Some(caller.waiter());
                Poll::Pending
            }
        }
    }

    /// What is known of the end of a connection.
    pub(crate) fn ending(&self, at: Endpoint) -> Option<Disconnected> {
        self.held(at).map_or(Some(Disconnected::Closed), |end_index| self.end(end_index).ending)
    }

    /// Who is at the other end.
    pub(crate) fn peer_of(&self, at: Endpoint) -> Option<NodeId> {
        self.held(at).map(|end_index| self.end(peer(end_index)).node)
    }

    /// There is something to read at an end: its reader goes on.
    pub(super) fn notify_readable(&mut self, agenda: &Agenda, end_index: u32) {
        let endpoint = self.endpoint(end_index);
        let end = self.end_mut(end_index);
        match end.inbox {
            NO_INDEX => agenda.wake(end.reader.take()),
            inbox => self.services.notify_readable(agenda, inbox, endpoint),
        }
    }
}
