//! The application side of a lock: acquiring, renewing, checking, and releasing or abandoning it.
//!
//! All locks share this code. [`CheckDepth`], the renewal interval and [`ClientMisuse`] determine how careful it is.

mod background;
mod mistakes;

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use fencepost_checker::history::{
    Cease, CeaseReason, Check, CheckDepth, Event, F, Hold, JobId, LockId, LossReason, Lost, Op,
};
use fencepost_sim::Node;

use crate::base::policy::FailedRenewal;
use crate::base::rpc::NoReply;
use crate::base::signal::Signal;
use crate::client::lock::{ClientMisuse, Grant, Lock, NotGranted, RequestContext};
use crate::harness::config::RunConfig;
use crate::recording::recorder::WorkerRecorder;

/// A worker's handle to one lock.
#[derive(Debug)]
pub(crate) struct Session<L> {
    node: Node,
    recorder: WorkerRecorder,
    id: LockId,
    lock: L,
    lease: Duration,
    renew_every: Option<Duration>,
    renew_deadline: Option<Duration>,
    failed_renewal: FailedRenewal,
    renews_until_released: bool,
    releases_before_stopping: bool,
    check: CheckDepth,
    misuse: Option<ClientMisuse>,
    discards_tokens: bool,
    /// Whether a renewal of any grant has failed.
    has_failed_to_renew: Cell<bool>,
}

/// A lock that the worker believes it holds.
#[derive(Debug)]
pub(crate) struct Held<L: Lock> {
    session: Rc<Session<L>>,
    hold: Hold,
    grant: Grant<L::Access>,
    /// The number of times that the worker has recomputed its write under this grant.
    serial: Cell<u64>,
    /// The lease deadline on the worker's monotonic clock. It never decreases.
    deadline_ns: Cell<u64>,
    /// The lease deadline on the worker's wall clock, for [`ClientMisuse::WallClock`].
    wall_deadline_ns: Cell<i64>,
    /// Whether the library returned the grant. An application can also ignore a refusal.
    is_granted: Cell<bool>,
    /// Whether a renewal or the library has reported the lock lost. The worker may not have checked yet.
    not_owner: Cell<bool>,
    /// Whether the library watches for the loss of the lock.
    is_monitored: Cell<bool>,
    /// Whether the watchdog has a renewal in flight.
    is_renewing: Cell<bool>,
    renewal_done: Signal,
    /// Whether the deadline timer has fired.
    timer_fired: Cell<bool>,
    /// Whether the worker has stopped acting on the lock.
    ended: Cell<bool>,
    /// Whether the worker has requested a release that the service has not confirmed.
    is_release_unconfirmed: Cell<bool>,
    waker: RefCell<Option<Waker>>,
}

impl<L: Lock> Session<L> {
    /// Creates a session with the check and renewal policies of `config`.
    pub fn new(node: &Node, recorder: &WorkerRecorder, id: LockId, lock: L, config: &RunConfig) -> Rc<Self> {
        Rc::new(Session {
            node: node.clone(),
            recorder: recorder.clone(),
            id,
            lease: lock.lease(config.lease),
            renew_deadline: config.chosen_renew_deadline().or(lock.renew_deadline()),
            lock,
            renew_every: config.renew_every(),
            failed_renewal: config.request_policy().failed_renewal,
            renews_until_released: config.request_policy().renews_until_released,
            releases_before_stopping: config.releases_on_sigterm()
                && config.profile().releases_before_stopping,
            check: config.check(),
            misuse: config.misuse(),
            discards_tokens: config.discards_tokens(),
            has_failed_to_renew: Cell::new(false),
        })
    }

    /// Creates a session with the same policies for another lock.
    pub fn for_lock(&self, id: LockId) -> Rc<Self> {
        Rc::new(Session {
            node: self.node.clone(),
            recorder: self.recorder.clone(),
            id,
            lock: self.lock.for_lock(id),
            has_failed_to_renew: Cell::new(false),
            ..*self
        })
    }

    /// Waits until the lock is granted, then starts renewals and the deadline timer if configured.
    ///
    /// # Errors
    /// Fails if the service rejects the request or the retry budget is exhausted.
    pub async fn acquire(self: &Rc<Self>, job: JobId) -> Result<Rc<Held<L>>, NotGranted> {
        let (op, mut context) = self.begin_acquire(job);
        let outcome = self.lock.acquire(&mut context).await;
        Ok(self.start_holding(&op, &context, self.end_acquire(&op, outcome)?))
    }

