//! A test fixture with a Redis server and clients that send raw commands.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{OpId, WorkerId};
use fencepost_models::base::rpc::{NoReply, Rpc, Traced};
use fencepost_models::client::lock::Service;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::recording::recorder::Recorder;
use fencepost_models::systems::redis::{Command, Redis, Reply};
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};
use fencepost_sim::{DiskStep, Latency, Node, Trace, World};

use crate::support::runs::{choose, unfenced_ledger};

const LATENCY: Duration = Duration::from_micros(50);

/// A world in which a server runs.
pub struct Stage {
    world: World,
    faults: Vec<Fault>,
    clients: u32,
    finished: Rc<Cell<u32>>,
    seen: Rc<Seen>,
}

/// The result of a run.
#[derive(Default)]
pub struct Seen {
    /// When fsyncs began, in milliseconds from the start.
    pub fsyncs_ms: RefCell<Vec<u64>>,
    /// The values that clients reported.
    pub reported: RefCell<Vec<i64>>,
}

/// Builds a run's settings from these choices.
pub fn config(seed: u64, lock: &str, words: &[(&str, &str)]) -> RunConfig {
    let mut config = unfenced_ledger(seed, lock);
    for (name, word) in words {
        choose(&mut config, name, word);
    }
    config
}

impl Stage {
    /// A server with this `redis_persistence`.
    pub fn new(persistence: &str) -> Self {
        Stage::of(&config(1, "redis", &[("redis_persistence", persistence)]))
    }

    pub fn of(config: &RunConfig) -> Self {
        let mut world = World::new(config.seed);
        world.set_latency(Latency::Uniform(LATENCY..=LATENCY));
        let recorder = Recorder::new(world.probe());
        let redis = Redis::start(&mut world, &recorder, config);
        world.observe_faults(move |notice| redis.on_fault(notice));
        let (probe, seen) = (world.probe(), Rc::<Seen>::default());
        let seen_by_trace = seen.clone();
        world.trace(move |step| {
            if matches!(step, Trace::Disk { step: DiskStep::Syncing, .. }) {
                seen_by_trace.fsyncs_ms.borrow_mut().push(probe.now_ns() / 1_000_000);
            }
        });
        Stage { world, faults: Vec::new(), clients: 0, finished: Rc::default(), seen }
    }

    /// Injects a server fault between two times in milliseconds. Equal times make it permanent.
    pub fn fault(self, what: FaultKind, from_ms: i64, to_ms: i64) -> Self {
        self.fault_of("redis", what, from_ms, to_ms)
    }

    pub fn fault_of(mut self, node: &str, kind: FaultKind, from_ms: i64, to_ms: i64) -> Self {
        let (target, trigger) = (Target::Node(node.to_owned()), Trigger::Time { ns: from_ms * 1_000_000 });
        let duration_ns = (to_ms > from_ms).then_some((to_ms - from_ms) * 1_000_000);
        self.faults.push(Fault { kind, target, trigger, duration_ns });
        self
    }

    /// Adds a client, which must run to completion.
    pub fn client(mut self, script: impl AsyncFn(Client) + Copy + 'static) -> Self {
        self.clients += 1;
        let (finished, seen) = (self.finished.clone(), self.seen.clone());
        self.world.add_node(&format!("client-{}", self.clients), move |node| {
            let (finished, seen) = (finished.clone(), seen.clone());
            async move {
                script(Client::new(&node, &seen, Duration::from_secs(10))).await;
                finished.set(finished.get() + 1);
            }
        });
        self
    }

    /// Runs until all clients have finished.
    pub fn run(mut self) -> Rc<Seen> {
        self.world.add_faults(&self.faults);
        self.world.run(Duration::from_secs(600));
        assert_eq!(self.finished.get(), self.clients, "a client has not come to its end");
        self.seen
    }
}

/// One connection to the server.
pub struct Client {
    pub node: Node,
    seen: Rc<Seen>,
    redis: Rpc<Traced<Command>, Reply>,
}

impl Client {
    fn new(node: &Node, seen: &Rc<Seen>, patience: Duration) -> Self {
        let redis = Rpc::new(node, node.lookup("redis"), "redis", patience);
        Client { node: node.clone(), seen: seen.clone(), redis }
    }

    /// Opens another connection with a shorter timeout.
    pub fn impatient(&self, patience_ms: u64) -> Client {
        Client::new(&self.node, &self.seen, Duration::from_millis(patience_ms))
    }

    /// Reports a value to the test.
    pub fn report(&self, what: i64) {
        self.seen.reported.borrow_mut().push(what);
    }

    /// Waits until a time given in milliseconds from the start.
    pub async fn at(&self, ms: u64) {
        let now = Duration::from_nanos(self.node.monotonic_ns());
        self.node.sleep(Duration::from_millis(ms).saturating_sub(now)).await;
    }

    pub async fn try_call(&self, request: Command) -> Result<Reply, NoReply> {
        let traced = Traced { op: OpId(1), worker: WorkerId(0), hold: None, request };
        self.redis.call(traced).await.map(|replied| replied.reply)
    }

    pub async fn call(&self, request: Command) -> Reply {
        self.try_call(request).await.unwrap()
    }

    /// `SET key x NX PX px`.
    pub async fn acquires(&self, key: &str, px: i64) -> bool {
        self.call(set_nx(key, px)).await == Reply::Ok
    }

    /// `PTTL key`.
    pub async fn pttl(&self, key: &str) -> i64 {
        match self.call(Command::Pttl { key: key.into() }).await {
            Reply::Integer(ms) => ms,
            reply => panic!("PTTL replies {reply:?}"),
        }
    }
}

pub fn set_nx(key: &str, px: i64) -> Command {
    Command::SetNxPx { key: key.into(), value: "x".into(), px }
}
