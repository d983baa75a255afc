//! Chooses the run that illustrates each lock in a scenario report.
//!
//! The first choice is the lock's simplest failure. A lock that never failed gets its known counterexample, so that
//! it does not look safe, or else its run with the worst availability.

use fencepost_checker::analyse;
use fencepost_input::shell::Program;
use fencepost_reports::numbers::counted;
use fencepost_reports::signal::Signal;

use super::exhibit::{Exhibit, Run, outcome};
use super::pair::{Pair, Simulation};
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::example::shrink::Case;
use crate::example::{Shows, first_seed_with, most_telling};
use crate::file::builtin;
use crate::file::change::Change;
use crate::output::command_line;
use crate::story::Story;
use crate::verdict::{LockVerdict, Standing, Verdicts};
use crate::{Example, Results, Row, Scenario};

/// The runs shown for one lock.
pub(super) struct Illustration {
    /// A sentence on how they were chosen.
    pub(super) origin: String,
    pub(super) pair: Pair,
}

/// Chooses and draws a lock's run. `in_depth` also [investigates](Simulation::investigate) it.
///
/// Returns `None` if the run's history is missing or contradicts itself.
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
    let (row, seed, shows) = telling_run(lock, results.first_seed);
    let case = Case::new(scenario, row, seed);
    let without_failure = |which| {
        let origin = format!("No run had a double holder or wrong data. This is the {which}.");
        known_counterexample(scenario, verdicts, lock).unwrap_or_else(|| (case.clone(), origin))
    };
    let (case, origin) = match shows {
        Some(Shows::WrongData | Shows::DoubleHolder) => {
            let case = case.shrunk();
            let config = case.config();
            let (clients, jobs) =
                (counted(config.clients.into(), "client"), counted(config.jobs.into(), "job"));
            (case, format!("The simplest failing run found: {clients} with {jobs} each."))
        }
        Some(Shows::Violation) => without_failure("first run with a stall or a broken guarantee"),
        Some(Shows::Outage(_)) => without_failure("run with the longest outage"),
        None => without_failure("first run"),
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

/// Returns a lock's most telling run and what it shows, or else its first run.
fn telling_run(lock: &LockVerdict<'_>, first_seed: u64) -> (Row, u64, Option<Shows>) {
    let first = (lock.rows[0].row, first_seed, None);
    most_telling(&lock.rows).map_or(first, |run| (run.result.row, run.seed, Some(run.shows)))
}

/// Runs the experiment in which, according to the scenario, a clean lock fails. Returns its worst run, shrunk, and
/// the sentence for [`Illustration::origin`].
fn known_counterexample(
    scenario: &Scenario,
    verdicts: &Verdicts<'_>,
    lock: &LockVerdict<'_>,
) -> Option<(Case, String)> {
    if lock.standing != Standing::NotReached {
        return None;
    }
    let experiment = scenario.explanation_of(lock.lock)?.counterexample?;
    let is_report_clean = verdicts.locks().iter().all(|other| other.is_baseline() || !other.has_wrong_data());
    let mut other = match &experiment.scenario {
        // A report in which nothing failed should show its own runs, not those of another scenario.
        Some(_) if is_report_clean => return None,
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
    let (row, seed, _) = telling_run(lock, first_seed);
    let mut pair = Pair::single(exhibit((row, seed), 'a')?);
    let mut held = lock.rows.iter().filter(|result| lock.has_wrong_data() && lock.supports(result.row.fence));
    pair.second = held.find_map(|result| {
        // Only a run with two holders has put the fence to the test.
        let mut fenced = exhibit((result.row, first_seed_with(Count::DoubleHolders, result)?), 'b')?;
        fenced.title = format!("Another run, with --fence {}", fence_name(result.row.fence));
        fenced.stage.outcome.signal = Signal::Pass;
        Some(fenced)
    });
    Some(Illustration {
        origin: "As recorded: a real run can be neither shrunk nor repeated.".to_owned(),
        pair,
    })
}
