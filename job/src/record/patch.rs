//! The changes that the audit can make to a job from outside, to test a fix without editing the job's code.
//!
//! `fix` proposes a [`Patch`], and the testbed applies it: in a relay that edits the job's requests, in the
//! schema, or in the HTTP endpoints. A statement is named by its fingerprint, which is its signature in lower
//! case.

use std::collections::{BTreeMap, BTreeSet};

/// A change to the job's requests, or to the servers that receive them.
#[derive(Clone, Debug)]
pub(crate) enum Patch {
    /// Runs each of the `starts` in a transaction, after the `opening` statements, and appends `suffixes`
    /// such as `FOR UPDATE` to some reads. A transaction that the job would not have opened lasts until the
    /// job commits one or ends.
    Transaction { starts: BTreeSet<String>, opening: Vec<String>, suffixes: BTreeMap<String, String> },
    /// Runs the `opening` statements, which take a session's lock, on the job's connection before the first of the
    /// `starts`, and `closing` when the instance ends. If they end a transaction, it is begun again as the job did.
    SessionLock { starts: BTreeSet<String>, opening: Vec<String>, closing: String },
    /// Runs `sql`, which takes a lock, on a connection of its own before the first of the `starts`. The
    /// connection is closed when the instance ends.
    SideLock { starts: BTreeSet<String>, sql: String },
    /// Adds a constraint with the statements `add`. The statement `remove` drops it again before the next
    /// patch.
    Constraint { add: Vec<String>, remove: String },
    /// Delays the release of a Redis lock. The job gets the `response` to its `release` request at once, but
    /// Redis gets the request only when the instance ends, or before its next `acquire`. Both are
    /// fingerprints.
    LateRelease { acquire: String, release: String, response: i64 },
    /// Makes the endpoints ignore a call that repeats a path and a body.
    IdempotencyKey,
}
