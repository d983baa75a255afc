//! Maps what each detector reports, such as a `Cause` or a `ClientBug`, to its catalogue entry.
//!
//! The matches are exhaustive, so that a new variant does not compile without an entry.

use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::lock::ClientMisuse;

use super::Failure;
use super::entries::{calls, expiry, held, ownership, schedule, unobtained, writes};
use crate::advice::remedy::Cause;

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
            Cause::Entry(failure) => failure,
            Cause::Blamed(Blame::ClientBug { bug, .. }) => Failure::of_bug(bug),
            Cause::Blamed(_) | Cause::Known(_) => return None,
            Cause::Mistake(mistake) => Failure::of_mistake(mistake),
            Cause::Misuse(misuse) => Failure::of_misuse(misuse),
            Cause::NotRenewed { may_outlast_lease: true } => &expiry::LONG_JOB,
            Cause::NotRenewed { may_outlast_lease: false } => &expiry::NOT_RENEWED,
            Cause::RepeatedTick { .. } => &schedule::LATE_NODE,
            Cause::ShortTimeout(_) => &unobtained::SHORT_TIMEOUT,
        })
    }

    /// Returns the entry of a bug that the checker has found in a history.
    pub(crate) fn of_bug(bug: ClientBug) -> &'static Failure {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_finds_the_same_entry_for_one_failure() {
        let entry = Failure::of_mistake(Mistake::ReleaseBeforeCommit);
        assert_eq!(Failure::of_bug(ClientBug::ReleasedWithOpenWrite), entry);
    }
}
