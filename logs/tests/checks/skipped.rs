//! Lines that are no operations: those that hide nothing pass, and each kind that mentions a lock is quoted.

use fencepost_input::source::Source;
use fencepost_logs::check::report::skipped;
use fencepost_logs::{Options, Report, Status, check};

use crate::{application, lines, passes, report, try_check};

const PATTERN: &str = r"(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\w+)";

/// Writes one line each second. An event is a thread and its message.
fn log(events: &[&str]) -> String {
    let split = |(second, event): (u32, &&'_ str)| {
        let (thread, message) = event.split_once(' ').unwrap();
        lines(&[(second, thread, message)])
    };
    (0..).zip(events).map(split).collect()
}

fn merged(files: &[String], patterns: &[&str]) -> Report {
    let options = Options {
        patterns: patterns.iter().map(|pattern| pattern.to_string()).collect(),
        ..Options::default()
    };
    let sources =
        Vec::from_iter(["a", "b", "c"].iter().zip(files).map(|(name, text)| Source::bytes(name, text)));
    check(&sources, &options).unwrap()
}

/// Returns the first line and the count of each kind.
fn kinds(report: &Report) -> Vec<(u64, u64)> {
    skipped(report).iter().map(|kind| (report.labels.locate(kind.line).0, kind.count)).collect()
}

const TURNS: [&str; 4] = ["a Obtained lock x", "a Dropped lock x", "b Obtained lock x", "b Dropped lock x"];

#[test]
fn an_attempt_that_its_own_grant_follows_hides_nothing() {
    let passes_with = |text: &str, next: &str| {
        let events = [TURNS[0], &format!("b {text}"), TURNS[1], next, TURNS[2], TURNS[3]];
        passes(&application(&log(&events), |_| {}).unwrap())
    };
    for text in [
        "mutex.acquire: Acquiring lock x",
        "Obtaining lock x",
        "About to acquire lock x",
        "Checking lock x",
        "Lock x not acquired, waiting",
        "Lock x is locked by a, skipping",
    ] {
        assert!(passes_with(text, "c Idle"), "{text}");
    }
    for text in [
        "Stole lock x",
        "Took lock x",
        "Lock x acquired, held until noon",
        "Reacquired lock x until noon",
        "Releasing lock x",
    ] {
        assert!(!passes_with(text, "c Idle"), "{text}");
    }
    assert!(!passes_with("Obtaining lock x", "b Gave back lock x"));
    let boast = [TURNS[2], TURNS[3], TURNS[0], "b Lock x is held by b", TURNS[1], TURNS[2], TURNS[3]];
    assert!(!passes(&application(&log(&boast), |_| {}).unwrap()));
    let unanswered = [TURNS[0], "c Obtaining lock x", TURNS[1], TURNS[2], TURNS[3]];
    assert!(!passes(&application(&log(&unanswered), |_| {}).unwrap()));
}

#[test]
fn a_line_before_every_grant_is_an_attempt_whatever_its_verb() {
    let text = log(&[
        "w-1 Taking lock x",
        "w-1 Obtained lock x",
        "w-2 Taking lock x",
        "w-1 Dropped lock x",
        "w-2 Obtained lock x",
    ]);
    for pattern in [PATTERN.to_owned(), format!(r"w-(?<worker>\d)\] {PATTERN}")] {
        let passes_as = |text: &str| {
            passes(&try_check(text, |options| options.patterns = vec![pattern.clone()]).unwrap())
        };
        assert!(passes_as(&text), "{pattern}");
        assert!(!passes_as(text.split_once('\n').unwrap().1), "{pattern}");
    }
}

#[test]
fn a_line_within_its_writers_hold_hides_nothing_but_may_explain_an_overlap() {
    let own = [TURNS[0], "a Releasing lock x", TURNS[1], TURNS[2], TURNS[3]];
    assert!(passes(&application(&log(&own), |_| {}).unwrap()));
    let unreleased = [TURNS[0], TURNS[1], TURNS[2], "b Lost lock x"];
    assert!(!passes(&application(&log(&unreleased), |_| {}).unwrap()));
    let files = [
        log(&[TURNS[0], "a Lost lock x", "a Idle", "a Idle", TURNS[1]]),
        log(&["b Idle", "b Idle", TURNS[2], TURNS[3]]),
    ];
    let report = merged(&files, &[PATTERN]);
    assert_eq!((report.status(), report.double_holders()), (Status::Unknown, 1));
    // Read from the newest line, this one seems to lie within a hold.
    let between = log(&[TURNS[0], TURNS[1], "a Took lock x", TURNS[0], TURNS[1], TURNS[2], TURNS[3]]);
    assert!(!passes(&application(&Vec::from_iter(between.lines().rev()).join("\n"), |_| {}).unwrap()));
}

