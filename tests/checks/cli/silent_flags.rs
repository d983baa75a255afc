//! Every flag either takes effect or is rejected with a reason.

use std::fs;

use crate::support::{fencepost, refused, scratch};

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_printed_scenario_has_only_the_selected_rows_and_seeds() {
    let file = scratch("narrowed").join("gc-pause.toml");
    for (flags, rows, seeds) in [
        (&["--lock", "redis", "--seeds", "20"][..], 9, 20),
        (&["--lock", "none", "--lock", "redis-unchecked", "--workload", "ledger"], 6, 60),
        (&["--fence", "write", "--set", "pause=9s", "--seeds", "20"], 20, 20),
        (&["--lock", "redis", "--fence", "off", "--workload", "ledger", "--seeds", "7"], 1, 7),
    ] {
        let printed = fencepost(&[&["scenario", "gc-pause", "--print"][..], flags].concat());
        assert_eq!((printed.code, &*printed.stderr), (0, ""), "{flags:?}");
        fs::write(&file, &printed.stdout).unwrap();
        let path = file.to_str().unwrap();
        let json = |arguments: &[&str]| {
            let ran = fencepost(&[arguments, &["--json", "-"]].concat());
            assert!(ran.code < 2, "{flags:?}: {}", ran.stderr);
            serde_json::from_str::<serde_json::Value>(&ran.stdout).unwrap()
        };
        let (of_file, of_flags) =
            (json(&["scenario", path]), json(&[&["scenario", "gc-pause"][..], flags].concat()));
        assert_eq!(of_file["rows"].as_array().unwrap().len(), rows, "{flags:?}");
        assert_eq!(of_file["seeds"]["count"], seeds, "{flags:?}");
        let digests = |document: &serde_json::Value| -> Vec<serde_json::Value> {
            document["rows"].as_array().unwrap().iter().map(|row| row["digest"].clone()).collect()
        };
        assert_eq!(digests(&of_file), digests(&of_flags), "{flags:?}");
        assert_eq!(of_file["expectations"]["judged"], true, "{flags:?}");
    }
    refused(
        &["scenario", "gc-pause", "--print", "--seed", "3"],
        &["--seed 3 cannot be printed", "--seeds N"],
    );
    refused(&["scenario", "gc-pause", "--print", "--lock", "reddis"], &["did you mean `redis`, "]);
}

#[test]
fn conflicting_flags_are_rejected() {
    for flag in ["--json=-", "--save=nowhere", "--require=lost_debits=0"] {
        let name = flag.split('=').next().unwrap();
        refused(&["scenario", "calm", "--print", flag], &["cannot be used with", "--print", name]);
    }
    refused(&["list", "locks", "junk"], &["unexpected argument 'junk'"]);
    refused(&["list", "--seed", "3"], &["unexpected argument '--seed'"]);
    for command in ["scenario", "replay"] {
        let message = "--set pause=9s and --set pause=10s set the same parameter";
        refused(&[command, "gc-pause", "--set", "pause=9s", "--set", "pause=10s"], &[message]);
    }
}

#[test]
fn a_selected_name_must_match_a_row() {
    let with = |flags: &[&str], expected: &str| {
        refused(&[&["scenario", "gc-pause", "--seeds", "2"][..], flags].concat(), &[expected]);
    };
    with(&["--lock", "redis", "--lock", "none", "--fence", "write"], "lock none is in no row");
    with(
        &["--workload", "ledger", "--fence", "off", "--fence", "idempotency"],
        "fence idempotency is in no row",
    );
    with(
        &["--workload", "ledger", "--workload", "invoice", "--fence", "idempotency"],
        "workload ledger is in no row",
    );
    refused(
        &["replay", "gc-pause", "--lock", "redis*"],
        &["--lock redis* names several locks", "redis, redis-unchecked, redis-no-renewal"],
    );
    // Repeating a name does not duplicate its rows.
    let twice = ["--lock", "redis", "--lock", "redis", "--workload", "ledger", "--workload", "ledger"];
    let ran = fencepost(&[&["scenario", "gc-pause", "--seeds", "2", "--json", "-"][..], &twice].concat());
    let document: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(document["rows"].as_array().unwrap().len(), 4);
}

#[test]
fn saving_nothing_is_reported() {
    let dir = scratch("nothing-to-save");
    let save = ["scenario", "calm", "--lock", "redis", "--seeds", "2", "--save", dir.to_str().unwrap()];
    let ran = fencepost(&save);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stderr.contains("nothing was saved"), "{}", ran.stderr);
}
