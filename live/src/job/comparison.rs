//! Seeks a serial order of a trial's instances that explains it.
//!
//! Everything here is a function of records: it starts no process and reads no clock.

pub(crate) mod arithmetic;
pub(crate) mod batch;
pub(crate) mod crash;
pub(crate) mod difference;
pub(crate) mod expiry;
pub(crate) mod footprint;
pub(crate) mod hold;
pub(crate) mod noise;
pub(crate) mod normaliser;
pub(crate) mod overwrite;
pub(crate) mod participation;
pub(crate) mod profile;
pub(crate) mod rules;
pub(crate) mod selection;
pub(crate) mod time_limit;
pub(crate) mod trace;
pub(crate) mod verdict;
pub(crate) mod work_split;

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Condition, Job, Schedule};

use self::batch::as_split_batch;
use self::overwrite::masked_overwrite;
use self::participation::{Participation, TrialInstance};
use self::profile::Profile;
use self::verdict::{Ambiguity, Caveat, Classifier, Comparison, Verdict};
use super::record::exchange::commits;
use super::record::serial::{ClockAdvance, Order, SerialRuns};
use super::record::{A, B, Fault, Program, Record, Trial};

/// Returns `true` if A had no effect after it lost its session. A kill at that point would have done the same.
fn is_like_kill(record: &Record, profile: &Profile) -> bool {
    let ended =
        record.faults.iter().find(|timed| matches!(timed.fault, Fault::SessionEnd)).map(|timed| timed.time);
    let exchanges = record.of(A);
    let mut committed =
        exchanges.iter().zip(commits(&exchanges)).filter_map(|(it, commit)| Some((it, exchanges[commit?])));
    ended.is_some()
        && !record.has_succeeded(A)
        && !committed.any(|(it, commit)| profile.has_written(it) && commit.granted > ended)
}

/// Returns every order of every subset of the instances, each with the highest participation that it omits.
fn orders(instances: &[TrialInstance]) -> Vec<(Vec<Program>, Participation)> {
    let mut found = vec![(
        Vec::new(),
        instances.iter().map(|instance| instance.participation).max().unwrap_or(Participation::Optional),
    )];
    for (index, first) in instances.iter().enumerate() {
        let others = [&instances[..index], &instances[index + 1..]].concat();
        found.extend(
            orders(&others)
                .into_iter()
                .map(|(rest, participation)| ([vec![first.program], rest].concat(), participation)),
        );
    }
    found.sort_by(|a, b| (a.1, b.0.len(), &a.0).cmp(&(b.1, a.0.len(), &b.0)));
    let mut seen = BTreeSet::new();
    found.retain(|it| seen.insert(it.0.clone()));
    found
}

/// Returns the serial orders that could explain a trial, each with the highest participation that it omits.
fn candidates(
    instances: &[TrialInstance],
    earlier: &[Program],
    clock_advance: Option<&ClockAdvance>,
) -> Vec<(Order, Participation)> {
    let mut candidates = Vec::new();
    for (programs, left_out) in orders(instances).into_iter().filter(|it| it.1 != Participation::Required) {
        let order = Order::of(&[earlier, &programs].concat());
        let clock_advances = clock_advance.iter().flat_map(|clock_advance| {
            (0..order.programs.len()).rev().map(|at| (at, (*clock_advance).clone()))
        });
        let clock_advances = [None].into_iter().chain(clock_advances.map(Some));
        candidates
            .extend(clock_advances.map(|clock_advance| (Order { clock_advance, ..order.clone() }, left_out)));
    }
    candidates
}

