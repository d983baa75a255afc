//! Backend timers.
//!
//! Source: `src/backend/utils/misc/timeout.c`. All timers share one kernel alarm, which is set for the
//! *wall-clock* time remaining until the earliest. When it fires, every timer whose wall-clock deadline has
//! passed is due. A backward clock step therefore delays timers, and a forward step makes them fire early,
//! together with the earliest. Another dialect can use the monotonic clock instead.

use std::cell::RefCell;
use std::pin::pin;
use std::time::Duration;

use fencepost_sim::Node;
use futures_util::future::select;

use crate::base::signal::Signal;

/// A kind of timer or interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Alarm {
    /// `deadlock_timeout`
    Deadlock,
    /// `lock_timeout`
    Lock,
    /// The limit of a commit's wait for a standby.
    Standby,
    /// `statement_timeout`
    Statement,
    /// `client_connection_check_interval`
    Connection,
    /// `idle_in_transaction_session_timeout` and `idle_session_timeout`
    Idle,
    /// Another session has called `pg_cancel_backend`.
    Cancel,
    /// Another session has called `pg_terminate_backend`.
    Terminate,
}

#[derive(Debug)]
pub(super) struct Alarms {
    node: Node,
    uses_wall_clock: bool,
    /// Pending alarms, sorted by deadline.
    due_ns: RefCell<Vec<(i64, Alarm)>>,
    /// Signalled when another session triggers an alarm.
    set_by_others: Signal,
}

impl Alarms {
    pub(super) fn new(node: &Node, uses_wall_clock: bool) -> Self {
        Alarms {
            node: node.clone(),
            uses_wall_clock,
            due_ns: RefCell::default(),
            set_by_others: Signal::default(),
        }
    }

    fn now_ns(&self) -> i64 {
        if self.uses_wall_clock { self.node.wall_ns() } else { self.node.monotonic_ns() as i64 }
    }

    /// Sets a timer. A zero duration disables it.
    pub(super) fn set(&self, alarm: Alarm, after: Duration) {
        self.stop(alarm);
        if !after.is_zero() {
            let due_ns = self.now_ns().saturating_add(after.as_nanos() as i64);
            let mut all = self.due_ns.borrow_mut();
            all.push((due_ns, alarm));
            all.sort_unstable();
        }
    }

    /// Fires `alarm` immediately, on behalf of another session.
    pub(super) fn trigger(&self, alarm: Alarm) {
        self.due_ns.borrow_mut().insert(0, (i64::MIN, alarm));
        self.set_by_others.notify_all();
    }

    pub(super) fn stop(&self, alarm: Alarm) {
        self.due_ns.borrow_mut().retain(|(_, other)| *other != alarm);
    }

    /// Waits for the next alarm.
    pub(super) async fn next(&self) -> Alarm {
        loop {
            let set_by_others = pin!(self.set_by_others.next());
            let first = self.due_ns.borrow().first().copied();
            let Some((due_ns, alarm)) = first else {
                set_by_others.await;
                continue;
            };
            let left_ns = due_ns.saturating_sub(self.now_ns());
            if left_ns <= 0 {
                self.stop(alarm);
                return alarm;
            }
            let left = Duration::from_nanos(left_ns.unsigned_abs());
            if self.uses_wall_clock {
                select(pin!(self.node.sleep(left)), set_by_others).await;
            } else {
                // Such a dialect times every session, for hours, and that must not keep a finished run going.
                select(pin!(self.node.idle(left)), set_by_others).await;
            }
        }
    }
}
