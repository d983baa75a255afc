//! The known parameters: those that every scenario has, or that its locks bring along, whether its file mentions them or
//! not.

use std::sync::{LazyLock, Mutex, PoisonError};

use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::catalogue::{self, RESTARTS, RETRIES};
use fencepost_models::client::lock::Family;

use crate::syntax::bound::Bound;
use crate::syntax::quantity::{DURATION_MAX, INTEGER_MAX, Kind, Span};

/// A parameter that a scenario has whether its file mentions it or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownParameter {
    /// How files and `--set` spell it.
    pub name: &'static str,
    /// What it counts.
    pub kind: Kind,
    /// Its value if the file gives none, as one would write it there.
    pub default: &'static str,
    /// What it means, in one line.
    pub meaning: &'static str,
    /// What else one would ask; may be empty.
    pub detail: &'static str,
    /// What it may be.
    pub allowed: Span,
    /// When a value is drawn from its range.
    pub drawn: Drawn,
    /// Whose setting it is, other families may share it; every lock has it if it is nobody's.
    pub family: Option<&'static Family>,
}

impl KnownParameter {
    /// Whose it is, if not every lock has it: `redis locks only`.
    pub fn belongs_to(&self) -> Option<String> {
        let families: Vec<&str> =
            catalogue::families().filter(|family| self.is_set_by(family)).map(|family| family.name).collect();
        self.family.map(|_| format!("{} locks only", families.join(", ")))
    }

    /// Whether the locks of a family have it.
    pub(super) fn is_set_by(&self, family: &Family) -> bool {
        self.family.is_none() || family.settings.iter().any(|setting| setting.name == self.name)
    }

    /// Whether it can have this value; says why not.
    pub(crate) fn check(&self, span: Span) -> Result<(), String> {
        Bound { key: self.name, kind: self.kind, allowed: self.allowed }.check(span)
    }
}

/// When a value is drawn from a parameter's range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drawn {
    /// Once in each run; a fault may refer to it.
    OncePerRun,
    /// Anew at each use.
    AtEachUse,
}

impl Drawn {
    /// In words, after `drawn`.
    pub const fn in_words(self) -> &'static str {
        match self {
            Drawn::OncePerRun => "once per run",
            Drawn::AtEachUse => "anew at each use",
        }
    }
}

/// The built-in parameters in display order: those of every run, then those of each lock family.
pub static KNOWN: LazyLock<Vec<KnownParameter>> = LazyLock::new(|| {
    let of_families = catalogue::families()
        .filter(|family| is_builtin(family))
        .flat_map(|family| family.settings.iter().map(move |setting| of_family(family, setting)));
    let mut known = OF_EVERY_RUN.to_vec();
    for parameter in of_families {
        if known.iter().all(|other| other.name != parameter.name) {
            known.push(parameter);
        }
    }
    known
});

/// The known parameter of this name.
pub fn known(name: &str) -> Option<&'static KnownParameter> {
    let builtin = KNOWN.iter().find(|known| known.name == name);
    builtin.or_else(|| all_known().into_iter().find(|known| known.name == name))
}

/// Returns the [`KNOWN`] parameters, followed by the settings of installed lock families.
pub fn all_known() -> Vec<&'static KnownParameter> {
    // The catalogue only grows, so each setting is converted and leaked once.
    static INSTALLED: Mutex<Vec<&KnownParameter>> = Mutex::new(Vec::new());
    let mut installed = INSTALLED.lock().unwrap_or_else(PoisonError::into_inner);
    for family in catalogue::families().filter(|family| !is_builtin(family)) {
        for setting in family.settings {
            if KNOWN.iter().chain(installed.iter().copied()).all(|known| known.name != setting.name) {
                installed.push(Box::leak(Box::new(of_family(family, setting))));
            }
        }
    }
    KNOWN.iter().chain(installed.iter().copied()).collect()
}

fn is_builtin(family: &Family) -> bool {
    catalogue::LOCKS.iter().any(|lock| lock.family == family)
}

fn of_family(family: &'static Family, setting: &Setting) -> KnownParameter {
    let kind = match setting.kind {
        SettingKind::Duration => Kind::Duration,
        SettingKind::Count => Kind::Count,
        SettingKind::Choice(words) => Kind::Choice(words),
    };
    let span = |(low, high): (i64, i64)| Span { low, high };
    KnownParameter {
        name: setting.name,
        kind,
        // Once, for the list above, which lasts as long as the program.
        default: span(setting.default).written(kind).leak(),
        meaning: setting.meaning,
        detail: setting.detail,
        allowed: span(setting.allowed),
        drawn: if setting.varies { Drawn::AtEachUse } else { Drawn::OncePerRun },
        family: Some(family),
    }
}

const fn from(low: i64, high: i64) -> Span {
    Span { low, high }
}

const MS: i64 = 1_000_000;

