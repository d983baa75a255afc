//! Coordination of the subsystems: hosts, timers, network, disks and nemesis.
//!
//! The subsystems are independent, and only the core knows them all. It borrows one at a time and runs the
//! work deferred on the agenda after releasing the borrow, so wakers and observers may safely re-enter the
//! world.

mod faults;
pub(crate) mod messages;
mod tasks;
mod timing;
mod usage;

use std::any::Any;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::Context;

use crate::agenda::Agenda;
use crate::disk::Disks;
use crate::engine::EngineKind;
use crate::event::{Event, Net, Step};
use crate::hosts::Hosts;
use crate::ids::{HostId, NodeId};
use crate::nemesis::{FaultEvent, Nemesis};
use crate::net::Network;
use crate::rng::{RngDomain, RngStream, SeedSource};
use crate::system_fault;
use crate::timers::Timers;
use crate::trace::Trace;
use crate::waiting::{Caller, Waiter};

use faults::Active;
use usage::PassiveFault;

/// A callback that spawns a node's main task on every start. It receives the incarnation number.
pub(crate) type Boot = Rc<dyn Fn(&Rc<Core>, u32)>;

pub(crate) struct Core {
    pub(crate) seeds: SeedSource,
    pub(crate) agenda: Agenda,
    pub(crate) hosts: RefCell<Hosts>,
    timers: RefCell<Timers>,
    net: RefCell<Network>,
    disks: RefCell<Disks>,
    nemesis: RefCell<Nemesis>,
    /// Active faults, keyed by schedule index.
    active: RefCell<BTreeMap<u32, Active>>,
    passive: RefCell<Vec<PassiveFault>>,
    /// Boot callbacks, indexed by node.
    boots: RefCell<Vec<Boot>>,
    /// Random stream that orders the backlog of a resuming process.
    schedule: RefCell<RngStream>,
    observers: Observers,
    pub(crate) message_marker: RefCell<Option<messages::MessageMarker>>,
    pub(crate) system_handlers: RefCell<Vec<(system_fault::SystemKind, system_fault::Handler)>>,
    /// The schedule index of the fault whose effects are being applied.
    pub(crate) acting_fault: Cell<Option<u32>>,
    /// A value that all nodes of the world can reach.
    pub(crate) shared: OnceCell<Rc<dyn Any>>,
    pub(crate) stop: Cell<bool>,
    digest: Cell<u64>,
}

type Observer<T> = RefCell<Option<Rc<dyn Fn(&T)>>>;

#[derive(Default)]
struct Observers {
    faults: Observer<FaultEvent>,
    steps: RefCell<Option<Rc<dyn Fn()>>>,
    trace: Observer<Trace>,
}

impl Core {
    pub(crate) fn new(engine: EngineKind, seed: u64) -> Self {
        let agenda = Agenda::new(engine, seed);
        let seeds = SeedSource::new(seed);
        Core {
            hosts: RefCell::default(),
            timers: RefCell::new(Timers::new(agenda.queue.pending())),
            agenda,
            net: RefCell::new(Network::new(seeds.clone())),
            disks: RefCell::new(Disks::new(seeds.clone())),
            nemesis: RefCell::new(Nemesis::new(seeds.clone())),
            active: RefCell::default(),
            passive: RefCell::default(),
            boots: RefCell::default(),
            schedule: RefCell::new(seeds.stream(RngDomain::Schedule, 0)),
            observers: Observers::default(),
            message_marker: RefCell::default(),
            system_handlers: RefCell::default(),
            acting_fault: Cell::new(None),
            shared: OnceCell::new(),
            stop: Cell::new(false),
            digest: Cell::new(0),
            seeds,
        }
    }

    /// Calls `act` on the network, then runs any deferred work.
    #[inline(always)]
    pub(crate) fn net<R>(&self, act: impl FnOnce(&mut Network, &Agenda) -> R) -> R {
        self.with_subsystem(&self.net, act)
    }

    /// Calls `act` on the disks, then runs any deferred work.
    pub(crate) fn disks<R>(&self, act: impl FnOnce(&mut Disks, &Agenda) -> R) -> R {
        self.with_subsystem(&self.disks, act)
    }

    /// Calls `act` on the nemesis, then runs any deferred work.
    pub(crate) fn nemesis<R>(&self, act: impl FnOnce(&mut Nemesis, &Agenda) -> R) -> R {
        self.with_subsystem(&self.nemesis, act)
    }

    #[inline(always)]
    fn with_subsystem<P, R>(&self, part: &RefCell<P>, act: impl FnOnce(&mut P, &Agenda) -> R) -> R {
        let result = act(&mut part.borrow_mut(), &self.agenda);
        if self.agenda.has_deferred() {
            self.run_deferred();
        }
        result
    }

    /// Emits deferred traces and wake-ups. No subsystem may be borrowed.
    #[inline(never)]
    fn run_deferred(&self) {
        let (traces, waiters) = self.agenda.take_deferred();
        traces.iter().for_each(|trace| self.emit_trace(trace));
        waiters.into_iter().for_each(|waiter| self.wake(waiter));
    }

