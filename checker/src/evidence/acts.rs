//! Requests to resources. Classifies whether the worker was still entitled to send each one and, if not,
//! whether it could have known.

use crate::evidence::excuse;
use crate::evidence::grants::{self, Grant, Slot};
use crate::evidence::holder::Holder;
use crate::evidence::holding::{LatePass, LossSignal};
use crate::evidence::moment::Moment;
use crate::finding::{Assumption, ClientBug};
use crate::history::{CheckDepth, F, OpId, Value, WorkerId};

/// A read, write or charge, together with the worker's state when it was invoked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Act {
    pub(crate) op: OpId,
    pub(crate) worker: WorkerId,
    /// The grant under which the request was sent, if any.
    pub(crate) slot: Option<Slot>,
    pub(crate) token: Option<u64>,
    pub(crate) invoked: Moment,
    pub(crate) applied: Option<Moment>,
    /// The version that the request was computed from.
    pub(crate) base_version: Option<u64>,
    /// The version that the request produced.
    pub(crate) version: Option<u64>,
    /// The state of the grant when the request took effect.
    pub(crate) tenure: Option<grants::GrantSnapshot>,
    pub(crate) entitlement: Entitlement,
    pub(crate) basis: Basis,
    /// The invocation of the read that the request was computed from, if known.
    pub(crate) read: Option<Moment>,
    /// Whether the operation completed before the request took effect.
    pub(crate) was_completed: bool,
    /// The moment at which the worker received the acknowledgement, if it did.
    pub(crate) confirmed: Option<Moment>,
    /// Whether another worker had been granted the lock when the request took effect.
    pub(crate) is_stale: bool,
    /// Whether the resource accepted the request in violation of its fence.
    pub(crate) broke_fence: bool,
    /// Whether the resource shares a store with the lock, and so rejects the request once another worker holds it.
    pub(crate) is_guarded_by_lock: bool,
}

/// A worker's right to send a request, at the time of invocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entitlement {
    /// The lease was valid, as far as the worker could know.
    InTime,
    /// The lease was invalid, and the worker should have known.
    Bug(ClientBug),
    /// The lease was invalid, but a violated assumption hid that from correct code.
    Excused(Assumption),
}

/// The read that a write or charge was computed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// A read of the resource under the lock, or an unrecorded read.
    Read,
    /// A read of the resource before the worker acquired the lock.
    ReadBeforeLock,
    /// A read that returned an older version than the resource had.
    ReadOfThePast,
    /// No read: the request names no version, and the worker has not read the resource under the lock.
    Nothing,
}

impl Act {
    /// Creates a request at its invocation or, if that was not recorded, when the resource applies it.
    pub(crate) fn new(
        (op, worker, f): (OpId, WorkerId, F),
        at: Moment,
        under: Option<(Slot, &Grant)>,
        holder: Holder<'_>,
    ) -> Self {
        let mut act = Act {
            op,
            worker,
            slot: None,
            token: None,
            invoked: at,
            applied: None,
            base_version: None,
            version: None,
            tenure: None,
            entitlement: Entitlement::InTime,
            basis: Basis::Read,
            read: None,
            was_completed: false,
            confirmed: None,
            is_stale: false,
            is_guarded_by_lock: false,
            broke_fence: false,
        };
        if let Some((slot, grant)) = under {
            act.slot = Some(slot);
            act.entitlement = entitlement(f, worker, at, grant, holder);
        }
        act
    }

    /// Returns the moment at which the request was applied, falling back to its invocation.
    pub(crate) fn took_effect(&self) -> Moment {
        self.applied.unwrap_or(self.invoked)
    }
}

/// Returns the version that a write or charge was computed from, if it names one.
pub(crate) fn base_version(value: &Value) -> Option<u64> {
    match value {
        Value::Write(write) => write.base_version,
        Value::Charge(charge) => charge.base_version,
        Value::Record(_) | Value::Charged(_) => None,
    }
}

/// Decides whether `worker` could rightly invoke a request at `at`. Rules 7 and 8 of `docs/contract.md` use the result.
fn entitlement(f: F, worker: WorkerId, at: Moment, grant: &Grant, holder: Holder<'_>) -> Entitlement {
    // The history may simply omit the worker's acquire, so assume that it was entitled.
    let Some(holding) = grant.holding(worker) else { return Entitlement::InTime };
    if holding.released.is_some() {
        return Entitlement::Bug(ClientBug::ActedAfterRelease);
    }
    // Only a check since the last read can be the one that is due before this request.
    let checked = holding.last_check.filter(|check| holding.last_read.is_none_or(|read| check.at > read));
    let was_paused_after_check = checked
        .is_some_and(|check| holder.faults.was_paused_within(holder.node, check.at.time_ns, at.time_ns));
    match holding.learnt {
        // On resuming, a background task can learn of the loss just before the request that had already been checked
        // is sent.
        Some((learnt, LossSignal::Notified)) if was_paused_after_check && learnt.time_ns == at.time_ns => {}
        Some((_, LossSignal::FailedCheck)) if f != F::Read => {
            return Entitlement::Bug(ClientBug::IgnoredCheck);
        }
        Some(_) => return Entitlement::Bug(ClientBug::ActedAfterLoss),
        None => {}
    }
    if holding.ceased.is_some() {
        return Entitlement::Bug(ClientBug::ActedAfterGivingUp);
    }
    // A check is due immediately before each write, regardless of the worker's declared policy.
    let deadline_ns = grant.effective_deadline_ns().filter(|&deadline_ns| deadline_ns <= at.time_ns);
    let Some(deadline_ns) = deadline_ns.filter(|_| f != F::Read) else { return Entitlement::InTime };
    let then = grant.snapshot(worker);
    let overrun = excuse::Overrun { grant, then, holding, holder, from_ns: deadline_ns, to_ns: at.time_ns };
    let Some(check) = checked else {
        let excuse = (holder.check == CheckDepth::Timer).then(|| overrun.of_timer()).flatten();
        // A timer that starts with the response is late by one round trip, which is no bug while the service's lease
        // still runs.
        let is_within_margin = overrun.is_round_trip_of_timer()
            && grant.promised.is_some_and(|lease| at.time_ns < lease.until_ns);
        let unexcused =
            if is_within_margin { Entitlement::InTime } else { Entitlement::Bug(ClientBug::NoCheck) };
        return excuse.map_or(unexcused, Entitlement::Excused);
    };
    match check.late_pass {
        Some(LatePass::Clock) => Entitlement::Excused(Assumption::ClockDoesNotJump),
        Some(LatePass::Unexplained) => Entitlement::Bug(ClientBug::WrongCheck),
        None if was_paused_after_check => Entitlement::Excused(Assumption::BoundedPause),
        None => {
            let excuse = overrun.by_pause().or_else(|| overrun.by_lost_renewal());
            excuse.map_or(Entitlement::Bug(ClientBug::CheckedTooEarly), Entitlement::Excused)
        }
    }
}
