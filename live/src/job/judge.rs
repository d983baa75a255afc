//! Decides whether a run's data equals that of some serial order of its instances.

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Condition, Difference, Harm, Schedule};
use fencepost_scenarios::storage::Storage;

use super::bench::{Bench, Program};
use super::bookkeeping;
use super::compare::differences;
use super::exchange::{Server, commits};
use super::part::{Part, writes};
use super::profile::Profile;
use super::record::{Fault, Record};
use super::run::Abort;
use super::serial::{self, Order, Serial, States};
use super::servers::Gap;
use super::state::Rows;
use super::trial::{A, B, Trial};

pub(super) enum Verdict {
    /// It equals a serial order.
    Serial(Option<Caveat>),
    /// The difference may be harmless.
    Doubt(Doubt, Vec<Difference>),
    Broken(Vec<Difference>),
}

/// A way in which the instances differ from those of the serial order, although the data does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Caveat {
    /// The order leaves out an instance that reported success.
    Skip,
    /// An instance did work for which it sees no need in that order.
    Repeat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doubt {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Only counters are higher, IDs from a counter have a gap, or there is data that no serial run writes.
    Bookkeeping,
}

/// Returns `true` if A had no effect after it lost its session. A kill at that point would have done the same.
fn is_like_kill(record: &Record, profile: &Profile) -> bool {
    let ended = record.faults.iter().find(|it| matches!(it.1, Fault::SessionEnd)).map(|it| it.0);
    let exchanges = record.of(A);
    let mut committed =
        exchanges.iter().zip(commits(&exchanges)).filter_map(|(it, commit)| Some((it, exchanges[commit?])));
    ended.is_some()
        && !record.has_succeeded(A)
        && !committed.any(|(it, commit)| profile.has_written(it) && commit.granted > ended)
}

/// Returns every order of every subset of the instances, each with the weightiest part that it leaves out.
fn orders(instances: &[(Program, Part)]) -> Vec<(Vec<Program>, Part)> {
    let mut found = vec![(Vec::new(), instances.iter().map(|it| it.1).max().unwrap_or(Part::Optional))];
    for (index, first) in instances.iter().enumerate() {
        let others = [&instances[..index], &instances[index + 1..]].concat();
        found.extend(orders(&others).into_iter().map(|(rest, part)| ([vec![first.0], rest].concat(), part)));
    }
    found.sort_by(|a, b| (a.1, b.0.len(), &a.0).cmp(&(b.1, a.0.len(), &b.0)));
    let mut seen = BTreeSet::new();
    found.retain(|it| seen.insert(it.0.clone()));
    found
}

/// Returns the serial orders that could explain a trial, each with the weightiest part that it leaves out.
fn candidates(instances: &[(Program, Part)], earlier: &[Program], gap: Option<&Gap>) -> Vec<(Order, Part)> {
    let mut candidates = Vec::new();
    for (programs, left_out) in orders(instances).into_iter().filter(|it| it.1 != Part::Required) {
        let order = Order::of(&[earlier, &programs].concat());
        let gaps = gap.iter().flat_map(|gap| (0..order.programs.len()).rev().map(|at| (at, (*gap).clone())));
        let gaps = [None].into_iter().chain(gaps.map(Some));
        candidates.extend(gaps.map(|gap| (Order { gap, ..order.clone() }, left_out)));
    }
    candidates
}

