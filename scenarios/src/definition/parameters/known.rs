//! The predefined parameters: those of every scenario, and the settings of each lock family.

use std::sync::{LazyLock, Mutex, PoisonError};

use fencepost_input::bound::Bound;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{DURATION_MAX, INTEGER_MAX, Kind, MS, Span};
use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::catalogue::{self, RESTARTS, RETRIES, advice, behaviour};
use fencepost_models::client::lock::Family;

/// The definition of a predefined parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownParameter {
    /// The name in files and in `--set`.
    pub name: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// The default, in `--set` syntax.
    pub default: &'static str,
    /// A one-line description.
    pub meaning: &'static str,
    /// Further details. May be empty.
    pub detail: &'static str,
    /// The allowed range.
    pub allowed: Span,
    /// The frequency of sampling.
    pub drawn: Drawn,
    /// The first lock family that declares the parameter, or `None` if it applies to every lock.
    pub family: Option<&'static Family>,
}

impl KnownParameter {
    /// Returns `true` for a setting of a lock or its client, and `false` for one of the load or the environment.
    pub(crate) fn is_of_design(&self) -> bool {
        ["lease", "renewals", "retry_writes", "restart", "lock_at_least"].contains(&self.name)
            || COMMON.iter().all(|common| common.name != self.name)
    }

    /// Returns a note such as `redis locks only`, or `None` if the parameter applies to every lock.
    pub fn belongs_to(&self) -> Option<String> {
        let families: Vec<&str> =
            catalogue::families().filter(|family| self.is_set_by(family)).map(|family| family.name).collect();
        self.family.map(|_| format!("{} locks only", families.join(", ")))
    }

    /// Returns `true` if the parameter applies to this family.
    pub fn is_set_by(&self, family: &Family) -> bool {
        let is_this = |setting: &Setting| setting.name == self.name && catalogue::is_addressable(setting);
        self.family.is_none() || family.settings.iter().any(is_this)
    }

    /// Checks that `span` is within the allowed range.
    pub(crate) fn check(&self, span: Span) -> Result<(), String> {
        Bound { key: self.name, kind: self.kind, allowed: self.allowed }.check(span)
    }
}

/// The frequency with which a parameter's range is sampled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drawn {
    /// Once in each run; a fault may refer to it.
    OncePerRun,
    /// At each use.
    AtEachUse,
}

impl Drawn {
    /// Returns the phrase that follows "drawn".
    pub const fn in_words(self) -> &'static str {
        match self {
            Drawn::OncePerRun => "once per run",
            Drawn::AtEachUse => "at each use",
        }
    }
}

/// The built-in parameters in display order: those of every run, then those of each lock family.
pub static KNOWN: LazyLock<Vec<KnownParameter>> = LazyLock::new(|| {
    let of_families = distinct(catalogue::LOCKS.iter().map(|lock| lock.family))
        .into_iter()
        .flat_map(|family| family.settings.iter().map(move |setting| of_family(family, setting)));
    let mut known = COMMON.to_vec();
    known.extend(behaviour::SETTINGS.iter().map(of_setting));
    known.push(deployment());
    for parameter in of_families {
        // Several families can declare the same setting.
        if known.iter().all(|other| other.name != parameter.name) {
            known.push(parameter);
        }
    }
    known
});

/// The parameter that moves the selected locks and libraries to other servers.
pub(crate) const DEPLOYMENT: &str = "deployment";

/// Defines the parameter [`DEPLOYMENT`]. Its first choice is `default`, so a value above 0 selects a deployment.
fn deployment() -> KnownParameter {
    let names = catalogue::deployments().into_iter().map(|deployment| deployment.name);
    let words = Vec::from_iter(["default"].into_iter().chain(names)).leak();
    let setting = Setting::choice(DEPLOYMENT, words, "servers on which a Redis or JDBC client runs");
    of_setting(&setting.with_detail(
        "Replaces each lock or library that is modelled on those servers with `NAME@DEPLOYMENT`, a name that also \
         works by itself. A name that already selects a deployment keeps it. `default`: its own servers.",
    ))
}

/// Looks up a predefined parameter by name.
pub fn known(name: &str) -> Option<&'static KnownParameter> {
    let builtin = KNOWN.iter().find(|known| known.name == name).filter(|_| !catalogue::is_taken_over(name));
    builtin.or_else(|| all_known().into_iter().find(|known| known.name == name))
}

