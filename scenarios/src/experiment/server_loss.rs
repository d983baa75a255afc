//! The ways to lose one lock server, which show how long the outage lasts and whether the clients recover from it.
//!
//! The headline scenarios are aimed at a lost grant. Their few long jobs, their choice of server and the time at which
//! it returns can hide both.

use std::time::Duration;

use fencepost_models::base::aims::PRIMARY;
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue;
use fencepost_models::internal::targets::REPLICA;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::builder::{after_first_grant, at_event, permanent};
use super::fitting::scaled;
use super::probe::Probe;
use super::{Experiment, Result, SEEDS};
use crate::definition::design::{Design, Test};
use crate::definition::fault::scene::Scene;
use crate::definition::fault::strike::can_strike;
use crate::definition::parameters::{Origin, Parameter};
use crate::definition::scenario::Scenario;
use crate::syntax::quantity::{DURATION_MAX, MS, SECOND, Span, nanos};
use crate::verdict::design::server_loss::{Fate, ServerLoss, Victim, hides_servers};

/// A wait that outlasts TCP's retransmissions, so that it does not act as a request timeout.
const PATIENCE: Duration = Duration::from_secs(20 * 60);
/// The runs of each form at a request. They are shared among its occurrences, so there are more than usual.
const REQUEST_SEEDS: u64 = 3 * SEEDS;
/// The factor by which a design without an outage limit has fewer runs. No verdict rests on its longest outage.
const SAMPLING: u64 = 5;
/// The longest job during which a server is lost at a random time.
const BRIEF_NS: i64 = 5 * SECOND;
/// The most jobs that are added to a leader's term.
const TERM_JOBS_MAX: i64 = 1_000;
/// The time for which a server that restarts is down.
const RESTART: Span = Span { low: 100 * MS, high: SECOND };

/// One way to lose a server.
pub(crate) struct Form {
    pub experiment: Experiment,
    pub loss: Option<ServerLoss>,
    pub seeds: u64,
    /// Whether the failover test is inconclusive if the fault never fires.
    pub must_fire: bool,
}

/// Returns the time after which a replica replaces a silent primary, or `None` if the lock has no such setting.
fn detection_ns(design: &Design) -> Option<i64> {
    // A custom lock need not have the role `primary`. Its failover is reported as not tested.
    let lock = design.row().lock;
    let (name, _) = lock.profile().failover_setting.filter(|_| catalogue::is_built_in(lock.family))?;
    Some(design.parameters().get(name)?.span.high)
}

/// Returns a trigger during one of the first jobs.
fn during_a_job(design: &Design) -> Trigger<Span> {
    let within_ms = (design.parameters().work().high.min(BRIEF_NS) / MS).max(2);
    after_first_grant(Span { low: MS, high: within_ms * MS })
}

/// Returns the forms of the failover test that apply to a design.
pub(crate) fn forms(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    let plain = |experiment| Form { experiment, loss: None, seeds: SEEDS, must_fire: true };
    let mut forms = losses(design, probe)?;
    if let Some(ns) = detection_ns(design) {
        // A primary that returns while it is being replaced attracts clients that then stay with a replica.
        let down = Span { low: ns, high: (ns + 10 * SECOND).min(DURATION_MAX) };
        let kill = permanent(&FaultKind::Kill, target(design, PRIMARY.name), during_a_job(design));
        forms.insert(0, plain(server_fails(design, &Fault { lasts_ns: Some(down), ..kill })?));
    }
    if design.max_outage_ns().is_none() || !design.has_lock() {
        return Ok(forms);
    }
    // A client may notice a server whose process dies, but not one that loses power.
    let fitted = scaled(Test::Failover, design, probe, None)?;
    let killed = with_kills(&fitted, design)?;
    forms.extend([fitted].into_iter().chain(killed).map(plain));
    forms.extend(forms_at_requests(design, probe)?);
    Ok(forms)
}

/// Returns an experiment in which each server is killed instead of losing power, or `None` if none loses power.
fn with_kills(fitted: &Experiment, design: &Design) -> Result<Option<Experiment>> {
    let (scenario, row) = (&fitted.scenario, design.row());
    let mut faults = scenario.faults_of(row.lock).to_vec();
    faults.retain(|fault| can_strike(fault, row).is_ok());
    if faults.iter().all(|fault| fault.what != FaultKind::PowerOff) {
        return Ok(None);
    }
    let mut referenced = Vec::new();
    for fault in &mut faults {
        fault.map(|number| referenced.extend(number.parameter.clone()));
        if fault.what == FaultKind::PowerOff {
            fault.what = FaultKind::Kill;
        }
    }
    let is_needed = |it: &&Parameter| match it.known() {
        Some(_) => it.origin != Origin::Default,
        None => referenced.contains(&it.name),
    };
    let parameters = scenario.parameters_of(row.lock).iter().filter(is_needed);
    let builder = design.builder("A lock server is killed").inherit(parameters).faults(faults);
    Ok(Some(Experiment { lacks_replica: fitted.lacks_replica, ..design.form_of(Test::Failover, &builder)? }))
}

