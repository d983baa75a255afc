//! Paths of earlier versions still name the same items.

#![allow(deprecated, reason = "the deprecated names are under test")]

use fencepost_checker::history::FenceMode;
use fencepost_models::{catalogue, config, ledger, redis, run};

#[test]
fn a_run_can_be_built_from_old_paths() {
    let lock: &catalogue::LockInfo = &redis::LOCKS[0];
    let workload: &catalogue::WorkloadInfo = catalogue::workload("ledger").unwrap();
    let output = run::run(&config::RunConfig::new(0, lock, workload, FenceMode::Off));
    assert!(catalogue::NODES.iter().all(|(name, _)| output.header.nodes.iter().any(|node| node == name)));
    let _ = (ledger::LedgerClient::new, ledger::Ledger::new);
}
