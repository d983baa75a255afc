//! The effects and target selection of compound faults.

use std::collections::BTreeSet;

use crate::support::schedules::kinds;
use crate::support::*;
use fencepost_sim::fault::{FaultKind, Shape, Share, Target};
use fencepost_sim::{EPOCH_NS, FaultEvent, Incoming};

const SECOND: i64 = 1_000_000_000;

/// Returns a node's wall clock offset, in whole milliseconds, at the end of each second.
fn wall_errors(what: FaultKind, lasts: Option<std::time::Duration>, seconds: u64) -> Vec<i64> {
    let mut stage = Stage::new(1).node("a", |_, _| async {}).fault(what, node("a"), at(secs(1)), lasts);
    let probe = stage.world.probe();
    let error = |second: i64| (probe.wall_ns(FIRST) - EPOCH_NS - second * SECOND) / 1_000_000;
    let mut errors = Vec::new();
    for second in 1..=seconds {
        let probe = stage.world.probe();
        let wait = probe.clone();
        probe.spawn(async move { wait.sleep(secs(1)).await });
        stage.world.run(secs(second));
        errors.push(error(second as i64));
    }
    errors
}

#[test]
fn a_slew_moves_the_wall_clock_without_a_step_and_ends_by_itself() {
    let slew = FaultKind::ClockSlew { by_ns: -SECOND, at_ppm: 250_000 };
    assert_eq!(wall_errors(slew, None, 7), [0, -250, -500, -750, -1_000, -1_000, -1_000]);
}

#[test]
fn a_strobe_alternates_steps_and_leaves_no_offset() {
    let strobe = FaultKind::ClockStrobe { by_ns: 5 * SECOND, every_ns: SECOND };
    assert_eq!(wall_errors(strobe, Some(ms(3_500)), 6), [5_000, 0, 5_000, 0, 0, 0]);
}

#[test]
fn a_ramp_goes_up_and_stays_until_its_end() {
    let ramp = FaultKind::ClockRamp { to_ppm: 100_000, over_ns: 10 * SECOND };
    let errors = wall_errors(ramp, Some(secs(12)), 16);
    let gains: Vec<i64> = errors.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(gains, [10, 20, 30, 40, 50, 60, 70, 80, 90, 100, 100, 100, 0, 0, 0]);
}

#[test]
fn a_flapping_link_is_repeatedly_cut_and_healed() {
    let flap = FaultKind::Flap { every_ns: SECOND };
    let log = Stage::new(1)
        .node("a", |_, _| async {})
        .node("b", |_, _| async {})
        .fault(flap, node("a"), at(secs(1)), Some(ms(2_500)))
        .observed()
        .run();
    let words: Vec<&str> = log.iter().map(|line| line.split(" {").next().unwrap()).collect();
    assert_eq!(
        words,
        ["1s Cut", "1s Cut", "2s Heal", "2s Heal", "3s Cut", "3s Cut", "3.5s Heal", "3.5s Heal"]
    );
}

/// Returns the effects of a fault that targets five servers, all reachable by one client.
fn hit(what: FaultKind, target: impl Fn(Share) -> Target, share: Share, seed: u64) -> Vec<FaultEvent> {
    let mut stage = Stage::new(seed);
    for name in ["s1", "s2", "s3", "s4", "s5"] {
        stage = stage.node(name, |node, _| async move {
            node.enter_role("server");
            node.sleep(secs(10)).await;
        });
    }
    stage = stage.node("client", |_, _| async {});
    let notices = std::rc::Rc::new(std::cell::RefCell::new(Vec::new()));
    let seen = notices.clone();
    stage.world.observe_faults(move |notice| seen.borrow_mut().push(*notice));
    stage.fault(what, target(share), at(secs(1)), None).run();
    notices.take()
}

fn some_servers(share: Share) -> Target {
    Target::Some { role: "server".to_owned(), share }
}

#[test]
fn a_share_selects_a_random_subset_of_the_right_size() {
    for (share, number) in [(Share::One, 1), (Share::Minority, 2), (Share::Majority, 3), (Share::All, 5)] {
        let killed = |seed| hit(FaultKind::Kill, some_servers, share, seed);
        assert_eq!(killed(1).len(), number);
        assert_eq!(killed(1), killed(1));
        let different: BTreeSet<String> = (0..30).map(|seed| format!("{:?}", killed(seed))).collect();
        assert_eq!(different.len() > 3, share != Share::All, "{share:?}");
    }
}

#[test]
fn a_share_also_limits_the_other_end_of_a_cut() {
    let cut = |share| FaultKind::Cut { to: some_servers(share), both_ways: false };
    for seed in 0..10 {
        assert_eq!(hit(cut(Share::Minority), |_| node("client"), Share::All, seed).len(), 2);
        assert_eq!(hit(cut(Share::Majority), some_servers, Share::Minority, seed).len(), 2 * 3);
    }
}

