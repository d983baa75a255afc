//! Nodes, and the handle by which their code sees the world.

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

use crate::clock::{nanos, signed};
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

/// The handle by which the code of a node sees the world: its own clocks, connections and disk, and nothing
/// of true time or of other nodes.
///
/// A handle belongs to one incarnation. After a kill nothing that is done with it has an effect, and what is
/// awaited on it never ends.
#[derive(Clone)]
pub struct Node {
    pub(crate) core: Rc<Core>,
    pub(crate) id: NodeId,
    pub(crate) incarnation: u32,
    status: Rc<ProcessStatus>,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.id.0)
    }
}

/// A time-out passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

/// Who it is.
impl Node {
    pub(crate) fn new(core: &Rc<Core>, id: NodeId, incarnation: u32) -> Self {
        Node { core: core.clone(), id, incarnation, status: core.hosts.borrow().status(id).clone() }
    }

    /// Which node this is.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The name by which other nodes look it up.
    pub fn name(&self) -> String {
        self.core.hosts.borrow().name(self.id).to_owned()
    }

    /// Whether this incarnation still lives: code of a killed one may run on to its next await.
    pub fn is_alive(&self) -> bool {
        self.status.is_current(self.incarnation)
    }

    /// The node of this name.
    ///
    /// # Panics
    /// If there is none: names are wired by whoever builds the world.
    pub fn lookup(&self, name: &str) -> NodeId {
        self.core.hosts.borrow().node_id(name).unwrap_or_else(|| panic!("no node is called {name:?}"))
    }
}

/// Time, as the node's clocks show it.
impl Node {
    /// The wall clock: nanoseconds since 1970, as this node believes.
    pub fn wall_ns(&self) -> i64 {
        let hosts = self.core.hosts.borrow();
        hosts.wall(hosts.host_of(self.id)).read(self.core.agenda.now_ns())
    }

    /// The wall clock in whole milliseconds since 1970.
    pub fn wall_ms(&self) -> i64 {
        self.wall_ns().div_euclid(1_000_000)
    }

    /// The monotonic clock: nanoseconds since the host's last start, never going back.
    pub fn monotonic_ns(&self) -> u64 {
        let hosts = self.core.hosts.borrow();
        let reading = hosts.monotonic(hosts.host_of(self.id)).read(self.core.agenda.now_ns());
        u64::try_from(reading).expect("a monotonic clock starts at 0 and never goes back")
    }

    /// What the monotonic clock shows when `duration` has passed.
    pub(crate) fn monotonic_deadline(&self, duration: Duration) -> i64 {
        signed(self.monotonic_ns().saturating_add(nanos(duration)))
    }

    /// Waits by the monotonic clock, from the call on. Overdue after a pause, it ends at the resume.
    pub fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + use<> {
        self.wait(Activity::Foreground, duration)
    }

    /// Waits like [`sleep`](Node::sleep), for the next heartbeat, election or other housekeeping that never ends:
    /// a run in which nothing else is left to happen is over.
    pub fn idle(&self, duration: Duration) -> impl Future<Output = ()> + use<> {
        self.wait(Activity::Idle, duration)
    }

    fn wait(&self, activity: Activity, duration: Duration) -> impl Future<Output = ()> + use<> {
        let target = self.monotonic_deadline(duration);
        let (core, basis) = (self.core.clone(), Basis::Monotonic(self.id));
        async move { Timer::at_reading(&core, basis, activity, target).await }
    }

    /// Waits until the wall clock shows `wall_ns`; a step of the clock may bring that forward or put it off.
    pub async fn sleep_until_wall(&self, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(self.id), Activity::Foreground, wall_ns).await;
    }

    /// Waits like [`sleep_until_wall`](Node::sleep_until_wall), for what no run needs to go on for.
    pub async fn idle_until_wall(&self, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(self.id), Activity::Idle, wall_ns).await;
    }

    /// Ends with the future, or with [`Elapsed`] once the monotonic clock has gone on by `duration`. If both
    /// are due when the process gets to run, the future wins.
    ///
    /// # Errors
    /// [`Elapsed`]: the future is dropped; what it had sent stays sent.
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

