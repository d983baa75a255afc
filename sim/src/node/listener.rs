//! A service that gives each connection to whoever accepts it, as a server with a process or thread for each
//! session does.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;

use super::inbox::take_offer;
use super::{Connection, Node};
use crate::net::{Message, ServiceId};

/// Where clients wait to be accepted. Dropping it refuses those who wait; connections that it gave away go on.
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
    /// Offers a service whose clients are accepted one by one. They are connected before that, and what they send
    /// waits, also while the process is stopped.
    ///
    /// # Panics
    /// If the node offers it already.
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
    /// Waits for the next client. One task at a time: a second one takes the place of the first.
    ///
    /// # Panics
    /// If a client speaks another protocol: messages of other types.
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
