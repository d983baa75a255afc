//! A slow service, such as a tax API or a printer, that the invoice workload calls while it holds the lock.

use std::time::Duration;

use fencepost_sim::{Incoming, Message, Node, World};

use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo};
use crate::base::rpc::Traced;

/// The service name that clients connect to.
pub(crate) const SERVICE: &str = "downstream";

/// The fault targets of the downstream service.
pub(crate) const FAULT_TARGETS: FaultTargets = FaultTargets::server(&[NodeInfo {
    name: "downstream",
    count: NodeCount::One,
    description: "the slow service that the invoice workload calls while it holds the lock",
    has_disk: false,
}]);

/// A request to the downstream service.
#[derive(Clone, Debug)]
pub struct Task {
    /// The processing time.
    pub duration: Duration,
}

/// The response to a completed [`Task`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Finished;

impl Message for Finished {}

/// Adds the service's node to the world.
pub fn start(world: &mut World) {
    world.add_node("downstream", serve);
}

/// Processes tasks concurrently.
async fn serve(node: Node) {
    FAULT_TARGETS.join(&node);
    let inbox = node.bind::<Traced<Task>, Finished>(SERVICE).ignoring_endings();
    loop {
        let (client, incoming) = inbox.recv().await;
        let Incoming::Message(traced) = incoming else { continue };
        let worker = node.clone();
        node.spawn(async move {
            worker.sleep(traced.request.duration).await;
            client.send(Finished);
        });
    }
}
