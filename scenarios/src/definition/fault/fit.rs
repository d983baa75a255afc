//! Rejects a fault whose parts do not fit together, such as a disk fault on a node without a disk.
//!
//! Such a fault could have no effect, so its runs would pass without having tested anything.

use fencepost_models::base::fault_targets::{ALL_NODES, CLIENTS, FaultTargets, NodeCount, NodeInfo, Point};
use fencepost_models::catalogue;
use fencepost_models::harness::system_fault::SystemFault;
use fencepost_sim::fault::{Fault, Share, Target, Trigger};

use super::kinds::{self, Needs};
use super::scene::{Scene, written};

/// A key of a fault that conflicts with its other keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// The offending key.
    pub key: &'static str,
    /// The error message.
    pub message: String,
    /// The reason for the conflict.
    pub why: String,
    /// A suggested correction.
    pub(crate) help: Option<String>,
}

/// Checks that the parts of a fault are consistent, assuming that every name in it exists.
///
/// # Errors
/// Returns the first conflict.
pub fn fits<N>(fault: &Fault<N>, scene: &Scene) -> Result<(), Misfit> {
    let target = &fault.target;
    if let Some(to) = fault.kind.other() {
        check_link(target, to, scene)?;
    }
    if let Trigger::Point { name, .. } = &fault.trigger
        && let Some(point) = scene.points().iter().find(|point| point.name == name)
    {
        check_point(target, point, scene)?;
    }
    let kind = kinds::of(&fault.kind);
    let checked = match kind.needs {
        Needs::ANode => match kinds::of_system(&fault.kind) {
            Some(system_fault) => check_system(system_fault, target, scene),
            None => Ok(()),
        },
        Needs::ADisk => check_disk(target, scene),
        Needs::AGroup => check_group(target, scene),
    };
    checked.map_err(|(why, help)| {
        let message = format!("{} cannot target `{}`", kind.with_article(), written(target));
        Misfit { key: "target", message, why, help }
    })
}

/// Checks that two targets can exchange messages.
fn check_link(one: &Target, other: &Target, scene: &Scene) -> Result<(), Misfit> {
    let reject = |message: &str, why: String, help: Option<&str>| {
        Err(Misfit { key: "to", message: message.to_owned(), why, help: help.map(str::to_owned) })
    };
    if one == other {
        return reject(
            "`to` is the target itself",
            "expected the other end of the connection".to_owned(),
            None,
        );
    }
    // A target such as `all nodes` spans the groups, so it has some connection.
    let (Some(from), Some(to)) = (scene.group(one), scene.group(other)) else { return Ok(()) };
    let help = Some("name a client and a server, or two servers of one cluster");
    let message = "there is no such connection";
    if *from == CLIENTS && *to == CLIENTS {
        return reject(message, "clients send nothing to each other".to_owned(), help);
    }
    // A server exchanges messages only with clients, and with the other servers of its own group.
    if *from != CLIENTS && *to != CLIENTS && (from != to || node_count(from.nodes) < 2) {
        let why = format!("nothing is ever sent between `{}` and `{}`", written(one), written(other));
        return reject(message, why, help);
    }
    Ok(())
}

/// Checks that a target can reach a point. A lock may also define points in its client code.
fn check_point(target: &Target, point: &Point, scene: &Scene) -> Result<(), Misfit> {
    let has_role = |group: &FaultTargets, name: &str| group.every_role().any(|role| role.name == name);
    let passing: Vec<&FaultTargets> =
        scene.groups.iter().copied().filter(|group| has_role(group, point.role)).collect();
    let Some(first) = passing.first() else { return Ok(()) };
    let can_pass_in = |group: &FaultTargets| match target {
        Target::Node(name) => scene.node(name).is_some_and(|(own_group, _)| own_group == group),
        Target::Role(role) | Target::Some { role, .. } => {
            // Two roles of a group overlap if they are the same, or if every node of the group has one of them.
            let covers_group = |name: &str| group.all.is_some_and(|all| all.name == name);
            let overlaps = role == point.role || covers_group(role) || covers_group(point.role);
            role == ALL_NODES.name || has_role(group, role) && overlaps
        }
    };
    if passing.iter().any(|group| can_pass_in(group)) {
        return Ok(());
    }
    let is_passed_by_all = first.all.is_some_and(|all| all.name == point.role);
    let who = match first.every_role().find(|role| role.name == point.role && !is_passed_by_all) {
        Some(role) => role.description.to_owned(),
        None => first.nodes.iter().map(|node| format!("`{}`", node.name)).collect::<Vec<_>>().join(" and "),
    };
    let message = format!("`{}` never passes the point `{}`", written(target), point.name);
    Err(Misfit { key: "point", message, why: format!("only {who} does"), help: None })
}

