//! Validates operations: each is invoked once, by one worker, before it takes effect or completes.

use rustc_hash::FxHashMap;

use super::retention::RetentionQueue;
use super::{Answer, Conflict, Found, Place};
use crate::history::{F, LockId, Op, OpId, ResourceId, WorkerId};

/// An invocation and its latest completion.
#[derive(Clone, Copy, Debug)]
pub(super) struct Invocation {
    worker: WorkerId,
    f: F,
    lock: Option<LockId>,
    pub(super) resource: Option<ResourceId>,
    pub(super) place: Place,
    /// The resource's version at invocation. A response with an older version is stale.
    pub(super) version: Option<u64>,
    completed: Option<(Answer, Place)>,
}

/// Pending and recently completed operations.
#[derive(Debug, Default)]
pub(super) struct Invocations {
    known: FxHashMap<OpId, Invocation>,
    completed: RetentionQueue<OpId>,
    /// The first effect of each operation that has no invocation yet.
    effects: FxHashMap<OpId, Place>,
    /// The keys of `effects`, oldest first, which bounds its size.
    effects_seen: RetentionQueue<OpId>,
}

impl Invocations {
    pub(super) fn invoke(&mut self, op: &Op, here: Place, version: Option<u64>) -> Result<(), Found> {
        if let Some(effect) = self.effects.get(&op.op) {
            return Err((Conflict::EffectBeforeQuestion { op: op.op }, Some(*effect)));
        }
        let invocation = Invocation {
            worker: op.worker,
            f: op.f,
            lock: op.lock,
            resource: op.resource,
            place: here,
            version,
            completed: None,
        };
        match self.known.insert(op.op, invocation) {
            None => Ok(()),
            Some(before) => Err((Conflict::AskedTwice { op: op.op }, Some(before.place))),
        }
    }

    /// Validates a completion and returns its invocation.
    ///
    /// An indeterminate outcome may be resolved by a later completion. Repeating the same outcome is allowed.
    pub(super) fn complete(&mut self, op: &Op, answer: Answer, here: Place) -> Result<Invocation, Found> {
        let Some(invocation) = self.known.get_mut(&op.op) else {
            if self.completed.may_be_evicted(op.op) {
                return Ok(Invocation::forgotten(op, here));
            }
            return Err((Conflict::NeverAsked { op: op.op, answer }, None));
        };
        invocation.check_worker_and_kind(op.op, op.worker, op.f)?;
        invocation.check_target(op)?;
        match invocation.completed.replace((answer, here)) {
            None => {
                let invocation = *invocation;
                self.close(op.op);
                Ok(invocation)
            }
            Some((Answer::Info, _)) => Ok(*invocation),
            Some((before, _)) if before == answer => Ok(*invocation),
            Some((before, at)) => Err((Conflict::AnsweredTwice { op: op.op, before, now: answer }, Some(at))),
        }
    }

    /// Validates that a resource applied or refused `op`. This may happen repeatedly, because messages can be
    /// duplicated and delayed.
    pub(super) fn check_execution(
        &mut self,
        op: OpId,
        (worker, f, resource): (WorkerId, F, ResourceId),
        here: Place,
    ) -> Result<(), Found> {
        let Some(invocation) = self.known.get(&op) else {
            self.record_effect(op, here);
            return Ok(());
        };
        invocation.check_worker_and_kind(op, worker, f)?;
        invocation.check_resource(op, resource)
    }

    /// Records that `op` took effect.
    ///
    /// An effect without an invocation is a missing record or a phantom, which the analysis counts. It
    /// becomes a contradiction only if the invocation appears later.
    pub(super) fn record_effect(&mut self, op: OpId, here: Place) {
        if self.known.contains_key(&op) || self.effects.contains_key(&op) {
            return;
        }
        self.effects.insert(op, here);
        if let Some(old) = self.effects_seen.push(op) {
            self.effects.remove(&old);
        }
    }

    #[cfg(test)]
    pub(super) fn retained(&self) -> usize {
        self.known.len() + self.effects.len()
    }

    fn close(&mut self, op: OpId) {
        if let Some(old) = self.completed.push(op) {
            self.known.remove(&old);
            self.completed.forget(old);
        }
    }
}

impl Invocation {
    /// Reconstructs an evicted invocation from its late completion.
    fn forgotten(op: &Op, here: Place) -> Self {
        let (worker, f, lock, resource) = (op.worker, op.f, op.lock, op.resource);
        Invocation { worker, f, lock, resource, place: here, version: None, completed: None }
    }

    fn check_worker_and_kind(&self, op: OpId, worker: WorkerId, f: F) -> Result<(), Found> {
        let conflict = if worker != self.worker {
            Conflict::OtherWorker { op, asked: self.worker, here: worker }
        } else if f != self.f {
            Conflict::OtherFunction { op, asked: self.f, here: f }
        } else {
            return Ok(());
        };
        Err((conflict, Some(self.place)))
    }

    fn check_target(&self, op: &Op) -> Result<(), Found> {
        if let (Some(asked), Some(here)) = (self.lock, op.lock)
            && asked != here
        {
            return Err((Conflict::OtherLock { op: op.op, asked, here }, Some(self.place)));
        }
        op.resource.map_or(Ok(()), |resource| self.check_resource(op.op, resource))
    }

    fn check_resource(&self, op: OpId, here: ResourceId) -> Result<(), Found> {
        match self.resource {
            Some(asked) if asked != here => {
                Err((Conflict::OtherResource { op, asked, here }, Some(self.place)))
            }
            _ => Ok(()),
        }
    }
}
