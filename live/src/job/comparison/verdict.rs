//! Compares a trial with serial runs: its data, its writes and its successes.

use fencepost_scenarios::internal::job::{Difference, Harm, Job};
use fencepost_scenarios::storage::Storage;

use super::difference::{differences, excess};
use super::participation::{Participation, TrialInstance, writes};
use super::profile::Profile;
use super::rules::{Mismatch, Rule};
use super::work_split::WorkSplit;
use crate::job::record::exchange::Server;
use crate::job::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::job::record::state::Rows;
use crate::job::record::{Participant, Record, Trial};

pub(crate) enum Verdict {
    /// It equals a serial order.
    Serializable(Option<Caveat>),
    /// The difference may be harmless.
    Inconclusive(Ambiguity, Vec<Difference>),
    Violation(Vec<Difference>),
    /// One of the user's checks fails.
    CheckFailed(Vec<Difference>),
}

/// A way in which a run that passes differs from its serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caveat {
    /// The order leaves out an instance that reported success.
    Skip,
    /// An instance did work for which it sees no need in that order.
    Repeat,
    /// The data differs, but this rule shows that to be harmless.
    Benign(Rule),
    /// The comparison was inconclusive, and the user's checks hold.
    Checked,
    /// The data was right only after further runs.
    Repaired,
    /// The order has one program both before and after the other.
    SplitBatch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Two instances did the same piece of work, and left the data of one. That is right if the work is idempotent.
    RepeatedWork,
    /// The data differs, but this rule gives a harmless reason for that.
    PossiblyBenign(Rule),
    /// One of the user's checks fails, and does so after a serial run with as many instances too.
    UnfitCheck,
    /// The data has a value that was sent only in a call that its idempotency key made the endpoint drop.
    Undelivered,
    /// Repeated work has left more random values than a serial run has, as when each instance creates a secret and sends it.
    SecondRandomValue,
    /// As with [`Caveat::SplitBatch`], except in data that each run writes.
    SplitBatch,
    /// One program has run between two writes of the other, which may be independent items.
    PendingWork,
    /// An instance has overwritten this masked number after a stale read of it.
    MaskedOverwrite(String),
}

impl Ambiguity {
    /// Returns `false` if it may concern a call or a message. The user's checks see only the stored data.
    pub(crate) fn can_be_checked(&self, differences: &[Difference]) -> bool {
        !matches!(self, Ambiguity::Undelivered | Ambiguity::SecondRandomValue)
            && differences
                .iter()
                .all(|difference| difference.is_stored() || difference.harm == Harm::Unrefused)
    }
}

/// A trial, prepared for comparisons.
pub(crate) struct Classifier<'c> {
    job: &'c Job,
    profile: &'c Profile,
    record: &'c Record,
    trial: &'c Trial,
    /// All the time that has passed, beyond that of a serial run.
    clock_advance: ClockAdvance,
    /// The number of instances that ran before the trial.
    earlier: usize,
    pub(crate) instances: Vec<TrialInstance>,
    data: Rows,
    /// The fingerprints of the writes of the instances that have done all their work, once for each instance.
    writes: Vec<String>,
}

/// A trial beside one serial order.
pub(crate) struct Comparison {
    order: Order,
    left_out: Participation,
    differences: Vec<Difference>,
    benign_rule: Option<Rule>,
    pub(crate) is_equal: bool,
    /// Whether fewer instances make some write in that order than have made it in the trial.
    is_short: bool,
    /// The number of its instances that succeed.
    successes: usize,
}

impl Comparison {
    /// Returns the verdict on its differences alone.
    fn verdict(&self) -> Verdict {
        match self.benign_rule {
            Some(rule) => Verdict::Inconclusive(Ambiguity::PossiblyBenign(rule), self.differences.clone()),
            None => Verdict::Violation(self.differences.clone()),
        }
    }
}

impl<'c> Classifier<'c> {
    pub(crate) fn new(job: &'c Job, profile: &'c Profile, trial: &'c Trial, earlier: usize) -> Self {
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
            Participation::Indeterminate if job.allows_skipped_work => {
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
            instances,
            data,
            writes: Vec::new(),
        };
        Classifier {
            writes: classifier.workers().flat_map(|it| writes(&record.of(it), profile)).collect(),
            ..classifier
        }
    }

