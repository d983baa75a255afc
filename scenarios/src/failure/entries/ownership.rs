//! Catalogue entries for the failures in which a client takes another's lock for its own, or for a free one.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix. One that a diagnosis can
//! simulate has a `staging`, which builds the scenarios that bring it about for a team's design.

use fencepost_input::quantity::{MS, SECOND};
use fencepost_models::client::profile::Lifetime;
use fencepost_reports::storage::Storage;
use fencepost_sim::fault::{FaultKind, Trigger};

use crate::advice::remedy::Cause;
use crate::definition::scenario::Row;
use crate::design::{behind_pooler, server_of};
use crate::failure::question::{Answer, LockState};
use crate::failure::stage::{Form, Load, Stage, WAIT_MAX_NS, all, second_client};
use crate::failure::trace::Trace;
use crate::failure::wording::{Context, Wording};
use crate::failure::{Failure, Removal};

pub(crate) static SHARED_IDENTITY: Failure = Failure {
    title: "a shared identity",
    evidence: "Compare the identity or host name that each process writes into the lock.",
    traces: &[Trace::KeptLock],
    suggested_by: &[Answer::AtOnce, Answer::NoErrors, Answer::Always, Answer::Deployment],
    excluded_by: &[Answer::OneProcess],
    applies: |stage| {
        stage.design.is_borrowed()
            || stage.design.can_share_identity() && !stage.profile().has_random_identity
    },
    staging: Some(|stage| vec![stage.form(stage.usual_load(), &[], "owner_scope=shared")]),
    removal: Removal::Controlled,
    ..Failure::new(
        "shared-identity",
        "All clients share one owner name, so each takes another's lock for its own.",
        "Give each process a unique owner name, such as a random ID that it draws at start-up.",
    )
};

pub(crate) static ROLLED_BACK: Failure = Failure::new(
    "rolled-back",
    "A rollback frees the transaction's lock, but the job goes on without it.",
    "After a rollback, start the job again, from taking the lock.",
);

pub static REUSED_OWNER: Failure = Failure::new(
    "reused-owner",
    "A client's grants all have one owner name, so its late release or renewal hits its own next grant.",
    "Use a new owner name for each grant if your library allows that, and protect the data with a fence.",
);

pub(crate) static REENTRY: Failure = Failure {
    title: "two tasks that share one owner",
    evidence: "Both runs were in one process, and used the same thread or connection for their acquires.",
    traces: &[Trace::KeptLock],
    suggested_by: &[Answer::OneProcess, Answer::NoErrors, Answer::Always, Answer::AtOnce],
    excluded_by: &[Answer::TwoProcesses],
    applies: Stage::may_reenter,
    ..Failure::new(
        "reentry",
        "The lock is re-entrant, so it admits a second task that acquires it on the holder's thread or connection.",
        "Give each task a thread or connection of its own for as long as it holds the lock.",
    )
};

pub static POOLER: Failure = Failure {
    title: "a connection pooler",
    evidence: "Your database address is that of a pooler in transaction mode, as many hosted ones are.",
    reword: |context, wording| {
        wording.explanation = match context.is_outage() || context.is_loss() {
            true => {
                "A pooler such as PgBouncer sends the unlock to a different session from the one that holds the lock. A busy \
                 pool keeps that session open, and can strand the lock again whenever it replaces one."
            }
            false => {
                "A pooler such as PgBouncer passes the session that holds the lock to another client, which is then granted it too."
            }
        };
    },
    traces: &[Trace::KeptLock, Trace::State(LockState::Permanent)],
    suggested_by: &[
        Answer::OwnerIdle,
        Answer::ReleaseError,
        Answer::NotOwner,
        Answer::NoTrigger,
        Answer::RestartFails,
    ],
    applies: |stage| {
        stage.profile().lifetime == Lifetime::Connection && server_of(stage.lock()) == Some(Storage::Postgres)
    },
    staging: Some(pooler),
    ..Failure::new(
        "pooler",
        "The pooler passes the session that holds the lock to other clients.",
        "A session lock belongs to a server connection, which transaction pooling passes on to other clients. Take a \
         transaction-level lock (pg_advisory_xact_lock) in the transaction that writes, or switch PgBouncer to session pooling.",
    )
};

/// A design that already has a pooler needs no form, because it fails as it is.
fn pooler(stage: &Stage) -> Vec<Option<Form>> {
    let Some(lock) = behind_pooler(stage.lock()) else { return Vec::new() };
    let pooled = stage.with_row(Row { lock, ..stage.design.row() });
    let forms = |stage: &Stage| match stage.is_outage() {
        true => vec![stage.crowded()],
        false => vec![stage.plain(stage.usual_load()), stage.plain(stage.handover_load())],
    };
    let compared = |(pooled, direct): (Option<Form>, Option<Form>)| {
        let direct = direct?;
        Some(Form { control: Some(direct.scenario), control_row: direct.row, ..pooled? })
    };
    forms(&pooled).into_iter().zip(forms(stage)).map(compared).collect()
}

