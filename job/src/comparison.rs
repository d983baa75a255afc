//! Decides whether a concurrent run of a job is equivalent to a serial one.
//!
//! The search passes each *trial* (a recorded concurrent run of the instances A and B) to [`judge`], and the
//! `explanation` stage turns the verdict into a finding. The job's own serial runs are the specification, so
//! the user writes none. This stage is a function of records: it starts no process and reads no clock.
//!
//! # Example
//!
//! A job reads a balance of 1000 and writes it back less 10. A is paused between the two requests while B
//! runs:
//!
//! ```text
//!                   data after normalising     writers   successes
//! trial             accounts.balance = 990     2         2
//! serial A, B       accounts.balance = 980     2         2          other data
//! serial A alone    accounts.balance = 990     1         1          no candidate: B did its work
//!
//! verdict           Violation: accounts.balance is 990 instead of 980
//! ```
//!
//! Had B been refused a lock and written nothing, "A alone" would be a candidate, and the trial would pass.
//!
//! # Steps
//!
//! 1. Before any trial, serial runs yield a `trace` of each instance, with its possible locks and leases
//!    (`hold`). The `profile` sums them up.
//! 2. The `normaliser` removes what may differ between correct runs: locks, times, random values (`noise`)
//!    and the data that the user has excluded (`selection`).
//! 3. `participation` decides which instances a serial order may omit, and this module lists the candidate
//!    orders.
//! 4. The `classifier` compares the trial with each, and gives the `verdict`.
//!    It uses `difference` to state the differences, `rules` and `arithmetic` to recognise harmless ones, and
//!    `work_split` to tell shared work from repeated work.
//! 5. `links`, `overwrite` and `lifetime` find damage that the masks would hide, and `leftovers` any outside the
//!    servers.
//!
//! The search also uses `crash`, `expiry`, `footprint`, `stale_read` and `time_limit` to plan and assess its trials.

pub(crate) mod arithmetic;
mod classifier;
pub(crate) mod crash;
pub(crate) mod difference;
pub(crate) mod expiry;
pub(crate) mod footprint;
pub(crate) mod hold;
pub(crate) mod leftovers;
mod lifetime;
pub(crate) mod links;
pub(crate) mod noise;
pub(crate) mod normaliser;
pub(crate) mod overwrite;
pub(crate) mod participation;
pub(crate) mod profile;
pub(crate) mod rules;
pub(crate) mod selection;
pub(crate) mod stale_read;
pub(crate) mod time_limit;
pub(crate) mod trace;
pub(crate) mod verdict;
pub(crate) mod work_split;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use self::classifier::{Classifier, Comparison};
use self::overwrite::masked_overwrite;
use self::participation::{Participation, TrialInstance};
use self::profile::Profile;
use self::verdict::{Ambiguity, Caveat, TrialVerdict};
use super::record::exchange::commits;
use super::record::serial::{ClockAdvance, Order, SerialRuns};
use super::record::{A, B, Fault, Program, Record, Trial};
use crate::settings::{Condition, Job, Schedule};

/// Returns `true` if A lost its session, failed, and committed no write after that loss.
///
/// A kill at that point would have done the same, so any damage counts under the condition `kill`.
fn is_like_kill(record: &Record, profile: &Profile) -> bool {
    let session_end =
        record.faults.iter().find(|timed| matches!(timed.fault, Fault::SessionEnd)).map(|timed| timed.time);
    let exchanges = record.of(A);
    let mut committed = exchanges
        .iter()
        .zip(commits(&exchanges))
        .filter_map(|(sent, commit)| Some((sent, exchanges[commit?])));
    session_end.is_some()
        && !record.has_succeeded(A)
        && !committed.any(|(sent, commit)| profile.has_written(sent) && commit.granted > session_end)
}

/// A sequence of some of a trial's instances.
#[derive(Debug, PartialEq)]
struct Permutation {
    programs: Vec<Program>,
    /// The highest participation among the instances that it omits, or `Optional` if it omits none.
    omitted: Participation,
}

/// A serial order that could explain a trial.
struct Candidate {
    order: Order,
    /// As in [`Permutation::omitted`].
    omitted: Participation,
}

