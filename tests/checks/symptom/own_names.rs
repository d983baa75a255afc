//! A design takes its settings, and gives its advice, in its library's own names.

use std::fs;

use super::review;
use crate::support::{fencepost, refused, scratch};

#[test]
fn a_library_takes_its_own_names_and_gives_its_advice_in_them() {
    let printed =
        review("--library shedlock-jdbc --set lockAtMostFor=PT10M --set lockAtLeastFor=30000 --print").stdout;
    for line in ["workload = \"tick\"", "lease = \"PT10M\"", "lock_at_least = \"30s\""] {
        assert!(printed.contains(line), "{printed}");
    }
    assert!(
        review("--library shedlock-jdbc --symptom ran-twice --apart 1s --seen in-turn -v")
            .stdout
            .contains("Set lockAtLeastFor to")
    );
    let unknown = ["review", "--library", "redisson", "--set", "lockAtMostFor=10s"];
    assert!(!refused(&unknown, &["lockWatchdogTimeout, BaseConfig.timeout, work"]).contains("sentinel"));
    refused(&["review", "--library", "laravel"], &["audit --library laravel --print-design"]);
    refused(&["review", "--library", "quartz"], &["--lock postgres-lease", "audit --job"]);
}

#[test]
fn a_design_file_takes_own_names_and_the_workload_of_its_scheduler() {
    let file = scratch("own-names").join("lock.toml");
    let printed = |parameters: &str| {
        let text =
            format!("format = 'fencepost.design/1'\nlibrary = 'shedlock-jdbc'\n[parameters]\n{parameters}");
        fs::write(&file, text).unwrap();
        fencepost(&["review", file.to_str().unwrap(), "--print"])
    };
    let text = printed("lockAtMostFor = 60000").stdout;
    assert!(text.contains("workload = \"tick\"") && text.contains("lease = \"1min\""), "{text}");
    let twice = printed("lockAtMostFor = 'PT1M'\nlease = '5s'");
    assert!(twice.code == 2 && twice.stderr.contains("`lease` is set twice"), "{}", twice.stderr);
}
