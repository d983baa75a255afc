//! Several processes on one host share its power, its clocks, its disk and its links, and nothing else.

use crate::support::*;
use fencepost_sim::Node;
use fencepost_sim::fault::{FaultKind, PauseCause};

/// A stage with "one" and "two" on one host, and "other" on another. Each logs a beat every second.
fn neighbours() -> Stage {
    let mut stage = Stage::new(1);
    let host = stage.world.add_host();
    stage.node_on(host, "one", beat).node_on(host, "two", beat).node("other", beat)
}

async fn beat(node: Node, log: Log) {
    for _ in 0..3 {
        node.sleep(secs(1)).await;
        log.add(node.name());
    }
}

fn beats_of(log: &[String], name: &str) -> Vec<String> {
    log.iter().filter(|line| line.ends_with(&format!(" {name}"))).cloned().collect()
}

#[test]
fn a_kill_ends_one_process_and_a_power_loss_all_of_them() {
    let log = neighbours().fault(FaultKind::Kill, node("one"), at(ms(1_500)), None).run();
    assert_eq!([beats_of(&log, "one").len(), beats_of(&log, "two").len()], [1, 3]);
    let log = neighbours().fault(FaultKind::PowerOff, node("one"), at(ms(1_500)), None).run();
    assert_eq!([beats_of(&log, "one").len(), beats_of(&log, "two").len()], [1, 1]);
    assert_eq!(beats_of(&log, "other").len(), 3);
}

#[test]
fn power_brings_all_processes_back() {
    let log = neighbours().fault(FaultKind::PowerOff, node("two"), at(ms(500)), Some(secs(10))).run();
    assert_eq!(beats_of(&log, "one"), ["11.5s one", "12.5s one", "13.5s one"]);
    assert_eq!(beats_of(&log, "two"), ["11.5s two", "12.5s two", "13.5s two"]);
}

#[test]
fn gc_pauses_one_process_and_the_hypervisor_all_of_them() {
    let stopped = |cause| {
        let log =
            neighbours().fault(FaultKind::Pause { cause }, node("one"), at(ms(1_500)), Some(secs(10))).run();
        ["one", "two", "other"].map(|name| beats_of(&log, name)[1].starts_with("11.5s"))
    };
    assert_eq!(stopped(PauseCause::Gc), [true, false, false]);
    assert_eq!(stopped(PauseCause::VmSteal), [true, true, false]);
}

#[test]
fn a_power_cycle_resets_the_monotonic_clock_but_not_the_wall_clock() {
    let log = Stage::new(1)
        .node("a", |node, log| async move {
            let wall_s = (node.wall_ns() - fencepost_sim::EPOCH_NS) / 1_000_000_000;
            log.add(format_args!("monotonic {} s, wall {wall_s} s", node.monotonic_ns() / 1_000_000_000));
        })
        .fault(FaultKind::PowerOff, node("a"), at(secs(100)), Some(secs(10)))
        .fault(FaultKind::Kill, node("a"), at(secs(200)), Some(secs(1)))
        .run();
    // The process that ended by itself is killed all the same: its host still has its page cache.
    assert_eq!(log[..2], ["0ns monotonic 0 s, wall 0 s", "110s monotonic 0 s, wall 110 s"]);
    assert_eq!(log[2..], ["201s monotonic 91 s, wall 201 s"]);
}

#[test]
fn processes_share_a_disk_and_communicate_on_a_partitioned_host() {
    let mut stage = Stage::new(1);
    let host = stage.world.add_host();
    let log = stage
        .node_on(host, "server", |node, _| async move {
            node.disk().append("file", b"hello").expect("there is room");
            echo_requests(&inbox(&node)).await;
        })
        .node_on(host, "client", |node, log| async move {
            node.sleep(secs(1)).await;
            let server = connect(&node, "server").await;
            server.send(Num(7));
            let answer = server.recv().await;
            log.add(format_args!("{answer:?}, {} bytes", node.disk().read("file").len()));
        })
        .fault(FaultKind::Isolate, node("client"), at(ms(1)), None)
        .run();
    assert_eq!(log, ["1.00008s Ok(Num(7)), 5 bytes"]);
}
