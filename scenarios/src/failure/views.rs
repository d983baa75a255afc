//! Maps what each detector reports, such as a `Cause`, a `ClientBug` or a job's `Mistake`, to its catalogue entry.
//!
//! Those types were released before the catalogue, so they remain. The matches are exhaustive wherever the type
//! allows it, so that a new variant does not compile without an entry.

use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::lock::ClientMisuse;

use super::entries::{calls, expiry, held, ownership, schedule, server, unobtained, writes};
use super::{Failure, JobView};
use crate::verdict::{Cause, job};

/// Returns what happens, in full sentences. Returns `None` if only the run can say.
pub fn describe(cause: Cause) -> Option<&'static str> {
    match cause {
        Cause::Known(defect) => Some(defect.cause),
        _ => Failure::of(cause).map(|failure| failure.description),
    }
}

/// Returns the instruction for a cause, in which `item` names the state that a server lost. Returns `None` if the instruction
/// depends on the run.
pub fn cure(cause: Cause, item: &str) -> Option<String> {
    match cause {
        Cause::Known(defect) => Some(defect.correction.to_owned()),
        _ => Failure::of(cause).map(|failure| failure.fix.replace("{item}", item)),
    }
}

impl Failure {
    /// Returns the entry of a diagnosed cause. Returns `None` for a defect that its lock describes, and for a blame that names
    /// a party but no failure.
    pub fn of(cause: Cause) -> Option<&'static Failure> {
        Some(match cause {
            Cause::Blamed(Blame::ClientBug { bug, .. }) => Failure::of_bug(bug),
            Cause::Blamed(_) | Cause::Known(_) => return None,
            Cause::Mistake(mistake) => Failure::of_mistake(mistake),
            Cause::Misuse(misuse) => Failure::of_misuse(misuse),
            Cause::NotRenewed { may_outlast_lease: true } => &expiry::LONG_JOB,
            Cause::NotRenewed { may_outlast_lease: false } => &expiry::NOT_RENEWED,
            Cause::RenewalFailed => &expiry::RENEWALS_FAIL,
            Cause::NoTimer => &expiry::NO_TIMER,
            Cause::LateStop => &expiry::LATE_STOP,
            Cause::SessionEnded => &expiry::IDLE_CONNECTION,
            Cause::PooledSession => &ownership::POOLER,
            Cause::Takeover => &ownership::TAKEOVER,
            Cause::SharedOwner => &ownership::SHARED_IDENTITY,
            Cause::ReusedOwner => &ownership::REUSED_OWNER,
            Cause::RolledBack => &ownership::ROLLED_BACK,
            Cause::ClockBehind => &ownership::CLIENT_CLOCK,
            Cause::RepeatedTick { .. } => &schedule::LATE_NODE,
            Cause::UnalignedSchedule => &schedule::UNALIGNED,
            Cause::ServerClock => &server::SERVER_CLOCK,
            Cause::SessionForgotten => &server::SESSION_FORGOTTEN,
            Cause::HealthCheck => &server::HEALTH_CHECK,
            Cause::RestoredBackup => &server::RESTORED_BACKUP,
            Cause::LyingDisk => &server::LYING_DISK,
            Cause::Failover { is_synchronous: true } => &server::SYNCHRONOUS_FAILOVER,
            Cause::Failover { is_synchronous: false } => &server::FAILOVER,
            Cause::EvictedCounter => &server::EVICTED_COUNTER,
            Cause::Flushed => &server::FLUSH,
            Cause::DeletedData => &server::DELETED_DATA,
            Cause::AbandonedMigration => &server::ABANDONED_MIGRATION,
            Cause::InterruptedMigration => &server::INTERRUPTED_MIGRATION,
            Cause::Unsynced => &server::SERVER_RESTART,
            Cause::UnsyncedReplica => &server::UNSYNCED_REPLICA,
            Cause::PartlySynchronous => &server::PARTLY_SYNCHRONOUS,
            Cause::NotDurable => &server::NOT_DURABLE,
            Cause::IdleSession => &held::IDLE_SESSION,
            Cause::SilentPeer => &held::SILENT_PEER,
            Cause::OrphanRenewal => &held::ORPHAN_RENEWAL,
            Cause::NoExpiry => &held::NO_EXPIRY,
            Cause::AwaitedExpiry => &held::AWAITED_EXPIRY,
            Cause::BrokenRelease => &held::BROKEN_RELEASE,
            Cause::OtherConnection => &held::OTHER_CONNECTION,
            Cause::MissingReplica => &unobtained::MISSING_REPLICA,
            Cause::MissingLog => &unobtained::MISSING_LOG,
            Cause::FencedOut => &unobtained::FENCED_OUT,
            Cause::BlockedWaiters => &unobtained::BLOCKED_WAITERS,
            Cause::SlowStartup => &unobtained::SLOW_STARTUP,
            Cause::FullMemory => &unobtained::FULL_MEMORY,
            Cause::OpenTransaction => &unobtained::STALLED_TRANSACTION,
            Cause::ShortTimeout(_) => &unobtained::SHORT_TIMEOUT,
            Cause::Unavailable => &unobtained::UNAVAILABLE,
        })
    }

    /// Returns the entry of a bug that the checker has found in a history.
    pub fn of_bug(bug: ClientBug) -> &'static Failure {
        match bug {
            ClientBug::NoLock => &calls::NO_LOCK,
            ClientBug::AnotherLock => &calls::DIFFERENT_NAMES,
            ClientBug::ReadBeforeLock => &calls::READ_BEFORE_LOCK,
            ClientBug::ActedBeforeLock => &calls::WORK_BEFORE_GRANT,
            ClientBug::ActedAfterRelease => &calls::EARLY_RELEASE,
            ClientBug::ReleasedWithOpenWrite => &calls::RELEASE_BEFORE_COMMIT,
            ClientBug::ActedAfterGivingUp => &calls::WORK_AFTER_GIVING_UP,
            ClientBug::NoCheck
            | ClientBug::CheckedTooEarly
            | ClientBug::IgnoredCheck
            | ClientBug::WrongCheck
            | ClientBug::Overstayed => &expiry::LATE_STOP,
            ClientBug::ActedAfterLoss | ClientBug::StayedAfterLoss => &expiry::IGNORED_LOSS,
            ClientBug::OverstatedLease => &expiry::OVERSTATED_LEASE,
            ClientBug::EndedAnothersTenure => &ownership::FOREIGN_RELEASE,
            ClientBug::ExtendedAnothersTenure => &ownership::FOREIGN_RENEWAL,
            ClientBug::WrongConclusion => &ownership::ASSUMED_GRANT,
            ClientBug::Token(_) => &writes::SEPARATE_TOKEN,
            ClientBug::RetriedWithoutIdempotence => &writes::UNSAFE_RETRY,
            ClientBug::DidNotRead => &writes::BLIND_WRITE,
            ClientBug::OldRead => &writes::OLD_READ,
            ClientBug::ChargedAgain => &writes::REPEATED_CHARGE,
            ClientBug::WrongKey => &writes::WRONG_KEY,
            ClientBug::WrongRecord => &writes::WRONG_RECORD,
        }
    }

    /// Returns the entry of a mistake that a simulated application makes.
    pub fn of_mistake(mistake: Mistake) -> &'static Failure {
        match mistake {
            Mistake::ReleaseBeforeCommit => &calls::RELEASE_BEFORE_COMMIT,
            Mistake::IgnoreFailedTry => &calls::IGNORED_REFUSAL,
            Mistake::DifferentNames => &calls::DIFFERENT_NAMES,
            Mistake::ReadBeforeLock => &calls::READ_BEFORE_LOCK,
            Mistake::LockInTransaction => &calls::LOCK_IN_TRANSACTION,
            Mistake::NoDoneCheck => &calls::NO_DONE_CHECK,
            Mistake::ReleaseOnOtherConnection => &held::OTHER_CONNECTION,
            Mistake::UnbalancedReentry => &held::UNBALANCED_REENTRY,
            Mistake::SkipRelease => &held::SKIPPED_RELEASE,
            Mistake::Hang => &held::HANG,
            Mistake::StopCompeting => &unobtained::STOPS_COMPETING,
        }
    }

    fn of_misuse(misuse: ClientMisuse) -> &'static Failure {
        match misuse {
            ClientMisuse::OnlyListens => &expiry::ONLY_LISTENS,
            ClientMisuse::FinishesFirst => &expiry::IGNORED_LOSS,
            ClientMisuse::WaitsForRenewal => &expiry::WAITS_FOR_RENEWAL,
            ClientMisuse::ErrorEndsRenewal | ClientMisuse::ErrorEndsAllRenewals => &expiry::RENEWALS_END,
            ClientMisuse::WallClock => &expiry::WALL_CLOCK,
            ClientMisuse::AnotherName => &calls::DIFFERENT_NAMES,
            ClientMisuse::ReadsFirst => &calls::READ_BEFORE_LOCK,
        }
    }
}

