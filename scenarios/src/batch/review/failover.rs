//! Runs the forms of a failover that show how long it lasts, and whether the clients recover from it.
//!
//! The headline scenario is aimed at a lost grant. Its few long jobs, and the time at which its primary returns, can hide
//! both.

use std::time::Duration;

use fencepost_checker::history::FenceMode;
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue;
use fencepost_models::workload::{Pace, WORKLOADS};

use super::fitting::{outlasting, scaled};
use super::probe::Probe;
use super::runs::{SEEDS, run_seeds};
use super::{Design, FaultTest, ReviewError};
use crate::batch::hunt::Hunt;
use crate::batch::hunt::space::head;
use crate::batch::hunt::trial::{SECOND, nanos};
use crate::definition::design::overrides;
use crate::definition::fault::scene::Scene;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::runner::Options;
use crate::syntax::quantity::{DURATION_MAX, Kind, Span};
use crate::verdict::design::outcome::{FAILOVER, REPLICA_FAILS};

const PRIMARY_FAILS: &str = "The primary fails";
/// The number of times that clients get more jobs, if they abandon all of them during an outage.
const EXTENSIONS_MAX: usize = 3;
/// A wait that outlasts TCP's retransmissions, so that it does not act as a request timeout.
const PATIENCE: Duration = Duration::from_secs(20 * 60);
/// The targets by which the families name a server that is not the primary.
const REPLICAS: [&str; 3] = ["replica", "postgres-2", "mysql-2"];
/// The runs of each form at a request. They are shared among its occurrences, so there are more than usual.
const REQUEST_SEEDS: u64 = 3 * SEEDS;

