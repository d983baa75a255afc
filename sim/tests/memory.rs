//! Running 100,000 worlds in one process leaks no memory.

#![cfg(target_os = "linux")]

#[path = "checks/support/mod.rs"]
mod support;

use std::fs;
use std::time::Duration;

use fencepost_sim::fault::FaultKind;
use support::*;

/// Returns the process's memory use in bytes.
fn resident() -> u64 {
    let statistics = fs::read_to_string("/proc/self/statm").expect("/proc is mounted");
    4096 * statistics.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok()).expect("a page count")
}

/// Runs a small world with everything that could leak: connections, tasks, files and a kill.
fn tiny(seed: u64) {
    let mut stage = Stage::new(seed)
        .echo("server", Duration::ZERO)
        .node("client", |node, _| async move {
            let server = connect(&node, "server").await;
            let _ = node.disk().append("file", b"hello");
            for number in 0..5 {
                server.send(Num(number));
                let _ = server.recv().await;
            }
            node.spawn(std::future::pending());
        })
        .fault(FaultKind::Kill, node("server"), at(ms(9)), for_ms(2));
    stage.world.run(ms(50));
}

#[test]
fn a_hundred_thousand_worlds_leave_nothing_behind() {
    (0..2_000).for_each(tiny);
    let before = resident();
    (0..100_000).for_each(tiny);
    let grown = resident().saturating_sub(before);
    assert!(grown < 16 << 20, "{grown} bytes more than before");
}
