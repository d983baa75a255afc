//! The keys of a scenario file, section by section: what the reader takes, what the reference tells, what
//! the schema for editors allows. Those of faults are in [`crate::fault`].

mod expect;
mod head;
pub mod per_lock;

use crate::syntax::bound::Bound;

pub use expect::{BLAME, CONTRACT, EXPECT_FENCE, EXPECT_LOCK, EXPECT_WORKLOAD, JUDGED, SELECTING, count};
pub use head::{
    ALSO_WITH, EXPECT, FAULTS, FENCES, FORMAT_KEY, HEAD, LOCKS, PARAMETERS, PUBLISHED, SEEDS,
    SEEDS_OF_OTHERS, STORY, TITLE, WORKLOADS,
};

/// A key of a section, and all that is known of it.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// How a file spells it.
    pub name: &'static str,
    /// What may stand there.
    pub value: Value,
    /// What it means if it is not there.
    pub absent: Absent,
    /// What it means, in one line.
    pub meaning: &'static str,
    /// A value, as one writes it there.
    pub example: &'static str,
}

impl Key {
    /// A line of a file that has it.
    pub fn line(&self) -> String {
        format!("{} = {}", self.name, self.example)
    }

    /// The value, as a file writes it, that it has if it is not there.
    pub fn default_text(&self) -> Option<&'static str> {
        match self.absent {
            Absent::Default(text) => Some(text),
            Absent::Refused | Absent::Means(_) => None,
        }
    }
}

/// What it means that a key is not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absent {
    /// That is an error.
    Refused,
    /// The same as this value, written as in a file.
    Default(&'static str),
    /// What these words say.
    Means(&'static str),
}

/// What may stand under a key.
#[derive(Clone, Copy, Debug)]
pub enum Value {
    /// This number and no other.
    Exactly(i64),
    /// A text of one line.
    Line,
    /// A text of one line or more.
    Text,
    /// One of these names, or a list of them.
    Names(Names),
    /// One of these names.
    Name(Names),
    /// A number of seeds, or a table of them with a number for some locks.
    Seeds,
    /// A number of seeds.
    SeedCount,
    /// A number, a range to draw it from, or a reference to a parameter.
    Number(Bound),
    /// `true` or `false`.
    Flag,
    /// A role or a node.
    Target,
    /// When a fault begins: a time, an event or a point.
    Moment,
    /// A count to compare with.
    Comparison,
    /// A list of names that may be empty.
    Parties,
    /// Values of parameters, as `--set` takes them; those that go together have spaces between them.
    Settings,
    /// The table of parameters.
    Parameters,
    /// The list of faults.
    Faults,
    /// A list of tables that each select rows: expectations, setups or explanations.
    Expectations,
}

/// Where names come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Names {
    /// The locks.
    Locks,
    /// The locks, and families of them.
    LocksAndFamilies,
    /// The workloads.
    Workloads,
    /// The fence modes.
    Fences,
    /// The kinds of faults.
    FaultKinds,
    /// The presets of faults.
    Presets,
    /// The causes of a pause.
    Causes,
    /// The shapes of a partition.
    Shapes,
    /// The work points.
    Points,
    /// The events.
    Events,
    /// The states of the contract.
    Contracts,
}

pub(crate) const fn key(
    name: &'static str,
    value: Value,
    absent: Absent,
    meaning: &'static str,
    example: &'static str,
) -> Key {
    Key { name, value, absent, meaning, example }
}

/// A key for a number.
pub(crate) const fn number(
    bound: Bound,
    absent: Absent,
    meaning: &'static str,
    example: &'static str,
) -> Key {
    key(bound.key, Value::Number(bound), absent, meaning, example)
}

/// The names of some keys.
pub fn names(keys: &[Key]) -> impl Iterator<Item = &'static str> + Clone {
    keys.iter().map(|key| key.name)
}