#[test]
fn a_partition_cuts_servers_off_from_each_other_and_not_from_clients() {
    let partition = FaultKind::Partition { shape: Shape::Halves };
    let cuts = hit(partition, |_| role("server"), Share::All, 1);
    assert_eq!(cuts.len(), 2 * 2 * 3);
    let client = fencepost_sim::NodeId(5);
    assert!(
        cuts.iter()
            .all(|cut| matches!(cut, FaultEvent::Cut { from, to } if *from != client && *to != client))
    );
}

#[test]
fn a_slow_link_delays_and_a_losing_one_delays_by_retransmission() {
    let answers = |what: FaultKind| {
        let log = Stage::new(3)
            .echo("server", ms(0))
            .client(async |node, log, server| {
                node.sleep(secs(2)).await;
                for _ in 0..20 {
                    let sent_ns = node.monotonic_ns();
                    server.send(Num(1));
                    server.recv().await.expect("it answers");
                    log.add(format_args!("after {} ms", (node.monotonic_ns() - sent_ns) / 1_000_000));
                }
            })
            .fault(what, node("server"), at(secs(1)), None)
            .run();
        let times =
            log.iter().filter_map(|line| line.split("after ").nth(1)?.strip_suffix(" ms")?.parse().ok());
        times.collect::<Vec<u64>>()
    };
    assert_eq!(answers(FaultKind::SlowLink { by_ns: SECOND / 20 }), [102; 20]);
    let lossy = answers(FaultKind::LosePackets { percent: 30 });
    assert!(lossy.contains(&2) && lossy.iter().any(|time| *time >= 200), "{lossy:?}");
}

#[test]
fn datagrams_are_duplicated_or_reordered_only_under_a_fault() {
    let numbers = |what: Option<FaultKind>| {
        let mut stage = Stage::new(5).node("server", |node, log| async move {
            let port = node.datagrams::<Num>("port");
            loop {
                let (_, Num(number)) = port.recv().await;
                log.add(number);
            }
        });
        stage = stage.node("client", |node, _| async move {
            let port = node.datagrams::<Num>("port");
            node.sleep(secs(2)).await;
            for number in 0..50 {
                port.send(FIRST, Num(number));
                node.sleep(ms(1)).await;
            }
        });
        if let Some(what) = what {
            stage = stage.fault(what, node("server"), at(secs(1)), None);
        }
        stage.run().iter().map(|line| line.split(' ').nth(1).unwrap().parse().unwrap()).collect::<Vec<u64>>()
    };
    let all: Vec<u64> = (0..50).collect();
    assert_eq!(numbers(None), all);
    let twice = numbers(Some(FaultKind::DuplicatePackets { percent: 30 }));
    assert!(twice.len() > 50 && twice.iter().copied().collect::<BTreeSet<_>>().len() == 50);
    let mut late = numbers(Some(FaultKind::ReorderPackets { percent: 30, by_ns: SECOND / 50 }));
    assert_ne!(late, all);
    late.sort_unstable();
    assert_eq!(late, all);
    assert!(numbers(Some(FaultKind::LosePackets { percent: 30 })).len() < 50);
}

#[test]
fn a_fault_without_a_target_does_not_fire() {
    let mut stage = Stage::new(1)
        .node("a", |node, _| async move {
            let inbox = inbox(&node);
            while let (_, Incoming::Message(_)) = inbox.recv().await {}
        })
        .fault(FaultKind::Partition { shape: Shape::One }, node("a"), at(secs(1)), None)
        .fault(FaultKind::Flap { every_ns: SECOND }, node("a"), at(secs(1)), None)
        .fault(FaultKind::FullDisk, node("a"), at(secs(1)), None)
        .fault(FaultKind::DuplicatePackets { percent: 50 }, node("a"), at(secs(1)), None)
        .fault(FaultKind::ClockStep { by_ns: SECOND }, node("a"), at(secs(1)), None);
    stage.world.run(secs(5));
    assert_eq!(stage.world.faults_fired(), [false, false, false, false, true]);
}

/// serde lists all variants in its unknown-variant error, so a new kind cannot be overlooked.
#[test]
fn random_schedules_cover_every_kind_of_fault() {
    let error = serde_json::from_str::<FaultKind>(r#"{ "kind": "none" }"#)
        .expect_err("there is no such kind")
        .to_string();
    let all: BTreeSet<&str> = error.split('`').skip(3).step_by(2).collect();
    let written =
        kinds().into_iter().map(|kind| serde_json::to_value(kind.map(&mut |_| 0)).expect("it is data"));
    let drawn: Vec<String> = written.map(|kind| kind["kind"].as_str().expect("a name").to_owned()).collect();
    assert_eq!(all, drawn.iter().map(String::as_str).collect(), "{error}");
}
