//! What the user of a lock library does with it: takes the lock, renews it, looks whether it still holds it,
//! gives it back or gives it up.
//!
//! How careful it is, is a parameter ([`CheckDepth`], renewal, [`Slip`]); the code is the same for every lock.

mod background;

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

use crate::base::rpc::NoReply;
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Slip};
use crate::harness::config::RunConfig;
use crate::recording::recorder::Scribe;

/// A worker's use of one lock.
#[derive(Debug)]
pub struct Session<L> {
    node: Node,
    scribe: Scribe,
    /// Which lock it is.
    id: LockId,
    lock: L,
    lease: Duration,
    renew_every: Option<Duration>,
    check: CheckDepth,
    slip: Option<Slip>,
    /// Whether a renewal has failed, of whatever grant.
    has_failed_to_renew: Cell<bool>,
}

/// A lock that the worker believes to hold.
#[derive(Debug)]
pub struct Held<L: Lock> {
    session: Rc<Session<L>>,
    hold: Hold,
    grant: Grant<L::Way>,
    /// How often the worker has begun anew under it.
    serial: Cell<u64>,
    /// On the worker's monotonic clock. It only moves forward.
    deadline_ns: Cell<u64>,
    /// The same on its wall clock, for [`Slip::WallClock`].
    wall_deadline_ns: Cell<i64>,
    /// The watchdog was told that the lock is somebody else's; the worker may not have looked yet.
    not_owner: Cell<bool>,
    /// The deadline timer went off.
    alarm: Cell<bool>,
    /// The worker acts on the lock no longer.
    over: Cell<bool>,
    waker: RefCell<Option<Waker>>,
}

impl<L: Lock> Session<L> {
    /// A worker's use of `lock`, as careful as `config` says.
    pub fn new(node: &Node, scribe: &Scribe, id: LockId, lock: L, config: &RunConfig) -> Rc<Self> {
        Rc::new(Session {
            node: node.clone(),
            scribe: scribe.clone(),
            id,
            lease: lock.lease(config.lease),
            lock,
            renew_every: config.renew_every(),
            check: config.lock.check,
            slip: config.lock.slip,
            has_failed_to_renew: Cell::new(false),
        })
    }

    /// The same use of another lock.
    pub fn for_lock(&self, id: LockId) -> Rc<Self> {
        Rc::new(Session {
            node: self.node.clone(),
            scribe: self.scribe.clone(),
            id,
            lock: self.lock.for_lock(id),
            has_failed_to_renew: Cell::new(false),
            ..*self
        })
    }

    /// Waits until the lock is granted; renewals and the deadline timer run from then on.
    ///
    /// # Errors
    /// [`NotGranted`].
    pub async fn acquire(self: &Rc<Self>, job: JobId) -> Result<Rc<Held<L>>, NotGranted> {
        let (op, mut ask) = self.begin(job);
        let outcome = self.lock.acquire(&mut ask).await;
        Ok(self.holds(&op, &ask, self.end(&op, outcome)?))
    }

    /// Asks for the lock once. `None`: somebody else has it.
    ///
    /// # Errors
    /// [`NotGranted`].
    pub async fn try_acquire(self: &Rc<Self>, job: JobId) -> Result<Option<Rc<Held<L>>>, NotGranted> {
        let (op, mut ask) = self.begin(job);
        let outcome = self.lock.try_acquire(&mut ask).await;
        let grant = self.end(&op, outcome)?;
        if grant.is_none() {
            self.scribe.record_refused(&op, "somebody else has it");
        }
        Ok(grant.map(|grant| self.holds(&op, &ask, grant)))
    }

    fn begin(&self, job: JobId) -> (Op, Ask) {
        let hold = self.scribe.recorder().next_hold();
        let op = Op { job: Some(job), ttl_ns: self.ttl_ns(), ..self.operation(F::Acquire, hold) };
        self.scribe.record(Event::Invoke(op.clone()));
        self.node.enter_role("waiter");
        let ask = self.ask(&op, hold);
        (op, ask)
    }

    fn end<T>(&self, op: &Op, outcome: Result<T, NotGranted>) -> Result<T, NotGranted> {
        self.node.leave_role("waiter");
        outcome.inspect_err(|not_granted| match not_granted {
            NotGranted::NoReply(no_reply) => self.scribe.record_no_reply(op, *no_reply),
            NotGranted::Refused(why) => self.scribe.record_refused(op, why),
        })
    }

