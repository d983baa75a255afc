//! A test fixture: a world with 1 ms links, a log in true time, and fault constructors.

#![allow(dead_code, reason = "each test file uses its own part")]

pub mod schedules;

use std::cell::RefCell;
use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target, Trigger};
use fencepost_sim::{Connection, HostId, Inbox, Incoming, Latency, Message, Node, NodeId, Probe, World};

/// A message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Num(pub u64);

impl Message for Num {
    fn operation(&self) -> Option<u64> {
        Some(self.0)
    }
}

/// An event log in true time.
#[derive(Clone)]
pub struct Log {
    probe: Probe,
    lines: Rc<RefCell<Vec<String>>>,
}

impl Log {
    pub fn of(world: &World) -> Self {
        Log { probe: world.probe(), lines: Rc::default() }
    }

    pub fn add(&self, what: impl std::fmt::Display) {
        let now = Duration::from_nanos(self.probe.now_ns());
        self.lines.borrow_mut().push(format!("{now:?} {what}"));
    }

    pub fn debug(&self, what: impl std::fmt::Debug) {
        self.add(format_args!("{what:?}"));
    }

    pub fn lines(&self) -> Vec<String> {
        self.lines.borrow().clone()
    }

    pub fn probe(&self) -> &Probe {
        &self.probe
    }
}

/// A world and its log.
pub struct Stage {
    pub world: World,
    pub log: Log,
}

impl Stage {
    pub fn new(seed: u64) -> Self {
        let mut world = World::new(seed);
        world.set_latency(Latency::Constant(ms(1)));
        let log = Log::of(&world);
        Stage { world, log }
    }

    pub fn latency(mut self, latency: Latency) -> Self {
        self.world.set_latency(latency);
        self
    }

    pub fn node<F>(mut self, name: &str, boot: impl Fn(Node, Log) -> F + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        let host = self.world.add_host();
        self.node_on(host, name, boot)
    }

    pub fn node_on<F>(mut self, host: HostId, name: &str, boot: impl Fn(Node, Log) -> F + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        let log = self.log.clone();
        self.world.add_node_on(host, name, move |node| boot(node, log.clone()));
        self
    }

    /// Adds the node "client", which connects to "server" and then runs `talk` with the connection.
    pub fn client(self, talk: impl AsyncFn(Node, Log, Connection<Num, Num>) + Copy + 'static) -> Self {
        self.node("client", move |node, log| async move {
            let server = connect(&node, "server").await;
            talk(node, log, server).await;
        })
    }

    /// Adds a node that serves "echo", works for `work` on each request, and logs what it receives.
    pub fn echo(self, name: &str, work: Duration) -> Self {
        self.node(name, move |node, log| async move {
            let inbox = inbox(&node);
            loop {
                match inbox.recv().await {
                    (peer, Incoming::Message(Num(number))) => {
                        log.add(format_args!("got {number}"));
                        if work > Duration::ZERO {
                            node.work("serve", work).await;
                        }
                        peer.send(Num(number));
                    }
                    (_, Incoming::Ended(how)) => log.add(format_args!("ended {how:?}")),
                }
            }
        })
    }

    pub fn fault(mut self, what: FaultKind, target: Target, when: Trigger, lasts: Option<Duration>) -> Self {
        self.world.add_faults(&[fault(what, target, when, lasts)]);
        self
    }

    /// Also logs fault events.
    pub fn observed(mut self) -> Self {
        let log = self.log.clone();
        self.world.observe_faults(move |notice| log.add(format_args!("{notice:?}")));
        self
    }

    /// Runs for at most an hour and returns the log.
    pub fn run(self) -> Vec<String> {
        self.run_for(secs(3600))
    }

    pub fn run_for(mut self, limit: Duration) -> Vec<String> {
        self.world.run(limit);
        self.log.lines()
    }
}

/// A stage whose node "server" echoes each request at once.
pub fn echo_server() -> Stage {
    Stage::new(1).echo("server", ms(0))
}

/// A stage whose node "a" works for `duration` at the point "step", and then logs "done".
pub fn working_for(duration: Duration) -> Stage {
    Stage::new(1).node("a", move |node, log| async move {
        node.work("step", duration).await;
        log.add("done");
    })
}

/// A stage whose node "a" sleeps for `duration`, and then logs "done".
pub fn sleeping_for(duration: Duration) -> Stage {
    Stage::new(1).node("a", move |node, log| async move {
        node.sleep(duration).await;
        log.add("done");
    })
}

/// Spawns a task that sleeps for `delay` and then logs `what`.
pub fn spawn_timer(node: &Node, log: &Log, delay: Duration, what: impl std::fmt::Display + 'static) {
    let (sleeper, log) = (node.clone(), log.clone());
    node.spawn(async move {
        sleeper.sleep(delay).await;
        log.add(what);
    });
}

/// Sends each request back, until a connection ends.
pub async fn echo_requests(inbox: &Inbox<Num, Num>) {
    while let (peer, Incoming::Message(number)) = inbox.recv().await {
        peer.send(number);
    }
}

/// The service "echo" of a node.
pub fn inbox(node: &Node) -> Inbox<Num, Num> {
    node.bind("echo")
}

/// A connection to the service "echo" of a node.
pub async fn connect(node: &Node, to: &str) -> Connection<Num, Num> {
    node.connect(node.lookup(to), "echo").await.expect("the service is bound")
}

pub fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

pub fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

pub fn ns(duration: Duration) -> i64 {
    duration.as_nanos() as i64
}

pub fn fault(kind: FaultKind, target: Target, trigger: Trigger, lasts: Option<Duration>) -> Fault {
    Fault { kind, target, trigger, duration_ns: lasts.map(ns) }
}

pub fn pause() -> FaultKind {
    FaultKind::Pause { cause: PauseCause::Gc }
}

pub fn cut(to: &str) -> FaultKind {
    FaultKind::Cut { to: node(to), both_ways: false }
}

pub fn node(name: &str) -> Target {
    Target::Node(name.to_owned())
}

pub fn role(name: &str) -> Target {
    Target::Role(name.to_owned())
}

pub fn at(time: Duration) -> Trigger {
    Trigger::Time { ns: ns(time) }
}

pub fn point(name: &str, passing: i64) -> Trigger {
    Trigger::Point { name: name.to_owned(), passing }
}

pub fn event(name: &str, occurrence: i64, after: Duration) -> Trigger {
    Trigger::Event { name: name.to_owned(), occurrence, after_ns: ns(after) }
}

pub fn for_ms(time: u64) -> Option<Duration> {
    Some(ms(time))
}

/// The first node that was added.
pub const FIRST: NodeId = NodeId(0);
