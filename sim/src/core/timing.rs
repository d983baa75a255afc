//! Translation of timer deadlines from host clocks to true time.

use super::Core;
use crate::clock::Clock;
use crate::engine::Activity;
use crate::event;
use crate::hosts::Hosts;
use crate::ids::{HostId, NodeId};
use crate::timers::{Basis, Due, Entry, TimerOutcome, Timers};
use crate::trace::Trace;
use crate::waiting::Waiter;

impl Core {
    #[inline(always)]
    pub(crate) fn timers<R>(&self, act: impl FnOnce(&mut Timers) -> R) -> R {
        act(&mut self.timers.borrow_mut())
    }

    /// Starts a timer that fires when its clock reads `target`. Returns its slot.
    pub(crate) fn begin_timer(&self, basis: Basis, activity: Activity, target: i64) -> u32 {
        let at_ns = self.due_ns(basis, target);
        self.begin(basis, activity, target, Due::At { ns: at_ns, sequence: self.agenda.reserve() })
    }

    /// Starts a timer like [`begin_timer`](Self::begin_timer), for a caller that has the monotonic clock at hand.
    #[inline(always)]
    pub(crate) fn begin_sleep(&self, node: NodeId, clock: Clock, activity: Activity, target: i64) -> u32 {
        let due = Due::At { ns: clock.when(target, self.agenda.now_ns()), sequence: self.agenda.reserve() };
        self.begin(Basis::Monotonic(node), activity, target, due)
    }

    /// Starts a timer that fires after the process has run for `ns`. Returns its slot.
    pub(crate) fn begin_work(&self, node: NodeId, ns: u64) -> u32 {
        let due = if self.hosts.borrow().status(node).halt_id().is_some() {
            Due::Left { ns }
        } else {
            Due::At { ns: self.agenda.now_ns().saturating_add(ns), sequence: self.agenda.reserve() }
        };
        self.begin(Basis::Running(node), Activity::Foreground, 0, due)
    }

    #[inline(always)]
    fn begin(&self, basis: Basis, activity: Activity, target: i64, due: Due) -> u32 {
        let (slot, entry) = self.timers.borrow_mut().begin(basis, activity, target, due);
        self.put(entry);
        slot
    }

    /// Resets a timer to fire when its `clock` reads `target`.
    #[inline(always)]
    pub(crate) fn set_timer(&self, slot: u32, clock: Clock, target: i64) {
        let at_ns = clock.when(target, self.agenda.now_ns());
        let entry = self.timers.borrow_mut().set(slot, target, at_ns, self.agenda.reserve());
        self.put(entry);
    }

    #[inline(always)]
    fn put(&self, entries: impl IntoIterator<Item = Entry>) {
        for Entry { at_ns, sequence, event } in entries {
            // `Timers` maintains the pending count itself, so its queue entries are idle.
            self.agenda.queue.schedule(at_ns, sequence, Activity::Idle, event.into());
        }
    }

    /// Returns the earliest true time from now on at which the clock of `basis` has reached `target`.
    fn due_ns(&self, basis: Basis, target: i64) -> u64 {
        due_ns(&self.hosts.borrow(), self.agenda.now_ns(), basis, target)
    }

    #[inline(always)]
    pub(super) fn fire_timer(&self, event: event::Timer) {
        let outcome = self.timers.borrow_mut().fire(self.agenda.now_ns(), event);
        match outcome {
            TimerOutcome::Stale => {}
            TimerOutcome::Rescheduled(entry) => self.put([entry]),
            TimerOutcome::Due(waiter, basis) => {
                if let (true, Some(node)) = (self.agenda.is_traced(), basis.node()) {
                    self.emit_trace(&Trace::Timer { node });
                }
                if let Some(waiter) = waiter {
                    self.wake(waiter);
                }
            }
        }
    }

    /// Reschedules a host's timers after a clock step or rate change.
    pub(super) fn clocks_changed(&self, host: HostId) {
        let (hosts, now_ns) = (self.hosts.borrow(), self.agenda.now_ns());
        let when = |basis: Basis, target| match basis {
            Basis::Monotonic(node) | Basis::Wall(node) if hosts.host_of(node) == host => {
                Some(due_ns(&hosts, now_ns, basis, target))
            }
            _ => None,
        };
        let mut entries = Vec::new();
        self.timers(|timers| timers.clocks_changed(when, || self.agenda.reserve(), &mut entries));
        self.put(entries);
    }

    /// Resumes the running-time timers of a process. Returns the waiters that are ready immediately.
    pub(super) fn thaw(&self, node: NodeId) -> Vec<Waiter> {
        let (now_ns, mut entries) = (self.agenda.now_ns(), Vec::new());
        let due = self.timers(|timers| timers.thaw(now_ns, node, || self.agenda.reserve(), &mut entries));
        self.put(entries);
        due
    }
}

#[inline(always)]
fn due_ns(hosts: &Hosts, now_ns: u64, basis: Basis, target: i64) -> u64 {
    match basis {
        Basis::True | Basis::Running(_) => u64::try_from(target).unwrap_or(0).max(now_ns),
        Basis::Monotonic(node) => hosts.clocks(node).monotonic.get().when(target, now_ns),
        Basis::Wall(node) => hosts.clocks(node).wall.get().when(target, now_ns),
    }
}
