//! The name, the description and the fix of each mistake that an audit can find in a job.

use crate::result::Mistake;

/// A mistake that an audit has found in a job, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobWording {
    /// Its name in JSON.
    pub name: &'static str,
    /// A sentence that states it, with the job's own locks and data.
    pub finding: String,
    /// The instruction that removes it.
    pub fix: &'static str,
}

impl JobWording {
    /// Words a mistake.
    pub fn of(mistake: &Mistake) -> JobWording {
        let (name, finding, fix) = match mistake {
            Mistake::LockWithoutTransaction(lock) => (
                "lock-without-transaction",
                format!(
                    "The job's lock ({lock}) holds nothing: it is taken outside a transaction, and so ends with its statement."
                ),
                "Begin a transaction before the lock, on the same connection, and commit it after the last write.",
            ),
            Mistake::LockOfNoRow(table) => (
                "lock-of-no-row",
                format!("The job's FOR UPDATE on {table} matched no row, and so locked nothing."),
                "Lock a row that always exists, or take an advisory lock.",
            ),
            Mistake::EarlyInvalidation(key) => (
                "invalidation-before-commit",
                format!(
                    "The key {key} is deleted before the commit, so it is filled again with the old value."
                ),
                "Delete the key after the commit. A reader that is already under way can still store an old value, so \
                 also give the key a short lifetime, or put the row's version in its name.",
            ),
            Mistake::ReadBeforeLock(data) => (
                "read-before-lock",
                format!("The job reads {data} before it takes the lock, so the value can be stale."),
                "Read the data, or check whether the job is done, only after acquiring the lock.",
            ),
            Mistake::ReleaseBeforeCommit(lock) => (
                "release-before-commit",
                format!(
                    "The job releases its lock ({lock}) before it commits, so the next holder reads old data."
                ),
                "Commit before you release the lock, and so never unlock inside a @Transactional method. If a write is in flight, wait until \
                 its outcome is known.",
            ),
            Mistake::WriteAfterRelease(lock) => (
                "write-after-release",
                format!("The job writes after it has released its lock ({lock})."),
                "Keep the lock until all work is complete, and the last write is committed.",
            ),
            Mistake::DifferentLocks(first, second) => (
                "different-locks",
                format!("The instances take different locks: {first} and {second}."),
                "Name the lock after the data, in one place, so that every writer takes the same lock in the same store.",
            ),
            Mistake::OneSidedLock(lock) => (
                "one-sided-lock",
                format!("Only one of the two takes the lock ({lock})."),
                "Make every writer of this data take the lock.",
            ),
            Mistake::IgnoredRefusal(lock) => (
                "ignored-refusal",
                format!("An instance is refused the lock ({lock}), and goes on without it."),
                "Check the result of the acquire, and wait or skip the job if the lock is taken.",
            ),
            Mistake::NoLock => (
                "no-lock",
                "No lock was seen between the job's read and its write.".to_owned(),
                "Lock the data before you read it, or make the storage reject a write that rests on an old read.",
            ),
            Mistake::SharedLock(lock) => (
                "shared-lock",
                format!("Both instances obtain the lock ({lock}) at once."),
                "Check and take the lock in one atomic step, such as SET with NX or an INSERT under a unique key.",
            ),
            Mistake::IgnoredRowCount(table) => (
                "ignored-row-count",
                format!("A write to {table} changes no row, and the job goes on as if it had."),
                "Check the row count, and roll back if it is 0.",
            ),
            Mistake::EarlySnapshot(data) => (
                "early-snapshot",
                format!(
                    "The transaction takes its snapshot before it gets the lock, so it reads {data} as it was then."
                ),
                "Run this transaction at READ COMMITTED, where each statement sees all that was committed before it.",
            ),
            Mistake::ChangeOutsideLock(data) => (
                "change-outside-lock",
                format!("The job reads {data} under a lock, but changes {data} without it."),
                "Move that change into the section that the lock covers, and commit it before the lock is released.",
            ),
            Mistake::DeleteAfterRead(key) => (
                "delete-after-read",
                format!("Deleting the key {key} also removes what has arrived since it was read."),
                "RENAME the key to a name that only this run uses, and then read and delete that one. Let a later run \
                 pick up such a key if its own run has died.",
            ),
            Mistake::OtherConnection(lock) => (
                "other-connection",
                format!(
                    "The write does not use the connection that holds the lock ({lock}), so it outlives the lock."
                ),
                "Take the lock and write in one transaction, on one connection.",
            ),
            Mistake::NoFence(lock) => (
                "no-fence",
                format!("The storage accepts a write from an instance whose lease ({lock}) has expired."),
                "Check that the lease is still yours in the same transaction or script as the write. A longer lease only makes this rarer.",
            ),
            Mistake::NoIdempotencyKey => (
                "no-idempotency-key",
                "Nothing tells the endpoint that the second call repeats the first.".to_owned(),
                "Send an Idempotency-Key that is the same in every attempt at this piece of work.",
            ),
        };
        JobWording { name, finding, fix }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_keeps_its_name_and_the_text_of_a_lock() {
        use crate::report::mistake::Mistake::*;
        let lock = || "{}".to_owned();
        for (mistake, name) in [
            (ReadBeforeLock(lock()), "read-before-lock"),
            (ReleaseBeforeCommit(lock()), "release-before-commit"),
            (WriteAfterRelease(lock()), "write-after-release"),
            (DifferentLocks(lock(), lock()), "different-locks"),
            (OneSidedLock(lock()), "one-sided-lock"),
            (IgnoredRefusal(lock()), "ignored-refusal"),
            (IgnoredRowCount(lock()), "ignored-row-count"),
            (SharedLock(lock()), "shared-lock"),
            (NoLock, "no-lock"),
            (OtherConnection(lock()), "other-connection"),
            (NoFence(lock()), "no-fence"),
            (NoIdempotencyKey, "no-idempotency-key"),
        ] {
            let wording = JobWording::of(&mistake);
            assert_eq!(wording.name, name);
            assert_eq!(wording.finding.matches("{}").count(), format!("{mistake:?}").matches("{}").count());
        }
    }
}
