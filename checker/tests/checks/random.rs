//! A generator of random histories in which any component may misbehave.
//!
//! Each step is a number that encodes an action and its parameters. Any sequence of steps is valid, so a
//! history can be shrunk by removing steps. Smaller numbers select simpler choices.

mod disaster;
mod resource;
mod service;
mod worker;

use std::collections::BTreeSet;
use std::sync::Arc;

use fencepost_checker::history::*;

use crate::story::{LEASE_MS, MS, node_of};

/// Workers *A*, *B*, *C* are on nodes 1, 2, 3; nodes 0 and 4 serve the locks, node 5 the resources.
const WORKERS: u32 = 3;
const SERVERS: [NodeId; 2] = [NodeId(0), NodeId(4)];
const BANK: NodeId = NodeId(5);
const NODES: u32 = 6;

/// An encoded action and its parameters.
pub type Step = (u8, u64);

/// The constraints on generated histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Records {
    /// The history is realistic: paused and dead nodes run no code, and a resource records its data loss.
    Honest,
    /// The history is unconstrained.
    Any,
}

/// Makes a history.
pub fn history(records: Records, setup: u64, steps: &[Step]) -> (Header, Vec<Entry>) {
    let mut world = World::new(records, setup);
    for &(what, how) in steps {
        let mut dice = Dice(how);
        world.now_ns += [1, 2, 0, 20, 500, 3_000, 6_000, 10_001][dice.below(8)] * MS;
        STEPS[what as usize % STEPS.len()](&mut world, &mut dice);
    }
    (world.header, world.entries)
}

/// A number whose entropy is consumed by successive choices.
struct Dice(u64);

impl Dice {
    fn below(&mut self, n: usize) -> usize {
        let n = n as u64;
        let choice = self.0 % n;
        self.0 /= n;
        choice as usize
    }

    /// Picks an option. Earlier options are simpler.
    fn of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Picks an existing item. The last is the simplest.
    fn last_of<'a, T>(&mut self, all: &'a mut [T]) -> Option<&'a mut T> {
        let newest = 4.min(all.len());
        if newest == 0 {
            return None;
        }
        let back = self.below(newest);
        let place = all.len() - 1 - back;
        all.get_mut(place)
    }

    /// Returns `true` with the given odds.
    fn rarely(&mut self, n: usize) -> bool {
        self.below(n) == n - 1
    }
}

/// All actions. Repeated entries have more weight.
const STEPS: &[fn(&mut World, &mut Dice)] = &[
    World::takes,
    World::takes,
    World::reads,
    World::writes,
    World::charges,
    World::runs_out,
    World::releases,
    World::checks,
    World::stops,
    World::disaster,
    World::disaster,
    World::takes,
    World::reads,
    World::writes,
    World::runs_out,
    World::renews,
    World::send_acquire,
    World::grant,
    World::answer_lease,
    World::send_renewal,
    World::renew,
    World::send_release,
    World::end,
    World::revive,
    World::authority,
    World::block,
    World::believe,
    World::lost,
    World::cease,
    World::begin,
    World::send_read,
    World::send_write,
    World::send_charge,
    World::retry,
    World::carry_out,
    World::carry_out,
    World::answer,
    World::answer,
    World::recover,
    World::call,
    World::clock,
    World::message,
    World::link,
    World::die,
];

/// An operation that was invoked.
#[derive(Clone)]
struct Sent {
    op: Op,
    at_ns: u64,
    is_answered: bool,
    /// The latest response from the resource or service.
    said: Option<Said>,
}

#[derive(Clone)]
enum Said {
    Yes(Option<Value>),
    No,
}

/// A grant, as the service knows it.
#[derive(Clone)]
struct Tenancy {
    hold: Hold,
    lock: LockId,
    worker: WorkerId,
    token: Option<u64>,
    servers: BTreeSet<NodeId>,
    ended: BTreeSet<NodeId>,
    executed_ns: u64,
}

