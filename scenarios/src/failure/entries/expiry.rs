//! Catalogue entries for the failures in which the lock ends while its holder is still at work.
//!
//! Each static is a [`Failure`], with the words in which reports describe it and its fix. One that a diagnosis can
//! simulate has a `staging`, which builds the scenarios that bring it about for a team's design.

use fencepost_input::quantity::{MS, SECOND, Span, written_duration};
use fencepost_models::base::fault_targets::SERVERS;
use fencepost_sim::fault::{FaultKind, Trigger};

use super::SAFE_TO_REPEAT;
use crate::definition::fault::PAUSE;
use crate::failure::question::{Answer, LockState};
use crate::failure::sighting::Timing;
use crate::failure::stage::{Form, Load, Stage, WAIT_MAX_NS, all};
use crate::failure::trace::Trace;
use crate::failure::wording::{Context, Wording};
use crate::failure::{Failure, Removal};

/// The shortest idle timeout that a proxy is assumed to have.
const IDLE_MIN_NS: i64 = 30 * SECOND;

pub(crate) static LONG_JOB: Failure = Failure {
    title: "a job that outlasts the lease",
    evidence: "The holder logged progress on one job for longer than {lease}.",
    reword: word_long_job,
    traces: &[Trace::LostLock, Trace::LiveOwner],
    suggested_by: &[
        Answer::OwnerBusy,
        Answer::Recovered,
        Answer::AfterLease,
        Answer::NotOwner,
        Answer::RenewalRefused,
        Answer::Load,
    ],
    excluded_by: &[Answer::OwnerIdle, Answer::AtOnce, Answer::WithinLease],
    applies: |stage| match stage.is_outage() {
        // A job that outlasts its lease holds up no one.
        true => stage.design.is_borrowed() || stage.incident.stuck_ns.is_none_or(|ns| stage.can_hold_for(ns)),
        // If the team's own jobs are that long, the design fails as it is.
        false => stage.may_expire() && !(stage.design.sets("work") && stage.is_outlasted()),
    },
    staging: Some(long_job),
    timing: Timing::Overrun,
    ..Failure::new(
        "long-job",
        "The lease expires during a job, and is not renewed.",
        "Renew the lease while working, or use one that outlasts the work.",
    )
};

fn word_long_job(context: &Context<'_>, wording: &mut Wording) {
    if context.is_outage() {
        *wording = Wording {
            title: "a slow job",
            explanation: "One job takes that long, and keeps the lock until it ends.",
            evidence: "The lock's owner logs progress throughout the outage.",
            fix: "Split the job into batches, and release the lock between them.",
        };
    } else if context.profile().lifetime.is_database_session() {
        wording.title = "a job that outlasts its session";
        wording.explanation =
            "The server ends a session that is idle during a long job, and with it the lock.";
        wording.fix = IDLE_CONNECTION.fix;
    } else if !context.design.renews() {
        wording.explanation = "Nothing renews {lease}, so it expires during a longer job.";
    } else if context.run.is_some() {
        wording.explanation =
            "Although the lease is renewed, another client gets the lock during a longer job.";
    } else {
        wording.explanation =
            "If your code does not renew {lease} after all, it expires during a longer job.";
    }
}

fn long_job(stage: &Stage) -> Vec<Option<Form>> {
    if stage.is_outage() {
        // A job that has not ended is simulated as a hang.
        let outage_ns = stage.incident.stuck_ns.filter(|_| stage.incident.has_recovered);
        // If the model's lease expires first, no job starts only because every client is busy, while the lock is free.
        let outage_ns = outage_ns.filter(|ns| stage.can_hold_for(*ns));
        return vec![outage_ns.and_then(|ns| stage.plain(stage.load(Span::exactly(ns.min(WAIT_MAX_NS)), 2)))];
    }
    let late = stage.load_after_expiry(Span::exactly(stage.beyond_lease_ns()));
    // Without a late node, the second run is that of a later tick.
    let next_tick = stage.load(Span::exactly(stage.beyond_lease_ns() + stage.tick_ns(late)), 1);
    // A renewed lease should not depend on the job's length, so a design that fails with short jobs too has another flaw.
    let short_jobs = stage.plain(stage.usual_load()).filter(|_| stage.probe.renews).map(|form| form.scenario);
    let form = |load| Some(Form { control: short_jobs.clone(), ..stage.plain(load)? });
    [next_tick].into_iter().chain(stage.is_scheduled().then_some(late)).map(form).collect()
}