/// Compares a trial with serial runs.
///
/// # Errors
/// Returns an order that must be added to `serial_runs` first.
pub(crate) fn judge(
    job: &Job,
    profile: &Profile,
    serial_runs: &SerialRuns,
    schedule: Schedule,
    trial: &Trial,
) -> Result<Verdict, Box<Order>> {
    let Trial { record, notes } = trial;
    let verdict =
        match (compare(job, profile, serial_runs, schedule, trial)?, masked_overwrite(record, profile)) {
            (Verdict::Serializable(_), Some(name)) => {
                Verdict::Inconclusive(Ambiguity::MaskedOverwrite(name), Vec::new())
            }
            (verdict, _) => verdict,
        };
    if record.state.failed_check.is_none() {
        let is_decided = matches!(&verdict, Verdict::Inconclusive(ambiguity, differences) if ambiguity.can_be_checked(differences))
            && !job.checks.is_empty();
        return Ok(if is_decided { Verdict::Serializable(Some(Caveat::Checked)) } else { verdict });
    }
    if schedule.condition == Condition::Session && is_like_kill(record, profile) {
        return Ok(verdict);
    }
    // The check was written for two runs, and may not allow for a third or for the passing of time.
    let earlier = schedule.is_later_run.then_some(&record.instances[B]);
    let programs =
        Vec::from_iter(earlier.into_iter().chain(&record.instances).map(|instance| instance.program));
    let clock_advance = notes
        .clock_advance
        .clone()
        .map(|clock_advance| (1 + usize::from(schedule.is_later_run), clock_advance));
    let order = Order { programs, clock_advance, recovery: notes.recovery.clone(), next_run: notes.next_run };
    let is_fit = serial_runs.get(&order).ok_or(order)?.state.failed_check.is_none();
    Ok(match (verdict, is_fit) {
        (Verdict::Violation(differences) | Verdict::Inconclusive(_, differences), true) => {
            Verdict::CheckFailed(differences)
        }
        (_, true) => Verdict::CheckFailed(Vec::new()),
        (broken @ Verdict::Violation(_), false) => broken,
        (_, false) => Verdict::Inconclusive(Ambiguity::UnfitCheck, Vec::new()),
    })
}

fn compare(
    job: &Job,
    profile: &Profile,
    serial_runs: &SerialRuns,
    schedule: Schedule,
    trial: &Trial,
) -> Result<Verdict, Box<Order>> {
    let earlier = Vec::from_iter(schedule.is_later_run.then_some(trial.record.instances[B].program));
    let classifier = Classifier::new(job, profile, trial, earlier.len());
    let mut instances = classifier.instances.clone();
    if schedule.condition.is_caution() {
        // The next run must do the work, whatever its predecessor has left behind.
        instances[B].participation = Participation::Required;
    }
    // Only a run in which time has passed is compared with serial runs in which it has.
    let has_lifetimes = serial_runs.values().any(|it| !it.state.lifetimes.is_empty());
    let clock_advance = trial
        .notes
        .clock_advance
        .as_ref()
        .filter(|clock_advance| !clock_advance.places.is_empty() || has_lifetimes);
    let mut candidates = candidates(&instances, &earlier, clock_advance);
    for (order, _) in &mut candidates {
        (order.recovery, order.next_run) = (trial.notes.recovery.clone(), trial.notes.next_run);
    }
    candidates.sort_by_key(|(order, participation)| {
        (*participation, !serial_runs.contains_key(order), order.clock_advance.is_some())
    });

    let mut comparisons = Vec::<Comparison>::new();
    for (order, left_out) in candidates {
        if left_out == Participation::Indeterminate && comparisons.iter().any(|it| it.is_equal) {
            break;
        }
        if !serial_runs.contains_key(&order) {
            return Err(order.into());
        }
        let comparison = classifier.compare(order, left_out, serial_runs);
        if let Some(verdict) = classifier.pass(&comparison) {
            return Ok(verdict);
        }
        comparisons.push(comparison);
    }
    let verdict = classifier.classify(&comparisons, serial_runs);
    let may_be_batch = job.has_rival()
        && schedule.condition == Condition::Order
        && [A, B].into_iter().all(|instance| trial.record.has_succeeded(instance))
        && comparisons.iter().all(|comparison| !comparison.is_equal);
    if may_be_batch
        && let Some(split) = as_split_batch(&trial.record, &earlier, &profile.normaliser, serial_runs)?
    {
        return Ok(split);
    }
    let is_left_to_kill = schedule.condition == Condition::Session
        && !matches!(verdict, Verdict::Inconclusive(Ambiguity::SkippedWork, _))
        && is_like_kill(&trial.record, profile);
    Ok(if is_left_to_kill { Verdict::Serializable(None) } else { verdict })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_ranked_by_the_least_that_it_must_leave_out() {
        use Participation::{Indeterminate, Optional, Required};
        let instance = |program, participation| TrialInstance { program, participation };
        let same = orders(&[instance(0, Required), instance(0, Indeterminate), instance(0, Optional)]);
        assert_eq!(
            same,
            [(vec![0, 0, 0], Optional), (vec![0, 0], Optional), (vec![0], Indeterminate), (vec![], Required)]
        );
        let allowed =
            orders(&[instance(0, Required), instance(1, Optional)]).into_iter().filter(|it| it.1 == Optional);
        assert_eq!(Vec::from_iter(allowed.map(|it| it.0)), [vec![0, 1], vec![1, 0], vec![0]]);
    }
}
