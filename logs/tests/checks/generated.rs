//! Histories whose overlaps are known, rendered as libraries and collectors would write them.
//!
//! A visible overlap must never pass, and a history without one must never fail. `--nocapture` shows how many pass.

mod monitor;
mod render;

use std::cell::RefCell;
use std::collections::BTreeMap;

use fencepost_input::source::Source;
use fencepost_logs::{Report, Status, check};
use proptest::prelude::*;
use proptest::test_runner::{TestError, TestRunner};
use render::Layout;

use crate::passes;

/// One hold. Times are in milliseconds since the start of the history.
#[derive(Clone, Copy, Debug)]
struct Hold {
    host: usize,
    thread: usize,
    lock: usize,
    from: i64,
    until: i64,
}

#[derive(Clone, Debug)]
struct History {
    holds: Vec<Hold>,
    /// The period that the log covers.
    head: i64,
    tail: i64,
}

impl History {
    fn shows(&self, time: i64) -> bool {
        (self.head..=self.tail).contains(&time)
    }

    fn is_whole(&self) -> bool {
        self.holds.iter().all(|hold| self.shows(hold.from) && self.shows(hold.until))
    }

    /// Returns each hold with another that begins during it.
    fn overlaps(&self) -> impl Iterator<Item = (&Hold, &Hold)> {
        let pairs = self.holds.iter().flat_map(|older| self.holds.iter().map(move |newer| (older, newer)));
        pairs.filter(|(older, newer)| {
            older.lock == newer.lock && older.from < newer.from && newer.from < older.until
        })
    }

    /// Returns `true` if the log has a grant, and after it the release of an earlier hold.
    fn shows_overlap(&self) -> bool {
        self.overlaps().any(|(older, newer)| self.shows(newer.from) && self.shows(older.until))
    }
}

/// The lease of every hold. Each grant comes later than this after the one before.
const LEASE_MS: i64 = 30_000;

fn history() -> impl Strategy<Value = History> {
    // The next host is always another, so that a process never overlaps itself.
    let turn = (1..3_usize, 0..2_usize, 0..8_usize, 200..20_000_i64, 0..5_usize, 1_000..9_000_i64);
    let period = prop_oneof![4 => Just(60_000_i64), 1 => Just(7_260_000), 1 => Just(86_340_000)];
    let cut = || prop_oneof![Just(0), 0..5_usize];
    (proptest::collection::vec(turn, 3..9), period, any::<bool>(), cut(), cut()).prop_map(
        |(turns, period, is_clean, head, tail)| {
            let mut host = 0;
            let holds: Vec<Hold> = (0..)
                .zip(turns)
                .map(|(index, (step, thread, lock, length, overrun, overlap))| {
                    host = (host + step) % 3;
                    let from = index * period + length % 400;
                    let length = if !is_clean && overrun < 2 { period + overlap } else { length };
                    Hold { host, thread, lock: lock / 7 * usize::from(index > 1), from, until: from + length }
                })
                .collect();
            let mut times: Vec<i64> = holds.iter().flat_map(|hold| [hold.from, hold.until]).collect();
            times.sort_unstable();
            History { head: times[head] - 100, tail: times[times.len() - 1 - tail] + 100, holds }
        },
    )
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CheckConclusion {
    Passes,
    Fails,
    /// The result is unknown, or the log is refused.
    Undecided,
}

fn outcome(result: &Result<Report, String>) -> CheckConclusion {
    match result {
        Ok(report) if passes(report) => CheckConclusion::Passes,
        Ok(report) if report.double_holders() > 0 || report.status() == Status::Illegal => {
            CheckConclusion::Fails
        }
        _ => CheckConclusion::Undecided,
    }
}

/// A rendered history.
struct Log {
    files: Vec<String>,
    options: fencepost_logs::Options,
    shows_overlap: bool,
    /// Whether it is complete and has a layout that is read outright, so that it must get a verdict.
    is_ordinary: bool,
}

fn holds_for<S: Strategy>(name: &str, cases: u32, logs: S, render: impl Fn(&S::Value) -> (&History, Log)) {
    let tally = RefCell::new(BTreeMap::<(&str, CheckConclusion), u32>::new());
    let config = ProptestConfig {
        cases,
        failure_persistence: None,
        max_shrink_iters: 300,
        ..ProptestConfig::default()
    };
    let result = TestRunner::new(config).run(&logs, |case| {
        let (history, log) = render(&case);
        let sources: Vec<_> =
            log.files.iter().enumerate().map(|(n, text)| Source::bytes(&format!("{n}.log"), text)).collect();
        let result = check(&sources, &log.options).map_err(|error| error.to_string());
        let (outcome, is_clean) = (outcome(&result), history.overlaps().next().is_none());
        let is_right = match outcome {
            CheckConclusion::Passes => !log.shows_overlap,
            CheckConclusion::Fails => !is_clean,
            CheckConclusion::Undecided => !log.is_ordinary,
        };
        let summary =
            result.map(|report| (report.status(), report.count("double_holders"), report.blind_spots));
        prop_assert!(is_right, "{outcome:?}: {summary:?}\n{}", log.files.join("--\n"));
        let class = [
            (is_clean && log.is_ordinary, "clean and ordinary"),
            (is_clean, "clean"),
            (log.shows_overlap, "overlapping"),
        ];
        for (applies, label) in class {
            if applies {
                *tally.borrow_mut().entry((label, outcome)).or_default() += 1;
            }
        }
        Ok(())
    });
    if let Err(TestError::Fail(reason, _) | TestError::Abort(reason)) = result {
        panic!("{reason}");
    }
    let tally = tally.into_inner();
    #[allow(clippy::print_stdout, reason = "the share that passes is a published figure")]
    {
        println!("{name}: {tally:?}");
    }
    // Refusing everything would satisfy both properties.
    for class in [("clean and ordinary", CheckConclusion::Passes), ("overlapping", CheckConclusion::Fails)] {
        assert!(tally.get(&class).is_some_and(|count| *count > cases / 40), "{tally:?}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_application_logs_pass_only_without_a_visible_overlap() {
    holds_for("applications", 1_500, (history(), Layout::any()), |(history, layout)| {
        (history, layout.render(history))
    });
}

#[test]
fn monitor_output_passes_only_without_a_visible_overlap() {
    holds_for("MONITOR", 400, (history(), monitor::Client::any()), |(history, client)| {
        (history, client.render(history))
    });
}
