//! What the parts of a world ask for.
//!
//! The parts – network, disks, timers, clocks, faults – know the time and their own state, and nothing of each
//! other. What shall happen later, who may go on and what observers shall hear they put on the agenda. Whatever might
//! ask the world for something in its turn waits there until no part is borrowed; the core sees to it (`core.rs`).

use std::cell::{Cell, RefCell};

use crate::engine::{Activity, Engine, EngineKind, EventQueue, Sequence};
use crate::event::Event;
use crate::trace::Trace;
use crate::waiting::Waiter;

pub(crate) struct Agenda {
    pub(crate) queue: EventQueue<Event>,
    pub(crate) engine: Engine,
    /// Whether somebody traces the run.
    is_traced: Cell<bool>,
    /// Whether any of the two below waits.
    has_deferred: Cell<bool>,
    traces: RefCell<Vec<Trace>>,
    /// Those who go on by a waker of their own, and whoever goes on after them.
    waiters: RefCell<Vec<Waiter>>,
}

impl Agenda {
    pub(crate) fn new(engine: EngineKind, seed: u64) -> Self {
        Agenda {
            queue: engine.queue(),
            engine: Engine::new(engine, seed),
            is_traced: Cell::new(false),
            has_deferred: Cell::new(false),
            traces: RefCell::default(),
            waiters: RefCell::default(),
        }
    }

    /// True time since the start of the run, in nanoseconds.
    pub(crate) fn now_ns(&self) -> u64 {
        self.queue.now_ns()
    }

    /// Reserves the next place among the events of whatever instant.
    pub(crate) fn reserve(&self) -> Sequence {
        self.queue.reserve()
    }

    /// Lets an event happen at `at_ns`; events of one instant come in the order of asking.
    pub(crate) fn at(&self, at_ns: u64, event: impl Into<Event>) {
        self.schedule(at_ns, Activity::Foreground, event);
    }

    /// The same for an event of this weight.
    #[inline(always)]
    pub(crate) fn schedule(&self, at_ns: u64, activity: Activity, event: impl Into<Event>) {
        self.queue.schedule(at_ns, self.reserve(), activity, event.into());
    }

    /// Lets somebody go on, if anybody waits.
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

    /// Notes from now on what the parts trace.
    pub(crate) fn enable_tracing(&self) {
        self.is_traced.set(true);
    }

    /// Whether anybody traces the run.
    pub(crate) fn is_traced(&self) -> bool {
        self.is_traced.get()
    }

    /// Notes something for whoever traces the run; costs nothing but a look if nobody does.
    pub(crate) fn trace(&self, trace: impl FnOnce() -> Trace) {
        if self.is_traced.get() {
            self.push_trace(trace);
        }
    }

    /// Out of the way of runs that nobody traces.
    #[cold]
    #[inline(never)]
    fn push_trace(&self, trace: impl FnOnce() -> Trace) {
        self.traces.borrow_mut().push(trace());
        self.has_deferred.set(true);
    }

    /// Whether something waits that is for the core to do.
    pub(crate) fn has_deferred(&self) -> bool {
        self.has_deferred.get()
    }

    /// What it is: first to tell whoever traces the run, then to let these go on.
    pub(crate) fn take_deferred(&self) -> (Vec<Trace>, Vec<Waiter>) {
        self.has_deferred.set(false);
        (self.traces.take(), self.waiters.take())
    }
}
