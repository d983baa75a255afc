//! Validates operations: each is invoked once, by one worker, before it takes effect or completes.

use rustc_hash::FxHashMap;

use super::remembered::Remembered;
use super::{Answer, Conflict, Found, Place};
use crate::history::{F, LockId, Op, OpId, ResourceId, WorkerId};

/// An invocation and its latest completion.
#[derive(Clone, Copy, Debug)]
pub(super) struct Question {
    worker: WorkerId,
    f: F,
    lock: Option<LockId>,
    pub(super) resource: Option<ResourceId>,
    pub(super) asked: Place,
    /// The resource's version at invocation. A response with an older version is stale.
    pub(super) version: Option<u64>,
    answered: Option<(Answer, Place)>,
}

/// Pending and recently completed operations.
#[derive(Debug, Default)]
pub(super) struct Questions {
    known: FxHashMap<OpId, Question>,
    answered: Remembered<OpId>,
    /// The first effect of each operation that has no invocation yet.
    effects: FxHashMap<OpId, Place>,
    effects_seen: Remembered<OpId>,
}

impl Questions {
    pub(super) fn ask(&mut self, op: &Op, here: Place, version: Option<u64>) -> Result<(), Found> {
        if let Some(effect) = self.effects.get(&op.op) {
            return Err((Conflict::EffectBeforeQuestion { op: op.op }, Some(*effect)));
        }
        let question = Question {
            worker: op.worker,
            f: op.f,
            lock: op.lock,
            resource: op.resource,
            asked: here,
            version,
            answered: None,
        };
        match self.known.insert(op.op, question) {
            None => Ok(()),
            Some(before) => Err((Conflict::AskedTwice { op: op.op }, Some(before.asked))),
        }
    }

    /// Validates a completion and returns its invocation.
    ///
    /// An indeterminate outcome may be resolved by a later completion. Repeating the same outcome is allowed.
    pub(super) fn answer(&mut self, op: &Op, answer: Answer, here: Place) -> Result<Question, Found> {
        let Some(question) = self.known.get_mut(&op.op) else {
            if self.answered.may_have_known(op.op) {
                return Ok(Question::forgotten(op, here));
            }
            return Err((Conflict::NeverAsked { op: op.op, answer }, None));
        };
        question.is_by(op.op, op.worker, op.f)?;
        question.is_about(op)?;
        match question.answered.replace((answer, here)) {
            None => {
                let question = *question;
                self.close(op.op);
                Ok(question)
            }
            Some((Answer::Info, _)) => Ok(*question),
            Some((before, _)) if before == answer => Ok(*question),
            Some((before, at)) => Err((Conflict::AnsweredTwice { op: op.op, before, now: answer }, Some(at))),
        }
    }

    /// Validates that a resource applied or refused `op`. This may happen repeatedly, because messages can be
    /// duplicated and delayed.
    pub(super) fn carry_out(
        &mut self,
        op: OpId,
        (worker, f, resource): (WorkerId, F, ResourceId),
        here: Place,
    ) -> Result<(), Found> {
        let Some(question) = self.known.get(&op) else {
            self.has_effect(op, here);
            return Ok(());
        };
        question.is_by(op, worker, f)?;
        question.is_about_resource(op, resource)
    }

    /// Records that `op` took effect.
    ///
    /// An effect without an invocation is a missing record or a phantom, which the analysis counts. It
    /// becomes a contradiction only if the invocation appears later.
    pub(super) fn has_effect(&mut self, op: OpId, here: Place) {
        if self.known.contains_key(&op) || self.effects.contains_key(&op) {
            return;
        }
        self.effects.insert(op, here);
        if let Some(old) = self.effects_seen.push(op) {
            self.effects.remove(&old);
        }
    }

    #[cfg(test)]
    pub(super) fn remembered(&self) -> usize {
        self.known.len() + self.effects.len()
    }

    fn close(&mut self, op: OpId) {
        if let Some(old) = self.answered.push(op) {
            self.known.remove(&old);
            self.answered.forget(old);
        }
    }
}

impl Question {
    /// Reconstructs an evicted invocation from its late completion.
    fn forgotten(op: &Op, here: Place) -> Self {
        let (worker, f, lock, resource) = (op.worker, op.f, op.lock, op.resource);
        Question { worker, f, lock, resource, asked: here, version: None, answered: None }
    }

    fn is_by(&self, op: OpId, worker: WorkerId, f: F) -> Result<(), Found> {
        let conflict = if worker != self.worker {
            Conflict::OtherWorker { op, asked: self.worker, here: worker }
        } else if f != self.f {
            Conflict::OtherFunction { op, asked: self.f, here: f }
        } else {
            return Ok(());
        };
        Err((conflict, Some(self.asked)))
    }

    fn is_about(&self, op: &Op) -> Result<(), Found> {
        if let (Some(asked), Some(here)) = (self.lock, op.lock)
            && asked != here
        {
            return Err((Conflict::OtherLock { op: op.op, asked, here }, Some(self.asked)));
        }
        op.resource.map_or(Ok(()), |resource| self.is_about_resource(op.op, resource))
    }

    fn is_about_resource(&self, op: OpId, here: ResourceId) -> Result<(), Found> {
        match self.resource {
            Some(asked) if asked != here => {
                Err((Conflict::OtherResource { op, asked, here }, Some(self.asked)))
            }
            _ => Ok(()),
        }
    }
}
