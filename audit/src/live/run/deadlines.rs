//! Estimates each holder's deadline, since a library renews out of the harness's sight.
//!
//! The checker blames the service for a second grant before the deadline, and the holder or its client for one after
//! it. Counts of holders and debits do not depend on the estimate.

use fencepost_checker::history::{CheckDepth, Entry, Event, F, Header, Nemesis, NodeId, Op, WorkerId};

use crate::live::control::Expiry;

/// A client that renews is assumed to do so before less than this fraction of its lease remains.
const RESERVE_DIVISOR: u64 = 5;

/// Moves each sign of a lost lock to the release that follows it. The time between them is the harness's own, but the
/// checker would accuse the client of working on.
pub(super) fn move_losses_to_releases(entries: &mut [Entry]) {
    for index in (0..entries.len()).rev() {
        let hold = match &entries[index].event {
            Event::Check(check) if !check.passed => check.hold,
            Event::Lost(lost) => lost.hold,
            _ => continue,
        };
        let mut until_fault =
            entries[index..].iter().take_while(|entry| !matches!(entry.event, Event::Nemesis(_)));
        let is_release = |entry: &Entry| match &entry.event {
            Event::Invoke(op) => op.f == F::Release && op.hold == Some(hold),
            _ => false,
        };
        if let Some(distance) = until_fault.position(is_release) {
            entries[index].time_ns = entries[index + distance].time_ns;
            entries[index..index + distance].rotate_left(1);
        }
    }
    (0..).zip(entries).for_each(|(index, entry)| entry.index = index);
}

/// Sets the deadline of every acknowledged acquire.
pub(super) fn estimate(header: &Header, entries: &mut [Entry], expiry: Expiry) {
    for index in 0..entries.len() {
        let Event::Ok(op @ Op { f: F::Acquire, .. }) = &entries[index].event else { continue };
        let deadline_ns = Some(deadline_ns(header, op, &entries[index..], expiry));
        entries[index].event = Event::Ok(Op { deadline_ns, ..op.clone() });
    }
}

/// Moves a deadline back to the time at which a server showed the holder's lock as expired, if another client acquired
/// it before the estimate. A slow acquire starts its lease earlier than estimated, and the service would be blamed.
///
/// `expiries` has the owner of each expired record, and the time by which it had expired.
pub(super) fn correct(entries: &mut [Entry], expiries: &[(WorkerId, u64)]) {
    let is_grant = |entry: &&Entry| matches!(entry.event, Event::Ok(Op { f: F::Acquire, .. }));
    for index in 0..entries.len() {
        let Some(next_ns) = entries[index + 1..].iter().find(is_grant).map(|entry| entry.time_ns) else {
            break;
        };
        let Entry { time_ns, event: Event::Ok(op @ Op { f: F::Acquire, .. }), .. } = &mut entries[index]
        else {
            continue;
        };
        let own_expiry =
            expiries.iter().find(|(worker, ns)| *worker == op.worker && (*time_ns..=next_ns).contains(ns));
        if let Some(&(_, expired_ns)) = own_expiry
            && op.deadline_ns > Some(next_ns)
        {
            op.deadline_ns = Some(expired_ns);
        }
    }
}

/// Estimates the time until which a grant was valid. `entries` starts with the acknowledgement of `grant`.
fn deadline_ns(header: &Header, grant: &Op, entries: &[Entry], expiry: Expiry) -> u64 {
    let (granted_ns, lease_ns) = (entries[0].time_ns, grant.ttl_ns.unwrap_or_default());
    let unrenewed_ns = grant.sent_ns.unwrap_or(granted_ns).saturating_add(lease_ns);
    // A check that passed before the next grant shows that the lease lasted until then.
    let until_next_grant =
        entries[1..].iter().take_while(|entry| !matches!(entry.event, Event::Ok(Op { f: F::Acquire, .. })));
    let has_check = header.workers[grant.worker.0 as usize].check != CheckDepth::None;
    let checks = until_next_grant.filter(|entry| match &entry.event {
        Event::Check(check) => check.passed && Some(check.hold) == grant.hold,
        // A deadline between a check and the write that follows it would accuse the client of checking too early.
        Event::Invoke(op) => has_check && matches!(op.f, F::Write | F::Charge) && op.hold == grant.hold,
        _ => false,
    });
    let checked_ns = checks.last().map_or(0, |check| check.time_ns + 1);
    if expiry == Expiry::Fixed {
        // Without renewals, no check can show that a lease lasted longer than its length from the grant.
        return unrenewed_ns.max(checked_ns.min(granted_ns.saturating_add(lease_ns)));
    }
    // Renewals are assumed to continue until the release, or until a fault of the holder or a server.
    let holder = header.workers[grant.worker.0 as usize].node;
    let is_on_path =
        |node: &NodeId| *node == holder || header.workers.iter().all(|worker| worker.node != *node);
    let may_end_renewals = |entry: &&Entry| match &entry.event {
        Event::Invoke(op) => op.f == F::Release && op.hold == grant.hold,
        Event::Cease(cease) => Some(cease.hold) == grant.hold,
        Event::Nemesis(Nemesis::Cut { from, to }) => is_on_path(from) && is_on_path(to),
        Event::Nemesis(
            Nemesis::Stop { node, .. }
            | Nemesis::Kill { node }
            | Nemesis::PowerOff { node }
            | Nemesis::Links { node, .. },
        ) => is_on_path(node),
        _ => false,
    };
    let end_of_renewals = entries.iter().find(may_end_renewals).or(entries.last());
    let renewed_ns = end_of_renewals.map_or(granted_ns, |entry| entry.time_ns);
    unrenewed_ns.max(checked_ns).max(renewed_ns + lease_ns / RESERVE_DIVISOR)
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::OpId;

    use super::*;

    /// Returns the deadline of client 0, which acquires at time 10, if client 1 acquires at 90.
    fn corrected(estimate_ns: u64, expiries: &[(WorkerId, u64)]) -> Option<u64> {
        let grant = |worker: u32, time_ns| {
            let op = Op::new(OpId(worker.into()), WorkerId(worker), F::Acquire);
            Entry { index: 0, time_ns, event: Event::Ok(Op { deadline_ns: Some(estimate_ns), ..op }) }
        };
        let mut entries = [grant(0, 10), grant(1, 90)];
        correct(&mut entries, expiries);
        if let Event::Ok(op) = &entries[0].event { op.deadline_ns } else { None }
    }

    #[test]
    fn only_an_expiry_of_the_holders_own_lock_corrects_a_late_estimate() {
        assert_eq!(corrected(100, &[(WorkerId(0), 85)]), Some(85));
        assert_eq!(corrected(100, &[(WorkerId(0), 5), (WorkerId(1), 85), (WorkerId(0), 95)]), Some(100));
        assert_eq!(corrected(70, &[(WorkerId(0), 85)]), Some(70));
    }
}
