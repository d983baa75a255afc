//! Recognises a session that expired although a renewal had just been acknowledged, because that renewal came
//! too late.
//!
//! A ZooKeeper follower responds before it tells the leader, and a Consul leader while it commits the expiry.
//! The checker sees an acknowledged renewal and then an early end, and blames the service. That is how these
//! services work, so `nature` does not call it a defect. For a 10 s lease that expires at 20 s:
//!
//! ```text
//! renewed at 9 s and 19.5 s        -> excused: the second renewal raced with the expiry
//! renewed at 9 s, 15 s and 19.5 s  -> not excused: the service had the one at 15 s in good time
//! ```

use fencepost_checker::history::{End, EndCause, Entry, Event, F, Hold, Op};
use fencepost_input::quantity::{SECOND, nanos};
use fencepost_models::harness::config::RunConfig;

/// The longest time for which a follower keeps a renewal to itself.
const REPORT_NS: i64 = SECOND;

/// The tolerated error of a service's timer, as a divisor of the lease. A lease that ends within its last
/// 1 % has not ended early.
const DRIFT_DIVISOR: u64 = 100;

/// Returns `true` if one of the selected grants ended too early, and late renewals account for each that did.
pub(super) fn explains(config: &RunConfig, entries: &[Entry], is_selected: impl Fn(Hold) -> bool) -> bool {
    if !config.lock.profile().acknowledges_late_renewals {
        return false;
    }
    // The race lasts while a follower keeps the renewal to itself, and then while the expiry is committed. A
    // commit takes no longer than a request may.
    let window_ns = REPORT_NS.saturating_add(nanos(config.timeout)).unsigned_abs();
    // One item for each grant that ended early: `true` if a late renewal accounts for that.
    let excuses = entries.iter().enumerate().filter_map(|(position, entry)| match entry.event {
        Event::End(End { cause: EndCause::Released | EndCause::Evicted, .. }) => None,
        Event::End(End { hold, cause, .. }) if is_selected(hold) => {
            // An end is early if a renewal before it should have prevented it, or if one after it was still
            // acknowledged.
            let (before, after) = entries.split_at(position);
            let renewed_ns = first_covering_ns(before, hold, entry.time_ns);
            let renewals_ns: Vec<_> =
                renewed_ns.into_iter().chain(last_acknowledged_ns(after, hold)).collect();
            let is_close = renewals_ns.iter().all(|ns| ns.abs_diff(entry.time_ns) <= window_ns);
            (!renewals_ns.is_empty()).then_some(cause == EndCause::Expired && is_close)
        }
        _ => None,
    });
    excuses.reduce(|are_all_late, is_late| are_all_late && is_late) == Some(true)
}

/// Returns the time of the first grant or renewal of `hold` whose lease lasts beyond `end_ns`.
fn first_covering_ns(entries: &[Entry], hold: Hold, end_ns: u64) -> Option<u64> {
    entries.iter().find_map(|entry| match &entry.event {
        Event::Grant(tenure) | Event::Renew(tenure) if tenure.hold == hold => {
            let covers = |ttl_ns: u64| end_ns - entry.time_ns < ttl_ns - ttl_ns / DRIFT_DIVISOR;
            tenure.ttl_ns.is_none_or(covers).then_some(entry.time_ns)
        }
        _ => None,
    })
}

/// Returns the send time of the last renewal of `hold` that was both sent and acknowledged within `entries`.
fn last_acknowledged_ns(entries: &[Entry], hold: Hold) -> Option<u64> {
    let is_renewal = |op: &Op| op.f == F::Renew && op.hold == Some(hold);
    let id = entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Ok(op) if is_renewal(op) => Some(op.op),
        _ => None,
    })?;
    let invocation = entries.iter().find(|entry| matches!(&entry.event, Event::Invoke(op) if op.op == id))?;
    Some(invocation.time_ns)
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{By, FenceMode, LockId, NodeId, OpId, Tenure, WorkerId};
    use fencepost_models::catalogue;

    use super::*;

    const MS: u64 = 1_000_000;

    /// Returns a 10 s lease that is granted and renewed at these milliseconds, and ends at 20 s.
    fn tenure(hold: u64, renewals: &[u64], cause: EndCause) -> Vec<(u64, Event)> {
        let (server, lock, hold, by) = (NodeId(0), LockId(0), Hold(hold), By::default());
        let renewal = Event::Renew(Tenure { server, lock, hold, token: None, ttl_ns: Some(10_000 * MS), by });
        let end = (20_000, Event::End(End { server, lock, hold, cause, by }));
        renewals.iter().map(|ms| (*ms, renewal.clone())).chain([end]).collect()
    }

    fn is_explained(lock: &str, events: &[(u64, Event)], is_selected: fn(Hold) -> bool) -> bool {
        let (lock, workload) = (catalogue::lock(lock).unwrap(), catalogue::workload("ledger").unwrap());
        let entry = |(ms, event): &(u64, Event)| Entry { index: 0, time_ns: ms * MS, event: event.clone() };
        let entries: Vec<_> = events.iter().map(entry).collect();
        explains(&RunConfig::new(0, lock, workload, FenceMode::Off), &entries, is_selected)
    }

    #[test]
    fn only_a_renewal_just_before_the_expiry_is_late() {
        for (lock, renewals, cause, expected) in [
            ("zookeeper", &[9_000, 19_500][..], EndCause::Expired, true),
            ("consul", &[0, 19_999], EndCause::Expired, true),
            ("etcd", &[9_000, 19_500], EndCause::Expired, false),
            ("zookeeper", &[9_000, 19_500], EndCause::Forgotten, false),
            // An ordinary expiry explains nothing.
            ("zookeeper", &[9_000], EndCause::Expired, false),
            // The service had a renewal in good time.
            ("zookeeper", &[9_000, 15_000, 19_500], EndCause::Expired, false),
        ] {
            let events = tenure(1, renewals, cause);
            assert_eq!(is_explained(lock, &events, |_| true), expected, "{lock}, {renewals:?}, {cause:?}");
        }
    }

    #[test]
    fn an_acknowledgement_long_after_the_expiry_is_not_excused() {
        for (sent_ms, expected) in [(20_100, true), (25_000, false)] {
            let op = Op { hold: Some(Hold(1)), ..Op::new(OpId(1), WorkerId(0), F::Renew) };
            let mut events = tenure(1, &[9_000], EndCause::Expired);
            events.extend([(sent_ms, Event::Invoke(op.clone())), (sent_ms + 1, Event::Ok(op))]);
            assert_eq!(is_explained("zookeeper", &events, |_| true), expected, "sent at {sent_ms}");
        }
    }

    #[test]
    fn a_late_renewal_does_not_excuse_the_loss_of_another_grant() {
        let events =
            [tenure(1, &[19_500], EndCause::Expired), tenure(2, &[15_000], EndCause::Expired)].concat();
        assert!(is_explained("zookeeper", &events, |hold| hold == Hold(1)));
        assert!(!is_explained("zookeeper", &events, |hold| hold == Hold(2)));
        assert!(!is_explained("zookeeper", &events, |_| true));
    }
}
