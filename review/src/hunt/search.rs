//! Runs the trials of a hunt on all cores, and adds them to its report in order.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use fencepost_checker::Digest;
use fencepost_scenarios::definition::fault::kinds;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::output::build::Build;
use fencepost_scenarios::output::saved::MODEL_REVISION;
use rayon::ThreadPool;

use super::oracle::{Observation, Stop};
use super::trial::{HuntTrial, is_at_message};
use super::{Budget, Coverage, Finding, Hunt, HuntError, Report, TURN};
use crate::hunt::result::{Origin, SCHEMA};
use crate::shard::Shard;

/// The most trials per thread between two calls of the progress callback. Batches grow to that while they are quick.
const BATCH: usize = 64;
const QUICK: Duration = Duration::from_millis(500);

impl Hunt {
    /// Returns the report of a search that has not yet begun.
    pub fn start(&self, budget: Budget, shard: Shard) -> Report {
        let faults_fired =
            self.topology.kinds.iter().map(|applicable| (applicable.kind.name.to_owned(), 0)).collect();
        let has_message = |trial: &&HuntTrial| trial.faults.iter().any(is_at_message);
        Report {
            schema: SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            model_revision: MODEL_REVISION,
            build: Build::of([self.row().lock]),
            settings: self.settings(),
            fingerprint: self.fingerprint(),
            budget,
            shard,
            complete: false,
            next_trial: Some(0),
            coverage: Coverage {
                placements: self.placement_count(),
                placements_at_messages: self.placements().iter().filter(has_message).count() as u64,
                faults_fired,
                ..Coverage::default()
            },
            findings: Vec::new(),
        }
    }

    /// Digests the first trials and one run. Equal settings do not prove that two builds search alike, so
    /// resuming and merging compare this too.
    fn fingerprint(&self) -> String {
        let trials: Vec<HuntTrial> = (0..2 * TURN).map(|run| self.trial(run)).collect();
        let digest =
            self.observe(&trials[0], None).and_then(|run| run.result).map(|result| result.engine_digest);
        let describe = |trial: &HuntTrial| {
            serde_json::json!([trial.seed, trial.values.map(|span| [span.low, span.high]), trial.faults])
        };
        let trials: Vec<_> = trials.iter().chain(&self.scripted).map(describe).collect();
        Digest::of(serde_json::json!([trials, digest]).to_string().as_bytes()).to_string()
    }

    /// Returns a stored report, ready to continue under a budget that may be larger than before.
    ///
    /// # Errors
    /// Fails if the report belongs to another hunt or shard, or already exceeds the budget.
    pub fn resume(&self, stored: Report, budget: Budget, shard: Shard) -> Result<Report, HuntError> {
        let why = match (stored.difference(&self.start(budget, shard)), stored.next_trial, budget) {
            (Some(difference), ..) => format!("it comes from a different hunt: {difference}"),
            _ if stored.shard != shard => format!("it holds shard {}, not {shard}", stored.shard),
            (_, None, _) => "it was merged from timed shards, which resume one by one".to_owned(),
            (_, Some(next), Budget::Trials(runs)) if next > runs => format!("it already covers {next} seeds"),
            _ => return Ok(Report { budget, complete: false, ..stored }),
        };
        Err(HuntError::Invalid(format!(
            "cannot resume: {why}\nuse the original build and flags, or another file"
        )))
    }

    /// Searches until the report's budget is used up, then shrinks the findings. `progress` receives reports from
    /// which the hunt can resume. Of `options`, only the thread count and the stop flag apply.
    ///
    /// # Errors
    /// Fails if the threads cannot be started.
    pub fn run(
        &self,
        report: &mut Report,
        options: &Options,
        progress: &mut dyn FnMut(&Report),
    ) -> Result<(), HuntError> {
        let pool =
            options.pool(self.threads_max as u64).map_err(|error| HuntError::Invalid(error.to_string()))?;
        report.complete = self.search(report, &pool, options.stop, progress)
            && self.shrink_all(report, &pool, options.stop);
        Ok(())
    }

