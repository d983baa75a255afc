//! Explains a trial in which the rival has run between two items of a batch.
//!
//! For example, a worker finishes a task, a producer adds another, and the same worker does that too. Neither
//! "worker, producer" nor "producer, worker" has that result, but "worker, producer, worker" does, so it is
//! right. The parent module tries this for two different programs, once no order of two has matched.

use super::difference::differences;
use super::normaliser::Normaliser;
use super::verdict::{Ambiguity, Caveat, Verdict};
use crate::job::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::job::record::state::Place;
use crate::job::record::{Program, Record};

/// Returns a verdict if the trial's data is that of one program running before and after the other, or else
/// `None`. The `earlier` programs have run before the trial.
///
/// # Errors
/// Returns an order that must be added to `serial_runs` first.
pub(crate) fn as_split_batch(
    record: &Record,
    earlier: &[Program],
    normaliser: &Normaliser,
    serial_runs: &SerialRuns,
) -> Result<Option<Verdict>, Box<Order>> {
    let clock_advance = normaliser.with_real_time(ClockAdvance::default(), [&record.state; 2]);
    let order_of = |programs: &[Program]| Order::of(&[earlier, programs].concat());
    let data_after = |programs: &[Program]| {
        let order = order_of(programs);
        serial_runs
            .get(&order)
            .map(|serial| normaliser.normalise(&serial.state, &clock_advance))
            .ok_or(Box::new(order))
    };
    let data = normaliser.normalise(&record.state, &clock_advance);
    // Either program may be the one with the batch.
    for [worker, other] in [[0, 1], [1, 0]] {
        // A second run stands for the rest of a batch only if it would otherwise find no work, which shows in
        // its changing fewer places than the first.
        let first = data_after(&[worker])?;
        let idle_changes = data_after(&[worker, worker])?.minus(&first);
        if idle_changes.places().len() >= first.minus(&data_after(&[])?).places().len() {
            continue;
        }
        let split = data_after(&[worker, other, worker])?;
        // Both have succeeded in the trial, so neither may be refused in the order that explains it.
        let succeeds = |programs: &[Program]| serial_runs[&order_of(programs)].has_succeeded();
        if !succeeds(&[worker]) || !succeeds(&[worker, other]) {
            continue;
        }
        if data == split {
            return Ok(Some(Verdict::Serializable(Some(Caveat::SplitBatch))));
        }
        // The split order has one run more than the trial, so data that even an idle run writes, such as a
        // log of runs, cannot match. There, the trial must match the order with one run of each.
        let unsplit = data_after(&[other, worker])?;
        let is_per_run = |place: &&Place| {
            idle_changes.places().contains(place) && data.within(place) == unsplit.within(place)
        };
        if data.minus(&split).places().iter().all(is_per_run) {
            return Ok(Some(Verdict::Inconclusive(Ambiguity::SplitBatch, differences(&data, &unsplit))));
        }
    }
    Ok(None)
}