    fn holds(self: &Rc<Self>, op: &Op, ask: &Ask, grant: Grant<L::Way>) -> Rc<Held<L>> {
        let held = Rc::new(Held {
            session: self.clone(),
            hold: ask.hold,
            serial: Cell::new(0),
            deadline_ns: Cell::new(self.deadline_ns(grant.sent_ns)),
            wall_deadline_ns: Cell::new(self.wall_deadline_ns(grant.sent_ns)),
            grant,
            not_owner: Cell::new(false),
            alarm: Cell::new(false),
            over: Cell::new(false),
            waker: RefCell::new(None),
        });
        held.record_ok(op, held.grant.sent_ns);
        self.node.enter_role("holder");
        self.node.mark("grant");
        let is_renewed = !(self.slip == Some(Slip::ErrorEndsAllRenewals) && self.has_failed_to_renew.get());
        if let Some(every) = self.renew_every.filter(|_| is_renewed) {
            self.node.spawn(held.clone().watchdog(every));
        }
        let watches_deadline =
            self.lock.renew_deadline().is_none() && self.slip != Some(Slip::WaitsForRenewal);
        if self.check == CheckDepth::Timer && watches_deadline {
            self.node.spawn(held.clone().deadline_timer());
        }
        if let Some(monitor) = self.lock.monitor(ask) {
            self.node.spawn(held.clone().listen(monitor));
        }
        held
    }

    fn operation(&self, f: F, hold: Hold) -> Op {
        Op { lock: Some(self.id), hold: Some(hold), ..self.scribe.operation(f) }
    }

    fn ask(&self, op: &Op, hold: Hold) -> Ask {
        Ask::new(&self.scribe, op.op, hold, self.lease)
    }

    fn ttl_ns(&self) -> Option<u64> {
        Some(self.lease.as_nanos() as u64)
    }

    /// Until when a lease lasts that was asked for at `sent_ns`, on the same clock.
    fn deadline_ns(&self, sent_ns: u64) -> u64 {
        let lease = self.lease.saturating_sub(self.lock.margin(self.lease).unwrap_or_default());
        sent_ns.saturating_add(u64::try_from(lease.as_nanos()).unwrap_or(u64::MAX))
    }

    /// How long the lock is still valid, if its library tells that.
    fn validity_ns(&self, sent_ns: u64) -> Option<u64> {
        let left_ns = || self.deadline_ns(sent_ns).saturating_sub(self.node.monotonic_ns());
        // A lease of no time is none: this one is over.
        self.lock.margin(self.lease).map(|_| left_ns().max(1))
    }

    /// Until when such a lease lasts, on the wall clock as it stands now.
    fn wall_deadline_ns(&self, sent_ns: u64) -> i64 {
        let left_ns = self.deadline_ns(sent_ns) as i64 - self.node.monotonic_ns() as i64;
        self.node.wall_ns() + left_ns
    }
}

impl<L: Lock> Held<L> {
    /// The name of the grant.
    pub fn hold(&self) -> Hold {
        self.hold
    }

    /// The fencing token of the grant; absent if the service mints none.
    pub fn token(&self) -> Option<u64> {
        self.grant.token
    }

    /// What orders the requests that are sent with one token.
    pub fn serial(&self) -> u64 {
        self.serial.get()
    }

    /// What the worker sends from now on takes the place of what it has sent before.
    pub fn begin_anew(&self) {
        self.serial.set(self.serial.get() + 1);
    }

    /// How the worker reaches the resource.
    pub fn way(&self) -> &L::Way {
        &self.grant.way
    }

    /// Whether the worker acts on the lock no longer.
    pub fn is_over(&self) -> bool {
        self.over.get()
    }

    /// Looks whether the lock is still held, as far as this depth of check looks at all. If not, the worker
    /// must stop; that is recorded here.
    pub async fn check(&self) -> bool {
        match self.session.check {
            CheckDepth::None => return true,
            CheckDepth::Timer => return !self.stopped_by_timer(),
            CheckDepth::BeforeWrite => {}
        }
        if self.left_ns() <= 0 && !self.not_owner.get() && self.session.lock.has_grace() {
            self.renew().await;
        }
        let is_in_time = self.session.slip == Some(Slip::OnlyListens) || self.left_ns() > 0;
        if self.session.lock.is_lost() {
            self.not_owner.set(true);
        }
        let passed = is_in_time && !self.not_owner.get();
        self.record_check(passed);
        if self.session.slip == Some(Slip::FinishesFirst) {
            return true;
        }
        if !passed {
            self.give_up();
        }
        passed
    }