/// A resource.
#[derive(Clone)]
struct Account {
    record: Record,
    past: Vec<Record>,
    bar: Option<u64>,
    keys: BTreeSet<u64>,
    seq: u64,
    invoices: Vec<Debit>,
}

struct World {
    header: Header,
    entries: Vec<Entry>,
    now_ns: u64,
    is_honest: bool,
    sent: Vec<Sent>,
    tenancies: Vec<Tenancy>,
    accounts: Vec<Account>,
    /// Each worker's latest read of each resource.
    reads: Vec<Option<(ResourceId, Record)>>,
    still: BTreeSet<NodeId>,
    tokens: u64,
    numbers: u64,
}

impl World {
    fn new(records: Records, setup: u64) -> Self {
        let mut dice = Dice(setup);
        let header = header(&mut dice);
        let account = |resource: &Resource| Account {
            record: Record { version: 0, balance: resource.balance, debits: vec![] },
            past: vec![],
            bar: None,
            keys: BTreeSet::new(),
            seq: 0,
            invoices: vec![],
        };
        World {
            accounts: header.resources.iter().map(account).collect(),
            reads: vec![None; WORKERS as usize],
            header,
            entries: vec![],
            now_ns: 0,
            is_honest: records == Records::Honest,
            sent: vec![],
            tenancies: vec![],
            still: BTreeSet::new(),
            tokens: 0,
            numbers: 0,
        }
    }

    fn record(&mut self, event: Event) {
        let index = self.entries.len() as u64;
        self.entries.push(Entry { index, time_ns: self.now_ns, event });
    }

    /// Time for a request to arrive.
    fn travel(&mut self) {
        self.now_ns += MS;
    }

    fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    /// A worker whose code can run.
    fn worker(&self, dice: &mut Dice) -> Option<WorkerId> {
        let worker = self.any_worker(dice);
        self.can_act(worker).then_some(worker)
    }

    fn any_worker(&self, dice: &mut Dice) -> WorkerId {
        WorkerId(dice.below(WORKERS as usize) as u32)
    }

    fn can_act(&self, worker: WorkerId) -> bool {
        !self.is_honest || !self.still.contains(&node_of(worker))
    }

    /// A lock, most often the first one.
    fn lock(&self, dice: &mut Dice) -> LockId {
        LockId(if dice.rarely(4) { self.header.locks.len() as u32 - 1 } else { 0 })
    }

    fn resource(&self, dice: &mut Dice) -> ResourceId {
        ResourceId(if dice.rarely(4) { self.header.resources.len() as u32 - 1 } else { 0 })
    }

    fn server(dice: &mut Dice) -> NodeId {
        if dice.rarely(5) { SERVERS[1] } else { SERVERS[0] }
    }

    /// Picks the grant under which a worker acts: its own latest, or an arbitrary one.
    fn tenancy(&self, worker: WorkerId, dice: &mut Dice) -> Option<Tenancy> {
        if dice.rarely(8) {
            return dice.last_of(&mut self.tenancies.clone()).cloned();
        }
        self.tenancies.iter().rev().find(|tenancy| tenancy.worker == worker).cloned()
    }

    fn begin(&mut self, dice: &mut Dice) {
        let Some(worker) = self.worker(dice) else { return };
        let hold = self.tenancy(worker, dice).map(|tenancy| tenancy.hold);
        let job = JobId(dice.below(4) as u64);
        self.record(Event::Begin(Begin { worker, job, hold }));
    }

    fn stops(&mut self, dice: &mut Dice) {
        let node = NodeId(1 + dice.below(NODES as usize) as u32 % NODES);
        let fault = if self.still.remove(&node) {
            Nemesis::Resume { node }
        } else {
            self.still.insert(node);
            Nemesis::Stop { node, kind: StopKind::Gc }
        };
        self.record(Event::Nemesis(fault));
    }