/// Returns the [`KNOWN`] parameters, followed by the settings of installed lock families. A parameter that one of those
/// has [taken over](catalogue::is_taken_over) is left out.
pub fn all_known() -> Vec<&'static KnownParameter> {
    // The catalogue only grows, so each setting is converted and leaked once.
    static INSTALLED: Mutex<Vec<&KnownParameter>> = Mutex::new(Vec::new());
    let mut installed = INSTALLED.lock().unwrap_or_else(PoisonError::into_inner);
    for family in catalogue::families().filter(|family| !catalogue::is_built_in(family)) {
        for setting in family.settings.iter().filter(|setting| catalogue::is_addressable(setting)) {
            if builtin().chain(installed.iter().copied()).all(|known| known.name != setting.name) {
                installed.push(Box::leak(Box::new(of_family(family, setting))));
            }
        }
    }
    builtin().chain(installed.iter().copied()).collect()
}

/// Returns the [`KNOWN`] parameters that still have their built-in meaning.
pub(crate) fn builtin() -> impl Iterator<Item = &'static KnownParameter> {
    KNOWN.iter().filter(|known| known.family.is_none() || !catalogue::is_taken_over(known.name))
}

fn of_family(family: &'static Family, setting: &Setting) -> KnownParameter {
    KnownParameter { family: Some(family), ..of_setting(setting) }
}

/// Returns a setting's own details, followed by what the table of its system says.
fn detail(setting: &Setting) -> &'static str {
    let Some(advice) = advice::on(setting) else { return setting.detail };
    let own = (!setting.detail.is_empty()).then(|| setting.detail.to_owned());
    Vec::from_iter(own.into_iter().chain(advice.sentences())).join(" ").leak()
}

fn of_setting(setting: &Setting) -> KnownParameter {
    let kind = match setting.kind {
        SettingKind::Duration => Kind::Duration,
        SettingKind::Count => Kind::Count,
        SettingKind::Choice(words) => Kind::Choice(words),
    };
    let span = |(low, high): (i64, i64)| Span { low, high };
    KnownParameter {
        name: setting.name,
        kind,
        // Leaked once per setting, for a list that lives as long as the process.
        default: span(setting.default).written(kind).leak(),
        meaning: setting.description,
        detail: detail(setting),
        allowed: span(setting.allowed),
        drawn: if setting.varies { Drawn::AtEachUse } else { Drawn::OncePerRun },
        family: None,
    }
}

const fn from(low: i64, high: i64) -> Span {
    Span { low, high }
}

