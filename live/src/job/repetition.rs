//! Audits two programs again after one run of each, if their second runs do something that their first runs do not.
//!
//! For example, two customers may share no data on their first, free call, and race for one balance on the next.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use fencepost_scenarios::internal::job::JobAudit;

use super::execution::bench::Bench;
use super::lab::{Abort, Lab, Purpose};
use super::record::serial::{Order, States};
use super::record::state::Place;
use super::search::{Scope, Study, measure};
use super::variants::{Variant, measure_variants, merge};
use crate::Error;

/// What the last instance of an order has done, without the values.
struct Work<'s> {
    requests: BTreeSet<&'s String>,
    /// The number of records that it has written (`true`) and replaced or deleted (`false`) in each place.
    changes: BTreeMap<(Place, bool), u64>,
}

impl<'s> Work<'s> {
    fn of(order: &Order, states: &'s States) -> Work<'s> {
        let (before, after) = (&states[&order.prefix(order.programs.len() - 1)], &states[order]);
        let mut changes = BTreeMap::new();
        for (row, count) in after.state.rows.minus(&before.state.rows).iter() {
            *changes.entry((row.place.general(), count > 0)).or_default() += count.unsigned_abs();
        }
        Work { requests: after.exchanges.iter().map(|sent| &sent.stop.shape).collect(), changes }
    }

    /// The same requests can change other records, as when they call a function.
    fn exceeds(&self, first: &Work<'_>) -> bool {
        !self.changes.is_empty() && !self.requests.is_subset(&first.requests)
            || self.changes.iter().any(|(change, count)| Some(count) > first.changes.get(change))
    }
}

fn second_runs_differ(lab: &mut dyn Lab) -> Result<bool, Abort> {
    let (order, mut states) = (Order::of(&[0, 1, 0, 1]), States::new());
    lab.run_into(&mut states, &order, Purpose::Compare)?;
    let work = |length| Work::of(&order.prefix(length), &states);
    Ok(work(3).exceeds(&work(1)) || work(4).exceeds(&work(2)))
}

/// Adds the first runs to the prepared data. Returns `false` if there is no need.
fn prepare(bench: &mut Bench<'_>, is_requested: bool) -> Result<bool, Abort> {
    if is_requested {
        // No survey has shown yet when an instance has finished.
        bench.serial(&Order::of(&[0, bench.rival()]), Purpose::WarmUp)?;
    } else if !second_runs_differ(bench)? {
        return Ok(false);
    }
    bench.keep_first_runs().map(|()| true)
}

/// Adds the races of the second runs to an audit that has not failed. Returns their study, if they were tested.
pub(crate) fn measure_repetition<'a>(
    bench: &mut Bench<'a>,
    variant: &'a Variant,
    audit: &mut JobAudit,
) -> Result<Option<Study>, Error> {
    let untested = |reason: &str| format!("Races after one run of each instance were not tested. {reason}");
    variant.select(bench);
    match prepare(bench, audit.only.is_some()) {
        Ok(true) => {}
        Ok(false) => return Ok(None),
        Err(Abort::Limit(problem, _)) if audit.only.is_none() => {
            audit.notes.push(untested(&format!("An instance {problem}.")));
            return Ok(None);
        }
        Err(abort) => return Err(abort.into_error()),
    }
    let (mut own, progress) = (JobAudit::untested(&audit.job, audit.only), bench.operator.progress);
    let mut studies = measure_variants(bench, slice::from_ref(variant), &mut own, |bench, audit| {
        measure(bench, audit, Scope::Pruned, progress)
    })?;
    for finding in own.results.iter_mut().flat_map(|result| &mut result.finding) {
        finding.schedule.is_repeated = true;
    }
    if audit.only.is_none() {
        // For example, one of the two is refused as a duplicate.
        if let Some(obstacle) = own.obstacle {
            audit.notes.push(untested(&format!("On that data: {}", obstacle.problem)));
            return Ok(None);
        }
        merge(&mut own, audit);
    }
    *audit = own;
    Ok(studies.pop())
}
