//! Predicts what a team would observe if a failure were the cause, so that its answers can rule causes out.
//!
//! A failure declares its [`Trace`]s, which hold for any lock. With a design, those give its *signs*: the possible
//! answers to the question about the lock's state, or about the order of two runs. A dead holder, for example,
//! leaves a lease whose expiry falls, but a session lock without any expiry.

use fencepost_input::distinct::distinct;

use super::Failure;
use super::question::{Answer, LockState};
use crate::design::Design;
use crate::failure::incident::Symptom;
use crate::failure::reproduction::Reproduction;

const FREE: Answer = Answer::Lock(LockState::Free);

/// What a failure leaves behind, whatever the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trace {
    /// A grant of a process that is gone, so that nothing renews it.
    DeadOwner,
    /// A grant of a running process, which its library treats like any other.
    LiveOwner,
    /// The grant of a job that never ends, so that its process starts no other.
    HungOwner,
    /// A grant that a running process no longer renews, or does not know of.
    Forgotten,
    /// A lease whose row an open transaction keeps locked, which only a lease in a table can be.
    BlockedRow,
    /// A lock in this state, with any owner.
    State(LockState),
    /// Two runs that overlap, after the first has lost its lock.
    LostLock,
    /// Two runs that overlap, although the first has kept its lock.
    KeptLock,
    /// A lease that has expired at its grant, which only the statement of an old transaction can write.
    StaleLease,
    /// Two runs under the lock, one after the other.
    InTurn,
    /// A run without a grant.
    NoGrant,
}

impl Trace {
    pub(super) const FREE: Trace = Trace::State(LockState::Free);

    /// Returns `true` if the team can find the lock free, although the trace began with a grant.
    pub(super) fn can_look_free(self, design: &Design, symptom: Symptom) -> bool {
        self.signs(design, symptom).contains(&FREE)
    }

    /// Returns what the team can see of the trace, which is nothing if this lock or this symptom cannot show it.
    fn signs(self, design: &Design, symptom: Symptom) -> Vec<Answer> {
        self.signs_of(design, symptom, design.is_borrowed())
    }

    /// Returns the signs of the trace. If `is_borrowed`, the model only stands in for the team's lock, which may
    /// differ.
    fn signs_of(self, design: &Design, symptom: Symptom, is_borrowed: bool) -> Vec<Answer> {
        use LockState::{Expiring, Permanent, Renewed};
        let profile = design.row().lock.profile();
        // A borrowed model does not say whether the team's own lock expires or is renewed.
        let (unrenewed, in_use): (&[LockState], &[LockState]) = match profile.lifetime.has_lease() {
            _ if is_borrowed => (&[Expiring, Permanent], &[Expiring, Renewed, Permanent]),
            true if design.renews() => (&[Expiring], &[Renewed]),
            true => (&[Expiring], &[Expiring]),
            false => (&[Permanent], &[Permanent]),
        };
        let of_states = |states: &[LockState]| states.iter().copied().map(Answer::Lock).collect();
        let mut signs: Vec<Answer> = match self {
            Trace::DeadOwner | Trace::Forgotten => of_states(unrenewed),
            Trace::LiveOwner | Trace::HungOwner => of_states(in_use),
            Trace::BlockedRow if !design.has_lease_row() => Vec::new(),
            Trace::BlockedRow => of_states(&[Permanent]),
            Trace::State(state) => of_states(&[state]),
            Trace::StaleLease if !design.can_read_old_clock() => Vec::new(),
            Trace::LostLock | Trace::StaleLease | Trace::KeptLock => vec![Answer::Overlapped],
            Trace::InTurn => vec![Answer::InTurn],
            Trace::NoGrant => vec![Answer::NoGrant],
        };
        let outlasts_lease = match self {
            // The next run is not yet due, or a lock-delay follows.
            Trace::DeadOwner => symptom == Symptom::NeverRuns || profile.expiry_setting.is_some(),
            // No process is left to ask for the lock.
            Trace::HungOwner => symptom == Symptom::NeverRuns,
            _ => false,
        };
        if outlasts_lease && signs.contains(&Answer::Lock(Expiring)) && !profile.is_timed_by_waiters {
            signs.push(FREE);
        }
        signs.retain(|sign| sign.applies_to(symptom));
        signs
    }
}

