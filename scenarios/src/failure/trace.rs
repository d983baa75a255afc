//! The observations that divide the causes of an incident, and the answers that each cause gives.

use std::str::FromStr;

use super::Failure;
use crate::advice::incident::Reproduction;
use crate::definition::design::Design;
use crate::definition::incident::Symptom;
use crate::syntax::distinct::distinct;
use crate::syntax::nearest::did_you_mean;

/// What the store shows of a lock during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockState {
    /// There is no lock, or only an expired one.
    Free,
    /// Its expiry falls.
    Expiring,
    /// Its expiry resets.
    Renewed,
    /// It has no expiry. The lock of a database session never has one.
    Permanent,
}

/// The result of the first observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The state of the lock during an outage.
    Lock(LockState),
    /// Both runs obtained the lock, and overlapped.
    Overlapped,
    /// Both runs obtained the lock, and the second began after the first had ended.
    InTurn,
    /// One of the runs never obtained the lock.
    NoGrant,
}

impl Answer {
    const OF_OUTAGE: [Answer; 4] = [
        Answer::Lock(LockState::Free),
        Answer::Lock(LockState::Expiring),
        Answer::Lock(LockState::Renewed),
        Answer::Lock(LockState::Permanent),
    ];
    const OF_REPEAT: [Answer; 3] = [Answer::Overlapped, Answer::InTurn, Answer::NoGrant];

    /// Returns the answers that a symptom can have.
    pub fn all(symptom: Symptom) -> &'static [Answer] {
        match symptom {
            Symptom::Stuck | Symptom::NeverRuns => &Answer::OF_OUTAGE,
            // Two holders are not in turn.
            Symptom::TwoHolders => &[Answer::Overlapped, Answer::NoGrant],
            Symptom::RanTwice | Symptom::LostUpdate => &Answer::OF_REPEAT,
        }
    }

    /// Returns the value of `--seen`.
    pub fn name(self) -> &'static str {
        match self {
            Answer::Lock(LockState::Free) => "free",
            Answer::Lock(LockState::Expiring) => "falls",
            Answer::Lock(LockState::Renewed) => "resets",
            Answer::Lock(LockState::Permanent) => "no-expiry",
            Answer::Overlapped => "overlapped",
            Answer::InTurn => "in-turn",
            Answer::NoGrant => "no-grant",
        }
    }
}

impl FromStr for Answer {
    type Err = String;

    fn from_str(name: &str) -> Result<Answer, String> {
        let answers = || Answer::OF_OUTAGE.into_iter().chain(Answer::OF_REPEAT);
        answers().find(|answer| answer.name() == name).ok_or_else(|| {
            let names: Vec<&str> = answers().map(Answer::name).collect();
            let nearest = did_you_mean(name, names.clone()).map(|hint| hint + "\n").unwrap_or_default();
            format!("{nearest}the answers are {}", names.join(", "))
        })
    }
}

/// The result of the second observation, which divides the causes under one [`Answer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// The process that owns the lock no longer exists.
    OwnerGone,
    /// It is one of the team's running processes.
    OwnerAlive,
    /// The first run had lost its lock when the second began.
    FirstLost,
    /// The first run's lock was still in the store.
    FirstKept,
}

/// What a team sees if a failure is the cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sign {
    /// The first observation.
    pub answer: Answer,
    /// The second, or `None` if it can have any result.
    pub detail: Option<Detail>,
}