/// Compares a trial with serial runs, and adds to `states` those that it has to carry out.
pub(super) fn judge(
    bench: &mut Bench<'_>,
    (profile, states): (&Profile, &mut States),
    schedule: Schedule,
    Trial { record, notes }: &Trial,
) -> Result<Verdict, Abort> {
    let earlier = Vec::from_iter(schedule.is_later_run.then_some(record.instances[A].0));
    let case = Case::new(record, profile, notes.gap.as_ref(), earlier.len());
    let part = |(index, &(program, part)): (usize, &(Program, Part))| match part {
        // The next run must do the work, whatever its predecessor has left behind.
        _ if index == B && schedule.condition.is_caution() => (program, Part::Required),
        Part::Doubtful if bench.job.allows_skipped_work => (program, Part::Optional),
        _ => (program, part),
    };
    let instances = Vec::from_iter(case.parts.iter().enumerate().map(part));
    // Only a run in which time has passed is compared with serial runs in which it has.
    let has_lifetimes = states.values().any(|it| !it.state.lifetimes.is_empty());
    let gap = case.gap.filter(|gap| !gap.places.is_empty() || has_lifetimes);
    let mut candidates = candidates(&instances, &earlier, gap);
    candidates.sort_by_key(|(order, part)| (*part, !states.contains_key(order), order.gap.is_some()));

    let successes = earlier.len() + (0..instances.len()).filter(|it| record.has_succeeded(*it)).count();
    let mut comparisons = Vec::<Comparison>::new();
    for (order, left_out) in candidates {
        if left_out == Part::Doubtful && comparisons.iter().any(|it| it.is_equal) {
            break;
        }
        if !states.contains_key(&order) {
            serial::run(bench, &order, false, states)?;
        }
        let comparison = case.compare(order, left_out, states);
        let is_alike = !comparison.is_short && comparison.successes >= case.successful_workers();
        if comparison.is_equal && is_alike && left_out == Part::Optional {
            return Ok(Verdict::Serial(
                (comparison.order.programs.len() < successes).then_some(Caveat::Skip),
            ));
        }
        comparisons.push(comparison);
    }
    let verdict = case.weigh(&comparisons, states, bench.job.allows_skipped_work);
    let is_left_to_kill = schedule.condition == Condition::Session
        && !matches!(verdict, Verdict::Doubt(Doubt::SkippedWork, _))
        && is_like_kill(record, profile);
    Ok(if is_left_to_kill { Verdict::Serial(None) } else { verdict })
}

/// A trial, prepared for comparisons.
struct Case<'c> {
    record: &'c Record,
    profile: &'c Profile,
    gap: Option<&'c Gap>,
    /// The number of instances that ran before the trial.
    earlier: usize,
    parts: Vec<(Program, Part)>,
    data: Rows,
}

/// A trial beside one serial order.
struct Comparison {
    order: Order,
    left_out: Part,
    differences: Vec<Difference>,
    is_equal: bool,
    /// Whether a correct job can cause the differences.
    is_bookkeeping: bool,
    /// Whether fewer instances make some write in that order than have made it in the trial.
    is_short: bool,
    /// The number of its instances that succeed.
    successes: usize,
}

impl<'c> Case<'c> {
    fn new(record: &'c Record, profile: &'c Profile, gap: Option<&'c Gap>, earlier: usize) -> Self {
        let part = |(index, it): (usize, &(Program, _))| {
            (it.0, Part::of(it.0, &record.of(index), record.has_succeeded(index), profile))
        };
        let parts = record.instances.iter().enumerate().map(part).collect();
        Case { record, profile, gap, earlier, parts, data: profile.lens.view(&record.state, gap) }
    }

    /// Returns the instances that have done all their work.
    fn workers(&self) -> impl Iterator<Item = usize> {
        (0..self.parts.len()).filter(|it| self.parts[*it].1 == Part::Required)
    }

    fn successful_workers(&self) -> usize {
        self.workers().filter(|it| self.record.has_succeeded(*it)).count()
    }

    fn compare(&self, order: Order, left_out: Part, states: &States) -> Comparison {
        let (profile, state) = (self.profile, &states[&order].state);
        let expected = profile.lens.view(state, self.gap);
        let differences = with_direction(differences(&self.data, &expected), profile);
        let is_equal =
            differences.is_empty() || profile.lens.differ_by_rounding([&self.record.state, state], self.gap);
        let is_bookkeeping = bookkeeping::is_renumbered(self.record, &self.data, &expected)
            || differences.iter().all(|it| bookkeeping::is_note(it, profile))
            || self.has_only_new_rows(&expected, states);
        let turns =
            Vec::from_iter((self.earlier..order.programs.len()).map(|it| &states[&order.prefix(it + 1)]));
        let mut unmatched =
            Vec::from_iter(self.workers().flat_map(|it| writes(&self.record.of(it), profile)));
        for shape in turns.iter().flat_map(|it| writes(&Vec::from_iter(&it.exchanges), profile)) {
            unmatched.iter().position(|it| *it == shape).map(|it| unmatched.swap_remove(it));
        }
        let (is_short, successes) =
            (!unmatched.is_empty(), turns.iter().filter(|it| it.has_succeeded).count());
        Comparison { order, left_out, differences, is_equal, is_bookkeeping, is_short, successes }
    }

