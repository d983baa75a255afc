//! Relates a double holder to the lease of the first holder, which tells a slow job from a lock that did not
//! work.
//!
//! With a lease of 2 s, a second grant after 2.9 s means that the first job outlasted its lease. One after
//! 0.5 s means that the lock was granted twice. The command line prints this as the inferred cause, and
//! builds its suggested diagnosis from it.

use super::holders::{Hold, Origin};
use super::report::Report;
use crate::read::Library;

/// The least time by which a second grant must precede the end of a lease to count as within it. A grant is
/// logged a little after its lease begins, so the lease may have ended earlier than the log suggests.
const LEASE_MARGIN_MIN_NS: i64 = 100_000_000;
/// For a long lease, that margin is the lease divided by this, which is 5%. It must be small enough to leave
/// most of the lease to [`Phase::WithinLease`].
const LEASE_MARGIN_DIVISOR: i64 = 20;

/// The timing of a double holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The time from the first grant to the second, in nanoseconds.
    pub apart_ns: i64,
    /// The first holder's whole lease in nanoseconds, if it is known.
    pub lease_ns: Option<i64>,
    /// Whether that lease is right only if the log's times, which name no zone, are in UTC.
    pub assumes_utc: bool,
    /// Whether the log's format shows when that lease began or ends. Otherwise it is assumed to begin with
    /// the acquire.
    pub is_lease_placed: bool,
    /// Whether the log shows that the first holder renewed its lease.
    pub is_renewed: bool,
    /// The length of the first hold in nanoseconds, if it was released.
    pub held_ns: Option<i64>,
    /// The place of the second grant relative to that lease, or `None` if the history does not show it.
    pub phase: Option<Phase>,
    /// The modelled library that is nearest to the one that wrote the log.
    pub library: Option<&'static str>,
}

/// The time of a second grant, relative to the first one's lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The lease had not ended, even without a renewal.
    WithinLease,
    /// The lease had ended, and the history shows no renewal.
    AfterLease,
    /// The first grant was logged with only this many nanoseconds of the usual lease left, or fewer than
    /// none.
    AfterLateGrant(i64),
}

/// Returns the timing of the first definite double holder whose grants both have a time.
pub fn timing(report: &Report) -> Option<Timing> {
    let holders = report.holders.as_ref().filter(|holders| holders.permits == 1)?;
    holders.overlaps.iter().filter(|overlap| overlap.is_definite).find_map(|overlap| {
        let (older, newer) = (&holders.holds[overlap.older], &holders.holds[overlap.newer]);
        let granted_ns = older.from.time_ns.filter(|_| older.origin == Origin::Granted)?;
        let apart_ns = newer.from.time_ns?.checked_sub(granted_ns)?;
        // Another zone would change a lease by hours, so no cause is inferred from one that depends on it.
        let stated_ns = |hold: &Hold| hold.lease_ns.filter(|_| !report.leases_assume_utc);
        let lease_ns = stated_ns(older).or(report.ttl_ns);
        // Such a lease is still reported, if no other is known.
        let in_utc_ns = older.lease_ns.filter(|ns| lease_ns.is_none() && *ns > 0);
        let of_lock = holders.holds.iter().filter(|hold| hold.lock == older.lock);
        // The grant that was logged soonest has the most of its lease left, and so shows the configured
        // length.
        let usual_ns = of_lock.filter_map(stated_ns).max().filter(|ns| *ns > 0).or(report.ttl_ns);
        // A grant is late if at least half of that had passed when it was logged. Only ShedLock states what
        // is left of a lease. Other leases differ because their callers chose so.
        let is_late = report.library == Some(Library::ShedLock)
            && lease_ns.is_some_and(|ns| ns <= usual_ns.unwrap_or(0) / 2);
        let phase = lease_ns.and_then(|lease_ns| {
            // The two grants are also logged on different clocks.
            let logging_margin_ns = (lease_ns / LEASE_MARGIN_DIVISOR).max(LEASE_MARGIN_MIN_NS);
            let margin_ns = holders.skew_ns.unwrap_or(0).saturating_add(logging_margin_ns);
            // A renewal moves the end of the lease. client-go always renews, but logs that only at a high
            // verbosity.
            let renews = older.is_renewed || report.library == Some(Library::ClientGo);
            match apart_ns.saturating_sub(lease_ns) {
                early_ns if early_ns < -margin_ns => Some(Phase::WithinLease),
                _ if is_late => Some(Phase::AfterLateGrant(lease_ns)),
                late_ns => (late_ns >= holders.skew_ns.unwrap_or(0) && !renews).then_some(Phase::AfterLease),
            }
        });
        let library = report.library.and_then(|library| match library {
            Library::ClientGo => Some("client-go"),
            Library::ShedLock => Some("shedlock-jdbc"),
            Library::Redis => None,
        });
        let held_ns =
            older.until.time_ns.filter(|_| older.is_released).map(|ns| ns.saturating_sub(granted_ns));
        Some(Timing {
            apart_ns,
            lease_ns: if is_late { usual_ns } else { lease_ns.or(in_utc_ns) },
            assumes_utc: in_utc_ns.is_some(),
            is_lease_placed: report.library.is_some(),
            is_renewed: older.is_renewed,
            held_ns,
            phase,
            library,
        })
    })
}
