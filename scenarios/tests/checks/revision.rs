//! Histories change only together with `MODEL_REVISION`.

use std::path::Path;
use std::{env, fs};

use fencepost_checker::Digest;
use fencepost_models::catalogue::{LOCKS, libraries};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::runner::run_seed;
use fencepost_scenarios::saved::MODEL_REVISION;

/// Digests the runs of one lock: every workload and fence, each with a seed of its own.
fn fingerprint(scenario: &Scenario) -> String {
    let digest = |(row, seed)| *run_seed(&scenario.run_config(row, seed)).unwrap().digest.as_bytes();
    Digest::of(&scenario.rows().into_iter().zip(0..).flat_map(digest).collect::<Vec<u8>>()).short()
}

/// `FENCEPOST_PIN=1` records missing fingerprints. It never changes one that is recorded.
#[test]
fn every_lock_and_library_keeps_its_histories_within_a_revision() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/revision/{MODEL_REVISION}.txt"));
    let mut pinned = fs::read_to_string(&path).unwrap_or_default();
    let mut scenario =
        Scenario::parse("probe", "probe.toml", include_str!("../revision/probe.toml")).unwrap();
    for lock in LOCKS.iter().chain(libraries().iter().map(|it| &it.lock)) {
        scenario.locks = vec![lock];
        let current = format!("{} {}", lock.name, fingerprint(&scenario));
        if let Some(line) = pinned.lines().find(|line| line.split(' ').next() == Some(lock.name)) {
            assert_eq!(
                line, current,
                "histories changed: increase MODEL_REVISION, then run with FENCEPOST_PIN=1"
            );
        } else {
            assert!(
                env::var_os("FENCEPOST_PIN").is_some(),
                "{} is not pinned: run with FENCEPOST_PIN=1",
                lock.name
            );
            pinned += &format!("{current}\n");
            fs::write(&path, &pinned).unwrap();
        }
    }
}
