//! Runs the scripted tests and the hunt for one variant of a design, and holds the results. `verdict` decides what they
//! mean.
//!
//! The scripted tests are a run without a fault, called *at rest*, and the *headline* faults: a pause, a clock step, a
//! failover and a power loss. `search` and `liveness` add the results of their searches to the same [`Assessment`].

use std::sync::atomic::{AtomicU32, Ordering};

use fencepost_checker::analysis::Promise;
use fencepost_models::catalogue;
use fencepost_reports::exit::Exit;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::advice::remedy::{Cause, Remedy};
use fencepost_scenarios::advice::safeguards::no_mistake;
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::design::proof::Proof;
use fencepost_scenarios::design::{Design, Test};
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::experiment::SEEDS;
use fencepost_scenarios::experiment::ends::{self, ends, with_skewed_clocks};
use fencepost_scenarios::experiment::fitting::{outlasting, scaled};
use fencepost_scenarios::experiment::probe::Probe;
use fencepost_scenarios::experiment::server_loss::with_kills;
use fencepost_scenarios::verdict::Claim;
use fencepost_scenarios::verdict::attribution::NeededSetting;
use fencepost_scenarios::verdict::server_loss::Fate;
use fencepost_sim::fault::FaultKind;

use super::failover::run_forms;
use super::partition::Partitions;
use super::runs::{finished, run_counting, run_seeds};
use super::stopped_holder::mid_operation;
use super::{Condition, Costs, Defect, Failure, FaultTest, Outcome, ReviewError, Witness};
use crate::hunt::{Budget, Counterexample, Hunt, Property, Report};
use crate::review::runs::hunt_of;
use crate::review::verdict::{Evidence, Searched};
use crate::shard::Shard;

/// The bounds on the number of trials with which a hunt starts.
const TRIALS_MIN: u64 = 64;
const TRIALS_MAX: u64 = 1_000;
/// The hunt of a design that has failed, or is proved whatever its lock does, has one trial for this many.
const SHORT_HUNT_DIVISOR: u64 = 16;
/// Without a proof, a hunt that has found nothing continues to three times its length, up to this many trials.
const CLEAN_TRIALS_MAX: u64 = 1_500;
/// The budget of a hunt on a cluster, in trials × servers × seconds of lease. Heartbeats dominate its cost.
const CLUSTER_BUDGET: u64 = 30_000;

