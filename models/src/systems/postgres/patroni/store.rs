//! Patroni's configuration store, which holds the leader key and the synchronous set. A single server stands
//! in for etcd or its equivalent.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Label, Message, Node, NodeId};

use crate::base::fault_targets::ALL_NODES;
use crate::base::signal::Signal;

pub(super) const STORE: &str = "store";

/// A request to the store. The response is always the resulting state.
#[derive(Clone, Debug)]
pub(super) enum Request {
    Get,
    /// Acquires or renews the leader key, unless another server holds it.
    Lead {
        server: NodeId,
        ttl: Duration,
    },
    /// Releases the leader key if this server holds it.
    Resign(NodeId),
    /// Sets the list of servers that have every commit, unless it has changed since `version`.
    Complete {
        servers: Vec<NodeId>,
        version: u64,
    },
    /// Blocks until the leader differs from this one.
    Watch(Option<NodeId>),
}

/// The contents of the store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::systems::postgres) struct State {
    pub(super) leader: Option<NodeId>,
    /// The servers that have every commit. Empty outside synchronous mode.
    pub(super) complete: Vec<NodeId>,
    /// The number of writes to `complete`.
    pub(super) version: u64,
}

impl Message for Request {
    fn label(&self) -> Option<Label> {
        Some(match self {
            Request::Resign(_) => Label::Named("resign"),
            _ => Label::Heartbeat("leader key"),
        })
    }
}

impl Message for State {}

/// The store's state and the expiry time of the leader key.
#[derive(Debug, Default)]
pub(in crate::systems::postgres) struct Keys {
    state: RefCell<State>,
    until_ns: Cell<u64>,
    change: Signal,
}

impl Keys {
    /// Returns a store with `server` as the initial leader.
    pub(in crate::systems::postgres) fn led_by(server: NodeId, ttl: Duration) -> Self {
        let state = RefCell::new(State { leader: Some(server), ..State::default() });
        Keys { state, until_ns: Cell::new(ttl.as_nanos() as u64), change: Signal::default() }
    }

    fn set_leader(&self, leader: Option<NodeId>) {
        if std::mem::replace(&mut self.state.borrow_mut().leader, leader) != leader {
            self.change.notify_all();
        }
    }

    async fn expire(&self, node: &Node) {
        loop {
            let left_ns = self.until_ns.get().saturating_sub(node.monotonic_ns());
            if left_ns == 0 {
                return self.set_leader(None);
            }
            node.idle(Duration::from_nanos(left_ns)).await;
        }
    }
}

/// Runs the store process.
pub(in crate::systems::postgres) async fn serve(node: Node, keys: Rc<Keys>) {
    node.enter_role(ALL_NODES.name);
    let listener = node.listen::<Request, State>(STORE);
    let (of_timer, expiring) = (node.clone(), keys.clone());
    node.spawn(async move { expiring.expire(&of_timer).await });
    loop {
        let connection = listener.accept().await;
        node.spawn(serve_requests(node.clone(), keys.clone(), connection));
    }
}

async fn serve_requests(node: Node, keys: Rc<Keys>, connection: Connection<State, Request>) {
    while let Ok(request) = connection.recv().await {
        let leader = keys.state.borrow().leader;
        match request {
            Request::Get => {}
            Request::Lead { server, ttl } if leader.is_none_or(|leader| leader == server) => {
                keys.until_ns.set(node.monotonic_ns() + ttl.as_nanos() as u64);
                keys.set_leader(Some(server));
                if leader.is_none() {
                    let (of_timer, expiring) = (node.clone(), keys.clone());
                    node.spawn(async move { expiring.expire(&of_timer).await });
                }
            }
            Request::Lead { .. } => {}
            Request::Resign(server) => keys.set_leader(leader.filter(|leader| *leader != server)),
            Request::Complete { servers, version } => {
                let mut state = keys.state.borrow_mut();
                if state.version == version {
                    (state.complete, state.version) = (servers, version + 1);
                }
            }
            Request::Watch(known) => {
                while keys.state.borrow().leader == known {
                    keys.change.next().await;
                }
            }
        }
        connection.send(keys.state.borrow().clone());
    }
}
