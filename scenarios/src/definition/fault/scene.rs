//! Whom and what a fault can name: asked of the locks and workloads that run, each of which declares its own.

use fencepost_models::base::aims::{Aims, EVERYBODY, Named, NodeCount, NodeInfo, Point, Role};
use fencepost_models::catalogue::{self, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::run::IN_EVERY_RUN;
use fencepost_models::workload::WorkloadInfo;
use fencepost_sim::fault::{Share, Target};

use crate::definition::scenario::Row;
use crate::syntax::distinct::distinct;
use crate::syntax::nearest::did_you_mean;
use crate::syntax::quantity::Span;

/// A part of those who play a role, as a file names it.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// How many they are.
    pub share: Share,
    /// What stands before the name of the role.
    before: &'static str,
    /// Whether that is the name for several.
    is_plural: bool,
    /// How many that is.
    pub meaning: &'static str,
}

impl Part {
    /// This part of a role: `minority of clients`.
    pub fn of(&self, role: &Role) -> String {
        format!("{} {}", self.before, if self.is_plural { role.plural } else { role.name })
    }
}

const fn part(share: Share, before: &'static str, is_plural: bool, meaning: &'static str) -> Part {
    Part { share, before, is_plural, meaning }
}

/// All parts of a role that can be named.
pub const PARTS: &[Part] = &[
    part(Share::One, "one", false, "one of them, picked by chance"),
    part(Share::Minority, "minority of", true, "as many as can be missing while more than half are left"),
    part(Share::MinorityThird, "minority-third of", true, "the same, while more than two thirds are left"),
    part(Share::Majority, "majority of", true, "just more than half"),
    part(Share::All, "all", true, "all of them"),
];

/// What runs, as far as faults can name it.
#[derive(Clone, Debug)]
pub struct Scene {
    /// The groups of nodes.
    pub groups: Vec<&'static Aims>,
    /// How many clients there are.
    pub clients: Span,
}

/// Why a name means nobody.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nobody {
    /// What is wrong.
    pub message: String,
    /// What is said of the name itself.
    pub label: Option<String>,
    /// What there is instead.
    pub help: Option<String>,
}

