//! Running 100,000 worlds in one process leaks no memory.

#[path = "checks/support/mod.rs"]
mod support;

use std::fs;
use std::time::Duration;

use fencepost_sim::fault::FaultKind;
use support::*;

/// Returns the process's memory use in bytes, or `None` if the platform does not report it.
fn resident() -> Option<u64> {
    let pages = fs::read_to_string("/proc/self/statm").ok()?.split(' ').nth(1)?.parse::<u64>().ok()?;
    Some(4096 * pages)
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
    match (before, resident()) {
        (Some(before), Some(after)) => {
            let grown = after.saturating_sub(before);
            assert!(grown < 16 << 20, "{grown} bytes more than before");
        }
        _ => println!("this system does not tell how much memory a process has: nothing was compared"),
    }
}
