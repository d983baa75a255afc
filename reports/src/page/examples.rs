//! Chooses the run that illustrates each lock in a scenario report.

use std::cmp::Reverse;

use fencepost_checker::analyse;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::{Count, Measure};
use fencepost_scenarios::internal::fence_label;
use fencepost_scenarios::trial::Change;
use fencepost_scenarios::verdict::{LockVerdict, Standing, Verdicts};
use fencepost_scenarios::{Example, Results, Row, RowResult, Scenario, builtin};

use super::exhibit::{Exhibit, Run, outcome};
use super::pair::{Pair, Simulation};
use super::shrink::Case;
use crate::numbers::counted;
use crate::signal::Signal;
use crate::story::Story;

/// The runs shown for one lock.
pub(super) struct Illustration {
    /// A sentence on how they were chosen.
    pub(super) origin: String,
    pub(super) pair: Pair,
}

/// Shows a lock's simplest failure. `in_depth` also [investigates](Simulation::investigate) it.
pub(super) fn illustrate(
    scenario: &Scenario,
    results: &Results,
    verdicts: &Verdicts<'_>,
    lock: &LockVerdict<'_>,
    in_depth: bool,
    program: &Program,
) -> Option<Illustration> {
    if scenario.measurement().is_some() {
        return recorded(scenario, lock, results.first_seed, program);
    }
    let (case, origin) = match failure(lock) {
        Some((row, seed)) => {
            let case = Case::new(scenario, row, seed).shrunk();
            let config = case.config();
            let (clients, jobs) =
                (counted(config.clients.into(), "client"), counted(config.jobs.into(), "job"));
            (case, format!("The simplest failing run found: {clients} with {jobs} each."))
        }
        None => {
            weak_spot(scenario, verdicts, lock).unwrap_or_else(|| slowest(scenario, lock, results.first_seed))
        }
    };
    let is_credible = |change: &Change| !verdicts.refutes(case.row, change);
    // A fence protects the data. If it removes a double holder, that is chance.
    let fences = lock.fences.iter().filter(|_| lock.has_wrong_data());
    let fences: Vec<Change> = fences.copied().map(Change::Fence).collect();
    let simulation = Simulation::of(&case)?;
    let mut pair = simulation.pair(&fences, is_credible, lock.lock.name, program);
    if in_depth {
        simulation.investigate(&mut pair.first);
    }
    Some(Illustration { origin, pair })
}

/// Returns the first run with wrong data, or else with a double holder.
fn failure(lock: &LockVerdict<'_>) -> Option<(Row, u64)> {
    let first =
        |seed: fn(&RowResult) -> Option<u64>| lock.rows.iter().find_map(|it| Some((it.row, seed(it)?)));
    first(RowResult::first_harmed_seed)
        .or_else(|| first(|row| Some(row.tally(Count::DoubleHolders).first?.seed)))
}

/// Runs the experiment in which, according to the scenario, a clean lock fails.
fn weak_spot(scenario: &Scenario, verdicts: &Verdicts<'_>, lock: &LockVerdict<'_>) -> Option<(Case, String)> {
    let explanation = scenario.explanation_of(lock.lock).filter(|_| lock.standing == Standing::NotReached)?;
    let experiment = explanation.counterexample?;
    let mut other = match &experiment.scenario {
        // A report in which nothing failed should show its own runs, not those of another scenario.
        Some(_) if verdicts.locks().iter().all(|it| it.is_baseline() || !it.has_wrong_data()) => return None,
        Some(name) => builtin::find(name)?.scenario().ok()?,
        None if experiment.settings.is_empty() || lock.rows[0].is_about_availability() => return None,
        None => scenario.clone(),
    };
    experiment.settings.iter().try_for_each(|setting| other.set(setting)).ok()?;
    let case = Case::new(&other, lock.rows[0].row, 0);
    let failing = case.samples().filter(|run| run.analysis.findings_total > 0);
    let seed = failing.min_by_key(|run| outcome(&run.analysis).signal)?.seed;
    let changes =
        experiment.scenario.iter().map(|name| format!("scenario {name}")).chain(experiment.settings);
    let origin = format!(
        "No run in the chart failed. This one, with {}, does.",
        changes.collect::<Vec<_>>().join(" and ")
    );
    Some((Case { example: Example::of(seed), ..case }.shrunk(), origin))
}

/// Returns a run with a stall or another violation, or else the one with the longest outage.
fn slowest(scenario: &Scenario, lock: &LockVerdict<'_>, first_seed: u64) -> (Case, String) {
    let stalled = lock.rows.iter().filter(|it| it.liveness_failures > 0);
    let violating = stalled.chain(&lock.rows).find_map(|it| {
        Some((it.row, it.first_example_seed()?, "first run with a stall or a broken guarantee"))
    });
    let outages = lock.rows.iter().filter_map(|it| Some((it.row, it.measure(Measure::OutageMaxMs)?)));
    let longest = outages.min_by_key(|(_, outage)| Reverse(outage.value));
    let longest =
        longest.and_then(|(row, outage)| Some((row, outage.example?.seed, "run with the longest outage")));
    let (row, seed, which) = violating.or(longest).unwrap_or((lock.rows[0].row, first_seed, "first run"));
    (
        Case::new(scenario, row, seed),
        format!("No run had a double holder or wrong data. This is the {which}."),
    )
}

/// Shows a lock's worst run on real servers and, if its data is wrong, one in which a fence held.
fn recorded(
    scenario: &Scenario,
    lock: &LockVerdict<'_>,
    first_seed: u64,
    program: &Program,
) -> Option<Illustration> {
    let exhibit = |(row, seed): (Row, u64), suffix: char| {
        let output = scenario.measurement()?.run(row, seed)?;
        let analysis = analyse(&output.header, &output.entries).ok()?;
        let story = Story::new(row.workload, &output.header, &output.entries, &analysis);
        let command = command_line::replay(program, scenario, row, Example::of(seed));
        Some(Exhibit::new(
            Run::new(row, seed, output, &analysis),
            &story,
            None,
            None,
            &format!("run-{suffix}"),
            command,
        ))
    };
    let (slowest, _) = slowest(scenario, lock, first_seed);
    let mut pair = Pair::single(exhibit(failure(lock).unwrap_or((slowest.row, slowest.example.seed)), 'a')?);
    let mut held = lock.rows.iter().filter(|it| lock.has_wrong_data() && lock.supports(it.row.fence));
    pair.second = held.find_map(|it| {
        let mut fenced = exhibit((it.row, it.tally(Count::DoubleHolders).first?.seed), 'b')?;
        fenced.title = format!("Another run, with --fence {}", fence_label(it.row.fence));
        fenced.stage.outcome.signal = Signal::Pass;
        Some(fenced)
    });
    Some(Illustration {
        origin: "As recorded: a real run can be neither shrunk nor repeated.".to_owned(),
        pair,
    })
}