pub(crate) static NOT_RENEWED: Failure = Failure {
    traces: &[Trace::LostLock],
    ..Failure::new(
        "not-renewed",
        "The lease expires during a job, and is not renewed.",
        "Renew the lease while working, so that a delay is less likely to outlast it.",
    )
};

pub(crate) static WRONG_LEASE: Failure = Failure {
    title: "a lease that is not the one you set",
    evidence: "Just after a grant, the lock's expiry or its session's timeout is not what you expect. Look for seconds that \
               are read as milliseconds or the reverse, an ignored setting, a wrong time zone, or a limit of the server.",
    traces: &[Trace::LostLock, Trace::State(LockState::Expiring)],
    suggested_by: &[
        Answer::WithinLease,
        Answer::NotOwner,
        Answer::RenewalRefused,
        Answer::Always,
        Answer::OwnerGone,
        Answer::NoErrors,
    ],
    applies: Stage::may_have_lease,
    ..Failure::new(
        "wrong-lease",
        "The store grants a much shorter or longer lease than the one that you meant.",
        "Pass the lease in the unit that the library expects, and check it in the store.",
    )
};

pub(crate) static RENEWALS_FAIL: Failure = Failure {
    title: "renewals that fail or stop",
    evidence: "The holder logged timeouts or failed renewals, or the store got no renewal from it for longer than \
               {timer}. Look at the store's latency at that time.",
    reword: |context, wording| {
        wording.explanation = "The lock service is unreachable or slow for longer than {timer}, or the renewals never \
                               start, or end after an error.";
        wording.fix = match context.is_loss() {
            true => {
                "Remove the reason for the delay, or outlast it with the lease and with any deadline of the library, such as \
                     client-go's RenewDeadline. Retry a failed renewal until then, and stop the job after that."
            }
            false => {
                "Stop the job when the lease cannot be renewed in time, and protect the data with a fence."
            }
        };
        if context.profile().lifetime.is_database_session() {
            wording.title = "a holder that is cut off";
            wording.explanation = "The holder cannot reach the database for longer than {lease}.";
            wording.evidence = "The holder logged connection errors during its job.";
            wording.fix = "Write in the session that holds the lock, so that both fail together.";
        }
        word_health_check(context, wording);
    },
    traces: &[Trace::LostLock],
    suggested_by: &[Answer::AfterLease, Answer::RenewalError, Answer::Failover, Answer::Load],
    excluded_by: &[Answer::AtOnce],
    applies: |stage| {
        stage.design.is_borrowed()
            || stage.expiry_ns > 0 && (stage.probe.renews || stage.probe.lease.is_zero())
    },
    staging: Some(|stage| {
        let (cut, lasts_ns) =
            (FaultKind::Cut { to: all(SERVERS.name), both_ways: true }, stage.beyond_lease_ns());
        stage.hitting_holder(stage.work(lasts_ns), &cut, stage.soon_after_grant(), lasts_ns, "")
    }),
    timing: Timing::Silence,
    ..Failure::new(
        "renewals-fail",
        "The renewals fail or come too late.",
        "Renewals can fail or come too late.",
    )
};

pub(crate) static PAUSE_OF_HOLDER: Failure = Failure {
    title: "a paused holder",
    evidence: "The holder's log, or its GC log, shows a gap of longer than {timer}.",
    reword: |context, wording| {
        if context.is_loss() {
            wording.fix = "Keep long computations off the thread that renews, and give the process enough CPU. Or use a \
                           lease that outlasts the pause.";
        }
        word_health_check(context, wording);
    },
    traces: &[Trace::LostLock],
    suggested_by: &[
        Answer::AfterLease,
        Answer::NotOwner,
        Answer::RenewalRefused,
        Answer::Load,
        Answer::NoTrigger,
        Answer::RenewalError,
    ],
    applies: Stage::may_expire,
    // The first point follows the last check, so that no check passes for a fix.
    staging: Some(|stage| {
        let points =
            ["before-write", "work"].map(|name| Trigger::Point { name: name.to_owned(), passing: 1 });
        points
            .map(|at| stage.hitting_holder(stage.work(100 * MS), &PAUSE, at, stage.beyond_lease_ns(), ""))
            .concat()
    }),
    timing: Timing::Pause,
    ..Failure::new(
        "pause",
        "A garbage collection, a blocked thread or event loop, CPU throttling or a suspended host stops the holder for \
         longer than {timer}.",
        SAFE_TO_REPEAT,
    )
};