const OF_EVERY_RUN: &[KnownParameter] = &[
    KnownParameter {
        name: "clients",
        kind: Kind::Count,
        default: "3",
        meaning: "how many clients compete for the lock",
        detail: "Each runs on a node of its own: client-1, client-2, and so on, with one worker.",
        allowed: from(1, 1_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "jobs",
        kind: Kind::Count,
        default: "4",
        meaning: "how many jobs each client does, one after the other",
        detail: "In the workload invoice all clients have the same jobs, and whoever comes first does \
                 one. In the workload tick they are the ticks.",
        allowed: from(1, 100_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "lease",
        kind: Kind::Duration,
        default: "10s",
        meaning: "how long a grant or a renewal lasts",
        detail: "The lock `none` has none.",
        // Redis counts its TTL in milliseconds and refuses 0.
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "renewals",
        kind: Kind::Count,
        default: "3",
        meaning: "how often a client that renews does so in one lease",
        detail: "A renewal is sent every lease / renewals; clients that do not renew (`fencepost list locks`) \
                 send none.",
        allowed: from(1, 1_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "work",
        kind: Kind::Duration,
        default: "500ms..4s",
        meaning: "how long the work under the lock takes",
        detail: "In the workload invoice it is how long the downstream service takes.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "retry",
        kind: Kind::Duration,
        default: "50ms..150ms",
        meaning: "how long a client waits before it tries to acquire again",
        detail: "Between two jobs it waits as long. After requests without an answer it waits longer \
                 each time, up to 32 times.",
        // Two attempts at the same instant, for ever, would be a run that never ends.
        allowed: from(1_000, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "latency",
        kind: Kind::Duration,
        default: "100us..300us",
        meaning: "how long a message travels, one way",
        detail: "Every link has it. Messages of one connection stay in order.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "timeout",
        kind: Kind::Duration,
        default: "1s",
        meaning: "how long a client waits for the answer to a request",
        detail: "For Redis and the ledger, and for each attempt to connect; for downstream it is \
                 timeout + the longest work. A write without an answer may have been done: `retry_writes` \
                 says what becomes of its job.",
        allowed: from(1_000, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "fsync",
        kind: Kind::Duration,
        default: "200us..1ms",
        meaning: "how long the ledger's disk takes to make a write durable",
        detail: "The ledger answers a write only afterwards. For the disk of Redis there is redis_fsync.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "drift_ppm",
        kind: Kind::Integer,
        default: "0",
        meaning: "by how much the clocks of each node gain, in parts per million",
        detail: "This is what the clocks do, wall and monotonic alike, not a bound that anybody \
                 promises. Each node has its own rate for the whole run. The clients trust their clocks and keep no margin. The contract lets the \
                 lease of a redis lock end earlier than its TTL by 500 ppm and 1 ms; if a faster \
                 clock ends it still earlier, the service broke its promise.",
        allowed: from(-100_000, 100_000),
        drawn: Drawn::AtEachUse,
        family: None,
    },
    KnownParameter {
        name: "amount",
        kind: Kind::Count,
        default: "120",
        meaning: "what one job debits",
        detail: "",
        allowed: from(1, 1_000_000_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "balance",
        kind: Kind::Count,
        default: "100000",
        meaning: "what the account holds at the start",
        detail: "A balance may fall below 0: nothing checks it.",
        allowed: from(0, INTEGER_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "limit",
        kind: Kind::Duration,
        default: "10min",
        meaning: "simulated time after which a run is cut off",
        detail: "Jobs that are not done by then count as unfinished. A fault that would begin later \
                 never begins. A run that has nothing left to do ends sooner.",
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "retry_writes",
        kind: Kind::Choice(&[RETRIES[0].0, RETRIES[1].0, RETRIES[2].0]),
        default: "never",
        meaning: "what a client does after a write or charge without an answer: never send it again, send an \
                  identical one, or read again and recompute it",
        detail: "It does so only while its lock lasts. To recompute is a bug of the client, for both may be carried \
                 out, unless the resource refuses the older one (fence read-write).",
        allowed: from(0, RETRIES.len() as i64 - 1),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "restart",
        kind: Kind::Choice(&[RESTARTS[0].0, RESTARTS[1].0, RESTARTS[2].0]),
        default: "forget",
        meaning: "what a restarted client does with the job whose write was in flight: forget it, ask first \
                  whether it is done, or redo it without looking",
        detail: "It matters after a `kill` or `power-off` with `lasts`. To redo is a bug of the \
                 client: if it doubles a debit, the client is blamed (rule 7).",
        allowed: from(0, RESTARTS.len() as i64 - 1),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "attempts",
        kind: Kind::Count,
        default: "100",
        meaning: "how often a client tries a job before it gives it up",
        detail: "Each try is under a grant of its own; to wait for the lock is no try. A job that is given up counts as given up; the \
                 client goes on with its next job.",
        allowed: from(1, 1_000_000),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "give_up_after",
        kind: Kind::Duration,
        default: "90s",
        meaning: "how long a client goes on with a job while a service does not answer, before it gives it up",
        detail: "It counts from the first request that was not answered, and begins anew with each \
                 answer. The client goes on with its next job.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "tick_every",
        kind: Kind::Duration,
        default: "10s",
        meaning: "how long it is from one tick to the next, in the workload tick",
        detail: "Each client goes by its own wall clock: `clock_offset` and `drift_ppm` set them apart, and \
                 so do faults. The parameter jobs says how many ticks there are.",
        allowed: from(MS, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "lock_at_least",
        kind: Kind::Duration,
        default: "0s",
        meaning: "how long the lock of a tick is held at least, however short its task is",
        detail: "ShedLock calls it lockAtLeastFor, and the lease lockAtMostFor. If it is longer than \
                 the clocks are apart, the client whose clock is late finds the lock taken. Only the workload \
                 tick has it.",
        allowed: from(0, DURATION_MAX),
        drawn: Drawn::OncePerRun,
        family: None,
    },
    KnownParameter {
        name: "clock_offset",
        kind: Kind::Duration,
        default: "0s",
        meaning: "how far off the wall clock of each node is from the start",
        detail: "Negative is late. Only differences between nodes matter: leases are measured, not \
                 compared with the time of day.",
        allowed: from(-DURATION_MAX, DURATION_MAX),
        drawn: Drawn::AtEachUse,
        family: None,
    },
];
