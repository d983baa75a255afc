//! Checks a recorded history with the most suitable algorithm and explains the verdict.

mod decide;
mod infer;

use std::io;

use thiserror::Error;

use crate::cycle::OrderingEdge;
use crate::data::{Account, Elements};
use crate::engine::{Budget, NotUnderstood};
use crate::event::{Event, Value};
use crate::formats::ReadError;
use crate::lease::{self, Grant, LeaseStart};
use crate::models::Locks;
use crate::monitor::{Monitor, Verdict as MonitorVerdict, Violation};
use crate::operation::{Contradiction, InFlight, Operation, Pairing};
use decide::Decider;
pub use infer::infer_model;

const LEASE: &str = "lease-lock";

/// Names and descriptions of the built-in models.
pub const MODELS: &[(&str, &str)] = &[
    ("register", "a single value: read, write"),
    ("cas-register", "a single value: read, write, compare-and-set"),
    ("multi-register", "atomic transactions: [[:read :x nil] [:write :y 2]]"),
    ("kv", "a key-value store of strings: get, put, append"),
    ("set", "a grow-only set: add an element, read all elements"),
    ("set-full", "a set checked per element: lost, stale, unread, duplicated"),
    ("ledger", "a balance and its debits: debit, read"),
    ("mutex", "a lock that any client can release"),
    ("owner-mutex", "a lock that only its owner can release (owner-aware)"),
    ("reentrant-mutex", "an owner-aware lock that its owner can acquire twice"),
    ("fenced-mutex", "a lock with strictly increasing fencing tokens"),
    ("reentrant-fenced", "a reentrant lock with increasing fencing tokens"),
    ("semaphore", "a lock with up to `--permits` holders"),
    ("lease-lock", "a lock that expires after its TTL, never earlier"),
];

/// Options for [`judge`].
#[derive(Clone, Debug)]
pub struct CheckOptions {
    /// A name from [`MODELS`], or `None` to infer the model from the history.
    pub model: Option<String>,
    /// The initial value of a register, or the initial balance of a ledger, which by default its first read implies.
    pub initial: Value,
    /// Number of permits of a semaphore.
    pub permits: usize,
    /// Whether each value is a `[key value]` pair.
    pub by_key: bool,
    /// TTL of leases that do not record their own, in nanoseconds.
    pub ttl_ns: Option<i64>,
    /// Whether a failed release counts as successful, unless its error is `not-held`.
    pub failed_release_ends: bool,
    /// Time and memory limits of the search.
    pub budget: Budget,
}

impl Default for CheckOptions {
    fn default() -> Self {
        CheckOptions {
            model: None,
            initial: Value::Nil,
            permits: 2,
            by_key: false,
            ttl_ns: None,
            failed_release_ends: false,
            budget: Budget::default(),
        }
    }
}

/// Further options, for [`judge_operations`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    /// The earliest start of a lease.
    pub lease_start: LeaseStart,
    /// Whether a read of `nil` observes an empty register. By default it matches any value, as in Knossos.
    pub strict_nil_reads: bool,
    /// Whether to save the time of finding a counterexample. [`Impossible::witness`] may then be empty.
    pub verdict_only: bool,
}

/// A verdict, with statistics about the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// The model name, with a suffix if failed releases counted as successful.
    pub model: String,
    /// Number of events read.
    pub events: u64,
    /// Number of operations that completed with `ok`.
    pub answered: u64,
    /// The shortest and longest TTL applied, in nanoseconds. `None` if no lease was checked.
    pub ttl_ns: Option<[i64; 2]>,
    /// The result of the check.
    pub verdict: Verdict,
}

/// The result of checking a history against a model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history satisfies the model.
    Legal,
    /// The history violates the model.
    Illegal(Box<Why>),
    /// The check was inconclusive, for the given reason.
    Unknown(String),
}

/// The evidence for a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// An operation cannot be linearized.
    Impossible(Impossible),
    /// A lock violates mutual exclusion, ownership or token order.
    Lock(Violation),
    /// The second lease was granted before the first could have ended.
    Lease([Grant; 2]),
    /// A set has lost, duplicated or unexpected elements.
    Elements(Elements),
    /// A ledger has lost, duplicated or unexpected debits, or a wrong balance.
    Account(Account),
}

/// An operation that cannot be linearized, with a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Impossible {
    /// The operation at which the search failed.
    pub operation: Operation,
    /// Possible states of the object at the point where the counterexample fails.
    pub states: Vec<String>,
    /// The counterexample: a subhistory that is not linearizable on its own. Empty for a lease.
    pub witness: Vec<Operation>,
    /// The longest partial linearization found, as indices into `witness`.
    pub order: Vec<usize>,
    /// Whether the counterexample cannot be shrunk further.
    pub is_minimal: bool,
    /// A cycle of ordering constraints that explains the violation. Empty if none was found.
    pub circle: Vec<OrderingEdge>,
}