    /// Identifies the task or sub-future that is polling with `context`.
    #[inline(always)]
    pub(crate) fn caller<'a>(&self, context: &Context<'a>) -> Caller<'a> {
        Caller::new(context.waker(), self.agenda.engine.task_of(context.waker()))
    }

    /// Wakes `waiter`. No subsystem may be borrowed, because a waker can run arbitrary code.
    #[inline(always)]
    pub(crate) fn wake(&self, waiter: Waiter) {
        match waiter {
            Waiter::Task(task) => self.agenda.engine.wake(task),
            Waiter::Other(waker) => waker.wake(),
        }
    }

    /// Mixes `event` into the digest and dispatches it to its subsystem.
    #[inline]
    pub(crate) fn fire(self: &Rc<Self>, event: Event) {
        self.digest.set(mix(mix(self.digest.get(), self.agenda.now_ns()), event.fingerprint()));
        match event {
            Event::Net(Net::Connection(to, Step::Arrive))
                if self.net(|net, agenda| net.try_fast_arrival(agenda, to)) => {}
            Event::Timer(event) => self.fire_timer(event),
            _ => self.fire_slow(event),
        }
    }

    /// Dispatches any event. Kept out of line to keep the paths of messages and timers small.
    #[inline(never)]
    fn fire_slow(self: &Rc<Self>, event: Event) {
        match event {
            Event::Timer(event) => self.fire_timer(event),
            Event::Net(event) => {
                if let Some(delivered) = self.net(|net, agenda| net.fire(agenda, event)) {
                    let operation = self.nemesis(|nemesis, _| nemesis.held_operation(delivered.fault));
                    self.notify(FaultEvent::DeliverMessage {
                        from: delivered.from,
                        to: delivered.to,
                        operation,
                    });
                }
            }
            Event::Disk(event) => {
                if let Some(host) = self.disks(|disks, agenda| disks.fire(agenda, event)) {
                    self.notify_host(host, |node| FaultEvent::FsyncFailed { node });
                }
            }
            Event::Fault(event) => self.fault(event),
        }
    }

    /// Returns `false` if passing `point` cannot trigger a fault.
    #[inline(always)]
    pub(crate) fn awaits_point(&self, point: &str) -> bool {
        self.nemesis.borrow().may_await(point)
    }

    /// Returns a hash of all events fired so far.
    pub(crate) fn digest(&self) -> u64 {
        self.digest.get()
    }

    /// Returns `true` if the given incarnation of the process is alive.
    pub(crate) fn is_live(&self, node: NodeId, incarnation: u32) -> bool {
        self.hosts.borrow().is_live(node, incarnation)
    }

    /// Calls the step observer once an event and the tasks it woke have run. Returns `true` to stop the run.
    pub(crate) fn after_step(&self) -> bool {
        if let Some(observer) = &*self.observers.steps.borrow() {
            observer();
        }
        self.stop.get()
    }
}

/// Observers.
impl Core {
    pub(crate) fn observe_faults(&self, observer: Rc<dyn Fn(&FaultEvent)>) {
        self.observers.faults.replace(Some(observer));
    }

    pub(crate) fn observe_steps(&self, observer: Rc<dyn Fn()>) {
        self.observers.steps.replace(Some(observer));
    }

    pub(crate) fn observe_trace(&self, observer: Rc<dyn Fn(&Trace)>) {
        self.agenda.enable_tracing();
        self.observers.trace.replace(Some(observer));
    }

    /// Reports `notice` to the fault and trace observers. No subsystem may be borrowed.
    fn notify(&self, notice: FaultEvent) {
        let observer = self.observers.faults.borrow().clone();
        if let Some(observer) = observer {
            observer(&notice);
        }
        if self.agenda.is_traced() {
            self.emit_trace(&Trace::Fault(notice));
        }
    }

    fn emit_trace(&self, trace: &Trace) {
        let observer = self.observers.trace.borrow().clone();
        if let Some(observer) = observer {
            observer(trace);
        }
    }

    /// Reports one notice for each node on `host`.
    fn notify_host(&self, host: HostId, notice: impl Fn(NodeId) -> FaultEvent) {
        let nodes = self.hosts.borrow().nodes_of(host);
        nodes.into_iter().for_each(|node| self.notify(notice(node)));
    }

    /// Breaks reference cycles by dropping tasks, boot callbacks and observers. Handles may outlive the
    /// world, so their destructors do their own liveness checks.
    pub(crate) fn clear(&self) {
        let nodes: Vec<_> = self.hosts.borrow().nodes().collect();
        for node in nodes {
            if self.hosts.borrow().is_alive(node) {
                self.hosts.borrow_mut().end(node);
            }
        }
        self.agenda.engine.clear();
        let boots = self.boots.take();
        let observers =
            (self.observers.faults.take(), self.observers.steps.take(), self.observers.trace.take());
        drop((boots, observers, self.message_marker.take(), self.system_handlers.take()));
    }
}

fn mix(digest: u64, value: u64) -> u64 {
    (digest.rotate_left(23) ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
