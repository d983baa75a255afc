//! Raft's invariants hold under any fault if fsync is honest, and violations are detected otherwise.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use crate::support::cases;
use fencepost_models::consensus::raft::{Config, LogPosition};
use fencepost_models::consensus::{Breach, Flaw, Group, Invariant, Machine, Member};
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Shape, Share, Target, Trigger};
use fencepost_sim::{Latency, Node, NodeId, RngDomain, RngStream, World};
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};

const MS: i64 = 1_000_000;

const RULES: Config = Config {
    tick: Duration::from_millis(100),
    heartbeat_tick: 1,
    election_tick: 10,
    election_jitter: 9,
    check_quorum: Some(10),
    pre_vote: true,
    lease_reads: false,
    watch_leader: false,
    batch: 64,
    snapshot_every: 50,
    flaw: None,
};

/// A state machine that stores all commands in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Words(Vec<u64>);

impl Machine for Words {
    type Command = u64;
    type Output = usize;

    fn apply(&mut self, _: LogPosition, word: &u64) -> usize {
        self.0.push(*word);
        self.0.len()
    }
}

/// External observations of a group's members.
#[derive(Debug, Default)]
struct Notes {
    next: u64,
    confirmed: BTreeSet<u64>,
    /// The final state of each member.
    states: BTreeMap<NodeId, Words>,
    /// The number of reads that missed a previously acknowledged write.
    stale: u32,
    /// Proposals stop near the end, so that all members can catch up.
    is_silence: bool,
}

struct GroupRun {
    notes: Notes,
    breaches: Vec<Breach>,
}

/// A group whose members propose continuously and read occasionally.
fn talk(seed: u64, members: usize, rules: Config, faults: &[Fault], trusts_disks: bool) -> GroupRun {
    let mut world = World::new(seed);
    world.set_latency(Latency::Uniform(Duration::from_micros(100)..=Duration::from_micros(900)));
    let names: Vec<String> = (1..=members).map(|number| format!("raft-{number}")).collect();
    let group = Group::<Words>::new(&world.probe(), names.clone(), rules, trusts_disks);
    let notes = Rc::new(RefCell::new(Notes::default()));
    for name in &names {
        let (of_node, of_all) = (group.clone(), notes.clone());
        let node = world.add_node(name, move |node| serve(node, of_node.clone(), of_all.clone()));
        Group::<Words>::set_up(&mut world, node);
        world.set_fsync(node, Duration::from_millis(1)..=Duration::from_millis(10));
    }
    world.add_faults(faults);
    let (probe, of_all) = (world.probe(), notes.clone());
    probe.clone().spawn(async move {
        probe.sleep(Duration::from_secs(50)).await;
        of_all.borrow_mut().is_silence = true;
        probe.sleep(Duration::from_secs(10)).await;
    });
    world.run(Duration::from_secs(60));
    let breaches = group.violations();
    drop(world);
    GroupRun { notes: Rc::into_inner(notes).unwrap().into_inner(), breaches }
}

async fn serve(node: Node, group: Rc<Group<Words>>, notes: Rc<RefCell<Notes>>) {
    node.enter_role("member");
    if let Ok(member) = Member::start(&node, &group).await {
        node.spawn(speak(node.clone(), member.clone(), notes.clone()));
        node.spawn(listen(node.clone(), member.clone(), notes.clone()));
        member.run().await;
    }
    node.exit(Some(Duration::from_millis(500)));
}

async fn speak(node: Node, member: Rc<Member<Words>>, notes: Rc<RefCell<Notes>>) {
    while !notes.borrow().is_silence {
        node.idle(node.draw_duration(Duration::from_millis(10)..=Duration::from_millis(400))).await;
        let word = {
            let mut notes = notes.borrow_mut();
            notes.next += 1;
            notes.next
        };
        if node.timeout(Duration::from_secs(7), member.propose(word)).await.is_ok() {
            notes.borrow_mut().confirmed.insert(word);
        }
    }
}

/// Checks that a read observes every previously acknowledged write.
async fn listen(node: Node, member: Rc<Member<Words>>, notes: Rc<RefCell<Notes>>) {
    loop {
        node.idle(Duration::from_millis(250)).await;
        let before = notes.borrow().confirmed.clone();
        if node.timeout(Duration::from_secs(7), member.read_index()).await.is_ok() {
            let heard: BTreeSet<u64> = member.state().0.iter().copied().collect();
            let mut notes = notes.borrow_mut();
            notes.stale += u32::from(!before.is_subset(&heard));
            notes.states.insert(node.id(), member.state().clone());
        }
    }
}