/// An input error that prevents a verdict.
#[derive(Debug, Error)]
pub enum BadHistory {
    /// The history cannot be read or parsed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The sequence of events is malformed.
    #[error("{0}")]
    Contradiction(#[from] Contradiction),
    /// The model does not support an operation.
    #[error(transparent)]
    NotUnderstood(#[from] NotUnderstood),
    /// Any other problem with the history or the options.
    #[error("{0}")]
    Other(String),
}

impl BadHistory {
    fn initial(object: &str, expected: &str, found: &Value) -> Self {
        BadHistory::Other(format!(
            "the initial value of {object} (--initial) must be {expected}, not {found}"
        ))
    }
}

/// Checks the history that `open` yields.
///
/// `open` is called once per pass, up to three times: to infer the model, to run the lock monitor, and to run
/// the full check if the monitor does not apply or is undecided.
///
/// # Errors
/// Returns [`BadHistory`] if the history or the options are invalid.
pub fn judge<I: Iterator<Item = Result<Event, ReadError>>>(
    mut open: impl FnMut() -> io::Result<I>,
    options: &CheckOptions,
) -> Result<Judgement, BadHistory> {
    let mut read = || {
        let events =
            open().map_err(|error| BadHistory::Other(format!("cannot read the history: {error}")))?;
        Ok::<_, BadHistory>(events.map(|event| event.map(|event| options.normalize(event))))
    };
    let model = match &options.model {
        Some(model) => model.clone(),
        None => infer_model(&mut read()?)?.to_owned(),
    };
    if options.permits == 0 {
        return Err(BadHistory::Other("a semaphore needs at least one permit (--permits)".to_owned()));
    }
    if let Some(rules) = lock_model(&model, options.permits).filter(|rules| Monitor::knows(*rules)) {
        let mut monitor = Monitor::new(rules);
        for event in read()? {
            monitor.push(&event?)?;
        }
        if let Some(judgement) = Judgement::of_monitor(monitor, &model, options) {
            return Ok(judgement);
        }
    }
    let (mut pairing, mut events) = (Pairing::default(), 0);
    for event in read()? {
        pairing.push(event?)?;
        events += 1;
    }
    judge_operations(&pairing.finish(), events, &model, options, Settings::default())
}

/// Checks `operations`, which were paired from a history of `events` [normalized](CheckOptions::normalize) events.
///
/// # Errors
/// Returns [`BadHistory`] if the operations or the options are invalid for `model`.
pub fn judge_operations(
    operations: &[Operation],
    events: u64,
    model: &str,
    options: &CheckOptions,
    settings: Settings,
) -> Result<Judgement, BadHistory> {
    if model == LEASE {
        let findings = lease::examine_all(operations, options.ttl_ns, settings.lease_start, options.budget);
        return Ok(Judgement::of_leases(findings.map_err(BadHistory::Other)?, events, options));
    }
    let verdict = Decider { options, settings, operations }.decide(model)?;
    let answered = operations.iter().filter(|operation| operation.outcome.is_some()).count() as u64;
    Ok(Judgement { model: options.label(model), events, answered, ttl_ns: None, verdict }.reject_vacuous())
}

/// Checks [normalized](CheckOptions::normalize) events as `lease-lock`, like [`judge_operations`], but stores neither
/// events nor operations. It keeps about 200 bytes for each operation, within the memory budget.
///
/// `open` must yield the same events on each call. It is called once, and up to twice more to describe a violation.
///
/// # Errors
/// Returns [`BadHistory`] if the events or the options are invalid.
pub fn judge_leases<I: Iterator<Item = Event>>(
    mut open: impl FnMut() -> I,
    options: &CheckOptions,
    settings: Settings,
) -> Result<Judgement, BadHistory> {
    let mut events = 0;
    let findings = lease::examine::<Contradiction>(
        &mut |visit| {
            let mut in_flight = InFlight::default();
            for event in open() {
                in_flight
                    .push(event)?
                    .into_iter()
                    .for_each(|operation| visit(operation.invoked.index, &operation));
            }
            events = in_flight.events();
            in_flight.finish().iter().for_each(|operation| visit(operation.invoked.index, operation));
            Ok(())
        },
        options.ttl_ns,
        settings.lease_start,
        options.budget,
    );
    Ok(Judgement::of_leases(findings?.map_err(BadHistory::Other)?, events, options))
}

impl Judgement {
    /// Concludes a monitor's pass over a history. Returns `None` if the history needs a search.
    pub fn of_monitor(monitor: Monitor, model: &str, options: &CheckOptions) -> Option<Self> {
        let (events, answered) = (monitor.events(), monitor.answered());
        let verdict = match monitor.finish() {
            MonitorVerdict::Undecided(_) => return None,
            MonitorVerdict::Illegal(violation) => Verdict::Illegal(Box::new(Why::Lock(violation))),
            MonitorVerdict::Linearizable => Verdict::Legal,
        };
        Some(
            Judgement { model: options.label(model), events, answered, ttl_ns: None, verdict }
                .reject_vacuous(),
        )
    }

    fn of_leases(findings: lease::Findings, events: u64, options: &CheckOptions) -> Self {
        let (answered, ttl_ns) = (findings.summary.answered, findings.summary.lengths_ns);
        Judgement { model: options.label(LEASE), events, answered, ttl_ns, verdict: findings.verdict() }
            .reject_vacuous()
    }

    /// Downgrades a pass to unknown if no operation succeeded, because such a history proves nothing.
    fn reject_vacuous(self) -> Self {
        if self.answered > 0 || matches!(self.verdict, Verdict::Illegal(_)) {
            return self;
        }
        let why = if self.events == 0 { "the history is empty" } else { "no operation succeeded" };
        Judgement { verdict: Verdict::Unknown(format!("vacuous: {why}")), ..self }
    }
}

/// Returns the rules of a lock model without expiry, or `None` for any other name.
pub fn lock_model(model: &str, permits: usize) -> Option<Locks> {
    Some(match model {
        "mutex" => Locks::MUTEX,
        "owner-mutex" | "owner-aware" => Locks::OWNER,
        "reentrant-mutex" => Locks::REENTRANT,
        "fenced-mutex" => Locks::FENCED,
        "reentrant-fenced" => Locks::REENTRANT_FENCED,
        "semaphore" => Locks::semaphore(permits),
        _ => return None,
    })
}
