//! Finds the read that is responsible for a failure, and the lines of the job's code that take part in it.
//!
//! Both take further runs, which follow the verdict and cannot change it. Holding back a request until the other
//! instance has done all that it can also holds back all that follow. So a read is *responsible* only if holding it
//! back removes the damage, and holding back the next request does not:
//!
//! ```text
//! A  SELECT hits …                 stale    held back: no damage
//! A  SELECT … WHERE slug = 'sales' stale    held back: no damage       responsible
//! A  SELECT max(position) …        stale    held back: still two teams
//! A  INSERT INTO teams …
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;

use fencepost_servers::wire::Access;
use fencepost_servers::wire::returned::Returned;

use super::comparison::crash::crash_of;
use super::comparison::judge;
use super::comparison::profile::Profile;
use super::comparison::verdict::TrialVerdict;
use super::execution::testbed::Testbed;
use super::explanation::cycle::{Basis, History};
use super::explanation::source::{Locations, locations_of, neighbours};
use super::explanation::staleness::{StaleAnswer, stale_answers};
use super::explanation::{Evidence, essential_requests, explain_again};
use super::record::exchange::{Exchange, transaction_start};
use super::record::serial::{Order, SerialRuns};
use super::record::{A, B, Record};
use super::runner::{Abort, Experiment, Purpose, Runner};
use super::search::{FailedRun, SearchResult};
use crate::result::fix::Anomaly;
use crate::result::{Difference, Finding, Harm, NoLine};
use crate::settings::{Condition, Schedule, Switches};

/// Rewrites a finding's explanation from further runs, and returns what those have shown.
///
/// Unless it `may_run` the job again, it names no read.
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
    let is_deadlock = finding.cycle.as_ref().is_some_and(|cycle| cycle.anomaly == Anomaly::Deadlock);
    // After a kill or a lost response, the instances do not overlap.
    let has_race = !experiment.schedule.condition.is_caution() && !is_deadlock && finding.harm != Harm::Stuck;
    let mut inquiry =
        Inquiry { testbed, profile, serial_runs: serial_runs.clone(), experiment, record, finding };
    let basis = match (has_race && may_run).then(|| inquiry.responsible_read()) {
        _ if !has_race => Basis::NoRace,
        Some(Ok(Some(read))) => Basis::Read(read),
        Some(Ok(None)) => Basis::Nothing(NoLine::NoRead),
        Some(Err(_)) | None => Basis::Nothing(NoLine::NoRuns),
    };

    let mut evidence = Evidence { basis, locations: Locations::new() };
    if may_run && !matches!(evidence.basis, Basis::Nothing(_)) {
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
}

impl Inquiry<'_, '_> {
    /// Returns the responsible read, or `None` if no experiment shows one.
    fn responsible_read(&mut self) -> Result<Option<StaleAnswer>, Abort> {
        let history = History::of(self.record, self.profile, &self.finding.differences, &Basis::Names);
        // Both instances may have missed the other. The story is told from the one that has written last.
        let last_write = |instance: usize| {
            let writes =
                history.operations.iter().filter(|write| write.committed.is_some() || write.sent.is_error());
            writes.filter(|write| write.sent.instance == instance).map(|write| write.index).max()
        };
        for reader in if last_write(A) > last_write(B) { [A, B] } else { [B, A] } {
            let order = self.order_with_last(reader);
            if !self.serial_runs.contains_key(&order) {
                self.add_order(&order)?;
            }
            let serial = &self.serial_runs[&order].exchanges;
            let mut answers = stale_answers(&history, reader, serial, &self.profile.normaliser.mask);
            answers.retain(|answer| !self.has_own_item(&self.record.exchanges[answer.index]));
            let Some((last, cured)) = self.last_that_cures(&answers)? else { continue };
            // The reads of one snapshot cannot be held back separately, so their names decide among them.
            let point = self.deferral_point(last);
            answers.retain(|answer| self.deferral_point(answer.index) == point);
            let best = history.best_of(answers.iter().map(|answer| answer.index));
            answers.retain(|answer| best.is_none_or(|best| answer.index == best));
            if !self.is_too_early(last)? {
                let rows_after_wait = |answer: &StaleAnswer| {
                    let id = &self.record.exchanges[answer.index].id;
                    Some(cured.of(reader).into_iter().find(|sent| sent.id == *id)?.returned.as_ref()?.count)
                };
                return Ok(answers
                    .pop()
                    .map(|answer| StaleAnswer { rows_after_wait: rows_after_wait(&answer), ..answer }));
            }
        }
        Ok(None)
    }

    /// Returns `true` if a read claims its rows, and the instances have got different answers, which are those of two
    /// serial runs. Each has then taken an item of its own, and neither has missed anything there.
    fn has_own_item(&self, read: &Exchange) -> bool {
        let answer_in = |exchanges: &[&Exchange]| {
            exchanges.iter().find(|sent| sent.id == read.id).map(|sent| answer_of(sent))
        };
        let raced = [A, B].map(|instance| answer_in(&self.record.of(instance)));
        let is_serial = |order: &Order| {
            let turns = [order.prefix(order.programs.len() - 1), order.clone()];
            let [first, second] =
                turns.map(|turn| answer_in(&Vec::from_iter(&self.serial_runs.get(&turn)?.exchanges)));
            raced == [first.clone(), second.clone()] || raced == [second, first]
        };
        !is_plain(read)
            && raced.iter().all(Option::is_some)
            && raced[A] != raced[B]
            && [A, B].into_iter().any(|last| is_serial(&self.order_with_last(last)))
    }

