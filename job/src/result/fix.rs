//! The cause of a race in a job, and the changes that were tried against it.
//!
//! These types are plain data: the audit fills them in, and its report card prints
//! them. If A and B both read a balance and then both write it, the [`Cycle`] is a lost update, and a [`Fix`]
//! may be to lock the row when it is read.

use fencepost_reports::storage::Storage;

use crate::result::Location;

/// A cycle of dependencies between two instances of a job. Some requests put A before B and others put B
/// before A, so no serial order explains the run.
#[derive(Clone, Debug)]
pub struct Cycle {
    /// Its standard name.
    pub anomaly: Anomaly,
    /// A sentence that describes it, with the numbers of its events in brackets.
    pub story: String,
    /// The table, column or key that the instances contend for.
    pub data: String,
    /// The system that has that data.
    pub storage: Storage,
    /// Whether the read has missed a new row, which no condition or lock on an existing one keeps out.
    pub misses_row: bool,
}

/// A kind of cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// An instance overwrites a value that the other has changed since it was read.
    LostUpdate,
    /// Both instances read the same rows, and each then changes different ones.
    WriteSkew,
    /// Both find that a row is missing, and both insert it.
    DuplicateInsert,
    /// An instance acts on a check that the other has made obsolete.
    CheckThenAct,
    /// The same race where the names of the data do not show the cycle, as when an instance fills a cache. It needs a
    /// lock, because there may be no row in which to repeat the check.
    IndirectCheckThenAct,
    /// An instance leaves out some work, because it has not seen the other's change.
    LostWork,
    /// An instance reads some data before the other's changes, and some after them.
    ReadSkew,
    /// Each waits for a lock that the other holds.
    Deadlock,
}

/// A change to a job, and the result of auditing the job with it.
#[derive(Clone, Debug, Default)]
pub struct Fix {
    /// A sentence that says what to do.
    pub change: String,
    /// The statements to add or to use instead.
    pub(crate) sql: Vec<String>,
    /// The lines of the job's code that send the statements which it changes or precedes.
    pub(crate) locations: Vec<Location>,
    /// Sentences on what the caller must then handle.
    pub(crate) consequence: String,
    /// The result.
    pub status: FixStatus,
    /// Sentences on the evidence for that result. Can be empty.
    pub evidence: String,
}

/// The result of trying a fix.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum FixStatus {
    /// The job passes, and its serial runs are unchanged.
    Works,
    /// The reported race is gone, but the job has another failure.
    Partial,
    /// The job passes, given something that the audit cannot know, such as the behaviour of the user's API.
    Conditional,
    /// Its audit had no verdict.
    Inconclusive,
    /// It was not tried.
    #[default]
    Untested,
    /// The reported race remains, or the serial runs have changed.
    Fails,
}
