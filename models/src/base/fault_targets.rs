//! Fault targets. Each group of nodes (the clients, the ledger, a lock family, a downstream service) declares
//! its own, so there is no central list of names.

use fencepost_sim::Node;

/// The name and description of an event that can trigger a fault.
pub type Named = (&'static str, &'static str);

/// The nodes, roles, work points and events that a group of nodes exposes to faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultTargets {
    /// The nodes that a fault can target by name.
    pub nodes: &'static [NodeInfo],
    /// The role that every node in the group has, if any.
    pub all: Option<Role>,
    /// Roles that nodes enter and leave during a run.
    pub roles: &'static [Role],
    /// Work points, at which the code can be paused. A fault can fire the n-th time that one is reached.
    pub points: &'static [Point],
    /// Events that can trigger a fault.
    pub events: &'static [Named],
}

/// A single node, or a numbered series such as `client-1`, `client-2`, …
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeInfo {
    /// The name, without a number.
    pub name: &'static str,
    /// The number of nodes.
    pub count: NodeCount,
    /// A one-line description.
    pub description: &'static str,
    /// Whether the node stores data on disk.
    pub has_disk: bool,
}

/// The number of nodes that share a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeCount {
    /// A single unnumbered node.
    One,
    /// A fixed number of nodes, numbered from 1.
    Fixed(u32),
    /// One node per client, numbered from 1.
    Clients,
}

/// A role by which a fault selects nodes when it fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Role {
    /// The singular name.
    pub name: &'static str,
    /// The plural name.
    pub plural: &'static str,
    /// A one-line description.
    pub description: &'static str,
}

/// A named location in simulated code at which a fault can fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// The name used in faults and traces.
    pub name: &'static str,
    /// A one-line description of the location.
    pub description: &'static str,
    /// The role of the nodes that reach this point.
    pub role: &'static str,
}

/// The point at which a client has been granted the lock but has not yet acted on the response.
pub(crate) const AFTER_ACQUIRE: Point = Point {
    name: "after-acquire",
    description: "after the server grants the lock, before the client's next step",
    role: "waiter",
};

/// The role that every node has, regardless of its group.
pub const ALL_NODES: Role =
    Role { name: "node", plural: "nodes", description: "any node: a client or a server" };

/// The role of every lock server.
pub const SERVERS: Role = Role { name: "server", plural: "servers", description: "a lock server" };

/// The role of the server that accepts writes in a replicated service.
pub const PRIMARY: Role =
    Role { name: "primary", plural: "primaries", description: "a lock server that accepts writes" };

pub(crate) const WAITER: Role =
    Role { name: "waiter", plural: "waiters", description: "a client that is trying to acquire the lock" };
pub(crate) const WORK: Point =
    Point { name: "work", description: "in the critical section, after the read", role: "holder" };
pub(crate) const GRANT: &str = "grant";
pub(crate) const RELEASE: &str = "release";

/// The fault targets of the clients, common to all locks.
pub const CLIENTS: FaultTargets = FaultTargets {
    nodes: &[NodeInfo {
        name: "client",
        count: NodeCount::Clients,
        description: "a client with one worker",
        has_disk: false,
    }],
    all: Some(Role { name: "client", plural: "clients", description: "any client" }),
    roles: &[
        Role { name: "holder", plural: "holders", description: "a client that believes it holds the lock" },
        WAITER,
    ],
    points: &[
        WORK,
        Point {
            name: "before-check",
            description: "after the work, before the client checks that it still holds the lock",
            role: "holder",
        },
        Point {
            name: "before-write",
            description: "after the lease check, before the write is sent",
            role: "holder",
        },
    ],
    events: &[
        (GRANT, "a client learns that it holds the lock"),
        (RELEASE, "a client releases the lock"),
        ("acquire-request", "a client sends a request to acquire the lock"),
        ("acquire-response", "a server responds to such a request"),
        ("renew-request", "a client sends a request to renew the lock"),
        ("renew-response", "a server responds to such a request"),
        ("release-request", "a client sends a request to release the lock"),
        ("release-response", "a server responds to such a request"),
        ("read-request", "a client sends a request to read the data"),
        ("read-response", "a server responds to such a request"),
        ("write-request", "a client sends a write or a charge"),
        ("write-response", "a server responds to such a request"),
    ],
};

/// Returns `true` for those events of the [`CLIENTS`] that mark a request or a response.
pub fn is_message_event(name: &str) -> bool {
    CLIENTS.events[2..].iter().any(|(event, _)| *event == name)
}

impl FaultTargets {
    /// The empty set of targets.
    pub const NOTHING: FaultTargets =
        FaultTargets { nodes: &[], all: None, roles: &[], points: &[], events: &[] };

    /// Creates the targets of a server without roles, work points or events.
    pub const fn server(nodes: &'static [NodeInfo]) -> FaultTargets {
        FaultTargets { nodes, ..FaultTargets::NOTHING }
    }

    /// Returns all roles of the group, including [`all`](Self::all).
    pub fn every_role(&self) -> impl Iterator<Item = &Role> {
        self.roles.iter().chain(&self.all)
    }

    /// Assigns the group's permanent roles to `node`. Call this first when its process starts.
    pub fn join(&self, node: &Node) {
        node.enter_role(ALL_NODES.name);
        if let Some(role) = self.all {
            node.enter_role(role.name);
        }
    }
}
