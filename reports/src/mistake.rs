//! Words an application's mistake and its correction, for replays and reviews.

use fencepost_checker::finding::Blame;
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_scenarios::internal;
use fencepost_scenarios::verdict::Cause;

use crate::story::remedy::blamed;

pub(crate) fn cause(mistake: Mistake) -> &'static str {
    match mistake {
        Mistake::ReleaseBeforeCommit => {
            "The application releases the lock before its transaction commits, so the next holder reads old data."
        }
        Mistake::IgnoreFailedTry => "The application proceeds although tryLock returned false.",
        Mistake::ReleaseOnOtherConnection => {
            "The unlock runs on another pooled connection, whose session does not hold the lock."
        }
        Mistake::UnbalancedReentry => {
            "The application acquires a re-entrant lock twice and releases it once, so it keeps the lock for as long \
             as the process lives."
        }
        Mistake::DifferentNames => "One client uses another lock for the same data.",
        Mistake::ReadBeforeLock => {
            "The application reads the data before it has the lock, and then writes what it read."
        }
        Mistake::LockInTransaction => {
            "The lock is taken inside an open transaction, whose snapshot and clock are older than the lock, and whose \
             commit follows the release."
        }
        Mistake::SkipRelease => "An error path leaves the job without releasing the lock.",
        Mistake::Hang => "A job never returns, while its process stays alive and keeps the lock.",
        Mistake::StopCompeting => {
            "A client never asks for the lock again after it has lost it or an acquire has failed."
        }
        Mistake::NoDoneCheck => {
            "The second client waits for the lock, and then runs the job without checking whether it is already done."
        }
        _ => "The application uses the lock wrongly.",
    }
}

pub(crate) fn correction(mistake: Mistake) -> &'static str {
    match mistake {
        Mistake::ReleaseBeforeCommit => {
            "Acquire the lock before the transaction begins and release it after the commit, outside any \
             @Transactional method."
        }
        Mistake::IgnoreFailedTry => {
            "Test the result of tryLock, and wait or skip the job if the lock is taken."
        }
        Mistake::ReleaseOnOtherConnection => "Keep one connection from the lock to the unlock.",
        Mistake::UnbalancedReentry => "Pair every acquire with a release in a finally block.",
        Mistake::DifferentNames => {
            "Derive the lock's name in one place, and give all clients the same store and prefix."
        }
        Mistake::ReadBeforeLock => {
            "Read the data, or check whether the job is done, only after acquiring the lock."
        }
        Mistake::LockInTransaction => {
            "Acquire the lock before the transaction begins, on a connection of its own, and release it after the commit."
        }
        Mistake::SkipRelease => {
            "Release the lock in a finally or defer block, even if the job was cancelled."
        }
        Mistake::Hang => {
            "Give every call in the job a timeout, and the job a deadline after which it releases the lock."
        }
        Mistake::StopCompeting => {
            "Compete in a loop that survives errors, or exit so that the process is restarted."
        }
        Mistake::NoDoneCheck => {
            "Record each finished job before releasing the lock, and check that record after acquiring it."
        }
        _ => "Correct that use.",
    }
}

/// Returns the instruction for a cause, if it does not depend on the run.
pub(crate) fn cure(cause: Cause) -> Option<String> {
    Some(match cause {
        Cause::Mistake(it) => correction(it).to_owned(),
        Cause::Blamed(Blame::ClientBug { bug, .. }) => blamed::correction(bug).to_owned(),
        _ => internal::cure(cause)?.replace("{item}", "grant"),
    })
}
