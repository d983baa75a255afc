//! Detection of malformed histories whose entries contradict each other.
//!
//! A history that no real system could produce, such as one with a completion before its invocation, is invalid
//! input, and the checker draws no conclusions from it. A repeated record, or an outcome that is resolved later, is
//! not a contradiction. One between entries that are over 2,048 operations or grants apart can be missed.

mod consistency;
mod holds;
mod invocations;
mod retention;
mod versions;

use std::fmt;

use crate::history::{F, Hold, LockId, NodeId, OpId, ResourceId, WorkerId};

pub(crate) use consistency::Consistency;

/// An inconsistency that makes a history invalid input, so that nothing can be concluded from it.
///
/// Only behaviour that no real system could produce is a contradiction. Missing records are not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The contradicted entry, or `None` if `later` is invalid by itself or lacks a required earlier entry.
    pub earlier: Option<Place>,
    /// The entry that revealed the contradiction, or `None` for the header.
    pub later: Option<Place>,
    /// The kind of inconsistency.
    pub conflict: Conflict,
}

/// A conflict and the earlier entry involved, if any.
type Found = (Conflict, Option<Place>);

/// The location of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The entry's index in the history.
    pub index: u64,
    /// The one-based line number, or `None` if the entry was not read from text.
    pub line: Option<u64>,
}

/// A kind of inconsistency between entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "fields named after their type are self-explanatory")]
pub enum Conflict {
    /// An entry is not ordered after its predecessor.
    OutOfOrder,
    /// A completion has no preceding invocation.
    NeverAsked {
        op: OpId,
        /// The outcome of the completion.
        answer: Answer,
    },
    /// An operation has two conflicting completions.
    AnsweredTwice {
        op: OpId,
        /// The earlier outcome.
        before: Answer,
        /// The later outcome.
        now: Answer,
    },
    /// Two invocations share an ID.
    AskedTwice {
        /// The duplicate ID.
        op: OpId,
    },
    /// An operation took effect before its invocation.
    EffectBeforeQuestion { op: OpId },
    /// An entry and the operation's invocation name different workers.
    OtherWorker {
        op: OpId,
        /// The worker in the invocation.
        asked: WorkerId,
        /// The worker in the later entry.
        here: WorkerId,
    },
    /// An entry and the invocation name different kinds of operation.
    OtherFunction {
        op: OpId,
        /// The kind in the invocation.
        asked: F,
        /// The kind in the later entry.
        here: F,
    },
    /// An entry and the operation's invocation name different locks.
    OtherLock {
        op: OpId,
        /// The lock in the invocation.
        asked: LockId,
        /// The lock in the later entry.
        here: LockId,
    },
    /// An entry and the operation's invocation name different resources.
    OtherResource {
        op: OpId,
        /// The resource in the invocation.
        asked: ResourceId,
        /// The resource in the later entry.
        here: ResourceId,
    },
    /// A tenure ends at a server that never had it.
    EndWithoutGrant { hold: Hold, server: NodeId },
    /// A server renews a tenure that was never granted.
    RenewalWithoutGrant { hold: Hold },
    /// A tenure is revived at a server where it had not ended.
    RevivalWithoutEnd { hold: Hold, server: NodeId },
    /// One grant belongs to two locks.
    TwoLocks {
        hold: Hold,
        /// The lock in the earlier entry.
        before: LockId,
        /// The lock in the later entry.
        now: LockId,
    },
    /// An acquire returns a token other than the one minted with its grant.
    OtherToken {
        hold: Hold,
        /// The token that the service minted.
        granted: u64,
        /// The token that the worker received.
        told: u64,
    },
    /// One version of a resource has two values.
    TwoValues { resource: ResourceId, version: u64 },
    /// A resource's version decreases without a crash recovery or a response that revealed data loss.
    VersionGoesBack {
        resource: ResourceId,
        /// The version previously reached.
        before: u64,
        /// The version now written.
        now: u64,
    },
    /// A lease has zero duration.
    NoLease,
}