/// Resolves the name of one of the lock's roles or nodes.
fn target(design: &Design, name: &str) -> Target {
    // The builder names the mistake if a custom lock lacks it.
    Scene::of_row(design.row).target(name).unwrap_or_else(|_| Target::Role(name.to_owned()))
}

/// Returns the targets whose loss can matter, each with its share of a test's runs: every role that the lock declares,
/// and every server, because any of them may be the one in use.
fn victims<'p>(design: &Design, probe: &'p Probe) -> Vec<(Victim, &'p str, u64)> {
    let roles = design.row().lock.family.aims.roles.iter();
    match &probe.lock_servers[..] {
        [only] => vec![(Victim::Only, only.as_str(), SEEDS)],
        [_, second, ..] if detection_ns(design).is_some() => {
            // A grant may need the confirmation of a replica, until the primary gives up on it.
            let replica = if roles.clone().any(|it| it.name == REPLICA) { REPLICA } else { second };
            let others = roles.filter(|it| **it != PRIMARY && it.name != replica);
            [(Victim::Primary, PRIMARY.name, SEEDS), (Victim::Replica, replica, SEEDS)]
                .into_iter()
                .chain(others.map(|it| (Victim::Other, it.name, SEEDS / 4)))
                .collect()
        }
        servers => {
            let each = servers.iter().map(|it| (Victim::Other, &**it, SEEDS.div_ceil(servers.len() as u64)));
            roles.map(|it| (Victim::Other, it.name, SEEDS)).chain(each).collect()
        }
    }
}

/// Returns the forms in which one server dies for good or restarts. Clients notice a killed process at once, and a host
/// without power only by a timeout.
pub(crate) fn losses(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    use Fate::{Dies, Restarts};
    use FaultKind::{Kill, PowerOff};
    let (mut forms, at, has_limit) = (Vec::new(), during_a_job(design), design.max_outage_ns().is_some());
    let is_long = design.parameters().work().high > BRIEF_NS;
    let kinds = [(Dies, PowerOff, 1), (Dies, Kill, 2), (Restarts, PowerOff, 1), (Restarts, Kill, 2)];
    // A long job may no longer fit its lease once each request waits for a dead server.
    let own_jobs = (has_limit && is_long).then_some((false, (Dies, PowerOff, 4)));
    // A server that crashes early may have saved nothing yet. One that shuts down has state to load.
    let startup = design.row().lock.profile().startup_setting.and_then(|name| design.parameters().get(name));
    let shutdown =
        startup.filter(|time| time.span.high > 0).map(|_| (is_long, (Restarts, FaultKind::Terminate, 2)));
    for (is_shortened, (fate, kind, divisor)) in
        kinds.map(|it| (is_long, it)).into_iter().chain(own_jobs).chain(shutdown)
    {
        if fate == Dies && hides_servers(design.row().lock) {
            continue;
        }
        // A helper stands for a service that is replicated or supervised, so it restarts but is never gone for good.
        let helpers = probe.helpers.iter().filter(|_| fate == Restarts && kind == Kill);
        let helpers = helpers.map(|it| (Victim::Helper, it.as_str(), SEEDS / 2));
        for (victim, target, share) in victims(design, probe).into_iter().chain(helpers) {
            let loss = ServerLoss { victim, fate };
            let seeds = share.div_ceil(divisor * if has_limit { 1 } else { SAMPLING });
            let mut experiment = server_is_lost(design, loss, &kind, target, at.clone())?;
            if is_shortened {
                shorten_jobs(&mut experiment.scenario, design)?;
            }
            if design.row().workload.elects_leader() {
                outlast_term(&mut experiment.scenario, design, probe)?;
            }
            let may_block_waiters =
                kind == PowerOff && fate == Restarts && !design.row().workload.elects_leader();
            if has_limit && may_block_waiters {
                let experiment = near_the_end(experiment.clone())?;
                forms.push(Form { experiment, loss: Some(loss), seeds, must_fire: false });
            }
            forms.push(Form {
                experiment,
                loss: Some(loss),
                seeds: if loss == ServerLoss::TOTAL { 2 } else { seeds },
                // A lock need not fill every role that it declares.
                must_fire: has_limit
                    && (!matches!(victim, Victim::Other | Victim::Helper)
                        || probe.lock_servers.iter().any(|it| it == target)),
            });
        }
    }
    Ok(forms)
}

