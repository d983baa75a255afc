//! The simulator's invariants hold in small random worlds under random faults.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use crate::support::schedules::{kinds, schedules};
use crate::support::{Log, ms, secs};
use fencepost_sim::fault::{Fault, FaultKind};
use fencepost_sim::{FaultEvent, HostId, Incoming, Latency, Message, Node, NodeId, RunEnd, World};
use proptest::prelude::*;

/// A message's sequence number on its connection, from 1. Messages from a dead process have none.
#[derive(Clone)]
struct Numbered(u64);

impl Message for Numbered {}

/// The parameters of a world.
#[derive(Clone, Debug)]
struct Plan {
    seed: u64,
    nodes: u32,
    /// Nodes are assigned to hosts round-robin.
    hosts: u32,
    latency_ms: (u64, u64),
    fsync_ms: (u64, u64),
    drift_ppm: Vec<(i64, i64)>,
    faults: Vec<Fault>,
}

/// An external observer that checks the invariants.
#[derive(Default)]
struct Witness {
    /// The latest incarnation of each node, and whether it is paused and alive.
    incarnations: RefCell<BTreeMap<u32, (u64, bool, bool)>>,
    monotonic: RefCell<BTreeMap<u32, u64>>,
    /// Each node's latest write, and the part that an honest `fsync` acknowledged.
    written: RefCell<BTreeMap<u32, u64>>,
    synced: RefCell<BTreeMap<u32, u64>>,
    /// Whether each node's disk lies, and the number of fault events that said so.
    lies: RefCell<BTreeMap<u32, (bool, u32)>>,
    /// Whether the node's host lost power since the last boot.
    lost_power: RefCell<BTreeMap<u32, bool>>,
}

/// One incarnation of a node.
#[derive(Clone)]
struct Life {
    node: Node,
    incarnation: u64,
    witness: Rc<Witness>,
    log: Log,
}

impl Witness {
    fn notice(&self, notice: &FaultEvent) {
        let change = |node: &NodeId, change: &dyn Fn(&mut (u64, bool, bool))| {
            change(self.incarnations.borrow_mut().get_mut(&node.0).expect("a node has booted"));
        };
        match notice {
            FaultEvent::Stop { node, .. } | FaultEvent::Busy { node } => {
                change(node, &|state| state.1 = true)
            }
            // If the other one is not over, less is checked until it is.
            FaultEvent::Resume { node } | FaultEvent::Yield { node } => {
                change(node, &|state| state.1 = false)
            }
            FaultEvent::Exit { node } | FaultEvent::Kill { node } => change(node, &|state| state.2 = false),
            FaultEvent::PowerOff { node } => {
                change(node, &|state| state.2 = false);
                self.lost_power.borrow_mut().insert(node.0, true);
                // It resets with the host.
                self.monotonic.borrow_mut().remove(&node.0);
            }
            FaultEvent::Disk { node, lies, .. } => {
                let mut all = self.lies.borrow_mut();
                let entry = all.entry(node.0).or_default();
                *entry = (*lies, entry.1 + u32::from(*lies));
                if *lies {
                    // The node may wrongly consider a replacement durable, and lose both versions.
                    self.synced.borrow_mut().remove(&node.0);
                }
            }
            _ => {}
        }
    }

    fn boot(self: &Rc<Self>, node: &Node, log: &Log) -> Life {
        let mut incarnations = self.incarnations.borrow_mut();
        let entry = incarnations.entry(node.id().0).or_insert((0, false, false));
        assert!(!entry.2, "a process is started while another one lives");
        *entry = (entry.0 + 1, false, true);
        Life { node: node.clone(), incarnation: entry.0, witness: self.clone(), log: log.clone() }
    }
}

impl Life {
    /// Asserts that the process is alive and not paused. Called after each await.
    fn runs(&self, what: impl std::fmt::Display) {
        let id = self.node.id().0;
        let (incarnation, stopped, lives) = self.witness.incarnations.borrow()[&id];
        assert!(
            lives && incarnation == self.incarnation && self.node.is_alive(),
            "the dead of {id} act: {what}"
        );
        assert!(!stopped, "a stopped process acts: {id} {what}");
        let now = self.node.monotonic_ns();
        let before = self.witness.monotonic.borrow_mut().insert(id, now).unwrap_or(0);
        assert!(before <= now, "a monotonic clock went back");
        self.log.add(format_args!("{id}.{incarnation} {what} {}", self.node.wall_ns()));
    }

