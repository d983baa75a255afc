//! The table of all kinds of faults. A kind is one row of it.

mod clock;
mod disk;
mod network;
mod process;

use std::mem::discriminant;

use fencepost_sim::fault::{PauseCause, Shape, Target, What};

use super::keys::{FAULT, LASTS, LASTS_NEEDED};
use crate::definition::keys::{Key, Value};

/// A kind of fault.
#[derive(Debug)]
pub struct FaultKind {
    /// Its name, under `what`.
    pub name: &'static str,
    /// The fault itself, with the key that a file writes in the place of each number.
    pub what: What<Key>,
    /// Its keys for what is no number: other nodes, flags, names.
    pub words: &'static [Key],
    /// Whether one of its keys at least must be there.
    pub needs_one: bool,
    /// What it needs of whoever it hits.
    pub needs: Needs,
    /// What it does, in one line.
    pub meaning: &'static str,
    /// What its `lasts` means, or why it has none.
    pub end: End,
    /// How one says it; a name in braces is the target or the value of a key.
    pub said: &'static str,
}

/// What a fault needs of whoever it hits, or it would change nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Nothing: every node will do.
    ANode,
    /// Something that is kept on a disk.
    ADisk,
    /// Several who send each other messages.
    AGroup,
}

/// How a fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// When it has lasted, and never if the file does not say how long; this happens then.
    IfWanted(&'static str),
    /// When it has lasted, which the file must say, since the world would never come to rest; this happens
    /// then.
    Always(&'static str),
    /// By itself, and in this way.
    ByItself(&'static str),
}

impl End {
    /// What happens then.
    pub fn meaning(self) -> &'static str {
        match self {
            End::IfWanted(meaning) | End::Always(meaning) | End::ByItself(meaning) => meaning,
        }
    }

    /// The key `lasts`, if such a fault takes it.
    pub fn lasts(self) -> Option<Key> {
        match self {
            End::IfWanted(_) => Some(LASTS),
            End::Always(_) => Some(LASTS_NEEDED),
            End::ByItself(_) => None,
        }
    }
}

/// All kinds of faults, in the order in which they are shown.
pub fn all() -> impl Iterator<Item = &'static FaultKind> + Clone {
    [process::KINDS, clock::KINDS, network::KINDS, disk::KINDS].into_iter().flatten()
}

/// The kind of this name.
pub fn named(name: &str) -> Option<&'static FaultKind> {
    all().find(|kind| kind.name == name)
}

/// The kind of a fault.
pub fn of<N>(what: &What<N>) -> &'static FaultKind {
    let variant = |what: What<()>| discriminant(&what);
    let wanted = variant(what.map(&mut |_| ()));
    let found = all().find(|kind| variant(kind.what.map(&mut |_| ())) == wanted);
    found.expect("every kind of fault has its row: a test names them all")
}

impl FaultKind {
    /// The keys of its numbers, in the order in which [`What::map`] asks for them.
    pub fn numbers(&self) -> Vec<Key> {
        let mut keys = Vec::new();
        self.what.map(&mut |key| keys.push(*key));
        keys
    }

    /// All keys that it takes, with examples that fit it.
    pub fn keys(&self) -> Vec<Key> {
        let mut keys = FAULT.to_vec();
        keys.extend(self.end.lasts());
        keys.extend(self.own_keys());
        let target = match self.needs {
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

    /// The keys that it takes beside those of every fault.
    pub fn own_keys(&self) -> Vec<Key> {
        let mut keys = self.words.to_vec();
        keys.extend(self.numbers());
        keys
    }
}

/// The causes of a pause, by name.
pub const CAUSES: &[(&str, PauseCause, &str)] = &[
    ("gc", PauseCause::Gc, "a stop-the-world garbage collection"),
    ("sigstop", PauseCause::Sigstop, "a SIGSTOP, as from a debugger or a container that is frozen"),
    ("page-fault", PauseCause::PageFault, "memory that was swapped out"),
    ("vm-steal", PauseCause::VmSteal, "the hypervisor gives the processor to another machine"),
];

/// The shapes of a partition, by name.
pub const SHAPES: &[(&str, Shape, &str)] = &[
    ("one", Shape::One, "one of them reaches nobody"),
    ("halves", Shape::Halves, "a majority and a minority, and nothing gets from the one to the other"),
    ("bridge", Shape::Bridge, "the same, but for one that reaches both"),
    ("ring", Shape::Ring, "each reaches a majority, and no two of them reach the same one"),
];

/// Stands in the table where a file names somebody.
const SOMEBODY: Target = Target::Role(String::new());

const fn word(
    name: &'static str,
    value: Value,
    default: &'static str,
    meaning: &'static str,
    example: &'static str,
) -> Key {
    crate::definition::keys::key(
        name,
        value,
        crate::definition::keys::Absent::Default(default),
        meaning,
        example,
    )
}
