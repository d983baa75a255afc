//! Scenarios in which the first holder stops for good while another client waits: during its job, or in the middle of
//! an operation on the lock.
//!
//! An operation of several requests can leave more behind than a lease. A transaction on a lease row, for example,
//! keeps that row locked until the database ends the session.

use fencepost_checker::history::FenceMode;
use fencepost_input::quantity::{DURATION_MAX, SECOND, Span, nanos};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::WORKLOADS;
use fencepost_scenarios::definition::scenario::Row;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::execution::row::Example;
use fencepost_scenarios::experiment::builder::{Builder, after_first_grant, at_event, permanent};
use fencepost_scenarios::experiment::messages::responses;
use fencepost_scenarios::experiment::probe::Probe;
use fencepost_sim::fault::{FaultKind, Target, Trigger};

use super::{Failure, ReviewError};

/// Returns a run in which a fault of this kind stops the holder during its job.
pub(super) fn at_work(design: &Design, kind: &FaultKind) -> Result<Failure, ReviewError> {
    // Half of the shortest job is after the responses that follow a grant, and before the release.
    let after_us = (design.parameters().work().low / 2_000).clamp(1, 1_000_000);
    stopped(design, kind, "holder", after_first_grant(Span::exactly(after_us * 1_000)))
}

/// The result of stopping a holder in the middle of its operations.
#[derive(Default)]
pub(super) struct MidOperation {
    /// Whether the result is complete: the fault fired at every response, or until a run exceeded the limit.
    pub is_tested: bool,
    /// The worst run, if its outage matters beside the one after the same fault during a job.
    pub worst: Option<(Outage, Failure)>,
}

/// Stops the holder at each response of its acquire, its first renewal and its release. `at_work` is the outage after
/// the same fault during a job.
///
/// Only a design with an outage limit is tested. The window is about a millisecond, so others get a caveat.
pub(super) fn mid_operation(
    design: &Design,
    probe: &Probe,
    kind: &FaultKind,
    at_work: Option<Outage>,
) -> Result<MidOperation, ReviewError> {
    let is_within_limit = |outage: &Outage| !design.is_exceeded_by(*outage);
    let applies = design.has_lock() && design.max_outage_ns().is_some();
    // A design that already exceeds its limit needs no worse case.
    let Some(at_work) = at_work.filter(|outage| applies && is_within_limit(outage)) else {
        return Ok(MidOperation::default());
    };
    let [work, limit] = probe.work_and_limit().map(|time| nanos(time).min(DURATION_MAX));
    let stopped_at = |event: &str, occurrence: i64| {
        let mut run = stopped(design, kind, "client", at_event(event, Span::exactly(occurrence)))?;
        // The team's own values could end the wait, or the run, before the outage ends.
        let load = [("clients", 2), ("jobs", 1), ("work", work), ("limit", limit), ("give_up_after", limit)];
        load.into_iter().try_for_each(|(name, value)| run.scenario.set_to(name, Span::exactly(value)))?;
        Ok::<_, ReviewError>((run.scenario.run_config(run.row, run.example.seed), run))
    };
    let (stopped_at_grant, _) = stopped_at("grant", 1)?;
    let calm = RunConfig { faults: Vec::new(), ..stopped_at_grant };
    let (responses, has_released) = responses(&calm);
    let (mut is_tested, mut worst) = (has_released && !responses.is_empty(), None);
    // An outage within the limit is reported only if it is more than a tenth longer than the one during a job.
    let mut longest_ns = at_work.ns + at_work.ns / 10;
    for (event, occurrence) in responses {
        let (config, run) = stopped_at(event, occurrence)?;
        match probe.outage_in(&config)? {
            Some(outage) if !is_within_limit(&outage) => {
                return Ok(MidOperation { is_tested: true, worst: Some((outage, run)) });
            }
            Some(outage) if outage.ns > longest_ns => (longest_ns, worst) = (outage.ns, Some((outage, run))),
            Some(_) => {}
            None => is_tested = false,
        }
    }
    Ok(MidOperation { is_tested, worst })
}