    fn die(&mut self, dice: &mut Dice) {
        let node = NodeId(dice.below(NODES as usize) as u32);
        let fault = if self.still.remove(&node) {
            Nemesis::Restart { node }
        } else {
            self.still.insert(node);
            dice.of(&[Nemesis::Exit { node }, Nemesis::Kill { node }, Nemesis::PowerOff { node }])
        };
        self.record(Event::Nemesis(fault));
    }

    fn clock(&mut self, dice: &mut Dice) {
        let node = NodeId(dice.below(NODES as usize) as u32);
        let by_ns = dice.of(&[-20_000, 20_000, 1, -1]) * MS as i64;
        let ppm = dice.of(&[0, -500_000, 1_000_000, 200]);
        let rate = Nemesis::ClockRate { node, wall_ppm: ppm, monotonic_ppm: ppm };
        let fault = if dice.rarely(3) { rate } else { Nemesis::ClockStep { node, by_ns } };
        self.record(Event::Nemesis(fault));
    }

    fn message(&mut self, dice: &mut Dice) {
        let (from, to) = Self::ends_of_a_link(dice);
        let op = dice.last_of(&mut self.sent).map(|sent| sent.op.op);
        let op = op.filter(|_| !dice.rarely(4));
        let held = Nemesis::HoldMessage { from, to, op };
        self.record(Event::Nemesis(dice.of(&[held, Nemesis::DeliverMessage { from, to, op }])));
    }

    fn link(&mut self, dice: &mut Dice) {
        let (from, to) = Self::ends_of_a_link(dice);
        self.record(Event::Nemesis(dice.of(&[Nemesis::Cut { from, to }, Nemesis::Heal { from, to }])));
    }

    fn ends_of_a_link(dice: &mut Dice) -> (NodeId, NodeId) {
        let worker = NodeId(1 + dice.below(WORKERS as usize) as u32);
        let other = dice.of(&[SERVERS[0], BANK, SERVERS[1]]);
        dice.of(&[(worker, other), (other, worker)])
    }
}

fn header(dice: &mut Dice) -> Header {
    let fence = dice.of(&FenceMode::ALL);
    let tokens = dice.of(&[
        TokenOrigin::WithGrant,
        TokenOrigin::None,
        TokenOrigin::Apart,
        TokenOrigin::Clock,
        TokenOrigin::Shared,
    ]);
    let lock = Lock {
        name: "lock".into(),
        service: !dice.rarely(8),
        ttl_ns: LEASE_MS * MS,
        clock_rate_bound_ppm: dice.of(&[0, 0, 200_000]),
        granularity_ns: dice.of(&[0, 0, MS]),
        lock_delay_ns: dice.of(&[0, 0, 15_000 * MS]),
        by_session: false,
        tokens,
    };
    let resource = Resource { name: "ledger".into(), fence, with_lock: false, balance: 1000 };
    let worker = |id: u32, dice: &mut Dice| Worker {
        name: format!("worker-{id}"),
        node: NodeId(id + 1),
        check: dice.of(&[CheckDepth::BeforeWrite, CheckDepth::None, CheckDepth::Timer]),
        renew_every_ns: dice.of(&[None, Some(3_000 * MS)]),
        retry: dice.of(&[RetryPolicy::Never, RetryPolicy::Identical, RetryPolicy::Recompute]),
        restart: dice.of(&[RestartPolicy::Forget, RestartPolicy::Ask, RestartPolicy::Redo]),
    };
    Header {
        schema: SCHEMA.into(),
        nodes: ["server", "a", "b", "c", "other-server", "bank"].map(String::from).into(),
        workers: (0..WORKERS).map(|id| worker(id, dice)).collect(),
        locks: vec![lock; dice.of(&[1, 2])],
        resources: vec![resource; dice.of(&[1, 2])],
    }
}

fn shared(record: &Record) -> Value {
    Value::Record(Arc::new(record.clone()))
}
