//! Compares a trial with serial runs: its data, its writes and its successes.

use fencepost_scenarios::internal::job::{Difference, Harm, Job};
use fencepost_scenarios::storage::Storage;

use super::difference::{differences, excess};
use super::part::{Part, writes};
use super::profile::Profile;
use super::rules::{Mismatch, Rule};
use super::share::Share;
use crate::job::record::exchange::Server;
use crate::job::record::serial::{Gap, Order, Serial, States};
use crate::job::record::state::Rows;
use crate::job::record::{Participant, Program, Record, Trial};

pub(crate) enum Verdict {
    /// It equals a serial order.
    Serial(Option<Caveat>),
    /// The difference may be harmless.
    Doubt(Doubt, Vec<Difference>),
    Broken(Vec<Difference>),
    /// One of the user's checks fails.
    Refuted(Vec<Difference>),
}

/// A way in which a run that passes differs from its serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caveat {
    /// The order leaves out an instance that reported success.
    Skip,
    /// An instance did work for which it sees no need in that order.
    Repeat,
    /// The data differs, but this rule shows that to be harmless.
    Excused(Rule),
    /// The comparison left a doubt, and the user's checks hold.
    Checked,
    /// The data was right only after further runs.
    Repaired,
    /// The order has one program both before and after the other.
    SplitBatch,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Two instances did the same piece of work, and left the data of one. That is right if the work is idempotent.
    RepeatedWork,
    /// The data differs, but this rule gives a harmless reason for that.
    Excusable(Rule),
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

impl Doubt {
    /// Returns `false` if it may concern a call or a message. The user's checks see only the stored data.
    pub(crate) fn can_be_checked(&self, differences: &[Difference]) -> bool {
        !matches!(self, Doubt::Undelivered | Doubt::SecondRandomValue)
            && differences
                .iter()
                .all(|difference| difference.is_stored() || difference.harm == Harm::Unrefused)
    }
}

/// A trial, prepared for comparisons.
pub(crate) struct Case<'c> {
    job: &'c Job,
    profile: &'c Profile,
    record: &'c Record,
    trial: &'c Trial,
    /// All the time that has passed, beyond that of a serial run.
    gap: Gap,
    /// The number of instances that ran before the trial.
    earlier: usize,
    pub(crate) parts: Vec<(Program, Part)>,
    data: Rows,
    /// The shapes of the writes of the instances that have done all their work, once for each instance.
    writes: Vec<String>,
}

/// A trial beside one serial order.
pub(crate) struct Comparison {
    order: Order,
    left_out: Part,
    differences: Vec<Difference>,
    excuse: Option<Rule>,
    pub(crate) is_equal: bool,
    /// Whether fewer instances make some write in that order than have made it in the trial.
    is_short: bool,
    /// The number of its instances that succeed.
    successes: usize,
}

impl Comparison {
    /// Returns the verdict on its differences alone.
    fn verdict(&self) -> Verdict {
        match self.excuse {
            Some(rule) => Verdict::Doubt(Doubt::Excusable(rule), self.differences.clone()),
            None => Verdict::Broken(self.differences.clone()),
        }
    }
}

impl<'c> Case<'c> {
    pub(crate) fn new(job: &'c Job, profile: &'c Profile, trial: &'c Trial, earlier: usize) -> Self {
        let Trial { record, notes } = trial;
        let gap = profile
            .lens
            .with_real_time(Gap::total(notes.gap.as_ref(), notes.aftermath.as_ref()), [&record.state; 2]);
        let part = |(index, &Participant { program, .. })| match Part::of(
            program,
            &record.of(index),
            record.has_succeeded(index),
            profile,
        ) {
            Part::Doubtful if job.allows_skipped_work => (program, Part::Optional),
            part => (program, part),
        };
        let parts = record.instances.iter().enumerate().map(part).collect();
        let data = profile.lens.view(&record.state, &gap);
        let case = Case { job, profile, record, trial, gap, earlier, parts, data, writes: Vec::new() };
        Case { writes: case.workers().flat_map(|it| writes(&record.of(it), profile)).collect(), ..case }
    }

    /// Returns the instances that have done all their work.
    fn workers(&self) -> impl Iterator<Item = usize> {
        (0..self.parts.len()).filter(|it| self.parts[*it].1 == Part::Required)
    }

    /// Returns the number of instances with at least this part that have reported success.
    fn successes(&self, least: Part) -> usize {
        (0..self.parts.len())
            .filter(|it| self.parts[*it].1 >= least && self.record.has_succeeded(*it))
            .count()
    }

