//! The API available to node code.

mod connection;
mod datagrams;
mod disk;
mod inbox;
mod listener;
mod sender;
mod task;
mod timer;

use std::fmt;
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use crate::clock::{Clocks, nanos, signed};
use crate::core::Core;
use crate::engine::Activity;
use crate::hosts::ProcessStatus;
use crate::ids::NodeId;
use crate::timers::Basis;

pub use connection::{Connection, NoMessage};
pub use datagrams::Datagrams;
pub use disk::Disk;
pub use inbox::{Inbox, Incoming, Peer};
pub use listener::Listener;
pub use sender::SendError;
pub use task::Task;
pub(crate) use timer::Timer;

/// A process's handle to its own clocks, connections and disk. It exposes neither true time nor the state of
/// other nodes.
///
/// A handle belongs to one incarnation. After a kill, calls through it have no effect and its futures never
/// complete.
#[derive(Clone)]
pub struct Node {
    pub(crate) core: Rc<Core>,
    pub(crate) id: NodeId,
    pub(crate) incarnation: u32,
    status: Rc<ProcessStatus>,
    clocks: Rc<Clocks>,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.id.0)
    }
}

/// The error returned when [`Node::timeout`] expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

/// Identity.
impl Node {
    pub(crate) fn new(core: &Rc<Core>, id: NodeId, incarnation: u32) -> Self {
        let hosts = core.hosts.borrow();
        let (status, clocks) = (hosts.status(id).clone(), hosts.clocks(id).clone());
        Node { core: core.clone(), id, incarnation, status, clocks }
    }

    /// Returns this node's ID.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the name by which other nodes [look up](Node::lookup) this node.
    pub fn name(&self) -> String {
        self.core.hosts.borrow().name(self.id).to_owned()
    }

    /// Returns `true` if this incarnation is alive. Code of a dead incarnation may run until its next await.
    pub fn is_alive(&self) -> bool {
        self.status.is_current(self.incarnation)
    }

    /// Returns the ID of the named node.
    ///
    /// # Panics
    /// Panics if no such node exists, which is a mistake in the world's set-up.
    pub fn lookup(&self, name: &str) -> NodeId {
        self.core.hosts.borrow().node_id(name).unwrap_or_else(|| panic!("unknown node {name:?}"))
    }
}

/// Local time.
impl Node {
    /// Reads the host's wall clock, in nanoseconds since the Unix epoch.
    #[inline(always)]
    pub fn wall_ns(&self) -> i64 {
        self.clocks.wall.get().read(self.core.agenda.now_ns())
    }

    /// Reads the host's wall clock, in whole milliseconds since the Unix epoch.
    pub fn wall_ms(&self) -> i64 {
        self.wall_ns().div_euclid(1_000_000)
    }

    /// Reads the host's monotonic clock, in nanoseconds since the host last booted.
    #[inline(always)]
    pub fn monotonic_ns(&self) -> u64 {
        let reading = self.clocks.monotonic.get().read(self.core.agenda.now_ns());
        u64::try_from(reading).expect("a monotonic clock starts at 0 and never goes back")
    }

    /// Returns the monotonic reading `duration` from now, in nanoseconds.
    #[inline(always)]
    pub(crate) fn monotonic_deadline(&self, duration: Duration) -> i64 {
        signed(self.monotonic_ns().saturating_add(nanos(duration)))
    }

    /// Sleeps for `duration` on the monotonic clock, measured from this call. A sleep that expires during a
    /// pause completes when the process resumes.
    pub fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + use<> {
        self.wait(Activity::Foreground, duration)
    }

    /// Sleeps like [`sleep`](Node::sleep), but does not keep the run alive. Use it for heartbeats, election
    /// timers and other endless housekeeping.
    pub fn idle(&self, duration: Duration) -> impl Future<Output = ()> + use<> {
        self.wait(Activity::Idle, duration)
    }

    fn wait(&self, activity: Activity, duration: Duration) -> impl Future<Output = ()> + use<> {
        timer::Sleep::new(self, activity, duration)
    }

    /// Sleeps until the wall clock reaches `wall_ns`. A clock step can shorten or extend the sleep.
    pub async fn sleep_until_wall(&self, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(self.id), Activity::Foreground, wall_ns).await;
    }

    /// Sleeps like [`sleep_until_wall`](Node::sleep_until_wall), but does not keep the run alive.
    pub async fn idle_until_wall(&self, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(self.id), Activity::Idle, wall_ns).await;
    }

    /// Awaits `future` for at most `duration` on the monotonic clock. If both are ready when the process
    /// runs, the future wins.
    ///
    /// # Errors
    /// Returns [`Elapsed`] on timeout. The future is dropped, but messages it has sent are not recalled.
    pub async fn timeout<F: Future>(&self, duration: Duration, future: F) -> Result<F::Output, Elapsed> {
        let mut future = pin!(future);
        let mut timer = pin!(self.sleep(duration));
        std::future::poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => timer.as_mut().poll(cx).map(|()| Err(Elapsed)),
        })
        .await
    }
}