/// The test results of one design.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// The design that was tested.
    pub design: Design,
    /// The lease that the service grants, in nanoseconds. Zero if the lock has none.
    pub(crate) lease_ns: u64,
    /// Whether the lease is not renewed, and a job can outlast it.
    pub(crate) is_outlasted: bool,
    /// The results without a fault.
    pub(crate) baseline: FaultTest,
    /// The results of the [`HEADLINES`](super::HEADLINES), in order.
    pub faults: Vec<FaultTest>,
    /// The failures that the search for other forms of those faults, and for known ones, has found.
    pub witnesses: Vec<Witness>,
    /// The number of runs in that search.
    pub(crate) searched_runs: u64,
    /// The short hunt for data anomalies. `None` for a change that was rejected without one.
    pub hunt: Option<Report>,
    /// Whether a second hunt, for a design that relies on tokens, found one that failed to increase.
    pub hunt_broke_tokens: bool,
    /// The short hunt for liveness failures. `None` if the design failed without one.
    pub(crate) liveness_hunt: Option<Report>,
    /// The cause of the design's liveness failure, or else of an outage that is long or near the limit, with the
    /// changes that shortened it in one run.
    pub(crate) outage_remedy: Option<Remedy>,
    /// The number of trials with which each hunt starts.
    pub trials: u64,
    /// The outage after the holder's host dies. `None` if no client ever held the lock.
    pub outage: Option<Outage>,
    /// Whether that outage includes a tick that is skipped although the dead holder's lease has run out.
    pub(crate) skips_tick: bool,
    /// The diagnosis of the failure without a fault, if there is one and its cause is known.
    pub(crate) cause_at_rest: Option<Cause>,
    /// The design's settings that this failure needs.
    pub(crate) settings_at_rest: Vec<NeededSetting>,
    /// Whether the holder was also made to die in the middle of its operations on the lock.
    pub(crate) tested_death_mid_operation: bool,
    /// The longest wait for the lock of a paused holder.
    takeover: Option<Outage>,
    /// The runs behind `outage` and `takeover`, if their worst case is in the middle of an operation on the lock.
    pub(super) death_mid_operation: Option<Failure>,
    pub(super) pause_mid_operation: Option<Failure>,
    /// The end of the design's ranges at which `outage` was measured, if it is longest there.
    pub(super) slowest_end: Option<Design>,
    /// The forms of the failover test, which measure the outage after the loss of a server.
    pub(super) failovers: Vec<FaultTest>,
    /// The runs behind `hunt_broke_tokens`.
    pub(super) token_breaks: Vec<Counterexample>,
    /// The timers that end the outage of `outage_remedy`, as `key=value`.
    pub(super) outage_timers: Vec<String>,
    /// Whether a search, or a test at an end of the design's ranges, led to two holders.
    pub(super) search_overlapped: bool,
    /// Whether the client may repeat a write in a way that no run has provoked.
    pub(super) has_untried_retry: bool,
    /// The search of partitions, which only an option of a comparison has.
    pub(crate) partitions: Option<Partitions>,
    /// The costs, which only an option and its fix have.
    pub costs: Option<Costs>,
    /// Whether every search has ended.
    pub(super) is_searched: bool,
    /// The hunt for data anomalies. `search` also builds and runs its trials with it.
    pub(super) prepared: Hunt,
}

impl Assessment {
    /// Runs every scripted test, within the design's ranges and at their ends.
    ///
    /// `is_given` is `true` for the design as the user gave it. A candidate fix skips the remaining tests once it has
    /// corrupted the data, because only its defect is of interest.
    pub(super) fn of_headlines(
        design: &Design,
        is_given: bool,
        options: &Options,
    ) -> Result<Assessment, ReviewError> {
        Assessment::with_progress(design, is_given, options, &|_| {})
    }

    /// Runs the tests like [`of_headlines`](Self::of_headlines). `progress` receives the share of the runs without a fault
    /// that are done, which take most of the time under a large load.
    pub(super) fn with_progress(
        design: &Design,
        is_given: bool,
        options: &Options,
        progress: &(dyn Fn(f64) + Sync),
    ) -> Result<Assessment, ReviewError> {
        let (prepared, probe) = (hunt_of(design, Property::Data)?, Probe::new(design, options.stop)?);
        let takeover = probe.outage(&PAUSE)?;
        let mut assessment =
            Assessment::scripted(design, &probe, takeover, design.seeds, prepared, options, progress)?;
        assessment.stop_holder(&probe)?;
        let goes_on = |assessment: &Assessment| {
            is_given || design.accepts_repeats() || !assessment.evidence().corrupts_data()
        };
        // The outages of a lock that does not work say nothing about its servers, unless a limit asks for them.
        let is_relevant = design.max_outage_ns().is_some() || !assessment.evidence().is_broken_at_rest();
        if is_relevant && goes_on(&assessment) {
            assessment.failovers = run_forms(design, &probe, design.seeds, &assessment.prepared, options)?;
        }
        for test in &mut assessment.faults {
            assessment.failovers.iter().for_each(|form| test.record_form(form));
        }
        assessment.run_skewed(design, &probe, options)?;
        for end in ends(design)? {
            if assessment.evidence().is_broken_at_rest() || !goes_on(&assessment) {
                break;
            }
            let (probe, prepared) = (Probe::new(&end, options.stop)?, assessment.prepared.clone());
            // The probe has already stopped the holder in jobs of every length.
            let has_other_timers = ends::ranges(design).any(|range| range.name != ends::WORK);
            let takeover = if has_other_timers { probe.outage(&PAUSE)? } else { takeover };
            let mut other =
                Assessment::scripted(&end, &probe, takeover, ends::SEEDS, prepared, options, &|_| {})?;
            if has_other_timers {
                other.stop_holder(&probe)?;
            }
            if has_other_timers || design.max_outage_ns().is_some() {
                other.failovers = run_forms(&end, &probe, ends::SEEDS, &other.prepared, options)?;
            }
            other.run_skewed(&end, &probe, options)?;
            assessment.keep_worse(other);
        }
        if assessment.evidence().is_broken_at_rest() {
            assessment.diagnose_at_rest(design, &probe, options)?;
        }
        assessment.provoke_retries(is_given, options)?;
        assessment.diagnose_outage();
        Ok(assessment)
    }