    /// How much of the lease is left, by the clock that the worker looks at.
    fn left_ns(&self) -> i64 {
        let node = &self.session.node;
        match self.session.slip {
            Some(Slip::WallClock) => self.wall_deadline_ns.get() - node.wall_ns(),
            _ => self.deadline_ns.get() as i64 - node.monotonic_ns() as i64,
        }
    }

    /// Does something while the lock is held. With a deadline timer it is broken off when that goes off:
    /// nothing comes out then, and the worker must stop.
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

    /// Gives the lock back, and tells whether it was still the worker's. Belief ends here, whatever the service will answer.
    ///
    /// # Errors
    /// [`NoReply`]: nobody knows.
    pub async fn release(&self) -> Result<bool, NoReply> {
        let op = self.session.operation(F::Release, self.hold);
        self.session.scribe.record(Event::Invoke(op.clone()));
        // Still in the role: a fault at this event that is aimed at the holder means this one.
        self.session.node.mark("release");
        self.leave();
        let outcome = self.session.lock.release(&self.session.ask(&op, self.hold)).await;
        let scribe = &self.session.scribe;
        match outcome {
            Ok(true) => scribe.record(Event::Ok(scribe.completion(&op))),
            Ok(false) => scribe.record_refused(&op, "not the owner"),
            Err(no_reply) => scribe.record_unknown(&op, no_reply),
        }
        outcome
    }

    /// Stops acting on the lock without giving it back: it will run out.
    pub fn cease(&self, reason: CeaseReason) {
        if !self.over.get() {
            let (worker, hold) = (self.session.scribe.worker(), self.hold);
            self.session.scribe.record(Event::Cease(Cease { worker, lock: self.session.id, hold, reason }));
            self.leave();
            self.session.lock.abandon();
        }
    }

    /// The worker learns that the lock is lost, and stops.
    pub fn learn_loss(&self, reason: LossReason) {
        let (worker, hold) = (self.session.scribe.worker(), self.hold);
        self.session.scribe.record(Event::Lost(Lost { worker, lock: self.session.id, hold, reason }));
        self.cease(CeaseReason::Lost);
    }

    fn stopped_by_timer(&self) -> bool {
        let stopped = self.session.check == CheckDepth::Timer && (self.alarm.get() || self.not_owner.get());
        if stopped && !self.over.get() {
            self.record_check(false);
            if self.session.slip == Some(Slip::FinishesFirst) {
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
            self.cease(CeaseReason::DeadlinePassed);
        }
    }

    fn leave(&self) {
        self.over.set(true);
        self.session.node.leave_role("holder");
    }

    fn record_check(&self, passed: bool) {
        let scribe = &self.session.scribe;
        let deadline_ns = Some(match self.session.slip {
            Some(Slip::WallClock) => scribe.now_ns().saturating_add_signed(self.left_ns()),
            _ => scribe.true_ns_of(self.deadline_ns.get()),
        });
        let (worker, lock, hold) = (scribe.worker(), self.session.id, self.hold);
        scribe.record(Event::Check(Check { worker, lock, hold, passed, deadline_ns }));
    }

    /// Records that an acquire or renewal, sent when the worker's clock showed `sent_ns`, succeeded.
    fn record_ok(&self, op: &Op, sent_ns: u64) {
        let first_try = op.f == F::Renew;
        self.session.scribe.record(Event::Ok(Op {
            hold: Some(self.hold),
            token: self.token().filter(|_| op.f == F::Acquire),
            ttl_ns: self.session.validity_ns(sent_ns).or(op.ttl_ns),
            attempt: (op.f == F::Acquire).then_some(self.grant.attempts),
            sent_ns: (!first_try).then(|| self.session.scribe.true_ns_of(sent_ns)),
            deadline_ns: Some(self.session.scribe.true_ns_of(self.session.deadline_ns(sent_ns))),
            decided_by: Some(self.grant.decided_by),
            ..self.session.scribe.completion(op)
        }));
    }
}