    /// Returns the instances that have done all their work.
    fn workers(&self) -> impl Iterator<Item = usize> {
        (0..self.instances.len()).filter(|it| self.instances[*it].participation == Participation::Required)
    }

    /// Returns the number of instances with at least this participation that have reported success.
    fn successes(&self, least: Participation) -> usize {
        (0..self.instances.len())
            .filter(|it| self.instances[*it].participation >= least && self.record.has_succeeded(*it))
            .count()
    }

    fn view(&self, serial: &SerialRun) -> Rows {
        self.profile.normaliser.normalise(&serial.state, &self.clock_advance)
    }

    /// Returns the instances of an order that stand for those of the trial.
    fn turns<'s>(&self, order: &Order, serial_runs: &'s SerialRuns) -> Vec<&'s SerialRun> {
        (self.earlier..order.programs.len()).map(|it| &serial_runs[&order.prefix(it + 1)]).collect()
    }

    pub(crate) fn compare(
        &self,
        order: Order,
        left_out: Participation,
        serial_runs: &SerialRuns,
    ) -> Comparison {
        let (profile, state) = (self.profile, &serial_runs[&order].state);
        let expected = profile.normaliser.normalise(state, &self.clock_advance);
        let differences = with_direction(differences(&self.data, &expected), profile);
        let is_equal = differences.is_empty()
            || profile.normaliser.differ_by_rounding([&self.record.state, state], &self.clock_advance);
        let turns = self.turns(&order, serial_runs);
        let mut unmatched = self.writes.clone();
        for fingerprint in turns.iter().flat_map(|it| writes(&Vec::from_iter(&it.exchanges), profile)) {
            if let Some(index) = unmatched.iter().position(|it| *it == fingerprint) {
                unmatched.swap_remove(index);
            }
        }
        let (is_short, successes) =
            (!unmatched.is_empty(), turns.iter().filter(|it| it.has_succeeded()).count());
        let mismatch = Mismatch {
            trial: self.trial,
            profile,
            serial_runs,
            actual: &self.data,
            expected: &expected,
            differences: &differences,
            left_out: self.instances.len() - turns.len(),
            unfinished: self.instances.len() - self.workers().count(),
            is_short: is_short && WorkSplit::of(self.record, &turns, profile) == WorkSplit::Repeated,
        };
        // Data that the user has named is no log.
        let benign_rule = (!is_equal)
            .then(|| mismatch.benign_rule())
            .flatten()
            .filter(|rule| rule.is_certain() || self.job.selected.is_empty());
        let is_equal = is_equal || benign_rule.is_some_and(Rule::is_certain);
        Comparison { order, left_out, differences, benign_rule, is_equal, is_short, successes }
    }

    /// Returns the verdict if an order explains the trial in full.
    pub(crate) fn pass(&self, it: &Comparison) -> Option<Verdict> {
        let is_alike =
            it.is_equal && !it.is_short && it.successes >= self.successes(Participation::Indeterminate);
        let has_skip = it.order.programs.len() < self.earlier + self.successes(Participation::Optional);
        (is_alike && it.left_out == Participation::Optional).then(|| {
            Verdict::Serializable(it.benign_rule.map(Caveat::Benign).or(has_skip.then_some(Caveat::Skip)))
        })
    }

    /// Decides a trial that no order explains in full.
    pub(crate) fn classify(&self, comparisons: &[Comparison], serial_runs: &SerialRuns) -> Verdict {
        let admissible =
            Vec::from_iter(comparisons.iter().filter(|it| it.left_out == Participation::Optional));
        if let Some(equal) = admissible.iter().filter(|it| it.is_equal).max_by_key(|it| it.successes) {
            return self.classify_equal(equal, &admissible, serial_runs);
        }
        let has_error = self.has_failed_on_error();
        // A reader expects the result of the program that finished first to stand.
        let ends = self.record.instances.iter().filter_map(|instance| {
            instance
                .ending
                .as_ref()
                .filter(|(ending, _)| ending.is_success())
                .map(|(_, time)| (time, instance.program))
        });
        let winner = ends.min().map_or(0, |(_, program)| program);
        let closest = admissible.iter().min_by_key(|it| {
            (
                it.is_short,
                it.order.programs.get(self.earlier).is_some_and(|first| *first != winner),
                it.differences.len(),
                has_error.then_some(it.successes),
            )
        });
        let differences = closest.map(|it| it.differences.clone()).unwrap_or_default();
        if comparisons.iter().any(|it| it.is_equal) {
            Verdict::Inconclusive(Ambiguity::SkippedWork, differences)
        } else if admissible.iter().any(|it| self.leaves_work_pending(&it.order, serial_runs)) {
            self.repetition(differences)
        } else if let Some(unrefused) = self.surplus_successes(&admissible, serial_runs) {
            let (doubled, rest) =
                differences.into_iter().partition(|difference| difference.harm == Harm::Doubled);
            Verdict::Violation([doubled, unrefused, rest].concat())
        } else if let Some(benign) = comparisons.iter().find(|comparison| comparison.benign_rule.is_some()) {
            benign.verdict()
        } else {
            let debris = |it: Difference| {
                if has_error && !it.is_count { Difference { harm: Harm::Different, ..it } } else { it }
            };
            Verdict::Violation(differences.into_iter().map(debris).collect())
        }
    }

    /// The server has refused the work of an instance that it failed, so that work is not what is missing.
    /// For example, a count is too high because the loser of a unique key had already increased it.
    fn has_failed_on_error(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.is_error() && !self.record.has_succeeded(sent.instance))
    }

    /// States that more instances have done the same work with success than succeed in any order, if they have.
    /// For example, both accept a one-time code, which matters more than the refusal that is then not counted.
    fn surplus_successes(&self, orders: &[&Comparison], serial_runs: &SerialRuns) -> Option<Vec<Difference>> {
        let best =
            orders.iter().max_by_key(|comparison| (comparison.successes, comparison.order.programs.len()))?;
        let work_split = WorkSplit::of(self.record, &self.turns(&best.order, serial_runs), self.profile);
        let is_certain =
            matches!(work_split, WorkSplit::Repeated | WorkSplit::Undivided) && !self.has_called();
        (is_certain && best.successes < self.successes(Participation::Required))
            .then(|| self.unrefused(Participation::Required, best, serial_runs))
    }

    fn has_called(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.server == Server::Http && self.profile.has_written(sent))
    }

    /// Decides a trial whose data equals only that of an order in which an instance does less, or is refused.
    fn classify_equal(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> Verdict {
        if let Some(due) = due_again(equal, others) {
            return due.verdict();
        }
        if equal.successes < self.successes(Participation::Indeterminate) {
            return self.classify_unrefused(equal, others, serial_runs);
        }
        let random_values = |state| self.profile.normaliser.count_random_values(state, &self.clock_advance);
        match replaced_rival(equal, others, self.earlier) {
            Some(it) if !self.job.allows_skipped_work => {
                Verdict::Inconclusive(Ambiguity::SkippedWork, it.differences.clone())
            }
            _ if self.record.state.keeps_undelivered() && !self.job.allows_repeated_work => {
                Verdict::Inconclusive(Ambiguity::Undelivered, Vec::new())
            }
            _ if random_values(&self.record.state) > random_values(&serial_runs[&equal.order].state)
                && !self.job.allows_repeated_work =>
            {
                Verdict::Inconclusive(Ambiguity::SecondRandomValue, Vec::new())
            }
            _ => {
                let work_split =
                    WorkSplit::of(self.record, &self.turns(&equal.order, serial_runs), self.profile);
                Verdict::Serializable(
                    equal
                        .benign_rule
                        .map(Caveat::Benign)
                        .or((work_split == WorkSplit::Repeated).then_some(Caveat::Repeat)),
                )
            }
        }
    }

    /// Decides a trial in which more instances succeed than in any order with the same data. That is a failure only if
    /// each did all the work, as when both spend one balance. Two instances that divide a batch rightly both succeed.
    fn classify_unrefused(
        &self,
        equal: &Comparison,
        others: &[&Comparison],
        serial_runs: &SerialRuns,
    ) -> Verdict {
        // An instance that is refused can write too, so the order with the most instances has all the writes.
        let longest = others.iter().filter(|it| it.is_equal).max_by_key(|it| it.order.programs.len());
        let work_split = WorkSplit::of(
            self.record,
            &self.turns(&longest.unwrap_or(&equal).order, serial_runs),
            self.profile,
        );
        let has_done_all = equal.successes < self.successes(Participation::Required);
        let differences = self.unrefused(
            if has_done_all { Participation::Required } else { Participation::Indeterminate },
            equal,
            serial_runs,
        );
        match (work_split, has_done_all) {
            (WorkSplit::Repeated, false) if !self.job.allows_repeated_work => {
                Verdict::Inconclusive(Ambiguity::RepeatedWork, differences)
            }
            (_, false) => Verdict::Inconclusive(Ambiguity::SkippedWork, differences),
            (WorkSplit::Contested, _) if !self.job.allows_skipped_work => {
                Verdict::Inconclusive(Ambiguity::SkippedWork, differences)
            }
            (WorkSplit::Divided | WorkSplit::Contested, _) if !self.job.has_rival() => {
                Verdict::Serializable(None)
            }
            // The calls count once, so they are idempotent. The rest of the work may be too.
            _ if self.has_called() => self.repetition(differences),
            _ => Verdict::Violation(differences),
        }
    }

    fn repetition(&self, differences: Vec<Difference>) -> Verdict {
        match self.job.allows_repeated_work {
            true => Verdict::Serializable(Some(Caveat::Repeat)),
            false => Verdict::Inconclusive(Ambiguity::RepeatedWork, differences),
        }
    }

    /// Returns `true` if the data is that of the start of an order, whose later instances only take other rows from
    /// the prepared data. A lost update differs from that, because each run changes the same row.
    /// For example, both instances mark the first of two tasks as done, and the second is left for the next run.
    fn leaves_work_pending(&self, order: &Order, serial_runs: &SerialRuns) -> bool {
        let is_start = |length| self.view(&serial_runs[&order.prefix(length)]) == self.data;
        let rest = self.view(&serial_runs[order]).minus(&self.data);
        !self.job.has_rival()
            && self.workers().count() > 1
            && (self.earlier + 1..order.programs.len()).any(is_start)
            && rest.removed().next().is_some()
            && rest.removed().all(|row| !self.data.counts.contains_key(row))
    }

    /// States that more instances have succeeded than do in a serial order, at the first data that they change.
    fn unrefused(
        &self,
        least: Participation,
        equal: &Comparison,
        serial_runs: &SerialRuns,
    ) -> Vec<Difference> {
        let before = self.view(&serial_runs[&equal.order.prefix(self.earlier)]);
        let counted = |it: Difference| Difference {
            is_count: true,
            actual: self.successes(least).to_string(),
            expected: equal.successes.to_string(),
            harm: Harm::Unrefused,
            ..it
        };
        differences(&self.data, &before).into_iter().take(1).map(counted).collect()
    }
}

