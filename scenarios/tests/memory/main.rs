//! Memory is linear in the work of a run.
//!
//! The checker streams a history and keeps only what its verdict needs, so a history can be larger than memory.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::io::{BufReader, Seek};

use fencepost_checker::history::{self, Event, FenceMode, Value, compact};
use fencepost_checker::{Chronicle, analyse, digest, jsonl, linearizability};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run, run_compact};
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Row, Scenario};

const LONG_LEDGER: &str = include_str!("quadratic-memory.toml");

fn config(text: &str, (lock, workload, fence): (&str, &str, FenceMode), jobs: u32) -> RunConfig {
    let row =
        Row { lock: catalogue::lock(lock).unwrap(), fence, workload: catalogue::workload(workload).unwrap() };
    RunConfig { jobs, ..Scenario::parse("t", "t.toml", text).unwrap().run_config(row, 0) }
}

fn encoded(output: &RunOutput) -> Vec<u8> {
    let mut text = Vec::new();
    jsonl::write(&output.header, &output.entries, &mut text).unwrap();
    text
}

/// Measures a run with both checks, and with the encoding and the chronicle that `--save` and `replay` need.
fn allocations(config: &RunConfig) -> allocation_counter::AllocationInfo {
    allocation_counter::measure(|| {
        let output = run_compact(config);
        assert_eq!(
            runner::judge(config, &output).unwrap().analysis.counts.jobs_finished,
            config.planned_jobs()
        );
        assert_eq!(
            linearizability::check(&output.header, &output.entries).ledger,
            linearizability::Verdict::Ok
        );
        assert_eq!(Chronicle::of(&output.header, &output.entries).debits.len() as u64, config.planned_jobs());
        encoded(&output);
    })
}

#[test]
fn six_thousand_debits_take_ten_kilobytes_each() {
    let config = config(LONG_LEDGER, ("redis", "ledger", FenceMode::Off), 2_000);
    let check = || assert_eq!(runner::run_seed(&config).unwrap().analysis.counts.jobs_finished, 6_000);
    let peak = allocation_counter::measure(check).bytes_max;
    assert!(peak < 6_000 * 10_000, "{peak} bytes");
}

/// The total counts short-lived copies too, which cost time rather than memory.
#[test]
fn allocation_is_linear_in_the_jobs_wherever_the_ledger_is() {
    for row in [
        ("redis", "ledger", FenceMode::Token),
        ("redis", "batch", FenceMode::Idempotency),
        ("etcd-is-owner", "ledger", FenceMode::Off),
        ("etcd-is-owner", "invoice", FenceMode::Idempotency),
        ("postgres-for-update", "ledger", FenceMode::Off),
        ("postgres-for-update", "invoice", FenceMode::Idempotency),
    ] {
        let [few, many] = [150, 600].map(|jobs| allocations(&config(LONG_LEDGER, row, jobs)).bytes_total);
        assert!(many < 5 * few, "{row:?}: {few} bytes, and {many} for four times the jobs");
    }
}

/// Returns a long run whose ledger restarts again and again, so that writes are indeterminate and retried.
fn with_restarts(lock: &str) -> RunConfig {
    let restart = |n| {
        format!(
            "[[faults]]\nkind = \"kill\"\ntarget = \"ledger\"\nat = \"{}ms\"\nduration = \"5ms\"\n",
            97 * n
        )
    };
    let faults: String = (1..=40).map(restart).collect();
    config(
        &format!("{LONG_LEDGER}retry_writes = \"recompute\"\n{faults}"),
        (lock, "ledger", FenceMode::Off),
        350,
    )
}

#[test]
fn abbreviation_changes_no_result() {
    let config = with_restarts("none");
    let (short, mut full) = (run_compact(&config), run(&config));
    assert_eq!(short.header.schema, compact::SCHEMA);
    assert!(short.entries != full.entries);
    for entry in &full.entries {
        if let Event::Ok(op) = &entry.event
            && let Some(Value::Record(record)) = &op.value
        {
            assert_eq!(record.balance, config.balance - config.amount * record.debits.len() as i64);
        }
    }
    assert_eq!(digest(&short.header, &short.entries), digest(&full.header, &full.entries));
    let text = encoded(&full);
    assert!(jsonl::read(&text[..]).unwrap().1 == full.entries);
    assert!(jsonl::read_compact(&text[..]).unwrap().1 == short.entries);

    full.header.schema = history::SCHEMA.to_owned();
    assert!(
        jsonl::read_compact(&encoded(&full)[..]).unwrap().1 == full.entries,
        "format 1 has no abbreviations"
    );
    let [of_short, of_full] = [&short, &full].map(|RunOutput { header, entries, .. }| {
        (
            analyse(header, entries).unwrap(),
            linearizability::check(header, entries),
            Chronicle::of(header, entries).bookings,
        )
    });
    assert!(of_short == of_full);
    assert!(of_full.0.counts.lost_debits > 0);
}

#[test]
fn an_abbreviation_must_refer_to_an_earlier_write() {
    let text = String::from_utf8(encoded(&run_compact(&with_restarts("redis")))).unwrap();
    let line = text.lines().position(|line| line.contains("[0,")).unwrap() + 1;
    let error = jsonl::analyse(text.replacen("[0,", "[0,999", 1).as_bytes()).unwrap_err().to_string();
    assert!(error.starts_with(&format!("line {line},")) && error.contains("invalid abbreviation"), "{error}");
}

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