    fn view(&self, serial: &Serial) -> Rows {
        self.profile.lens.view(&serial.state, &self.gap)
    }

    /// Returns the instances of an order that stand for those of the trial.
    fn turns<'s>(&self, order: &Order, states: &'s States) -> Vec<&'s Serial> {
        (self.earlier..order.programs.len()).map(|it| &states[&order.prefix(it + 1)]).collect()
    }

    pub(crate) fn compare(&self, order: Order, left_out: Part, states: &States) -> Comparison {
        let (profile, state) = (self.profile, &states[&order].state);
        let expected = profile.lens.view(state, &self.gap);
        let differences = with_direction(differences(&self.data, &expected), profile);
        let is_equal =
            differences.is_empty() || profile.lens.differ_by_rounding([&self.record.state, state], &self.gap);
        let turns = self.turns(&order, states);
        let mut unmatched = self.writes.clone();
        for shape in turns.iter().flat_map(|it| writes(&Vec::from_iter(&it.exchanges), profile)) {
            if let Some(index) = unmatched.iter().position(|it| *it == shape) {
                unmatched.swap_remove(index);
            }
        }
        let (is_short, successes) =
            (!unmatched.is_empty(), turns.iter().filter(|it| it.has_succeeded()).count());
        let mismatch = Mismatch {
            trial: self.trial,
            profile,
            states,
            actual: &self.data,
            expected: &expected,
            differences: &differences,
            left_out: self.parts.len() - turns.len(),
            unfinished: self.parts.len() - self.workers().count(),
            is_short: is_short && Share::of(self.record, &turns, profile) == Share::Repeated,
        };
        // Data that the user has named is no log.
        let excuse = (!is_equal)
            .then(|| mismatch.excuse())
            .flatten()
            .filter(|rule| rule.is_certain() || self.job.selected.is_empty());
        let is_equal = is_equal || excuse.is_some_and(Rule::is_certain);
        Comparison { order, left_out, differences, excuse, is_equal, is_short, successes }
    }

    /// Returns the verdict if an order explains the trial in full.
    pub(crate) fn pass(&self, it: &Comparison) -> Option<Verdict> {
        let is_alike = it.is_equal && !it.is_short && it.successes >= self.successes(Part::Doubtful);
        let has_skip = it.order.programs.len() < self.earlier + self.successes(Part::Optional);
        (is_alike && it.left_out == Part::Optional)
            .then(|| Verdict::Serial(it.excuse.map(Caveat::Excused).or(has_skip.then_some(Caveat::Skip))))
    }

    /// Decides a trial that no order explains in full.
    pub(crate) fn weigh(&self, comparisons: &[Comparison], states: &States) -> Verdict {
        let admissible = Vec::from_iter(comparisons.iter().filter(|it| it.left_out == Part::Optional));
        if let Some(equal) = admissible.iter().filter(|it| it.is_equal).max_by_key(|it| it.successes) {
            return self.weigh_equal(equal, &admissible, states);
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
            Verdict::Doubt(Doubt::SkippedWork, differences)
        } else if admissible.iter().any(|it| self.leaves_work_pending(&it.order, states)) {
            self.repetition(differences)
        } else if let Some(unrefused) = self.surplus_successes(&admissible, states) {
            let (doubled, rest) =
                differences.into_iter().partition(|difference| difference.harm == Harm::Doubled);
            Verdict::Broken([doubled, unrefused, rest].concat())
        } else if let Some(excused) = comparisons.iter().find(|comparison| comparison.excuse.is_some()) {
            excused.verdict()
        } else {
            let debris = |it: Difference| {
                if has_error && !it.is_count { Difference { harm: Harm::Different, ..it } } else { it }
            };
            Verdict::Broken(differences.into_iter().map(debris).collect())
        }
    }

    /// The server has refused the work of an instance that it failed, so that work is not what is missing.
    /// For example, a count is too high because the loser of a unique key had already increased it.
    fn has_failed_on_error(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.is_error() && !self.record.has_succeeded(sent.instance))
    }

    /// States that more instances have done the same work with success than succeed in any order, if they have.
    /// For example, both accept a one-time code, which matters more than the refusal that is then not counted.
    fn surplus_successes(&self, orders: &[&Comparison], states: &States) -> Option<Vec<Difference>> {
        let best =
            orders.iter().max_by_key(|comparison| (comparison.successes, comparison.order.programs.len()))?;
        let share = Share::of(self.record, &self.turns(&best.order, states), self.profile);
        let is_certain = matches!(share, Share::Repeated | Share::Undivided) && !self.has_called();
        (is_certain && best.successes < self.successes(Part::Required))
            .then(|| self.unrefused(Part::Required, best, states))
    }

    fn has_called(&self) -> bool {
        self.record.exchanges.iter().any(|sent| sent.server == Server::Http && self.profile.has_written(sent))
    }

    /// Decides a trial whose data equals only that of an order in which an instance does less, or is refused.
    fn weigh_equal(&self, equal: &Comparison, others: &[&Comparison], states: &States) -> Verdict {
        if let Some(due) = due_again(equal, others) {
            return due.verdict();
        }
        if equal.successes < self.successes(Part::Doubtful) {
            return self.weigh_unrefused(equal, others, states);
        }
        let random_values = |state| self.profile.lens.count_random_values(state, &self.gap);
        match replaced_rival(equal, others, self.earlier) {
            Some(it) if !self.job.allows_skipped_work => {
                Verdict::Doubt(Doubt::SkippedWork, it.differences.clone())
            }
            _ if self.record.state.keeps_undelivered() && !self.job.allows_repeated_work => {
                Verdict::Doubt(Doubt::Undelivered, Vec::new())
            }
            _ if random_values(&self.record.state) > random_values(&states[&equal.order].state)
                && !self.job.allows_repeated_work =>
            {
                Verdict::Doubt(Doubt::SecondRandomValue, Vec::new())
            }
            _ => {
                let share = Share::of(self.record, &self.turns(&equal.order, states), self.profile);
                Verdict::Serial(
                    equal
                        .excuse
                        .map(Caveat::Excused)
                        .or((share == Share::Repeated).then_some(Caveat::Repeat)),
                )
            }
        }
    }

    /// Decides a trial in which more instances succeed than in any order with the same data. That is a failure only if
    /// each did all the work, as when both spend one balance. Two instances that divide a batch rightly both succeed.
    fn weigh_unrefused(&self, equal: &Comparison, others: &[&Comparison], states: &States) -> Verdict {
        // An instance that is refused can write too, so the order with the most instances has all the writes.
        let longest = others.iter().filter(|it| it.is_equal).max_by_key(|it| it.order.programs.len());
        let share =
            Share::of(self.record, &self.turns(&longest.unwrap_or(&equal).order, states), self.profile);
        let has_done_all = equal.successes < self.successes(Part::Required);
        let differences =
            self.unrefused(if has_done_all { Part::Required } else { Part::Doubtful }, equal, states);
        match (share, has_done_all) {
            (Share::Repeated, false) if !self.job.allows_repeated_work => {
                Verdict::Doubt(Doubt::RepeatedWork, differences)
            }
            (_, false) => Verdict::Doubt(Doubt::SkippedWork, differences),
            (Share::Contested, _) if !self.job.allows_skipped_work => {
                Verdict::Doubt(Doubt::SkippedWork, differences)
            }
            (Share::Divided | Share::Contested, _) if !self.job.has_rival() => Verdict::Serial(None),
            // The calls count once, so they are idempotent. The rest of the work may be too.
            _ if self.has_called() => self.repetition(differences),
            _ => Verdict::Broken(differences),
        }
    }

    fn repetition(&self, differences: Vec<Difference>) -> Verdict {
        match self.job.allows_repeated_work {
            true => Verdict::Serial(Some(Caveat::Repeat)),
            false => Verdict::Doubt(Doubt::RepeatedWork, differences),
        }
    }

    /// Returns `true` if the data is that of the start of an order, whose later instances only take other rows from
    /// the prepared data. A lost update differs from that, because each run changes the same row.
    /// For example, both instances mark the first of two tasks as done, and the second is left for the next run.
    fn leaves_work_pending(&self, order: &Order, states: &States) -> bool {
        let is_start = |length| self.view(&states[&order.prefix(length)]) == self.data;
        let rest = self.view(&states[order]).minus(&self.data);
        !self.job.has_rival()
            && self.workers().count() > 1
            && (self.earlier + 1..order.programs.len()).any(is_start)
            && rest.removed().next().is_some()
            && rest.removed().all(|row| !self.data.0.contains_key(row))
    }

    /// States that more instances have succeeded than do in a serial order, at the first data that they change.
    fn unrefused(&self, least: Part, equal: &Comparison, states: &States) -> Vec<Difference> {
        let before = self.view(&states[&equal.order.prefix(self.earlier)]);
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
    let after_gap = others
        .iter()
        .copied()
        .filter(|other| !other.is_short && !other.is_equal && other.order.gap.is_some());
    after_gap.min_by_key(|other| (other.excuse.is_none(), other.differences.len())).filter(|_| equal.is_short)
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
