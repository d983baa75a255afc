//! Catalogue entries for the failures in which the application calls a correct lock in a way that leaves some of
//! its work unprotected.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix. One that a diagnosis can
//! simulate has a `staging`, which builds the scenarios that bring it about for a team's design.

use fencepost_input::quantity::Span;

use crate::failure::incident::Symptom;
use crate::failure::question::Answer;
use crate::failure::sighting::Timing;
use crate::failure::stage::{Form, Load, Stage};
use crate::failure::trace::Trace;
use crate::failure::{Failure, Removal};

pub(crate) static NO_LOCK: Failure = Failure {
    title: "code that runs without the lock",
    evidence: "Log the result of each acquire, which many libraries do not. Look for an ignored result, a path that skips \
               the lock, or an annotation that no proxy applies.",
    reword: |_, wording| {
        wording.fix = "Run the job only if the lock was granted, on every path that starts it."
    },
    traces: &[Trace::NoGrant, Trace::KeptLock],
    suggested_by: &[Answer::NoGrant, Answer::AtOnce, Answer::NoErrors, Answer::Always],
    staging: Some(|stage| vec![stage.mistake(stage.usual_load(), "ignore-failed-try")]),
    removal: Removal::Controlled,
    ..Failure::new(
        "no-lock",
        "The job runs although the lock was refused, or was never requested.",
        "Lock the data before you read it, or make the storage reject the second write.",
    )
};

pub(crate) static IGNORED_REFUSAL: Failure = Failure {
    traces: &[Trace::NoGrant],
    ..Failure::new(
        "ignored-refusal",
        "The application proceeds although tryLock returned false.",
        "Check the result of the acquire, and wait or skip the job if the lock is taken.",
    )
};

pub(crate) static WORK_BEFORE_GRANT: Failure = Failure::new(
    "work-before-grant",
    "The client starts its work before its acquire is acknowledged.",
    "Start work only after the lock is granted.",
);

pub(crate) static WORK_AFTER_GIVING_UP: Failure = Failure::new(
    "work-after-giving-up",
    "The client goes on with its work after it has abandoned the lock.",
    "After abandoning the lock, acquire it again before continuing.",
);

pub(crate) static DIFFERENT_NAMES: Failure = Failure {
    title: "different lock names",
    evidence: "Log the full lock name and the server's address in each process. While both run, there are two locks.",
    reword: |_, wording| {
        wording.explanation =
            "The clients do not use the same lock: its name, prefix, database or server differs.";
    },
    traces: &[Trace::KeptLock],
    suggested_by: &[Answer::AtOnce, Answer::WithinLease, Answer::NoErrors, Answer::Always],
    applies: |stage| !stage.profile().is_row_lock,
    staging: Some(|stage| vec![stage.mistake(stage.usual_load(), "different-names")]),
    removal: Removal::Controlled,
    ..Failure::new(
        "different-names",
        "One client uses another lock for the same data.",
        "Name the lock after the data, in one place, so that every writer takes the same lock in the same store.",
    )
};

pub(crate) static READ_BEFORE_LOCK: Failure = Failure {
    title: "a read before the lock",
    evidence: "Both jobs read the same value. Look for a record that is loaded or cached before the acquire.",
    traces: &[Trace::InTurn],
    suggested_by: &[Answer::AtOnce, Answer::NoErrors, Answer::Load],
    staging: Some(|stage| vec![stage.mistake(stage.handover_load(), "read-before-lock")]),
    timing: Timing::BeforeGrant,
    removal: Removal::Controlled,
    ..Failure::new(
        "read-before-lock",
        "The application reads the data before it has the lock, and then writes what it read.",
        "Read the data, or check whether the job is done, only after acquiring the lock.",
    )
};

