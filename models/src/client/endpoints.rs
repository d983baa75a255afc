//! Client-side failover: a client uses one server of a cluster, and switches to the next if it does not
//! respond.

use std::cell::Cell;
use std::time::Duration;

use fencepost_sim::{Message, Node, NodeId};

use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::recording::lull::Lull;

/// The longest time that a server holds a long poll before responding. Real servers stay silent for as long
/// as the connection is open, and rely on the kernel to detect a dead peer.
pub(crate) const PROGRESS: Duration = Duration::from_secs(5);

/// A server response.
pub(crate) trait ServerResponse: Message + Clone {
    /// Returns the failure if the response reports that the request failed or is indeterminate.
    fn no_reply(&self) -> Option<NoReply>;
}

/// Connections to one of several servers.
#[derive(Debug)]
pub(crate) struct Endpoints<Out: Message, In: Message> {
    node: Node,
    rpc: Rpc<Traced<Out>, In>,
    /// The connection for long polls.
    stream: Rpc<Traced<Out>, In>,
    servers: Vec<NodeId>,
    current: Cell<usize>,
}

impl<Out: Message + Clone, In: ServerResponse> Endpoints<Out, In> {
    /// Starts at a random server, so that clients spread across the cluster.
    pub(crate) fn new(node: &Node, servers: &[NodeId], service: &'static str, timeout: Duration) -> Self {
        let current = node.draw(0..=servers.len() as u64 - 1) as usize;
        let rpc = Rpc::new(node, servers[current], service, timeout);
        let stream = Rpc::new(node, servers[current], service, PROGRESS + timeout);
        Endpoints { node: node.clone(), rpc, stream, servers: servers.to_vec(), current: Cell::new(current) }
    }

    /// Marks the requests as background traffic, which does not keep the run alive.
    pub(crate) fn idly(self) -> Self {
        Endpoints { rpc: self.rpc.background(), stream: self.stream.background(), ..self }
    }

    /// Sends a request to the current server and waits for the response.
    pub(crate) async fn call(&self, header: &Traced<()>, request: Out) -> Result<Replied<In>, NoReply> {
        self.handle_response(self.rpc.call(header.with_request(request)).await)
    }

    /// Sends a long poll, which the server holds for at most [`PROGRESS`].
    pub(crate) async fn wait(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        Ok(self.handle_response(self.stream.call(header.with_request(request)).await)?.reply)
    }

    /// Skips the long polls that would find nothing, like the last one. See [`Lull::skip_long_polls`].
    pub(crate) async fn skip_idle_polls(&self, longest_timer: Duration) {
        Lull::of(&self.node).skip_long_polls(&self.node, longest_timer).await;
    }

    /// Sends an idempotent long poll to each server in turn. Returns the first success or the last error.
    pub(crate) async fn wait_at_any(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        for _ in 1..self.servers.len() {
            if let Ok(reply) = self.wait(header, request.clone()).await {
                return Ok(reply);
            }
        }
        self.wait(header, request).await
    }

    /// Sends an idempotent request to each server in turn. Returns the first success or the last error.
    pub(crate) async fn call_any(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        for _ in 1..self.servers.len() {
            if let Ok(replied) = self.call(header, request.clone()).await {
                return Ok(replied.reply);
            }
        }
        Ok(self.call(header, request).await?.reply)
    }

    fn handle_response(&self, replied: Result<Replied<In>, NoReply>) -> Result<Replied<In>, NoReply> {
        if replied.is_err() {
            self.fail_over();
        }
        let replied = replied?;
        let no_reply = replied.reply.no_reply();
        if no_reply == Some(NoReply::Disconnected) {
            self.fail_over();
        }
        no_reply.map_or(Ok(replied), Err)
    }

    /// Returns the number of servers.
    pub(crate) fn count(&self) -> usize {
        self.servers.len()
    }

    /// Switches to the server that `other` uses in the same cluster.
    pub(crate) fn follow(&self, other: &Self) {
        if self.current != other.current {
            self.switch_to(other.current.get());
        }
    }

    /// Opens a new connection for the next request, to the server that `other` uses.
    pub(crate) fn reconnect_like(&self, other: &Self) {
        self.switch_to(other.current.get());
    }

    fn fail_over(&self) {
        self.switch_to((self.current.get() + 1) % self.servers.len());
    }

    fn switch_to(&self, index: usize) {
        self.current.set(index);
        self.rpc.set_server(self.servers[self.current.get()]);
        self.stream.set_server(self.servers[self.current.get()]);
    }
}