impl Sign {
    /// Returns `true` if the store shows no lock.
    pub fn is_free(&self) -> bool {
        self.answer == Answer::Lock(LockState::Free)
    }
}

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

    #[cfg(test)]
    pub(super) fn is_of_outage(self) -> bool {
        matches!(
            self,
            Trace::DeadOwner
                | Trace::LiveOwner
                | Trace::HungOwner
                | Trace::Forgotten
                | Trace::BlockedRow
                | Trace::State(_)
        )
    }

    /// Returns `true` if the team can find the lock free, although the trace began with a grant.
    pub(super) fn can_look_free(self, design: &Design, symptom: Symptom) -> bool {
        self.signs(design, symptom).iter().any(Sign::is_free)
    }

    /// Returns what the team can see of the trace, which is nothing if this lock or this symptom cannot show it.
    fn signs(self, design: &Design, symptom: Symptom) -> Vec<Sign> {
        let profile = design.row().lock.profile();
        let has_lease = profile.lifetime.has_lease();
        let unrenewed = if has_lease { LockState::Expiring } else { LockState::Permanent };
        let in_use = if has_lease && design.renews() { LockState::Renewed } else { unrenewed };
        let (answer, detail) = match self {
            Trace::DeadOwner => (Answer::Lock(unrenewed), Some(Detail::OwnerGone)),
            Trace::LiveOwner | Trace::HungOwner => (Answer::Lock(in_use), Some(Detail::OwnerAlive)),
            Trace::Forgotten => (Answer::Lock(unrenewed), Some(Detail::OwnerAlive)),
            Trace::BlockedRow if !design.has_lease_row() => return Vec::new(),
            Trace::BlockedRow => (Answer::Lock(LockState::Permanent), None),
            Trace::State(state) => (Answer::Lock(state), None),
            Trace::StaleLease if !design.can_read_old_clock() => return Vec::new(),
            Trace::LostLock | Trace::StaleLease => (Answer::Overlapped, Some(Detail::FirstLost)),
            Trace::KeptLock => (Answer::Overlapped, Some(Detail::FirstKept)),
            Trace::InTurn => (Answer::InTurn, None),
            Trace::NoGrant => (Answer::NoGrant, None),
        };
        let mut signs = vec![Sign { answer, detail }];
        let outlasts_lease = match self {
            // The next run is not yet due, or a lock-delay follows.
            Trace::DeadOwner => symptom == Symptom::NeverRuns || profile.expiry_setting.is_some(),
            // No process is left to ask for the lock.
            Trace::HungOwner => symptom == Symptom::NeverRuns,
            _ => false,
        };
        if outlasts_lease && answer == Answer::Lock(LockState::Expiring) && !profile.is_timed_by_waiters {
            signs.push(Sign { answer: Answer::Lock(LockState::Free), detail: None });
        }
        signs.retain(|sign| Answer::all(symptom).contains(&sign.answer));
        signs
    }
}

impl Failure {
    /// Returns what a team can see if this failure is the cause. `run` is the one in which it reproduced the incident.
    pub(crate) fn signs(&self, design: &Design, symptom: Symptom, run: Option<&Reproduction>) -> Vec<Sign> {
        let declared = |failure: &Failure| -> Vec<Sign> {
            failure.traces.iter().flat_map(|trace| trace.signs(design, symptom)).collect()
        };
        let mut signs = declared(self);
        let Some(run) = run else { return distinct(signs) };
        let diagnosed = run.mechanism.and_then(Failure::of).map(declared).unwrap_or_default();
        if self.is_design() && !diagnosed.is_empty() {
            signs = diagnosed;
        } else if symptom.is_outage() {
            // The run knows better what this lock does: a crash can leave a key without the expiry that it should have.
            let detail = signs.first().and_then(|sign| sign.detail);
            // A history does not record the lock on a lease's row, so a run takes a blocked row for a free lock.
            let is_blocked = design.has_lease_row() && run.is_mid_operation;
            for found in diagnosed.into_iter().filter(|found| !(is_blocked && found.is_free())) {
                if signs.iter().all(|sign| sign.answer != found.answer) {
                    signs.push(Sign { detail: detail.filter(|_| !found.is_free()), ..found });
                }
            }
        }
        if !symptom.is_outage() {
            let has_overlap = run.has_overlap || symptom == Symptom::TwoHolders;
            let loses_lock = signs.iter().any(|sign| sign.detail == Some(Detail::FirstLost));
            if has_overlap && signs.iter().all(|sign| sign.answer == Answer::InTurn) {
                // A cause that usually lets the runs take turns can make them overlap, if the lease is shorter than the job.
                signs.push(Sign { answer: Answer::Overlapped, detail: None });
            } else if !has_overlap && loses_lock && symptom == Symptom::RanTwice {
                // A holder that notices its loss stops, and the next one starts the job again.
                signs.push(Sign { answer: Answer::InTurn, detail: None });
            }
        }
        distinct(signs)
    }

    /// Returns `true` if a run of this failure, which has these `signs`, is an example of one of their answers.
    ///
    /// A client that stops between `SETNX` and `EXPIRE` leaves a key without an expiry. That run and its fixes say nothing
    /// to a team that has seen the expiry fall, although a client that stops during its job would explain that.
    pub(crate) fn is_example(
        &self,
        (run, signs): (&Reproduction, &[Sign]),
        answer: Answer,
        design: &Design,
        symptom: Symptom,
    ) -> bool {
        if answer == Answer::InTurn {
            return !run.has_overlap;
        }
        let during_job = Trace::DeadOwner.signs(design, symptom);
        let is_ordinary = |answer: Answer| during_job.iter().any(|sign| sign.answer == answer);
        let leaves_more = run.is_mid_operation
            && self.traces.contains(&Trace::DeadOwner)
            && !signs.iter().all(|sign| is_ordinary(sign.answer));
        !(leaves_more && is_ordinary(answer))
    }
}