/// A mistake that an audit has found in a job, in the words of its entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobWording {
    /// Its name in JSON.
    pub name: &'static str,
    /// A sentence that states it, with the job's own locks and data.
    pub finding: String,
    /// The instruction that removes it.
    pub fix: &'static str,
}

impl JobWording {
    /// Words a mistake.
    pub fn of(mistake: &job::Mistake) -> JobWording {
        use job::Mistake::*;
        let (failure, subjects): (&Failure, &[&String]) = match mistake {
            // No incident is diagnosed as one of these, so they have no entry.
            LockWithoutTransaction(lock) => {
                return JobWording {
                    name: "lock-without-transaction",
                    finding: format!(
                        "The job's lock ({lock}) holds nothing: it is taken outside a transaction, and so ends with its statement."
                    ),
                    fix: "Begin a transaction before the lock, on the same connection, and commit it after the last write.",
                };
            }
            LockOfNoRow(table) => {
                return JobWording {
                    name: "lock-of-no-row",
                    finding: format!(
                        "The job's FOR UPDATE on {table} matched no row, and so locked nothing."
                    ),
                    fix: "Lock a row that always exists, or take an advisory lock.",
                };
            }
            EarlyInvalidation(key) => {
                return JobWording {
                    name: "invalidation-before-commit",
                    finding: format!(
                        "The key {key} is deleted before the commit, so it is filled again with the old value."
                    ),
                    fix: "Delete the key after the commit. A reader that is already under way can still store an old value, so \
                          also give the key a short lifetime, or put the row's version in its name.",
                };
            }
            ReadBeforeLock(data) => (&calls::READ_BEFORE_LOCK, &[data]),
            ReleaseBeforeCommit(lock) => (&calls::RELEASE_BEFORE_COMMIT, &[lock]),
            WriteAfterRelease(lock) => (&calls::EARLY_RELEASE, &[lock]),
            DifferentLocks(first, second) => (&calls::DIFFERENT_NAMES, &[first, second]),
            OneSidedLock(lock) => (&calls::ONE_SIDED_LOCK, &[lock]),
            IgnoredRefusal(lock) => (&calls::IGNORED_REFUSAL, &[lock]),
            NoLock => (&calls::NO_LOCK, &[]),
            SharedLock(lock) => (&ownership::NON_ATOMIC_ACQUIRE, &[lock]),
            IgnoredRowCount => (&writes::IGNORED_ROW_COUNT, &[]),
            OtherConnection(lock) => (&writes::WRITE_ON_OTHER_CONNECTION, &[lock]),
            NoFence(lock) => (&writes::NO_FENCE, &[lock]),
            NoIdempotencyKey => (&writes::NO_IDEMPOTENCY_KEY, &[]),
        };
        let JobView { name, finding: template } =
            failure.in_job.unwrap_or(JobView { name: failure.name, finding: failure.description });
        // One pass, because a subject is the user's text and can contain braces.
        let mut subjects = subjects.iter().map(|subject| subject.as_str());
        let finding =
            template.split("{}").flat_map(|part| [part, subjects.next().unwrap_or_default()]).collect();
        JobWording { name, finding, fix: failure.fix }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_finds_the_same_entry_for_one_failure() {
        let entry = Failure::of_mistake(Mistake::ReleaseBeforeCommit);
        assert_eq!(Failure::of_bug(ClientBug::ReleasedWithOpenWrite), entry);
        assert_eq!(JobWording::of(&job::Mistake::ReleaseBeforeCommit("k".to_owned())).fix, entry.fix);
    }

    #[test]
    fn a_job_audit_keeps_its_released_names_and_the_text_of_a_lock() {
        use crate::failure::views::job::Mistake::*;
        let lock = || "{}".to_owned();
        for (mistake, name) in [
            (ReadBeforeLock(lock()), "read-before-lock"),
            (ReleaseBeforeCommit(lock()), "release-before-commit"),
            (WriteAfterRelease(lock()), "write-after-release"),
            (DifferentLocks(lock(), lock()), "different-locks"),
            (OneSidedLock(lock()), "one-sided-lock"),
            (IgnoredRefusal(lock()), "ignored-refusal"),
            (IgnoredRowCount, "ignored-row-count"),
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
