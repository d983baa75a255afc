//! A library's settings, as its users write them.

use std::fs;

use super::words;
use crate::support::{fencepost, refused, scratch};

#[test]
fn a_library_s_default_yields_to_the_specific_setting_in_either_order() {
    let file = scratch("library-default").join("lock.toml");
    for (library, default, specific) in [
        ("shedlock-jdbc", "defaultLockAtMostFor='PT30S'", "lockAtMostFor='PT10M'"),
        ("redisson", "lockWatchdogTimeout=30_000", "leaseTime='PT10M'"),
    ] {
        for [first, second] in [[default, specific], [specific, default]] {
            let design =
                format!("format='fencepost.design/1'\nlibrary='{library}'\n[parameters]\n{first}\n{second}");
            fs::write(&file, design).unwrap();
            for arguments in
                [&["--library", library, "--set", first, "--set", second][..], &[file.to_str().unwrap()]]
            {
                let ran = fencepost(&[&["review", "--print"], arguments].concat());
                assert!(ran.stdout.contains("lease = \"PT10M\""), "{arguments:?}: {}", ran.stderr);
            }
        }
    }
}

#[test]
fn an_error_quotes_the_name_that_was_typed() {
    for (flags, quoted) in [
        ("--set lockAtMostFor=10", "lockAtMostFor=10: a review takes leases of at least 100ms"),
        ("--set lockAtMostFor=1m --set lockAtLeastFor=5m", "--set lockAtLeastFor=5m sets lock_at_least"),
        ("--set fixedRate=1h --set fixedDelay=1h", "--set fixedRate=1h and --set fixedDelay=1h"),
    ] {
        refused(&words(&format!("review --library shedlock-jdbc {flags}")), &[quoted]);
    }
}
