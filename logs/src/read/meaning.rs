//! Interprets the name of a column, a JSON key or a pattern's group.
//!
//! [`Meaning`] finds the field that a name stands for: `Started At` is `start`, and `ttl_ms` is `ttl` in
//! milliseconds. [`Part`] finds the names that together identify a client, such as `host`, `pid` and
//! `thread`. `columns` chooses among the results.

use crate::options::{Field, Options, Unit};

/// Other names of a field. They apply only if no column has the field's own name.
const SYNONYMS: &[(Field, &[&str])] = &[
    (Field::Type, &["status", "outcome", "result", "success", "ok"]),
    (Field::F, &["op", "operation", "action", "event"]),
    (Field::Time, &["timestamp", "ts", "datetime", "instant"]),
    (Field::Start, &["starttime", "startedat", "acquiredat"]),
    (Field::End, &["endtime", "endedat", "releasedat"]),
    (Field::Lock, &["lockname", "resource", "lockkey", "lockid"]),
    (Field::Owner, &["holder"]),
    (Field::Token, &["fence", "fencingtoken"]),
    (Field::Held, &["heldfor", "holdtime", "holdduration"]),
];

/// The field that a name suggests.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meaning {
    pub(super) field: Field,
    /// The unit in the name, as in `ttl_ms` or `Time (s)`.
    pub(super) unit: Option<Unit>,
    pub(super) is_synonym: bool,
}

impl Meaning {
    /// Interprets a name, ignoring letter case and punctuation.
    pub(super) fn of(name: &str) -> Option<Meaning> {
        let exact = |name: &str, unit| {
            let name = simplified(name);
            let own = Field::ALL.iter().find(|field| field.name() == name);
            let synonym =
                || SYNONYMS.iter().find(|(_, names)| names.contains(&&*name)).map(|(field, _)| field);
            Some(Meaning { field: *own.or_else(synonym)?, unit, is_synonym: own.is_none() })
        };
        let may_have_unit = |meaning: &Meaning| {
            matches!(meaning.field, Field::Time | Field::Start | Field::End | Field::Ttl | Field::Held)
        };
        exact(name, None).or_else(|| {
            split_unit(name).and_then(|(name, unit)| exact(name, Some(unit))).filter(may_have_unit)
        })
    }
}

/// Returns the letters and digits of a name in lower case, which is the form in which names are compared.
pub(super) fn simplified(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Splits the unit off a name such as `ttl_ms`, `ttlMillis` or `TTL (s)`.
pub(super) fn split_unit(name: &str) -> Option<(&str, Unit)> {
    let name = name.trim_end_matches([')', ']', ' ']);
    let camel_case = || name.rfind(char::is_uppercase).filter(|at| name[..*at].ends_with(char::is_lowercase));
    let (stem, unit) =
        name.rsplit_once(['_', '-', ' ', '(', '[']).or_else(|| Some(name.split_at(camel_case()?)))?;
    Some((stem, Unit::of_word(&unit.to_lowercase())?))
}

/// A part of a client's identity. A name lists the parts in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// A host or a container, within which a process ID is unique.
    Place,
    /// The ID of an operating-system process.
    Pid,
    /// A name that the application or the test gives its client.
    Client,
    /// A thread, whose hold another thread of its process may release.
    Thread,
}

impl Part {
    /// Returns `None` for a name that identifies no client.
    pub(super) fn of(name: &str) -> Option<Part> {
        Some(match &*simplified(name) {
            "host"
            | "hostname"
            | "sourcehost"
            | "machine"
            | "machinename"
            | "instance"
            | "instanceid"
            | "replica"
            | "pod"
            | "container"
            | "resourcelabelsinstanceid" => Part::Place,
            // Collectors nest these under names of their own, as in `kubernetes.pod_name`.
            name if ["podname", "containername", "containerid"]
                .iter()
                .any(|suffix| name.ends_with(suffix)) =>
            {
                Part::Place
            }
            "pid" | "processid" | "processpid" => Part::Pid,
            "process" | "client" | "worker" => Part::Client,
            "thread" | "threadname" | "threadid" | "tid" | "processthreadname" => Part::Thread,
            _ => return None,
        })
    }
}

/// Returns `true` for the level of a message, in any letter case.
pub(super) fn is_level(word: &str) -> bool {
    const LEVELS: &[&str] = &[
        "trace",
        "trc",
        "verbose",
        "vrb",
        "debug",
        "dbg",
        "dbug",
        "fine",
        "finer",
        "finest",
        "info",
        "inf",
        "information",
        "notice",
        "warn",
        "wrn",
        "warning",
        "error",
        "err",
        "severe",
        "crit",
        "critical",
        "alert",
        "fatal",
        "ftl",
    ];
    LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word)) || ["D", "I", "W", "E"].contains(&word)
}

/// Returns `true` if `--field` names this column, alone or as one of several.
pub(super) fn is_requested(name: &str, options: &Options) -> bool {
    let mut requested =
        options.fields.iter().flat_map(|(_, columns)| columns.split('+').chain([columns.as_str()]));
    requested.any(|column| !column.is_empty() && simplified(column) == simplified(name))
}

/// Returns `true` if a column of this name may hold a field.
pub(super) fn is_known(name: &str, options: &Options) -> bool {
    Meaning::of(name).is_some() || Part::of(name).is_some() || is_requested(name, options)
}
