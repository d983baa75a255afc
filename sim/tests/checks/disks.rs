//! The page cache, durability across power loss, and full, slow, lying and failing disks.

use crate::support::*;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::{DiskError, Node};

fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).expect("tests write text")
}

/// A node with an fsync of 10 ms that runs `first` at its first boot and then waits. At each later boot it logs
/// what "file" holds.
fn disk(seed: u64, first: impl AsyncFn(Node, Log) + Copy + 'static) -> Stage {
    let mut stage = Stage::new(seed).node("a", move |node, log| async move {
        if log.lines().is_empty() {
            log.add("boots");
            first(node.clone(), log.clone()).await;
            std::future::pending::<()>().await;
        }
        log.add(format_args!("found {:?}", text(node.disk().read("file"))));
    });
    stage.world.set_fsync(FIRST, ms(10)..=ms(10));
    stage
}

/// Returns the possible contents of "file" after a power loss at 100 ms.
fn left(stage: impl Fn(u64) -> Stage) -> Vec<String> {
    let last_word = |seed| {
        let log = stage(seed).fault(FaultKind::PowerOff, node("a"), at(ms(100)), for_ms(1)).run();
        log.last().expect("it boots").strip_prefix("101ms found ").expect("it boots again").to_owned()
    };
    let mut left: Vec<String> = (0..100).map(last_word).collect();
    left.sort();
    left.dedup();
    left
}

/// Makes a file and its name durable.
async fn make_durable(node: &Node, content: &str) {
    node.disk().write("file", content.into()).expect("there is room");
    node.disk().fsync("file").await.expect("nothing is wrong");
    node.disk().sync_directory().await.expect("nothing is wrong");
}

fn append(node: &Node, content: &str) {
    node.disk().append("file", content.as_bytes()).expect("there is room");
}

#[test]
fn a_kill_loses_nothing_that_was_written() {
    let log = disk(1, async |node, _| append(&node, "written"))
        .fault(FaultKind::Kill, node("a"), at(ms(100)), for_ms(1))
        .run();
    assert_eq!(log, ["0ns boots", "101ms found \"written\""]);
}

#[test]
fn a_power_loss_keeps_synced_data_and_any_prefix_of_the_rest() {
    let stage = |seed| {
        disk(seed, async |node, _| {
            make_durable(&node, "old").await;
            append(&node, "ne");
            append(&node, "w");
        })
    };
    assert_eq!(left(stage), ["\"old\"", "\"oldn\"", "\"oldne\"", "\"oldnew\""]);
}

#[test]
fn a_new_file_is_safe_once_its_directory_was_synced_too() {
    let nameless = |seed| {
        disk(seed, async |node, _| {
            append(&node, "x");
            node.disk().fsync("file").await.expect("nothing is wrong");
        })
    };
    assert_eq!(left(nameless), ["\"\"", "\"x\""]);
    let named = |seed| disk(seed, async |node, _| make_durable(&node, "x").await);
    assert_eq!(left(named), ["\"x\""]);
}

#[test]
fn replace_is_atomic_under_power_loss() {
    for step in 0..50 {
        let careful = disk(step, async |node, log| {
            make_durable(&node, "old").await;
            node.disk().replace("file", b"new".to_vec()).await.expect("nothing is wrong");
            log.add("replaced");
        });
        let log = careful.fault(FaultKind::PowerOff, node("a"), at(ms(20 + step)), for_ms(1)).run();
        let found = log.last().expect("it boots").split(' ').next_back();
        let replaced = log.len() == 3;
        assert!(found == Some("\"new\"") || found == Some("\"old\"") && !replaced, "{log:?}");
    }
}

#[test]
fn a_sync_covers_what_the_file_held_when_it_began() {
    let stage = |seed| {
        disk(seed, async |node, _| {
            make_durable(&node, "a").await;
            append(&node, "b");
            let sync = node.disk().fsync("file");
            append(&node, "c");
            sync.await.expect("nothing is wrong");
        })
    };
    assert_eq!(left(stage), ["\"ab\"", "\"abc\""]);
}

#[test]
fn a_server_can_poll_a_background_sync() {
    let log = disk(1, async |node, log| {
        append(&node, "a");
        let (sync, other) = (node.disk().fsync("file"), log.clone());
        node.spawn(async move { other.add(format_args!("synced: {:?}", sync.await)) });
        for _ in 0..3 {
            append(&node, "b");
            log.add(node.disk().is_syncing("file"));
            node.sleep(ms(6)).await;
        }
    })
    .run();
    assert_eq!(log, ["0ns boots", "0ns true", "6ms true", "10ms synced: Ok(())", "12ms false"]);
}

#[test]
fn a_sync_interrupted_by_power_loss_never_completes() {
    let log = disk(1, async |node, log| {
        append(&node, "x");
        node.disk().fsync("file").await.expect("nothing is wrong");
        log.add("synced");
    })
    .fault(FaultKind::PowerOff, node("a"), at(ms(9)), for_ms(100))
    .run();
    assert_eq!(log.len(), 2, "{log:?}");
}

#[test]
fn a_sync_of_a_killed_process_is_finished_by_the_kernel() {
    for seed in 0..20 {
        let log = disk(seed, async |node, log| {
            make_durable(&node, "").await;
            append(&node, "x");
            node.disk().fsync("file").await.expect("nothing is wrong");
            log.add("synced");
        })
        .fault(FaultKind::Kill, node("a"), at(ms(25)), Some(secs(100)))
        .fault(FaultKind::PowerOff, node("a"), at(ms(50)), for_ms(1))
        .run();
        assert_eq!(log, ["0ns boots", "51ms found \"x\""]);
    }
}