    /// Tries to acquire the lock once. Returns `None` if another client holds it.
    ///
    /// # Errors
    /// Fails if the service rejects the request or does not respond.
    pub async fn try_acquire(self: &Rc<Self>, job: JobId) -> Result<Option<Rc<Held<L>>>, NotGranted> {
        let (op, mut context) = self.begin_acquire(job);
        let outcome = self.lock.try_acquire(&mut context).await;
        let grant = self.end_acquire(&op, outcome)?;
        if grant.is_none() {
            self.recorder.record_refused(&op, "somebody else has it");
        }
        Ok(grant.map(|grant| self.start_holding(&op, &context, grant)))
    }

    fn begin_acquire(&self, job: JobId) -> (Op, RequestContext) {
        let hold = self.recorder.recorder().next_hold();
        let op = Op { job: Some(job), ttl_ns: self.ttl_ns(), ..self.operation(F::Acquire, hold) };
        self.recorder.record(Event::Invoke(op.clone()));
        self.node.enter_role("waiter");
        let context = self.context(&op, hold);
        (op, context)
    }

    fn end_acquire<T>(&self, op: &Op, outcome: Result<T, NotGranted>) -> Result<T, NotGranted> {
        self.node.leave_role("waiter");
        outcome.inspect_err(|not_granted| match not_granted {
            NotGranted::NoReply(no_reply) => self.recorder.record_no_reply(op, *no_reply),
            NotGranted::Rejected(reason) => self.recorder.record_refused(op, reason),
        })
    }

    fn start_holding(
        self: &Rc<Self>,
        op: &Op,
        context: &RequestContext,
        grant: Grant<L::Access>,
    ) -> Rc<Held<L>> {
        let held = self.believe(op, context, grant);
        let is_renewed =
            !(self.misuse == Some(ClientMisuse::ErrorEndsAllRenewals) && self.has_failed_to_renew.get());
        if let Some(every) = self.renew_every.filter(|_| is_renewed) {
            self.node.spawn(held.clone().watchdog(every));
        }
        let watches_deadline =
            self.lock.renew_deadline().is_none() && self.misuse != Some(ClientMisuse::WaitsForRenewal);
        if self.check == CheckDepth::Timer && watches_deadline {
            self.node.spawn(held.clone().deadline_timer());
        }
        if let Some(monitor) = self.lock.monitor(context) {
            self.node.spawn(held.clone().listen(monitor));
        }
        held
    }

    /// Records the success of an acquire, from which the worker acts as the holder.
    fn believe(self: &Rc<Self>, op: &Op, context: &RequestContext, grant: Grant<L::Access>) -> Rc<Held<L>> {
        let held = Rc::new(Held {
            session: self.clone(),
            hold: context.hold,
            serial: Cell::new(0),
            deadline_ns: Cell::new(self.deadline_ns(grant.sent_ns)),
            wall_deadline_ns: Cell::new(self.wall_deadline_ns(grant.sent_ns)),
            grant,
            is_granted: Cell::new(true),
            not_owner: Cell::new(false),
            is_monitored: Cell::new(false),
            is_renewing: Cell::new(false),
            renewal_done: Signal::default(),
            timer_fired: Cell::new(false),
            ended: Cell::new(false),
            is_release_unconfirmed: Cell::new(false),
            waker: RefCell::new(None),
        });
        held.record_ok(op, held.grant.sent_ns, false);
        self.node.enter_role("holder");
        self.node.mark("grant");
        held
    }

    fn operation(&self, f: F, hold: Hold) -> Op {
        Op { lock: Some(self.id), hold: Some(hold), ..self.recorder.operation(f) }
    }

    fn context(&self, op: &Op, hold: Hold) -> RequestContext {
        RequestContext::new(&self.recorder, op.op, hold, self.lease)
    }

    fn ttl_ns(&self) -> Option<u64> {
        Some(self.lease.as_nanos() as u64)
    }

    /// Returns the monotonic deadline of a lease requested at `sent_ns`.
    fn deadline_ns(&self, sent_ns: u64) -> u64 {
        let lease = self.lease.saturating_sub(self.lock.margin(self.lease).unwrap_or_default());
        sent_ns.saturating_add(u64::try_from(lease.as_nanos()).unwrap_or(u64::MAX))
    }

    /// Returns the remaining validity time, or `None` if the library does not report one.
    fn validity_ns(&self, sent_ns: u64) -> Option<u64> {
        let remaining_ns = || self.deadline_ns(sent_ns).saturating_sub(self.node.monotonic_ns());
        // A history cannot contain a lease of zero duration, so 1 ns stands for an expired one.
        self.lock.margin(self.lease).map(|_| remaining_ns().max(1))
    }

