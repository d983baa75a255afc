//! Classifies a trial as serializable, inconclusive or a violation, given the serial orders that could
//! explain it.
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
//! If no order agrees in full, [`Classifier::classify`] goes through a list of cases, and the first that
//! applies decides. A violation must be certain: where a correct job could leave the same evidence, the
//! verdict is inconclusive, and the user settles it with `--allow`, `--check` or `--only`.
//!
//! Names such as `double_spend` are the jobs in `tests/jobs/VERDICTS.tsv` that show a case.

use fencepost_scenarios::internal::job::{Allowance, Difference, Harm, Job};
use fencepost_scenarios::storage::Storage;

use super::difference::{differences, excess};
use super::leftovers::Leftovers;
use super::links::WrongLinks;
use super::participation::{Participation, TrialInstance, writes};
use super::profile::Profile;
use super::rules::{Mismatch, Rule};
use super::work_split::{WorkSplit, repeated_writes};
use crate::job::record::exchange::{Exchange, Server};
use crate::job::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::job::record::state::Rows;
use crate::job::record::{Participant, Record, Trial};

/// The result of comparing one trial with serial runs.
pub(crate) enum TrialVerdict {
    /// The trial is equivalent to a serial order.
    Serializable(Option<Caveat>),
    /// The trial may be wrong, but a correct job could cause the same evidence.
    Inconclusive(Ambiguity, Vec<Difference>),
    /// No serial order explains the trial. The most important difference comes first.
    Violation(Vec<Difference>),
    /// One of the user's checks fails.
    CheckFailed(Vec<Difference>),
}

/// A way in which a run that passes differs from its serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caveat {
    /// The order leaves out an instance that reported success.
    Skip,
    /// Two instances did a piece of work that the serial order does once, with the same result.
    Repeat,
    /// The data differs, but this rule shows that to be harmless.
    Benign(Rule),
    /// The comparison was inconclusive, and the user's checks hold.
    Checked,
    /// The data was right only after further runs.
    Repaired,
    /// The data was right once the program that consumes the other's records had run again.
    Drained,
}

/// The reason why a trial is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Two instances did the same piece of work, and left the data of one. That is right if the work is
    /// idempotent.
    RepeatedWork,
    /// The data differs, but this rule gives a harmless reason for that.
    PossiblyBenign(Rule),
    /// One of the user's checks fails, and does so after a serial run with as many instances too.
    UnfitCheck,
    /// Repeated work has left a second random value where a serial run shares one. For example, each instance
    /// creates a code, and the endpoint gets one while the job stores the other.
    SecondRandomValue,
    /// One program has run between two writes of the other, which may be independent items.
    PendingWork,
    /// An instance has overwritten this masked number or encoded value after a stale read of it.
    MaskedOverwrite(String),
    /// This file has a line more often than any serial run writes it.
    RepeatedInFile(String),
    /// This file lacks a change that the serial run makes.
    MissingFromFile(String),
    /// Two instances have done the same work, and each has answered as only one does in a serial run.
    RepeatedAnswer,
}