/// Returns every order of every subset of the instances: first those that omit the least, then the longest.
fn permutations(instances: &[TrialInstance]) -> Vec<Permutation> {
    let highest = instances.iter().map(|instance| instance.participation).max();
    let mut found =
        vec![Permutation { programs: Vec::new(), omitted: highest.unwrap_or(Participation::Optional) }];
    for (index, first) in instances.iter().enumerate() {
        let others = [&instances[..index], &instances[index + 1..]].concat();
        for Permutation { programs: rest, omitted } in permutations(&others) {
            found.push(Permutation { programs: [vec![first.program], rest].concat(), omitted });
        }
    }
    found.sort_by_key(|Permutation { programs, omitted }| {
        (*omitted, Reverse(programs.len()), programs.clone())
    });
    // Instances of one program give the same sequence in several ways. The one that omits the least stays.
    let mut seen = BTreeSet::new();
    found.retain(|permutation| seen.insert(permutation.programs.clone()));
    found
}

/// Returns the serial orders that omit no required instance. Each begins with the `earlier` programs, which
/// ran before the trial.
///
/// If the trial has skipped time, each order also appears with that advance before each of its instances.
fn candidates(
    instances: &[TrialInstance],
    earlier: &[Program],
    clock_advance: Option<&ClockAdvance>,
) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for Permutation { programs, omitted } in permutations(instances) {
        if omitted == Participation::Required {
            continue;
        }
        let order = Order::of(&[earlier, &programs].concat());
        candidates.push(Candidate { order: order.clone(), omitted });
        let Some(clock_advance) = clock_advance else { continue };
        for position in (0..order.programs.len()).rev() {
            let clock_advance = Some((position, clock_advance.clone()));
            candidates.push(Candidate { order: Order { clock_advance, ..order.clone() }, omitted });
        }
    }
    candidates
}

/// Returns the verdict on a trial, from the comparison with serial runs and from the user's `--check`s.
///
/// # Errors
/// Returns an order that the caller must run and add to `serial_runs` before it calls again. Serial runs are
/// slow, so they are requested one at a time, and only as needed.
pub(crate) fn judge(
    job: &Job,
    profile: &Profile,
    serial_runs: &SerialRuns,
    schedule: Schedule,
    trial: &Trial,
) -> Result<TrialVerdict, Box<Order>> {
    let Trial { record, notes } = trial;
    // Equal data proves nothing about a number that is masked.
    let verdict =
        match (compare(job, profile, serial_runs, schedule, trial)?, masked_overwrite(record, profile)) {
            (TrialVerdict::Serializable(_), Some(doubt)) => TrialVerdict::Inconclusive(doubt, Vec::new()),
            (verdict, _) => verdict,
        };
    if record.state.failed_check.is_none() {
        // Checks that hold settle an inconclusive result, but never excuse a violation.
        let is_decided = matches!(
            &verdict,
            TrialVerdict::Inconclusive(ambiguity, differences) if ambiguity.is_settled_by(&job.checks, differences)
        );
        return Ok(if is_decided { TrialVerdict::Serializable(Some(Caveat::Checked)) } else { verdict });
    }
    if schedule.condition == Condition::Session && is_like_kill(record, profile) {
        return Ok(verdict);
    }
    // A check has failed. It was written for two runs, and may not allow for a third or for the passing of
    // time. It therefore counts only if it holds after a serial run with the same instances, and with the
    // same advance right after A.
    let earlier = schedule.is_later_run.then_some(&record.instances[B]);
    let programs = earlier.into_iter().chain(&record.instances).map(|instance| instance.program).collect();
    let clock_advance = notes
        .clock_advance
        .clone()
        .map(|clock_advance| (1 + usize::from(schedule.is_later_run), clock_advance));
    let order = Order { programs, clock_advance, recovery: notes.recovery.clone(), next_run: notes.next_run };
    let check_holds_serially = serial_runs.get(&order).ok_or(order)?.state.failed_check.is_none();
    Ok(match (verdict, check_holds_serially) {
        (TrialVerdict::Violation(differences) | TrialVerdict::Inconclusive(_, differences), true) => {
            TrialVerdict::CheckFailed(differences)
        }
        (_, true) => TrialVerdict::CheckFailed(Vec::new()),
        (broken @ TrialVerdict::Violation(_), false) => broken,
        (_, false) => TrialVerdict::Inconclusive(Ambiguity::UnfitCheck, Vec::new()),
    })
}

