//! Datagrams, as the code of a node sees them.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::rc::Rc;

use super::Node;
use crate::ids::NodeId;
use crate::net::{Message, SocketId};

/// A port at which datagrams are received, and from which they are sent to the same port of others.
///
/// A datagram arrives once, twice or never, and may be overtaken by later ones. Nobody is told.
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
    /// Opens a port for datagrams.
    ///
    /// # Panics
    /// If it is open already.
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
    /// Sends to the same port of another node.
    pub fn send(&self, to: NodeId, message: T) {
        let (core, from) = (&self.node.core, self.node.id);
        if self.node.is_alive() {
            let info = core.message_info((from, to), &message, || true);
            let message = Rc::new(message);
            core.net(|net, agenda| net.send_datagram(agenda, (from, to), self.port, message, info));
        }
    }

    /// Waits for the next datagram; tells who sent it.
    ///
    /// # Panics
    /// If somebody speaks another protocol: messages of another type.
    pub async fn recv(&self) -> (NodeId, T) {
        let core = &self.node.core;
        let payload = poll_fn(|cx| core.net(|net, _| net.poll_datagram(self.socket, core.caller(cx)))).await;
        let message = payload.message.downcast::<T>();
        let message = message.unwrap_or_else(|_| panic!("{:?} speaks another protocol", payload.from));
        // It may arrive once more.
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
