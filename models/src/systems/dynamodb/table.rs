//! The lock table: the records and conditional writes of the [key-value server](crate::systems::kv), as a managed service.
//!
//! The one node stands for the endpoint. The items live outside it, because AWS replicates a write before it responds.
//! A fault of the node is therefore an outage that leaves requests indeterminate, and never loses an item.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Incoming, Label, Message, Node, NodeId, World};

use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, SERVERS};
use crate::base::rpc::Traced;
use crate::recording::inspection::ServerState;
use crate::systems::cluster::REQUEST;
use crate::systems::kv::api::{Phase, Records, Request, Response};
use crate::systems::kv::observer::Observer;

/// The name of the node and of its port.
pub(super) const SERVICE: &str = "dynamodb";

pub(super) const FAULT_TARGETS: FaultTargets = FaultTargets {
    all: Some(SERVERS),
    points: &[REQUEST],
    ..FaultTargets::server(&[NodeInfo {
        name: SERVICE,
        count: NodeCount::One,
        description: "DynamoDB's endpoint, whose failure loses no item",
        has_disk: false,
    }])
};

/// A call of DynamoDB's API.
#[derive(Debug)]
pub(super) struct Call(pub(super) Traced<Request>);

impl Message for Call {
    fn operation(&self) -> Option<u64> {
        self.0.operation()
    }

    fn label(&self) -> Option<Label> {
        Some(Label::Named(match self.0.request.write.as_ref().map(|write| write.phase) {
            None => "GetItem",
            Some(Phase::Acquire) => "PutItem",
            Some(Phase::Renew) => "UpdateItem",
            Some(Phase::Release) => "DeleteItem",
        }))
    }
}

struct Table {
    items: RefCell<Records>,
    observer: Observer,
    fsync: RangeInclusive<Duration>,
}

pub(super) fn start(world: &mut World, observer: Observer, fsync: RangeInclusive<Duration>) -> NodeId {
    let table = Rc::new(Table { items: RefCell::default(), observer, fsync });
    world.add_node(SERVICE, move |node| serve(node, table.clone()))
}

async fn serve(node: Node, table: Rc<Table>) {
    FAULT_TARGETS.join(&node);
    node.expose(&table, Table::describe);
    let inbox = node.bind::<Call, Response>(SERVICE).ignoring_endings();
    loop {
        let (client, Incoming::Message(Call(request))) = inbox.recv().await else { continue };
        node.point(REQUEST.name).await;
        let (own, table) = (node.clone(), table.clone());
        node.spawn(async move {
            if request.request.write.is_some() {
                own.sleep(own.draw_duration(table.fsync.clone())).await;
            }
            client.send(table.execute(&own, &request));
        });
    }
}

impl Table {
    fn execute(&self, node: &Node, traced: &Traced<Request>) -> Response {
        let (mut items, by, key) = (self.items.borrow_mut(), traced.header().by(), traced.request.key);
        let write = traced.request.write.as_ref().filter(|write| write.applies_to(items.get(&key)));
        if let Some(write) = write {
            let item = write.record(node, items.remove(&key).as_ref(), by.hold, 0);
            items.extend(item.clone().map(|item| (key, item)));
            self.observer.prepare(key, item, write, by);
            self.observer.commit();
        }
        Response { written: write.is_some(), record: items.get(&key).cloned(), now_ns: node.wall_ns() }
    }

    fn describe(&self, state: &mut ServerState) {
        state.role = Some("table");
        state.owner = self.items.borrow().get(&state.lock).and_then(|item| item.owner);
        state.synced = state.owner.map(|_| true);
    }
}