pub static CLIENT_CLOCK: Failure = Failure {
    needs_no_grant: true,
    title: "a client's wrong clock",
    evidence: "Compare the clocks and time zones of the clients with the times that the lock stores.",
    reword: word_client_clock,
    // The store shows the lock as free to a right clock, or as expiring at a time that a wrong one has set.
    traces: &[Trace::LostLock, Trace::FREE, Trace::State(LockState::Expiring)],
    suggested_by: &[Answer::Recovered, Answer::WithinLease],
    applies: Stage::may_have_lease,
    staging: Some(client_clock),
    removal: Removal::Controlled,
    ..Failure::new(
        "client-clock",
        "A client whose clock was set back takes the free lock for a held one, until its clock catches up.",
        "Set and compare expiry times on the server's clock, not on those of the clients.",
    )
};

fn word_client_clock(context: &Context<'_>, wording: &mut Wording) {
    let repeats_tick =
        context.run.is_some_and(|run| matches!(run.mechanism, Some(Cause::RepeatedTick { .. })));
    wording.fix = "Synchronise the clients' clocks, and give them all one time zone.";
    wording.explanation = match (context.is_outage(), context.is_scheduled()) {
        (true, _) if context.run.is_none() => {
            "If your code computes or compares the expiry itself, a wrong clock or time zone prolongs the lock, or makes \
             an expired one look held."
        }
        (true, true) => {
            "A node whose clock or time zone is ahead dates the lock in the future, so the others take it for one that is held."
        }
        (true, false) => {
            "The clients' clocks are set back, so they take the lock for one that is still held."
        }
        (false, true) if repeats_tick => {
            "A node whose clock is ahead runs the job early, and the others run it again on time."
        }
        (false, _) if context.run.is_none() => {
            "If your code computes or compares the expiry itself, a wrong clock or time zone ends the lock early."
        }
        (false, _) => {
            "The lock trusts the clients' clocks, so a client whose clock is ahead takes it for expired."
        }
    };
}

fn client_clock(stage: &Stage) -> Vec<Option<Form>> {
    // A clock's step moves a cron schedule, but not an interval.
    let stage = stage.with_own_schedule();
    if !stage.is_outage() {
        let (step, load) = (FaultKind::ClockStep { by_ns: stage.beyond_lease_ns() }, stage.contended_load());
        return vec![stage.fault(
            Load { late_ns: 0, ..load },
            step,
            second_client(),
            stage.soon_after_grant(),
            None,
        )];
    }
    // A lease that a fast clock has dated outlives its holder by that much.
    let least_ns = 2 * stage.expiry_ns.max(stage.tick_ns(stage.usual_load())) + 60 * SECOND;
    let by_ns = stage.incident.stuck_ns.unwrap_or(0).min(WAIT_MAX_NS).max(least_ns);
    let stage = stage.outlasting(by_ns);
    let load = stage.light_load();
    if !stage.is_scheduled() {
        let step = FaultKind::ClockStep { by_ns: -by_ns };
        return vec![stage.fault(load, step, all("client"), stage.during_job(), None)];
    }
    // A step back would only postpone the schedule. A step ahead starts a run at once, and ends after its release.
    let lasts_ns = load.work.high.max(stage.least_hold_ns()) + 500 * MS;
    vec![stage.fault(
        load,
        FaultKind::ClockStep { by_ns },
        second_client(),
        Trigger::Time { ns: 0 },
        Some(lasts_ns),
    )]
}

pub(crate) static NON_ATOMIC_ACQUIRE: Failure = Failure {
    title: "an acquire that is not atomic",
    evidence: "The second client found the lock free after the first had, but before the first wrote it. Look for a read \
               that a separate write follows, at once or after the job, or a lock table without a unique key.",
    // The second write can replace the first, or stand beside it.
    traces: &[Trace::LostLock, Trace::KeptLock],
    suggested_by: &[Answer::AtOnce, Answer::NoErrors, Answer::Load, Answer::OwnCode],
    // A database grants its own locks in one step. So does each modelled library, unless its table lacks a unique key.
    applies: |stage| stage.design.has_lease_row() || stage.design.is_borrowed(),
    ..Failure::new(
        "non-atomic-acquire",
        "Two clients each find the lock free, and then both take it.",
        "Check and take the lock in one atomic step, such as SET with NX or an INSERT under a unique key.",
    )
};

pub(crate) static MISSING_ROW: Failure = Failure {
    title: "a missing lock row",
    evidence: "The lock's query returns no row, because the row was never inserted or has another name.",
    traces: &[Trace::KeptLock, Trace::NoGrant],
    suggested_by: &[Answer::Overlapped, Answer::AtOnce, Answer::NoErrors, Answer::Always],
    applies: |stage| stage.profile().is_row_lock,
    ..Failure::new(
        "missing-row",
        "FOR UPDATE on a row that does not exist succeeds for every client, and keeps none of them waiting.",
        "Insert the lock's row in a migration, and fail if the locking query returns no row.",
    )
};

