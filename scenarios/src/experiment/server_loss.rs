//! Builds the ways to lose one lock server, which show how long the outage lasts and whether the clients
//! recover from it. A review runs each as a *form* of its failover test.
//!
//! The built-in scenarios are aimed at a lost grant. Their few long jobs, their choice of server and the time
//! at which it returns can hide both. A Redlock client that needs all five servers, for example, shows that
//! only if one of them dies for good.
//!
//! Every server and role therefore dies or restarts, by a crash and by a power loss. A design with an outage
//! limit gets more runs and more forms, because its verdict rests on the longest outage.

use std::time::Duration;

use fencepost_input::quantity::{DURATION_MAX, MS, SECOND, Span, nanos};
use fencepost_models::base::fault_targets::PRIMARY;
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue;
use fencepost_models::catalogue::targets::REPLICA;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::builder::{after_first_grant, at_event, permanent};
use super::fitting::scaled;
use super::probe::Probe;
use super::{Experiment, Result, SEEDS};
use crate::definition::fault::scene::Scene;
use crate::definition::fault::strike::can_fire;
use crate::definition::parameters::{Origin, Parameter};
use crate::definition::scenario::Scenario;
use crate::design::{Design, Test};
use crate::verdict::server_loss::{Fate, ServerLoss, Victim, hides_servers};

/// A wait that outlasts TCP's retransmissions, which take about 15 minutes, so that it does not act as a
/// request timeout.
const LONG_WAIT: Duration = Duration::from_secs(20 * 60);
/// The runs of each form at a request. They are shared among its occurrences, so there are more than usual.
const REQUEST_SEEDS: u64 = 3 * SEEDS;
/// The factor by which a design without an outage limit has fewer runs. No verdict rests on its longest
/// outage.
const SAMPLING: u64 = 5;
/// The longest job during which a server is lost at a random time.
const BRIEF_NS: i64 = 5 * SECOND;
/// The most jobs that are added to a leader's term.
const TERM_JOBS_MAX: i64 = 1_000;
/// The time for which a server that restarts is down.
const RESTART: Span = Span { low: 100 * MS, high: SECOND };

/// One way to lose a server.
pub struct Form {
    /// The scenario in which the server is lost.
    pub experiment: Experiment,
    /// The lost server and its fate, or `None` if the form is not such a simple loss.
    pub loss: Option<ServerLoss>,
    /// The number of runs.
    pub seeds: u64,
    /// Whether the failover test is inconclusive if the fault never fires.
    pub must_fire: bool,
}

/// A role or a node that can be lost.
struct LossTarget<'p> {
    victim: Victim,
    name: &'p str,
    /// Its share of a test's runs.
    seeds: u64,
}

/// A way in which a server is lost, whichever it is.
struct LossMode {
    fate: Fate,
    kind: FaultKind,
    /// The factor by which this mode has fewer runs than its target's share.
    seeds_divisor: u64,
    /// Whether the jobs are cut to [`BRIEF_NS`].
    shortens_jobs: bool,
}

