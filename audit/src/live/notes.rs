//! States what a measurement ran, and what it scaled, emulated, omitted or could not see.

use std::time::Duration;

use fencepost_checker::history::Event;
use fencepost_input::quantity::{self, Span};
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::Results;
use fencepost_scenarios::definition::expectation::Party;
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::measurement::Measurement;
use fencepost_servers::server::{Kind, Persistence};
use fencepost_sim::fault::FaultKind;

use crate::live::control::{Control, Expiry};
use crate::live::plan::{Plan, is_at_stream};

/// Returns a measurement without runs, whose notes state the subject, the scale and the control's result.
pub(crate) fn describe(plan: &Plan, control: &Control) -> Measurement {
    let client = control.library.clone().unwrap_or_else(|| plan.subject.name().to_owned());
    let server = control.server.as_ref().map(|version| format!("{version}{}", topology(plan)));
    let subject = match &server {
        Some(server) => format!("Measured on real servers: {server}, with {client}."),
        None => format!("Measured on the adapter's own service, with {client}."),
    };
    let listed =
        |label, items: &[String]| (!items.is_empty()).then(|| format!("{label}: {}.", items.join("; ")));
    let mut measurement = Measurement {
        notes: vec![
            format!(
                "{subject} {} The service's own view is unknown, so blame rests on estimated deadlines.",
                scale(plan)
            ),
            behaviour(control),
        ],
        ..Measurement::default()
    };
    measurement.notes.extend(listed("Emulated", &emulated(plan)));
    measurement.notes.extend(listed("Left out", &plan.omitted));
    (measurement.server, measurement.client, measurement.time_scale) = (server, client, plan.scale.factor());
    measurement
}

/// Warns if the machine delayed a run by more than a tenth of the lease.
pub(crate) fn overload(plan: &Plan, lags: impl Iterator<Item = Duration>) -> Option<String> {
    let lag = lags.max().filter(|lag| *lag > plan.duration("lease") / 10)?;
    Some(format!(
        "The machine was busy: timers or restarts were up to {} ms late, which can hide or cause anomalies. \
         Lower --parallel or raise --lease.",
        lag.as_millis()
    ))
}

/// Reports the locks that a client was seen to take away from another.
pub(crate) fn removals<'a>(runs: impl Iterator<Item = &'a RunOutput>) -> Option<String> {
    let (mut all, mut affected) = (0, 0);
    for run in runs {
        all += 1;
        // In a live history, an `end` always records a removal.
        affected += u64::from(run.entries.iter().any(|entry| matches!(entry.event, Event::End(_))));
    }
    (affected > 0).then(|| {
        format!(
            "Seen on the server: in {affected} of {all} runs, a client removed another client's lock. \
             `fencepost\u{a0}audit` shows the requests."
        )
    })
}

/// Warns against the two likely misreadings: that a clean result tested the lock, and that a check would fix it.
pub(crate) fn advice(plan: &Plan, control: &Control, results: &Results) -> Option<String> {
    let faults = &plan.scenario.faults;
    if !plan.shares_servers()
        && !results.interrupted
        && results.rows.iter().all(|row| row.exclusion() == Verdict::Pass)
    {
        // The suggested job takes 0.7 leases, which a lock without renewal outlasts, or else two.
        let lease_tenths = if control.expiry == Expiry::Fixed { 7 } else { 20 };
        let work_ns = plan.scale.from_ns / 10 * lease_tenths;
        return (plan.unscaled.parameters.work().low < work_ns).then(|| {
            format!(
                "The fault may have missed: a lost lock shows only if a waiter takes it before \
                 the job ends. Run again with longer jobs: --set\u{a0}work={}",
                quantity::written_duration(work_ns)
            )
        });
    }
    let pauses_client =
        faults.iter().any(|fault| matches!(fault.kind, FaultKind::Pause { .. }) && is_client(&fault.target));
    let blames_client = results.rows.iter().any(|row| row.blamed_seeds(Party::Client) > 0);
    (pauses_client && blames_client && !control.can_check).then(|| {
        "The client is blamed for writing without a check, but a check is no fix: a pause can follow \
         it. That takes a fence."
            .to_owned()
    })
}

fn topology(plan: &Plan) -> &'static str {
    match plan.subject.server {
        Some(Kind::Sentinel) => " (2 replicas, 3 Sentinels)",
        Some(Kind::RedisCluster) => " (3 shards, each with a replica)",
        Some(Kind::RedisShards) => " (3 shards)",
        Some(Kind::Redlock) => " (5 nodes)",
        Some(Kind::Etcd) => " (3 members)",
        Some(Kind::PostgresStandby) => " (1 standby)",
        Some(Kind::Redis | Kind::Valkey | Kind::Postgres | Kind::Mysql) | None | Some(Kind::ZooKeeper) => "",
    }
}

fn scale(plan: &Plan) -> String {
    let [from, to] =
        [plan.scale.from_ns, plan.scale.to_ns].map(|ns| Span::exactly(ns).in_prose(quantity::Kind::Duration));
    if from == to {
        "Times are not scaled.".to_owned()
    } else {
        format!("All times are scaled: a lease of {from} lasts {to}.")
    }
}

fn behaviour(control: &Control) -> String {
    let check = if control.can_check { "checks before each write" } else { "no check" };
    let token = if control.has_tokens { "fencing token" } else { "no token" };
    let expiry = match control.expiry {
        Expiry::Fixed => "no renewal",
        Expiry::Renewed => "renews",
        Expiry::Never => "no lease",
    };
    let doubt = match control.is_release_proven {
        true => "",
        false => " Requests were too slow to show that a release frees the lock: raise --lease.",
    };
    format!("Control without faults passed: {expiry}, {check}, {token}.{doubt}")
}

/// Lists the parts of the plan that a real run can only imitate, each with its method.
fn emulated(plan: &Plan) -> Vec<String> {
    let (subject, faults) = (&plan.subject, &plan.scenario.faults);
    let loses_power = |is_of_client| {
        faults
            .iter()
            .any(|fault| fault.kind == FaultKind::PowerOff && is_client(&fault.target) == is_of_client)
    };
    let config = plan.server_config(0);
    let truncates = subject.uses_redis()
        && config.as_ref().is_some_and(|config| config.persistence == Persistence::EverySec);
    let all = [
        (
            loses_power(false) && truncates,
            "power loss, by SIGKILL and truncating the unsynced end of the AOF",
        ),
        (
            loses_power(false) && !truncates,
            "power loss, by SIGKILL, which spares the page cache and closes connections",
        ),
        (loses_power(true), "a client's power loss, by SIGSTOP until its restart"),
        (faults.iter().any(is_at_stream), "the unreplicated write, by cutting replication just before it"),
        (config.is_some_and(|config| config.clock_steps), "the clock step, by libfaketime"),
        (
            subject.server == Some(Kind::PostgresStandby),
            "Patroni, by promoting the standby of a dead or paused primary",
        ),
        (subject.uses_postgres() && subject.is_shipped(), "the lease, by idle_session_timeout"),
        (subject.server == Some(Kind::Mysql) && subject.is_shipped(), "the lease, by wait_timeout"),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()).collect()
}
