//! A minimal event loop for testing the network without a world.

mod connecting;
mod datagrams;
mod endings;
mod random;
mod sending;
mod silence;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Poll, Wake, Waker};
use std::time::Duration;

use super::{
    Buffers, ConnectError, Delivered, Disconnected, Endpoint, Keepalive, Latency, LinkFault, MessageInfo,
    NEVER, Network, NotSent, ServiceId,
};
use crate::agenda::Agenda;
use crate::clock::nanos;
use crate::engine::{Activity, EngineKind};
use crate::event::Event;
use crate::ids::{HostId, NodeId};
use crate::rng::SeedSource;
use crate::trace::{PacketStep, Trace};
use crate::waiting::Waiter;

/// A network with one process per host and 1 ms links.
pub(super) struct Rig {
    pub(super) net: Network,
    pub(super) delivered: Vec<Delivered>,
    pub(super) trace: Vec<Trace>,
    pub(super) fired: u64,
    agenda: Agenda,
    wakes: Arc<Wakes>,
}

#[derive(Default)]
struct Wakes(AtomicU32);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

pub(super) const CLIENT: NodeId = NodeId(0);
pub(super) const SERVER: NodeId = NodeId(1);
pub(super) const CLIENTS: HostId = HostId(0);
pub(super) const SERVERS: HostId = HostId(1);

impl Rig {
    pub(super) fn new(hosts: u32) -> Self {
        let mut net = Network::new(SeedSource::new(1));
        net.set_latency(&Latency::Constant(ms(1)));
        for host in 0..hosts {
            net.add_host();
            net.add_process(HostId(host));
        }
        let agenda = Agenda::new(EngineKind::Native, 1);
        agenda.enable_tracing();
        // Prevent quiescence, so that idle events fire too.
        agenda.queue.pending().add(1);
        Rig { net, delivered: Vec::new(), trace: Vec::new(), fired: 0, agenda, wakes: Arc::default() }
    }

    /// Returns two hosts at 10 ms, with the client and server ends of a connection between them.
    pub(super) fn with_pair() -> (Self, [Endpoint; 2]) {
        let mut rig = Rig::new(2);
        let ends = rig.pair();
        (rig, ends)
    }

    /// Calls `act` on the network, then runs any deferred work.
    pub(super) fn with_net<R>(&mut self, act: impl FnOnce(&mut Network, &Agenda) -> R) -> R {
        let result = act(&mut self.net, &self.agenda);
        let (traces, waiters) = self.agenda.take_deferred();
        for waiter in waiters {
            let Waiter::Other(waker) = waiter else { unreachable!("there are no tasks here") };
            waker.wake();
        }
        self.trace.extend(traces);
        result
    }

    pub(super) fn now(&self) -> u64 {
        self.agenda.now_ns()
    }

    /// Returns the time of the next event, or `None` if the queue is empty.
    fn next_event(&self) -> Option<Duration> {
        self.agenda.queue.next_at().map(Duration::from_nanos)
    }

    /// Advances to `time`, firing events in order.
    pub(super) fn until(&mut self, time: Duration) {
        while let Ok(event) = self.agenda.queue.next(nanos(time)) {
            let Event::Net(event) = event else { unreachable!("there is nothing but a network") };
            self.fired += 1;
            let delivered = self.with_net(|net, agenda| net.fire(agenda, event));
            self.delivered.extend(delivered);
        }
        assert_eq!(self.now(), nanos(time), "time does not go back");
    }

    /// Fires events until none remain, and returns the final time.
    pub(super) fn run_until_idle(&mut self) -> Duration {
        while let Some(at) = self.next_event() {
            self.until(at);
        }
        Duration::from_nanos(self.now())
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.next_event().is_none()
    }

    /// Returns the number of wake-ups so far.
    pub(super) fn wakes(&self) -> u32 {
        self.wakes.0.load(Ordering::Relaxed)
    }

