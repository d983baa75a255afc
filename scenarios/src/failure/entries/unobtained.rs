//! Catalogue entries for the failures in which the lock is free, but no client obtains it or makes progress under
//! it.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix. One that a diagnosis can
//! simulate has a `staging`, which builds the scenarios that bring it about for a team's design.

use fencepost_input::quantity::SECOND;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::definition::fault::PAUSE;
use crate::failure::incident::Incident;
use crate::failure::question::{Answer, LockState};
use crate::failure::stage::{Form, Stage, WAIT_MAX_NS, all};
use crate::failure::trace::Trace;
use crate::failure::{Failure, Removal};

/// A network outage that outlasts a driver's own retries, which can take more than a minute.
const LONG_PARTITION_NS: i64 = 300 * SECOND;

pub(crate) static STOPS_COMPETING: Failure = Failure {
    title: "clients that stop competing",
    evidence: "No process has asked for the lock since an error or a lost lock in its log.",
    traces: &[Trace::FREE],
    suggested_by: &[Answer::RenewalError, Answer::Failover, Answer::RestartHelps],
    excluded_by: &[Answer::Recovered, Answer::RestartFails],
    // A scheduler keeps calling its library.
    applies: |stage| !stage.lock().is_scheduler(),
    staging: Some(stops_competing),
    removal: Removal::Controlled,
    ..Failure::new(
        "stops-competing",
        "A client never asks for the lock again after it has lost it or an acquire has failed.",
        "Compete in a loop that survives errors, or exit so that the process is restarted.",
    )
};

fn stops_competing(stage: &Stage) -> Vec<Option<Form>> {
    let load = stage.light_load();
    let form = |partition_ns| {
        let duration_ns = Some(partition_ns + load.work.high + stage.tick_ns(load));
        let outage = [Fault {
            kind: FaultKind::Isolate,
            target: all("client"),
            trigger: stage.during_job(),
            duration_ns,
        }];
        let form = stage.form(load, &outage, "mistake=stop-competing give_up_after=2s")?;
        let control = stage.form(load, &outage, "").map(|persistent| persistent.scenario);
        // If work resumes, some client has seen no failure, and so has not made the mistake.
        Some(Form { control, incidental_ns: Some(u64::MAX), ..form })
    };
    [stage.expiry_ns.min(60 * SECOND) + 20 * SECOND, LONG_PARTITION_NS].map(form).to_vec()
}

pub static STALLED_TRANSACTION: Failure = Failure {
    needs_no_grant: true,
    title: "a client that stops inside the lock's transaction",
    evidence: "The clients' statements wait for a row lock, whose session is idle in a transaction.",
    reword: |_, wording| {
        wording.explanation = "A client freezes before it commits its change to the lock's row, which then stays locked \
                               beyond the lease. If its host dies instead, that lasts until TCP gives up.";
    },
    traces: &[Trace::BlockedRow],
    suggested_by: &[Answer::NoErrors, Answer::Failover],
    applies: |stage| stage.design.has_lease_row(),
    staging: Some(stalled_transaction),
    ..Failure::new(
        "stalled-transaction",
        "A client's unfinished transaction keeps the lease's row locked.",
        "Have the server end a session that is idle inside a transaction.",
    )
};

/// Pauses a client at each response of its operations.
fn stalled_transaction(stage: &Stage) -> Vec<Option<Form>> {
    let idle = stage.profile().idle_setting.and_then(|idle| stage.design.parameters().get(idle.name));
    let stage = stage.outlasting(idle.map_or(0, |idle| idle.span.high));
    let load = stage.light_load();
    // A paused holder keeps its lease anyway, so only a longer outage is the transaction's.
    let lease_wait_ns =
        stage.expiry_ns + stage.expiry_ns / 4 + stage.tick_ns(load) + load.work.high + 5 * SECOND;
    let Incident { has_recovered, stuck_ns, .. } = stage.incident;
    let lasts_ns = has_recovered.then(|| stuck_ns.unwrap_or(2 * lease_wait_ns).min(WAIT_MAX_NS));
    let beyond_lease = |form: Form| Form { incidental_ns: Some(lease_wait_ns.unsigned_abs()), ..form };
    stage.at_each_response(&PAUSE, lasts_ns).into_iter().map(|form| form.map(beyond_lease)).collect()
}

pub(crate) static FAILING_ACQUIRE: Failure = Failure {
    title: "an acquire that always fails",
    evidence: "The clients keep trying, and each attempt ends in an error that may be reported as a held lock. Log that \
               error. Look for a wrong address or permission, a missing row or table, a session that has expired or whose \
               TTL is refused, a read-only replica, or a lost quorum.",
    traces: &[Trace::FREE],
    suggested_by: &[Answer::AcquiresFail, Answer::Always],
    ..Failure::new(
        "failing-acquire",
        "Every acquire fails for a reason other than a held lock.",
        "Remove the reason for the error, and report errors apart from refusals.",
    )
};

