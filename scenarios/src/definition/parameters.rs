//! The parameters of a scenario: the values in its file, completed with defaults.

pub mod known;

use fencepost_models::catalogue::{Library, behaviour};
use fencepost_models::client::lock::LockInfo;
use serde::ser::{Serialize, Serializer};

pub(crate) use known::{DEPLOYMENT, builtin};
pub use known::{Drawn, KNOWN, KnownParameter, all_known, known};

use fencepost_input::quantity::{Kind, Span};

/// One parameter of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// The type of the value.
    pub kind: Kind,
    /// The value as it was written: `8s..20s`.
    pub written: String,
    /// The parsed range. Durations are in nanoseconds.
    pub span: Span,
    /// The source of the value.
    pub origin: Origin,
}

impl Parameter {
    /// Creates a predefined parameter with its general default.
    pub(crate) fn default_of(known: &KnownParameter) -> Parameter {
        let span = fencepost_input::quantity::parse(known.kind, known.default);
        Parameter {
            name: known.name.to_owned(),
            kind: known.kind,
            written: known.default.to_owned(),
            span: span.expect("a default is a value of its kind"),
            origin: Origin::Default,
        }
    }

    /// Returns the definition of a predefined parameter, or `None` for a custom one.
    pub fn known(&self) -> Option<&'static KnownParameter> {
        known(&self.name)
    }

    /// Formats the value as TOML: `3`, `"10s"`.
    pub(crate) fn literal(&self) -> String {
        literal(self.kind, self.span, &self.written)
    }
}

/// Formats a value as TOML. Everything but a single integer is quoted.
pub(crate) fn literal(kind: Kind, span: Span, written: &str) -> String {
    if is_plain(kind, span) { span.low.to_string() } else { format!("\"{written}\"") }
}

/// Returns `true` for a single integer.
pub(crate) fn is_plain(kind: Kind, span: Span) -> bool {
    span.is_single() && matches!(kind, Kind::Count | Kind::Integer)
}

/// Returns a library's own defaults, all of which are durations.
pub(crate) fn library_defaults(library: &Library) -> impl Iterator<Item = (&'static str, Span)> {
    library.defaults.iter().map(|(name, range)| {
        (*name, Span { low: range.start().as_nanos() as i64, high: range.end().as_nanos() as i64 })
    })
}

/// Returns `true` if the default of a parameter is a minimum that grows with the workload.
pub(crate) fn scales(name: &str) -> bool {
    matches!(name, "limit" | "give_up_after")
}

/// Returns `true` if a lock or library replaces the general default of a parameter.
pub(crate) fn has_own_default(lock: &LockInfo, name: &str) -> bool {
    (name == "renewals" && behaviour::own_renewal_interval(lock).is_some())
        || Library::of(lock)
            .is_some_and(|library| library.defaults.iter().any(|(own_name, _)| *own_name == name))
}

/// The source of a parameter's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The scenario file.
    File,
    /// The default.
    Default,
    /// The command line.
    Override,
}

/// All parameters of a scenario: first those of its file, in the order of the file, then the remaining known
/// ones with their defaults.
///
/// Serialised they are a map from names to values as they were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameters {
    entries: Vec<Parameter>,
    /// The settings of lock families that the scenario does not list, which `--lock` can still select.
    unlisted: Vec<Parameter>,
}

impl Parameters {
    /// Returns `true` if `lock` has an idle timeout at its default. That is off or hours long, so no fault is sized for it.
    pub fn has_default_idle_timeout(&self, lock: &LockInfo) -> bool {
        let Some(setting) = lock.profile().idle_setting else { return false };
        let (_, default_high) = setting.default;
        self.get(setting.name).is_some_and(|parameter| parameter.span.high == default_high)
    }

