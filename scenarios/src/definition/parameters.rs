//! The numbers of a scenario: what its file says, completed by the defaults of those that are known.

mod known;

use fencepost_models::client::lock::LockInfo;
use serde::ser::{Serialize, Serializer};

pub use known::{Drawn, KNOWN, KnownParameter, all_known, known};

use crate::syntax::quantity::{Kind, Span};

/// One parameter of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// What it counts.
    pub kind: Kind,
    /// The value as it was written: `8s..20s`.
    pub written: String,
    /// The value in its unit, from the lowest to the highest that may be drawn.
    pub span: Span,
    /// Who gave the value.
    pub origin: Origin,
}

impl Parameter {
    /// What every scenario means by it; `None` if it is the scenario's own.
    pub fn known(&self) -> Option<&'static KnownParameter> {
        known(&self.name)
    }

    /// The value as one writes it in a file: `3`, `"10s"`.
    pub fn literal(&self) -> String {
        literal(self.kind, self.span, &self.written)
    }
}

/// A value as one writes it in a file, where only plain numbers have no quotes.
pub(crate) fn literal(kind: Kind, span: Span, written: &str) -> String {
    let is_plain = span.is_single() && matches!(kind, Kind::Count | Kind::Integer);
    if is_plain { span.low.to_string() } else { format!("\"{written}\"") }
}

/// Who gave a parameter its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The scenario file.
    File,
    /// Nobody: it is the default.
    Default,
    /// Somebody, on the command line.
    Override,
}

/// All parameters of a scenario: first those of its file, in the order of the file, then the remaining known
/// ones with their defaults.
///
/// Serialised they are a map from names to values as they were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameters {
    entries: Vec<Parameter>,
    /// Settings of families of which the scenario has no lock. Somebody may still ask for one.
    of_others: Vec<Parameter>,
}

impl Parameters {
    /// Completes what a file says by the defaults.
    pub(crate) fn completed(mut entries: Vec<Parameter>, locks: &[&'static LockInfo]) -> Parameters {
        let mut of_others = Vec::new();
        for known in all_known() {
            if entries.iter().any(|entry| entry.name == known.name) {
                continue;
            }
            let concerns_it = known.family.is_none() || locks.iter().any(|lock| known.is_set_by(lock.family));
            let span = crate::syntax::quantity::parse(known.kind, known.default);
            let parameter = Parameter {
                name: known.name.to_owned(),
                kind: known.kind,
                written: known.default.to_owned(),
                span: span.expect("a default is a value of its kind"),
                origin: Origin::Default,
            };
            if concerns_it { &mut entries } else { &mut of_others }.push(parameter);
        }
        Parameters { entries, of_others }
    }

    /// The parameter of this name, known or the scenario's own.
    pub fn get(&self, name: &str) -> Option<&Parameter> {
        self.entries.iter().chain(&self.of_others).find(|parameter| parameter.name == name)
    }

    /// All of them, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Parameter> {
        self.entries.iter()
    }

    /// Their names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|parameter| parameter.name.as_str())
    }

    /// Notes which values come from the command line.
    pub(crate) fn mark_overridden(&mut self, names: &[String]) {
        for entry in &mut self.entries {
            if names.contains(&entry.name) {
                entry.origin = Origin::Override;
            }
        }
    }

    /// Whether every parameter has the same value, however it is written and in whatever order.
    pub fn same_values(&self, other: &Parameters) -> bool {
        let covers = |some: &Parameters, all: &Parameters| {
            some.iter().all(|one| all.get(&one.name).is_some_and(|it| it.span == one.span))
        };
        covers(self, other) && covers(other, self)
    }

    fn of(&self, name: &'static str) -> Span {
        self.get(name).expect("every known parameter has a value").span
    }

    /// How many clients compete for the lock.
    pub fn clients(&self) -> Span {
        self.of("clients")
    }

    /// How many jobs each client does.
    pub fn jobs(&self) -> Span {
        self.of("jobs")
    }

    /// How long a grant or a renewal lasts.
    pub fn lease(&self) -> Span {
        self.of("lease")
    }

    /// How often a client that renews does so in one lease.
    pub fn renewals(&self) -> Span {
        self.of("renewals")
    }

    /// How long the work under the lock takes; drawn for each job.
    pub fn work(&self) -> Span {
        self.of("work")
    }

    /// How long a client waits between two attempts to acquire; drawn for each attempt.
    pub fn retry(&self) -> Span {
        self.of("retry")
    }

    /// How long a message travels, one way; drawn for each message.
    pub fn latency(&self) -> Span {
        self.of("latency")
    }

    /// How long a client waits for the answer to a request.
    pub fn timeout(&self) -> Span {
        self.of("timeout")
    }

    /// How long the ledger's disk takes to make a write durable; drawn for each one.
    pub fn fsync(&self) -> Span {
        self.of("fsync")
    }

    /// By how much the clocks of a node gain, in parts per million; drawn for each node.
    pub fn drift_ppm(&self) -> Span {
        self.of("drift_ppm")
    }

    /// How far off the wall clock of a node is from the start; drawn for each node.
    pub fn clock_offset(&self) -> Span {
        self.of("clock_offset")
    }

    /// What one job debits.
    pub fn amount(&self) -> Span {
        self.of("amount")
    }

    /// What the account holds at the start.
    pub fn balance(&self) -> Span {
        self.of("balance")
    }

    /// Simulated time after which a run is cut off.
    pub fn limit(&self) -> Span {
        self.of("limit")
    }
}

impl Serialize for Parameters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter().map(|parameter| (&parameter.name, &parameter.written)))
    }
}
