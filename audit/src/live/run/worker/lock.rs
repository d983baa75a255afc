//! A worker's requests to its adapter. Belief lasts from the response to `acquire` until `release` is sent.

use std::time::Instant;

use fencepost_checker::history::{
    Cease, CeaseReason, Check, CheckDepth, Event, F, Hold, JobId, LockId, Op, OpId,
};
use fencepost_servers::process;
use fencepost_servers::server::Kind;

use super::{Held, Worker};
use crate::adapter::{Adapter, Grant, RequestOutcome};
use crate::live::plan::STREAM;
use crate::live::run::Step;

pub(super) const LOCK: LockId = LockId(0);

impl Worker<'_> {
    /// Waits for the lock. Returns `None` if the service has not responded for `give_up_after`.
    pub(super) fn acquire(&mut self, job: JobId) -> Step<Option<Held>> {
        let config = self.run.config;
        let hold = Hold(self.state()?.next_id());
        let op = Op {
            job: Some(job),
            ttl_ns: Some(config.lease.as_nanos() as u64),
            ..self.lock_op(F::Acquire, hold)?
        };
        self.enter(Some("waiter"), Event::Invoke(op.clone()))?;
        let mut failing_since = None;
        loop {
            let requested = Instant::now();
            match self.operate("acquire", |adapter| adapter.acquire(self.run.testbed.acquire_wait()))? {
                RequestOutcome::Ok(grant) => {
                    self.accept(op, &grant, requested)?;
                    return Ok(Some(Held { hold, token: grant.token, job }));
                }
                // A refusal is a response, so it restarts the time for giving up.
                RequestOutcome::Fail(_) => failing_since = None,
                RequestOutcome::Info(error) => {
                    if failing_since.get_or_insert_with(Instant::now).elapsed() >= config.give_up_after {
                        return self.enter(None, Event::Info(Op { error: Some(error), ..op })).map(|()| None);
                    }
                }
            }
            self.back_off()?;
        }
    }

    /// Records a grant, and passes the triggers that follow it. A lease that the adapter reports replaces the
    /// requested one.
    fn accept(&self, op: Op, grant: &Grant, requested: Instant) -> Step {
        let sent_ns = Some(self.state()?.time_ns(self.lease_start(requested)));
        let ttl_ns =
            grant.lease.filter(|lease| !lease.is_zero()).map(|lease| lease.as_nanos() as u64).or(op.ttl_ns);
        self.enter(Some("holder"), Event::Ok(Op { token: grant.token, sent_ns, ttl_ns, ..op }))?;
        self.pass("grant")?;
        self.pass(STREAM)
    }

    /// Estimates when the lease of a grant began, which a blocking acquire hides. The estimate errs on the early side,
    /// because a late one would blame the service for a regular expiry.
    fn lease_start(&self, requested: Instant) -> Instant {
        let (testbed, subject) = (self.run.testbed, &self.run.testbed.plan.subject);
        // An etcd lease runs while the client queues, and that of an unknown service may.
        let Some(cluster) = testbed.cluster.filter(|_| subject.server != Some(Kind::Etcd)) else {
            return requested;
        };
        let last_sent = cluster.last_sent(testbed.pool.offset + self.client).filter(|_| subject.uses_redis());
        let waited = last_sent.unwrap_or_else(Instant::now).saturating_duration_since(requested);
        // An acquire can take several requests, as with Redlock, and the lease begins with the first.
        requested + waited.saturating_sub(self.run.config.lease / 4)
    }

    /// Asks the library whether it still holds the lock, if it can tell.
    pub(super) fn check(&self, held: Held) -> Step<bool> {
        if self.run.config.lock.check == CheckDepth::None {
            return Ok(true);
        }
        let passed = matches!(self.operate("check", Adapter::check)?, RequestOutcome::Ok(()));
        self.record(Event::Check(Check {
            worker: self.id(),
            lock: LOCK,
            hold: held.hold,
            passed,
            deadline_ns: None,
        }))?;
        Ok(passed)
    }

    pub(super) fn release(&self, held: Held) -> Step {
        let op = self.lock_op(F::Release, held.hold)?;
        self.enter(None, Event::Invoke(op.clone()))?;
        self.pass("release")?;
        match self.operate("release", Adapter::release)? {
            RequestOutcome::Ok(()) => self.record(Event::Ok(op)).and_then(|()| self.pass(STREAM)),
            RequestOutcome::Fail(error) => self.record(Event::Fail(Op { error: Some(error), ..op })),
            RequestOutcome::Info(error) => self.record(Event::Info(Op { error: Some(error), ..op })),
        }
    }

    /// Leaves the lock to expire, because a write may still arrive. Only a new process stops every library's renewals.
    pub(super) fn abandon(&self, held: Held) -> Step {
        let reason = CeaseReason::UnknownOutcome;
        self.enter(None, Event::Cease(Cease { worker: self.id(), lock: LOCK, hold: held.hold, reason }))?;
        self.run.testbed.pool.discard(self.client);
        let connected = self.run.testbed.connect(self.client);
        let mut state = self.state()?;
        let (adapter, _) = connected?;
        state.clients[self.client].adapter = adapter;
        Ok(())
    }

    /// Sends a request for a lock operation, and counts its error.
    fn operate<T>(
        &self,
        op: &'static str,
        request: impl FnOnce(&Adapter) -> process::Result<RequestOutcome<T>>,
    ) -> Step<RequestOutcome<T>> {
        let outcome = self.call(request)?;
        self.state()?.errors.count(op, &outcome, &self.run.testbed.lock);
        Ok(outcome)
    }

    /// Sends a request. An adapter that a fault or the end of the run killed has not failed.
    pub(super) fn call<T>(&self, request: impl FnOnce(&Adapter) -> process::Result<T>) -> Step<T> {
        let adapter = self.state()?.clients[self.client].adapter.clone();
        let response = request(&adapter);
        // This returns `Killed` or `Over` before the error that such a kill causes.
        drop(self.state()?);
        Ok(response?)
    }

    /// Records an event that changes the client's role.
    fn enter(&self, role: Option<&'static str>, event: Event) -> Step {
        let mut state = self.state()?;
        state.clients[self.client].role = role.map(|role| (role, Instant::now()));
        state.record(event);
        Ok(())
    }

    fn lock_op(&self, f: F, hold: Hold) -> Step<Op> {
        Ok(Op { lock: Some(LOCK), hold: Some(hold), ..Op::new(OpId(self.state()?.next_id()), self.id(), f) })
    }
}
