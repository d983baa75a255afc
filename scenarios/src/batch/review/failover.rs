//! Measures the outage after the loss of one lock server, and whether the clients recover from it.
//!
//! The headline scenarios are aimed at a lost grant. Their few long jobs, their choice of server and the time at which
//! it returns can hide both.

use std::time::Duration;

use fencepost_checker::history::FenceMode;
use fencepost_models::base::aims::PRIMARY;
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue;
use fencepost_models::workload::{Pace, WORKLOADS};

use super::fitting::{outlasting, scaled};
use super::probe::Probe;
use super::runs::{SEEDS, run_seeds};
use super::standstill::record_standstill;
use super::{Design, FaultTest, ReviewError};
use crate::batch::hunt::Hunt;
use crate::batch::hunt::trial::{SECOND, nanos};
use crate::definition::design::overrides;
use crate::definition::fault::scene::Scene;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::runner::Options;
use crate::syntax::quantity::{DURATION_MAX, Kind, Span};
use crate::verdict::design::outcome::FAILOVER;
use crate::verdict::design::server_loss::{Fate, ServerLoss, Victim, hides_servers};

/// The number of times that clients get more jobs, if they abandon all of them during an outage.
pub(super) const EXTENSIONS_MAX: usize = 3;
/// A wait that outlasts TCP's retransmissions, so that it does not act as a request timeout.
const PATIENCE: Duration = Duration::from_secs(20 * 60);
/// The targets by which the families name a server that is not the primary.
const REPLICAS: [&str; 3] = ["replica", "postgres-2", "mysql-2"];
/// The runs of each form at a request. They are shared among its occurrences, so there are more than usual.
const REQUEST_SEEDS: u64 = 3 * SEEDS;
/// The factor by which a design without an outage limit has fewer runs. No verdict rests on its longest outage.
const SAMPLING: u64 = 5;
/// The longest job during which a server is lost at a random time.
const BRIEF_NS: i64 = 5 * SECOND;
/// The most jobs that are added to a leader's term.
const TERM_JOBS_MAX: i64 = 1_000;

/// One way to lose a server.
struct Form {
    scenario: Scenario,
    loss: Option<ServerLoss>,
    seeds: u64,
    /// Whether the failover test is inconclusive if the fault never fires.
    must_fire: bool,
}

/// Runs each form that applies, until its outage ends or exceeds the team's limit. `seeds` is the number of runs of an
/// ordinary test.
pub(super) fn run_forms(
    design: &Design,
    probe: &Probe,
    seeds: u64,
    hunt: &Hunt,
    options: &Options,
) -> Result<Vec<FaultTest>, ReviewError> {
    // Scheduled clients ask too seldom to show how long the lock is unavailable.
    let mut design = design.clone();
    if design.row().workload.pace == Pace::AtEachTick {
        design.row = Row { fence: FenceMode::Off, workload: &WORKLOADS[0], ..design.row };
        design.scenario.set("lock_at_least=0s")?;
    }
    let mut tests: Vec<FaultTest> = Vec::new();
    for form in forms(&design, probe)? {
        // No outage is longer than one that never ends, and such runs are the slowest.
        let fate = form.loss.map(|it| it.fate);
        if fate.is_some() && tests.iter().any(|it| it.is_standstill && it.fate() == fate) {
            continue;
        }
        let run = |scenario| {
            let test = run_seeds(&design, scenario, (form.seeds * seeds).div_ceil(SEEDS), hunt, options)?;
            Ok::<_, ReviewError>(FaultTest { loss: form.loss, ..test })
        };
        let mut test = run(form.scenario)?;
        record_standstill(&mut test, &design, probe)?;
        for _ in 0..EXTENSIONS_MAX {
            if test.cut_off_outage_ns().zip(design.max_outage_ns()).is_some_and(|(ns, max_ns)| ns <= max_ns) {
                test = run(outlasting(test.scenario, &design)?)?;
            }
        }
        if form.must_fire || !test.result.lacks_fault() {
            tests.push(test);
        }
    }
    Ok(tests)
}