/// Returns the verdict of the comparison alone, without the user's checks. It fails as [`judge`] does.
fn compare(
    job: &Job,
    profile: &Profile,
    serial_runs: &SerialRuns,
    schedule: Schedule,
    trial: &Trial,
) -> Result<TrialVerdict, Box<Order>> {
    // In a race of later runs, B's program has run once before the trial.
    let earlier: Vec<Program> =
        schedule.is_later_run.then_some(trial.record.instances[B].program).into_iter().collect();
    let classifier = Classifier::new(job, profile, trial, earlier.len(), schedule.condition.has_fault());
    let mut instances = classifier.instances.clone();
    if schedule.condition.is_caution() {
        // The next run must do the work, whatever its predecessor has left behind.
        instances[B].participation = Participation::Required;
    }
    // Only a trial in which time has passed is compared with serial runs in which it has, because an advance
    // can make a second run due and so excuse a duplicate. An advance that moves no stored time and expires
    // no key needs no orders of its own.
    let has_lifetimes = serial_runs.values().any(|serial| !serial.state.lifetimes.is_empty());
    let clock_advance = trial
        .notes
        .clock_advance
        .as_ref()
        .filter(|clock_advance| !clock_advance.places.is_empty() || has_lifetimes);
    let mut candidates = candidates(&instances, &earlier, clock_advance);
    // Whatever ran after the trial must also run after each serial order.
    for Candidate { order, .. } in &mut candidates {
        (order.recovery, order.next_run) = (trial.notes.recovery.clone(), trial.notes.next_run);
    }
    // Only an order that omits nothing but optional instances can explain the trial in full, so those come
    // first. Among them, one that has already run costs nothing to try.
    candidates.sort_by_key(|Candidate { order, omitted }| {
        (*omitted, !serial_runs.contains_key(order), order.clock_advance.is_some())
    });

    let mut comparisons = Vec::<Comparison>::new();
    for Candidate { order, omitted } in candidates {
        // The remaining orders could only show that some order has the trial's data, which is already known.
        if omitted == Participation::Indeterminate && comparisons.iter().any(|comparison| comparison.is_equal)
        {
            break;
        }
        if !serial_runs.contains_key(&order) {
            return Err(order.into());
        }
        let comparison = classifier.compare(order, omitted, serial_runs);
        if let Some(verdict) = classifier.pass(&comparison) {
            return Ok(verdict);
        }
        comparisons.push(comparison);
    }
    let verdict = classifier.classify(&comparisons, serial_runs);
    // `SkippedWork` is about an instance that reported success. A has failed here, so its end does not
    // account for that.
    let is_left_to_kill = schedule.condition == Condition::Session
        && !matches!(verdict, TrialVerdict::Inconclusive(Ambiguity::SkippedWork, _))
        && is_like_kill(&trial.record, profile);
    Ok(if is_left_to_kill { TrialVerdict::Serializable(None) } else { verdict })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_ranked_by_the_least_that_it_must_leave_out() {
        use crate::comparison::Participation::{Indeterminate, Optional, Required};
        let instance = |program, participation| TrialInstance { program, participation };
        let same = permutations(&[instance(0, Required), instance(0, Indeterminate), instance(0, Optional)]);
        assert_eq!(
            same,
            [(vec![0, 0, 0], Optional), (vec![0, 0], Optional), (vec![0], Indeterminate), (vec![], Required)]
                .map(|(programs, omitted)| Permutation { programs, omitted })
        );
        let allowed: Vec<_> = permutations(&[instance(0, Required), instance(1, Optional)])
            .into_iter()
            .filter(|permutation| permutation.omitted == Optional)
            .map(|permutation| permutation.programs)
            .collect();
        assert_eq!(allowed, [vec![0, 1], vec![1, 0], vec![0]]);
    }
}