    /// Returns the serial order in which an instance follows all others.
    fn order_with_last(&self, reader: usize) -> Order {
        let earlier = self.experiment.schedule.is_later_run.then_some(B);
        let instances = earlier.into_iter().chain([if reader == A { B } else { A }, reader]);
        Order::of(&Vec::from_iter(instances.map(|instance| self.record.instances[instance].program)))
    }

    fn add_order(&mut self, order: &Order) -> Result<(), Abort> {
        self.testbed.run_into(&mut self.serial_runs, order, Purpose::Compare)
    }

    /// Returns the index of the last read that removes the damage if it is held back, and then gets another answer.
    /// Also returns that run.
    fn last_that_cures(&mut self, answers: &[StaleAnswer]) -> Result<Option<(usize, Record)>, Abort> {
        let (mut curing, mut first_futile, mut last) = (0, answers.len(), None);
        while curing < first_futile {
            // The last read is the likeliest. After that, the search halves the rest.
            let next =
                if first_futile == answers.len() { first_futile - 1 } else { (curing + first_futile) / 2 };
            let (index, read) = (answers[next].index, &self.record.exchanges[answers[next].index]);
            let Some((true, cured)) = self.hold_back(self.deferral_point(index))? else {
                first_futile = next;
                continue;
            };
            // A plain read has no other effect than its answer, even if that cannot be decoded.
            let is_same = |sent: &&Exchange| sent.id == read.id && answer_of(sent) == answer_of(read);
            curing = next + 1;
            last = (is_plain(read) || !cured.of(read.instance).iter().any(is_same)).then_some((index, cured));
        }
        Ok(last)
    }

    /// Returns `true` unless the damage stays when only the request after a read is held back. Otherwise, it may be
    /// the delay of some later request that has removed it.
    fn is_too_early(&mut self, read: usize) -> Result<bool, Abort> {
        let exchanges = &self.record.exchanges;
        let next =
            (read + 1..exchanges.len()).find(|next| exchanges[*next].instance == exchanges[read].instance);
        // The failed run is that experiment if the other instance has ended, or done all that it could, by then.
        let schedule = self.experiment.schedule;
        let is_known = |next: &usize| {
            (schedule.switches, schedule.overlaps) == (Switches::None, false)
                && exchanges[read].instance == A
                && self.record.resumption().is_some_and(|resumed| exchanges[*next].granted > Some(resumed))
        };
        let Some(next) = next.filter(|next| !is_known(next)) else { return Ok(false) };
        Ok(!matches!(self.hold_back(next)?, Some((false, _))))
    }

    /// Returns the request that decides what a read sees: itself, or the one that takes its snapshot.
    fn deferral_point(&self, read: usize) -> usize {
        let exchanges = &self.record.exchanges;
        if exchanges[read].reads_snapshot() { transaction_start(exchanges, read) } else { read }
    }

    /// Repeats the failed run while one of its requests waits for the other instance. Returns whether the damage is
    /// gone, and that run, or `None` if it could not be carried out.
    fn hold_back(&mut self, point: usize) -> Result<Option<(bool, Record)>, Abort> {
        let schedule = self.experiment.schedule;
        let sent = &self.record.exchanges[point];
        let mut experiment = self.experiment.clone();
        if sent.instance == A
            && schedule.stop.is_some()
            && self.record.exchanges[..point].iter().all(|other| other.instance == A)
        {
            // A has sent it before its stop, so the stop and its fault move there.
            let stop = self.profile.trace(schedule).exchanges.iter().position(|other| other.id == sent.id);
            let Some(stop) = stop else { return Ok(None) };
            experiment.schedule =
                Schedule { stop: Some(stop), switches: Switches::None, overlaps: false, ..schedule };
        } else {
            experiment.deferred = Some((sent.instance, sent.id.clone()));
        }
        let profile = self.profile;
        let mut trial = self.testbed.trial(profile, &experiment)?;
        // A may have no lock yet whose session could end.
        if trial.is_none() && schedule.condition == Condition::Session {
            experiment.schedule.condition = Condition::Order;
            trial = self.testbed.trial(profile, &experiment)?;
        }
        let Some(trial) = trial else { return Ok(None) };
        if self.finding.harm == Harm::Error {
            let is_sound = |instance| crash_of(&trial.record, instance, profile, &self.serial_runs).is_none();
            return Ok(Some(([A, B].into_iter().all(is_sound), trial.record)));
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
        let is_cured = match verdict {
            TrialVerdict::Serializable(_) => true,
            TrialVerdict::CheckFailed(_) => false,
            TrialVerdict::Violation(found) | TrialVerdict::Inconclusive(_, found) => {
                !found.iter().any(is_reported)
            }
        };
        Ok(Some((is_cured, trial.record)))
    }
}

/// Returns `true` if a read neither locks nor writes.
fn is_plain(read: &Exchange) -> bool {
    read.access == Access::Read && !read.locks_rows()
}

fn answer_of(sent: &Exchange) -> (String, Option<Arc<Returned>>) {
    (sent.response.clone(), sent.returned.clone())
}
