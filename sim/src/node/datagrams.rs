//! The datagram API for node code.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::rc::Rc;

use super::Node;
use crate::ids::NodeId;
use crate::net::{Message, SocketId};

/// A datagram socket that exchanges messages with the same port on other nodes.
///
/// A datagram may be lost, duplicated or reordered, and neither side is notified.
pub struct Datagrams<T> {
    node: Node,
    port: &'static str,
    socket: SocketId,
    messages: PhantomData<T>,
}

impl<T> fmt::Debug for Datagrams<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Datagrams({:?} of {:?})", self.port, self.node)
    }
}

impl Node {
    /// Opens a datagram socket on `port`.
    ///
    /// # Panics
    /// Panics if this node already has the port open.
    pub fn datagrams<T: Message + Clone>(&self, port: &'static str) -> Datagrams<T> {
        let socket = if self.is_alive() {
            self.core.net(|net, _| net.open_port(self.id, port))
        } else {
            SocketId::NONE
        };
        Datagrams { node: self.clone(), port, socket, messages: PhantomData }
    }
}

impl<T: Message + Clone> Datagrams<T> {
    /// Sends a datagram to the same port on node `to`.
    pub fn send(&self, to: NodeId, message: T) {
        let (core, from) = (&self.node.core, self.node.id);
        if self.node.is_alive() {
            let info = core.message_info((from, to), None, &message, || true);
            let message = Rc::new(message);
            core.net(|net, agenda| net.send_datagram(agenda, (from, to), self.port, message, info));
        }
    }

    /// Receives the next datagram and returns it with its sender.
    ///
    /// # Panics
    /// Panics if the sender used a different message type.
    pub async fn recv(&self) -> (NodeId, T) {
        let core = &self.node.core;
        let payload = poll_fn(|cx| core.net(|net, _| net.poll_datagram(self.socket, core.caller(cx)))).await;
        let message = payload.message.downcast::<T>();
        let message = message.unwrap_or_else(|_| panic!("{:?} sent the wrong message type", payload.from));
        // A duplicate may still share the message.
        (payload.from, Rc::unwrap_or_clone(message))
    }
}

impl<T> Drop for Datagrams<T> {
    fn drop(&mut self) {
        if self.node.is_alive() {
            self.node.core.net(|net, _| net.close_port(self.socket));
        }
    }
}
