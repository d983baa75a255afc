//! A service that accepts connections individually, like a server with a process or thread per session.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;

use super::inbox::take_offer;
use super::{Connection, Node};
use crate::net::{Message, ServiceId};

/// A queue of incoming connections. Dropping it resets the queued connections; accepted ones stay open.
pub struct Listener<In, Out> {
    node: Node,
    service: ServiceId,
    messages: PhantomData<(In, Out)>,
}

impl<In, Out> fmt::Debug for Listener<In, Out> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Listener({:?} of {:?})", self.service, self.node)
    }
}

impl Node {
    /// Binds a service and returns its listener. Clients can connect and send before they are accepted, even
    /// while the process is paused.
    ///
    /// # Panics
    /// Panics if this node has already bound the service.
    pub fn listen<In: Message, Out: Message>(&self, service: &'static str) -> Listener<In, Out> {
        let service = if self.is_alive() {
            self.core.net(|net, _| net.bind_listener(self.id, service))
        } else {
            ServiceId::NONE
        };
        Listener { node: self.clone(), service, messages: PhantomData }
    }
}

impl<In: Message, Out: Message> Listener<In, Out> {
    /// Accepts the next connection. Only one task can wait at a time; a second replaces the first.
    ///
    /// # Panics
    /// Panics if a client connected with different message types.
    pub async fn accept(&self) -> Connection<Out, In> {
        let core = &self.node.core;
        let end = poll_fn(|cx| core.net(|net, _| net.poll_accept(self.service, core.caller(cx)))).await;
        let (sender, incoming) = take_offer(&self.node, end);
        Connection::new(sender, incoming)
    }
}

impl<In, Out> Drop for Listener<In, Out> {
    fn drop(&mut self) {
        if self.node.is_alive() {
            self.node.core.net(|net, agenda| net.close_service(agenda, self.service));
        }
    }
}
