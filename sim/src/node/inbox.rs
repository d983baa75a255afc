//! A service that reads all its connections in one place, as a single-threaded server does.

use std::cell::RefCell;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use super::Node;
use super::sender::{Offer, Queue, SendError, Sender};
use crate::net::{Disconnected, Endpoint, Keepalive, Message, ServiceId};

/// What a service reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Incoming<T> {
    /// A message.
    Message(T),
    /// Nothing more comes on the connection; everything that arrived on it was read.
    Ended(Disconnected),
}

/// Where a service reads what its clients send: one at a time, in the order in which the connections became
/// readable. Dropping it ends the service and closes its connections.
pub struct Inbox<In, Out> {
    node: Node,
    service: ServiceId,
    /// Connections that it has read something of, by their places.
    connections: RefCell<Vec<Option<Accepted<In, Out>>>>,
}

type Accepted<In, Out> = (Queue<In>, Peer<Out>);

/// The client at the other end of a connection. When the last handle is dropped after its end was read, this end
/// is closed too.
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
    /// Offers a service: what clients send to it arrives in the inbox, also while the process is stopped.
    ///
    /// # Panics
    /// If the node offers it already.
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
    /// Sends. Whether it arrives, nobody knows. What the kernel has no room for waits in the memory of the
    /// process, which has no limit here.
    pub fn send(&self, message: Out) {
        self.sender.send(message);
    }

    /// Sends, if the kernel takes it now. Whether it arrives, nobody knows.
    ///
    /// # Errors
    /// [`SendError`]: it certainly does not.
    pub fn try_send(&self, message: Out) -> Result<(), SendError<Out>> {
        self.sender.try_send(message)
    }

    /// A number that tells the connections of a world apart.
    pub fn connection(&self) -> u32 {
        self.sender.end.serial
    }

    /// Lets the kernel ask whether a silent client is still there, or not. At first it does not.
    pub fn set_keepalive(&self, keepalive: Option<Keepalive>) {
        self.sender.set_keepalive(keepalive);
    }

    /// Limits how long the kernel waits for the client's to acknowledge what was sent.
    pub fn set_user_timeout(&self, timeout: Option<Duration>) {
        self.sender.set_user_timeout(timeout);
    }
}

impl<In: Message, Out: Message> Inbox<In, Out> {
    /// For a server that keeps nothing for a connection: no run goes on just to see how the kernel gives up on a
    /// client that is gone for good.
    #[must_use]
    pub fn ignoring_endings(self) -> Self {
        self.node.core.net(|net, _| net.ignore_endings(self.service));
        self
    }

    /// Closes all its connections; whoever connects from now on is served as before. What has arrived and was not read
    /// is lost, and its senders get a reset.
    pub fn disconnect_all(&self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.close_connections(agenda, self.service));
        }
        let closed = self.connections.take();
        drop(closed);
    }

    /// Waits for the next message of any client, or for the end of a connection. One task at a time: a second
    /// one takes the place of the first.
    ///
    /// # Panics
    /// If a client speaks another protocol: messages of other types.
    pub async fn recv(&self) -> (Peer<Out>, Incoming<In>) {
        let core = &self.node.core;
        let (end, read) =
            poll_fn(|cx| core.net(|net, agenda| net.poll_inbox(agenda, self.service, core.caller(cx)))).await;
        self.take(end, read)
    }

    /// The next message or end that is there already, if any: for a server that reads all that has arrived before it
    /// does anything else.
    ///
    /// # Panics
    /// As [`recv`](Inbox::recv).
    pub fn try_recv(&self) -> Option<(Peer<Out>, Incoming<In>)> {
        let core = &self.node.core;
        match core.net(|net, agenda| net.poll_inbox(agenda, self.service, Waker::noop().into())) {
            Poll::Ready((end, read)) => Some(self.take(end, read)),
            Poll::Pending => None,
        }
    }

    fn take(&self, end: Endpoint, read: Result<(), Disconnected>) -> (Peer<Out>, Incoming<In>) {
        let mut connections = self.connections.borrow_mut();
        if connections.len() <= end.slot() {
            connections.resize_with(end.slot() + 1, || None);
        }
        let connection = &mut connections[end.slot()];
        let (queue, peer) = connection.get_or_insert_with(|| accept(&self.node, end));
        let peer = peer.clone();
        match read {
            Ok(()) => {
                let message = queue.borrow_mut().pop_front().expect("what arrived was sent");
                (peer, Incoming::Message(message))
            }
            Err(ending) => {
                *connection = None;
                (peer, Incoming::Ended(ending))
            }
        }
    }
}

fn accept<In: Message, Out: Message>(node: &Node, end: Endpoint) -> Accepted<In, Out> {
    let (sender, incoming) = take_offer(node, end);
    (incoming, Peer { sender: Rc::new(sender) })
}

/// The server's half of a new connection.
pub(super) fn take_offer<In: Message, Out: Message>(node: &Node, end: Endpoint) -> (Sender<Out>, Queue<In>) {
    let (peer, offer) = node.core.net(|net, _| (net.peer_of(end), net.take_offer(end)));
    let offer = offer.expect("a connection is accepted once").downcast::<Offer<In, Out>>();
    let Offer { incoming, outgoing } = *offer.unwrap_or_else(|_| panic!("a client speaks another protocol"));
    let peer = peer.expect("what was just accepted is there");
    (Sender { node: node.clone(), end, peer, outgoing }, incoming)
}

impl<In, Out> Drop for Inbox<In, Out> {
    fn drop(&mut self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.close_service(agenda, self.service));
        }
    }
}
