//! Finds a simpler run with the same failure.
//!
//! Unlike a hunt's shrinker, this one leaves the faults and the lease alone. It changes only the seed and the numbers
//! of clients and jobs, so the result is a run of the same scenario, which one command replays without a file.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, FindingKind};
use fencepost_models::harness::config::RunConfig;

use crate::execution::rerun::Rerun;
use crate::file::change::Change;
use crate::{Example, Row, Scenario, SeedResult};

/// The search stops after this much simulated time, in nanoseconds. A limit in wall time would not be reproducible.
const BUDGET_NS: u64 = 3_600_000_000_000;

/// One run of a scenario.
#[derive(Clone)]
pub struct Case {
    /// The scenario, with the overrides that simplify it.
    pub scenario: Scenario,
    /// The row that fails.
    pub row: Row,
    /// The seed and the finding.
    pub example: Example,
}

impl Case {
    pub(crate) fn new(scenario: &Scenario, row: Row, seed: u64) -> Case {
        Case { scenario: scenario.clone(), row, example: Example::of(seed) }
    }

    pub(crate) fn config(&self) -> RunConfig {
        self.scenario.run_config(self.row, self.example.seed)
    }

    /// Returns the same seed after a change, or `None` if the change is invalid or already in effect.
    pub(crate) fn with(&self, change: &Change) -> Option<Case> {
        let (scenario, row) = change.apply(&self.scenario, self.row)?;
        Some(Case { scenario, row, example: Example::of(self.example.seed) })
    }

    /// Runs the first few seeds.
    pub(crate) fn samples(&self) -> impl Iterator<Item = SeedResult> {
        Rerun::of_row(&self.scenario, self.row).map(|run| run.result)
    }

    /// Returns the smallest run found in which a fault still fires, with the same anomaly for the same reason.
    ///
    /// A run with more findings than the original is no simpler, and is not accepted.
    pub fn shrunk(self) -> Case {
        let Some(Rerun { config, result: original, .. }) = Rerun::of(self.config()) else { return self };
        let Some(failure) = signature(&original) else { return self };
        let mut spent_ns = 0;
        for (clients, jobs) in sizes(config.clients, config.jobs) {
            let changes =
                [Change::Set("clients", clients.to_string()), Change::Set("jobs", jobs.to_string())];
            let case = changes.iter().fold(self.clone(), |case, change| case.with(change).unwrap_or(case));
            let affordable = case.samples().take_while(|run| {
                spent_ns += run.analysis.end_ns;
                spent_ns <= BUDGET_NS
            });
            let alike = affordable.filter(|run| signature(run).as_ref() == Some(&failure));
            let simplest = alike.min_by_key(|run| run.analysis.findings_total);
            match simplest.filter(|run| run.analysis.findings_total <= original.analysis.findings_total) {
                Some(run) => return Case { example: example(&run), ..case },
                None if spent_ns > BUDGET_NS => break,
                None => {}
            }
        }
        self
    }
}

/// Returns the numbers of clients and jobs to try, smallest first.
fn sizes(clients: u32, jobs: u32) -> Vec<(u32, u32)> {
    let all = [2, 3, 5]
        .into_iter()
        .flat_map(|clients_max| [1, 2, 4, 16].map(|jobs_max| (clients.min(clients_max), jobs.min(jobs_max))));
    let mut sizes: Vec<(u32, u32)> = all.collect();
    sizes.sort_by_key(|(clients, jobs)| (clients * jobs, *clients));
    sizes.dedup();
    sizes
}

/// Returns a run's worst finding and its number, from 1.
///
/// An overwritten update ranks below other wrong data, and a mere double holder below both. Among equals, a flaw of
/// the lock ranks above a timing failure, which every lease has.
fn worst(run: &SeedResult) -> Option<(usize, &Finding)> {
    (1..).zip(&run.analysis.findings).min_by_key(|(_, Finding { kind, blame, .. })| {
        (*kind == FindingKind::Overlap, *kind == FindingKind::DestroyedUpdate, *blame == Blame::Holder)
    })
}

/// Returns what shrinking must preserve: the worst finding's kind and cause, and whether any fault fired.
fn signature(run: &SeedResult) -> Option<impl PartialEq + use<>> {
    let (_, worst) = worst(run)?;
    Some((worst.kind, worst.blame.phrase(), worst.assumption, run.fired.contains(&true)))
}

/// Selects the worst finding by number if others have a different cause.
fn example(run: &SeedResult) -> Example {
    let distinct =
        worst(run).filter(|(_, worst)| run.analysis.findings.iter().any(|other| other.rule != worst.rule));
    Example { seed: run.seed, finding: distinct.map(|(number, _)| number) }
}
