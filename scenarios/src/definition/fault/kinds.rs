//! The table of fault kinds: the name, keys, valid targets and ending of each. The submodules hold its entries.

mod clock;
mod disk;
mod network;
mod process;
mod system;

use std::mem::discriminant;
use std::sync::LazyLock;

use fencepost_input::key::{Absent, Key, Value, key};
use fencepost_sim::fault::{FaultKind as Effect, PauseCause, Shape, Target};

use super::keys::{DURATION, FAULT, LASTS_NEEDED};

pub use system::of_system;

/// A kind of fault.
#[derive(Debug)]
pub struct FaultKindInfo {
    /// The value of the `kind` key.
    pub name: &'static str,
    /// The fault, with a file key in place of each number.
    pub kind: Effect<Key>,
    /// The non-numeric keys: other nodes, flags and names.
    pub words: &'static [Key],
    /// Whether at least one kind-specific key is required.
    pub needs_one: bool,
    /// The requirement on the target.
    pub needs: Needs,
    /// A one-line description.
    pub meaning: &'static str,
    /// The effect of `duration`, or the reason why there is none.
    pub end: End,
    /// The display template. A name in braces stands for the target or the value of a key.
    pub template: &'static str,
}

/// The requirement that a target must meet for a fault to have an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Any node.
    ANode,
    /// A node that stores data on disk.
    ADisk,
    /// Several nodes that exchange messages.
    AGroup,
}

/// The way a fault ends. Each variant holds a description of the ending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// `duration` is optional. Without it the fault is permanent.
    Optional(&'static str),
    /// `duration` is required, typically because the simulation would otherwise never become idle.
    Required(&'static str),
    /// The fault ends automatically and takes no `duration`.
    Automatic(&'static str),
}

impl End {
    /// Returns the `duration` key, or `None` if the fault takes none.
    pub(crate) fn duration(self) -> Option<Key> {
        match self {
            End::Optional(_) => Some(DURATION),
            End::Required(_) => Some(LASTS_NEEDED),
            End::Automatic(_) => None,
        }
    }
}

/// Returns all fault kinds, in display order.
pub fn all() -> impl Iterator<Item = &'static FaultKindInfo> + Clone {
    [process::KINDS, clock::KINDS, network::KINDS, disk::KINDS, &system::KINDS].into_iter().flatten()
}

/// Looks up a kind by name.
pub fn named(name: &str) -> Option<&'static FaultKindInfo> {
    all().find(|kind| kind.name == name)
}

/// Returns the table entry for a fault.
pub fn of<N>(what: &Effect<N>) -> &'static FaultKindInfo {
    // Every run looks its faults up several times.
    static BARE: LazyLock<Vec<(Effect<()>, &FaultKindInfo)>> =
        LazyLock::new(|| all().map(|kind| (kind.kind.map(&mut |_| ()), kind)).collect());
    let wanted = what.map(&mut |_| ());
    let is_same = |(listed, _): &&(Effect<()>, _)| {
        // The faults of all systems share one variant, so its content must be compared too.
        discriminant(listed) == discriminant(&wanted)
            && (!matches!(listed, Effect::System { .. }) || *listed == wanted)
    };
    BARE.iter().find(is_same).map(|(_, kind)| *kind).expect("every fault kind is in the table")
}

fn is_among<N>(kinds: &[FaultKindInfo], what: &Effect<N>) -> bool {
    let name = of(what).name;
    kinds.iter().any(|kind| kind.name == name)
}

/// Returns `true` if a fault acts on the links between nodes.
pub fn is_in_network<N>(what: &Effect<N>) -> bool {
    is_among(network::KINDS, what)
}

/// Returns `true` if a fault acts on a clock.
pub fn is_of_clock<N>(what: &Effect<N>) -> bool {
    is_among(clock::KINDS, what)
}

/// Returns `true` if a fault acts on a disk.
pub(crate) fn is_of_disk<N>(what: &Effect<N>) -> bool {
    is_among(disk::KINDS, what)
}

/// Returns the condition under which a fault counts as fired, as a clause that follows "never fired".
pub(crate) fn precondition<N>(what: &Effect<N>) -> &'static str {
    match what {
        Effect::DuplicatePackets { .. } | Effect::ReorderPackets { .. } => {
            "on a node that uses datagrams while there was work to do. Connections deliver each message once and in order"
        }
        Effect::RestoreBackup => "while there was work to do. The backup is restored when the fault ends",
        _ if of_system(what).is_some() => "with something to act on while there was work to do",
        _ if is_of_disk(what) => "on a node that writes to its disk while there was work to do",
        _ => "while there was work to do",
    }
}

impl FaultKindInfo {
    /// Names the kind in a message: ``a `pause` fault``.
    pub(crate) fn with_article(&self) -> String {
        let article = if self.name.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
        format!("{article} `{}` fault", self.name)
    }

    /// Returns the numeric keys, in the order in which [`Effect::map`] visits them.
    pub fn numbers(&self) -> Vec<Key> {
        let mut keys = Vec::new();
        self.kind.map(&mut |key| keys.push(*key));
        keys
    }

    /// Returns all keys of this kind, with examples that are valid for it.
    pub fn keys(&self) -> Vec<Key> {
        let mut keys = FAULT.to_vec();
        keys.extend(self.end.duration());
        keys.extend(self.own_keys());
        // The general examples name the holder and one of its points, which do not suit every kind.
        let target = match self.needs {
            Needs::ANode if of_system(&self.kind).is_some() => "\"primary\"",
            Needs::ANode => return keys,
            Needs::ADisk => "\"ledger\"",
            Needs::AGroup => "\"all nodes\"",
        };
        for key in &mut keys {
            match key.name {
                "target" => key.example = target,
                "at" => key.example = "\"first-grant + 50ms\"",
                _ => {}
            }
        }
        keys
    }

    /// Returns the keys specific to this kind.
    pub fn own_keys(&self) -> Vec<Key> {
        let mut keys = self.words.to_vec();
        keys.extend(self.numbers());
        keys
    }
}

/// The causes of a pause, by name.
pub const CAUSES: &[(&str, PauseCause, &str)] = &[
    ("gc", PauseCause::Gc, "a stop-the-world garbage collection"),
    ("sigstop", PauseCause::Sigstop, "a SIGSTOP, as from a debugger or a frozen container"),
    ("page-fault", PauseCause::PageFault, "memory that was swapped out"),
    ("vm-steal", PauseCause::VmSteal, "the hypervisor gives the CPU to another virtual machine"),
];

/// The shapes of a partition, by name.
pub const SHAPES: &[(&str, Shape, &str)] = &[
    ("one", Shape::One, "one node is isolated from the rest"),
    ("halves", Shape::Halves, "a majority and a minority cannot reach each other"),
    ("bridge", Shape::Bridge, "two halves cannot reach each other, but one node reaches both"),
    ("ring", Shape::Ring, "each node reaches a different majority"),
];

/// Stands for a target that the file supplies.
const PLACEHOLDER: Target = Target::Role(String::new());

/// Defines a non-numeric key that has a default.
const fn word(
    name: &'static str,
    value: Value,
    default: &'static str,
    meaning: &'static str,
    example: &'static str,
) -> Key {
    key(name, value, Absent::Default(default), meaning, example)
}