/// The parameters of every run, whatever its lock.
const COMMON: &[KnownParameter] = &[
    KnownParameter {
        name: "clients",
        kind: Kind::Count,
        default: "3",
        meaning: "number of clients that compete for the lock",
        detail: "Each runs one worker on its own node: client-1, client-2, and so on.",
        allowed: from(1, 1_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "jobs",
        kind: Kind::Count,
        default: "4",
        meaning: "number of jobs that each client runs in sequence",
        detail: "In the invoice workload all clients share the same jobs, and the first to reach one runs \
            it. In the tick workload the jobs are the ticks.",
        allowed: from(1, 100_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "lease",
        kind: Kind::Duration,
        default: "10s",
        meaning: "time until a grant or renewal expires",
        detail: "The lock `none` has no lease.",
        // Redis counts its TTL in milliseconds and refuses 0.
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "renewals",
        kind: Kind::Count,
        default: "3",
        meaning: "number of renewals per lease period",
        detail: "A client that renews does so every lease / renewals. Unless this is set, Consul renews at half \
            of the lease, DynamoDB at a quarter, Kubernetes at 2/15 (2s of 15s), and a library at its own interval.",
        allowed: from(1, 1_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "work",
        kind: Kind::Duration,
        default: "500ms..4s",
        meaning: "duration of the work under the lock",
        detail: "In the invoice workload this is the processing time of the downstream service.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "retry",
        kind: Kind::Duration,
        default: "50ms..150ms",
        meaning: "delay between attempts to acquire",
        detail: "Also the delay between jobs. After unanswered requests a client backs off, to at most 32 \
            times this delay or 10 s.",
        // With no delay, a client could retry forever without time advancing.
        allowed: from(1_000, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "latency",
        kind: Kind::Duration,
        default: "100us..300us",
        meaning: "one-way network latency",
        detail: "Applies to every link. Messages on one connection stay in order.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "timeout",
        kind: Kind::Duration,
        default: "1s",
        meaning: "time that a client waits for a response",
        detail: "Applies to the lock service, the ledger and connection attempts; for downstream it is \
            timeout + the longest work. A write that times out may have been applied: see \
            `retry_writes`. A library keeps its own timeout for the lock service unless this is set.",
        allowed: from(1_000, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "fsync",
        kind: Kind::Duration,
        default: "200us..1ms",
        meaning: "fsync latency of the ledger's disk",
        detail: "The ledger acknowledges a write only after the fsync. For Redis, see redis_fsync.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "drift_ppm",
        kind: Kind::Integer,
        default: "0",
        meaning: "clock drift of each node, in parts per million",
        detail: "The actual drift of wall and monotonic clocks, not a declared bound. Each node keeps one \
            rate for the whole run, and clients do not know it. The contract allows a redis lease to \
            expire early by 500 ppm plus 1 ms; an earlier expiry is blamed on the service.",
        allowed: from(-100_000, 100_000),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "amount",
        kind: Kind::Count,
        default: "120",
        meaning: "amount that one job debits",
        detail: "",
        allowed: from(1, 1_000_000_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "balance",
        kind: Kind::Count,
        default: "100000",
        meaning: "initial account balance",
        detail: "The balance may become negative.",
        allowed: from(0, INTEGER_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "limit",
        kind: Kind::Duration,
        default: "10min",
        meaning: "time limit of a run, in simulated time",
        detail: "Remaining jobs count as unfinished, and later faults never fire. A run ends earlier if \
            it has nothing left to do. The default grows with `lease`, `work` and `jobs`, as long as jobs finish.",
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "retry_writes",
        kind: Kind::Choice(const { &[RETRIES[0].0, RETRIES[1].0, RETRIES[2].0] }),
        default: "never",
        meaning: "retry policy for an unanswered write or charge: never resend it, resend an identical \
            one, or read again and recompute it",
        detail: "A client retries only while it holds the lock. If it recomputes, both \
            writes may be applied unless the resource rejects one of them, as with fence token or version.",
        allowed: from(0, RETRIES.len() as i64 - 1),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "restart",
        kind: Kind::Choice(const { &[RESTARTS[0].0, RESTARTS[1].0, RESTARTS[2].0] }),
        default: "forget",
        meaning: "policy of a restarted client for a job whose write was in flight: forget it, ask whether \
            it is done, or redo it without checking",
        detail: "Applies after a `kill` or `power-off` with a `duration`. Redoing is a client bug: a \
            resulting double debit is blamed on the client (rule 7).",
        allowed: from(0, RESTARTS.len() as i64 - 1),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "attempts",
        kind: Kind::Count,
        default: "100",
        meaning: "number of attempts at a job before a client abandons it",
        detail: "Each attempt has its own grant; waiting for the lock does not count. The job then counts \
            as given up, and the client starts its next one.",
        allowed: from(1, 1_000_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "give_up_after",
        kind: Kind::Duration,
        default: "90s",
        meaning: "time without a response from a service before a client abandons its job",
        detail: "Measured from the first unanswered request, and reset by every response. The client then \
            starts its next job. The default grows to two leases plus one job of each waiting client.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "tick_every",
        kind: Kind::Duration,
        default: "10s",
        meaning: "interval between ticks in the tick workload",
        detail: "With `schedule=cron`, each client follows its own wall clock, which `clock_offset`, \
            `drift_ppm` and faults skew. The parameter jobs sets the number of ticks.",
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "lock_at_least",
        kind: Kind::Duration,
        default: "0s",
        meaning: "minimum time for which a tick holds its lock",
        detail: "ShedLock calls this lockAtLeastFor, and the lease lockAtMostFor. If it exceeds the clock \
            skew, a client whose clock is behind finds the lock taken. Applies to the tick workload \
            only, and must not exceed the lease.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "clock_offset",
        kind: Kind::Duration,
        default: "0s",
        meaning: "initial wall clock offset of each node",
        detail: "A negative offset puts the clock behind. Only differences between nodes matter.",
        allowed: from(-DURATION_MAX, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
];
