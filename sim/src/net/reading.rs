//! Reading from a connection and polling its state.
//!
//! Messages that have arrived are read before a disconnect is reported, even after a reset.

use std::task::Poll;

use super::end::{Socket, peer};
use super::{Disconnected, Endpoint, NO_INDEX, Network};
use crate::agenda::Agenda;
use crate::ids::NodeId;
use crate::waiting::Caller;

impl Network {
    /// Polls for the next message. On `Ok`, the caller pops the payload from its incoming queue.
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
        caller.register(&mut self.end_mut(at.end_index).reader);
        Poll::Pending
    }

    /// Reads a message or a disconnect, or returns `None` if neither is ready. A released end reads as
    /// `Closed`.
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

    /// Polls until the send buffer has space or the connection has ended.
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

    /// Polls for a disconnect without consuming messages.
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

    /// Returns the reason for the disconnect, or `None` if this end has not seen one.
    pub(crate) fn ending(&self, at: Endpoint) -> Option<Disconnected> {
        self.held(at).map_or(Some(Disconnected::Closed), |end_index| self.end(end_index).ending)
    }

    /// Returns the node at the other end, or `None` if this end was released.
    pub(crate) fn peer_of(&self, at: Endpoint) -> Option<NodeId> {
        self.held(at).map(|end_index| self.end(peer(end_index)).node)
    }

    /// Wakes the task or inbox that reads this end.
    pub(super) fn notify_readable(&mut self, agenda: &Agenda, end_index: u32) {
        let endpoint = self.endpoint(end_index);
        let end = self.end_mut(end_index);
        match end.inbox {
            NO_INDEX => agenda.wake(end.reader.take()),
            inbox => self.services.notify_readable(agenda, inbox, endpoint),
        }
    }
}