    /// Finds the cause of a failure without a fault, and those of the design's own settings that it needs.
    fn diagnose_at_rest(
        &mut self,
        design: &Design,
        probe: &Probe,
        options: &Options,
    ) -> Result<(), ReviewError> {
        let failure = self.failures().next();
        if let Some(Remedy { cause, mut settings, .. }) = failure.and_then(|failure| failure.remedy()) {
            settings.retain(|setting| design.sets(&setting.given.name));
            (self.cause_at_rest, self.settings_at_rest) = (Some(cause), settings);
        }
        // A fence can leave a mistake without a finding to diagnose, so run the design without the mistake.
        let corrected = design.with(&no_mistake());
        if let Some((mistake, corrected)) = design.mistake().zip(corrected) {
            let scenario = scaled(Test::Calm, &corrected, probe, None)?;
            let baseline = &run_seeds(&corrected, scenario, SEEDS, &self.prepared, options)?;
            if !(Evidence { design: &corrected, baseline, ..self.evidence() }).is_broken_at_rest() {
                self.cause_at_rest = Some(Cause::Mistake(mistake));
            }
        }
        Ok(())
    }

    /// Runs the design `seeds` times without a fault and under each of the [`HEADLINES`](super::HEADLINES). `takeover`
    /// is the wait for the lock of a paused holder.
    fn scripted(
        design: &Design,
        probe: &Probe,
        takeover: Option<Outage>,
        seeds: u64,
        prepared: Hunt,
        options: &Options,
        progress: &(dyn Fn(f64) + Sync),
    ) -> Result<Assessment, ReviewError> {
        let run = |scenario| run_seeds(design, scenario, seeds, &prepared, options);
        let done = AtomicU32::new(1);
        let tick = || progress(f64::from(done.fetch_add(1, Ordering::Relaxed)) / seeds as f64);
        let calm = scaled(Test::Calm, design, probe, takeover)?;
        let baseline = run_counting(design, calm, seeds, &prepared, options, &tick)?;
        let mut faults = Vec::new();
        for name in Test::FAULTS {
            let mut experiment = scaled(name, design, probe, takeover)?;
            // A restart stands in for the failover. A power loss has a test of its own.
            if experiment.lacks_replica {
                experiment = with_kills(&experiment, design)?.unwrap_or(experiment);
            }
            let mut test = run(experiment)?;
            // Blocked writes are an outage. The data is tested by work that outlasts it.
            if test.result.writes_applied == 0 && test.result.jobs > 0 && baseline.result.writes_applied > 0 {
                let blocks_lock = test.cut_off_outage_ns().is_some();
                test =
                    FaultTest { blocks_writes: true, blocks_lock, ..run(outlasting(test.into(), design)?)? };
            }
            faults.push(test);
        }
        let cost = if probe.servers > 1 { probe.servers * probe.lease.as_secs().max(20) } else { 1 };
        Ok(Assessment {
            design: design.clone(),
            lease_ns: probe.lease.as_nanos() as u64,
            baseline,
            faults,
            is_outlasted: probe.is_outlasted(),
            witnesses: Vec::new(),
            searched_runs: 0,
            token_breaks: Vec::new(),
            search_overlapped: false,
            has_untried_retry: false,
            partitions: None,
            costs: None,
            is_searched: false,
            hunt: None,
            hunt_broke_tokens: false,
            liveness_hunt: None,
            outage_remedy: None,
            outage_timers: Vec::new(),
            outage: None,
            skips_tick: false,
            prepared,
            trials: ((CLUSTER_BUDGET / cost).clamp(TRIALS_MIN, TRIALS_MAX) * design.seeds).div_ceil(SEEDS),
            cause_at_rest: None,
            settings_at_rest: Vec::new(),
            takeover,
            tested_death_mid_operation: false,
            death_mid_operation: None,
            pause_mid_operation: None,
            slowest_end: None,
            failovers: Vec::new(),
        })
    }