    pub(super) fn waker(&self) -> Waker {
        Waker::from(self.wakes.clone())
    }

    pub(super) fn listen(&mut self) -> ServiceId {
        self.net.bind_listener(SERVER, "service")
    }

    /// Accepts a connection, or returns `None` if none is waiting.
    pub(super) fn accept(&mut self, listener: ServiceId) -> Option<Endpoint> {
        let waker = self.waker();
        ready(self.net.poll_accept(listener, (&waker).into()))
    }

    pub(super) fn connect(&mut self) -> Endpoint {
        self.with_net(|net, agenda| {
            net.connect(agenda, (CLIENT, SERVER), "service", Activity::Foreground, Box::new(()))
        })
    }

    pub(super) fn connected(&mut self, client: Endpoint) -> Option<Result<(), ConnectError>> {
        let waker = self.waker();
        ready(self.with_net(|net, _| net.poll_connected(client, (&waker).into())))
    }

    /// Connects, advances to 10 ms, and returns the client and server ends.
    pub(super) fn pair(&mut self) -> [Endpoint; 2] {
        self.pair_at(ms(10))
    }

    pub(super) fn pair_at(&mut self, time: Duration) -> [Endpoint; 2] {
        let listener = self.listen();
        let client = self.connect();
        self.until(time);
        assert_eq!(self.connected(client), Some(Ok(())));
        let server = self.accept(listener).expect("it is connected");
        [client, server]
    }

    pub(super) fn send(&mut self, from: Endpoint) -> Result<(), NotSent> {
        self.send_sized(from, 100)
    }

    pub(super) fn send_sized(&mut self, from: Endpoint, size: u32) -> Result<(), NotSent> {
        self.with_net(|net, agenda| net.send(agenda, from, MessageInfo { size, ..MessageInfo::default() }))
    }

    /// Reads a message or a disconnect, or returns `None` if neither is ready.
    pub(super) fn read(&mut self, at: Endpoint) -> Option<Result<(), Disconnected>> {
        let waker = self.waker();
        ready(self.with_net(|net, agenda| net.poll_read(agenda, at, (&waker).into())))
    }

    pub(super) fn release(&mut self, at: Endpoint) {
        self.with_net(|net, agenda| net.release(agenda, at));
    }

    pub(super) fn set_keepalive(&mut self, at: Endpoint, keepalive: Option<Keepalive>) {
        self.with_net(|net, agenda| net.set_keepalive(agenda, at, keepalive));
    }

    pub(super) fn cut(&mut self, from: HostId, to: HostId) {
        self.with_net(|net, agenda| net.cut(agenda, from, to));
    }

    pub(super) fn heal(&mut self, from: HostId, to: HostId) {
        self.with_net(|net, agenda| net.heal(agenda, from, to));
    }

    pub(super) fn kill(&mut self, node: NodeId) {
        self.with_net(|net, agenda| net.end_process(agenda, node));
    }

    pub(super) fn power_off(&mut self, host: HostId) {
        self.with_net(|net, agenda| net.power_off(agenda, host));
    }

    pub(super) fn power_on(&mut self, host: HostId) {
        self.with_net(|net, agenda| net.power_on(agenda, host));
    }

    /// Runs until `at` is readable or no events remain. Returns the time and the result of the read.
    pub(super) fn next_at(&mut self, at: Endpoint) -> (Duration, Option<Result<(), Disconnected>>) {
        loop {
            let read = self.read(at);
            let next = self.next_event();
            match (read, next) {
                (None, Some(next)) => self.until(next),
                (read, _) => return (Duration::from_nanos(self.now()), read),
            }
        }
    }
}

pub(super) fn ready<T>(poll: Poll<T>) -> Option<T> {
    match poll {
        Poll::Ready(value) => Some(value),
        Poll::Pending => None,
    }
}

pub(super) fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

pub(super) fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}
