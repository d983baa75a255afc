//! The checker streams a history and keeps only what its verdict needs, so a history can be larger than memory.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::io::{BufReader, Seek};

use fencepost_checker::{analyse, jsonl};
use fencepost_models::harness::run::run;
use fencepost_scenarios::{Scenario, builtin};

/// Returns the peak bytes allocated for a streaming check, and for loading the whole history.
fn memory(scenario: &Scenario) -> [u64; 2] {
    let output = run(&scenario.run_config(scenario.rows()[0], 0));
    let mut file = tempfile::tempfile().unwrap();
    jsonl::write(&output.header, &output.entries, &mut file).unwrap();
    let at_once = analyse(&output.header, &output.entries).unwrap();
    drop(output);

    file.rewind().unwrap();
    let mut streamed = None;
    let checked = allocation_counter::measure(|| streamed = jsonl::analyse(BufReader::new(&file)).ok());
    assert_eq!(streamed, Some(at_once));

    file.rewind().unwrap();
    let mut whole = None;
    let read = allocation_counter::measure(|| whole = jsonl::read(BufReader::new(&file)).ok());
    assert!(whole.is_some());
    [checked.bytes_max, read.bytes_max]
}

#[test]
fn the_largest_history_of_the_suite_is_checked_without_being_held() {
    let [checked, held] = memory(&builtin::find("nightly-batch").unwrap().scenario().unwrap());
    // Most of the memory goes to a thousand locks, one per account.
    assert!(checked < held, "{checked} bytes to check it, {held} to hold it");
}

#[test]
fn streaming_keeps_a_fraction_of_a_long_history() {
    let text = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\nfences = [\"off\"]\n\
                workloads = [\"invoice\"]\n[parameters]\njobs = 3000\nlimit = \"2h\"\n";
    let [checked, held] = memory(&Scenario::parse("t", "t.toml", text).unwrap());
    assert!(checked < held / 6, "{checked} bytes to check it, {held} to hold it");
}