fn faults() -> impl Strategy<Value = Vec<Fault>> {
    let member = prop_oneof![
        select(vec!["raft-1", "raft-2", "raft-3"]).prop_map(|name| Target::Node(name.to_owned())),
        select(vec![Share::One, Share::Minority, Share::Majority, Share::All])
            .prop_map(|share| Target::Some { role: "member".to_owned(), share }),
    ];
    let alone = prop_oneof![
        Just(FaultKind::Pause { cause: PauseCause::Sigstop }),
        Just(FaultKind::Kill),
        Just(FaultKind::PowerOff),
        (-60_000_i64..60_000).prop_map(|ms| FaultKind::ClockStep { by_ns: ms * MS }),
        (-200_000_i64..200_000).prop_map(|ppm| FaultKind::ClockRate { wall_ppm: ppm, monotonic_ppm: ppm }),
        Just(FaultKind::Isolate),
        (1_i64..60).prop_map(|percent| FaultKind::LosePackets { percent }),
        (1_i64..60).prop_map(|percent| FaultKind::DuplicatePackets { percent }),
        (1_i64..60, 1_i64..2_000)
            .prop_map(|(percent, ms)| FaultKind::ReorderPackets { percent, by_ns: ms * MS }),
        (1_i64..3_000).prop_map(|ms| FaultKind::SlowDisk { by_ns: ms * MS }),
        Just(FaultKind::FullDisk),
    ];
    let shapes = select(vec![Shape::One, Shape::Halves, Shape::Bridge, Shape::Ring]);
    let all_members = Target::Some { role: "member".to_owned(), share: Share::All };
    let split = shapes.prop_map(move |shape| (FaultKind::Partition { shape }, all_members.clone()));
    let hit = prop_oneof![4 => (alone, member), 1 => split];
    let fault = (hit, 0_i64..40_000, 1_i64..10_000).prop_map(|((kind, target), at_ms, ms)| Fault {
        kind,
        target,
        trigger: Trigger::Time { ns: at_ms * MS },
        duration_ns: Some(ms * MS),
    });
    prop::collection::vec(fault, 1..8)
}

proptest! {
    #![proptest_config(cases(60))]

    #[test]
    fn honest_disks_keep_all_invariants(
        seed in 0_u64..1_000_000, members in select(vec![3_usize, 5]), pre_vote: bool, quorum: bool, faults in faults(),
    ) {
        let rules = Config { pre_vote, check_quorum: quorum.then_some(10), ..RULES };
        let GroupRun { notes, .. } = talk(seed, members, rules, &faults, true);
        prop_assert!(notes.confirmed.len() > 20, "they get on: {}", notes.confirmed.len());
        prop_assert_eq!(notes.stale, 0, "a read shows all that was done before it");
        prop_assert_eq!(notes.states.len(), members, "all members rejoin");
        let first = notes.states.values().next().unwrap();
        prop_assert!(notes.states.values().all(|state| state == first), "all members converge");
        let mut once = first.0.clone();
        once.sort_unstable();
        prop_assert!(once.windows(2).all(|pair| pair[0] < pair[1]), "nothing was done twice");
        prop_assert!(notes.confirmed.iter().all(|word| once.binary_search(word).is_ok()), "nothing is lost");
    }
}

/// A harsh schedule: disks are slow, and members lose power or are partitioned every few seconds.
fn bad_luck(seed: u64) -> Vec<Fault> {
    let mut stream = RngStream::new(seed, RngDomain::Faults, 0);
    let mut faults = Vec::new();
    let mut at_ms = 1_000;
    while at_ms < 45_000 {
        let kind = match stream.between(0, 3) {
            0 => FaultKind::Isolate,
            1 => FaultKind::SlowDisk { by_ns: 300 * MS },
            _ => FaultKind::PowerOff,
        };
        let share = if stream.between(0, 3) == 0 { Share::All } else { Share::One };
        let target = Target::Some { role: "member".to_owned(), share };
        let lasts_ms = stream.between(100, 2_500) as i64;
        let trigger = Trigger::Time { ns: at_ms * MS };
        faults.push(Fault { kind, target, trigger, duration_ns: Some(lasts_ms * MS) });
        at_ms += stream.between(200, 3_000) as i64;
    }
    faults
}

/// Runs until an invariant is violated, and returns it.
fn first_breach(rules: Config, more: &[Fault]) -> Option<Invariant> {
    (0..60).find_map(|seed| {
        let faults = [more, &bad_luck(seed)].concat();
        Some(talk(seed, 3, rules, &faults, false).breaches.first()?.invariant)
    })
}

#[test]
fn each_flaw_violates_a_related_invariant() {
    use Invariant::*;
    // The other flaws need specific schedules, and are covered by Raft's unit tests.
    let expected: [(Flaw, &[Invariant]); 4] = [
        (Flaw::ForgetsVote, &[TermsAndVotes, ElectionSafety]),
        (Flaw::ForgetsTerm, &[TermsAndVotes]),
        (Flaw::AcknowledgesUnsynced, &[CommittedLogs, LeaderCompleteness, StateMachineSafety]),
        (Flaw::CountsItselfEarly, &[CommittedIsDurable]),
    ];
    for (flaw, invariants) in expected {
        let found = first_breach(Config { flaw: Some(flaw), pre_vote: false, ..RULES }, &[]);
        println!("{flaw:?}: {found:?}");
        assert!(found.is_some_and(|found| invariants.contains(&found)), "{flaw:?}: {found:?}");
    }
    assert_eq!(first_breach(Config { pre_vote: false, ..RULES }, &[]), None, "without one, nothing breaks");
}

#[test]
fn a_lying_fsync_loses_committed_entries() {
    let lies = Fault {
        kind: FaultKind::LyingFsync,
        target: Target::Some { role: "member".to_owned(), share: Share::Majority },
        trigger: Trigger::Time { ns: 500 * MS },
        duration_ns: None,
    };
    let found = first_breach(RULES, &[lies]);
    use Invariant::*;
    println!("{found:?}");
    assert!(matches!(found, Some(CommittedLogs | LeaderCompleteness | TermsAndVotes)), "{found:?}");
}
