//! What runs beside the work: renewals, and the deadline timer.

use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Event, F, Op};

use super::Held;
use crate::client::lock::{Lock, Renewed, Slip};

impl<L: Lock> Held<L> {
    /// Renews the lease until the worker is done with the lock, or it is somebody else's.
    pub(super) async fn watchdog(self: Rc<Self>, every: Duration) {
        loop {
            self.session.node.sleep(every).await;
            let goes_on = !self.over.get()
                && match self.session.lock.renew_deadline() {
                    Some(deadline) => self.renew_within(deadline, every).await,
                    None => self.renew().await,
                };
            if !goes_on {
                return;
            }
        }
    }

    /// Tries to renew the lease until that succeeds, or `deadline` is over: then the worker must stop.
    async fn renew_within(&self, deadline: Duration, every: Duration) -> bool {
        let node = &self.session.node;
        let renewed = async {
            let before_ns = self.deadline_ns.get();
            while self.renew().await && self.deadline_ns.get() == before_ns {
                node.sleep(every).await;
                if self.over.get() {
                    return;
                }
            }
        };
        let is_in_time = node.timeout(deadline, renewed).await.is_ok();
        if !is_in_time {
            self.ring_alarm();
        }
        is_in_time
    }

    /// Renews the lease once. Tells whether it is worth while to do it again.
    pub(super) async fn renew(&self) -> bool {
        let session = &self.session;
        let op = Op { ttl_ns: session.ttl_ns(), ..session.operation(F::Renew, self.hold) };
        session.scribe.record(Event::Invoke(op.clone()));
        match session.lock.renew(&session.ask(&op, self.hold)).await {
            Ok(Renewed::Extended { sent_ns }) => {
                self.put_off_deadline(sent_ns);
                self.record_ok(&op, sent_ns);
            }
            Ok(Renewed::NotOwner) => {
                session.scribe.record_refused(&op, "not the owner");
                self.hear_of_loss();
                return false;
            }
            Err(no_reply) => {
                session.scribe.record_unknown(&op, no_reply);
                session.has_failed_to_renew.set(true);
                if matches!(session.slip, Some(Slip::ErrorEndsRenewal | Slip::ErrorEndsAllRenewals)) {
                    return false;
                }
            }
        }
        if session.slip == Some(Slip::WaitsForRenewal) && self.left_ns() <= 0 {
            self.ring_alarm();
        }
        true
    }

    /// Hears of the loss from the library.
    pub(super) async fn listen(self: Rc<Self>, monitor: impl Future<Output = ()>) {
        monitor.await;
        if !self.over.get() {
            self.hear_of_loss();
        }
    }

    fn hear_of_loss(&self) {
        self.not_owner.set(true);
        self.wake_guard();
    }

    fn put_off_deadline(&self, sent_ns: u64) {
        let deadline_ns = self.session.deadline_ns(sent_ns);
        assert!(deadline_ns >= self.deadline_ns.get(), "a renewal takes time from the lease");
        self.deadline_ns.set(deadline_ns);
        self.wall_deadline_ns.set(self.session.wall_deadline_ns(sent_ns));
    }

    /// Goes off at the deadline, which renewals put off.
    pub(super) async fn deadline_timer(self: Rc<Self>) {
        while !self.over.get() && self.session.slip != Some(Slip::OnlyListens) {
            let left = self.deadline_ns.get().saturating_sub(self.session.node.monotonic_ns());
            if left == 0 {
                return self.ring_alarm();
            }
            self.session.node.sleep(Duration::from_nanos(left)).await;
        }
    }

    fn ring_alarm(&self) {
        self.alarm.set(true);
        self.wake_guard();
    }

    fn wake_guard(&self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}
