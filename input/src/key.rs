//! The definition of a key in a scenario, design or job file. It drives the reader, the reference and the editor schema.

use crate::bound::Bound;

/// The keys that stored files may have under an older spelling, each with that spelling.
pub(crate) const ALIASES: &[(&str, &str)] = &[
    ("description", "story"),
    ("variants", "also_with"),
    ("kind", "what"),
    ("duration", "lasts"),
    ("occurrence", "passing"),
    ("bidirectional", "both_ways"),
];

/// Returns the documented spelling of a key name, which may be an alias.
pub fn canonical_name(name: &str) -> &str {
    ALIASES.iter().find(|(_, alias)| *alias == name).map_or(name, |(key, _)| key)
}

/// The definition of one key.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The documented spelling. See also [`Key::alias`].
    pub name: &'static str,
    /// The type of the value.
    pub value: Value,
    /// The behaviour when the key is omitted.
    pub absent: Absent,
    /// A one-line description.
    pub meaning: &'static str,
    /// An example value in TOML syntax.
    pub example: &'static str,
    /// Whether stored files may have it under an older spelling. Its name does not tell: points and events both have an
    /// `occurrence`.
    pub has_alias: bool,
}

impl Key {
    /// Marks a key that stored files may have under an older spelling.
    #[must_use]
    pub const fn with_alias(self) -> Key {
        Key { has_alias: true, ..self }
    }

    /// Returns the type and range of a numeric key.
    pub fn bound(&self) -> Bound {
        let Value::Number(bound) = self.value else { unreachable!("`{}` is a number", self.name) };
        bound
    }

    /// Returns the older spelling that files may use instead of the name, if there is one.
    pub fn alias(&self) -> Option<&'static str> {
        ALIASES.iter().find(|(key, _)| self.has_alias && *key == self.name).map(|(_, alias)| *alias)
    }

    /// Returns the name, followed by the alias if there is one.
    pub fn spellings(&self) -> impl Iterator<Item = &'static str> + use<> {
        std::iter::once(self.name).chain(self.alias())
    }

    /// Returns the example as a `key = value` line.
    pub fn line(&self) -> String {
        format!("{} = {}", self.name, self.example)
    }

    /// Returns the default in TOML syntax, or `None` if there is no literal default.
    pub fn default_text(&self) -> Option<&'static str> {
        match self.absent {
            Absent::Default(text) => Some(text),
            Absent::Required | Absent::Means(_) => None,
        }
    }
}

/// The behaviour when a key is omitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absent {
    /// The key is required.
    Required,
    /// The key defaults to this TOML value.
    Default(&'static str),
    /// The key is optional, and this text describes the effect of omitting it.
    Means(&'static str),
}

/// The type of a key's value.
#[derive(Clone, Copy, Debug)]
pub enum Value {
    /// Exactly this integer.
    Exactly(i64),
    /// One line of text.
    Line,
    /// One or more lines of text.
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
    /// A trigger: a time, an event or a point.
    Trigger,
    /// A count to compare with.
    Comparison,
    /// A possibly empty list of parties.
    Parties,
    /// Parameter overrides in `--set` syntax. Overrides that apply together are separated by spaces.
    Settings,
    /// The table of parameters.
    Parameters,
    /// The list of faults.
    Faults,
    /// A list of tables that each select rows: expectations, setups or explanations.
    Expectations,
}

/// A set of valid names.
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

/// Defines a key, in a form that is short enough for the tables.
pub const fn key(
    name: &'static str,
    value: Value,
    absent: Absent,
    meaning: &'static str,
    example: &'static str,
) -> Key {
    Key { name, value, absent, meaning, example, has_alias: false }
}

/// Defines a numeric key.
pub const fn number(bound: Bound, absent: Absent, meaning: &'static str, example: &'static str) -> Key {
    key(bound.key, Value::Number(bound), absent, meaning, example)
}

/// Returns the documented names of `keys`.
pub fn names(keys: &[Key]) -> impl Iterator<Item = &'static str> + Clone {
    keys.iter().map(|key| key.name)
}
