//! A holder's background tasks: renewal, loss monitoring and the deadline timer.

use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, Event, F, Op};

use super::Held;
use crate::base::policy::FailedRenewal;
use crate::base::rpc::NoReply;
use crate::client::lock::{ClientMisuse, Lock, Renewed};

impl<L: Lock> Held<L> {
    /// Renews the lease periodically until the worker is done with the lock or loses it.
    pub(super) async fn watchdog(self: Rc<Self>, every: Duration) {
        let age = Duration::from_nanos(self.session.node.monotonic_ns().saturating_sub(self.grant.sent_ns));
        let first = if self.session.lock.continues_renewals() { every.saturating_sub(age) } else { every };
        for delay in std::iter::once(first).chain(std::iter::repeat(every)) {
            match self.session.lock.renewal_due() {
                // The library may already serve the next grant.
                Some(_) if self.ended.get() => return,
                Some(due) => due.await,
                None => self.session.node.sleep(delay).await,
            }
            let has_lapsed = self.session.failed_renewal == FailedRenewal::Stops
                && self.wall_deadline_ns.get() < self.session.node.wall_ns();
            if self.ended.get() && self.session.renews_until_released {
                // Few libraries do this, and its state would enlarge the future of every watchdog.
                return Box::pin(self.renew_unused_while(|| self.is_release_unconfirmed.get())).await;
            }
            if self.ended.get() || has_lapsed {
                return;
            }
            self.is_renewing.set(true);
            let should_continue = match self.session.renew_deadline {
                Some(deadline) => self.renew_within(deadline, every).await,
                None => self.renew().await,
            };
            self.is_renewing.set(false);
            self.renewal_done.notify_all();
            if !should_continue {
                return;
            }
        }
    }

    /// Renews the grant after the application has left it, until the lock is lost or `is_due` returns `false`.
    pub(crate) async fn renew_unused_while(&self, is_due: impl Fn() -> bool) {
        let session = &self.session;
        let Some(every) = session.renew_every.filter(|_| is_due()) else { return };
        let context = self.unrecorded(F::Renew);
        while is_due() && session.lock.renew(&context).await != Ok(Renewed::NotOwner) {
            session.node.sleep(every).await;
        }
    }

    /// Retries a renewal for up to `deadline`. On timeout, signals the worker to stop and returns `false`.
    async fn renew_within(&self, deadline: Duration, every: Duration) -> bool {
        let node = &self.session.node;
        let renewed = async {
            let before_ns = self.deadline_ns.get();
            while self.renew().await && self.deadline_ns.get() == before_ns {
                node.sleep(every).await;
                if self.ended.get() {
                    return;
                }
            }
        };
        let is_in_time = node.timeout(deadline, renewed).await.is_ok();
        if !is_in_time {
            if self.session.releases_before_stopping && !self.ended.get() {
                _ = node.timeout(deadline, self.session.lock.release(&self.unrecorded(F::Release))).await;
            }
            self.fire_timer();
        }
        is_in_time
    }

    /// Renews the lease once. Returns `true` if renewals should continue.
    pub(super) async fn renew(&self) -> bool {
        let session = &self.session;
        let op = Op { ttl_ns: session.ttl_ns(), ..session.operation(F::Renew, self.hold) };
        session.recorder.record(Event::Invoke(op.clone()));
        let invoked_ns = session.node.monotonic_ns();
        match session.lock.renew(&session.context(&op, self.hold)).await {
            // A library cannot conclude anything from a response that took longer than the lease.
            Ok(Renewed::Extended { sent_ns })
                if self.grant.decided_by == Decider::Client
                    && session.deadline_ns(sent_ns) <= session.node.monotonic_ns() =>
            {
                session.recorder.record_unknown(&op, NoReply::TimedOut);
            }
            Ok(Renewed::Extended { sent_ns }) => {
                self.extend_deadline(sent_ns);
                self.record_ok(&op, sent_ns, sent_ns <= invoked_ns);
            }
            Ok(Renewed::NotOwner) => {
                session.recorder.record_refused(&op, "not the owner");
                // An application that relies on the monitor never sees the result of a renewal.
                if session.misuse != Some(ClientMisuse::OnlyListens) || !self.is_monitored.get() {
                    self.mark_lost();
                }
                return false;
            }
            Err(no_reply) => {
                // Even for `NotSent`: in a history, a failed renewal means that the holder learnt of its loss.
                session.recorder.record_unknown(&op, no_reply);
                session.has_failed_to_renew.set(true);
                if session.failed_renewal == FailedRenewal::Stops
                    || matches!(
                        session.misuse,
                        Some(ClientMisuse::ErrorEndsRenewal | ClientMisuse::ErrorEndsAllRenewals)
                    )
                {
                    return false;
                }
            }
        }
        if session.misuse == Some(ClientMisuse::WaitsForRenewal) && self.remaining_ns() <= 0 {
            self.fire_timer();
        }
        true
    }

    /// Waits for the library's loss notification.
    pub(super) async fn listen(self: Rc<Self>, monitor: impl Future<Output = ()>) {
        self.is_monitored.set(true);
        monitor.await;
        if !self.ended.get() {
            self.mark_lost();
        }
    }

    fn mark_lost(&self) {
        self.not_owner.set(true);
        self.wake_guard();
    }

    fn extend_deadline(&self, sent_ns: u64) {
        let deadline_ns = self.session.deadline_ns(sent_ns);
        assert!(deadline_ns >= self.deadline_ns.get(), "a renewal must not shorten the lease");
        self.deadline_ns.set(deadline_ns);
        self.wall_deadline_ns.set(self.session.wall_deadline_ns(sent_ns));
    }

    /// Fires at the deadline, following any extensions.
    pub(super) async fn deadline_timer(self: Rc<Self>) {
        while !self.ended.get() && self.session.misuse != Some(ClientMisuse::OnlyListens) {
            let left = self.deadline_ns.get().saturating_sub(self.session.node.monotonic_ns());
            if left == 0 {
                return self.fire_timer();
            }
            self.session.node.sleep(Duration::from_nanos(left)).await;
        }
    }

    fn fire_timer(&self) {
        self.timer_fired.set(true);
        self.wake_guard();
    }

    fn wake_guard(&self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}
