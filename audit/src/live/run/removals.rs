//! Records that a client removed or replaced another client's lock, as a tap saw it on the server.
//!
//! The checker would otherwise blame the service for the next grant. Libraries also share queues and counters, so only
//! a record that the holder's own acquire wrote counts as its lock.

use std::time::Instant;

use fencepost_checker::history::{By, End, EndCause, Entry, Event, F, Hold, LockId, NodeId, Op, WorkerId};
use fencepost_servers::tap::{Effect, RecordChange, Traffic};

/// A change that one client made on a server, in the terms of a history.
#[derive(Clone, Debug)]
pub(super) struct Write {
    time_ns: u64,
    server: NodeId,
    record: String,
    effect: Effect,
    by: WorkerId,
    /// The earliest time at which the record's owner last wrote or extended it.
    renewed_ns: u64,
}

/// Lists the clients' changes. The first client of the run has the index `offset` in the cluster.
pub(super) fn writes(traffic: &Traffic, offset: usize, time_ns: impl Fn(Instant) -> u64) -> Vec<Write> {
    let write = |change: &RecordChange| {
        Some(Write {
            time_ns: time_ns(change.seen),
            server: NodeId(change.node as u32),
            record: change.name.clone(),
            effect: change.effect,
            by: WorkerId((traffic.exchanges[change.by?].client - offset) as u32),
            renewed_ns: time_ns(change.written),
        })
    };
    traffic.changes.iter().filter_map(write).collect()
}

/// Lists the owner of each record that expired, and the time by which it had.
pub(super) fn expiries(
    traffic: &Traffic,
    offset: usize,
    time_ns: impl Fn(Instant) -> u64,
) -> Vec<(WorkerId, u64)> {
    let expired = traffic.changes.iter().filter(|change| change.effect == Effect::Expired);
    expired
        .filter_map(|change| Some((WorkerId((change.owner? - offset) as u32), time_ns(change.seen))))
        .collect()
}

/// Adds an `end` for the first removal of each grant. The deadlines must have been estimated.
pub(super) fn record(entries: &mut Vec<Entry>, writes: &[Write]) {
    for (index, write) in writes.iter().enumerate() {
        let position = entries.partition_point(|entry| entry.time_ns <= write.time_ns);
        let Some((grant, end)) = removal(entries, position, write, &writes[..index]) else { continue };
        // The server's record shows that the lease would have lasted this long.
        if let Event::Ok(op) = &mut entries[grant].event {
            op.deadline_ns = op.deadline_ns.max(op.ttl_ns.map(|ttl_ns| write.renewed_ns + ttl_ns));
        }
        entries.insert(position, Entry { index: 0, time_ns: write.time_ns, event: Event::End(end) });
    }
    (0..).zip(entries).for_each(|(index, entry)| entry.index = index);
}

/// Returns the position of the grant that `write` ended, and the `end` to record, if it ended another client's.
///
/// `position` is the place of `write` in `entries`, and `earlier` has the writes before it.
fn removal(entries: &[Entry], position: usize, write: &Write, earlier: &[Write]) -> Option<(usize, End)> {
    let cause = match write.effect {
        Effect::Deleted => EndCause::Deleted,
        Effect::Overwritten => EndCause::Extended,
        Effect::Created | Effect::Extended | Effect::Shortened | Effect::Expired => return None,
    };
    let past = &entries[..position];
    // The earlier changes of this record's value, newest first. The newest shows who owns it.
    let mut value_changes = earlier
        .iter()
        .rev()
        .filter(|change| (change.server, &change.record) == (write.server, &write.record))
        .filter(|change| !matches!(change.effect, Effect::Extended | Effect::Shortened))
        .peekable();
    let newest = value_changes.peek()?;
    if newest.by == write.by || newest.effect == Effect::Deleted {
        return None;
    }
    let owner = newest.by;

    let (granted, grant) = past.iter().enumerate().rev().find_map(|(index, entry)| match &entry.event {
        Event::Ok(op) if (op.f, op.worker) == (F::Acquire, owner) => Some((index, op)),
        _ => None,
    })?;
    let invoked_ns =
        past.iter().find(|entry| matches!(&entry.event, Event::Invoke(op) if op.op == grant.op))?.time_ns;
    // The record is the lock only if its owner wrote it during the acquire.
    let is_lock = value_changes
        .take_while(|change| change.by == owner)
        .any(|change| (invoked_ns..=past[granted].time_ns).contains(&change.time_ns));
    // A client may take over a lock whose lease has expired, even if the server still has its record.
    let is_valid = write.time_ns < write.renewed_ns + grant.ttl_ns?;
    let hold = grant.hold?;
    let is_held = !past[granted..].iter().any(|entry| ends(&entry.event, hold));
    if !(is_lock && is_valid && is_held) {
        return None;
    }
    let op = last_request(entries, position, write.by)?;
    let by = By { op: Some(op.op), hold: op.hold };
    Some((granted, End { server: write.server, lock: LockId(0), hold, cause, by }))
}

