//! A server's process: a member of the group, and what it offers to clients.

use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Message, Node, Peer};

use super::{Group, Machine, Member};
use crate::base::rpc::{Rpc, Traced};

/// What a server offers. Each request has a task of its own.
pub(crate) trait Serves: 'static {
    /// What the servers keep the same.
    type State: Machine;
    /// What clients ask.
    type Request: Send + 'static;
    /// What they are answered.
    type Response: Message;

    /// Answers a request, when it can.
    fn answer(
        self: Rc<Self>,
        header: Traced<()>,
        request: Self::Request,
    ) -> impl Future<Output = Self::Response>;

    /// What it does besides, for as long as it lives.
    fn look_after(self: Rc<Self>) -> impl Future<Output = ()>;
}

/// Runs a server under a name that clients know. When its disk lets it down, its process ends, and is started again after a
/// while.
pub(crate) async fn run<S: Serves>(
    node: Node,
    group: Rc<Group<S::State>>,
    service: &'static str,
    restart: Duration,
    begin: impl FnOnce(&Rc<Member<S::State>>) -> Rc<S>,
) {
    if let Ok(member) = Member::start(&node, &group).await {
        let server = begin(&member);
        node.spawn(serve(node.clone(), service, server.clone()));
        node.spawn(server.look_after());
        member.run().await;
    }
    node.exit(Some(restart));
}

async fn serve<S: Serves>(node: Node, service: &'static str, server: Rc<S>) {
    let inbox: Inbox<Traced<S::Request>, S::Response> = node.bind(service).ignoring_endings();
    loop {
        if let (client, Incoming::Message(traced)) = inbox.recv().await {
            node.spawn(answer(node.clone(), server.clone(), client, traced));
        }
    }
}

/// Asks whoever leads, as a server does that cannot answer by itself. Nothing: there is nobody else, or no answer.
pub(crate) async fn ask_leader<S: Serves>(
    node: &Node,
    member: &Member<S::State>,
    service: &'static str,
    timeout: Duration,
    traced: Traced<S::Request>,
) -> Option<S::Response>
where
    S::Request: Message,
{
    let leader = member.standing().leader.filter(|leader| *leader != node.id())?;
    let connection: Rpc<Traced<S::Request>, S::Response> = Rpc::new(node, leader, service, timeout);
    connection.call(traced).await.ok().map(|replied| replied.reply)
}

async fn answer<S: Serves>(node: Node, server: Rc<S>, client: Peer<S::Response>, traced: Traced<S::Request>) {
    node.point("request").await;
    let Traced { op, worker, hold, request } = traced;
    client.send(server.answer(Traced { op, worker, hold, request: () }, request).await);
}