    /// Returns `true` if an instance that did not finish has only added rows that no serial run writes, as it does
    /// when it logs that it was refused.
    fn has_only_new_rows(&self, expected: &Rows, states: &States) -> bool {
        let surplus = self.data.minus(expected);
        let is_known = |serial: &Serial| {
            self.profile.lens.view(&serial.state, self.gap).0.keys().any(|row| surplus.0.contains_key(row))
        };
        self.workers().count() < self.parts.len()
            && surplus.removed().next().is_none()
            && !states.values().any(is_known)
    }

    /// Decides a trial that no serial order explains in full.
    fn weigh(&self, comparisons: &[Comparison], states: &States, allows_skipped_work: bool) -> Verdict {
        let admissible = || comparisons.iter().filter(|it| it.left_out == Part::Optional);
        let closest = admissible().min_by_key(|it| (it.is_short, it.differences.len()));
        let differences = closest.map(|it| it.differences.clone()).unwrap_or_default();
        // Equal data is no pass yet if it takes an instance that does nothing to explain it.
        if let Some(equal) = admissible().filter(|it| it.is_equal).max_by_key(|it| it.successes) {
            let successes = self.successful_workers();
            let is_keyed = self
                .record
                .exchanges
                .iter()
                .any(|it| it.server == Server::Http && self.profile.has_written(it));
            let after_gap = admissible()
                .filter(|it| !it.is_short && !it.is_equal && it.order.gap.is_some() && equal.is_short);
            let swapped = Order::of(&Vec::from_iter(equal.order.programs.iter().rev().copied()));
            let is_overwritten = admissible().any(|it| it.order == swapped && !it.is_equal && it.is_short);
            return match after_gap.min_by_key(|it| (!it.is_bookkeeping, it.differences.len())) {
                // Once the lease has expired, both have work to do, and that of one is missing.
                Some(it) if it.is_bookkeeping => Verdict::Doubt(Doubt::Bookkeeping, it.differences.clone()),
                Some(it) => Verdict::Broken(it.differences.clone()),
                // The calls count once, so they have one idempotency key and are meant to be repeated.
                None if equal.successes < successes && !is_keyed => {
                    Verdict::Broken(self.unrefused(successes, equal, states))
                }
                None if is_overwritten && !allows_skipped_work => {
                    Verdict::Doubt(Doubt::SkippedWork, Vec::new())
                }
                None => Verdict::Serial(Some(Caveat::Repeat)),
            };
        }
        if comparisons.iter().any(|it| it.is_equal) {
            return Verdict::Doubt(Doubt::SkippedWork, differences);
        }
        match comparisons.iter().find(|it| it.is_bookkeeping) {
            Some(it) => Verdict::Doubt(Doubt::Bookkeeping, it.differences.clone()),
            None => Verdict::Broken(differences),
        }
    }

    /// States that more instances have succeeded than do in a serial order, at the first data that they change.
    fn unrefused(&self, successes: usize, equal: &Comparison, states: &States) -> Vec<Difference> {
        let before = self.profile.lens.view(&states[&equal.order.prefix(self.earlier)].state, self.gap);
        let counted = |it: Difference| Difference {
            is_count: true,
            actual: successes.to_string(),
            expected: equal.successes.to_string(),
            harm: Harm::Unrefused,
            ..it
        };
        differences(&self.data, &before).into_iter().take(1).map(counted).collect()
    }
}

/// Tells a lost change of a number from a doubled one by the direction in which serial runs move it.
fn with_direction(mut differences: Vec<Difference>, profile: &Profile) -> Vec<Difference> {
    for it in differences.iter_mut().filter(|it| !it.is_count) {
        if let (Some(step), Ok(actual), Ok(expected)) =
            (profile.steps.get(&it.name), it.actual.parse::<f64>(), it.expected.parse::<f64>())
        {
            it.harm = if (actual - expected) * step > 0.0 { Harm::Doubled } else { Harm::Lost };
        }
    }
    // A call cannot be taken back, so it matters most.
    differences.sort_by_key(|it| (it.harm, it.storage != Storage::Http));
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_as_doubtful_as_the_least_that_it_must_leave_out() {
        use Part::{Doubtful, Optional, Required};
        let same = orders(&[(0, Required), (0, Doubtful), (0, Optional)]);
        assert_eq!(
            same,
            [(vec![0, 0, 0], Optional), (vec![0, 0], Optional), (vec![0], Doubtful), (vec![], Required)]
        );
        let allowed = orders(&[(0, Required), (1, Optional)]).into_iter().filter(|it| it.1 == Optional);
        assert_eq!(Vec::from_iter(allowed.map(|it| it.0)), [vec![0, 1], vec![1, 0], vec![0]]);
    }
}