/// Runs each form that applies, until its outage ends or exceeds the team's limit.
pub(super) fn run_forms(
    design: &Design,
    probe: &Probe,
    hunt: &Hunt,
    options: &Options,
) -> Result<Vec<FaultTest>, ReviewError> {
    // Scheduled clients ask too seldom to show how long the lock is unavailable.
    let mut design = design.clone();
    if design.row().workload.pace == Pace::AtEachTick {
        design.row = Row { fence: FenceMode::Off, workload: &WORKLOADS[0], ..design.row };
        design.scenario.set("lock_at_least=0s")?;
    }
    let run = |scenario, seeds| {
        let mut test = run_seeds(&design, scenario, seeds, hunt, options)?;
        for _ in 0..EXTENSIONS_MAX {
            if test.cut_off_outage_ns().zip(design.max_outage_ns()).is_some_and(|(ns, max_ns)| ns <= max_ns) {
                test = run_seeds(&design, outlasting(test.scenario, &design)?, seeds, hunt, options)?;
            }
        }
        Ok(test)
    };
    let mut tests = forms(&design, probe)?
        .into_iter()
        .map(|it| run(it, SEEDS))
        .collect::<Result<Vec<_>, ReviewError>>()?;
    for (scenario, must_fire) in forms_at_requests(&design)? {
        let test = run(scenario, REQUEST_SEEDS)?;
        // A form that is kept although its fault never fired makes the failover test inconclusive.
        if must_fire || test.result.missing_faults().next().is_none() {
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

fn forms(design: &Design, probe: &Probe) -> Result<Vec<Scenario>, ReviewError> {
    let within_ms = (design.parameters().work().high / 1_000_000).clamp(2, 5_000);
    let at = format!("\"first-grant + 1ms..{within_ms}ms\"");
    let mut forms = Vec::new();
    if let Some(ns) = detection_ns(design) {
        // A primary that returns while it is being replaced attracts clients that then stay with a replica.
        let down = Span { low: ns, high: (ns + 10 * SECOND).min(DURATION_MAX) }.written(Kind::Duration);
        let fault = format!("kind = \"kill\", duration = \"{down}\", target = \"primary\", at = {at}");
        forms.push(server_fails(design, PRIMARY_FAILS, &fault)?);
    }
    if design.max_outage_ns().is_none() || !design.has_lock() {
        return Ok(forms);
    }
    if detection_ns(design).is_some() {
        forms.push(server_is_gone(design, PRIMARY_FAILS, "primary", &at)?);
        // A grant may need the confirmation of a replica, until the primary gives up on it.
        let scene = Scene::of_row(design.row());
        let replica =
            REPLICAS.into_iter().find(|it| scene.target(it).is_ok()).expect("a failover needs a replica");
        forms.push(server_is_gone(design, REPLICA_FAILS, replica, &at)?);
    }
    // A client may notice a server whose process dies, but not one that loses power.
    let fitted = scaled(FAILOVER, design, probe, None)?;
    let mut killed = parse(&fitted.source.replace("\"power-off\"", "\"kill\""));
    let parameters = fitted.parameters_of(design.row.lock);
    overrides(&fitted).try_for_each(|it| killed.set(&parameters.flag(&it.name)))?;
    forms.extend([fitted, killed]);
    Ok(forms)
}

/// Returns the forms in which the primary dies with a request in flight, which its client then awaits or resends. A
/// random time rarely hits one. Each form comes with `true` if the design must send its request.
fn forms_at_requests(design: &Design) -> Result<Vec<(Scenario, bool)>, ReviewError> {
    // A short job ends before its first renewal, and a leader may keep the lock.
    let requests = [
        ("acquire-request", "2..12", true),
        ("renew-request", "1..3", false),
        ("release-request", "1..3", !design.row().workload.elects_leader()),
    ];
    let applies = design.max_outage_ns().is_some() && detection_ns(design).is_some();
    let form = |(event, occurrences, must_fire)| {
        let at = format!("{{ event = \"{event}\", occurrence = \"{occurrences}\" }}");
        let mut scenario = server_is_gone(design, PRIMARY_FAILS, "primary", &at)?;
        // The wait of one client is an outage only once the others have no work left.
        design.adjust(&mut scenario, "jobs", Span::exactly(3))?;
        Ok((scenario, must_fire))
    };
    requests.into_iter().filter(|_| applies).map(form).collect()
}

/// A host that returns resets its old connections. One that is gone leaves its clients to their timeouts.
fn server_is_gone(design: &Design, title: &str, target: &str, at: &str) -> Result<Scenario, ReviewError> {
    let mut gone =
        server_fails(design, title, &format!("kind = \"power-off\", target = \"{target}\", at = {at}"))?;
    let config = gone.run_config(design.row(), 0);
    if config.request_policy().timeout == Timeout::Never && config.give_up_after < PATIENCE {
        design.adjust(&mut gone, "give_up_after", Span::exactly(nanos(PATIENCE)))?;
        design.adjust(&mut gone, "limit", Span::exactly(nanos(config.limit + PATIENCE).min(DURATION_MAX)))?;
    }
    Ok(gone)
}

/// Returns a scenario in which a fault with these keys hits a server during the design's own jobs.
fn server_fails(design: &Design, title: &str, keys: &str) -> Result<Scenario, ReviewError> {
    // A failover without a setup of its own counts as the restart of a server without replicas.
    let mut scenario = parse(&format!(
        "{}[parameters]\njobs = 8\n\n[[setups]]\nlock = \"{}\"\nfaults = [{{ {keys} }}]\n",
        head(design.row(), title, &format!("{title} while clients contend for the lock.")),
        design.row().lock.name,
    ));
    design.settings().iter().try_for_each(|it| scenario.set(it))?;
    Ok(scenario)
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
    fn every_lock_with_a_primary_has_all_forms() {
        for lock in catalogue::built_in_locks().filter(|it| it.profile().failover_setting.is_some()) {
            let design = limited(lock.name, "");
            let forms = forms(&design, &Probe::new(&design, None).unwrap()).unwrap();
            assert_eq!((forms.len(), forms_at_requests(&design).unwrap().len()), (5, 3), "{}", lock.name);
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
            let forms = forms_at_requests(&design).unwrap().into_iter().filter(|(_, must_fire)| *must_fire);
            let fired = forms.map(|(form, _)| {
                !run_seeds(&design, form, 3, &hunt, &Options::default()).unwrap().result.lacks_fault()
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
            let tests = run_forms(&design, &probe, &hunt, &Options::default()).unwrap();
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
            let test = run_forms(&design, &probe, &hunt, &Options::default()).unwrap().remove(0);
            assert!(!test.result.lacks_fault() && !test.lacks_replica(), "{}", lock.name);
            stalled.extend((test.result.liveness_failures > 0).then_some(lock.name));
        }
        assert_eq!(stalled, ["redis-sentinel-stale"]);
    }
}