/// Returns the scenario with two jobs for each client, whatever load the team has set. Waiters that are blocked on a dead
/// connection show as an outage only once the holder has no more jobs. Their second job ends that outage.
fn near_the_end(mut experiment: Experiment) -> Result<Experiment> {
    experiment.scenario.set_to("jobs", Span::exactly(2))?;
    Ok(experiment)
}

/// Keeps only the last seconds of each job. There is no outage while a holder works, so a fault early in a long job
/// would show none.
fn shorten_jobs(scenario: &mut Scenario, design: &Design) -> Result<()> {
    // The default of `give_up_after` depends on the work, and is how long a client stays blocked.
    let patience = Span::exactly(nanos(scenario.run_config(design.row(), 0).give_up_after));
    let work = Span { low: design.parameters().work().low.min(SECOND), high: BRIEF_NS };
    scenario.set_to("work", work)?;
    design.adjust(scenario, "give_up_after", patience)
}

/// Gives a leader work for two leases. One that finishes sooner never finds out that it cannot renew.
fn outlast_term(scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<()> {
    let parameters = scenario.parameters_of(design.row().lock);
    let job_ns = parameters.work().low.midpoint(parameters.work().high).max(1);
    let jobs = parameters.jobs().high + (2 * nanos(probe.lease) / job_ns).min(TERM_JOBS_MAX);
    design.adjust(scenario, "jobs", Span::exactly(jobs))
}

/// Returns the forms in which a server dies with a request in flight, which its client then awaits or resends. A random
/// time rarely hits one.
pub(crate) fn forms_at_requests(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    let has_primary = detection_ns(design).is_some();
    // A fault at a message hits its receiver if that has the role.
    let (victim, role, seeds) = match design.row().lock.family.aims.all {
        _ if has_primary => (Victim::Primary, PRIMARY, REQUEST_SEEDS),
        Some(role) if probe.lock_servers.len() > 1 => (Victim::Other, role, SEEDS / 2),
        _ => return Ok(Vec::new()),
    };
    // A short job ends before its first renewal, and a leader may keep the lock.
    let requests = [
        ("acquire-request", (2, 12), true),
        ("renew-request", (1, 3), false),
        ("release-request", (1, 3), !design.row().workload.elects_leader()),
    ];
    let form = |(event, (low, high), is_sent)| {
        let (loss, at) = (ServerLoss { victim, fate: Fate::Dies }, at_event(event, Span { low, high }));
        let mut experiment = server_is_lost(design, loss, &FaultKind::PowerOff, role.name, at)?;
        // The wait of one client is an outage only once the others have no work left.
        design.adjust(&mut experiment.scenario, "jobs", Span::exactly(3))?;
        Ok(Form { experiment, loss: Some(loss), seeds, must_fire: is_sent && has_primary })
    };
    requests.into_iter().map(form).collect()
}

fn server_is_lost(
    design: &Design,
    loss: ServerLoss,
    kind: &FaultKind,
    server: &str,
    at: Trigger<Span>,
) -> Result<Experiment> {
    let lasts_ns = (loss.fate == Fate::Restarts).then_some(RESTART);
    let mut lost = server_fails(design, &Fault { lasts_ns, ..permanent(kind, target(design, server), at) })?;
    let scenario = &mut lost.scenario;
    let config = scenario.run_config(design.row(), 0);
    // A host that returns resets its old connections. One that is gone leaves its clients to their timeouts.
    let is_awaited = loss.fate == Fate::Dies && loss != ServerLoss::TOTAL;
    if is_awaited && config.request_policy().timeout == Timeout::Never && config.give_up_after < PATIENCE {
        design.adjust(scenario, "give_up_after", Span::exactly(nanos(PATIENCE)))?;
        design.adjust(scenario, "limit", Span::exactly(nanos(config.limit + PATIENCE).min(DURATION_MAX)))?;
    }
    Ok(lost)
}

/// Returns the failover test of a cluster that has been reduced to one server, which can only restart.
pub(super) fn restart_of(design: &Design, server: &str) -> Result<Experiment> {
    let at = after_first_grant(Span::exactly(100 * MS));
    let restart =
        Fault { lasts_ns: Some(RESTART), ..permanent(&FaultKind::PowerOff, target(design, server), at) };
    let builder = design.builder("The lock server restarts").fault(&restart);
    Ok(Experiment { lacks_replica: true, ..design.form_of(Test::Failover, &builder)? })
}

/// Returns an experiment in which a fault hits a server during the design's own jobs.
fn server_fails(design: &Design, fault: &Fault<Span>) -> Result<Experiment> {
    design.form_of(Test::Failover, &design.builder("A lock server fails").count("jobs", 8).fault(fault))
}
