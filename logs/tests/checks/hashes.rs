//! Locks in a hash, such as Redisson's, in the output of `MONITOR`.

use fencepost_input::source::Source;
use fencepost_logs::check::timing::timing;
use fencepost_logs::{Options, Report, Status};

use crate::{overlaps, passes, try_check};

/// Each request is a script and its calls, with `O` for the owner.
const GRANT: &str = "EVALSHA aa 1 k 5000 O, exists k, hincrby k O 1, pexpire k 5000";
const REENTRY: &str = "EVALSHA aa 1 k 5000 O, exists k, hexists k O, hincrby k O 1, pexpire k 5000";
const REFUSAL: &str = "EVALSHA aa 1 k 5000 O, exists k, hexists k O, pttl k";
const RENEWAL: &str = "EVALSHA cc 1 k 5000 O, hexists k O, pexpire k 5000";
const LATE_RENEWAL: &str = "EVALSHA cc 1 k 5000 O, hexists k O";
const INNER_RELEASE: &str = "EVALSHA bb 1 k O, hexists k O, hincrby k O -1, pexpire k 5000";
const RELEASE: &str = "EVALSHA bb 2 k latch:{k}:O O, get latch:{k}:O, hexists k O, hincrby k O -1, del k, set latch:{k}:O 1 px 99";
const LATE_RELEASE: &str = "EVALSHA bb 1 k O, hexists k O";

/// Returns the output for requests that are two seconds apart.
fn log(requests: &[(&str, &str)]) -> String {
    let mut log = String::new();
    for (index, (owner, request)) in requests.iter().enumerate() {
        for (position, call) in request.replace('O', owner).split(", ").enumerate() {
            let client = if position == 0 { "10.0.0.1:4000" } else { "lua" };
            log += &format!(
                "{}.000000 [0 {client}] \"{}\"\n",
                1_777_885_200 + 2 * index,
                call.replace(' ', "\" \"")
            );
        }
    }
    log
}

fn monitor(requests: &[(&str, &str)]) -> Result<Report, String> {
    let log = log(requests);
    try_check(&log, |_| {}).inspect(|report| assert_eq!(report.records.total(), log.lines().count() as u64))
}

#[test]
fn reentry_renewal_and_refusal_are_healthy() {
    let report = monitor(&[
        ("a", GRANT),
        ("b", REFUSAL),
        ("b", LATE_RELEASE),
        ("a", REENTRY),
        ("a", INNER_RELEASE),
        ("a", RENEWAL),
        ("a", RELEASE),
        ("a", "DEL latch:{k}:O"),
        ("b", GRANT),
        ("a", LATE_RENEWAL),
        ("b", RELEASE),
    ])
    .unwrap();
    assert!(passes(&report), "{:?}", report.blind_spots);
    assert_eq!(report.holders.unwrap().grants, 2);
}

#[test]
fn a_late_request_shows_that_its_owner_still_worked() {
    for late in [LATE_RELEASE, LATE_RENEWAL, "EVALSHA bb 1 k O, exists k"] {
        let report = monitor(&[("a", GRANT), ("b", GRANT), ("a", late), ("b", RELEASE)]).unwrap();
        assert_eq!(overlaps(&report), ["a b 2000"], "{late}");
        assert_eq!(timing(&report).unwrap().lease_ns, Some(5_000_000_000));
    }
}

#[test]
fn a_holder_that_never_releases_is_a_gap_even_if_it_asks_again() {
    let report = monitor(&[("a", GRANT), ("b", GRANT), ("a", REFUSAL), ("b", RELEASE)]).unwrap();
    assert_eq!(report.count("double_holders"), Some(0..=0));
    assert!(report.blind_spots.concat().contains("--allow unreleased-holds"));
}