/// Work, and where it can be stopped.
impl Node {
    /// Computes for a while, at a named point. A pause stops the work and the rest follows after the resume.
    ///
    /// A fault that is aimed at a passing of this point fires at its entry.
    pub async fn work(&self, point: &'static str, duration: Duration) {
        self.pass(point);
        // Even work that takes no time is an event of its own, after the fault: the code does not run on.
        Timer::running(&self.core, self.id, nanos(duration)).await;
    }

    /// Passes a named point at which no time is spent: only a fault that is aimed at it makes the code wait.
    pub async fn point(&self, point: &'static str) {
        if self.pass(point) {
            Timer::running(&self.core, self.id, 0).await;
        }
    }

    fn pass(&self, point: &'static str) -> bool {
        self.is_alive() && self.core.nemesis(|nemesis, agenda| nemesis.pass_point(agenda, self.id, point))
    }

    /// Runs another task of this node, beside the present one.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) -> Task {
        Task::new(self, self.core.spawn(self.id, self.incarnation, task))
    }

    /// A number drawn from the node's own stream. A dead process draws the lowest.
    ///
    /// # Panics
    /// If the range is empty.
    pub fn draw(&self, range: RangeInclusive<u64>) -> u64 {
        if !self.is_alive() {
            return *range.start();
        }
        self.core.hosts.borrow_mut().stream(self.id).between(*range.start(), *range.end())
    }

    /// A duration drawn from the node's own stream.
    ///
    /// # Panics
    /// If the range is empty.
    pub fn draw_duration(&self, range: RangeInclusive<Duration>) -> Duration {
        Duration::from_nanos(self.draw(nanos(*range.start())..=nanos(*range.end())))
    }
}

/// Its end.
impl Node {
    /// Waits until the process is asked to end, as by SIGTERM. From this call on, that is up to its own code, which calls
    /// [`exit`](Node::exit) when it is ready; if it is asked once more, it can wait for that, too. A process that never
    /// waits for it ends at once.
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

    /// Ends this process: its kernel closes its connections. With `restarts_after`, whoever watches over it starts it
    /// again so much later. What its code does between this call and its next await has no effect.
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

    /// Lets something happen after `delay`, though this process is gone by then.
    fn run_detached_after(&self, delay: Duration, act: impl FnOnce(&Rc<Core>) + 'static) {
        let core = self.core.clone();
        let target = signed(core.agenda.now_ns().saturating_add(nanos(delay)));
        self.core.agenda.engine.spawn(Box::pin(async move {
            Timer::at_reading(&core, Basis::True, Activity::Idle, target).await;
            act(&core);
        }));
    }
}

/// Its host.
impl Node {
    /// Switches the host off and on again, as its watchdog does: whatever runs on it is gone, and so is what was not synced.
    /// It takes so long to boot.
    pub fn reset_host(&self, boots_in: Duration) {
        if !self.is_alive() {
            return;
        }
        let host = self.core.cut_power_of(self.id);
        self.run_detached_after(boots_in, move |core| core.power_on(host));
    }
}

/// What faults go by.
impl Node {
    /// Says that something happened after which a fault may begin.
    pub fn mark(&self, event: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, agenda| nemesis.mark(agenda, self.id, event));
        }
    }

    /// Plays a role from now on, so that faults can aim at it.
    pub fn enter_role(&self, role: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, agenda| nemesis.enter_role(agenda, self.id, role));
        }
    }

    /// Plays a role no longer.
    pub fn leave_role(&self, role: &'static str) {
        if self.is_alive() {
            self.core.nemesis(|nemesis, _| nemesis.leave_role(self.id, role));
        }
    }
}
