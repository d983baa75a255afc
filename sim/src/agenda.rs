//! The interface through which subsystems schedule events, wake tasks and emit traces.
//!
//! The subsystems (network, disks, timers, clocks, faults) see only the time and their own state. Wakers and
//! observers may call back into the world, so the agenda defers them until the core (`core.rs`) has released
//! every subsystem.

use std::cell::{Cell, RefCell};

use crate::engine::{Activity, Engine, EngineKind, EventQueue, Sequence};
use crate::event::Event;
use crate::inspection::Inspection;
use crate::trace::Trace;
use crate::waiting::Waiter;

pub(crate) struct Agenda {
    pub(crate) queue: EventQueue<Event>,
    pub(crate) engine: Engine,
    pub(crate) inspection: Inspection,
    is_traced: Cell<bool>,
    /// Whether `traces` or `waiters` is non-empty.
    has_deferred: Cell<bool>,
    traces: RefCell<Vec<Trace>>,
    /// Deferred wake-ups: custom wakers and, to preserve order, every task woken after something was
    /// deferred.
    waiters: RefCell<Vec<Waiter>>,
}

impl Agenda {
    pub(crate) fn new(engine: EngineKind, seed: u64) -> Self {
        Agenda {
            queue: engine.queue(),
            engine: Engine::new(engine, seed),
            inspection: Inspection::default(),
            is_traced: Cell::new(false),
            has_deferred: Cell::new(false),
            traces: RefCell::default(),
            waiters: RefCell::default(),
        }
    }

    /// Returns true time, in nanoseconds since the start of the run.
    pub(crate) fn now_ns(&self) -> u64 {
        self.queue.now_ns()
    }

    /// Reserves the next sequence number.
    pub(crate) fn reserve(&self) -> Sequence {
        self.queue.reserve()
    }

    /// Schedules a foreground event at `at_ns`. Simultaneous events fire in the order they were scheduled.
    pub(crate) fn at(&self, at_ns: u64, event: impl Into<Event>) {
        self.schedule(at_ns, Activity::Foreground, event);
    }

    /// Schedules an event at `at_ns` with the given activity.
    #[inline(always)]
    pub(crate) fn schedule(&self, at_ns: u64, activity: Activity, event: impl Into<Event>) {
        self.queue.schedule(at_ns, self.reserve(), activity, event.into());
    }

    /// Wakes `waiter`, deferring the wake-up if it could re-enter the world or overtake deferred work.
    #[inline(always)]
    pub(crate) fn wake(&self, waiter: Option<Waiter>) {
        match waiter {
            None => {}
            Some(Waiter::Task(task)) if !self.has_deferred.get() => self.engine.wake(task),
            Some(waiter) => {
                self.waiters.borrow_mut().push(waiter);
                self.has_deferred.set(true);
            }
        }
    }

    pub(crate) fn enable_tracing(&self) {
        self.is_traced.set(true);
    }

    pub(crate) fn is_traced(&self) -> bool {
        self.is_traced.get()
    }

    /// Records a trace event. Costs only a flag check when tracing is disabled.
    pub(crate) fn trace(&self, trace: impl FnOnce() -> Trace) {
        if self.is_traced.get() {
            self.push_trace(trace);
        }
    }

    /// Kept out of line so that untraced runs do not pay for it.
    #[cold]
    #[inline(never)]
    fn push_trace(&self, trace: impl FnOnce() -> Trace) {
        self.traces.borrow_mut().push(trace());
        self.has_deferred.set(true);
    }

    pub(crate) fn has_deferred(&self) -> bool {
        self.has_deferred.get()
    }

    /// Takes the deferred work. The caller must emit the traces before it wakes the waiters.
    pub(crate) fn take_deferred(&self) -> (Vec<Trace>, Vec<Waiter>) {
        self.has_deferred.set(false);
        (self.traces.take(), self.waiters.take())
    }
}