pub(crate) static MISSED_WAKEUP: Failure = Failure {
    title: "a waiter that is never woken",
    evidence: "A thread dump shows a client blocked in the acquire, while a new process obtains the lock at once.",
    traces: &[Trace::FREE],
    suggested_by: &[
        Answer::NoErrors,
        Answer::Load,
        Answer::NoTrigger,
        Answer::RestartHelps,
        Answer::Always,
        Answer::Failover,
    ],
    excluded_by: &[Answer::AcquiresFail, Answer::RestartFails],
    // A scheduler's lock is only ever tried.
    applies: |stage| !stage.lock().is_scheduler(),
    ..Failure::new(
        "missed-wakeup",
        "A client waits for a notification that was lost, on a session that has expired, or for a mutex or a connection in \
         its own process.",
        "Limit each wait for the lock, and then ask again.",
    )
};

pub(crate) static PROBE: Failure = Failure {
    title: "a probe that takes the lock",
    evidence: "Every instance was refused at the scheduled time, although none ran the job. Look for a health check, a \
               status page or an \"is it locked?\" helper that acquires and releases.",
    traces: &[Trace::FREE],
    suggested_by: &[Answer::NoErrors, Answer::NoTrigger, Answer::Recovered],
    excluded_by: &[Answer::AcquiresFail, Answer::RestartFails],
    ..Failure::new(
        "probe",
        "Some code takes the lock for a moment only to test it. A job that tries just then takes that for another \
         instance's run, and skips its own.",
        "Test the lock with a read. Have a job that is refused check later that the run has happened.",
    )
};

pub(crate) static STALE_CACHE: Failure = Failure {
    title: "a stale cache",
    evidence: "The client's view of the lock differs from the store's, and a restart of the client corrects it. Look for \
               a lock row that was deleted by hand.",
    reword: |context, wording| {
        if !context.is_outage() {
            wording.explanation =
                "A holder reads the data, or its own right to run, from a cache or a lagging replica.";
            wording.evidence = "The run acted on a value that the store had already replaced. Look for an ORM's cache, a \
                                cached flag, or reads from a replica.";
        }
    },
    traces: &[Trace::FREE, Trace::InTurn, Trace::NoGrant],
    suggested_by: &[Answer::Lock(LockState::Free), Answer::RestartHelps, Answer::Always],
    excluded_by: &[Answer::RestartFails],
    ..Failure::new(
        "stale-cache",
        "A client trusts what it remembers of the lock, such as that it is held or that its row exists.",
        "Read from the primary, past every cache, each time that the lock is taken.",
    )
};

const fn while_free(name: &'static str, description: &'static str, fix: &'static str) -> Failure {
    Failure { traces: &[Trace::FREE], ..Failure::new(name, description, fix) }
}

pub static UNAVAILABLE: Failure = while_free(
    "service-unavailable",
    "The lock is free, but requests for it do not succeed.",
    "A client obtains the lock only once the service has recovered and that client has reconnected to it.",
);

pub static MISSING_REPLICA: Failure = while_free(
    "missing-replica",
    "Clients wait for a replica to confirm each grant, and none is left.",
    "A client accepts a grant only once a replica has it, so a primary without a replica cannot serve the lock. Run enough \
     replicas that one is left after a failover.",
);

pub(crate) static MISSING_LOG: Failure = while_free(
    "missing-log",
    "Clients wait for each grant to reach the disk, and the server keeps no log.",
    "A client accepts a grant only once it is on disk, so a server without an append-only file cannot serve the lock. Turn \
     the append-only file on.",
);

pub static FENCED_OUT: Failure = Failure {
    needs_no_grant: true,
    ..while_free(
        "fenced-out",
        "The lock's tokens fell below one that the storage had seen, so the storage rejects valid holders.",
        "Tokens must keep increasing after every restart, failover and expiry. If the lock cannot guarantee that, have the \
         storage check the record's version instead.",
    )
};

pub static BLOCKED_WAITERS: Failure = Failure {
    needs_no_grant: true,
    ..while_free(
        "blocked-waiters",
        "The server was soon back, but the waiting clients stayed blocked on connections that it had lost.",
        "Limit each wait for the lock on the client's side, with a socket timeout, so that the next request opens a new \
         connection.",
    )
};

pub static SLOW_STARTUP: Failure = Failure {
    needs_no_grant: true,
    ..while_free(
        "slow-startup",
        "After a restart, the server rejects every request until it has loaded its data.",
        "Keep the lock on a server with little other data, so that it restarts quickly.",
    )
};

pub(crate) static SHORT_TIMEOUT: Failure = Failure {
    needs_no_grant: true,
    ..while_free(
        "short-timeout",
        "Each request times out before its response can arrive.",
        "Give each request several round trips before it times out.",
    )
};

pub static FULL_MEMORY: Failure = Failure {
    needs_no_grant: true,
    ..while_free(
        "full-memory",
        "Other data has filled the server's memory, so it rejects every new grant.",
        "Keep the lock on a server whose memory other data cannot fill.",
    )
};
