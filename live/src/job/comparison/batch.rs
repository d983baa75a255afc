//! Explains a trial in which the rival has run between two items of a batch.
//!
//! For example, a worker finishes a task, a producer adds another, and the same worker does that too. Neither order of
//! the two has that result, but it is right if a worker before and a worker after the producer leave it.

use super::difference::differences;
use super::normaliser::Normaliser;
use super::verdict::{Ambiguity, Caveat, Verdict};
use crate::job::record::serial::{ClockAdvance, Order, SerialRuns};
use crate::job::record::state::Place;
use crate::job::record::{Program, Record};

/// Returns the verdict if the data is that of one program running before and after the other. The `earlier` ones
/// have run before the trial.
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
    let after = |programs: &[Program]| {
        let order = order_of(programs);
        serial_runs
            .get(&order)
            .map(|serial| normaliser.normalise(&serial.state, &clock_advance))
            .ok_or(Box::new(order))
    };
    let data = normaliser.normalise(&record.state, &clock_advance);
    for [worker, other] in [[0, 1], [1, 0]] {
        // A second run stands for the rest of a batch only if it would otherwise find no work.
        let first = after(&[worker])?;
        let idle = after(&[worker, worker])?.minus(&first);
        if idle.places().len() >= first.minus(&after(&[])?).places().len() {
            continue;
        }
        let split = after(&[worker, other, worker])?;
        // Both have succeeded in the trial, so neither may be refused in the order that explains it.
        let succeeds = |programs: &[Program]| serial_runs[&order_of(programs)].has_succeeded();
        if !succeeds(&[worker]) || !succeeds(&[worker, other]) {
            continue;
        }
        if data == split {
            return Ok(Some(Verdict::Serializable(Some(Caveat::SplitBatch))));
        }
        // What even an idle run writes is about that run, so one run has less of it than two.
        let whole = after(&[other, worker])?;
        let is_per_run =
            |place: &&Place| idle.places().contains(place) && data.within(place) == whole.within(place);
        if data.minus(&split).places().iter().all(is_per_run) {
            return Ok(Some(Verdict::Inconclusive(Ambiguity::SplitBatch, differences(&data, &whole))));
        }
    }
    Ok(None)
}
