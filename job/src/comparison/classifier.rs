//! Compares a trial with the serial orders that could explain it.
//!
//! The parent module calls [`Classifier::compare`] for each candidate order. The trial passes at once if one
//! of them agrees with it in three respects ([`Classifier::pass`]):
//!
//! - **Data.** The normalised rows, keys, messages and calls are equal, the same keys expire, and the files
//!   and responses raise no doubt.
//! - **Writes.** Each write is made by at least as many instances in the order as in the trial.
//! - **Successes.** At least as many instances succeed in the order.
//!
//! Data alone is not enough. If two instances both withdraw 600 from a balance of 1000, both write 400. That
//! is also the data of a serial run, but there the second withdrawal is refused.
//!
//! If no order agrees in full, `cases` decides the trial.

mod cases;

use fencepost_reports::storage::Storage;

use super::difference::{differences, excess};
use super::leftovers::Leftovers;
use super::links::WrongLinks;
use super::participation::{Participation, TrialInstance, is_aborted, writes};
use super::profile::Profile;
use super::rules::{Mismatch, Rule};
use super::verdict::{Ambiguity, Caveat, TrialVerdict};
use super::work_split::{WorkSplit, has_lost_write, repeated_writes};
use crate::record::exchange::Exchange;
use crate::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::record::state::Rows;
use crate::record::{Participant, Record, Trial};
use crate::result::{Difference, Harm};
use crate::settings::{Allowance, Job};

/// A trial, prepared for comparisons with serial orders.
pub(crate) struct Classifier<'c> {
    job: &'c Job,
    profile: &'c Profile,
    record: &'c Record,
    trial: &'c Trial,
    /// All the time that has passed, beyond that of a serial run.
    clock_advance: ClockAdvance,
    /// The number of instances that ran before the trial.
    earlier: usize,
    has_fault: bool,
    pub(crate) instances: Vec<TrialInstance>,
    /// The trial's final data, normalised.
    data: Rows,
    /// The fingerprints of the writes of the instances that have done all their work, once for each instance.
    writes: Vec<String>,
}

/// The comparison of a trial with one serial order.
pub(crate) struct Comparison {
    order: Order,
    /// The highest participation among the trial's instances that the order omits.
    omitted: Participation,
    differences: Vec<Difference>,
    /// The rule that explains all the differences, if there is one.
    benign_rule: Option<Rule>,
    /// Whether the data is equal, or differs only in a way that is certainly harmless.
    pub(crate) is_equal: bool,
    /// Whether the only differences are in which keys expire.
    has_only_wrong_lifetimes: bool,
    /// The sign of a race in the files or the responses, if the data is equal.
    leftover_doubt: Option<Ambiguity>,
    /// Whether some write is made by fewer instances in the order than in the trial.
    lacks_writes: bool,
    /// The way in which the trial's instances have shared the writes of the order.
    work_split: WorkSplit,
    /// Whether a write that the trial makes more often than the order may have caused the differences.
    repeats_differing_write: bool,
    /// The links that differ although the masked data is equal.
    links: WrongLinks,
    /// The number of the order's instances that succeed.
    successes: usize,
}

impl Comparison {
    /// Returns the caveat for a harmless difference, if the data has one.
    fn caveat(&self) -> Option<Caveat> {
        Some(Caveat::Benign(self.benign_rule?, self.differences.first()?.place.clone()))
    }
}

impl<'c> Classifier<'c> {
    /// Prepares a trial that was preceded by `earlier` runs.
    pub(crate) fn new(
        job: &'c Job,
        profile: &'c Profile,
        trial: &'c Trial,
        earlier: usize,
        has_fault: bool,
    ) -> Self {
        let Trial { record, notes } = trial;
        let clock_advance = profile.normaliser.with_real_time(
            ClockAdvance::total(notes.clock_advance.as_ref(), notes.recovery.as_ref()),
            [&record.state; 2],
        );
        let instance = |(index, &Participant { program, .. })| {
            let (exchanges, has_succeeded) = (record.of(index), record.has_succeeded(index));
            let participation = match Participation::of(program, &exchanges, has_succeeded, profile) {
                // It has swallowed the error. After a fault, dropped work is expected.
                Participation::Optional if has_succeeded && !has_fault && is_aborted(&exchanges, profile) => {
                    Participation::Indeterminate
                }
                participation => participation,
            };
            // With `--allow skipped-work`, an instance whose write had no effect may be omitted.
            let is_excused =
                participation == Participation::Indeterminate && job.allows(Allowance::SkippedWork);
            TrialInstance {
                program,
                participation: if is_excused { Participation::Optional } else { participation },
            }
        };
        let instances = record.instances.iter().enumerate().map(instance).collect();
        let data = profile.normaliser.normalise(&record.state, &clock_advance);
        let classifier = Classifier {
            job,
            profile,
            record,
            trial,
            clock_advance,
            earlier,
            has_fault,
            instances,
            data,
            writes: Vec::new(),
        };
        Classifier {
            writes: classifier
                .finished_instances()
                .flat_map(|instance| writes(&record.of(instance), profile))
                .collect(),
            ..classifier
        }
    }

