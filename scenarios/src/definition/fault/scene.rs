//! The nodes, roles, points and events that a fault can name. Each lock and workload declares its own.

use fencepost_input::distinct::distinct;
use fencepost_input::nearest::did_you_mean;
use fencepost_input::quantity::Span;
use fencepost_models::base::fault_targets::{
    ALL_NODES, CLIENTS, FaultTargets, Named, NodeCount, NodeInfo, Point, Role,
};
use fencepost_models::catalogue::roles::is_client_name;
use fencepost_models::catalogue::{self, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::run::IN_EVERY_RUN;
use fencepost_models::workload::WorkloadInfo;
use fencepost_sim::fault::{Share, Target};

use crate::definition::scenario::Row;

/// The syntax for a subset of a role.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// The size of the subset.
    pub share: Share,
    /// The words before the role name.
    prefix: &'static str,
    /// Whether the role name is plural.
    is_plural: bool,
    /// A description of the size.
    pub meaning: &'static str,
}

impl Part {
    /// Formats this subset of a role: `minority of clients`.
    pub fn of(&self, role: &Role) -> String {
        format!("{} {}", self.prefix, if self.is_plural { role.plural } else { role.name })
    }
}

const fn part(share: Share, prefix: &'static str, is_plural: bool, meaning: &'static str) -> Part {
    Part { share, prefix, is_plural, meaning }
}

/// The subsets that a target can name.
pub const PARTS: &[Part] = &[
    part(Share::One, "one", false, "one, chosen at random"),
    part(
        Share::Minority,
        "minority of",
        true,
        "the most that leaves more than half unaffected, but at least one",
    ),
    part(
        Share::MinorityThird,
        "minority-third of",
        true,
        "the most that leaves more than two thirds unaffected, but at least one",
    ),
    part(Share::Majority, "majority of", true, "the smallest majority"),
    part(Share::All, "all", true, "all of them"),
];

/// The topology against which the names in a fault are resolved.
#[derive(Clone, Debug)]
pub struct Scene {
    /// The groups of nodes.
    pub(crate) groups: Vec<&'static FaultTargets>,
    /// The number of clients.
    pub clients: Span,
}

/// The error for a target name that does not resolve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownTarget {
    /// The error message.
    pub message: String,
    /// The annotation shown under the name.
    pub label: Option<String>,
    /// The valid alternatives.
    pub help: Option<String>,
}

impl Scene {
    /// Returns the combined topology of these locks and workloads.
    pub fn of(
        locks: impl IntoIterator<Item = &'static LockInfo>,
        workloads: impl IntoIterator<Item = &'static WorkloadInfo>,
        clients: Span,
    ) -> Scene {
        let locks = locks.into_iter().map(|lock| lock.family.fault_targets);
        let workloads = workloads.into_iter().map(|workload| workload.fault_targets());
        Scene { groups: distinct(IN_EVERY_RUN.into_iter().chain(locks).chain(workloads)), clients }
    }

    /// Returns the topology of a row, with an unlimited number of clients.
    pub fn of_row(row: Row) -> Scene {
        // The parser has already validated the client numbers.
        Scene::of([row.lock], [row.workload], Span::exactly(i64::MAX))
    }

    /// Returns the combined topology of all locks and workloads.
    pub fn everything() -> Scene {
        Scene::of(catalogue::locks(), WORKLOADS, Span::exactly(3))
    }

    /// Returns the roles that a target can name.
    pub fn roles(&self) -> Vec<Role> {
        distinct(self.groups.iter().flat_map(|group| group.every_role()).copied().chain([ALL_NODES]))
    }

    /// Returns all nodes, with one entry for each numbered series.
    pub fn nodes(&self) -> Vec<NodeInfo> {
        distinct(self.groups.iter().flat_map(|group| group.nodes).copied())
    }

    /// Returns the code points that can trigger a fault.
    pub fn points(&self) -> Vec<Point> {
        distinct(self.groups.iter().flat_map(|group| group.points).copied())
    }

    /// Returns the events that can trigger a fault.
    pub fn events(&self) -> Vec<Named> {
        distinct(self.groups.iter().flat_map(|group| group.events).copied())
    }

    /// Looks up a node and its group by name.
    pub fn node(&self, name: &str) -> Option<(&'static FaultTargets, NodeInfo)> {
        let is_named = |node: &&NodeInfo| match (node.count, number_of(node, name)) {
            (NodeCount::One, _) => node.name == name,
            (_, None) => false,
            (NodeCount::Fixed(count), Some(number)) => number <= i64::from(count),
            // The number of clients can be a range, and the node must exist in every run.
            (NodeCount::Clients, Some(number)) => number <= self.clients.low,
        };
        self.groups.iter().find_map(|group| group.nodes.iter().find(is_named).map(|node| (*group, *node)))
    }