    /// Measures the outages after the holder dies or pauses, during its job and in the middle of its operations.
    fn stop_holder(&mut self, probe: &Probe) -> Result<(), ReviewError> {
        let waited = probe.outage(&FaultKind::PowerOff)?;
        // A scheduled job can wait for longer than the lock is held, if it skips a tick.
        let scheduled = match waited {
            Some(waited) => probe.scheduled_outage(&self.design, waited)?,
            None => None,
        };
        let death = mid_operation(&self.design, probe, &FaultKind::PowerOff, scheduled.or(waited))?;
        let pause = mid_operation(&self.design, probe, &PAUSE, self.takeover)?;
        let (dead, paused);
        (dead, self.death_mid_operation) = death.worst.unzip();
        (paused, self.pause_mid_operation) = pause.worst.unzip();
        self.outage = dead.or(scheduled).or(waited);
        self.takeover = paused.or(self.takeover);
        self.skips_tick = scheduled.is_some() && dead.is_none();
        self.tested_death_mid_operation = death.is_tested;
        Ok(())
    }

    /// Runs the design without a fault, with two clocks as far apart as its settings allow.
    fn run_skewed(&mut self, design: &Design, probe: &Probe, options: &Options) -> Result<(), ReviewError> {
        for scenario in with_skewed_clocks(design, probe)? {
            if !self.evidence().is_broken_at_rest() {
                self.keep_broken(run_seeds(design, scenario, SEEDS, &self.prepared, options)?);
            }
        }
        Ok(())
    }

    /// Replaces the runs without a fault if these others fail.
    fn keep_broken(&mut self, baseline: FaultTest) {
        if (Evidence { baseline: &baseline, ..self.evidence() }).is_broken_at_rest() {
            self.baseline = baseline;
        }
    }

    /// Takes over each result that is worse at one end of the design's ranges.
    fn keep_worse(&mut self, end: Assessment) {
        self.keep_broken(end.baseline);
        self.is_outlasted |= end.is_outlasted;
        self.failovers.extend(end.failovers.into_iter().filter(|form| !form.result.lacks_fault()));
        for (own, other) in self.faults.iter_mut().zip(end.faults) {
            self.search_overlapped |= other.result.exclusion() == Verdict::Fail;
            if other.is_worse_than(own) {
                *own = other;
            }
        }
        if end.takeover > self.takeover {
            (self.takeover, self.pause_mid_operation) = (end.takeover, end.pause_mid_operation);
        }
        if end.outage > self.outage {
            (self.outage, self.skips_tick) = (end.outage, end.skips_tick);
            (self.death_mid_operation, self.slowest_end) = (end.death_mid_operation, Some(end.design));
        }
    }

