//! What a fault can aim at. Each group of nodes declares its own: the clients, the ledger, a lock family, a
//! service that a workload calls. So no list elsewhere has to know their names.

use fencepost_sim::Node;

/// An event that a fault can name, and what it means.
pub type Named = (&'static str, &'static str);

/// What a fault can name of one group of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aims {
    /// Its nodes: what a fault can name without knowing what they do.
    pub nodes: &'static [NodeInfo],
    /// The role that all of them play.
    pub all: Option<Role>,
    /// The roles that some of them play now and then.
    pub roles: &'static [Role],
    /// Work points: wherever their code could be stopped. A fault can aim at the n-th passing of one.
    pub points: &'static [Point],
    /// Events that they mark, after which a fault can begin.
    pub events: &'static [Named],
}

/// A node, or several that are numbered: `client-1`, `client-2`, …
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeInfo {
    /// Its name, without a number.
    pub name: &'static str,
    /// How many there are.
    pub count: NodeCount,
    /// What runs on it.
    pub meaning: &'static str,
    /// Whether it keeps anything on a disk.
    pub has_disk: bool,
}

/// How many nodes of one name there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeCount {
    /// One, without a number.
    One,
    /// This many, numbered from 1.
    These(u32),
    /// As many as the run has clients, numbered from 1.
    Clients,
}

/// Something that a node can be when a fault fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Role {
    /// What one of them is called.
    pub name: &'static str,
    /// What several are called.
    pub plural: &'static str,
    /// Who plays it.
    pub meaning: &'static str,
}

/// A point of the code of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    /// As faults and traces name it.
    pub name: &'static str,
    /// Where it is.
    pub meaning: &'static str,
    /// The role of whoever passes it.
    pub by: &'static str,
}

/// The point of a client's code at which the lock is its own, and it does not know yet what to do with it.
pub(crate) const AFTER_ACQUIRE: Point = Point {
    name: "after-acquire",
    meaning: "when the server has said yes, before whatever the client does next",
    by: "waiter",
};

/// The role that every node plays, whatever its group.
pub const EVERYBODY: Role = Role { name: "node", plural: "nodes", meaning: "any node: a client or a server" };

/// The role of the servers of a lock.
pub const SERVERS: Role = Role { name: "server", plural: "servers", meaning: "a server of the lock" };

/// The role of the server that takes writes, if others copy it.
pub const PRIMARY: Role =
    Role { name: "primary", plural: "primaries", meaning: "a server of the lock that takes writes" };

/// The clients of every lock.
pub const CLIENTS: Aims = Aims {
    nodes: &[NodeInfo {
        name: "client",
        count: NodeCount::Clients,
        meaning: "a client with one worker",
        has_disk: false,
    }],
    all: Some(Role { name: "client", plural: "clients", meaning: "any client" }),
    roles: &[
        Role { name: "holder", plural: "holders", meaning: "a client that believes it holds the lock" },
        Role { name: "waiter", plural: "waiters", meaning: "a client that tries to acquire the lock" },
    ],
    points: &[
        Point { name: "work", meaning: "in the critical section, after the read", by: "holder" },
        Point {
            name: "before-check",
            meaning: "after the work, before the client looks whether it still holds the lock",
            by: "holder",
        },
        Point {
            name: "before-write",
            meaning: "between that check and the sending of the write",
            by: "holder",
        },
    ],
    events: &[
        ("grant", "a client is told that it holds the lock"),
        ("release", "a client gives the lock back"),
    ],
};

impl Aims {
    /// Nothing to aim at.
    pub const NOTHING: Aims = Aims { nodes: &[], all: None, roles: &[], points: &[], events: &[] };

    /// A single server that plays no role of its own.
    pub const fn server(nodes: &'static [NodeInfo]) -> Aims {
        Aims { nodes, ..Aims::NOTHING }
    }

    /// The roles that some of its nodes play, and the one that all of them play.
    pub fn every_role(&self) -> impl Iterator<Item = &Role> {
        self.roles.iter().chain(&self.all)
    }

    /// Lets a node play the roles that all nodes of the group play: first thing when its process starts.
    pub fn join(&self, node: &Node) {
        node.enter_role(EVERYBODY.name);
        if let Some(role) = self.all {
            node.enter_role(role.name);
        }
    }
}