    /// Resolves a target name.
    ///
    /// # Errors
    /// Fails if the name is not a role, a node or a subset of a role.
    pub fn target(&self, name: &str) -> Result<Target, UnknownTarget> {
        if self.roles().iter().any(|role| role.name == name) {
            return Ok(Target::Role(name.to_owned()));
        }
        if self.node(name).is_some() {
            return Ok(Target::Node(name.to_owned()));
        }
        let parts = self.parts();
        if let Some((_, target)) = parts.iter().find(|(written, _)| written == name) {
            return Ok(target.clone());
        }
        if let Some(error) = self.out_of_range(name).or_else(|| in_other_locks(name)) {
            return Err(error);
        }
        let known = self.names();
        let all = known.iter().map(String::as_str).chain(parts.iter().map(|(name, _)| name.as_str()));
        let known = known.join(", ");
        Err(UnknownTarget {
            message: format!("unknown role or node `{name}`"),
            label: did_you_mean(name, all),
            help: Some(format!("known names: {known}; or a subset of a role, such as `minority of clients`")),
        })
    }

    /// Returns every subset of every role, with its spelling.
    pub fn parts(&self) -> Vec<(String, Target)> {
        let roles = self.roles();
        let parts = roles.iter().flat_map(|role| PARTS.iter().map(move |part| (role, part)));
        let target = |role: &Role, share| Target::Some { role: role.name.to_owned(), share };
        parts.map(|(role, part)| (part.of(role), target(role, part.share))).collect()
    }

    /// Returns the names of all roles and nodes, with at most three of each numbered series.
    pub fn names(&self) -> Vec<String> {
        let nodes = self.nodes().into_iter().flat_map(|node| {
            let count = match node.count {
                NodeCount::One => return vec![node.name.to_owned()],
                NodeCount::Fixed(count) => i64::from(count),
                NodeCount::Clients => self.clients.low,
            };
            (1..=count.min(3)).map(|number| format!("{}-{number}", node.name)).collect()
        });
        distinct(self.roles().iter().map(|role| role.name.to_owned()).chain(nodes))
    }

    /// Diagnoses a node number that is too high, such as `client-7` with three clients.
    fn out_of_range(&self, name: &str) -> Option<UnknownTarget> {
        let node = self.nodes().into_iter().find(|node| number_of(node, name).is_some())?;
        let (count, is_parameter) = match node.count {
            NodeCount::One => return None,
            NodeCount::Fixed(count) => (i64::from(count), false),
            NodeCount::Clients => (self.clients.low, true),
        };
        let kind = node.name;
        let in_every_run = if is_parameter && !self.clients.is_single() { " in every run" } else { "" };
        Some(UnknownTarget {
            message: format!("there is no `{name}`{in_every_run}"),
            label: Some(match count {
                1 => format!("the only {kind} is `{kind}-1`"),
                _ => format!("the {kind}s are `{kind}-1` to `{kind}-{count}`"),
            }),
            help: is_parameter.then(|| "the parameter `clients` sets their number".to_owned()),
        })
    }
}

/// Diagnoses a name that exists only with locks outside this scenario.
fn in_other_locks(name: &str) -> Option<UnknownTarget> {
    let has_target = |lock: &&LockInfo| {
        let scene = Scene { groups: vec![lock.family.fault_targets], clients: Span::exactly(0) };
        let is_role = lock.family.fault_targets.every_role().any(|role| role.name == name);
        is_role || scene.node(name).is_some() || scene.parts().iter().any(|(written, _)| written == name)
    };
    let locks: Vec<&str> = catalogue::locks().into_iter().filter(has_target).map(|lock| lock.name).collect();
    (!locks.is_empty()).then(|| UnknownTarget {
        message: format!("no lock of this scenario has `{name}`"),
        label: Some(format!("locks that have it: {}", locks.join(", "))),
        help: None,
    })
}

/// Returns `true` if a target consists of clients.
pub fn is_client(target: &Target) -> bool {
    match target {
        Target::Node(name) => is_client_name(name),
        Target::Role(role) | Target::Some { role, .. } => {
            CLIENTS.every_role().any(|client_role| client_role.name == role)
        }
    }
}

/// Formats a target in scenario file syntax.
pub fn written(target: &Target) -> String {
    let (name, share) = match target {
        Target::Node(name) | Target::Role(name) => return name.clone(),
        Target::Some { role, share } => (role, share),
    };
    let roles = Scene::everything().roles();
    let role = roles.iter().find(|role| role.name == name);
    let part = PARTS.iter().find(|part| part.share == *share);
    role.zip(part).map_or_else(|| format!("some `{name}`"), |(role, part)| part.of(role))
}

/// Formats the name of a node or of a numbered series: `client-1, …`.
pub fn shown(node: &NodeInfo) -> String {
    match node.count {
        NodeCount::One => node.name.to_owned(),
        NodeCount::Fixed(_) | NodeCount::Clients => format!("{}-1, …", node.name),
    }
}

/// Parses the 1-based number in a node name.
fn number_of(node: &NodeInfo, name: &str) -> Option<i64> {
    let number = name.strip_prefix(node.name)?.strip_prefix('-')?;
    let is_plain = number.bytes().all(|byte| byte.is_ascii_digit()) && !number.starts_with('0');
    number.parse().ok().filter(|_| is_plain && node.count != NodeCount::One)
}
