//! The timers of a session's process.
//!
//! Source: `src/backend/utils/misc/timeout.c`. One alarm of the kernel serves all of them: it goes off after the time that is
//! left until the next one by the *wall* clock, and then all are due whose time that clock shows. So a clock that is set back
//! puts them off, and one that is set forward lets them come early, together with the next one.

use std::cell::RefCell;
use std::pin::pin;
use std::time::Duration;

use fencepost_sim::Node;
use futures_util::future::select;

use crate::base::signal::Signal;

/// What a timer is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Alarm {
    /// `deadlock_timeout`
    Deadlock,
    /// `lock_timeout`
    Lock,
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
    /// On the wall clock.
    due_ns: RefCell<Vec<(i64, Alarm)>>,
    /// Rings when somebody else has set one.
    set_by_others: Signal,
}

impl Alarms {
    pub(super) fn new(node: &Node) -> Self {
        Alarms { node: node.clone(), due_ns: RefCell::default(), set_by_others: Signal::default() }
    }

    /// Sets a timer; no time is never.
    pub(super) fn set(&self, alarm: Alarm, after: Duration) {
        self.stop(alarm);
        if !after.is_zero() {
            let due_ns = self.node.wall_ns().saturating_add(after.as_nanos() as i64);
            let mut all = self.due_ns.borrow_mut();
            all.push((due_ns, alarm));
            all.sort_unstable();
        }
    }

    /// Another session wants something: that is due at once, whatever the clock shows.
    pub(super) fn go_off(&self, alarm: Alarm) {
        self.due_ns.borrow_mut().insert(0, (i64::MIN, alarm));
        self.set_by_others.ring();
    }

    pub(super) fn stop(&self, alarm: Alarm) {
        self.due_ns.borrow_mut().retain(|(_, other)| *other != alarm);
    }

    /// Waits for the next one.
    pub(super) async fn next(&self) -> Alarm {
        loop {
            let set_by_others = pin!(self.set_by_others.next());
            let first = self.due_ns.borrow().first().copied();
            let Some((due_ns, alarm)) = first else {
                set_by_others.await;
                continue;
            };
            let left_ns = due_ns.saturating_sub(self.node.wall_ns());
            if left_ns <= 0 {
                self.stop(alarm);
                return alarm;
            }
            let sleep = self.node.sleep(Duration::from_nanos(left_ns.unsigned_abs()));
            select(pin!(sleep), set_by_others).await;
        }
    }
}