    /// Hunts for data anomalies and, if the design relies on tokens and has passed so far, for tokens that do not
    /// increase.
    pub(super) fn run_hunt(&mut self, options: &Options) -> Result<(), ReviewError> {
        if self.design.accepts_repeats() {
            return Ok(());
        }
        let start = |hunt: &Hunt, trials| hunt.start(Budget::Trials(trials), Shard::WHOLE);
        let [first, clean] = self.hunt_lengths();
        let mut report = finished(&self.prepared, start(&self.prepared, first), options)?;
        if report.exit() == Exit::AsExpected && clean > first {
            let longer = self.prepared.resume(report, Budget::Trials(clean), Shard::WHOLE)?;
            report = finished(&self.prepared, longer, options)?;
        }
        self.hunt = Some(report);
        // A short hunt finds a bad token far more often than the rare schedule in which that loses data.
        if self.design.relies_on_tokens() && !self.needs_fix() {
            let hunt = hunt_of(&self.design, Property::Contract)?;
            let report = finished(&hunt, start(&hunt, self.trials), options)?;
            let breaks = report.findings.into_iter().filter(|finding| finding.breaks(Promise::Tokens));
            self.token_breaks = breaks.map(|finding| finding.counterexample).collect();
            self.hunt_broke_tokens = !self.token_breaks.is_empty();
        }
        Ok(())
    }

    /// Returns the number of trials with which the hunt starts, and the number that it reaches if those find nothing.
    fn hunt_lengths(&self) -> [u64; 2] {
        let short = (self.trials / SHORT_HUNT_DIVISOR).max(TRIALS_MIN).min(self.trials);
        // Our own tests check the declared facts of the built-in locks, but not those of a custom one.
        let is_built_in = catalogue::is_built_in(self.design.row().lock.family);
        match self.proof() {
            // The verdict stands, and the hunt only adds other causes.
            Proof::Fails => [short, self.trials],
            Proof::Proved(theorem) if is_built_in && theorem.holds_for_any_lock() => [short; 2],
            // The proof rests on what the lock declares, and the team's settings may break that.
            Proof::Proved(_) if is_built_in => [self.trials; 2],
            _ => [self.trials, (3 * self.trials).min(CLEAN_TRIALS_MAX).max(self.trials)],
        }
    }

