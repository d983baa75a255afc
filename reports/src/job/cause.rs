//! Names the anomaly and the mistake of a failed run, and gives the advice that follows from them.

use fencepost_scenarios::internal::job::{Anomaly, Cycle, Finding, Harm, Mistake};
use fencepost_scenarios::storage::Storage;

use crate::audit::one_line;

/// Returns the name of an anomaly in JSON, and in a sentence.
pub(super) fn anomaly_names(anomaly: Anomaly) -> [&'static str; 2] {
    match anomaly {
        Anomaly::LostUpdate => ["lost-update", "a lost update"],
        Anomaly::WriteSkew => ["write-skew", "write skew"],
        Anomaly::DuplicateInsert => ["duplicate-insert", "a duplicate insert after a check"],
        Anomaly::CheckThenAct => ["check-then-act", "a check-then-act race"],
        Anomaly::ReadSkew => ["read-skew", "read skew"],
        Anomaly::Deadlock => ["deadlock", "a deadlock"],
    }
}

/// Returns the sentences on the cycle and the mistake. They can be empty.
pub(super) fn cause(finding: &Finding) -> String {
    let cycle = finding.cycle.iter().map(|Cycle { anomaly, story, .. }| {
        let [_, name] = anomaly_names(*anomaly);
        format!("This is {name}: {story}")
    });
    one_line(
        &Vec::from_iter(cycle.chain(finding.mistake.iter().map(mistake).map(|[cause, _]| cause))).join(" "),
    )
}

/// Returns what to change, as far as the requests show that.
pub(super) fn advice(finding: &Finding) -> Option<String> {
    match (&finding.mistake, &finding.cycle) {
        (_, Some(Cycle { anomaly: Anomaly::DuplicateInsert, data, .. })) if finding.harm == Harm::Error => {
            Some(one_line(&format!(
                "The server has refused the second row of {data}, so the data is safe. Catch that error, and run the check again."
            )))
        }
        _ if finding.harm == Harm::Stuck => Some(
            "Give the lock its lifetime in the request that takes it, and only if that succeeds.".to_owned(),
        ),
        (None | Some(Mistake::NoLock | Mistake::NoFence(_)), Some(cycle)) => {
            Some(one_line(&advice_on_cycle(cycle)))
        }
        (named, _) => named.as_ref().map(mistake).map(|[_, change]| change),
    }
}

fn advice_on_cycle(Cycle { anomaly, data, storage, .. }: &Cycle) -> String {
    match (anomaly, storage) {
        (Anomaly::Deadlock, _) => {
            "Lock the rows in the same order in every transaction, such as that of their IDs, and retry a transaction that the server aborts.".to_owned()
        }
        (Anomaly::LostUpdate, Storage::Redis) => format!("Read and change the key {data} in one step: a command such as INCRBY, a Lua script, or WATCH with MULTI."),
        (_, Storage::Redis) => format!(
            "Check and change the key {data} in one step, such as SET with NX, LMOVE or a Lua script, and do the work only if that step succeeds."
        ),
        (Anomaly::LostUpdate, _) => format!("Compute {data} in the UPDATE itself, or read it with FOR UPDATE in the transaction that writes it."),
        (Anomaly::CheckThenAct, _) => format!("Change {data} first, in an UPDATE whose WHERE clause repeats the check, and do the work only if that matches a row. \
             A crash in between loses the work, unless both are in one transaction."),
        (Anomaly::DuplicateInsert, _) => format!("Let a unique constraint on {data} refuse the second row, and run the check again after that error."),
        (Anomaly::WriteSkew | Anomaly::ReadSkew, _) => format!("Read {data} and make the writes in one SERIALIZABLE transaction, and retry it if it fails."),
    }
}

/// Returns the name of a mistake in JSON.
pub(super) fn mistake_name(mistake: &Mistake) -> &'static str {
    match mistake {
        Mistake::ReadBeforeLock(_) => "read-before-lock",
        Mistake::ReleaseBeforeCommit(_) => "release-before-commit",
        Mistake::WriteAfterRelease(_) => "write-after-release",
        Mistake::DifferentLocks(..) => "different-locks",
        Mistake::OneSidedLock(_) => "one-sided-lock",
        Mistake::IgnoredRefusal(_) => "ignored-refusal",
        Mistake::IgnoredRowCount => "ignored-row-count",
        Mistake::SharedLock(_) => "shared-lock",
        Mistake::NoLock => "no-lock",
        Mistake::OtherConnection(_) => "other-connection",
        Mistake::NoFence(_) => "no-fence",
        Mistake::NoIdempotencyKey => "no-idempotency-key",
    }
}

/// Returns a sentence that states a mistake, and one that says what to change.
fn mistake(mistake: &Mistake) -> [String; 2] {
    let (cause, change) = match mistake {
        Mistake::ReadBeforeLock(place) => (
            format!("The job reads {place} before it takes the lock, so the value can be stale."),
            "Take the lock first, and then read.",
        ),
        Mistake::ReleaseBeforeCommit(lock) => (
            format!(
                "The job releases its lock ({lock}) before it commits, so the next holder reads old data."
            ),
            "Commit before you release the lock.",
        ),
        Mistake::WriteAfterRelease(lock) => (
            format!("The job writes after it has released its lock ({lock})."),
            "Keep the lock until the last write is committed.",
        ),
        Mistake::DifferentLocks(first, second) => (
            format!("The instances take different locks: {first} and {second}."),
            "Name the lock after the data, so that every writer takes the same one.",
        ),
        Mistake::OneSidedLock(lock) => (
            format!("Only one of the two takes the lock ({lock})."),
            "Make every writer of this data take the lock.",
        ),
        Mistake::IgnoredRefusal(lock) => (
            format!("An instance is refused the lock ({lock}), and goes on without it."),
            "Check the result of the acquire, and stop if it failed.",
        ),
        Mistake::IgnoredRowCount => (
            "A write matches no row, and the job goes on as if it had.".to_owned(),
            "Check the row count, and roll back if it is 0.",
        ),
        Mistake::SharedLock(lock) => (
            format!("Both instances obtain the lock ({lock}) at once."),
            "Check and take it in one atomic step, such as SET with NX or an INSERT under a unique key.",
        ),
        Mistake::NoLock => (
            "No lock was seen between the job's read and its write.".to_owned(),
            "Lock the data before you read it, or make the storage reject the second write.",
        ),
        Mistake::OtherConnection(lock) => (
            format!(
                "The write does not use the connection that holds the lock ({lock}), so it outlives the lock."
            ),
            "Take the lock and write in one transaction, on one connection.",
        ),
        Mistake::NoFence(lock) => (
            format!("The storage accepts a write from an instance whose lease ({lock}) has expired."),
            "Check that the lease is still yours in the same transaction or script as the write. A longer lease only makes this rarer.",
        ),
        Mistake::NoIdempotencyKey => (
            "Nothing tells the endpoint that the second call repeats the first.".to_owned(),
            "Send an Idempotency-Key that is the same in every attempt at this piece of work.",
        ),
    };
    [one_line(&cause), change.to_owned()]
}
