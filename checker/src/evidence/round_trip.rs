//! Measures fault-free round trips. The longest one sets the tolerance for all measured intervals.

use crate::evidence::faults::Faults;
use crate::evidence::moment::Moment;
use crate::history::{F, Op};

/// Returns the round-trip time of an acknowledged operation in nanoseconds, or `None` if it does not reflect
/// a healthy network.
///
/// An acquire may have waited for the lock, so only its last request counts, and only if the history records
/// when that was sent.
pub(crate) fn of(op: &Op, invoked: Moment, at: Moment, faults: &Faults) -> Option<u64> {
    let from_ns = match op.f {
        F::Acquire => op.sent_ns?,
        // A call includes the other service's processing time.
        F::Call => return None,
        F::Release => op.sent_ns.unwrap_or(invoked.time_ns),
        F::Renew | F::Read | F::Write | F::Charge => invoked.time_ns,
    };
    faults.is_healthy_since(from_ns).then(|| at.time_ns.saturating_sub(from_ns))
}