pub(crate) static UNOWNED_RELEASE: Failure = Failure {
    title: "a release by a caller that does not hold the lock",
    evidence: "The thread that logs the error had no grant, or had already released it. Look for an unlock in a finally \
               block after a failed acquire, or in another thread, coroutine or lock object.",
    suggested_by: &[Answer::AtOnce, Answer::WithinLease, Answer::NotOwner, Answer::Load, Answer::Always],
    excluded_by: &[Answer::RenewalError, Answer::RenewalRefused],
    ..Failure::new(
        "unowned-release",
        "No lock was lost: the release is called by code that is not its holder.",
        "Do the work and the release only if the acquire has succeeded, with the same thread and lock object.",
    )
};

pub(crate) static FALSE_LOSS: Failure = Failure {
    title: "a false report of a loss",
    evidence: "Just after the error, the store still names this client. Look for a lock object that a renewal or a \
               release has replaced, a lease that is counted from the start of a long wait, or a renewal that races with \
               the release.",
    suggested_by: &[Answer::AtOnce, Answer::WithinLease, Answer::RenewalRefused, Answer::Always],
    ..Failure::new(
        "false-loss",
        "The client's own record of the lock is wrong, so it reports a loss that the store has not made.",
        "Use a new lock object for each acquire, and the one that each renewal returns. Look for a release of your \
         library that fixes this.",
    )
};

pub(crate) static FOREIGN_RELEASE: Failure = Failure {
    title: "a release of another client's lock",
    evidence: "The lock vanished just as another process ended, failed to acquire, or started. Look for a release that \
               does not compare the owner, a forced unlock, a clean-up at start-up, or data under the lock's key.",
    reword: |_, wording| {
        wording.fix = "Delete a lock only if it is still your own, in clean-up and start-up code too."
    },
    traces: &[Trace::LostLock],
    suggested_by: &[
        Answer::WithinLease,
        Answer::NotOwner,
        Answer::RenewalRefused,
        Answer::OwnCode,
        Answer::Always,
    ],
    applies: |stage| !stage.is_held_by_database(),
    ..Failure::new(
        "foreign-release",
        "A client deletes the lock while another one holds it.",
        "Check ownership on release: delete the key only if it still holds your value.",
    )
};

pub(crate) static FOREIGN_RENEWAL: Failure = Failure::new(
    "foreign-renewal",
    "A client extends the lock while another one holds it.",
    "Check ownership on renewal: compare the value and extend the lease atomically.",
);

pub(crate) static TAKEOVER: Failure = Failure {
    title: "a takeover of a lock that has not expired",
    evidence: "The lock passed to another client before its holder's lease had ended. Compare the lease settings \
               and versions of all clients, and look for code that judges a lock to be stale by its age.",
    reword: |_, wording| {
        wording.fix = "Give all clients the same settings, and judge an expiry only by the lease that its holder stored."
    },
    traces: &[Trace::LostLock],
    suggested_by: &[Answer::WithinLease, Answer::RenewalRefused, Answer::Deployment, Answer::OwnCode],
    // Elsewhere the server alone decides that a lease has ended, unless the team's own code interferes.
    applies: |stage| {
        stage.profile().is_timed_by_waiters || stage.design.has_lease_row() || stage.design.is_borrowed()
    },
    ..Failure::new(
        "takeover",
        "A client takes over a lock that has not expired.",
        "Take a lock over only if it has expired on the server's clock, and test that atomically with the update. Neither \
         a client's clock nor an earlier read proves that it has.",
    )
};

pub(crate) static ASSUMED_GRANT: Failure = Failure {
    title: "a client that is wrongly told that it has the lock",
    evidence: "While both run, the store names only one of them as the owner. Look at what ended the other's wait: the \
               exit of another waiter, a reconnection, the expiry of its own session, or an error.",
    reword: |_, wording| {
        wording.explanation =
            "A library or a wrapper reports a grant that the store has not made, or has already ended.";
        wording.fix = "Look for a release of your library that fixes this. After each wait, confirm in the store that \
                       the client owns the lock.";
    },
    // The client logs a grant, but the store shows none.
    traces: &[Trace::KeptLock, Trace::NoGrant],
    suggested_by: &[Answer::Overlapped, Answer::RenewalError, Answer::Deployment, Answer::Failover],
    applies: |stage| !stage.is_held_by_database(),
    ..Failure::new(
        "assumed-grant",
        "The client concludes that it holds a lock that it does not.",
        "Rely only on your own grants. After the last response, check that the grant is still valid.",
    )
};
