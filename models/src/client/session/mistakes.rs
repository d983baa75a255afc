//! The steps of an application that misuses a correct library.

use std::rc::Rc;

use fencepost_checker::history::{Decider, Event, F, JobId};

use super::{Held, Session};
use crate::client::lock::{Grant, Lock, NotGranted};

impl<L: Lock> Session<L> {
    /// Tries to acquire the lock once, and acts as the holder even if another client has it. The history records the
    /// application's belief, so the acquire succeeds there.
    pub(crate) async fn try_and_proceed(
        self: &Rc<Self>,
        job: JobId,
        access: L::Access,
    ) -> Result<Rc<Held<L>>, NotGranted> {
        let (op, mut context) = self.begin_acquire(job);
        let sent_ns = self.node.monotonic_ns();
        let outcome = self.lock.try_acquire(&mut context).await;
        Ok(match self.end_acquire(&op, outcome)? {
            Some(grant) => self.start_holding(&op, &context, grant),
            None => {
                let grant = Grant { token: None, sent_ns, attempts: 1, decided_by: Decider::Client, access };
                let held = self.believe(&op, &context, grant);
                held.is_granted.set(false);
                held
            }
        })
    }
}

impl<L: Lock> Held<L> {
    /// Returns `false` if the worker ignored a refusal, so that the library knows nothing of this hold.
    pub(crate) fn is_granted(&self) -> bool {
        self.is_granted.get()
    }

    /// Ends the belief with a release that does not reach the service.
    pub(crate) fn release_in_vain(&self, why: &'static str) {
        let op = self.session.operation(F::Release, self.hold);
        self.session.recorder.record(Event::Invoke(op.clone()));
        self.leave();
        self.session.recorder.record_refused(&op, why);
    }
}
