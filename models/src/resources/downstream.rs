//! A slow service that the invoice workload calls while it holds the lock: a tax office, a printer.

use std::time::Duration;

use fencepost_sim::{Incoming, Message, Node, World};

use crate::base::aims::{Aims, NodeCount, NodeInfo};
use crate::base::rpc::Traced;

/// The name under which clients find it.
pub(crate) const SERVICE: &str = "downstream";

/// What a fault can aim at.
pub const AIMS: Aims = Aims::server(&[NodeInfo {
    name: "downstream",
    count: NodeCount::One,
    meaning: "the slow service that the invoice workload calls while it holds the lock",
    has_disk: false,
}]);

/// Work for the service.
#[derive(Clone, Debug)]
pub struct Task {
    /// How long it takes.
    pub takes: Duration,
}

/// The work is done.
#[derive(Clone, Copy, Debug)]
pub struct Finished;

impl Message for Finished {}

/// Adds the service's node to the world.
pub fn start(world: &mut World) {
    world.add_node("downstream", serve);
}

/// Works on all tasks at once.
async fn serve(node: Node) {
    AIMS.join(&node);
    let inbox = node.bind::<Traced<Task>, Finished>(SERVICE).ignoring_endings();
    loop {
        let (client, incoming) = inbox.recv().await;
        let Incoming::Message(traced) = incoming else { continue };
        let worker = node.clone();
        node.spawn(async move {
            worker.sleep(traced.request.takes).await;
            client.send(Finished);
        });
    }
}