#[test]
fn a_client_that_defies_a_refusal_is_a_gap_in_any_file() {
    let files = [log(&TURNS), log(&["c Could not get lock x, proceeding anyway"])];
    assert!(merged(&files, &[PATTERN]).blind_spots.concat().contains("proceeding anyway"));
    let summary = log(&[&TURNS[..], &["b Lock x was held for 1 s, cleaning up"]].concat());
    assert!(passes(&merged(&[summary], &[PATTERN])));
}

#[test]
fn each_kind_of_line_that_mentions_a_lock_is_quoted_once() {
    let long = format!("c Annexing lock x {}", "payload ".repeat(40));
    let others = ["c Usurping x for 3 s", "d Usurping x for 41 s", "c Cache is warm", &long];
    let report = application(&log(&[&others[..], &TURNS, &["b Job x took 35 ms"]].concat()), |_| {}).unwrap();
    assert!(passes(&report));
    assert_eq!(kinds(&report), [(4, 1), (1, 2), (9, 1)]);
    assert!(skipped(&report)[0].quote.contains("Annexing lock x"));
    assert_eq!(report.records.ignored, [("mentioning a lock", 4), ("not about a lock", 1)]);
}

#[test]
fn every_format_quotes_what_it_skips() {
    for text in [
        "09:00:00 [a] Locked 'job', lock will be held at most until 2025-03-04T09:01:00Z\n09:00:01 [b] Usurping job",
        "I0304 09:00:00.000000 1 l.go:1] successfully acquired lease ns/x\nI0304 09:00:01.000000 1 l.go:1] Usurping ns/x",
        "1741078800.000000 [0 a:1] \"SET\" \"k\" \"a\" \"NX\"\n1741078801.000000 [0 b:1] \"APPEND\" \"k\" \"b\"",
        "{\"time_s\":1,\"host\":\"a\",\"event\":\"acquired\",\"lock\":\"k\"}\n{\"time_s\":2,\"host\":\"b\",\"event\":\"usurp\",\"what\":\"k\"}",
    ] {
        assert_eq!(kinds(&report(text)), [(2, 1)], "{text}");
    }
}

#[test]
fn a_standby_that_logs_its_attempt_is_not_an_empty_file() {
    let shedlock = |from, to| {
        lines(&[
            (from, "t", "Locked 'x', lock will be held at most until 2025-03-04T09:01:00Z"),
            (to, "t", "Task finished, lock 'x' released"),
        ])
    };
    let own = |from, to| lines(&[(from, "t", "Obtained lock x"), (to, "t", "Dropped lock x")]);
    let row = |second, event| format!("2025-03-04T09:00:0{second}Z,x,{event}\n");
    let table = |from, to| format!("time,lock,event\n{}{}", row(from, "acquired"), row(to, "released"));
    let standby = |hold: &dyn Fn(u32, u32) -> String, text: String, patterns: &[&str]| {
        passes(&merged(&[hold(1, 2), hold(3, 4), text], patterns))
    };
    assert!(standby(&shedlock, log(&["t Not executing 'x'. It's locked."]), &[]));
    assert!(standby(&own, log(&["t Waiting for lock x"]), &[PATTERN]));
    assert!(standby(&table, format!("time,lock,event\n{}", row(1, "waiting")), &[]));
    assert!(!standby(&shedlock, log(&["t Running x"]), &[]));
    assert!(!standby(&table, log(&["t Not executing 'x'. It's locked."]), &[]));
    for text in ["t Configuring lock x", "t Waiting for x rows", "t Waiting for lock y"] {
        assert!(!standby(&own, log(&[text]), &[PATTERN]), "{text}");
    }
}
