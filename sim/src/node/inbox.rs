//! A service that multiplexes all its connections, like a single-threaded server.

use std::cell::RefCell;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker, ready};
use std::time::Duration;

use super::Node;
use super::sender::{Offer, Queue, Sender};
use crate::net::{Disconnected, Endpoint, Keepalive, Message, ServiceId};

/// An item received from an [`Inbox`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Incoming<T> {
    /// A message.
    Message(T),
    /// The connection has ended, and all its delivered messages have been read.
    Ended(Disconnected),
}

/// A queue of the messages from all clients of a service, in the order their connections became readable.
/// Dropping it unbinds the service and closes its connections.
pub struct Inbox<In, Out> {
    node: Node,
    service: ServiceId,
    /// Connections that have been read from, indexed by connection slot.
    connections: RefCell<Vec<Option<Accepted<In, Out>>>>,
}

type Accepted<In, Out> = (Queue<In>, Peer<Out>);

/// A handle for replying to a client. The server's end closes once the inbox has yielded [`Incoming::Ended`]
/// and the last handle is dropped.
pub struct Peer<Out> {
    sender: Rc<Sender<Out>>,
}

impl<Out> Clone for Peer<Out> {
    fn clone(&self) -> Self {
        Peer { sender: self.sender.clone() }
    }
}

impl<Out> fmt::Debug for Peer<Out> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Peer({:?})", self.sender)
    }
}

impl<In, Out> fmt::Debug for Inbox<In, Out> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Inbox({:?} of {:?})", self.service, self.node)
    }
}

impl Node {
    /// Binds a service and returns its inbox. Messages keep arriving while the process is paused.
    ///
    /// # Panics
    /// Panics if this node has already bound the service.
    pub fn bind<In: Message, Out: Message>(&self, service: &'static str) -> Inbox<In, Out> {
        let service = if self.is_alive() {
            self.core.net(|net, _| net.bind_inbox(self.id, service))
        } else {
            ServiceId::NONE
        };
        Inbox { node: self.clone(), service, connections: RefCell::default() }
    }
}

impl<Out: Message> Peer<Out> {
    /// Sends a message, with no guarantee of delivery. If the send buffer is full, the message waits in an
    /// unbounded queue in the process.
    pub fn send(&self, message: Out) {
        self.sender.send(message);
    }

    /// Returns the connection's serial number, which is unique within a world.
    pub fn connection(&self) -> u32 {
        self.sender.end.serial
    }

    /// Configures TCP keepalive. `None`, the default, disables it.
    pub fn set_keepalive(&self, keepalive: Option<Keepalive>) {
        self.sender.set_keepalive(keepalive);
    }

    /// Limits how long sent data may stay unacknowledged (`TCP_USER_TIMEOUT`). With `None`, the default, the
    /// kernel gives up after about 15 minutes.
    pub fn set_user_timeout(&self, timeout: Option<Duration>) {
        self.sender.set_user_timeout(timeout);
    }
}

impl<In: Message, Out: Message> Inbox<In, Out> {
    /// Stops retransmissions to unreachable clients from keeping the run alive. Use it for a server that has
    /// no per-connection state to clean up when they time out.
    #[must_use]
    pub fn ignoring_endings(self) -> Self {
        self.node.core.net(|net, _| net.ignore_endings(self.service));
        self
    }

    /// Closes all current connections and keeps accepting new ones. Unread messages are lost, and their
    /// senders get a reset.
    pub fn disconnect_all(&self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.close_connections(agenda, self.service));
        }
        let closed = self.connections.take();
        drop(closed);
    }

    /// Receives the next message or disconnect from any client. Only one task can wait at a time; a second
    /// replaces the first.
    ///
    /// # Panics
    /// Panics if a client connected with different message types.
    pub fn recv(&self) -> impl Future<Output = (Peer<Out>, Incoming<In>)> {
        let core = &self.node.core;
        poll_fn(move |cx| {
            let (end, read) =
                ready!(core.net(|net, agenda| net.poll_inbox(agenda, self.service, core.caller(cx))));
            Poll::Ready(self.take(end, read))
        })
    }

    /// Returns the next message or disconnect without waiting, or `None` if there is none. This lets a server
    /// drain its inbox before it does other work.
    ///
    /// # Panics
    /// See [`recv`](Inbox::recv).
    pub fn try_recv(&self) -> Option<(Peer<Out>, Incoming<In>)> {
        let core = &self.node.core;
        if !core.net(|net, _| net.may_be_readable(self.service)) {
            return None;
        }
        match core.net(|net, agenda| net.poll_inbox(agenda, self.service, Waker::noop().into())) {
            Poll::Ready((end, read)) => Some(self.take(end, read)),
            Poll::Pending => None,
        }
    }

    #[inline(always)]
    fn take(&self, end: Endpoint, read: Result<(), Disconnected>) -> (Peer<Out>, Incoming<In>) {
        let mut connections = self.connections.borrow_mut();
        if connections.get(end.slot()).is_none_or(Option::is_none) {
            accept(&self.node, end, &mut connections);
        }
        let connection = &mut connections[end.slot()];
        let (queue, peer) = connection.as_ref().expect("the connection is accepted");
        let peer = peer.clone();
        match read {
            Ok(()) => {
                let message = queue.borrow_mut().pop_front().expect("a delivered message is queued");
                (peer, Incoming::Message(message))
            }
            Err(ending) => {
                *connection = None;
                (peer, Incoming::Ended(ending))
            }
        }
    }
}

#[cold]
fn accept<In: Message, Out: Message>(
    node: &Node,
    end: Endpoint,
    connections: &mut Vec<Option<Accepted<In, Out>>>,
) {
    let (sender, incoming) = take_offer(node, end);
    connections.resize_with(connections.len().max(end.slot() + 1), || None);
    connections[end.slot()] = Some((incoming, Peer { sender: Rc::new(sender) }));
}

/// Builds the server's half of a new connection from the queues that the client supplied.
pub(super) fn take_offer<In: Message, Out: Message>(node: &Node, end: Endpoint) -> (Sender<Out>, Queue<In>) {
    let (peer, offer) = node.core.net(|net, _| (net.peer_of(end), net.take_offer(end)));
    let offer = offer.expect("a connection is accepted once").downcast::<Offer<In, Out>>();
    let Offer { incoming, outgoing } =
        *offer.unwrap_or_else(|_| panic!("a client uses the wrong message type"));
    let peer = peer.expect("an accepted connection has a peer");
    (Sender { node: node.clone(), end, peer, outgoing }, incoming)
}

impl<In, Out> Drop for Inbox<In, Out> {
    fn drop(&mut self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.close_service(agenda, self.service));
        }
    }
}