/// The outcome that a completion reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The operation took effect.
    Ok {
        /// The fencing token in the response, if any.
        token: Option<u64>,
    },
    /// The operation definitely did not take effect.
    Fail,
    /// The outcome is indeterminate.
    Info,
}

impl std::error::Error for Contradiction {}

impl fmt::Display for Contradiction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (earlier, later) = (DisplayPlace(self.earlier), DisplayPlace(self.later));
        write!(out, "{later} ")?;
        match self.conflict {
            Conflict::OutOfOrder => write!(out, "follows {earlier}, but is out of order"),
            Conflict::NeverAsked { op, answer } => {
                write!(out, "completes operation {op} with {answer}, but no earlier entry invokes it")
            }
            Conflict::AnsweredTwice { op, before, now } => {
                write!(out, "completes operation {op} with {now}, but {earlier} completed it with {before}")
            }
            Conflict::AskedTwice { op } => {
                write!(out, "invokes operation {op}, but {earlier} already did: operation IDs must be unique")
            }
            Conflict::EffectBeforeQuestion { op } => {
                write!(out, "invokes operation {op}, but {earlier} already recorded its effect")
            }
            Conflict::OtherWorker { op, asked, here } => write!(
                out,
                "attributes operation {op} to worker {here}, but {earlier} says that worker {asked} invoked \
                 it"
            ),
            Conflict::OtherFunction { op, asked, here } => {
                let (asked, here) = (asked.name(), here.name());
                write!(out, "says that operation {op} is of kind `{here}`, but {earlier} says `{asked}`")
            }
            Conflict::OtherLock { op, asked, here } => {
                write!(out, "says that operation {op} is on lock {here}, but {earlier} says lock {asked}")
            }
            Conflict::OtherResource { op, asked, here } => write!(
                out,
                "says that operation {op} is on resource {here}, but {earlier} says resource {asked}"
            ),
            Conflict::EndWithoutGrant { hold, server } => {
                write!(out, "ends hold {hold} at node {server}, but no earlier entry grants it there")
            }
            Conflict::RenewalWithoutGrant { hold } => {
                write!(out, "renews hold {hold}, but no earlier entry grants it")
            }
            Conflict::RevivalWithoutEnd { hold, server } if self.earlier.is_none() => {
                write!(out, "revives hold {hold} at node {server}, but no earlier entry grants it there")
            }
            Conflict::RevivalWithoutEnd { hold, server } => write!(
                out,
                "revives hold {hold} at node {server}, but it has been active there since {earlier}"
            ),
            Conflict::TwoLocks { hold, before, now } => {
                write!(out, "says that hold {hold} is for lock {now}, but {earlier} says lock {before}")
            }
            Conflict::OtherToken { hold, granted, told } => write!(
                out,
                "says that the token of hold {hold} is {told}, but {earlier} granted it with token {granted}"
            ),
            Conflict::TwoValues { resource, version } => write!(
                out,
                "disagrees with {earlier} on the value of version {version} of resource {resource}, with no \
                 recovery in between"
            ),
            Conflict::VersionGoesBack { resource, before, now } => write!(
                out,
                "writes version {now} of resource {resource}, but {earlier} wrote version {before}, \
                 with no recovery in between"
            ),
            Conflict::NoLease => write!(out, "has a lease of 0 ns: a lease must be longer than zero"),
        }
    }
}

/// A display adapter for the location of an entry. `None` is the header.
#[derive(Clone, Copy)]
struct DisplayPlace(Option<Place>);

impl fmt::Display for DisplayPlace {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => write!(out, "the header"),
            Some(Place { index, line: None }) => write!(out, "entry {index}"),
            Some(Place { index, line: Some(line) }) => write!(out, "entry {index} (line {line})"),
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Ok { token: None } => write!(out, "ok"),
            Answer::Ok { token: Some(token) } => write!(out, "ok and token {token}"),
            Answer::Fail => write!(out, "fail"),
            Answer::Info => write!(out, "info"),
        }
    }
}
