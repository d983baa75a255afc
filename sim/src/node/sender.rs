//! The sending half shared by [`Connection`](super::Connection) and [`Peer`](super::Peer).

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::time::Duration;

use super::Node;
use crate::core::messages::Outgoing;
use crate::ids::NodeId;
use crate::net::{Disconnected, Endpoint, Keepalive, Message, MessageInfo, NotSent};

/// The payloads of one direction. The sender pushes on send; the receiver pops once the network reports an
/// arrival.
pub(super) type Queue<T> = Rc<RefCell<VecDeque<T>>>;

/// The server's payload queues, which the client supplies when it connects.
pub(super) struct Offer<In, Out> {
    pub(super) incoming: Queue<In>,
    pub(super) outgoing: Queue<Out>,
}

/// An error from `try_send`. The message was definitely not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendError<T> {
    /// The kernel buffers are full until the peer reads. Contains the unsent message.
    Full(T),
    /// The connection has ended, or this end has shut down its sending half.
    Disconnected(Disconnected),
}

pub(super) struct Sender<Out> {
    /// The owning process. Nothing is sent after it dies.
    pub(super) node: Node,
    pub(super) end: Endpoint,
    pub(super) peer: NodeId,
    pub(super) outgoing: Queue<Out>,
}

impl<Out> fmt::Debug for Sender<Out> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with {:?}", self.end.serial, self.peer)
    }
}

impl<Out: Message> Sender<Out> {
    #[inline(always)]
    pub(super) fn send(&self, message: Out) {
        // Callers that care about a disconnect check for it separately.
        if self.submit(&message, true).is_ok() {
            self.outgoing.borrow_mut().push_back(message);
        }
    }

    pub(super) fn try_send(&self, message: Out) -> Result<(), SendError<Out>> {
        match self.submit(&message, false) {
            Ok(()) => {
                self.outgoing.borrow_mut().push_back(message);
                Ok(())
            }
            Err(NotSent::Full) => Err(SendError::Full(message)),
            Err(NotSent::Disconnected(ending)) => Err(SendError::Disconnected(ending)),
        }
    }

    /// Announces a message to the kernel. With `may_buffer`, a full send buffer queues it instead of failing.
    #[inline(never)]
    fn submit(&self, message: &Out, may_buffer: bool) -> Result<(), NotSent> {
        let Sender { node: Node { core, id, .. }, end, peer, .. } = self;
        if !self.node.is_alive() {
            return Err(NotSent::Disconnected(Disconnected::Closed));
        }
        let is_accepted = || core.net(|net, _| net.check_send(*end, may_buffer).is_ok());
        let outgoing =
            || Outgoing { from: *id, to: *peer, connection: end.serial, operation: message.operation() };
        core.mark_message(outgoing, is_accepted);
        let info = MessageInfo {
            may_buffer,
            ..core.message_info((*id, *peer), Some(end.serial), message, is_accepted)
        };
        core.net(|net, agenda| net.send(agenda, *end, info))
    }
}

impl<Out> Sender<Out> {
    pub(super) async fn writable(&self) {
        poll_fn(|cx| self.node.core.net(|net, _| net.poll_writable(self.end, self.node.core.caller(cx))))
            .await;
    }

    pub(super) async fn closed(&self) -> Disconnected {
        poll_fn(|cx| self.node.core.net(|net, _| net.poll_closed(self.end, self.node.core.caller(cx)))).await
    }

    pub(super) fn ending(&self) -> Option<Disconnected> {
        self.node.core.net(|net, _| net.ending(self.end))
    }

    pub(super) fn finish(&self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.finish(agenda, self.end));
        }
    }

    pub(super) fn set_keepalive(&self, keepalive: Option<Keepalive>) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.set_keepalive(agenda, self.end, keepalive));
        }
    }

    pub(super) fn set_user_timeout(&self, timeout: Option<Duration>) {
        if self.node.is_alive() {
            self.node.core.net(|net, _| net.set_user_timeout(self.end, timeout));
        }
    }
}

impl<Out> Drop for Sender<Out> {
    /// Closes this end, unless the process is dead and its kernel has taken over.
    fn drop(&mut self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.release(agenda, self.end));
        }
    }
}