    /// Adds the default of every parameter that `entries` omits.
    pub(crate) fn completed(mut entries: Vec<Parameter>, locks: &[&'static LockInfo]) -> Parameters {
        let mut unlisted = Vec::new();
        for known in all_known() {
            if entries.iter().any(|entry| entry.name == known.name) {
                continue;
            }
            let applies = known.family.is_none() || locks.iter().any(|lock| known.is_set_by(lock.family));
            let list = if applies { &mut entries } else { &mut unlisted };
            list.push(Parameter::default_of(known));
        }
        Parameters { entries, unlisted }
    }

    /// Returns a copy in which a library's defaults replace the general ones.
    pub(crate) fn for_library(&self, library: &'static Library) -> Parameters {
        let mut parameters = Parameters::completed(self.entries.clone(), &[&library.lock]);
        for entry in parameters.entries.iter_mut().filter(|entry| entry.origin == Origin::Default) {
            if let Some((_, span)) = library_defaults(library).find(|(name, _)| *name == entry.name) {
                (entry.span, entry.written) = (span, span.written(entry.kind));
            }
        }
        parameters
    }

    /// Returns `true` if the file or the command line sets a parameter.
    pub(crate) fn is_given(&self, name: &str) -> bool {
        self.get(name).is_some_and(|parameter| parameter.origin != Origin::Default)
    }

    /// Formats a parameter as `key=value`.
    pub fn flag(&self, name: &str) -> String {
        format!("{name}={}", self.get(name).map_or("", |parameter| &parameter.written))
    }

    /// Looks up a predefined or custom parameter.
    pub fn get(&self, name: &str) -> Option<&Parameter> {
        self.entries.iter().chain(&self.unlisted).find(|parameter| parameter.name == name)
    }

    /// Iterates over the parameters in order.
    pub fn iter(&self) -> impl Iterator<Item = &Parameter> {
        self.entries.iter()
    }

    /// Iterates over the parameter names in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|parameter| parameter.name.as_str())
    }

    /// Returns the [`names`](Self::names), then the settings of locks that the scenario does not list.
    pub(crate) fn settable_names(&self) -> impl Iterator<Item = &str> {
        self.names().chain(self.unlisted.iter().map(|parameter| parameter.name.as_str()))
    }

    /// Replaces a parameter as the command line does. One that had its default now follows the other given ones.
    pub(crate) fn override_with(&mut self, parameter: &Parameter) {
        let given = self.entries.iter().take_while(|given| given.origin != Origin::Default);
        let position = given.take_while(|entry| entry.name != parameter.name).count();
        self.entries.retain(|entry| entry.name != parameter.name);
        self.unlisted.retain(|entry| entry.name != parameter.name);
        self.entries.insert(position, Parameter { origin: Origin::Override, ..parameter.clone() });
    }

    /// Gives a predefined parameter its general default.
    pub(crate) fn reset(&mut self, name: &str) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.name == name)
            && let Some(known) = known(name)
        {
            *entry = Parameter::default_of(known);
        }
    }

    /// Returns `true` if all values are equal, ignoring notation and order.
    pub fn same_values(&self, other: &Parameters) -> bool {
        let covers = |some: &Parameters, all: &Parameters| {
            some.iter().all(|own| all.get(&own.name).is_some_and(|other| other.span == own.span))
        };
        covers(self, other) && covers(other, self)
    }

    /// Returns the range of a parameter that every scenario has.
    fn of(&self, name: &'static str) -> Span {
        self.get(name).expect("every known parameter has a value").span
    }

    /// Returns the number of clients that compete for the lock.
    pub fn clients(&self) -> Span {
        self.of("clients")
    }

    /// Returns the number of jobs per client.
    pub fn jobs(&self) -> Span {
        self.of("jobs")
    }

    /// Returns the duration of a lease.
    pub fn lease(&self) -> Span {
        self.of("lease")
    }

    /// Returns the number of renewals per lease period.
    pub fn renewals(&self) -> Span {
        self.of("renewals")
    }

    /// Returns the duration of the work under the lock, drawn for each job.
    pub fn work(&self) -> Span {
        self.of("work")
    }

    /// Returns the delay between attempts to acquire, drawn for each attempt.
    pub fn retry(&self) -> Span {
        self.of("retry")
    }

    /// Returns the one-way latency, drawn for each message.
    pub fn latency(&self) -> Span {
        self.of("latency")
    }

    /// Returns the request timeout.
    pub fn timeout(&self) -> Span {
        self.of("timeout")
    }

    /// Returns the `fsync` latency of the ledger, drawn for each call.
    pub fn fsync(&self) -> Span {
        self.of("fsync")
    }

    /// Returns the clock drift in parts per million, drawn for each node.
    pub fn drift_ppm(&self) -> Span {
        self.of("drift_ppm")
    }

    /// Returns the initial wall clock offset, drawn for each node.
    pub fn clock_offset(&self) -> Span {
        self.of("clock_offset")
    }

    /// Returns the amount that one job debits.
    pub fn amount(&self) -> Span {
        self.of("amount")
    }

    /// Returns the initial account balance.
    pub fn balance(&self) -> Span {
        self.of("balance")
    }

    /// Returns the time limit of a run, in simulated time.
    pub fn limit(&self) -> Span {
        self.of("limit")
    }
}

impl Serialize for Parameters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter().map(|parameter| (&parameter.name, &parameter.written)))
    }
}