fn ends(event: &Event, hold: Hold) -> bool {
    match event {
        Event::Invoke(op) => op.f == F::Release && op.hold == Some(hold),
        Event::Cease(cease) => cease.hold == hold,
        Event::End(end) => end.hold == hold,
        _ => false,
    }
}

/// Returns a worker's last lock operation before `position`. In a history, one that failed cannot have an effect.
fn last_request(entries: &[Entry], position: usize, worker: WorkerId) -> Option<&Op> {
    let has_failed = |op: &Op| {
        entries.iter().any(|entry| matches!(&entry.event, Event::Fail(failed) if failed.op == op.op))
    };
    entries[..position].iter().rev().find_map(|entry| match &entry.event {
        Event::Invoke(op) if op.worker == worker && op.lock.is_some() && !has_failed(op) => Some(op),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::OpId;
    use fencepost_servers::tap::Effect::{Created, Deleted, Extended, Overwritten};

    use super::*;

    /// Returns the ends that are recorded if client 0 acquires from time 10 to 20 with a lease of 100 and releases at
    /// 200, while client 1 waits. Each write has a time, a client, an effect and the time of the last renewal.
    fn recorded(writes: &[(u64, u32, Effect, u64)]) -> Vec<(u64, EndCause)> {
        let op = |id, worker, f| Op {
            lock: Some(LockId(0)),
            hold: Some(Hold(u64::from(worker))),
            ttl_ns: Some(100),
            ..Op::new(OpId(id), WorkerId(worker), f)
        };
        let events = [
            (0, Event::Invoke(op(1, 1, F::Acquire))),
            (10, Event::Invoke(op(2, 0, F::Acquire))),
            (20, Event::Ok(op(2, 0, F::Acquire))),
            (200, Event::Invoke(op(3, 0, F::Release))),
        ];
        let mut entries = events.map(|(time_ns, event)| Entry { index: 0, time_ns, event }).to_vec();
        let write = |&(time_ns, by, effect, renewed_ns)| Write {
            time_ns,
            server: NodeId(0),
            record: String::new(),
            effect,
            by: WorkerId(by),
            renewed_ns,
        };
        record(&mut entries, &Vec::from_iter(writes.iter().map(write)));
        let end = |entry: &Entry| {
            if let Event::End(end) = &entry.event { Some((entry.time_ns, end.cause)) } else { None }
        };
        entries.iter().filter_map(end).collect()
    }

    const GRANT: (u64, u32, Effect, u64) = (15, 0, Created, 15);

    #[test]
    fn another_clients_change_of_a_held_lock_ends_it() {
        assert_eq!(recorded(&[GRANT, (50, 1, Deleted, 15)]), [(50, EndCause::Deleted)]);
        assert_eq!(recorded(&[GRANT, (50, 1, Overwritten, 15)]), [(50, EndCause::Extended)]);
        let renewed = [GRANT, (90, 0, Overwritten, 15), (150, 1, Deleted, 90)];
        assert_eq!(recorded(&renewed), [(150, EndCause::Deleted)]);
    }

    #[test]
    fn no_other_change_accuses_a_client() {
        for (case, writes) in [
            ("its own lock", [GRANT, (50, 0, Deleted, 15)]),
            ("an extension", [GRANT, (50, 1, Extended, 15)]),
            ("an expired lease", [GRANT, (120, 1, Overwritten, 15)]),
            ("a released lock", [GRANT, (210, 1, Deleted, 190)]),
            ("a place in a queue", [(12, 0, Created, 12), (14, 1, Deleted, 12)]),
            ("a signal of an earlier release", [(5, 0, Created, 5), (50, 1, Deleted, 5)]),
        ] {
            assert_eq!(recorded(&writes), [], "{case}");
        }
    }
}
