//! What was typed is done, or it is refused with the reason: nothing is ignored without a word.

use std::fs;

use crate::support::{fencepost, refused, scratch};

/// What is printed with some rows is a scenario that runs just these.
#[test]
fn a_scenario_is_printed_with_the_rows_and_seeds_that_were_asked_for() {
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
        let digests = |it: &serde_json::Value| -> Vec<serde_json::Value> {
            it["rows"].as_array().unwrap().iter().map(|row| row["digest"].clone()).collect()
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
fn what_does_not_go_together_is_refused() {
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
fn what_was_asked_for_by_its_name_is_in_the_table() {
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
    // The same name twice is the same row once.
    let twice = ["--lock", "redis", "--lock", "redis", "--workload", "ledger", "--workload", "ledger"];
    let ran = fencepost(&[&["scenario", "gc-pause", "--seeds", "2", "--json", "-"][..], &twice].concat());
    let document: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(document["rows"].as_array().unwrap().len(), 4);
}

#[test]
fn nothing_to_save_gets_a_word() {
    let folder = scratch("nothing-to-save");
    let save = ["scenario", "calm", "--lock", "redis", "--seeds", "2", "--save", folder.to_str().unwrap()];
    let ran = fencepost(&save);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stderr.contains("nothing was saved"), "{}", ran.stderr);
}