impl Ambiguity {
    /// Returns `true` if the user's checks can settle the ambiguity. They see only the stored data, so they
    /// cannot if it may concern a call, a message, a file or a response.
    pub(crate) fn can_be_checked(&self, differences: &[Difference]) -> bool {
        use Ambiguity::{MissingFromFile, RepeatedAnswer, RepeatedInFile, SecondRandomValue};
        !matches!(self, SecondRandomValue | RepeatedInFile(_) | MissingFromFile(_) | RepeatedAnswer)
            && differences
                .iter()
                .all(|difference| difference.is_stored() || difference.harm == Harm::Unrefused)
    }
}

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
    /// Returns the verdict on its differences alone: inconclusive if a rule explains them, and otherwise a
    /// violation.
    fn verdict(&self) -> TrialVerdict {
        match self.benign_rule {
            Some(rule) => {
                TrialVerdict::Inconclusive(Ambiguity::PossiblyBenign(rule), self.differences.clone())
            }
            None => TrialVerdict::Violation(self.differences.clone()),
        }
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
        let instance = |(index, &Participant { program, .. })| match Participation::of(
            program,
            &record.of(index),
            record.has_succeeded(index),
            profile,
        ) {
            // With `--allow skipped-work`, an instance whose write had no effect may be omitted.
            Participation::Indeterminate if job.allows(Allowance::SkippedWork) => {
                TrialInstance { program, participation: Participation::Optional }
            }
            participation => TrialInstance { program, participation },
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
        };
        // After a fault, a correct job does an idempotent task again, and its output says so. Only a response grants
        // something to a caller then.
        let is_redelivery = self.has_fault && self.job.request.is_none();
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
            TrialVerdict::Serializable(
                comparison.benign_rule.map(Caveat::Benign).or(omits_success.then_some(Caveat::Skip)),
            )
        })
    }

    /// Decides a trial that no order explains in full.
    ///
    /// The first case that applies decides. Cases 1 to 3 have found the trial's exact data in a serial run,
    /// which is stronger evidence than any difference from another one. Case 4 is certain, so it precedes the
    /// guesses of case 5.
    pub(crate) fn classify(&self, comparisons: &[Comparison], serial_runs: &SerialRuns) -> TrialVerdict {
        let admissible: Vec<_> =
            comparisons.iter().filter(|comparison| comparison.omitted == Participation::Optional).collect();
        // 1. The data is right, so the trial has too many writes or successes. The order with the most
        //    successes gives the job the benefit of the doubt.
        let with_equal_data = admissible.iter().filter(|comparison| comparison.is_equal);
        let rank = |comparison: &Comparison| {
            (
                comparison.successes,
                comparison.links.differences.is_empty(),
                comparison.leftover_doubt.is_none(),
            )
        };
        if let Some(equal) = with_equal_data.max_by_key(|comparison| rank(comparison)) {
            let verdict = match self.classify_equal(equal, &admissible, serial_runs) {
                violation @ TrialVerdict::Violation(_) => violation,
                milder => self.classify_links(equal).unwrap_or(milder),
            };
            return match (verdict, &equal.leftover_doubt) {
                (TrialVerdict::Serializable(_), Some(doubt)) => {
                    TrialVerdict::Inconclusive(doubt.clone(), Vec::new())
                }
                (verdict, _) => verdict,
            };
        }
        let has_error = self.has_failed_on_error();
        let closest = self.closest(&admissible, has_error);
        let differences = closest.map(|comparison| comparison.differences.clone()).unwrap_or_default();
        if comparisons.iter().any(|comparison| comparison.is_equal) {
            // 2. The data is right only without an instance that reported success. Its `UPDATE` matched no
            //    row, for example, and the audit cannot see whether that skip is deliberate
            //    (`checked_debit`).
            TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences)
        } else if admissible.iter().any(|comparison| self.leaves_work_pending(&comparison.order, serial_runs))
        {
            // 3. Both instances took the same item. The next one is not lost, but left for a later run
            //    (`batch`).
            self.repeated_work(differences)
        } else if let Some(unrefused) = self.surplus_successes(&admissible, serial_runs) {
            // 4. More instances did the work than any order allows, whatever else differs (`redeem_code`).
            //    Only a doubled effect is reported before that.
            let (doubled, rest) =
                differences.into_iter().partition(|difference| difference.harm == Harm::Doubled);
            TrialVerdict::Violation([doubled, unrefused, rest].concat())
        } else if let Some(benign) = comparisons.iter().find(|comparison| comparison.benign_rule.is_some()) {
            // 5. A rule has a harmless reason for the differences from some order (`cache_metrics`).
            benign.verdict()
        } else {
            // 6. Nothing excuses the differences. After a server's error, a wrong value is a leftover of the
            //    failed instance, so it is not called a lost or doubled update (`add_child`).
            let relabel = |difference: Difference| {
                if has_error && !difference.is_count {
                    Difference { harm: Harm::Different, ..difference }
                } else {
                    difference
                }
            };
            TrialVerdict::Violation(differences.into_iter().map(relabel).collect())
        }
    }

    /// Returns the order whose differences the report shows.
    fn closest<'o>(&self, admissible: &[&'o Comparison], has_error: bool) -> Option<&'o Comparison> {
        let successful_ends = self.record.instances.iter().filter_map(|instance| {
            let (ending, time) = instance.ending.as_ref()?;
            ending.is_success().then_some((time, instance.program))
        });
        let first_to_succeed = successful_ends.min().map_or(0, |(_, program)| program);
        admissible.iter().copied().min_by_key(|comparison| {
            let first_program = comparison.order.programs.get(self.earlier);
            (
                !comparison.has_only_wrong_lifetimes,
                // An order without one of the trial's writes would show that write as the damage.
                comparison.lacks_writes,
                // A reader expects the result of the program that finished first to stand.
                first_program.is_some_and(|first| *first != first_to_succeed),
                comparison.differences.len(),
                // Work that the server has refused is not expected.
                has_error.then_some(comparison.successes),
            )
        })
    }

    /// Returns `true` if an instance got an error from a server, and did not succeed.
    ///
    /// Its work was refused, so that work is not what is missing. For example, a count is too high because
    /// the loser of a unique key had already increased it.
    fn has_failed_on_error(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.is_error() && !self.record.has_succeeded(sent.instance))
    }

    /// Returns a difference in the number of successes, if more instances have done all their work with
    /// success than succeed in any order. For example, both accept a one-time code, which matters more than
    /// the missing count of the refusal.
    ///
    /// Returns `None` if there is no such surplus, or if it could be right: instances that divide a batch
    /// both succeed, and a repeated call may be idempotent.
    fn surplus_successes(&self, orders: &[&Comparison], serial_runs: &SerialRuns) -> Option<Vec<Difference>> {
        let best =
            orders.iter().max_by_key(|comparison| (comparison.successes, comparison.order.programs.len()))?;
        let is_certain =
            matches!(best.work_split, WorkSplit::Repeated | WorkSplit::Undivided) && !self.has_called();
        (is_certain && best.successes < self.successes(Participation::Required))
            .then(|| self.unrefused(Participation::Required, best, serial_runs))
    }

    /// Returns `true` if an instance has made an HTTP call with an effect.
    fn has_called(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.server == Server::Http && self.profile.has_written(sent))
    }

    /// Decides a trial whose data equals only that of an order in which an instance writes less, or is
    /// refused.
    ///
    /// The cases that can be violations come first, then those that are inconclusive. If none applies, the
    /// extra writes were idempotent, as when both instances fill a cache.
    fn classify_equal(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> TrialVerdict {
        // The match is a coincidence if skipped time gave the second instance work of its own (`unreleased`).
        if let Some(due) = due_again(equal, others) {
            return due.verdict();
        }
        // A serial run refuses an instance that succeeded here (`double_spend`).
        if equal.successes < self.successes(Participation::Indeterminate) {
            return self.classify_unrefused(equal, others, serial_runs);
        }
        // Two different programs wrote, and one write replaced the other. The last write may be meant to win.
        if let Some(reversed) = replaced_rival(equal, others, self.earlier)
            && !self.job.allows(Allowance::SkippedWork)
        {
            return TrialVerdict::Inconclusive(Ambiguity::SkippedWork, reversed.differences.clone());
        }
        let repeat = (equal.work_split == WorkSplit::Repeated).then_some(Caveat::Repeat);
        TrialVerdict::Serializable(equal.benign_rule.map(Caveat::Benign).or(repeat))
    }

    /// Returns the verdict on the links of a trial whose masked data equals that of an order, or `None` if
    /// they are right or the user accepts their cause.
    fn classify_links(&self, equal: &Comparison) -> Option<TrialVerdict> {
        let WrongLinks { differences, is_regrouped } = &equal.links;
        let differences = Some(differences.clone()).filter(|differences| !differences.is_empty())?;
        Some(match equal.work_split {
            WorkSplit::Repeated if self.job.allows(Allowance::RepeatedWork) => return None,
            // Each instance has created a value of its own (`own_secret`, `mailed_secret`).
            WorkSplit::Repeated => TrialVerdict::Inconclusive(Ambiguity::SecondRandomValue, differences),
            // Instances of one program may only have taken each other's items.
            _ if *is_regrouped && !self.job.has_rival() && self.job.selected.is_empty() => {
                TrialVerdict::Inconclusive(Ambiguity::PossiblyBenign(Rule::Regrouped), differences)
            }
            _ => TrialVerdict::Violation(differences),
        })
    }

    /// Decides a trial in which more instances succeed than in any order with the same data.
    ///
    /// That is a violation only if each did all the work, as when both spend one balance. Two instances that
    /// divide a batch rightly both succeed.
    fn classify_unrefused(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> TrialVerdict {
        // An instance that is refused can write too (`saved_refusal`), so only the order with the most
        // instances has all the writes.
        let with_equal_data = others.iter().filter(|other| other.is_equal);
        let longest = with_equal_data.max_by_key(|other| other.order.programs.len());
        let work_split = longest.unwrap_or(&equal).work_split;
        // Whether there are too many successes even among the instances that made all their writes.
        let has_done_all = equal.successes < self.successes(Participation::Required);
        let differences = self.unrefused(
            if has_done_all { Participation::Required } else { Participation::Indeterminate },
            equal,
            serial_runs,
        );
        match (work_split, has_done_all) {
            // The extra success is that of an instance with only some of its writes, and a write was
            // repeated.
            (WorkSplit::Repeated, false) if !self.job.allows(Allowance::RepeatedWork) => {
                TrialVerdict::Inconclusive(Ambiguity::RepeatedWork, differences)
            }
            // That instance's write had no effect, which it may have noticed and accepted (`reused_code`).
            (_, false) => TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences),
            // Each got only some of the items, and one may not have noticed that (`partial_booking`). This
            // precedes the next case, which would pass it.
            (WorkSplit::Contested, _) if !self.job.allows(Allowance::SkippedWork) => {
                TrialVerdict::Inconclusive(Ambiguity::SkippedWork, differences)
            }
            // Two instances of one job shared a queue that the second serial run finds empty
            // (`shared_queue`).
            (WorkSplit::Divided | WorkSplit::Contested, _) if !self.job.has_rival() => {
                TrialVerdict::Serializable(None)
            }
            // The data is equal, so the endpoint counted the calls once: they are idempotent. The rest of the
            // work may be too (`keyed_call`).
            _ if self.has_called() => self.repeated_work(differences),
            // Both did all the work, which a serial run allows only one to do (`double_spend`).
            _ => TrialVerdict::Violation(differences),
        }
    }

    /// Returns the verdict on work that was done twice and left the data of once. Only the user knows whether
    /// that work is idempotent.
    fn repeated_work(&self, differences: Vec<Difference>) -> TrialVerdict {
        match self.job.allows(Allowance::RepeatedWork) {
            true => TrialVerdict::Serializable(Some(Caveat::Repeat)),
            false => TrialVerdict::Inconclusive(Ambiguity::RepeatedWork, differences),
        }
    }

    /// Returns `true` if the trial's data is that of a prefix of an order, and the rest of that order only
    /// changes other rows of the prepared data.
    ///
    /// For example, both instances mark the first of two tasks as done, and the second is left for the next
    /// run. A lost update also leaves the data of a prefix, but there the rest of the order changes the same
    /// row again.
    fn leaves_work_pending(&self, order: &Order, serial_runs: &SerialRuns) -> bool {
        let equals_prefix = |length| self.data_of(&serial_runs[&order.prefix(length)]) == self.data;
        let pending = self.data_of(&serial_runs[order]).minus(&self.data);
        !self.job.has_rival()
            && self.finished_instances().count() > 1
            && (self.earlier + 1..order.programs.len()).any(equals_prefix)
            && pending.removed().next().is_some()
            && pending.removed().all(|row| !self.data.counts.contains_key(row))
    }

    /// Returns at most one difference, which says that more instances have succeeded than do in a serial
    /// order.
    ///
    /// Only instances with at least the participation `least` count. A difference needs a place, so this one
    /// names the first data that the trial has changed.
    fn unrefused(
        &self,
        least: Participation,
        equal: &Comparison,
        serial_runs: &SerialRuns,
    ) -> Vec<Difference> {
        let before = self.data_of(&serial_runs[&equal.order.prefix(self.earlier)]);
        let counted = |difference: Difference| Difference {
            is_count: true,
            actual: self.successes(least).to_string(),
            expected: equal.successes.to_string(),
            harm: Harm::Unrefused,
            ..difference
        };
        differences(&self.data, &before).into_iter().take(1).map(counted).collect()
    }
}