    /// Returns the instances that have done all their work.
    fn finished_instances(&self) -> impl Iterator<Item = usize> {
        (0..self.instances.len())
            .filter(|instance| self.instances[*instance].participation == Participation::Required)
    }

    /// Returns the number of instances with at least this participation that have reported success.
    fn successes(&self, least: Participation) -> usize {
        (0..self.instances.len())
            .filter(|instance| {
                self.instances[*instance].participation >= least && self.record.has_succeeded(*instance)
            })
            .count()
    }

    /// Returns the data of a serial run, normalised in the same way as the trial's.
    fn data_of(&self, serial: &SerialRun) -> Rows {
        self.profile.normaliser.normalise(&serial.state, &self.clock_advance)
    }

    /// Returns the serial run of each instance of an order, except those that ran before the trial.
    fn turns<'s>(&self, order: &Order, serial_runs: &'s SerialRuns) -> Vec<&'s SerialRun> {
        (self.earlier..order.programs.len()).map(|index| &serial_runs[&order.prefix(index + 1)]).collect()
    }

    /// Compares the trial with one order, which must be in `serial_runs`.
    pub(crate) fn compare(
        &self,
        order: Order,
        omitted: Participation,
        serial_runs: &SerialRuns,
    ) -> Comparison {
        let (profile, state) = (self.profile, &serial_runs[&order].state);
        let expected = profile.normaliser.normalise(state, &self.clock_advance);
        let differences = with_direction(differences(&self.data, &expected), profile);
        let is_equal = differences.is_empty()
            || profile.normaliser.differ_by_rounding([&self.record.state, state], &self.clock_advance);

        // Cross off one of the trial's writes for each write of the order.
        let turns = self.turns(&order, serial_runs);
        let mut unmatched = self.writes.clone();
        for turn in &turns {
            let exchanges: Vec<_> = turn.exchanges.iter().collect();
            for fingerprint in writes(&exchanges, profile) {
                if let Some(index) = unmatched.iter().position(|write| *write == fingerprint) {
                    unmatched.swap_remove(index);
                }
            }
        }
        let lacks_writes = !unmatched.is_empty();
        let successes = turns.iter().filter(|turn| turn.has_succeeded()).count();

        let work_split = WorkSplit::of(self.record, &turns, profile);

        // Instances that divide a batch rightly link its items to other runs than a lone instance does.
        let is_divided = matches!(work_split, WorkSplit::Divided | WorkSplit::Contested);
        let links = match differences.is_empty() && !is_divided {
            true => profile.normaliser.wrong_links(
                [&self.record.state, state],
                &self.clock_advance,
                work_split == WorkSplit::Repeated,
            ),
            false => WrongLinks::default(),
        };

        // A write that names no changed place, such as the call of a function, can have changed any.
        let may_cause_difference = |write: &&Exchange| {
            let named: Vec<_> =
                self.data.places().into_iter().filter(|place| write.mentions(place)).collect();
            named.is_empty()
                || differences
                    .iter()
                    .any(|difference| named.iter().any(|place| place.name == difference.place))
        };
        let repeated = repeated_writes(self.record, &turns, profile);
        let repeats_differing_write = repeated.iter().any(may_cause_difference);
        // A takeover repeats the claim by definition, and not yet the work.
        let is_takeover =
            |write: &&Exchange| self.trial.notes.clock_advance.is_some() && profile.claims.contains(write);

        let mismatch = Mismatch {
            trial: self.trial,
            profile,
            serial_runs,
            actual: &self.data,
            expected: &expected,
            differences: &differences,
            omitted_instances: self.instances.len() - turns.len(),
            unfinished_instances: self.instances.len() - self.finished_instances().count(),
            // Two instances that divide a batch also make a write that only one makes in the order.
            repeats_work: lacks_writes && !repeated.iter().all(is_takeover),
        };
        // The user has said that data named with `--only` matters, so a rule that only guesses does not
        // apply.
        let benign_rule = if is_equal { None } else { mismatch.benign_rule() }
            .filter(|rule| rule.is_certain() || self.job.selected.is_empty());
        let has_equal_values = is_equal || benign_rule.is_some_and(Rule::is_certain);
        let wrong_lifetimes = match has_equal_values {
            true => profile.normaliser.wrong_lifetimes([&self.record.state, state], &self.clock_advance),
            false => Vec::new(),
        };
        let has_only_wrong_lifetimes = !wrong_lifetimes.is_empty();
        let is_equal = has_equal_values && !has_only_wrong_lifetimes;
        Comparison {
            leftover_doubt: is_equal.then(|| self.leftover_doubt(&order, work_split, serial_runs)).flatten(),
            order,
            omitted,
            differences: if has_only_wrong_lifetimes { wrong_lifetimes } else { differences },
            benign_rule: benign_rule.filter(|_| !has_only_wrong_lifetimes),
            is_equal,
            has_only_wrong_lifetimes,
            lacks_writes,
            work_split,
            repeats_differing_write,
            links,
            successes,
        }
    }

    /// Compares the trial's files and responses with those of an order that has the same data.
    fn leftover_doubt(
        &self,
        order: &Order,
        work_split: WorkSplit,
        serial_runs: &SerialRuns,
    ) -> Option<Ambiguity> {
        let is_comparable = |other: &Order| {
            other.programs.len() <= self.earlier + self.instances.len()
                && (other.clock_advance.is_none() || self.trial.notes.clock_advance.is_some())
                && (&other.recovery, other.next_run) == (&order.recovery, order.next_run)
        };
        let comparable = serial_runs.iter().filter(|(other, _)| is_comparable(other));
        let leftovers = Leftovers {
            masks: &self.profile.normaliser.leftovers,
            selection: &self.profile.normaliser.selection,
            actual: &self.record.state,
            expected: &serial_runs[order].state,
            comparable: comparable.map(|(_, run)| &run.state).collect(),
            work_split,
            has_lost_write: has_lost_write(self.record, self.profile),
        };
        // After a fault, a correct job does an idempotent task again, and its output says so. Only a response grants
        // something to a caller then.
        let is_redelivery = self.has_fault && !self.job.is_web_service();
        leftovers.doubt(is_redelivery || self.job.allows(Allowance::RepeatedWork))
    }

    /// Returns a passing verdict if an order agrees with the trial in data, writes and successes, and omits
    /// only optional instances. Otherwise returns `None`.
    pub(crate) fn pass(&self, comparison: &Comparison) -> Option<TrialVerdict> {
        let agrees = comparison.is_equal
            && comparison.links.differences.is_empty()
            && comparison.leftover_doubt.is_none()
            && !comparison.lacks_writes
            && comparison.successes >= self.successes(Participation::Indeterminate);
        let omits_success =
            comparison.order.programs.len() < self.earlier + self.successes(Participation::Optional);
        (agrees && comparison.omitted == Participation::Optional).then(|| {
            TrialVerdict::Serializable(comparison.caveat().or(omits_success.then_some(Caveat::Skip)))
        })
    }
}

/// Labels each wrong number as a lost or a doubled change, and sorts the differences by importance.
///
/// The label depends on the direction in which serial runs move the number. If each run subtracts 10, then
/// 990 instead of 980 is a lost change, and 970 is a doubled one.
fn with_direction(mut differences: Vec<Difference>, profile: &Profile) -> Vec<Difference> {
    for difference in &mut differences {
        // The step of the same row is the best guide, but that of any row in the column will do.
        let steps = profile.steps.iter().filter(|(number, _)| number.name == difference.name);
        let step = steps.max_by_key(|(number, _)| number.row == difference.row).map(|(_, step)| step);
        if let Some((step, excess)) = step.zip(excess(difference)) {
            difference.harm = if excess * step > 0.0 { Harm::Doubled } else { Harm::Lost };
        }
    }
    // A call cannot be taken back, so it matters most. A count that is one too high may only count attempts.
    differences.sort_by_key(|difference| {
        (difference.harm, difference.storage != Storage::Http, excess(difference) == Some(1.0))
    });
    differences
}