    /// Returns `false` if the search was interrupted.
    fn search(
        &self,
        report: &mut Report,
        pool: &ThreadPool,
        stop: Stop,
        progress: &mut dyn FnMut(&Report),
    ) -> bool {
        let (end, allowed_ms) = match report.budget {
            Budget::Trials(runs) => (runs, u64::MAX),
            Budget::Milliseconds(ms) => (u64::MAX, ms),
        };
        let (started, shard) = (Instant::now(), report.shard);
        let has_time = || started.elapsed().as_millis() < u128::from(allowed_ms);
        let mut batch = 1;
        while let Some(next) = report.next_trial.filter(|next| *next < end) {
            let following = |number: &u64| Some(shard.next_from(number.checked_add(1)?));
            let own = std::iter::successors(Some(shard.next_from(next)), following)
                .take_while(|number| *number < end);
            let numbers: Vec<u64> = own.take(batch * pool.current_num_threads()).collect();
            let begun = Instant::now();
            let explored =
                in_order(pool, &numbers, |number| has_time().then(|| self.explore(*number, stop))?);
            // `explored` has no gaps: results after a cancelled trial are discarded. `next_trial` alone is
            // therefore enough to resume.
            for (number, runs) in numbers.iter().zip(&explored) {
                self.record(report, *number, runs);
            }
            if explored.len() < numbers.len() {
                return !has_time();
            }
            if numbers.is_empty() {
                report.next_trial = Some(end);
            }
            batch = if begun.elapsed() < QUICK { BATCH.min(2 * batch) } else { batch };
            progress(report);
        }
        true
    }

    /// Adds the runs of one trial to the report. The first is the trial itself, and the others are its variations.
    fn record(&self, report: &mut Report, number: u64, runs: &[(HuntTrial, Observation)]) {
        report.next_trial = Some(number + 1);
        report.coverage.trials += 1;
        if self.placement(number).is_some() {
            report.coverage.placements_tried += 1;
            let (_, placed) = &runs[0];
            report.coverage.placements_judged += u64::from(placed.is_judged);
        }
        for (trial, observation) in runs {
            report.coverage.add(trial, observation);
            self.record_findings(report, number, trial, observation);
        }
    }

    fn record_findings(
        &self,
        report: &mut Report,
        number: u64,
        trial: &HuntTrial,
        observation: &Observation,
    ) {
        for violation in &observation.violations {
            let origin = Origin { shared: violation.is_shared, faults: trial.faults.len(), trial: number };
            let as_found = || self.counterexample(trial, violation.group(), false);
            if let Some(finding) =
                report.findings.iter_mut().find(|finding| finding.group() == violation.group())
            {
                finding.runs += 1;
                // A minimum does not depend on the order of the trials, so merged shards select the same run
                // as a single hunt.
                if origin < finding.origin {
                    (finding.origin, finding.counterexample) = (origin, as_found());
                }
            } else {
                let (anomaly, cause) = (violation.anomaly.to_owned(), violation.cause.clone());
                let counterexample = as_found();
                report.findings.push(Finding {
                    anomaly,
                    cause,
                    nature: violation.nature,
                    runs: 1,
                    first_trial: number,
                    origin,
                    counterexample,
                });
                report.sort_findings();
            }
        }
    }

    /// Returns `false` if the reduction was interrupted.
    fn shrink_all(&self, report: &mut Report, pool: &ThreadPool, stop: Stop) -> bool {
        let pending: Vec<&mut Finding> =
            report.findings.iter_mut().filter(|finding| !finding.counterexample.shrunk).collect();
        let shrunk = in_order(pool, &pending, |finding| {
            // The origin holds only the trial's number. Exploring it again repeats the same variations, of
            // which the last is the failing run.
            let (trial, _) = self.explore(finding.origin.trial, stop)?.pop()?;
            let trial = self.shrink(trial, finding.group(), stop)?;
            Some(self.counterexample(&trial, finding.group(), true))
        });
        let is_complete = shrunk.len() == pending.len();
        pending.into_iter().zip(shrunk).for_each(|(finding, shrunk)| finding.counterexample = shrunk);
        is_complete
    }
}

impl Coverage {
    fn add(&mut self, trial: &HuntTrial, observation: &Observation) {
        self.runs += 1;
        self.runs_inherent += u64::from(observation.has_omitted);
        let Some(result) = observation.result.as_ref().filter(|_| observation.is_judged) else { return };
        self.runs_judged += 1;
        for (fault, _) in trial.faults.iter().zip(&result.fired).filter(|(_, fired)| **fired) {
            *self.faults_fired.entry(kinds::of(&fault.kind).name.to_owned()).or_default() += 1;
        }
    }
}

/// Maps `items` on all threads, and returns the results before the first `None`.
pub(crate) fn in_order<T: Sync, R: Send>(
    pool: &ThreadPool,
    items: &[T],
    map: impl Fn(&T) -> Option<R> + Sync,
) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let take = || {
        let index = next.fetch_add(1, Ordering::Relaxed);
        Some((index, map(items.get(index)?)?))
    };
    let each: Vec<Vec<_>> = pool.broadcast(|_| std::iter::from_fn(&take).collect());
    let mut results: Vec<_> = each.into_iter().flatten().collect();
    results.sort_by_key(|(index, _)| *index);
    // A thread stops at its first `None`, which leaves a gap in the indices.
    results
        .into_iter()
        .zip(0..)
        .map_while(|((index, result), place)| (index == place).then_some(result))
        .collect()
}
