//! Seeks a serial order of a trial's instances that explains it.
//!
//! Everything here is a function of records: it starts no process and reads no clock.

pub(crate) mod arithmetic;
pub(crate) mod batch;
pub(crate) mod case;
pub(crate) mod crash;
pub(crate) mod difference;
pub(crate) mod expiry;
pub(crate) mod footprint;
pub(crate) mod hold;
pub(crate) mod lens;
pub(crate) mod noise;
pub(crate) mod overwrite;
pub(crate) mod part;
pub(crate) mod profile;
pub(crate) mod rules;
pub(crate) mod selection;
pub(crate) mod share;
pub(crate) mod time_limit;
pub(crate) mod trace;

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Condition, Job, Schedule};

use self::batch::as_split_batch;
use self::case::{Case, Caveat, Comparison, Doubt, Verdict};
use self::overwrite::masked_overwrite;
use self::part::Part;
use self::profile::Profile;
use super::record::exchange::commits;
use super::record::serial::{Gap, Order, States};
use super::record::{A, B, Fault, Program, Record, Trial};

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

/// Compares a trial with serial runs.
///
/// # Errors
/// Returns an order that must be added to `states` first.
pub(crate) fn judge(
    job: &Job,
    profile: &Profile,
    states: &States,
    schedule: Schedule,
    trial: &Trial,
) -> Result<Verdict, Box<Order>> {
    let Trial { record, notes } = trial;
    let verdict = match (compare(job, profile, states, schedule, trial)?, masked_overwrite(record, profile)) {
        (Verdict::Serial(_), Some(name)) => Verdict::Doubt(Doubt::MaskedOverwrite(name), Vec::new()),
        (verdict, _) => verdict,
    };
    if record.state.failed_check.is_none() {
        let is_decided = matches!(&verdict, Verdict::Doubt(doubt, differences) if doubt.can_be_checked(differences))
            && !job.checks.is_empty();
        return Ok(if is_decided { Verdict::Serial(Some(Caveat::Checked)) } else { verdict });
    }
    if schedule.condition == Condition::Session && is_like_kill(record, profile) {
        return Ok(verdict);
    }
    // The check was written for two runs, and may not allow for a third or for the passing of time.
    let earlier = schedule.is_later_run.then_some(&record.instances[B]);
    let programs =
        Vec::from_iter(earlier.into_iter().chain(&record.instances).map(|instance| instance.program));
    let gap = notes.gap.clone().map(|gap| (1 + usize::from(schedule.is_later_run), gap));
    let order = Order { programs, gap, aftermath: notes.aftermath.clone(), next_run: notes.next_run };
    let is_fit = states.get(&order).ok_or(order)?.state.failed_check.is_none();
    Ok(match (verdict, is_fit) {
        (Verdict::Broken(differences) | Verdict::Doubt(_, differences), true) => {
            Verdict::Refuted(differences)
        }
        (_, true) => Verdict::Refuted(Vec::new()),
        (broken @ Verdict::Broken(_), false) => broken,
        (_, false) => Verdict::Doubt(Doubt::UnfitCheck, Vec::new()),
    })
}

fn compare(
    job: &Job,
    profile: &Profile,
    states: &States,
    schedule: Schedule,
    trial: &Trial,
) -> Result<Verdict, Box<Order>> {
    let earlier = Vec::from_iter(schedule.is_later_run.then_some(trial.record.instances[B].program));
    let case = Case::new(job, profile, trial, earlier.len());
    let mut instances = case.parts.clone();
    if schedule.condition.is_caution() {
        // The next run must do the work, whatever its predecessor has left behind.
        instances[B].1 = Part::Required;
    }
    // Only a run in which time has passed is compared with serial runs in which it has.
    let has_lifetimes = states.values().any(|it| !it.state.lifetimes.is_empty());
    let gap = trial.notes.gap.as_ref().filter(|gap| !gap.places.is_empty() || has_lifetimes);
    let mut candidates = candidates(&instances, &earlier, gap);
    for (order, _) in &mut candidates {
        (order.aftermath, order.next_run) = (trial.notes.aftermath.clone(), trial.notes.next_run);
    }
    candidates.sort_by_key(|(order, part)| (*part, !states.contains_key(order), order.gap.is_some()));

    let mut comparisons = Vec::<Comparison>::new();
    for (order, left_out) in candidates {
        if left_out == Part::Doubtful && comparisons.iter().any(|it| it.is_equal) {
            break;
        }
        if !states.contains_key(&order) {
            return Err(order.into());
        }
        let comparison = case.compare(order, left_out, states);
        if let Some(verdict) = case.pass(&comparison) {
            return Ok(verdict);
        }
        comparisons.push(comparison);
    }
    let verdict = case.weigh(&comparisons, states);
    let may_be_batch = job.has_rival()
        && schedule.condition == Condition::Order
        && [A, B].into_iter().all(|instance| trial.record.has_succeeded(instance))
        && comparisons.iter().all(|comparison| !comparison.is_equal);
    if may_be_batch && let Some(split) = as_split_batch(&trial.record, &earlier, &profile.lens, states)? {
        return Ok(split);
    }
    let is_left_to_kill = schedule.condition == Condition::Session
        && !matches!(verdict, Verdict::Doubt(Doubt::SkippedWork, _))
        && is_like_kill(&trial.record, profile);
    Ok(if is_left_to_kill { Verdict::Serial(None) } else { verdict })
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
