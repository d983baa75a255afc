//! Events recorded by workers: beliefs, lease checks and job progress.

#![expect(missing_docs, reason = "fields named after their type are self-explanatory")]

use serde::{Deserialize, Serialize};

use super::{Hold, JobId, LockId, WorkerId};

/// A worker's conclusion that it holds the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Belief {
    pub worker: WorkerId,
    pub lock: LockId,
    pub hold: Hold,
}

/// A worker's check of whether it still holds the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    pub worker: WorkerId,
    pub lock: LockId,
    pub hold: Hold,
    /// Whether the check allowed the worker to proceed.
    pub passed: bool,
    /// The deadline that the worker compared its clock with, in nanoseconds of true time, if recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ns: Option<u64>,
}

/// A worker's discovery that it lost the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lost {
    pub worker: WorkerId,
    pub lock: LockId,
    pub hold: Hold,
    pub reason: LossReason,
}

/// The signal from which a worker learnt that it lost the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LossReason {
    /// The service rejected a renewal because the worker is not the owner.
    NotOwner,
    /// The resource rejected the worker's fencing token.
    StaleToken,
    /// The worker's session ended.
    SessionLost,
}

/// A worker's decision to stop acting on the lock without releasing it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cease {
    pub worker: WorkerId,
    pub lock: LockId,
    pub hold: Hold,
    pub reason: CeaseReason,
}

/// The reason a worker stopped acting on a lock without releasing it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CeaseReason {
    /// A lease check found that the deadline had passed.
    DeadlinePassed,
    /// The worker learnt that it lost the lock.
    Lost,
    /// A request is indeterminate, so the worker must let the lock expire instead of releasing it.
    UnknownOutcome,
}

/// A worker's decision not to retry an unfinished job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GiveUp {
    pub worker: WorkerId,
    pub job: JobId,
    pub reason: GiveUpReason,
}

/// The reason a worker abandoned a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GiveUpReason {
    /// The worker reached its attempt limit.
    Attempts,
    /// A service did not respond before the worker timed out.
    NoAnswer,
    /// A service refused the request permanently.
    Refused,
}

/// The start of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Begin {
    pub worker: WorkerId,
    /// The job. Starting it a second time counts as a duplicate run.
    pub job: JobId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
}