#[test]
fn each_host_has_its_own_disk_and_its_nodes_share_it() {
    let mut stage = Stage::new(1).node("a", |node, _| async move { append(&node, "x") }).node(
        "b",
        |node, log| async move {
            node.sleep(ms(1)).await;
            log.add(format_args!("b: {:?}", node.disk().length("file")));
        },
    );
    let host = stage.world.add_host();
    for name in ["c", "d"] {
        let log = stage.log.clone();
        stage.world.add_node_on(host, name, move |node| {
            append(&node, "x");
            log.add(format_args!("{name}: {:?}", node.disk().length("file")));
            async {}
        });
    }
    assert_eq!(stage.run(), ["0ns c: Some(1)", "0ns d: Some(2)", "1ms b: None"]);
}

#[test]
fn a_host_can_come_back_with_an_empty_disk() {
    let mut stage = disk(1, async |node, _| make_durable(&node, "x").await);
    stage = stage.fault(FaultKind::PowerOff, node("a"), at(ms(100)), for_ms(100));
    stage.world.run(ms(150));
    stage.world.empty_disk(FIRST);
    assert_eq!(stage.run(), ["0ns boots", "200ms found \"\""]);
}

#[test]
fn a_killed_process_changes_no_file_any_more() {
    struct LastWill(Node);

    impl Drop for LastWill {
        fn drop(&mut self) {
            append(&self.0, " and more");
        }
    }

    let log = disk(1, async |node, _| {
        append(&node, "written");
        let _will = LastWill(node);
        std::future::pending::<()>().await;
    })
    .fault(FaultKind::Kill, node("a"), at(ms(100)), for_ms(1))
    .run();
    assert_eq!(log, ["0ns boots", "101ms found \"written\""]);
}

/// Returns the results of five writes and syncs, 20 ms apart, with a disk fault from 30 to 70 ms.
fn troubled(what: FaultKind) -> Vec<String> {
    let stage = disk(1, async |node, log| {
        for _ in 0..5 {
            let wait = node.sleep(ms(20));
            let written = node.disk().append("file", b"x");
            let synced = node.disk().fsync("file").await;
            log.add(format_args!("{written:?} {synced:?}"));
            wait.await;
        }
    });
    stage.fault(what, node("a"), at(ms(30)), for_ms(40)).run()
}

const FINE: &str = "Ok(()) Ok(())";

#[test]
fn a_full_disk_rejects_writes_until_there_is_space() {
    let full = "Err(Full) Ok(())";
    let log = troubled(FaultKind::FullDisk);
    let said = [FINE, FINE, full, full, FINE].into_iter().zip([10, 30, 50, 70, 90]);
    assert_eq!(log[1..], said.map(|(said, at)| format!("{at}ms {said}")).collect::<Vec<_>>());
}

#[test]
fn a_slow_disk_takes_longer_for_each_sync() {
    let log = troubled(FaultKind::SlowDisk { by_ns: 5_000_000 });
    let said = [10, 30, 55, 75, 90].map(|at| format!("{at}ms {FINE}"));
    assert_eq!(log[1..], said);
}

#[test]
fn a_sync_failure_is_reported_once() {
    let failed = "Ok(()) Err(Failed)";
    let log = troubled(FaultKind::FailingFsync);
    let said = [FINE, FINE, failed, FINE, FINE].into_iter().zip([10, 30, 50, 70, 90]);
    assert_eq!(log[1..], said.map(|(said, at)| format!("{at}ms {said}")).collect::<Vec<_>>());
}

/// Syncs twice. The second sync reports success.
fn synced_twice(seed: u64) -> Stage {
    disk(seed, async |node, _| {
        make_durable(&node, "a").await;
        node.sleep(ms(10)).await;
        append(&node, "b");
        let first = node.disk().fsync("file").await;
        assert!(matches!(first, Ok(()) | Err(DiskError::Failed)));
        assert_eq!(node.disk().fsync("file").await, Ok(()));
    })
}

#[test]
fn an_honest_sync_loses_nothing_that_it_acknowledged_and_a_lying_one_can() {
    assert_eq!(left(synced_twice), ["\"ab\""]);
    let lying = |seed| synced_twice(seed).fault(FaultKind::LyingFsync, node("a"), at(ms(25)), None);
    assert_eq!(left(lying), ["\"a\"", "\"ab\""]);
}

#[test]
fn a_sync_that_succeeds_after_a_failed_one_does_not_make_up_for_it() {
    let failing = |seed| synced_twice(seed).fault(FaultKind::FailingFsync, node("a"), at(ms(25)), None);
    assert_eq!(left(failing), ["\"a\\0\""]);
}

#[test]
fn a_restore_yields_exactly_the_backed_up_files() {
    let log = disk(1, async |node, _| {
        make_durable(&node, "old").await;
        node.sleep(ms(50)).await;
        make_durable(&node, "new").await;
        node.disk().write("another", "file".into()).expect("there is room");
    })
    .fault(FaultKind::RestoreBackup, node("a"), at(ms(40)), for_ms(100))
    .run();
    assert_eq!(log, ["0ns boots", "140ms found \"old\""]);
}
