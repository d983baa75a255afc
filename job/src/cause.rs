//! Finds the read that is responsible for a failure, and the lines of the job's code that take part in it.
//!
//! Both take further runs, which follow the verdict and cannot change it. A stale read is *responsible* if the
//! damage is gone once that read waits for the other instance. Holding back one read also holds back all that
//! follow, so the search is for the last such read:
//!
//! ```text
//! A  SELECT hits …                 stale    held back: no damage
//! A  SELECT … WHERE slug = 'sales' stale    held back: no damage       responsible
//! A  SELECT max(position) …        stale    held back: still two teams
//! A  INSERT INTO teams …
//! ```

use std::collections::BTreeSet;

use super::comparison::crash::crash_of;
use super::comparison::judge;
use super::comparison::profile::Profile;
use super::comparison::verdict::TrialVerdict;
use super::execution::testbed::Testbed;
use super::explanation::cycle::{Basis, History};
use super::explanation::source::{Locations, locations_of, neighbours};
use super::explanation::staleness::{StaleAnswer, stale_answers};
use super::explanation::{Evidence, essential_requests, explain_again};
use super::record::exchange::transaction_start;
use super::record::serial::{Order, SerialRuns};
use super::record::{A, B, Record};
use super::runner::{Abort, Experiment, Purpose, Runner};
use super::search::{FailedRun, SearchResult};
use crate::result::fix::Anomaly;
use crate::result::{Difference, Finding, Harm};
use crate::settings::{Condition, Schedule, Switches};

/// Rewrites a finding's explanation from further runs, and returns what those have shown.
///
/// Unless it `may_run` the job again, it names a read only if that is the only stale one.
pub(crate) fn investigate(
    testbed: &mut Testbed<'_>,
    finding: &mut Finding,
    result: &SearchResult,
    may_run: bool,
) -> Evidence {
    let SearchResult { profile, serial_runs, failed: Some(FailedRun { experiment, record }), .. } = result
    else {
        return Evidence::default();
    };
    (testbed.operator.stage)("finding the responsible read");
    let mut inquiry =
        Inquiry { testbed, profile, serial_runs: serial_runs.clone(), experiment, record, finding, may_run };
    let is_deadlock = inquiry.finding.cycle.as_ref().is_some_and(|cycle| cycle.anomaly == Anomaly::Deadlock);
    // After a kill or a lost response, the instances do not overlap.
    let has_race =
        !experiment.schedule.condition.is_caution() && !is_deadlock && inquiry.finding.harm != Harm::Stuck;
    let basis = has_race.then(|| inquiry.responsible_read()).flatten().map_or(Basis::Nothing, Basis::Read);

    let mut evidence = Evidence { basis, locations: Locations::new() };
    if may_run {
        (testbed.operator.stage)("finding the source lines");
        let mut wanted = BTreeSet::new();
        for index in essential_requests(record, profile, experiment, &finding.differences, &evidence) {
            // The sender is found by comparison with one more request.
            let [before, after] = neighbours(record, index);
            let requests = [&record.exchanges[index]].into_iter().chain(after.or(before));
            wanted.extend(requests.map(|sent| (sent.instance, sent.id.clone())));
        }
        let samples = testbed.sample_stacks(profile, experiment, wanted);
        evidence.locations = locations_of(record, &samples, &testbed.job.directory());
    }
    explain_again(finding, record, profile, experiment, &evidence);
    evidence
}

/// A failed run, and the means to vary it.
struct Inquiry<'i, 'a> {
    testbed: &'i mut Testbed<'a>,
    profile: &'i Profile,
    serial_runs: SerialRuns,
    experiment: &'i Experiment,
    record: &'i Record,
    finding: &'i Finding,
    may_run: bool,
}

impl Inquiry<'_, '_> {
    /// Returns the responsible read, or `None` if no experiment shows one.
    fn responsible_read(&mut self) -> Option<StaleAnswer> {
        let history = History::of(self.record, self.profile, &self.finding.differences, &Basis::Names);
        // Both instances may have missed the other. The story is told from the one that has written last.
        let last_write = |instance: usize| {
            let writes =
                history.operations.iter().filter(|write| write.committed.is_some() || write.sent.is_error());
            writes.filter(|write| write.sent.instance == instance).map(|write| write.index).max()
        };
        for reader in if last_write(A) > last_write(B) { [A, B] } else { [B, A] } {
            let order = self.order_with_last(reader);
            if !self.serial_runs.contains_key(&order) && self.add_order(&order).is_err() {
                continue;
            }
            let serial = &self.serial_runs[&order].exchanges;
            let mut answers = stale_answers(&history, reader, serial, &self.profile.normaliser.mask);
            answers.retain(|answer| Some(answer.index) <= last_write(reader));
            let responsible = match self.last_that_cures(&answers) {
                Ok(count) => count.checked_sub(1),
                Err(_) => (answers.len() == 1).then_some(0),
            };
            let Some(last) = responsible else { continue };
            // The reads of one snapshot cannot be held back separately, so their names decide among them.
            let point = self.deferral_point(answers[last].index);
            answers.retain(|answer| self.deferral_point(answer.index) == point);
            let best = history.best_of(answers.iter().map(|answer| answer.index));
            answers.retain(|answer| best.is_none_or(|best| answer.index == best));
            return answers.pop();
        }
        None
    }