/// Work points, tasks and randomness.
impl Node {
    /// Simulates `duration` of computation at a named point. A pause suspends the work, and the remainder
    /// runs after the resume.
    ///
    /// A fault triggered by this point fires on entry.
    pub async fn work(&self, point: &'static str, duration: Duration) {
        self.pass(point);
        // Yield even for zero-length work, so that a triggered fault fires before the caller continues.
        Timer::running(&self.core, self.id, nanos(duration)).await;
    }

    /// Passes a named point that takes no time. Yields only if this triggers a fault.
    pub async fn point(&self, point: &'static str) {
        if self.core.awaits_point(point) && self.pass(point) {
            Timer::running(&self.core, self.id, 0).await;
        }
    }

    fn pass(&self, point: &'static str) -> bool {
        self.is_alive() && self.core.nemesis(|nemesis, agenda| nemesis.pass_point(agenda, self.id, point))
    }

    /// Spawns a concurrent task in this process.
    #[inline(always)]
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) -> Task {
        Task::new(self, self.core.spawn(self.id, self.incarnation, Box::pin(task)))
    }

    /// Draws a uniform number from the node's random stream. A dead process gets the start of the range.
    ///
    /// # Panics
    /// Panics if the range is empty.
    pub fn draw(&self, range: RangeInclusive<u64>) -> u64 {
        if !self.is_alive() {
            return *range.start();
        }
        self.core.hosts.borrow_mut().stream(self.id).between(*range.start(), *range.end())
    }

    /// Draws a uniform duration from the node's random stream.
    ///
    /// # Panics
    /// Panics if the range is empty.
    pub fn draw_duration(&self, range: RangeInclusive<Duration>) -> Duration {
        Duration::from_nanos(self.draw(nanos(*range.start())..=nanos(*range.end())))
    }
}

/// Shutdown.
impl Node {
    /// Waits for a termination request, like a SIGTERM handler.
    ///
    /// From this call on, the process is responsible for calling [`exit`](Node::exit) when it is ready. It
    /// can call this method again to wait for another request. A process that has never called it exits as
    /// soon as a request arrives.
    pub fn terminated(&self) -> impl Future<Output = ()> + use<> {
        if self.is_alive() {
            self.core.hosts.borrow_mut().handle_termination(self.id);
        }
        let node = self.clone();
        std::future::poll_fn(move |cx| {
            let take_request =
                || node.core.hosts.borrow_mut().take_termination_request(node.id, node.core.caller(cx));
            if node.is_alive() && take_request() { Poll::Ready(()) } else { Poll::Pending }
        })
    }

    /// Exits the process, and the kernel closes its connections. A supervisor restarts it after
    /// `restarts_after`; `None` schedules no restart. Code between this call and the next await has no
    /// effect.
    pub fn exit(&self, restarts_after: Option<Duration>) {
        if !self.is_alive() {
            return;
        }
        self.core.exit(self.id);
        if let Some(delay) = restarts_after {
            let (id, incarnation) = (self.id, self.incarnation);
            self.run_detached_after(delay, move |core| core.restart(id, incarnation));
        }
    }

    /// Calls `act` after `delay` of true time, from an idle task that outlives this process.
    fn run_detached_after(&self, delay: Duration, act: impl FnOnce(&Rc<Core>) + 'static) {
        let core = self.core.clone();
        let target = signed(core.agenda.now_ns().saturating_add(nanos(delay)));
        self.core.agenda.engine.spawn(Box::pin(async move {
            Timer::at_reading(&core, Basis::True, Activity::Idle, target).await;
            act(&core);
        }));
    }
}

/// Host control.
impl Node {
    /// Power-cycles the host, as a hardware watchdog does. All its processes die and unsynced data may be
    /// lost. The host comes back after `boots_in`.
    pub fn reset_host(&self, boots_in: Duration) {
        if !self.is_alive() {
            return;
        }
        let host = self.core.cut_power_of(self.id);
        self.run_detached_after(boots_in, move |core| core.power_on(host));
    }
}

/// Fault triggers and targets.
impl Node {
    /// Records an occurrence of a named event, which may trigger a fault.
    pub fn mark(&self, event: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, agenda| nemesis.mark(agenda, self.id, event));
        }
    }

    /// Adds this node to `role`, so that faults can target it by that role.
    pub fn enter_role(&self, role: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, agenda| nemesis.enter_role(agenda, self.id, role));
        }
    }

    /// Reverts one call to [`enter_role`](Node::enter_role).
    pub fn leave_role(&self, role: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, _| nemesis.leave_role(self.id, role));
        }
    }
}