impl Failure {
    /// Returns `true` if the lock's expiry can move forward although its owner does not renew it.
    pub fn renews_without_owner(&self) -> bool {
        self.traces.contains(&Trace::State(LockState::Renewed))
    }

    /// Returns what a team can see if this failure is the cause. `run` is the one in which it reproduced the incident.
    pub fn signs(&self, design: &Design, symptom: Symptom, run: Option<&Reproduction>) -> Vec<Answer> {
        let declared = |failure: &Failure| -> Vec<Answer> {
            failure.traces.iter().flat_map(|trace| trace.signs(design, symptom)).collect()
        };
        let mut signs = declared(self);
        let Some(run) = run else { return distinct(signs) };
        let mechanism = run.mechanism.and_then(Failure::of);
        let diagnosed = mechanism.map(declared).unwrap_or_default();
        let mut traces = self.traces;
        // The design's own entry allows nearly every trace, so the failure that was diagnosed in its run replaces it.
        if let Some(mechanism) = mechanism.filter(|_| self.is_design() && !diagnosed.is_empty()) {
            (signs, traces) = (diagnosed, mechanism.traces);
        } else if symptom.is_outage() {
            // The run knows better what this lock does: a crash can leave a key without the expiry that it should have.
            // But a history does not record the lock on a lease's row, so a run takes a blocked row for a free lock.
            let is_blocked = design.has_lease_row() && run.is_mid_operation;
            signs.extend(diagnosed.into_iter().filter(|found| !(is_blocked && *found == FREE)));
        }
        let has_overlap = run.has_overlap || symptom == Symptom::TwoHolders;
        if has_overlap && signs.iter().all(|sign| *sign == Answer::InTurn) {
            // A cause that usually lets the runs take turns can make them overlap, if the lease is shorter than the job.
            signs.push(Answer::Overlapped);
        } else if !has_overlap && traces.contains(&Trace::LostLock) && symptom == Symptom::RanTwice {
            // A holder that notices its loss stops, and the next one starts the job again.
            signs.push(Answer::InTurn);
        }
        signs.retain(|sign| sign.applies_to(symptom));
        distinct(signs)
    }

    /// Returns `true` if a run of this failure is an example of one of its signs.
    ///
    /// A client that stops between `SETNX` and `EXPIRE` leaves a key without an expiry. That run and its fixes say nothing
    /// to a team that has seen the expiry fall, although a client that stops during its job would explain that.
    pub fn is_example(&self, run: &Reproduction, sign: Answer, design: &Design, symptom: Symptom) -> bool {
        let Answer::Lock(state) = sign else { return sign != Answer::InTurn || !run.has_overlap };
        // The run is that of the model, even if the team's own lock may differ from it.
        let of_model = |failure: &Failure| -> Vec<Answer> {
            failure.traces.iter().flat_map(|trace| trace.signs_of(design, symptom, false)).collect()
        };
        let during_job = Trace::DeadOwner.signs_of(design, symptom, false);
        let is_blocked = design.has_lease_row() && run.is_mid_operation;
        let mut shown = run.mechanism.and_then(Failure::of).map(of_model).unwrap_or_default();
        shown.retain(|found| !(is_blocked && *found == FREE));
        shown.extend(of_model(self));
        // A holder that died within an operation can leave a state that a death during its job would not.
        let leaves_more = run.is_mid_operation
            && self.traces.contains(&Trace::DeadOwner)
            && !shown.iter().all(|found| during_job.contains(found));
        shown.contains(&Answer::Lock(state)) && !(leaves_more && during_job.contains(&sign))
    }
}
