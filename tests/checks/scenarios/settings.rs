//! `scenario --print-config`: effective settings and their sources.

use std::fs;

use crate::support::{fencepost, refused, scratch};
use serde_json::Value;

const CONFIG: [&str; 3] = ["scenario", "gc-pause", "--print-config"];

fn config(flags: &[&str]) -> String {
    let ran = fencepost(&[&CONFIG[..], flags].concat());
    assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{flags:?}");
    ran.stdout
}

#[test]
fn each_value_shows_its_source() {
    let flags = ["--set", "lease=20s", "--set", "timeout=2s", "--lock", "redis", "--seeds", "50"];
    insta::assert_snapshot!(config(&flags));
}

/// With a title and description added, the output is an equivalent scenario file.
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_output_can_be_pasted_into_a_scenario_file() {
    let file = scratch("settings").join("pasted.toml");
    let rows = |arguments: &[&str]| {
        let ran = fencepost(&[arguments, &["--json", "-"]].concat());
        let document: Value = serde_json::from_str(&ran.stdout).unwrap();
        document["rows"].as_array().unwrap().iter().map(|row| row["digest"].clone()).collect::<Vec<_>>()
    };
    for flags in [
        &["--seeds", "3", "--set", "pause=9s..12s"][..],
        &["--lock", "redis*", "--fence", "write", "--seeds", "4", "--set", "restart=ask"],
        &["--lock", "none", "--lock", "redis-naive", "--workload", "ledger"],
    ] {
        fs::write(&file, format!("title = \"Pasted\"\nstory = \"Pasted.\"\n{}", config(flags))).unwrap();
        let with_flags = rows(&[&["scenario", "gc-pause"][..], flags].concat());
        assert_eq!(rows(&["scenario", file.to_str().unwrap()]), with_flags, "{flags:?}");
    }
}

#[test]
fn fault_defaults_are_shown() {
    let file = scratch("settings-fault").join("fault.toml");
    let head = "format = 1\ntitle = \"A\"\nstory = \"B\"\nlocks = [\"redis\"]\nseeds = 7\n";
    let fault = "[[faults]]\nwhat = \"pause\"\ntarget = \"holder\"\nat.point = \"before-write\"\n";
    fs::write(&file, format!("{head}{fault}")).unwrap();
    let text = fencepost(&["scenario", file.to_str().unwrap(), "--print-config", "--seed", "5"]).stdout;
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        "# seed = 5 # --seed",
        "at = { point = \"before-write\", occurrence = 1 } # line 9, occurrence: default",
        "cause = \"gc\" # default",
        "# duration: forever # default",
    ] {
        assert!(words.contains(expected), "{expected:?} is missing in\n{text}");
    }
}

#[test]
fn output_fits_80_columns() {
    for line in config(&["--lock", "redis*", "--lock", "none", "--lock", "redis-naive"]).lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
}

#[test]
fn conflicting_flags_are_rejected() {
    refused(&[&CONFIG[..], &["--print"]].concat(), &["--print and --print-config are mutually exclusive"]);
    for flag in ["--json=-", "--save=nowhere", "--require=lost_debits=0", "--vary=lease=1s,2s"] {
        refused(&[&CONFIG[..], &[flag]].concat(), &["cannot be used with", flag.split('=').next().unwrap()]);
    }
    refused(&[&CONFIG[..], &["--lock", "reddis"]].concat(), &["did you mean `redis`, "]);
}