/// Returns the time after which a replica replaces a silent primary, or `None` if the lock has no such
/// setting.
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
pub fn forms(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    let plain = |experiment| Form { experiment, loss: None, seeds: SEEDS, must_fire: true };
    let mut forms = losses(design, probe)?;
    if let Some(ns) = detection_ns(design) {
        // A primary that returns while it is being replaced attracts clients that then stay with a replica.
        // It therefore returns within 10 s of being declared dead.
        let down = Span { low: ns, high: (ns + 10 * SECOND).min(DURATION_MAX) };
        let kill = permanent(&FaultKind::Kill, target(design, PRIMARY.name), during_a_job(design));
        forms.insert(0, plain(server_fails(design, &Fault { duration_ns: Some(down), ..kill })?));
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

/// Returns an experiment in which each server is killed instead of losing power, or `None` if none loses
/// power.
pub fn with_kills(fitted: &Experiment, design: &Design) -> Result<Option<Experiment>> {
    let (scenario, row) = (&fitted.scenario, design.row());
    let mut faults = scenario.faults_of(row.lock).to_vec();
    faults.retain(|fault| can_fire(fault, row).is_ok());
    if faults.iter().all(|fault| fault.kind != FaultKind::PowerOff) {
        return Ok(None);
    }
    // Collect the custom parameters to which the faults refer, because the new scenario must declare those.
    let mut referenced = Vec::new();
    for fault in &mut faults {
        fault.map(|number| referenced.extend(number.parameter.clone()));
        if fault.kind == FaultKind::PowerOff {
            fault.kind = FaultKind::Kill;
        }
    }
    let is_needed = |parameter: &&Parameter| match parameter.known() {
        Some(_) => parameter.origin != Origin::Default,
        None => referenced.contains(&parameter.name),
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

/// Returns the targets whose loss can matter: every role that the lock declares, and every server, because
/// any of them may be the one in use. The runs are shared among equal servers, and minor roles get fewer.
fn loss_targets<'p>(design: &Design, probe: &'p Probe) -> Vec<LossTarget<'p>> {
    let roles = design.row().lock.family.fault_targets.roles.iter();
    let target = |victim, name, seeds| LossTarget { victim, name, seeds };
    match &probe.lock_servers[..] {
        [only] => vec![target(Victim::Only, only.as_str(), SEEDS)],
        [_, second, ..] if detection_ns(design).is_some() => {
            // A grant may need the confirmation of a replica, until the primary gives up on it.
            let replica = if roles.clone().any(|role| role.name == REPLICA) { REPLICA } else { second };
            let others = roles.filter(|role| **role != PRIMARY && role.name != replica);
            [target(Victim::Primary, PRIMARY.name, SEEDS), target(Victim::Replica, replica, SEEDS)]
                .into_iter()
                .chain(others.map(|role| target(Victim::Other, role.name, SEEDS / 4)))
                .collect()
        }
        servers => {
            let each = servers
                .iter()
                .map(|name| target(Victim::Other, &**name, SEEDS.div_ceil(servers.len() as u64)));
            roles.map(|role| target(Victim::Other, role.name, SEEDS)).chain(each).collect()
        }
    }
}

/// Returns the ways in which each server is lost. Clients notice a killed process at once, and a host without
/// power only by a timeout. A power loss can therefore cost far more, and gets twice the runs.
fn loss_modes(design: &Design) -> Vec<LossMode> {
    use Fate::{Dies, Restarts};
    use FaultKind::{Kill, PowerOff, Terminate};
    let has_long_jobs = design.parameters().work().high > BRIEF_NS;
    let mode =
        |fate, kind, seeds_divisor| LossMode { fate, kind, seeds_divisor, shortens_jobs: has_long_jobs };
    let mut modes = vec![
        mode(Dies, PowerOff, 1),
        mode(Dies, Kill, 2),
        mode(Restarts, PowerOff, 1),
        mode(Restarts, Kill, 2),
    ];
    // A long job may no longer fit its lease once each request waits for a dead server.
    if design.max_outage_ns().is_some() && has_long_jobs {
        modes.push(LossMode { shortens_jobs: false, ..mode(Dies, PowerOff, 4) });
    }
    // A server that crashes early may have saved nothing yet. One that shuts down has state to load.
    let startup = design.row().lock.profile().startup_setting.and_then(|name| design.parameters().get(name));
    if startup.is_some_and(|time| time.span.high > 0) {
        modes.push(mode(Restarts, Terminate, 2));
    }
    modes
}

/// Returns the forms in which one server dies for good or restarts: each mode of loss for each target.
pub fn losses(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    use Fate::{Dies, Restarts};
    use FaultKind::{Kill, PowerOff};
    let (mut forms, at, has_limit) = (Vec::new(), during_a_job(design), design.max_outage_ns().is_some());
    for LossMode { fate, kind, seeds_divisor, shortens_jobs } in loss_modes(design) {
        // The one endpoint of a hosted service stands for all of its servers, which do not die together.
        if fate == Dies && hides_servers(design.row().lock) {
            continue;
        }
        // A helper stands for a service that is replicated or supervised, so it restarts but is never gone
        // for good.
        let helpers = probe.helpers.iter().filter(|_| fate == Restarts && kind == Kill);
        let helpers = helpers.map(|name| LossTarget { victim: Victim::Helper, name, seeds: SEEDS / 2 });
        let targets = loss_targets(design, probe).into_iter().chain(helpers);
        for LossTarget { victim, name: target, seeds: share } in targets {
            let loss = ServerLoss { victim, fate };
            let seeds = share.div_ceil(seeds_divisor * if has_limit { 1 } else { SAMPLING });
            let mut experiment = server_is_lost(design, loss, &kind, target, at.clone())?;
            if shortens_jobs {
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
                // No lock survives the death of its only server, so more runs would show nothing new.
                seeds: if loss == ServerLoss::TOTAL { 2 } else { seeds },
                // A lock need not fill every role that it declares.
                must_fire: has_limit
                    && (!matches!(victim, Victim::Other | Victim::Helper)
                        || probe.lock_servers.iter().any(|server| server == target)),
            });
        }
    }
    Ok(forms)
}

/// Returns the scenario with two jobs for each client, whatever load the team has set. Waiters that are
/// blocked on a dead connection show as an outage only once the holder has no more jobs. Their second job
/// ends that outage.
fn near_the_end(mut experiment: Experiment) -> Result<Experiment> {
    experiment.scenario.set_to("jobs", Span::exactly(2))?;
    Ok(experiment)
}

/// Keeps only the last seconds of each job. There is no outage while a holder works, so a fault early in a
/// long job would show none.
fn shorten_jobs(scenario: &mut Scenario, design: &Design) -> Result<()> {
    // The default of `give_up_after` depends on the work, and is how long a client stays blocked.
    let original_wait = Span::exactly(nanos(scenario.run_config(design.row(), 0).give_up_after));
    let work = Span { low: design.parameters().work().low.min(SECOND), high: BRIEF_NS };
    scenario.set_to("work", work)?;
    design.adjust(scenario, "give_up_after", original_wait)
}

/// Gives a leader work for two leases. One that finishes sooner never finds out that it cannot renew.
fn outlast_term(scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<()> {
    let parameters = scenario.parameters_of(design.row().lock);
    let job_ns = parameters.work().low.midpoint(parameters.work().high).max(1);
    let jobs = parameters.jobs().high + (2 * nanos(probe.lease) / job_ns).min(TERM_JOBS_MAX);
    design.adjust(scenario, "jobs", Span::exactly(jobs))
}

/// Returns the forms in which a server dies with a request in flight, which its client then awaits or
/// resends. A random time rarely hits one.
pub fn forms_at_requests(design: &Design, probe: &Probe) -> Result<Vec<Form>> {
    let has_primary = detection_ns(design).is_some();
    // A fault at a message hits its receiver if that has the role.
    let (victim, role, seeds) = match design.row().lock.family.fault_targets.all {
        _ if has_primary => (Victim::Primary, PRIMARY, REQUEST_SEEDS),
        Some(role) if probe.lock_servers.len() > 1 => (Victim::Other, role, SEEDS / 2),
        _ => return Ok(Vec::new()),
    };
    /// The requests of one kind at which the server can die.
    struct Requests {
        event: &'static str,
        /// The range from which each run draws the request.
        occurrences: Span,
        /// Whether the design is certain to send such a request.
        is_sent: bool,
    }
    // A short job ends before its first renewal, and a leader may keep the lock.
    let is_released = !design.row().workload.elects_leader();
    let requests = [
        Requests { event: "acquire-request", occurrences: Span { low: 2, high: 12 }, is_sent: true },
        Requests { event: "renew-request", occurrences: Span { low: 1, high: 3 }, is_sent: false },
        Requests { event: "release-request", occurrences: Span { low: 1, high: 3 }, is_sent: is_released },
    ];
    let form = |Requests { event, occurrences, is_sent }| {
        let (loss, at) = (ServerLoss { victim, fate: Fate::Dies }, at_event(event, occurrences));
        let mut experiment = server_is_lost(design, loss, &FaultKind::PowerOff, role.name, at)?;
        // The wait of one client is an outage only once the others have no work left.
        design.adjust(&mut experiment.scenario, "jobs", Span::exactly(3))?;
        Ok(Form { experiment, loss: Some(loss), seeds, must_fire: is_sent && has_primary })
    };
    requests.into_iter().map(form).collect()
}

/// Returns the experiment in which a fault of this `kind` hits `server`, for good or for [`RESTART`].
fn server_is_lost(
    design: &Design,
    loss: ServerLoss,
    kind: &FaultKind,
    server: &str,
    at: Trigger<Span>,
) -> Result<Experiment> {
    let duration_ns = (loss.fate == Fate::Restarts).then_some(RESTART);
    let mut lost =
        server_fails(design, &Fault { duration_ns, ..permanent(kind, target(design, server), at) })?;
    let scenario = &mut lost.scenario;
    let config = scenario.run_config(design.row(), 0);
    // A host that returns resets its old connections. One that is gone leaves its clients to their timeouts.
    let is_awaited = loss.fate == Fate::Dies && loss != ServerLoss::TOTAL;
    if is_awaited && config.request_policy().timeout == Timeout::Never && config.give_up_after < LONG_WAIT {
        design.adjust(scenario, "give_up_after", Span::exactly(nanos(LONG_WAIT)))?;
        design.adjust(scenario, "limit", Span::exactly(nanos(config.limit + LONG_WAIT).min(DURATION_MAX)))?;
    }
    Ok(lost)
}

/// Returns the failover test of a cluster that has been reduced to one server, which can only restart.
pub(super) fn restart_of(design: &Design, server: &str) -> Result<Experiment> {
    let at = after_first_grant(Span::exactly(100 * MS));
    let restart =
        Fault { duration_ns: Some(RESTART), ..permanent(&FaultKind::PowerOff, target(design, server), at) };
    let builder = design.builder("The lock server restarts").fault(&restart);
    Ok(Experiment { lacks_replica: true, ..design.form_of(Test::Failover, &builder)? })
}

/// Returns an experiment in which a fault hits a server during the design's own jobs.
fn server_fails(design: &Design, fault: &Fault<Span>) -> Result<Experiment> {
    design.form_of(Test::Failover, &design.builder("A lock server fails").count("jobs", 8).fault(fault))
}
