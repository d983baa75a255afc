//! A server process: a Raft member with a client-facing request handler.

use std::future::{Future, pending};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Message, Node, Peer};
use futures_util::future::select;

use super::{Group, Machine, Member};
use crate::base::rpc::{Rpc, Traced};

/// The service-specific part of a server. Each request runs in its own task.
pub(crate) trait RequestHandler: 'static {
    /// The replicated state machine.
    type State: Machine;
    type Request: Send + 'static;
    type Response: Message;

    /// Handles one client request.
    fn handle(
        self: Rc<Self>,
        header: Traced<()>,
        request: Self::Request,
    ) -> impl Future<Output = Self::Response>;

    /// Waits until the server must close all client connections. Most servers never do.
    fn drops_clients(&self) -> impl Future<Output = ()> {
        pending()
    }

    /// Runs background work, such as lease expiry. Spawned once per process.
    fn run_background(self: Rc<Self>) -> impl Future<Output = ()>;
}

/// Runs a server that listens on `service`. After a disk error the process exits, and restarts once `restart`
/// has elapsed.
pub(crate) async fn run<S: RequestHandler>(
    node: Node,
    group: Rc<Group<S::State>>,
    service: &'static str,
    restart: Duration,
    new_handler: impl FnOnce(&Rc<Member<S::State>>) -> Rc<S>,
) {
    if let Ok(member) = Member::start(&node, &group).await {
        let server = new_handler(&member);
        node.spawn(serve(node.clone(), service, server.clone()));
        node.spawn(server.run_background());
        member.run().await;
    }
    node.exit(Some(restart));
}

async fn serve<S: RequestHandler>(node: Node, service: &'static str, server: Rc<S>) {
    let inbox: Inbox<Traced<S::Request>, S::Response> = node.bind(service).ignoring_endings();
    let mut receive = pin!(async {
        loop {
            if let (client, Incoming::Message(traced)) = inbox.recv().await {
                node.spawn(handle(node.clone(), server.clone(), client, traced));
            }
        }
    });
    loop {
        select(pin!(server.drops_clients()), receive.as_mut()).await;
        inbox.disconnect_all();
    }
}

/// Forwards a request to the leader. Returns `None` if no other server is known to be leader or the call
/// fails.
pub(crate) async fn forward_to_leader<S: RequestHandler>(
    node: &Node,
    member: &Member<S::State>,
    service: &'static str,
    timeout: Duration,
    traced: Traced<S::Request>,
) -> Option<S::Response>
where
    S::Request: Message,
{
    let leader = member.leader_status().leader.filter(|leader| *leader != node.id())?;
    let connection: Rpc<Traced<S::Request>, S::Response> = Rpc::new(node, leader, service, timeout);
    connection.call(traced).await.ok().map(|replied| replied.reply)
}

async fn handle<S: RequestHandler>(
    node: Node,
    server: Rc<S>,
    client: Peer<S::Response>,
    traced: Traced<S::Request>,
) {
    node.point("request").await;
    let Traced { op, worker, hold, request } = traced;
    client.send(server.handle(Traced { op, worker, hold, request: () }, request).await);
}
