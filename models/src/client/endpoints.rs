//! A client's way to a service that has several servers: it speaks to one of them, and to the next when that does not
//! answer.

use std::cell::Cell;
use std::time::Duration;

use fencepost_sim::{Message, Node, NodeId};

use crate::base::rpc::{NoReply, Replied, Rpc, Traced};

/// After how long a server answers who waits for something that has not happened yet. Real servers say nothing for as long
/// as the connection stands, and leave it to the kernel to notice that the other end is gone.
pub(crate) const PROGRESS: Duration = Duration::from_secs(5);

/// What a server answers.
pub(crate) trait Answer: Message + Clone {
    /// If it says that the request was not carried out, or that it does not know.
    fn no_reply(&self) -> Option<NoReply>;
}

/// Connections to one of several servers.
#[derive(Debug)]
pub(crate) struct Endpoints<Out: Message, In: Message> {
    rpc: Rpc<Traced<Out>, In>,
    /// For requests that wait for something.
    stream: Rpc<Traced<Out>, In>,
    servers: Vec<NodeId>,
    place: Cell<usize>,
}

impl<Out: Message + Clone, In: Answer> Endpoints<Out, In> {
    /// Begins with a server that is drawn: each client has them in an order of its own.
    pub(crate) fn new(node: &Node, servers: &[NodeId], service: &'static str, timeout: Duration) -> Self {
        let place = node.draw(0..=servers.len() as u64 - 1) as usize;
        let rpc = Rpc::new(node, servers[place], service, timeout);
        let stream = Rpc::new(node, servers[place], service, PROGRESS + timeout);
        Endpoints { rpc, stream, servers: servers.to_vec(), place: Cell::new(place) }
    }

    /// The same for what a client asks all the time: no run goes on for its sake.
    pub(crate) fn idly(self) -> Self {
        Endpoints { rpc: self.rpc.idly(), stream: self.stream.idly(), ..self }
    }

    /// Sends a request and waits for the answer.
    ///
    /// # Errors
    /// [`NoReply`].
    pub(crate) async fn ask(&self, header: &Traced<()>, request: Out) -> Result<Replied<In>, NoReply> {
        self.answered(self.rpc.call(header.before(request)).await)
    }

    /// The same for a request whose answer waits for something, [`PROGRESS`] at most.
    ///
    /// # Errors
    /// [`NoReply`].
    pub(crate) async fn wait(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        Ok(self.answered(self.stream.call(header.before(request)).await)?.reply)
    }

    /// The same for what can be asked twice: each server is asked once, until one answers.
    ///
    /// # Errors
    /// [`NoReply`] of the last one.
    pub(crate) async fn wait_at_any(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        for _ in 1..self.servers.len() {
            if let Ok(reply) = self.wait(header, request.clone()).await {
                return Ok(reply);
            }
        }
        self.wait(header, request).await
    }

    /// The same for what is answered at once, and can be asked twice.
    ///
    /// # Errors
    /// [`NoReply`] of the last one.
    pub(crate) async fn ask_any(&self, header: &Traced<()>, request: Out) -> Result<In, NoReply> {
        for _ in 1..self.servers.len() {
            if let Ok(replied) = self.ask(header, request.clone()).await {
                return Ok(replied.reply);
            }
        }
        Ok(self.ask(header, request).await?.reply)
    }

    fn answered(&self, replied: Result<Replied<In>, NoReply>) -> Result<Replied<In>, NoReply> {
        if replied.is_err() {
            self.turn();
        }
        let replied = replied?;
        let no_reply = replied.reply.no_reply();
        if no_reply == Some(NoReply::Disconnected) {
            self.turn();
        }
        no_reply.map_or(Ok(replied), Err)
    }

    /// Which server it speaks to.
    pub(crate) fn server(&self) -> NodeId {
        self.servers[self.place.get()]
    }

    fn turn(&self) {
        self.place.set((self.place.get() + 1) % self.servers.len());
        self.rpc.turn_to(self.servers[self.place.get()]);
        self.stream.turn_to(self.servers[self.place.get()]);
    }
}