/// The reason why a target is unsuitable, and a suggested correction.
type Reason = (String, Option<String>);

/// Checks that the scene has the system to which a fault belongs, and that the target is a part of it.
fn check_system(fault: &SystemFault, target: &Target, scene: &Scene) -> Result<(), Reason> {
    let groups = scene.groups.iter().copied().filter(|group| (fault.is_of)(group)).collect();
    let system = Scene { groups, clients: scene.clients };
    if system.groups.is_empty() {
        let mut locks = Vec::from_iter(
            catalogue::built_in_locks().filter(|lock| (fault.is_of)(lock.family.fault_targets)),
        );
        // If several families have the fault, one lock stands for each.
        if locks.iter().any(|lock| lock.family != locks[0].family) {
            locks.dedup_by_key(|lock| lock.family.name);
        }
        let names: Vec<&str> = locks.iter().map(|lock| lock.name).collect();
        return Err((
            "this system has no such fault".to_owned(),
            Some(format!("locks that have it: {}", names.join(", "))),
        ));
    }
    match fault.role {
        Some(role) if *target != Target::Role(role.name.to_owned()) => {
            Err((format!("the target must be `{}`", role.name), None))
        }
        None if system.group(target).is_none() => Err(("the target must be a lock server".to_owned(), None)),
        _ => Ok(()),
    }
}

/// Checks that at least one node of the target stores data on a disk.
fn check_disk(target: &Target, scene: &Scene) -> Result<(), Reason> {
    let nodes: Vec<NodeInfo> = match target {
        Target::Node(name) => scene.node(name).map(|(_, node)| node).into_iter().collect(),
        _ => scene.group(target).map_or_else(|| scene.nodes(), |group| group.nodes.to_vec()),
    };
    if nodes.iter().any(|node| node.has_disk) {
        return Ok(());
    }
    let with_disk: Vec<String> =
        scene.nodes().iter().filter(|node| node.has_disk).map(|node| format!("`{}`", node.name)).collect();
    Err(("stores nothing on disk".to_owned(), Some(format!("nodes with a disk: {}", with_disk.join(", ")))))
}

/// Checks that the target is several nodes that exchange messages, as a partition needs.
fn check_group(target: &Target, scene: &Scene) -> Result<(), Reason> {
    let why = match (target, scene.group(target)) {
        (Target::Some { share: Share::One, .. } | Target::Node(_) | Target::Role(_), _) => {
            "this is one node, and a partition needs several"
        }
        (_, None) => return Ok(()),
        (_, Some(group)) if *group == CLIENTS => "clients send nothing to each other",
        (_, Some(group)) if node_count(group.nodes) < 2 => "there is only one, and a partition needs several",
        _ => return Ok(()),
    };
    Err((why.to_owned(), Some("`all nodes` selects every client and server".to_owned())))
}

/// Counts nodes, only to distinguish one from several. The clients count as several, whatever their number.
fn node_count(nodes: &[NodeInfo]) -> u32 {
    let count = |node: &NodeInfo| match node.count {
        NodeCount::One => 1,
        NodeCount::Fixed(count) => count,
        NodeCount::Clients => 2,
    };
    nodes.iter().map(count).sum()
}

impl Scene {
    /// Returns `true` if the target's node or role exists.
    pub fn has(&self, target: &Target) -> bool {
        match target {
            Target::Node(name) => self.node(name).is_some(),
            Target::Role(name) | Target::Some { role: name, .. } => {
                self.roles().iter().any(|role| role.name == name)
            }
        }
    }

    /// Returns the node group of a target, or `None` if it is not confined to one.
    fn group(&self, target: &Target) -> Option<&'static FaultTargets> {
        match target {
            Target::Node(name) => self.node(name).map(|(group, _)| group),
            Target::Role(name) | Target::Some { role: name, .. } => {
                let plays = |group: &&&'static FaultTargets| group.every_role().any(|role| role.name == name);
                self.groups.iter().find(plays).copied()
            }
        }
    }
}
