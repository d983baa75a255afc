//! Integration tests. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod elections;
mod formats;
mod gaps;
mod generated;
mod hashes;
mod holders;
mod initial;
mod leftovers;
mod limits;
mod readings;
mod refusals;
mod rivals;
mod service;
mod skipped;
mod text;

use fencepost_input::source::Source;
use fencepost_logs::{Options, Report, Status, check};

fn try_check(text: impl AsRef<[u8]>, configure: impl Fn(&mut Options)) -> Result<Report, String> {
    let mut options = Options::default();
    configure(&mut options);
    check(&[Source::bytes("history", text.as_ref())], &options).map_err(|error| error.to_string())
}

#[track_caller]
fn report(text: impl AsRef<[u8]>) -> Report {
    try_check(text, |_| {}).unwrap()
}

#[track_caller]
fn assert_refused(text: impl AsRef<[u8]>, words: &str) {
    let error = try_check(text, |_| {}).map(|report| report.status()).unwrap_err();
    assert!(error.contains(words), "{error}");
}

/// Returns `true` if `--require double_holders=0` would pass.
fn passes(report: &Report) -> bool {
    let is_shared = report.holders.as_ref().is_some_and(|holders| holders.is_shared);
    report.status() == Status::Ok
        && report.count("double_holders") == Some(0..=0)
        && is_shared
        && !report.may_exceed("double_holders")
}

/// Checks a text in which `Obtained lock NAME` and `Dropped lock NAME` are the operations, and leases last 30 s.
fn application(text: &str, configure: impl Fn(&mut Options)) -> Result<Report, String> {
    try_check(text, |options| {
        options.patterns = vec![r"(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\w+)".to_owned()];
        options.ttl_ns = Some(30_000_000_000);
        configure(options);
    })
}

/// Describes each double holder as `older newer milliseconds`.
fn overlaps(report: &Report) -> Vec<String> {
    let holders = report.holders.as_ref().unwrap();
    let client = |index: usize| &holders.holds[index].client;
    holders
        .overlaps
        .iter()
        .map(|overlap| {
            let duration_ms = overlap.duration_ns.unwrap() / 1_000_000;
            format!("{} {} {}", client(overlap.older), client(overlap.newer), duration_ms)
        })
        .collect()
}

/// Writes a line for each second, thread and message.
fn lines(events: &[(u32, &str, &str)]) -> String {
    events.iter().map(|(at, thread, text)| format!("2025-03-04T09:00:{at:02}Z [{thread}] {text}\n")).collect()
}