    /// Returns the serial order in which an instance follows all others.
    fn order_with_last(&self, reader: usize) -> Order {
        let earlier = self.experiment.schedule.is_later_run.then_some(B);
        let instances = earlier.into_iter().chain([if reader == A { B } else { A }, reader]);
        Order::of(&Vec::from_iter(instances.map(|instance| self.record.instances[instance].program)))
    }

    /// Fails if the job must not be run again.
    fn require_further_runs(&self) -> Result<(), Abort> {
        if self.may_run { Ok(()) } else { Err(crate::error::Error::Interrupted.into()) }
    }

    fn add_order(&mut self, order: &Order) -> Result<(), Abort> {
        self.require_further_runs()?;
        self.testbed.run_into(&mut self.serial_runs, order, Purpose::Compare)
    }

    /// Returns the number of reads, from the first, that each remove the damage if they are held back.
    fn last_that_cures(&mut self, answers: &[StaleAnswer]) -> Result<usize, Abort> {
        let (mut curing, mut first_futile) = (0, answers.len());
        while curing < first_futile {
            // The last read is the likeliest. After that, the search halves the rest.
            let next =
                if first_futile == answers.len() { first_futile - 1 } else { (curing + first_futile) / 2 };
            if self.cures(answers[next].index)? { curing = next + 1 } else { first_futile = next }
        }
        Ok(curing)
    }

    /// Returns the request that decides what a read sees: itself, or the one that takes its snapshot.
    fn deferral_point(&self, read: usize) -> usize {
        let exchanges = &self.record.exchanges;
        if exchanges[read].reads_snapshot() { transaction_start(exchanges, read) } else { read }
    }

    /// Returns `true` if the damage is gone when a read waits for the other instance.
    fn cures(&mut self, read: usize) -> Result<bool, Abort> {
        let (schedule, point) = (self.experiment.schedule, self.deferral_point(read));
        let sent = &self.record.exchanges[point];
        let mut experiment = self.experiment.clone();
        if sent.instance == A
            && schedule.stop.is_some()
            && self.record.exchanges[..point].iter().all(|other| other.instance == A)
        {
            // A has read before its stop, so the stop and its fault move to the read.
            let stop = self.profile.trace(schedule).exchanges.iter().position(|other| other.id == sent.id);
            let Some(stop) = stop else { return Ok(false) };
            experiment.schedule =
                Schedule { stop: Some(stop), switches: Switches::None, overlaps: false, ..schedule };
        } else {
            experiment.deferred = Some((sent.instance, sent.id.clone()));
        }
        let profile = self.profile;
        self.require_further_runs()?;
        let mut trial = self.testbed.trial(profile, &experiment)?;
        // A may have no lock yet whose session could end.
        if trial.is_none() && schedule.condition == Condition::Session {
            experiment.schedule.condition = Condition::Order;
            trial = self.testbed.trial(profile, &experiment)?;
        }
        let Some(trial) = trial else { return Ok(false) };
        if self.finding.harm == Harm::Error {
            return Ok([A, B]
                .into_iter()
                .all(|instance| crash_of(&trial.record, instance, profile, &self.serial_runs).is_none()));
        }
        let verdict = loop {
            match judge(self.testbed.job, profile, &self.serial_runs, experiment.schedule, &trial) {
                Ok(verdict) => break verdict,
                Err(order) => self.add_order(&order)?,
            }
        };
        // The report names a missing refusal after the contended data, which the comparison does not know.
        let is_reported = |found: &Difference| {
            let is_same = |reported: &Difference| {
                reported.place == found.place || [reported.harm, found.harm].contains(&Harm::Unrefused)
            };
            self.finding.differences.iter().any(is_same)
        };
        Ok(match verdict {
            TrialVerdict::Serializable(_) => true,
            TrialVerdict::CheckFailed(_) => false,
            TrialVerdict::Violation(found) | TrialVerdict::Inconclusive(_, found) => {
                !found.iter().any(is_reported)
            }
        })
    }
}
