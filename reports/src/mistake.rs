//! Words an application's mistake and its correction, for replays and reviews.

use fencepost_models::catalogue::behaviour::Mistake;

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
        _ => "Correct that use.",
    }
}
