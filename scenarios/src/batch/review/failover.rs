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
use super::runs::run_test;
use super::{Design, FaultTest, ReviewError};
use crate::batch::hunt::Hunt;
use crate::batch::hunt::space::head;
use crate::batch::hunt::trial::{SECOND, nanos};
use crate::definition::design::overrides;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::runner::Options;
use crate::syntax::quantity::{DURATION_MAX, Kind, Span};
use crate::verdict::design::outcome::FAILOVER;

/// The number of times that clients get more jobs, if they abandon all of them during an outage.
const EXTENSIONS_MAX: usize = 3;
/// A wait that outlasts TCP's retransmissions, so that it does not act as a request timeout.
const PATIENCE: Duration = Duration::from_secs(20 * 60);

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
    let run = |scenario| {
        let mut test = run_test(&design, scenario, hunt, options)?;
        for _ in 0..EXTENSIONS_MAX {
            if test.cut_off_outage_ns().zip(design.max_outage_ns()).is_some_and(|(ns, max_ns)| ns <= max_ns) {
                test = run_test(&design, outlasting(test.scenario, &design)?, hunt, options)?;
            }
        }
        Ok(test)
    };
    forms(&design, probe)?.into_iter().map(run).collect()
}

fn forms(design: &Design, probe: &Probe) -> Result<Vec<Scenario>, ReviewError> {
    // A custom lock need not have the role `primary`. Its failover is reported as not tested.
    let lock = design.row().lock;
    let setting = lock.profile().failover_setting.filter(|_| catalogue::is_built_in(lock.family));
    let detection_ns = setting.and_then(|(name, _)| design.parameters().get(name)).map(|it| it.span.high);
    let mut forms = Vec::new();
    if let Some(ns) = detection_ns {
        // A primary that returns while it is being replaced attracts clients that then stay with a replica.
        let down = Span { low: ns, high: (ns + 10 * SECOND).min(DURATION_MAX) }.written(Kind::Duration);
        forms.push(primary_fails(design, &format!("kind = \"kill\", duration = \"{down}\""))?);
    }
    if design.max_outage_ns().is_none() || !design.has_lock() {
        return Ok(forms);
    }
    if detection_ns.is_some() {
        // A host that returns resets its old connections. One that is gone leaves its clients to their timeouts.
        let mut gone = primary_fails(design, "kind = \"power-off\"")?;
        let config = gone.run_config(design.row(), 0);
        if config.request_policy().timeout == Timeout::Never && config.give_up_after < PATIENCE {
            design.adjust(&mut gone, "give_up_after", Span::exactly(nanos(PATIENCE)))?;
            design.adjust(
                &mut gone,
                "limit",
                Span::exactly(nanos(config.limit + PATIENCE).min(DURATION_MAX)),
            )?;
        }
        forms.push(gone);
    }
    // A client may notice a server whose process dies, but not one that loses power.
    let fitted = scaled(FAILOVER, design, probe, None)?;
    let mut killed = parse(&fitted.source.replace("\"power-off\"", "\"kill\""));
    let parameters = fitted.parameters_of(design.row.lock);
    overrides(&fitted).try_for_each(|it| killed.set(&parameters.flag(&it.name)))?;
    forms.extend([fitted, killed]);
    Ok(forms)
}

/// Returns a scenario in which a fault with these keys hits the primary during the design's own jobs.
fn primary_fails(design: &Design, keys: &str) -> Result<Scenario, ReviewError> {
    let (row, within_ms) = (design.row(), (design.parameters().work().high / 1_000_000).clamp(2, 5_000));
    // A failover without a setup of its own counts as the restart of a server without replicas.
    let mut scenario = parse(&format!(
        "{}[parameters]\njobs = 8\n\n[[setups]]\nlock = \"{}\"\n\
         faults = [{{ {keys}, target = \"primary\", at = \"first-grant + 1ms..{within_ms}ms\" }}]\n",
        head(row, "The primary fails", "The primary fails while clients contend for the lock."),
        row.lock.name,
    ));
    design.settings().iter().try_for_each(|it| scenario.set(it))?;
    Ok(scenario)
}

fn parse(text: &str) -> Scenario {
    Scenario::parse(FAILOVER, FAILOVER, text).expect("a built-in primary can be killed and can lose power")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::hunt::Property;

    #[test]
    fn only_a_client_that_stays_with_a_demoted_primary_stalls_when_it_returns() {
        let libraries = ["redisson", "redis-py", "shedlock-redis", "shedlock-jdbc", "spring-jdbc"];
        let placed = catalogue::deployments().into_iter().flat_map(|deployment| {
            libraries
                .into_iter()
                .filter_map(|name| catalogue::place(catalogue::lock(name).unwrap(), deployment.name))
        });
        let mut stalled = Vec::new();
        for lock in
            catalogue::built_in_locks().chain(placed).filter(|it| it.profile().failover_setting.is_some())
        {
            let row = Row { lock, fence: FenceMode::Off, workload: &WORKLOADS[0] };
            let mut settings = Design::defaults();
            if lock.profile().waits_for_fsync {
                settings.set("redis_persistence=always").unwrap();
            }
            let design = Design::new(&settings, row).unwrap();
            let (probe, hunt) = (Probe::new(&design, None).unwrap(), design.hunt(Property::Data).unwrap());
            let test = run_forms(&design, &probe, &hunt, &Options::default()).unwrap().remove(0);
            assert!(!test.result.lacks_fault() && !test.lacks_replica(), "{}", lock.name);
            stalled.extend((test.result.liveness_failures > 0).then_some(lock.name));
        }
        assert_eq!(stalled, ["redis-sentinel-stale"]);
    }
}