    /// Returns the results in the form that `verdict` judges.
    pub(crate) fn evidence(&self) -> Evidence<'_> {
        // An internal error in any search is reported as one of the hunt.
        let has_error = self.witnesses.iter().any(|witness| witness.counterexample.error.is_some())
            || self.liveness_hunt.as_ref().is_some_and(|report| report.exit() == Exit::InternalError);
        let hunt = if has_error { Some(Exit::InternalError) } else { self.hunt.as_ref().map(Report::exit) };
        let searched = Searched {
            hunt,
            has_loss: hunt == Some(Exit::Safety) || self.witnesses.iter().any(|witness| witness.is_loss),
            has_overlap: self.search_overlapped,
            has_untried_retry: self.has_untried_retry,
            is_complete: self.is_searched,
            has_stall: self.stall().is_some(),
            has_bad_tokens: self.hunt_broke_tokens || self.witnesses.iter().any(|witness| !witness.is_loss),
        };
        let Assessment { design, baseline, faults, failovers, outage, .. } = self;
        Evidence { design, baseline, faults, failovers, searched, outage: *outage, takeover: self.takeover }
    }

    /// Returns the outcome of the hunt, and of the known faults that belong to none of the
    /// [`HEADLINES`](super::HEADLINES).
    pub(crate) fn other_faults(&self) -> Outcome {
        let witnesses = || self.witnesses.iter().filter(|witness| witness.test.is_none());
        let searched = Searched {
            has_loss: witnesses().any(|witness| witness.is_loss),
            has_bad_tokens: self.hunt_broke_tokens || witnesses().next().is_some(),
            ..self.evidence().searched
        };
        searched.outcome()
    }

    /// Returns the tests with this outcome.
    pub(crate) fn faults_with(&self, outcome: Outcome) -> impl Iterator<Item = &FaultTest> {
        self.faults.iter().filter(move |test| test.outcome == outcome)
    }

    /// Returns the reasons why the design does not pass, most severe first.
    pub fn defects(&self) -> Vec<Defect> {
        self.evidence().defects()
    }

    /// Returns the weakest claim of the tests that apply.
    pub fn claim(&self) -> Claim {
        self.evidence().claim()
    }

    /// Returns the claim of one of the tests, in the light of the model.
    pub(crate) fn claim_of(&self, test: &FaultTest) -> Claim {
        self.evidence().claim_of(test)
    }

    /// Returns the premises on which the results rest.
    pub fn conditions(&self) -> Vec<Condition> {
        self.evidence().conditions()
    }

    /// Returns the outages that a limit applies to, each with its test, or with `None` for a dead holder.
    pub(crate) fn outages(&self) -> Vec<(Option<&FaultTest>, Outage)> {
        self.evidence().outages().collect()
    }

    /// Returns the tests that `original` failed, and that do not apply to this design.
    pub(crate) fn not_faced(&self, original: &Assessment) -> Vec<&FaultTest> {
        let pairs = self.faults.iter().zip(&original.faults);
        let is_skipped = |test: &FaultTest| matches!(test.outcome, Outcome::Inapplicable(_));
        let is_missed = |(own, theirs): &(&FaultTest, &FaultTest)| {
            // Two designs without a replica measure the same outages.
            let has_same_outages = self.design.has_lock() && is_skipped(theirs);
            let evidence = original.evidence();
            is_skipped(own)
                && (evidence.has_failed(theirs) || evidence.is_too_slow(theirs) && !has_same_outages)
        };
        pairs.filter(is_missed).map(|(own, _)| own).collect()
    }

    /// Returns the length of a pause that admits a second holder, in nanoseconds, if the tests had none so long.
    pub(crate) fn untested_pause_ns(&self) -> Option<u64> {
        let is_clean = self.faults_with(Outcome::NoneSeen).any(|fault| fault.test == Test::Pause);
        self.takeover.filter(|takeover| is_clean && !takeover.is_open).map(|takeover| takeover.ns)
    }

    /// Returns `true` if a failover may exceed the team's limit, because its runs ended during the outage.
    pub(crate) fn has_unmeasured_outage(&self) -> bool {
        self.evidence().has_unmeasured_outage()
    }

    /// Returns `true` if the fence compares tokens, and the lock issued one that did not increase.
    pub(crate) fn has_bad_tokens(&self) -> bool {
        self.evidence().has_bad_tokens()
    }

    /// Returns `true` if a test led to two holders.
    pub(crate) fn has_overlaps(&self) -> bool {
        self.evidence().has_overlaps()
    }

    /// Returns `true` if the lock fails without a fault, although the data stayed correct.
    pub(crate) fn hides_failure(&self) -> bool {
        self.evidence().hides_failure()
    }

    /// Returns `false` if a client need not wait for the holder, in which case a short outage is no merit.
    pub(crate) fn makes_others_wait(&self) -> bool {
        self.evidence().makes_others_wait()
    }

    /// Returns `true` if the design has a defect of its own, as opposed to a gap in its tests.
    pub(crate) fn needs_fix(&self) -> bool {
        self.defects().iter().any(|defect| defect.needs_fix())
    }

    /// Returns the exit status, which is [`Exit::AsExpected`] only if the design passes.
    pub fn exit(&self) -> Exit {
        self.evidence().exit()
    }

    /// Returns the team's settings that a design's failure without a fault needs.
    pub(crate) fn settings_at_rest(&self) -> &[NeededSetting] {
        &self.settings_at_rest
    }

    /// Returns the longest wait for the lock of a paused holder.
    pub(crate) fn takeover(&self) -> Option<Outage> {
        self.evidence().takeover
    }

    /// Returns the longest outage after one server meets this fate, with its test. `None` if that was not tested.
    pub(crate) fn server_outage(&self, fate: Fate) -> Option<(&FaultTest, Outage)> {
        self.evidence().server_outage(fate)
    }
}