/// Words a run in which something other than the lease ended the grant of a silent holder.
fn word_health_check(context: &Context<'_>, wording: &mut Wording) {
    if context.is_within_lease() && context.design.renews() {
        wording.evidence = "The holder was silent or cut off for several seconds, and the service ended its session \
                            before the lease did.";
    }
}

pub(crate) static IDLE_CONNECTION: Failure = Failure {
    title: "a connection that is closed while idle",
    evidence: "The holder's unlock failed, or ran on a new connection. The database may have logged nothing, so compare \
               each idle timeout on the way with the job's length.",
    reword: |_, wording| {
        wording.explanation =
            "A pool, proxy or firewall closes the lock's connection during the job, which releases the lock.";
        wording.fix = "Raise every idle timeout between the job and the database above your longest job.";
    },
    traces: &[Trace::LostLock],
    suggested_by: &[Answer::NotOwner, Answer::RenewalError],
    excluded_by: &[Answer::AtOnce],
    applies: |stage| stage.probe.lease.is_zero() && stage.profile().idle_setting.is_some(),
    staging: Some(idle_connection),
    has_stand_in: true,
    removal: Removal::Controlled,
    ..Failure::new(
        "idle-connection",
        "The session that holds the lock ends during a job.",
        "The lock ends with its session. Ping the connection while working, or use an idle timeout that outlasts the work.",
    )
};

/// The server's idle timeout stands in for the proxy: both close the connection and end its session.
fn idle_connection(stage: &Stage) -> Vec<Option<Form>> {
    let contended = stage.contended_load();
    let idle_ns = (contended.late_ns / 2 / SECOND * SECOND).max(IDLE_MIN_NS);
    let work = Span::exactly(stage.work(contended.work.high.max(2 * idle_ns)).high);
    let load = Load { late_ns: contended.late_ns.max(idle_ns + SECOND), ..stage.load(work, 1) };
    let timeout =
        stage.profile().idle_setting.map(|idle| format!("{}={}", idle.name, written_duration(idle_ns)));
    vec![timeout.and_then(|setting| stage.form(load, &[], &setting))]
}

pub(crate) static LATE_STOP: Failure = Failure::new(
    "late-stop",
    "The client works on after its lease has ended.",
    "Stop at the deadline, counted from when the last successful request was sent. Neither a computation nor a pending \
     request may postpone that, or come between the check and the write.",
);

pub(crate) static NO_TIMER: Failure = Failure::new(
    "no-timer",
    "The client checks its deadline only before a write, and works on until then.",
    "Stop the work with a timer at the deadline. Until its next check, the client works without the lock.",
);

pub(crate) static ONLY_LISTENS: Failure = Failure::new(
    "only-listens",
    "The client stops only when it is notified that the lock is lost.",
    "Stop at the deadline: a notification cannot reach a partitioned client.",
);

pub(crate) static IGNORED_LOSS: Failure = Failure::new(
    "ignored-loss",
    "The client works on after it has learnt that the lock is lost.",
    "Abort the job as soon as the library reports that the lock is lost.",
);

pub(crate) static WAITS_FOR_RENEWAL: Failure = Failure::new(
    "waits-for-renewal",
    "The client works on past its deadline while it waits for a renewal.",
    "Stop at the deadline even if a renewal is still in flight.",
);

pub(crate) static RENEWALS_END: Failure = Failure::new(
    "renewals-end",
    "One failed renewal ends all later ones.",
    "Keep renewing after a renewal fails.",
);

pub(crate) static WALL_CLOCK: Failure = Failure::new(
    "wall-clock",
    "The client measures its deadline on a clock that can be set back.",
    "Measure the deadline on the monotonic clock.",
);

pub(crate) static OVERSTATED_LEASE: Failure = Failure::new(
    "overstated-lease",
    "The client assumes a longer lease than the service has granted.",
    "Count a lease only once the service has confirmed it, and from the same instant as the service. In a database, read \
     the clock after the row is locked.",
);
