//! Checks for the guarantees of a lock service: contract lines 1a to 1d, and 2.

use crate::analysis::Line;
use crate::evidence::grants::{EarlyEnd, Grant};
use crate::evidence::moment::Moment;
use crate::history::{Decider, EndCause, Lock, TokenOrigin, WorkerId};

/// The guarantees violated for one lock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Violations {
    pub(crate) exclusion_broken: bool,
    pub(crate) tenure_broken: bool,
    pub(crate) truth_broken: bool,
    pub(crate) delay_broken: bool,
}

impl Violations {
    /// Checks guarantee 1b when a tenure ends other than by its holder's release.
    pub(crate) fn check_end(&mut self, grant: &mut Grant, ended_ns: u64, early: EarlyEnd) {
        let Some(lease) = grant.promised.filter(|lease| ended_ns < lease.until_ns) else { return };
        // Evicting a dead holder is the purpose of a health check. A request in flight still needs the lease.
        let is_unused = grant.orphaned.is_some_and(|at| at > lease.executed) && grant.open_operations == 0;
        self.tenure_broken |= !(is_unused && early.cause == EndCause::Evicted);
        grant.early_end = Some(early);
    }

    /// Checks guarantee 1b when an acknowledgement arrives after the tenure has ended.
    pub(crate) fn check_late_ok(&mut self, grant: &mut Grant) {
        if let Some((ended, cause)) = grant.ended
            && !grant.owns()
            && !grant.released
        {
            self.check_end(grant, ended.time_ns, EarlyEnd { cause, by_clock: grant.ended_by_clock });
        }
    }

    /// Checks guarantee 1c on an acknowledgement: the grant must have owned the lock at some point since the
    /// invocation.
    pub(crate) fn check_ok(
        &mut self,
        grant: &mut Grant,
        worker: WorkerId,
        invoked: Moment,
        decider: Decider,
    ) {
        let was_owner = grant.owns() || grant.ended.is_some_and(|(ended, _)| ended > invoked);
        if !was_owner {
            self.record_false_ok(grant, worker, decider);
        }
    }

    /// Records a violation of guarantee 1c: `decider` wrongly reported that the worker holds the lock.
    pub(crate) fn record_false_ok(&mut self, grant: &mut Grant, worker: WorkerId, decider: Decider) {
        self.truth_broken = true;
        grant.holding_mut(worker).false_ok = Some(decider);
    }
}

/// Returns the earliest permitted expiry of a grant or renewal: its execution time plus the TTL, less the
/// clock-rate bound and the time granularity. Returns `u64::MAX` if there is no TTL.
pub(crate) fn guaranteed_until(lock: &Lock, executed_ns: u64, ttl_ns: Option<u64>) -> u64 {
    let Some(ttl_ns) = ttl_ns else { return u64::MAX };
    let gained_ns = u128::from(ttl_ns) * u128::from(lock.clock_rate_bound_ppm) / 1_000_000;
    let gained_ns = u64::try_from(gained_ns).unwrap_or(u64::MAX);
    executed_ns.saturating_add(ttl_ns.saturating_sub(gained_ns).saturating_sub(lock.granularity_ns))
}

/// Returns the status of a service guarantee: not applicable without a service, and unknown if the service
/// recorded nothing.
pub(crate) fn service_line(lock: &Lock, is_recorded: bool, is_broken: bool) -> Line {
    match (lock.service, is_recorded, is_broken) {
        (false, _, _) => Line::NotApplicable,
        (true, false, _) => Line::Unknown,
        (true, true, true) => Line::Broken,
        (true, true, false) => Line::Kept,
    }
}

/// Returns the status of guarantee 1d, which applies only to a lock with a lock-delay.
pub(crate) fn delay_line(lock: &Lock, is_recorded: bool, is_broken: bool) -> Line {
    if lock.lock_delay_ns == 0 { Line::NotApplicable } else { service_line(lock, is_recorded, is_broken) }
}

/// Returns the status of guarantee 2, which applies only to a lock with tokens.
pub(crate) fn token_line(lock: &Lock, returned: u64, is_broken: bool) -> Line {
    if lock.tokens == TokenOrigin::None {
        Line::NotApplicable
    } else {
        service_line(lock, returned > 0, is_broken)
    }
}