    /// Returns the deadline of a lease requested at `sent_ns`, converted to the current wall clock.
    fn wall_deadline_ns(&self, sent_ns: u64) -> i64 {
        let remaining_ns = self.deadline_ns(sent_ns) as i64 - self.node.monotonic_ns() as i64;
        self.node.wall_ns() + remaining_ns
    }
}

impl<L: Lock> Held<L> {
    /// Returns the ID of the grant.
    pub fn hold(&self) -> Hold {
        self.hold
    }

    /// Returns the fencing token, or `None` if the service issues none or the client does not use it.
    pub fn token(&self) -> Option<u64> {
        self.grant.token.filter(|_| !self.session.discards_tokens)
    }

    /// Returns the sequence number that orders requests with the same token.
    pub fn serial(&self) -> u64 {
        self.serial.get()
    }

    /// Increments the sequence number, so that later requests supersede earlier ones.
    pub fn next_serial(&self) {
        self.serial.set(self.serial.get() + 1);
    }

    /// Returns the holder's access to the resource.
    pub fn access(&self) -> &L::Access {
        &self.grant.access
    }

    /// Returns `true` if the worker has stopped acting on the lock.
    pub fn is_over(&self) -> bool {
        self.ended.get()
    }

    /// Performs and records the lease check that the [`CheckDepth`] calls for. Returns `false` if the worker
    /// must stop.
    pub async fn check(&self) -> bool {
        match self.session.check {
            _ if !self.is_granted() => return true,
            CheckDepth::None => return true,
            CheckDepth::Timer => return !self.stopped_by_timer(),
            CheckDepth::BeforeWrite => {}
        }
        if self.remaining_ns() <= 0 && !self.not_owner.get() && self.session.lock.has_grace() {
            self.renew().await;
        }
        let is_in_time = self.session.misuse == Some(ClientMisuse::OnlyListens) || self.remaining_ns() > 0;
        if self.session.lock.is_lost() {
            self.not_owner.set(true);
        }
        let passed = is_in_time && !self.not_owner.get();
        self.record_check(passed);
        if self.session.misuse == Some(ClientMisuse::FinishesFirst) {
            return true;
        }
        if !passed {
            self.give_up();
        }
        passed
    }

    /// Checks the lease between two jobs of one grant. Returns `false` if the worker has stopped acting on it.
    pub(crate) async fn may_continue(&self) -> bool {
        let finishes_first = self.session.misuse == Some(ClientMisuse::FinishesFirst);
        if !self.is_over()
            && self.check().await
            && finishes_first
            && (self.timer_fired.get() || self.not_owner.get())
        {
            self.give_up();
        }
        !self.is_over()
    }

    /// Returns the remaining lease on the clock that the worker uses.
    fn remaining_ns(&self) -> i64 {
        let node = &self.session.node;
        match self.session.misuse {
            Some(ClientMisuse::WallClock) => self.wall_deadline_ns.get() - node.wall_ns(),
            _ => self.deadline_ns.get() as i64 - node.monotonic_ns() as i64,
        }
    }

    /// Runs `future` under the lock. With [`CheckDepth::Timer`], cancels it and returns `None` if the
    /// deadline passes or the lock is lost. The worker must then stop.
    pub async fn guard<F: Future>(&self, future: F) -> Option<F::Output> {
        let mut future = pin!(future);
        poll_fn(|cx| {
            if self.stopped_by_timer() {
                return Poll::Ready(None);
            }
            if self.session.check == CheckDepth::Timer {
                *self.waker.borrow_mut() = Some(cx.waker().clone());
            }
            future.as_mut().poll(cx).map(Some)
        })
        .await
    }

    /// Releases the lock. Returns `true` if the worker still owned it. Belief ends at the invocation,
    /// regardless of the response.
    ///
    /// # Errors
    /// Fails if the client cannot determine whether the lock was released.
    pub async fn release(&self) -> Result<bool, NoReply> {
        self.release_after(Duration::ZERO, false).await
    }