pub(crate) static NO_DONE_CHECK: Failure = Failure {
    title: "a waiting client that repeats the job",
    evidence: "The second run began just as the first ended, and your acquire blocks or retries.",
    traces: &[Trace::InTurn],
    suggested_by: &[Answer::WithinLease, Answer::NoErrors, Answer::Always],
    applies: |stage| stage.incident.may_follow_wait(&stage.design),
    staging: Some(no_done_check),
    removal: Removal::Controlled,
    ..Failure::new(
        "no-done-check",
        "The second client waits for the lock, and then runs the job without checking whether it is already done.",
        "Record each finished job before releasing the lock, and check that record after acquiring it.",
    )
};

fn no_done_check(stage: &Stage) -> Vec<Option<Form>> {
    let load = if stage.design.sets("work") { stage.usual_load() } else { stage.handover_load() };
    let Span { low, high } = load.work;
    let held_ns = stage.incident.apart_ns.unwrap_or(low).clamp(low, high).max(stage.least_hold_ns());
    // The simulated schedule never waits for the lock, but the team's may.
    vec![stage.as_queue().mistake(stage.load(Span::exactly(held_ns), 1), "no-done-check")]
}

pub(crate) static EARLY_RELEASE: Failure = Failure {
    title: "work that goes on after the release",
    evidence: "The first run logged work after its release. Look for an asynchronous call that outlives the locked \
               block, a lock object that goes out of scope, or a shutdown that releases without stopping the job.",
    traces: &[Trace::LostLock],
    suggested_by: &[Answer::WithinLease, Answer::NoErrors, Answer::Deployment, Answer::Always],
    ..Failure::new(
        "early-release",
        "The application releases the lock before its work is complete.",
        "Keep the lock until all work is complete, and the last write is committed.",
    )
};

pub(crate) static RELEASE_BEFORE_COMMIT: Failure = Failure {
    traces: &[Trace::InTurn],
    ..Failure::new(
        "release-before-commit",
        "The application releases the lock before its transaction commits, so the next holder reads old data.",
        "Commit before you release the lock, and so never unlock inside a @Transactional method. If a write is in flight, wait until \
         its outcome is known.",
    )
};

pub(crate) static LOCK_IN_TRANSACTION: Failure = Failure {
    title: "a lock inside an open transaction",
    evidence: "In the SQL log, BEGIN precedes the acquire, or COMMIT follows the release.",
    reword: |context, wording| {
        let has_overlap = context.is_scheduled() || context.incident.symptom == Symptom::TwoHolders;
        if has_overlap && context.design.can_read_old_clock() {
            wording.explanation = "The lock's statement joins an old transaction, in which the database's clock stands \
                                   still, so the lease has already expired when it is granted.";
            wording.evidence = "The lock's row shows a time of acquisition well before the job's start, and its \
                                connection was idle in a transaction.";
        }
    },
    traces: &[Trace::InTurn, Trace::StaleLease],
    suggested_by: &[Answer::InTurn, Answer::AtOnce, Answer::NoErrors, Answer::Load],
    // A scheduled task fails only through the old transaction's clock, which such a library never reads.
    applies: |stage| !(stage.is_scheduled() && stage.profile().has_own_transaction),
    staging: Some(lock_in_transaction),
    timing: Timing::BeforeGrant,
    removal: Removal::Controlled,
    ..Failure::new(
        "open-transaction",
        "The lock is taken inside an open transaction, whose snapshot and clock are older than the lock, and whose commit \
         follows the release.",
        "Acquire the lock before the transaction begins, on a connection of its own, and release it after the commit.",
    )
};

fn lock_in_transaction(stage: &Stage) -> Vec<Option<Form>> {
    let usual = stage.usual_load();
    let load = match stage.is_scheduled() {
        // The transaction must be older than a lease.
        true => Load { tick_ns: usual.tick_ns.max(2 * stage.expiry_ns + usual.work.high), jobs: 4, ..usual },
        false => stage.handover_load(),
    };
    vec![stage.mistake(load, "lock-in-transaction")]
}