/// Returns a run of two clients with one job each, in which a permanent fault stops the one with `role`.
fn stopped(design: &Design, kind: &FaultKind, role: &str, at: Trigger<Span>) -> Result<Failure, ReviewError> {
    let row = Row { fence: FenceMode::Off, workload: &WORKLOADS[0], ..design.row() };
    let builder =
        Builder::new(row, "The holder stops", "The holder stops for good, while another client waits.")
            .seeds(1)
            .count("clients", 2)
            .count("jobs", 1)
            .duration("give_up_after", 24 * 3_600 * SECOND)
            .fault(&permanent(kind, Target::Role(role.to_owned()), at));
    let scenario = design.build("holder-stops", &builder)?;
    Ok(Failure { scenario, row, example: Example::of(0) })
}

#[cfg(test)]
mod tests {
    use fencepost_models::catalogue;
    use fencepost_scenarios::definition::fault::PAUSE;

    use super::*;

    fn limited(lock: &str, settings: &str) -> Design {
        let mut given = Design::defaults();
        settings.split_whitespace().chain(["lease=20s"]).for_each(|setting| given.set(setting).unwrap());
        let row =
            Row { lock: catalogue::lock(lock).unwrap(), fence: FenceMode::Version, workload: &WORKLOADS[0] };
        Design::new(&given, row).unwrap().with_max_outage(60_000_000_000)
    }

    /// Returns whether a dead and a paused holder break a limit of one minute only in the middle of an operation.
    fn exceeds_limit(lock: &str, settings: &str) -> [bool; 2] {
        let design = limited(lock, settings);
        let probe = Probe::new(&design, None).unwrap();
        [FaultKind::PowerOff, PAUSE].map(|fault| {
            let at_work = probe.outage(&fault).unwrap();
            assert!(!design.is_exceeded_by(at_work.unwrap()), "{lock} {settings}");
            let MidOperation { is_tested, worst } = mid_operation(&design, &probe, &fault, at_work).unwrap();
            assert!(is_tested, "{lock} {settings}");
            worst.is_some_and(|(outage, _)| design.is_exceeded_by(outage))
        })
    }

    #[test]
    fn a_transaction_on_a_lease_row_outlasts_the_lease_until_the_session_ends() {
        for (lock, settings, expected) in [
            ("shedlock-jdbc-db-time@mysql", "", [true, true]),
            ("shedlock-jdbc-db-time@mysql", "give_up_after=5s limit=30s request_timeout=5s", [true, true]),
            ("shedlock-jdbc-db-time@mysql", "mysql_wait_timeout=30s", [false, false]),
            ("spring-jdbc", "", [true, true]),
            // The host of a paused process still responds to keepalives.
            ("spring-jdbc", "postgres_keepalives_idle=10s postgres_user_timeout=30s", [false, true]),
            ("spring-jdbc", "postgres_idle_timeout=30s", [false, false]),
        ] {
            assert_eq!(exceeds_limit(lock, settings), expected, "{lock} {settings}");
        }
    }

    #[test]
    fn a_holder_whose_release_never_succeeds_is_not_tested() {
        let design = limited("redis-py", "work=40s");
        let probe = Probe::new(&design, None).unwrap();
        let at_work = probe.outage(&FaultKind::PowerOff).unwrap();
        assert!(!design.is_exceeded_by(at_work.unwrap()));
        assert!(!mid_operation(&design, &probe, &FaultKind::PowerOff, at_work).unwrap().is_tested);
    }

    #[test]
    fn an_atomic_operation_leaves_only_a_lease_behind() {
        for lock in
            ["redis", "redisson", "redlock", "etcd", "zookeeper", "redisson@cluster", "redisson@managed"]
        {
            assert_eq!(exceeds_limit(lock, ""), [false, false], "{lock}");
        }
    }
}