#[test]
fn a_semaphore_or_a_counter_is_not_read_as_a_lock() {
    let semaphore = [("a", GRANT), ("b", GRANT), ("a", INNER_RELEASE), ("b", RELEASE)];
    for requests in [&semaphore[..], &[("a", GRANT), ("b", GRANT), ("a", GRANT)]] {
        assert!(monitor(requests).unwrap_err().contains("shows no grant"));
    }
}

#[test]
fn another_write_to_the_hash_is_a_gap() {
    let report =
        monitor(&[("a", GRANT), ("c", "HSET k O 1"), ("a", RELEASE), ("b", GRANT), ("b", RELEASE)]).unwrap();
    assert!(!passes(&report) && report.blind_spots[0].contains("hset k"), "{:?}", report.blind_spots);
}

#[test]
fn a_guard_before_the_release_shows_that_its_owner_still_worked_unless_it_was_refused() {
    const GUARD: &str = "HEXISTS k O";
    let late = monitor(&[("a", GRANT), ("b", GRANT), ("a", GUARD), ("b", GUARD), ("b", RELEASE)]).unwrap();
    assert_eq!(overlaps(&late), ["a b 2000"]);
    let refused =
        monitor(&[("a", GRANT), ("b", GRANT), ("a", REFUSAL), ("a", GUARD), ("b", RELEASE)]).unwrap();
    assert!(refused.double_holders() == 0 && !passes(&refused));
    let forced =
        monitor(&[("a", GRANT), ("a", "EVALSHA dd 1 k, del k"), ("b", GRANT), ("a", GUARD), ("b", RELEASE)])
            .unwrap();
    assert!(forced.double_holders() == 0 && !passes(&forced));
    let healthy = [
        ("a", GRANT),
        ("c", GUARD),
        ("a", GUARD),
        ("a", RELEASE),
        ("b", GRANT),
        ("a", GUARD),
        ("b", RELEASE),
    ];
    assert!(passes(&monitor(&healthy).unwrap()));
}

#[test]
fn a_grant_to_a_thread_is_read_without_any_release() {
    let [a, b] = ["a", "b"].map(|client| format!("{}-1111-4111-8111-111111111111:41", client.repeat(8)));
    let report =
        monitor(&[(&a, GRANT), (&a, "EVALSHA dd 2 k channel 0, del k, publish channel 0"), (&b, GRANT)])
            .unwrap();
    // Any client can force a lock open, so its holder may have gone on.
    assert!(!passes(&report));
    assert_eq!(report.holders.unwrap().grants, 2);
}

#[test]
fn an_export_keeps_the_lease_and_the_double_holder() {
    let log = log(&[
        ("a", GRANT),
        ("b", REFUSAL),
        ("b", REFUSAL),
        ("b", GRANT),
        ("a", LATE_RENEWAL),
        ("b", RELEASE),
    ]);
    let report = exported(&log);
    assert_eq!((report.status(), report.double_holders()), (Status::Ok, 1));
}

fn exported(log: &str) -> Report {
    let events =
        fencepost_logs::events(&[Source::bytes("log", log.as_bytes())], &Options::default()).unwrap();
    let mut text = Vec::new();
    fencepost_linear::formats::write_jsonl(&events, &mut text).unwrap();
    crate::report(text)
}

#[test]
fn an_export_frees_a_lock_that_was_forced_open_and_hides_no_holder() {
    const FORCE: &str = "EVALSHA dd 2 k channel 0, del k, publish channel 0";
    let own = log(&[("a", GRANT), ("a", FORCE), ("b", GRANT), ("b", RELEASE)]);
    assert!(passes(&exported(&own)));

    let by_another_host = exported(&own.replace(r#"1:4000] "EVALSHA" "dd""#, r#"9:4000] "EVALSHA" "dd""#));
    assert!(by_another_host.status() == Status::Ok && !passes(&by_another_host));

    let went_on = log(&[("a", GRANT), ("c", FORCE), ("b", GRANT), ("a", LATE_RELEASE), ("b", RELEASE)]);
    let report = exported(&went_on);
    assert_eq!((report.status(), report.double_holders()), (Status::Ok, 1));
}
