//! Tests one variant of a design, and decides whether it passes.

use fencepost_checker::analysis::Promise;
use fencepost_models::client::lock::DataPlacement;
use fencepost_sim::fault::FaultKind;

use super::probe::Probe;
use super::{Design, FaultTest, HEADLINES, Outage, Outcome, ReviewError};
use crate::batch::hunt::oracle::breach;
use crate::batch::hunt::{Budget, Hunt, Property, Report};
use crate::batch::shard::Shard;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::exit::Exit;
use crate::execution::row::{Example, Verdict};
use crate::execution::runner::Options;

const TRIALS_MIN: u64 = 64;
const TRIALS_MAX: u64 = 1_000;
/// A hunt that has found nothing continues to three times its length, up to this many trials.
const CLEAN_TRIALS_MAX: u64 = 1_500;
/// The budget of a hunt on a cluster, in trials × servers × seconds of lease. Heartbeats dominate its cost.
const CLUSTER_BUDGET: u64 = 30_000;

/// The test results of one design.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Assessment {
    /// The design that was tested.
    pub design: Design,
    /// The lease that the service grants, in nanoseconds. Zero if the lock has none.
    pub lease_ns: u64,
    /// Whether the lease is not renewed, and a job can outlast it.
    pub is_outlasted: bool,
    /// The results of the [`HEADLINES`], in order.
    pub faults: Vec<FaultTest>,
    /// The short hunt for data anomalies. `None` for a change that was rejected without one.
    pub hunt: Option<Report>,
    /// Whether a second hunt, for a design that relies on tokens, found one that failed to increase.
    pub hunt_broke_tokens: bool,
    /// The number of trials with which each hunt starts.
    pub trials: u64,
    /// The outage after the holder's host dies. `None` if no client ever held the lock.
    pub outage: Option<Outage>,
    prepared: Hunt,
}

/// A run with a data anomaly.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Failure {
    /// A headline scenario, or a counterexample from the hunt.
    pub scenario: Scenario,
    /// The lock, fence and workload.
    pub row: Row,
    /// The seed and the finding.
    pub example: Example,
}

impl Assessment {
    pub(super) fn of_headlines(design: &Design, options: &Options) -> Result<Assessment, ReviewError> {
        // This comes first because it rejects durations that are too long to scale.
        let prepared = design.hunt(Property::Data)?;
        let probe = Probe::new(design, options.stop)?;
        let faults = HEADLINES.iter().map(|name| FaultTest::run(name, design, &probe, &prepared, options));
        let cost = if probe.servers > 1 { probe.servers * probe.lease.as_secs().max(20) } else { 1 };
        Ok(Assessment {
            design: design.clone(),
            lease_ns: probe.lease.as_nanos() as u64,
            faults: faults.collect::<Result<_, _>>()?,
            is_outlasted: probe.is_outlasted(),
            hunt: None,
            hunt_broke_tokens: false,
            outage: probe.outage(&FaultKind::PowerOff)?,
            prepared,
            trials: (CLUSTER_BUDGET / cost).clamp(TRIALS_MIN, TRIALS_MAX),
        })
    }

    pub(super) fn run_hunt(&mut self, options: &Options) -> Result<(), ReviewError> {
        let start = |hunt: &Hunt| hunt.start(Budget::Trials(self.trials), Shard::WHOLE);
        let mut report = finished(&self.prepared, start(&self.prepared), options)?;
        if report.exit() == Exit::AsExpected {
            let longer = Budget::Trials((3 * self.trials).min(CLEAN_TRIALS_MAX));
            report = finished(&self.prepared, self.prepared.resume(report, longer, Shard::WHOLE)?, options)?;
        }
        self.hunt = Some(report);
        // A short hunt finds a bad token far more often than the rare schedule in which that loses data.
        if self.design.relies_on_tokens() && !self.needs_fix() {
            let hunt = self.design.hunt(Property::Contract)?;
            let report = finished(&hunt, start(&hunt), options)?;
            self.hunt_broke_tokens =
                report.findings.iter().any(|it| it.cause == breach(Promise::Tokens).cause);
        }
        Ok(())
    }

    /// Returns the tests with this outcome.
    pub fn faults_with(&self, outcome: Outcome) -> impl Iterator<Item = &FaultTest> {
        self.faults.iter().filter(move |it| it.outcome == outcome)
    }

    /// Returns `true` if the fence compares tokens, and the lock issued one that did not increase.
    pub fn has_bad_tokens(&self) -> bool {
        self.hunt_broke_tokens || self.faults_with(Outcome::BadToken).next().is_some()
    }

    /// Returns `true` if a headline fault led to two holders.
    pub fn has_overlaps(&self) -> bool {
        self.faults.iter().any(|it| it.result.exclusion() == Verdict::Fail)
    }

    /// Returns `true` if the design or its runs violate an assumption on which the safety of the data rests.
    pub fn is_unguarded(&self) -> bool {
        let Row { lock, fence, .. } = self.design.row();
        let is_fenced = lock.data == DataPlacement::WithLock || self.design.sound_fences().contains(&fence);
        self.has_overlaps() && !is_fenced || self.has_bad_tokens() || !self.design.retry_fixes().is_empty()
    }

    /// Returns `true` if the data was corrupted, or survived only by chance.
    pub fn needs_fix(&self) -> bool {
        self.is_unguarded() || self.failures().next().is_some()
    }

    /// Returns a failing run of each headline fault that has one, then the counterexamples of the hunt.
    pub fn failures(&self) -> impl Iterator<Item = Failure> {
        let scripted = self
            .faults
            .iter()
            .filter_map(|it| Some((Example::of(it.result.first_harmed_seed()?), it.scenario.clone())));
        let found = self.hunt.iter().flat_map(|report| {
            report.findings.iter().filter_map(|finding| {
                let it = Some(&finding.counterexample).filter(|it| it.error.is_none())?;
                Some((
                    Example { seed: it.seed, finding: it.finding },
                    it.parse(&report.file_name(finding)).ok()?,
                ))
            })
        });
        scripted.chain(found).map(|(example, scenario)| Failure { scenario, row: self.design.row(), example })
    }

    /// Returns the exit status, which is [`Exit::AsExpected`] only if the design passes.
    pub fn exit(&self) -> Exit {
        let faults = self.faults.iter().map(|it| match it.outcome {
            Outcome::Corrupted => Exit::Safety,
            Outcome::Inconclusive(_) | Outcome::BadToken => Exit::Inconclusive,
            _ if self.is_unguarded() => Exit::Inconclusive,
            Outcome::Overlapped | Outcome::NoneSeen | Outcome::Held | Outcome::Inapplicable(_) => {
                Exit::AsExpected
            }
        });
        faults.fold(self.hunt.as_ref().map_or(Exit::Inconclusive, Report::exit), Exit::and)
    }
}

fn finished(hunt: &Hunt, mut report: Report, options: &Options) -> Result<Report, ReviewError> {
    hunt.run(&mut report, options, &mut |_| {})?;
    report.complete.then_some(report).ok_or(ReviewError::Interrupted)
}