/// Returns an order in which the passing of time gives both instances work. If both wrote, the work of one is missing.
/// For example, a fee is due again once its marker has expired, but the late holder overwrites the second one.
fn due_again<'c>(equal: &Comparison, others: &[&'c Comparison]) -> Option<&'c Comparison> {
    let after_clock_advance = others
        .iter()
        .copied()
        .filter(|other| !other.is_short && !other.is_equal && other.order.clock_advance.is_some());
    after_clock_advance
        .min_by_key(|other| (other.benign_rule.is_none(), other.differences.len()))
        .filter(|_| equal.is_short)
}

/// Returns the reverse order, if the first of two rivals wins in each. If both wrote, one write has been replaced.
/// For example, two users book one seat, and both are told that they have it.
fn replaced_rival<'c>(
    equal: &Comparison,
    others: &[&'c Comparison],
    earlier: usize,
) -> Option<&'c Comparison> {
    let mut swapped = Order::of(&equal.order.programs);
    swapped.programs[earlier..].reverse();
    others.iter().copied().find(|other| other.order == swapped && !other.is_equal && other.is_short)
}

/// Tells a lost change of a number from a doubled one by the direction in which serial runs move it.
fn with_direction(mut differences: Vec<Difference>, profile: &Profile) -> Vec<Difference> {
    for difference in &mut differences {
        let steps = profile.steps.iter().filter(|((name, _), _)| *name == difference.name);
        if let Some(((_, step), excess)) =
            steps.max_by_key(|((_, row), _)| *row == difference.row).zip(excess(difference))
        {
            difference.harm = if excess * step > 0.0 { Harm::Doubled } else { Harm::Lost };
        }
    }
    // A call cannot be taken back, so it matters most. A count that is one too high may only count attempts.
    differences.sort_by_key(|it| (it.harm, it.storage != Storage::Http, excess(it) == Some(1.0)));
    differences
}