    /// Serves "count": what arrives on a connection is numbered 1, 2, 3 and so on until its end.
    async fn serve(self) {
        let inbox = self.node.bind::<Numbered, Numbered>("count");
        let mut next: BTreeMap<u32, Option<u64>> = BTreeMap::new();
        loop {
            let (peer, incoming) = inbox.recv().await;
            let expected = next.entry(peer.connection()).or_insert(Some(1));
            let number = expected.expect("nothing arrives after the end");
            match incoming {
                Incoming::Message(Numbered(got)) => {
                    assert_eq!(got, number, "in order and at most once");
                    *expected = Some(number + 1);
                    self.runs(format_args!("serves {got} of {}", peer.connection()));
                    self.node.work("serve", ms(1)).await;
                    self.runs("answers");
                    peer.send(Numbered(got));
                }
                Incoming::Ended(how) => {
                    *expected = None;
                    self.runs(format_args!("reads {how:?} of {}", peer.connection()));
                }
            }
        }
    }

    /// Talks to all other nodes in turn.
    async fn ask(self, nodes: u32) {
        for round in 0.. {
            let to = NodeId((self.node.id().0 + 1 + round % (nodes - 1)) % nodes);
            let opened =
                self.node.timeout(ms(200), self.node.connect::<Numbered, Numbered>(to, "count")).await;
            self.runs(format_args!("connects to {}", to.0));
            let Ok(Ok(connection)) = opened else {
                self.node.sleep(ms(50)).await;
                continue;
            };
            let connection = Rc::new(connection);
            let _last_word = LastWord { life: self.clone(), connection: connection.clone() };
            let (mut sent, mut answered) = (0, 0);
            for _ in 0..self.node.draw(1..=5) {
                for _ in 0..self.node.draw(1..=3) {
                    sent += 1;
                    connection.send(Numbered(sent));
                }
                self.node.work("ask", self.node.draw_duration(ms(0)..=ms(30))).await;
                self.runs("asks");
                match self.node.timeout(ms(40), connection.recv()).await {
                    Ok(Ok(Numbered(got))) => {
                        answered += 1;
                        assert_eq!(got, answered, "in order and at most once");
                        assert!(got <= sent, "every response has a request");
                    }
                    Ok(Err(end)) => {
                        assert_eq!(connection.recv().await.map(|_| ()), Err(end), "nothing after the end");
                        break;
                    }
                    Err(_) => {}
                }
                self.runs("goes on");
            }
            self.node.mark("round");
        }
    }

    /// Sends occasional messages, and checks that every received one was sent.
    async fn gossip(self, nodes: u32) {
        let port = self.node.datagrams::<Numbered>("gossip");
        for number in 1.. {
            port.send(NodeId(self.node.draw(0..=u64::from(nodes) - 1) as u32), Numbered(number));
            self.node.sleep(self.node.draw_duration(ms(1)..=ms(60))).await;
            while let Ok((from, Numbered(heard))) = self.node.timeout(ms(0), port.recv()).await {
                self.runs(format_args!("hears {heard} of {}", from.0));
                assert!(heard > 0, "the dead of {} speak", from.0);
            }
        }
    }

    /// Keeps a counter on the disk: the length of a file.
    async fn count(self) {
        let (id, disk) = (self.node.id().0, self.node.disk());
        let file = format!("counter of {id}");
        let mut counter = disk.length(&file).unwrap_or(0) as u64;
        let written = self.witness.written.borrow_mut().insert(id, counter).unwrap_or(0);
        let synced = self.witness.synced.borrow().get(&id).copied().unwrap_or(0);
        if self.witness.lost_power.borrow_mut().insert(id, false) == Some(true) {
            assert!(
                synced <= counter && counter <= written,
                "an honest fsync lost {synced}: found {counter}"
            );
        } else {
            assert_eq!(counter, written, "the page cache survives a kill");
        }
        assert_eq!(disk.length("tomb"), None, "a destructor had an effect");
        // An fsync may have failed after its caller died.
        self.write_anew(&file, counter).await;
        loop {
            if disk.append(&file, &[1]).is_ok() {
                counter += 1;
                self.witness.written.borrow_mut().insert(id, counter);
            }
            if self.node.draw(0..=2) == 0 {
                let before = self.lies();
                // The name, too: the disk may have lied when the file was replaced.
                if disk.fsync(&file).await.is_ok() && disk.sync_directory().await.is_ok() {
                    self.synced(before, counter);
                } else {
                    self.write_anew(&file, counter).await;
                }
            }
            self.node.enter_role("writer");
            self.node.sleep(self.node.draw_duration(ms(1)..=ms(80))).await;
            self.runs("wakes");
            self.node.leave_role("writer");
        }
    }

    async fn write_anew(&self, file: &str, counter: u64) {
        let before = self.lies();
        while self.node.disk().replace(file, vec![1; counter as usize]).await.is_err() {
            self.node.sleep(ms(20)).await;
        }
        self.synced(before, counter);
    }