/// Returns an order with other data in which the passing of time gives both instances work, if both have
/// written in the trial although only one does in `equal`. The work of one is then missing.
///
/// For example, a fee is due again once its marker has expired, but the late holder overwrites the second
/// fee. Among several such orders, one with a harmless explanation is preferred, and then the closest.
fn due_again<'c>(equal: &Comparison, others: &[&'c Comparison]) -> Option<&'c Comparison> {
    let after_clock_advance = others
        .iter()
        .copied()
        .filter(|other| !other.lacks_writes && !other.is_equal && other.order.clock_advance.is_some());
    after_clock_advance
        .min_by_key(|other| (other.benign_rule.is_none(), other.differences.len()))
        .filter(|_| equal.lacks_writes)
}

/// Returns the reverse of the order `equal`, if it has other data and also lacks one of the trial's writes.
///
/// Whichever of two rivals goes first then wins, and the other writes nothing. Both have written in the
/// trial, so one write has been replaced. For example, two users book one seat, and both are told that they
/// have it. A repeated write to other data, such as the creation of a counter, says nothing about that seat.
fn replaced_rival<'c>(
    equal: &Comparison,
    others: &[&'c Comparison],
    earlier: usize,
) -> Option<&'c Comparison> {
    let mut swapped = Order::of(&equal.order.programs);
    swapped.programs[earlier..].reverse();
    others.iter().copied().find(|other| {
        other.order == swapped && !other.is_equal && other.lacks_writes && other.repeats_differing_write
    })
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
