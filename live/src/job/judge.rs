//! Decides whether a run's data equals that of some serial order of its instances.

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Condition, Difference, Harm, Schedule};
use fencepost_scenarios::storage::Storage;

use super::bench::{Bench, Program};
use super::compare::differences;
use super::exchange::{Server, commits};
use super::profile::Profile;
use super::record::{Fault, Record};
use super::run::Abort;
use super::serial::{self, Order, States};
use super::state::{Place, Row, Rows};
use super::trial::{A, B, Trial};

pub(super) enum Verdict {
    /// It equals a serial order. The flag says whether that leaves out an instance that reported success.
    Serial(bool),
    /// The difference may be harmless.
    Doubt(Doubt, Vec<Difference>),
    Broken(Vec<Difference>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doubt {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Only counters are higher, IDs from a counter have a gap, or data differs that no serial run touches.
    Bookkeeping,
}

/// Whether an instance has to be part of the serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    /// It failed, or saw that it had nothing to do.
    Optional,
    /// It reported success after a write was rejected, or after only some of its writes.
    Doubtful,
    Required,
}

fn part_of(record: &Record, instance: usize, profile: &Profile) -> Part {
    let exchanges = record.of(instance);
    let committed = exchanges.iter().zip(commits(&exchanges)).filter(|it| it.1.is_some()).map(|it| *it.0);
    let attempts = Vec::from_iter(committed.filter(|it| profile.writes.contains(it)));
    let written = Vec::from_iter(attempts.iter().copied().filter(|it| profile.has_written(it)));
    let is_all_work = |shapes: BTreeSet<&String>| {
        let mut work = profile.work.iter().filter(|it| it.0 == record.instances[instance].0);
        work.any(|it| it.1.iter().all(|shape| shapes.contains(shape)))
    };
    let is_complete = is_all_work(written.iter().map(|it| &it.stop.shape).collect());
    if !record.has_succeeded(instance) {
        // A job can commit and then fail in its release. Row counts prove that it did.
        let is_proven = is_all_work(
            written.iter().filter(|it| it.summary.is_row_count).map(|it| &it.stop.shape).collect(),
        );
        let has_compensated = exchanges.iter().any(|it| it.summary.is_row_count && !profile.knows(it));
        return if is_proven && !has_compensated { Part::Required } else { Part::Optional };
    }
    match (is_complete, written.is_empty()) {
        (true, _) => Part::Required,
        (false, true) if !is_all_work(attempts.iter().map(|it| &it.stop.shape).collect()) => Part::Optional,
        (false, _) => Part::Doubtful,
    }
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

/// Compares a trial with serial runs, and adds to `states` those that it has to carry out.
pub(super) fn judge(
    bench: &mut Bench<'_>,
    (profile, states): (&Profile, &mut States),
    schedule: Schedule,
    Trial { record, notes }: &Trial,
) -> Result<Verdict, Abort> {
    let part = |instance| match part_of(record, instance, profile) {
        // The next run must do the work, whatever its predecessor has left behind.
        _ if instance == B && schedule.condition.is_caution() => Part::Required,
        Part::Doubtful if bench.job.allows_skipped_work => Part::Optional,
        part => part,
    };
    let instances =
        Vec::from_iter(record.instances.iter().enumerate().map(|(index, it)| (it.0, part(index))));
    let earlier = Vec::from_iter(schedule.is_later_run.then_some(record.instances[A].0));
    let mut candidates = Vec::from_iter(
        orders(&instances)
            .into_iter()
            .filter(|it| it.1 != Part::Required)
            .map(|(programs, part)| (Order::of(&[&earlier[..], &programs].concat()), part)),
    );
    // Only a run in which time has passed is compared with serial runs in which it has.
    if let Some(gap) = notes
        .gap
        .as_ref()
        .filter(|gap| !gap.places.is_empty() || states.values().any(|it| !it.lifetimes.is_empty()))
    {
        let with_gaps = |(order, part): &(Order, Part)| {
            Vec::from_iter(
                (0..order.programs.len())
                    .rev()
                    .map(|at| (Order { gap: Some((at, gap.clone())), ..order.clone() }, *part)),
            )
        };
        candidates.extend(Vec::from_iter(candidates.iter().flat_map(with_gaps)));
    }
    candidates.sort_by_key(|(order, part)| (*part, !states.contains_key(order)));

    let skipped = notes.gap.as_ref();
    let drawn = drawn_numbers(record);
    let actual = profile.lens.view(&record.state, skipped);
    let successes = earlier.len() + (0..instances.len()).filter(|it| record.has_succeeded(*it)).count();
    let (mut closest, mut doubt) = (None::<Vec<Difference>>, None);
    for (order, left_out) in candidates {
        if !states.contains_key(&order) {
            serial::run(bench, &order, false, states)?;
        }
        let expected = profile.lens.view(&states[&order], skipped);
        let found = with_direction(differences(&actual, &expected), profile);
        let is_equal =
            found.is_empty() || profile.lens.differ_by_rounding([&record.state, &states[&order]], skipped);
        let is_renumbered =
            || drawn.is_some_and(|last| without_numbers(&actual, last) == without_numbers(&expected, last));
        match left_out {
            Part::Optional if is_equal => {
                return Ok(Verdict::Serial(order.programs.len() < successes));
            }
            _ if is_equal => {
                return Ok(Verdict::Doubt(Doubt::SkippedWork, closest.unwrap_or_default()));
            }
            _ if found.iter().all(|it| is_bookkeeping(it, profile)) || is_renumbered() => {
                doubt = doubt.or(Some(found))
            }
            Part::Optional if closest.as_ref().is_none_or(|it| found.len() < it.len()) => {
                closest = Some(found)
            }
            _ => {}
        }
    }
    Ok(match doubt {
        _ if schedule.condition == Condition::Session && is_like_kill(record, profile) => {
            Verdict::Serial(false)
        }
        Some(differences) => Verdict::Doubt(Doubt::Bookkeeping, differences),
        None => Verdict::Broken(closest.unwrap_or_default()),
    })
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

/// Returns the last number that an instance drew from a Redis counter, if it then used that number, as it would an ID.
fn drawn_numbers(record: &Record) -> Option<u64> {
    let draws = record
        .exchanges
        .iter()
        .enumerate()
        .filter(|it| it.1.server == Server::Redis && it.1.stop.shape.starts_with("INCR"));
    let (last, index) =
        draws.filter_map(|(index, it)| Some((it.response.parse::<u64>().ok()?, index))).max()?;
    let mut later =
        record.exchanges[index + 1..].iter().filter(|it| it.instance == record.exchanges[index].instance);
    later
        .any(|it| it.text.split(|it: char| !it.is_ascii_alphanumeric()).any(|word| word == last.to_string()))
        .then_some(last)
}

/// Replaces the numbers that three instances can have drawn, up to `last`.
fn without_numbers(rows: &Rows, last: u64) -> Rows {
    let replace = |text: &str| {
        let is_drawn = |digits: &str| digits.parse().is_ok_and(|it: u64| it <= last && it + 3 > last);
        let parts = text
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
            .map(String::from_utf8_lossy);
        parts.map(|it| if is_drawn(&it) { "#".into() } else { it }).collect::<String>()
    };
    let mut replaced = Rows::default();
    for (row, count) in &rows.0 {
        let [key, cells] = [&row.key, &row.cells]
            .map(|cells| cells.iter().map(|it| (it.0.clone(), replace(&it.1))).collect());
        replaced
            .add(Row { place: Place { name: replace(&row.place.name), ..row.place }, key, cells }, *count);
    }
    replaced
}

/// Returns `true` for a difference that a correct job can cause when it retries, gives up or notes a conflict.
fn is_bookkeeping(difference: &Difference, profile: &Profile) -> bool {
    let Difference { place, name, actual, expected, is_count, .. } = difference;
    let is_higher = actual.parse::<i64>().ok().zip(expected.parse::<i64>().ok()).is_some_and(|(a, b)| a > b);
    // New rows touch all columns of their table.
    let is_touched =
        profile.touched.iter().any(|it| it.0 == *place && (*is_count || it.1 == *name || it.1 == it.0));
    !is_touched || !is_count && is_higher && profile.counters.contains(name)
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
