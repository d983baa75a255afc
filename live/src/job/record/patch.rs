//! The changes that the audit can make to a job from outside. A statement is named by its signature in lower case.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug)]
pub(crate) enum Patch {
    /// Runs each of the `starts` in a transaction, after the `opening` statements, and appends `suffixes` to some reads.
    /// A transaction that the job would not have opened lasts until the job commits one or ends.
    Transaction {
        starts: BTreeSet<String>,
        opening: Vec<String>,
        suffixes: BTreeMap<String, String>,
    },
    /// Runs `sql` on a connection of its own before the first of the `starts`, and closes that when the instance ends.
    SessionLock {
        starts: BTreeSet<String>,
        sql: String,
    },
    Constraint {
        add: Vec<String>,
        remove: String,
    },
    /// Gives the `response` to the Redis request with the fingerprint `release`, and sends that only at the end, or before the next `acquire`.
    LateRelease {
        acquire: String,
        release: String,
        response: i64,
    },
    /// Makes the endpoints ignore a call that repeats a path and a body.
    IdempotencyKey,
}