/// Returns the time after which a replica replaces a silent primary, or `None` if the lock has no such setting.
fn detection_ns(design: &Design) -> Option<i64> {
    // A custom lock need not have the role `primary`. Its failover is reported as not tested.
    let lock = design.row().lock;
    let (name, _) = lock.profile().failover_setting.filter(|_| catalogue::is_built_in(lock.family))?;
    Some(design.parameters().get(name)?.span.high)
}

/// Returns a trigger during one of the first jobs.
fn during_a_job(design: &Design) -> String {
    let within_ms = (design.parameters().work().high.min(BRIEF_NS) / 1_000_000).max(2);
    format!("\"first-grant + 1ms..{within_ms}ms\"")
}

fn forms(design: &Design, probe: &Probe) -> Result<Vec<Form>, ReviewError> {
    let plain = |scenario| Form { scenario, loss: None, seeds: SEEDS, must_fire: true };
    let mut forms = losses(design, probe)?;
    if let Some(ns) = detection_ns(design) {
        // A primary that returns while it is being replaced attracts clients that then stay with a replica.
        let down = Span { low: ns, high: (ns + 10 * SECOND).min(DURATION_MAX) }.written(Kind::Duration);
        let at = during_a_job(design);
        let fault = format!("kind = \"kill\", duration = \"{down}\", target = \"primary\", at = {at}");
        forms.insert(0, plain(server_fails(design, &fault)?));
    }
    if design.max_outage_ns().is_none() || !design.has_lock() {
        return Ok(forms);
    }
    // A client may notice a server whose process dies, but not one that loses power.
    let fitted = scaled(FAILOVER, design, probe, None)?;
    let mut killed = parse(&fitted.source.replace("\"power-off\"", "\"kill\""));
    let parameters = fitted.parameters_of(design.row.lock);
    overrides(&fitted).try_for_each(|it| killed.set(&parameters.flag(&it.name)))?;
    forms.extend([fitted, killed].map(plain));
    forms.extend(forms_at_requests(design, probe)?);
    Ok(forms)
}