impl Scene {
    /// What runs with one of these locks and one of these workloads.
    pub fn of(
        locks: impl IntoIterator<Item = &'static LockInfo>,
        workloads: impl IntoIterator<Item = &'static WorkloadInfo>,
        clients: Span,
    ) -> Scene {
        let locks = locks.into_iter().map(|lock| lock.family.aims);
        let workloads = workloads.into_iter().map(|workload| workload.aims());
        let mut groups: Vec<&'static Aims> = Vec::new();
        for group in IN_EVERY_RUN.into_iter().chain(locks).chain(workloads) {
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        Scene { groups, clients }
    }

    /// What runs in a row, with any number of clients.
    pub fn of_row(row: Row) -> Scene {
        // Whoever reads a file sees to it that the numbers of its clients exist.
        Scene::of([row.lock], [row.workload], Span::exactly(i64::MAX))
    }

    /// All that any scenario can name.
    pub fn everything() -> Scene {
        Scene::of(catalogue::locks(), WORKLOADS, Span::exactly(3))
    }

    /// The roles that a target can name.
    pub fn roles(&self) -> Vec<Role> {
        distinct(self.groups.iter().flat_map(|group| group.every_role()).copied().chain([EVERYBODY]))
    }

    /// All nodes, the numbered ones without their numbers.
    pub fn nodes(&self) -> Vec<NodeInfo> {
        distinct(self.groups.iter().flat_map(|group| group.nodes).copied())
    }

    /// The points of the code at which a fault can begin.
    pub fn points(&self) -> Vec<Point> {
        distinct(self.groups.iter().flat_map(|group| group.points).copied())
    }

    /// The events after which a fault can begin.
    pub fn events(&self) -> Vec<Named> {
        distinct(self.groups.iter().flat_map(|group| group.events).copied())
    }

    /// The group of a node, and what it is.
    pub fn node(&self, name: &str) -> Option<(&'static Aims, NodeInfo)> {
        let is_one = |node: &NodeInfo| match (node.count, number_of(node, name)) {
            (NodeCount::One, _) => node.name == name,
            (_, None) => false,
            (NodeCount::These(count), Some(number)) => number <= i64::from(count),
            (NodeCount::Clients, Some(number)) => number <= self.clients.low,
        };
        self.groups.iter().find_map(|group| Some((*group, *group.nodes.iter().find(|node| is_one(node))?)))
    }

    /// Whom a name means.
    ///
    /// # Errors
    /// Why nobody.
    pub fn target(&self, name: &str) -> Result<Target, Nobody> {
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
        Err(self.too_many(name).or_else(|| elsewhere(name)).unwrap_or_else(|| {
            let known = self.names();
            let all = known.iter().map(String::as_str).chain(parts.iter().map(|(name, _)| name.as_str()));
            let known = known.join(", ");
            Nobody {
                message: format!("unknown role or node `{name}`"),
                label: did_you_mean(name, all),
                help: Some(format!(
                    "known names: {known}; and some of a role, such as `minority of clients`"
                )),
            }
        }))
    }

    /// Every part of each role, as a file writes it.
    pub fn parts(&self) -> Vec<(String, Target)> {
        let roles = self.roles();
        let parts = roles.iter().flat_map(|role| PARTS.iter().map(move |part| (role, part)));
        let target = |role: &Role, share| Target::Some { role: role.name.to_owned(), share };
        parts.map(|(role, part)| (part.of(role), target(role, part.share))).collect()
    }

    /// All roles and nodes; of many nodes with one name the first few.
    pub fn names(&self) -> Vec<String> {
        let nodes = self.nodes().into_iter().flat_map(|node| {
            let count = match node.count {
                NodeCount::One => return vec![node.name.to_owned()],
                NodeCount::These(count) => i64::from(count),
                NodeCount::Clients => self.clients.low,
            };
            (1..=count.min(3)).map(|number| format!("{}-{number}", node.name)).collect()
        });
        distinct(self.roles().iter().map(|role| role.name.to_owned()).chain(nodes))
    }

    /// `client-7` of three.
    fn too_many(&self, name: &str) -> Option<Nobody> {
        let node = self.nodes().into_iter().find(|node| number_of(node, name).is_some())?;
        let (count, is_parameter) = match node.count {
            NodeCount::One => return None,
            NodeCount::These(count) => (i64::from(count), false),
            NodeCount::Clients => (self.clients.low, true),
        };
        let kind = node.name;
        let in_every_run = if is_parameter && !self.clients.is_single() { " in every run" } else { "" };
        Some(Nobody {
            message: format!("there is no `{name}`{in_every_run}"),
            label: Some(match count {
                1 => format!("the only {kind} is `{kind}-1`"),
                _ => format!("the {kind}s are `{kind}-1` to `{kind}-{count}`"),
            }),
            help: is_parameter.then(|| "the parameter `clients` says how many there are".to_owned()),
        })
    }
}

/// A name that only locks have which do not run here.
fn elsewhere(name: &str) -> Option<Nobody> {
    let has = |lock: &&LockInfo| {
        let scene = Scene { groups: vec![lock.family.aims], clients: Span::exactly(0) };
        let is_role = lock.family.aims.every_role().any(|role| role.name == name);
        is_role || scene.node(name).is_some() || scene.parts().iter().any(|(written, _)| written == name)
    };
    let locks: Vec<&str> = catalogue::locks().into_iter().filter(has).map(|lock| lock.name).collect();
    (!locks.is_empty()).then(|| Nobody {
        message: format!("no lock of this scenario has `{name}`"),
        label: Some(format!("only these have: {}", locks.join(", "))),
        help: None,
    })
}

/// A target, as a file writes it.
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

/// A node by its name, or several: `client-1, …`.
pub fn shown(node: &NodeInfo) -> String {
    match node.count {
        NodeCount::One => node.name.to_owned(),
        NodeCount::These(_) | NodeCount::Clients => format!("{}-1, …", node.name),
    }
}

/// The number of a numbered node, from 1.
fn number_of(node: &NodeInfo, name: &str) -> Option<i64> {
    let number = name.strip_prefix(node.name)?.strip_prefix('-')?;
    let is_plain = number.bytes().all(|byte| byte.is_ascii_digit()) && !number.starts_with('0');
    number.parse().ok().filter(|_| is_plain && node.count != NodeCount::One)
}
