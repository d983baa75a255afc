//! Finds leases that must have expired while their holder was paused.

use std::collections::BTreeMap;

use fencepost_checker::history::{Event, F, Nemesis, WorkerId};
use fencepost_models::harness::run::RunOutput;

use crate::live::control::Expiry;

/// Returns `true` if a holder resumed after its lease. Only slow waiters can then prevent a double holder, so a row
/// without one is inconclusive.
pub(crate) fn has_outlived_lease(run: &RunOutput, expiry: Expiry) -> bool {
    let node_of = |worker: WorkerId| run.header.workers[worker.0 as usize].node;
    // The latest possible start of each holder's current lease.
    let mut started_ns = BTreeMap::new();
    for entry in run.entries.iter().filter(|_| expiry != Expiry::Never) {
        match &entry.event {
            Event::Ok(op) if op.f == F::Acquire => _ = started_ns.insert(node_of(op.worker), entry.time_ns),
            Event::Invoke(op) if op.f == F::Release => _ = started_ns.remove(&node_of(op.worker)),
            Event::Cease(cease) => _ = started_ns.remove(&node_of(cease.worker)),
            Event::Nemesis(Nemesis::Restart { node }) => _ = started_ns.remove(node),
            // A client that renews may have done so just before its pause.
            Event::Nemesis(Nemesis::Stop { node, .. }) if expiry == Expiry::Renewed => {
                started_ns.entry(*node).and_modify(|ns| *ns = entry.time_ns);
            }
            Event::Nemesis(Nemesis::Resume { node })
                if started_ns.get(node).is_some_and(|ns| entry.time_ns - ns > run.header.locks[0].ttl_ns) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}