/// Returns the targets whose loss can matter, each with its share of a test's runs: every role that the lock declares,
/// and every server, because any of them may be the one in use.
fn victims<'p>(design: &Design, probe: &'p Probe) -> Vec<(Victim, &'p str, u64)> {
    let roles = design.row().lock.family.aims.roles.iter();
    match &probe.lock_servers[..] {
        [only] => vec![(Victim::Only, only.as_str(), SEEDS)],
        _ if detection_ns(design).is_some() => {
            // A grant may need the confirmation of a replica, until the primary gives up on it.
            let scene = Scene::of_row(design.row());
            let replica =
                REPLICAS.into_iter().find(|it| scene.target(it).is_ok()).expect("a failover needs a replica");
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
fn losses(design: &Design, probe: &Probe) -> Result<Vec<Form>, ReviewError> {
    use Fate::{Dies, Restarts};
    let (mut forms, at, has_limit) = (Vec::new(), during_a_job(design), design.max_outage_ns().is_some());
    let is_long = design.parameters().work().high > BRIEF_NS;
    let kinds =
        [(Dies, "power-off", 1), (Dies, "kill", 2), (Restarts, "power-off", 1), (Restarts, "kill", 2)];
    // A long job may no longer fit its lease once each request waits for a dead server.
    let own_jobs = (has_limit && is_long).then_some((false, (Dies, "power-off", 4)));
    for (is_shortened, (fate, kind, divisor)) in kinds.map(|it| (is_long, it)).into_iter().chain(own_jobs) {
        if fate == Dies && hides_servers(design.row().lock) {
            continue;
        }
        // A helper stands for a service that is replicated or supervised, so it restarts but is never gone for good.
        let helpers = probe.helpers.iter().filter(|_| fate == Restarts && kind == "kill");
        let helpers = helpers.map(|it| (Victim::Helper, it.as_str(), SEEDS / 2));
        for (victim, target, share) in victims(design, probe).into_iter().chain(helpers) {
            let loss = ServerLoss { victim, fate };
            let seeds = share.div_ceil(divisor * if has_limit { 1 } else { SAMPLING });
            let mut scenario = server_is_lost(design, loss, kind, target, &at)?;
            if is_shortened {
                shorten_jobs(&mut scenario, design)?;
            }
            if design.row().workload.elects_leader() {
                outlast_term(&mut scenario, design, probe)?;
            }
            let may_block_waiters =
                kind == "power-off" && fate == Restarts && !design.row().workload.elects_leader();
            if has_limit && may_block_waiters {
                let scenario = near_the_end(&scenario)?;
                forms.push(Form { scenario, loss: Some(loss), seeds, must_fire: false });
            }
            forms.push(Form {
                scenario,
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
fn near_the_end(scenario: &Scenario) -> Result<Scenario, ReviewError> {
    let mut scenario = scenario.clone();
    scenario.set("jobs=2")?;
    Ok(scenario)
}

/// Keeps only the last seconds of each job. There is no outage while a holder works, so a fault early in a long job
/// would show none.
fn shorten_jobs(scenario: &mut Scenario, design: &Design) -> Result<(), ReviewError> {
    // The default of `give_up_after` depends on the work, and is how long a client stays blocked.
    let patience = Span::exactly(nanos(scenario.run_config(design.row(), 0).give_up_after));
    let work = Span { low: design.parameters().work().low.min(SECOND), high: BRIEF_NS };
    scenario.set(&format!("work={}", work.written(Kind::Duration)))?;
    design.adjust(scenario, "give_up_after", patience)
}

/// Gives a leader work for two leases. One that finishes sooner never finds out that it cannot renew.
fn outlast_term(scenario: &mut Scenario, design: &Design, probe: &Probe) -> Result<(), ReviewError> {
    let parameters = scenario.parameters_of(design.row().lock);
    let job_ns = parameters.work().low.midpoint(parameters.work().high).max(1);
    let jobs = parameters.jobs().high + (2 * nanos(probe.lease) / job_ns).min(TERM_JOBS_MAX);
    design.adjust(scenario, "jobs", Span::exactly(jobs))
}

/// Returns the forms in which a server dies with a request in flight, which its client then awaits or resends. A random
/// time rarely hits one.
fn forms_at_requests(design: &Design, probe: &Probe) -> Result<Vec<Form>, ReviewError> {
    let has_primary = detection_ns(design).is_some();
    // A fault at a message hits its receiver if that has the role.
    let (victim, role, seeds) = match design.row().lock.family.aims.all {
        _ if has_primary => (Victim::Primary, PRIMARY, REQUEST_SEEDS),
        Some(role) if probe.lock_servers.len() > 1 => (Victim::Other, role, SEEDS / 2),
        _ => return Ok(Vec::new()),
    };
    // A short job ends before its first renewal, and a leader may keep the lock.
    let requests = [
        ("acquire-request", "2..12", true),
        ("renew-request", "1..3", false),
        ("release-request", "1..3", !design.row().workload.elects_leader()),
    ];
    let form = |(event, occurrences, is_sent)| {
        let at = format!("{{ event = \"{event}\", occurrence = \"{occurrences}\" }}");
        let loss = ServerLoss { victim, fate: Fate::Dies };
        let mut scenario = server_is_lost(design, loss, "power-off", role.name, &at)?;
        // The wait of one client is an outage only once the others have no work left.
        design.adjust(&mut scenario, "jobs", Span::exactly(3))?;
        Ok(Form { scenario, loss: Some(loss), seeds, must_fire: is_sent && has_primary })
    };
    requests.into_iter().map(form).collect()
}

fn server_is_lost(
    design: &Design,
    loss: ServerLoss,
    kind: &str,
    target: &str,
    at: &str,
) -> Result<Scenario, ReviewError> {
    let down = if loss.fate == Fate::Restarts { ", duration = \"100ms..1s\"" } else { "" };
    let mut lost =
        server_fails(design, &format!("kind = \"{kind}\", target = \"{target}\", at = {at}{down}"))?;
    let config = lost.run_config(design.row(), 0);
    // A host that returns resets its old connections. One that is gone leaves its clients to their timeouts.
    let is_awaited = loss.fate == Fate::Dies && loss != ServerLoss::TOTAL;
    if is_awaited && config.request_policy().timeout == Timeout::Never && config.give_up_after < PATIENCE {
        design.adjust(&mut lost, "give_up_after", Span::exactly(nanos(PATIENCE)))?;
        design.adjust(&mut lost, "limit", Span::exactly(nanos(config.limit + PATIENCE).min(DURATION_MAX)))?;
    }
    Ok(lost)
}

/// Returns the failover test of a cluster that has been reduced to one server, which can only restart.
pub(super) fn restart_of(design: &Design, server: &str) -> Result<Scenario, ReviewError> {
    let fault = format!(
        "kind = \"power-off\", target = \"{server}\", at = \"first-grant + 100ms\", duration = \"100ms..1s\""
    );
    design.written(FAILOVER, "The lock server restarts", &format!("faults = [{{ {fault} }}]\n"))
}

/// Returns a scenario in which a fault with these keys hits a server during the design's own jobs.
fn server_fails(design: &Design, keys: &str) -> Result<Scenario, ReviewError> {
    // A failover without a setup of its own counts as the restart of a server without replicas.
    let lock = design.row().lock.name;
    let body = format!("[parameters]\njobs = 8\n\n[[setups]]\nlock = \"{lock}\"\nfaults = [{{ {keys} }}]\n");
    design.written(FAILOVER, "A lock server fails", &body)
}

fn parse(text: &str) -> Scenario {
    Scenario::parse(FAILOVER, FAILOVER, text).expect("a built-in server can be killed and can lose power")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::hunt::Property;
    use crate::definition::expectation::Measure;

    const MAX_OUTAGE_NS: u64 = 45_000_000_000;

    fn design(lock: &str, settings: &str) -> Design {
        let mut given = Design::defaults();
        settings.split_whitespace().for_each(|it| given.set(it).unwrap());
        let row =
            Row { lock: catalogue::lock(lock).unwrap(), fence: FenceMode::Off, workload: &WORKLOADS[0] };
        Design::new(&given, row).unwrap()
    }

    fn limited(lock: &str, settings: &str) -> Design {
        design(lock, settings).with_max_outage(MAX_OUTAGE_NS)
    }

    #[test]
    fn every_lock_has_a_server_that_dies_and_one_that_restarts() {
        for lock in catalogue::built_in_locks() {
            let design = design(lock.name, "");
            let forms = losses(&design, &Probe::new(&design, None).unwrap()).unwrap();
            let has = |fate| forms.iter().any(|it| it.loss.unwrap().fate == fate);
            let expected = [design.has_lock() && lock.family.name != "dynamodb", design.has_lock()];
            assert_eq!([Fate::Dies, Fate::Restarts].map(has), expected, "{}", lock.name);
        }
    }

    #[test]
    fn the_helpers_of_a_lock_restart() {
        for (lock, helpers) in [
            ("redis", &[][..]),
            ("postgres-advisory", &[]),
            ("postgres-advisory-pgbouncer", &["pgbouncer"]),
            ("redis-managed", &["controller"]),
        ] {
            let design = limited(lock, "");
            let (probe, hunt) = (Probe::new(&design, None).unwrap(), design.hunt(Property::Data).unwrap());
            assert_eq!(probe.helpers, helpers, "{lock}");
            let restart = ServerLoss { victim: Victim::Helper, fate: Fate::Restarts };
            let forms = losses(&design, &probe).unwrap().into_iter().filter(|it| it.loss == Some(restart));
            let run = |form: Form| run_seeds(&design, form.scenario, 2, &hunt, &Options::default()).unwrap();
            assert_eq!(forms.map(run).filter(|it| !it.result.lacks_fault()).count(), helpers.len(), "{lock}");
        }
    }

    /// Returns the built-in locks with a primary, and these libraries on each deployment that has one.
    fn with_a_primary(libraries: &[&str]) -> Vec<Design> {
        let placed = catalogue::deployments().into_iter().flat_map(|deployment| {
            libraries
                .iter()
                .filter_map(|name| catalogue::place(catalogue::lock(name).unwrap(), deployment.name))
        });
        let locks =
            catalogue::built_in_locks().chain(placed).filter(|it| it.profile().failover_setting.is_some());
        let settings = |waits_for_fsync| if waits_for_fsync { "redis_persistence=always" } else { "" };
        locks.map(|lock| design(lock.name, settings(lock.profile().waits_for_fsync))).collect()
    }

    #[test]
    fn a_primary_dies_at_every_request_that_a_client_must_send() {
        let designs = with_a_primary(&Vec::from_iter(catalogue::libraries().iter().map(|it| it.lock.name)));
        assert!(designs.len() > with_a_primary(&[]).len());
        for design in designs.into_iter().map(|it| it.with_max_outage(MAX_OUTAGE_NS)) {
            let hunt = design.hunt(Property::Data).unwrap();
            let forms = forms_at_requests(&design, &Probe::new(&design, None).unwrap()).unwrap();
            let fired = forms.into_iter().filter(|it| it.must_fire).map(|form| {
                !run_seeds(&design, form.scenario, 3, &hunt, &Options::default())
                    .unwrap()
                    .result
                    .lacks_fault()
            });
            assert_eq!(Vec::from_iter(fired), [true; 2], "{}", design.row().lock.name);
        }
    }

    #[test]
    fn a_dead_replica_or_a_request_in_flight_can_cause_the_longest_outage() {
        for (lock, settings, seconds, is_replica) in [
            // The primary counts a silent replica as connected for 60 s.
            ("redisson@cluster", "", 55..65, true),
            ("redisson@cluster", "redis_replicas=2", 15..45, false),
            // The wait for the row lock ends after 90 s of silence, unless a socket timeout ends it first.
            ("mysql-replicated-lease", "", 45..95, false),
            ("mysql-replicated-lease", "request_timeout=3s", 10..27, false),
            // A renewal that is resent to the new primary starts a full lease there.
            ("redisson@managed", "work=2s..12s", 43..60, false),
        ] {
            let design = limited(lock, settings);
            let (probe, hunt) = (Probe::new(&design, None).unwrap(), design.hunt(Property::Data).unwrap());
            let tests = run_forms(&design, &probe, SEEDS, &hunt, &Options::default()).unwrap();
            let outage = |it: &FaultTest| {
                (it.result.measure(Measure::OutageMaxMs).unwrap().value / 1_000, it.hits_replica())
            };
            let worst = tests.iter().map(outage).max().unwrap();
            assert!(seconds.contains(&worst.0) && worst.1 == is_replica, "{lock} {settings}: {worst:?}");
        }
    }

    #[test]
    fn only_a_client_that_stays_with_a_demoted_primary_stalls_when_it_returns() {
        let libraries = ["redisson", "redis-py", "shedlock-redis", "shedlock-jdbc", "spring-jdbc"];
        let mut stalled = Vec::new();
        for design in with_a_primary(&libraries) {
            let lock = design.row().lock;
            let (probe, hunt) = (Probe::new(&design, None).unwrap(), design.hunt(Property::Data).unwrap());
            let form = forms(&design, &probe).unwrap().remove(0).scenario;
            let test = run_seeds(&design, form, SEEDS, &hunt, &Options::default()).unwrap();
            assert!(!test.result.lacks_fault() && !test.lacks_replica(), "{}", lock.name);
            stalled.extend((test.result.liveness_failures > 0).then_some(lock.name));
        }
        assert_eq!(stalled, ["redis-sentinel-stale"]);
    }
}
