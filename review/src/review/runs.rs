//! Runs one scenario or one hunt on a design.

use fencepost_input::distinct::distinct;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::experiment::{self, Experiment};

use super::{FaultTest, ReviewError};
use crate::hunt::{Hunt, Property, Report, Request};

/// Runs one scripted test in `seeds` seeds. `hunt` only names the cause and the blame of the first harmed run.
pub(super) fn run_seeds(
    design: &Design,
    experiment: Experiment,
    seeds: u64,
    hunt: &Hunt,
    options: &Options,
) -> Result<FaultTest, ReviewError> {
    run_counting(design, experiment, seeds, hunt, options, &|| {})
}

/// Runs a test like [`run_seeds`], and calls `tick` after each run.
pub(super) fn run_counting(
    design: &Design,
    Experiment { test, scenario, lacks_replica }: Experiment,
    seeds: u64,
    hunt: &Hunt,
    options: &Options,
    tick: &(dyn Fn() + Sync),
) -> Result<FaultTest, ReviewError> {
    let selection = Selection { rows: vec![(design.row(), seeds)], first_seed: 0 };
    let mut results = run_scenario(&scenario, &selection, options, tick)?;
    let result = results.rows.pop().filter(|_| !results.interrupted).ok_or(ReviewError::Interrupted)?;
    let failing = result.first_harmed_seed().map(|seed| scenario.run_config(design.row(), seed));
    let violation =
        failing.and_then(|config| hunt.observe_alone(&config, None)?.violations.into_iter().next());
    let (cause, blame) = violation.map_or((None, None), |violation| (Some(violation.cause), violation.blame));
    Ok(FaultTest { cause, blame, ..FaultTest::new(design, test, scenario, lacks_replica, result) })
}

/// Runs a hunt to the end of its budget, and returns its report.
pub(super) fn finished(hunt: &Hunt, mut report: Report, options: &Options) -> Result<Report, ReviewError> {
    hunt.run(&mut report, options, &mut |_| {})?;
    report.complete.then_some(report).ok_or(ReviewError::Interrupted)
}

/// Prepares a hunt that cannot vary a design's settings.
pub(super) fn hunt_of(design: &Design, property: Property) -> Result<Hunt, ReviewError> {
    let mut scenario = experiment::defaults();
    // Some job length outlasts any timeout, so a stall that needs an invented one says nothing about the design.
    let work = (property == Property::Liveness).then(|| design.parameters().flag("work"));
    for setting in distinct(design.hunt_settings().into_iter().chain(work)) {
        scenario.set(&setting)?;
    }
    let request = Request {
        fence: Some(fence_name(design.row.fence).to_owned()),
        workload: Some(design.row.workload.name.to_owned()),
        property,
        ..Request::new(design.row.lock.name)
    };
    Ok(Hunt::new(&scenario, &request)?)
}

impl From<FaultTest> for Experiment {
    fn from(FaultTest { test, scenario, lacks_replica, .. }: FaultTest) -> Experiment {
        Experiment { test, scenario, lacks_replica }
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::FenceMode;
    use fencepost_models::catalogue;
    use fencepost_scenarios::definition::scenario::Row;
    use fencepost_scenarios::design::Test;
    use fencepost_scenarios::experiment::SEEDS;
    use fencepost_scenarios::verdict::Claim;

    use super::*;
    use crate::hunt::Property;
    use crate::review::Outcome;

    fn tested(test: Test, workload: &str, settings: &[&str]) -> (Design, FaultTest) {
        let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload(workload).unwrap());
        let design =
            Design::new(&Design::defaults(), Row { lock, fence: FenceMode::Idempotency, workload }).unwrap();
        let mut experiment = design.configure(test).unwrap();
        settings.iter().for_each(|setting| experiment.scenario.set(setting).unwrap());
        let test = run_seeds(
            &design,
            experiment,
            SEEDS,
            &hunt_of(&design, Property::Data).unwrap(),
            &Options::default(),
        );
        (design, test.unwrap())
    }

    #[test]
    fn the_clock_test_of_a_leader_needs_a_write_and_a_complete_run() {
        let (design, mut test) = tested(Test::ClockStep, "leader", &[]);
        assert!(test.result.lacks_fault());
        assert_eq!(test.claim(), Claim::Withstands);
        test.result.writes_applied = 0;
        let outcome = FaultTest::new(&design, test.test, test.scenario, false, test.result).outcome;
        assert!(matches!(outcome, Outcome::Inconclusive(_)), "{outcome:?}");
        let (_, cut_off) = tested(Test::ClockStep, "leader", &["limit=4s", "jobs=100"]);
        assert!(cut_off.result.writes_applied > 0);
        assert!(matches!(cut_off.outcome, Outcome::Inconclusive(reason) if reason.contains("time limit")));
    }

    #[test]
    fn a_form_whose_fault_never_fired_makes_its_test_inconclusive() {
        let (_, mut test) = tested(Test::Pause, "invoice", &[]);
        test.record_form(&test.clone());
        test.record_form(&tested(Test::ClockStep, "invoice", &["limit=1ms"]).1);
        assert_eq!(test.outcome, Outcome::Overlapped);
        test.record_form(&tested(Test::Pause, "invoice", &["limit=1ms"]).1);
        assert!(matches!(test.outcome, Outcome::Inconclusive(reason) if reason.contains("never fired")));
    }
}