    /// Ends the belief now, but keeps the lock for `delay`. A lock that `expires` meanwhile is left alone.
    pub(crate) async fn release_after(&self, delay: Duration, expires: bool) -> Result<bool, NoReply> {
        let mut op = self.session.operation(F::Release, self.hold);
        self.session.recorder.record(Event::Invoke(op.clone()));
        if !delay.is_zero() {
            self.session.node.sleep(delay).await;
            op.sent_ns = Some(self.session.recorder.now_ns());
        }
        if expires && self.remaining_ns() <= 0 {
            self.leave();
            self.session.lock.abandon();
            self.session.recorder.record_refused(&op, "the lease has expired");
            return Ok(false);
        }
        // Mark the event before leaving the role, so that a fault that targets the holder selects this node.
        self.session.node.mark("release");
        self.leave();
        if self.session.failed_renewal == FailedRenewal::Stops && self.is_renewing.get() {
            self.renewal_done.next().await;
        }
        self.is_release_unconfirmed.set(true);
        let outcome = self.session.lock.release(&self.session.context(&op, self.hold)).await;
        self.is_release_unconfirmed.set(outcome != Ok(true));
        let recorder = &self.session.recorder;
        match outcome {
            Ok(true) => recorder.record(Event::Ok(recorder.completion(&op))),
            Ok(false) => recorder.record_refused(&op, "not the owner"),
            // Even `NotSent` is indeterminate: it can be the outcome of only the last of several requests.
            Err(no_reply) => recorder.record_unknown(&op, no_reply),
        }
        outcome
    }

    /// Stops acting on the lock and leaves it to expire.
    pub fn abandon(&self, reason: CeaseReason) {
        if !self.ended.get() {
            let (worker, hold) = (self.session.recorder.worker(), self.hold);
            self.session.recorder.record(Event::Cease(Cease { worker, lock: self.session.id, hold, reason }));
            self.leave();
            match reason {
                CeaseReason::Lost | CeaseReason::DeadlinePassed => self.session.lock.step_down(),
                _ => self.session.lock.abandon(),
            }
        }
    }

    /// Records that the worker has learnt of the loss of the lock, and stops acting on it.
    pub fn learn_loss(&self, reason: LossReason) {
        let (worker, hold) = (self.session.recorder.worker(), self.hold);
        self.session.recorder.record(Event::Lost(Lost { worker, lock: self.session.id, hold, reason }));
        self.abandon(CeaseReason::Lost);
    }

    /// Returns the context of requests that the library sends after or despite the application's belief. The history has
    /// only their effects.
    fn unrecorded(&self, f: F) -> RequestContext {
        self.session.context(&self.session.operation(f, self.hold), self.hold)
    }

    fn stopped_by_timer(&self) -> bool {
        let stopped =
            self.session.check == CheckDepth::Timer && (self.timer_fired.get() || self.not_owner.get());
        if stopped && !self.ended.get() {
            self.record_check(false);
            if self.session.misuse == Some(ClientMisuse::FinishesFirst) {
                return false;
            }
            self.give_up();
        }
        stopped
    }

    fn give_up(&self) {
        if self.not_owner.get() {
            self.learn_loss(LossReason::NotOwner);
        } else {
            self.abandon(CeaseReason::DeadlinePassed);
        }
    }

    fn leave(&self) {
        self.ended.set(true);
        self.session.node.leave_role("holder");
    }

    fn record_check(&self, passed: bool) {
        let recorder = &self.session.recorder;
        let deadline_ns = Some(match self.session.misuse {
            Some(ClientMisuse::WallClock) => recorder.now_ns().saturating_add_signed(self.remaining_ns()),
            _ => recorder.true_ns_of(self.deadline_ns.get()),
        });
        let (worker, lock, hold) = (recorder.worker(), self.session.id, self.hold);
        recorder.record(Event::Check(Check { worker, lock, hold, passed, deadline_ns }));
    }

    /// Records the success of an acquire or renewal that was sent at monotonic time `sent_ns`. The history omits that
    /// time if it is that of the invocation.
    fn record_ok(&self, op: &Op, sent_ns: u64, was_sent_at_once: bool) {
        self.session.recorder.record(Event::Ok(Op {
            hold: Some(self.hold),
            token: self.token().filter(|_| op.f == F::Acquire),
            ttl_ns: self.session.validity_ns(sent_ns).or(op.ttl_ns),
            attempt: (op.f == F::Acquire).then_some(self.grant.attempts),
            sent_ns: (!was_sent_at_once).then(|| self.session.recorder.true_ns_of(sent_ns)),
            deadline_ns: Some(self.session.recorder.true_ns_of(self.session.deadline_ns(sent_ns))),
            decided_by: Some(self.grant.decided_by),
            ..self.session.recorder.completion(op)
        }));
    }
}