    fn lies(&self) -> (bool, u32) {
        self.witness.lies.borrow().get(&self.node.id().0).copied().unwrap_or_default()
    }

    /// Records a successful `fsync`, which guarantees durability unless the disk has lied since it began.
    fn synced(&self, before: (bool, u32), counter: u64) {
        self.runs("synced");
        if !before.0 && before == self.lies() {
            self.witness.synced.borrow_mut().insert(self.node.id().0, counter);
        }
    }
}

/// Attempts side effects on drop, none of which may be visible if the process is dead.
struct LastWord {
    life: Life,
    connection: Rc<fencepost_sim::Connection<Numbered, Numbered>>,
}

impl Drop for LastWord {
    fn drop(&mut self) {
        let node = &self.life.node;
        if !node.is_alive() {
            self.connection.send(Numbered(0));
            node.datagrams::<Numbered>("gossip").send(NodeId(0), Numbered(0));
            node.disk().append("tomb", &[1]).expect("a dead process sees no error");
            node.enter_role("ghost");
            node.mark("round");
            let other = self.life.clone();
            node.spawn(async move { other.runs("from the grave") });
        }
    }
}

fn run(plan: &Plan, is_traced: bool) -> (u64, Vec<String>) {
    let mut world = World::new(plan.seed);
    let (low, high) = plan.latency_ms;
    world.set_latency(Latency::Uniform(ms(low)..=ms(high)));
    let witness = Rc::new(Witness::default());
    let log = Log::of(&world);
    let nodes = plan.nodes;
    let hosts: Vec<HostId> = (0..plan.hosts).map(|_| world.add_host()).collect();
    for index in 0..nodes {
        let (witness, log) = (witness.clone(), log.clone());
        let host = hosts[(index % plan.hosts) as usize];
        let id = world.add_node_on(host, &format!("n{index}"), move |node| {
            let (witness, log) = (witness.clone(), log.clone());
            async move {
                let life = witness.boot(&node, &log);
                node.spawn(life.clone().ask(nodes));
                node.spawn(life.clone().count());
                node.spawn(life.clone().gossip(nodes));
                node.enter_role("node");
                life.serve().await;
            }
        });
        world.set_fsync(id, ms(plan.fsync_ms.0)..=ms(plan.fsync_ms.1));
        let (wall, monotonic) = plan.drift_ppm[index as usize];
        world.set_clock(id, wall * 1000, wall, monotonic);
    }
    let seen = witness.clone();
    let notices = log.clone();
    world.observe_faults(move |notice| {
        seen.notice(notice);
        notices.add(format_args!("{notice:?}"));
    });
    if is_traced {
        world.trace(|_| ());
    }
    world.add_faults(&plan.faults);
    let end = world.run(secs(5));
    assert_ne!(end, RunEnd::Stopped);
    (world.digest(), log.lines())
}

/// All faults except a backup restore, which voids every durability guarantee.
fn honest_kinds() -> Vec<FaultKind<Range<i64>>> {
    kinds().into_iter().filter(|kind| !matches!(kind, FaultKind::RestoreBackup)).collect()
}

fn plan() -> impl Strategy<Value = Plan> {
    let drift = proptest::collection::vec((-500_000..500_000i64, -500_000..500_000i64), 4);
    let ranges = (0..5u64, 0..20u64, 0..5u64, 0..40u64);
    let numbers = (2..=4u32, 1..=4u32);
    (0..1u64 << 53, numbers, ranges, drift, schedules(honest_kinds(), 12)).prop_map(
        |(seed, (nodes, hosts), ranges, drift_ppm, faults)| Plan {
            seed,
            nodes,
            hosts: hosts.min(nodes),
            latency_ms: (ranges.0, ranges.0 + ranges.1),
            fsync_ms: (ranges.2, ranges.2 + ranges.3),
            drift_ppm,
            faults,
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// The assertions are in the node code and the observer. Tracing disables the fast path for messages on
    /// healthy links.
    #[test]
    fn invariants_hold_with_and_without_tracing(plan in plan()) {
        let (first, second) = (run(&plan, false), run(&plan, true));
        prop_assert_eq!(first.0, second.0);
        prop_assert_eq!(first.1, second.1);
    }
}

#[test]
fn the_random_worlds_are_not_vacuous() {
    let drift_ppm = vec![(0, 0); 4];
    let plan = Plan {
        seed: 1,
        nodes: 3,
        hosts: 3,
        latency_ms: (1, 5),
        fsync_ms: (1, 5),
        drift_ppm,
        faults: Vec::new(),
    };
    let (_, log) = run(&plan, false);
    for what in ["serves 5 of", "answers", "goes on", "synced", "wakes", "hears 9 of", "reads Closed of"] {
        assert!(log.iter().any(|line| line.contains(what)), "no log line contains {what}");
    }
}
