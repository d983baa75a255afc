//! The gate `double_holders=0` passes only a log that could have failed it.

use fencepost_input::source::Source;
use fencepost_logs::{Gap, Options, Report, check};
use proptest::prelude::*;

use crate::{overlaps, passes, report, try_check};

/// The ways in which real logs differ from a tidy one. Most affect only the overlap's older or newer holder.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Distortion {
    SamePid,
    NoHostColumn,
    OtherThread,
    StartsLate,
    EndsEarly,
    Reentrant,
    NoReleases,
    OneHostWithoutReleases,
    Seconds,
    Decomposed,
    Capitalized,
    EmptyHostFile,
    OtherWording,
    NewestFirst,
    FilePerHost,
    Lease,
}
use Distortion::*;

/// Those that lose nothing, so that the count must stay exact.
const HARMLESS: [Distortion; 8] =
    [SamePid, OtherThread, Reentrant, Seconds, Decomposed, NewestFirst, FilePerHost, Lease];
const HARMFUL: [Distortion; 8] = [
    NoHostColumn,
    StartsLate,
    EndsEarly,
    NoReleases,
    OneHostWithoutReleases,
    Capitalized,
    EmptyHostFile,
    OtherWording,
];

/// Writes and checks a log in which hold `n` lasts from `100n` to `100n + 40` seconds. If `overlaps`, another host
/// holds the lock during hold `at`, from second 20 until `end`.
fn distorted(
    hosts: &[usize],
    at: usize,
    end: usize,
    overlaps: bool,
    distortions: &[Distortion],
) -> Option<Report> {
    let has = |distortion| distortions.contains(&distortion);
    let (older, newer) = (hosts[at], (hosts[at] + 1) % 3);
    let mut holds: Vec<_> =
        hosts.iter().enumerate().map(|(n, host)| (*host, 100 * n, 100 * n + 40)).collect();
    holds.push((
        newer,
        100 * at + if overlaps { 20 } else { 60 },
        100 * at + if overlaps { end } else { 80 },
    ));
    let mut rows = Vec::new();
    for (host, from, until) in holds {
        rows.extend([
            (from, host, 1, "acquired"),
            (until, host, 1 + usize::from(has(OtherThread)), "released"),
        ]);
        if has(Reentrant) && host == older {
            rows.extend([(from + 5, host, 1, "acquired"), (from + 8, host, 1, "released")]);
        }
    }
    rows.sort_unstable();
    rows.retain(|&(second, host, _, f)| {
        let is_cut =
            (has(StartsLate) && second < 100 * at + 10) || (has(EndsEarly) && second > 100 * at + 25);
        let is_silent =
            f == "released" && (has(NoReleases) || (has(OneHostWithoutReleases) && host == older));
        // With both ends cut, nothing at all would remain of the older hold.
        let is_last_trace = host == older
            && second == 100 * at
            && (has(EndsEarly) || has(NoReleases) || has(OneHostWithoutReleases));
        is_last_trace || !(is_cut || is_silent)
    });
    if has(NewestFirst) {
        rows.reverse();
    }
    let row = |&(second, host, thread, f): &(usize, usize, usize, &str)| {
        let time = (1_741_078_800 + second) * if has(Seconds) && host == newer { 1 } else { 1_000 };
        let lock = match host == newer {
            true if has(Capitalized) => "Café",
            true if has(Decomposed) => "cafe\u{301}",
            _ => "café",
        };
        let f = if has(OtherWording) && host == newer { format!("{f} by job") } else { f.to_owned() };
        let (name, pid) = (if has(NoHostColumn) { 0 } else { host }, if has(SamePid) { 1 } else { host + 1 });
        format!("{time},web-{name},{pid},io-{thread},{f},{lock}\n")
    };
    let file = |only: Option<usize>| {
        let is_in_file =
            |writer: usize| only.is_none_or(|host| writer == host && !(has(EmptyHostFile) && host == newer));
        let rows = rows.iter().filter(|(_, writer, ..)| is_in_file(*writer));
        format!("time,host,pid,thread,event,lock\n{}", rows.map(row).collect::<String>())
    };
    let files =
        if has(FilePerHost) || has(EmptyHostFile) { [0, 1, 2].map(Some).to_vec() } else { vec![None] };
    let sources: Vec<_> =
        files.into_iter().map(|host| Source::bytes(&format!("{host:?}"), file(host))).collect();
    let mut options = Options { ttl_ns: has(Lease).then_some(10_000_000_000), ..Options::default() };
    options.allowed.extend((has(Reentrant) && !has(NoHostColumn)).then_some(Gap::Reentry));
    // Any other refusal would let the gate fail for the wrong reason.
    let is_expected = |error: &str| {
        error.contains("the verdict depends on it") || (has(OtherWording) && error.contains("--field type="))
    };
    check(&sources, &options).inspect_err(|error| assert!(is_expected(&error.to_string()), "{error}")).ok()
}

fn log() -> impl Strategy<Value = (Vec<usize>, usize, usize)> {
    let hosts = proptest::collection::vec(0..3_usize, 0..6)
        .prop_map(|extra| [vec![0, 1, 2], extra].concat())
        .prop_shuffle();
    (hosts, 0..3_usize, prop_oneof![Just(30), Just(55)])
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_planted_overlap_never_passes(
        (hosts, at, end) in log(),
        harmless in proptest::sample::subsequence(HARMLESS.to_vec(), 0..=8),
        harmful in proptest::sample::subsequence(HARMFUL.to_vec(), 0..=3),
    ) {
        let report = distorted(&hosts, at, end, true, &[harmless, harmful].concat());
        prop_assert!(!report.as_ref().is_some_and(passes), "{:#?}", report);
    }

    #[test]
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_a_log_that_lacks_nothing_gets_its_exact_count(
        (hosts, at, end) in log(),
        overlaps: bool,
        harmless in proptest::sample::subsequence(HARMLESS.to_vec(), 0..=8),
    ) {
        let report = distorted(&hosts, at, end, overlaps, &harmless).unwrap();
        let count = u64::from(overlaps);
        prop_assert_eq!((report.count("double_holders"), passes(&report)), (Some(count..=count), !overlaps), "{:#?}", report);
    }
}

#[test]
fn a_similar_name_may_hide_the_grant_that_an_unmatched_release_overlaps() {
    assert!(!passes(&distorted(&[0, 1, 2], 0, 30, true, &[StartsLate, Capitalized]).unwrap()));
}

const HEADER: &str = "time_s,process,event\n";

#[test]
fn each_gap_names_the_flag_that_settles_it() {
    for (rows, gap) in [
        ("1,a,acquired\n20,b,acquired\n21,b,released", Gap::UnreleasedHolds),
        ("1,a,acquired\n2,a,released\n3,c,released\n4,b,acquired\n5,b,released", Gap::UnmatchedReleases),
        ("1,a,acquired\n2,a,acquired\n3,a,released\n4,a,released\n5,b,acquired", Gap::Reentry),
        ("1,a,acquired\n2,a,released\n3,c,took the lock over\n5,b,acquired", Gap::UnreadLines),
    ] {
        let check = |allowed: &[Gap]| {
            try_check(format!("{HEADER}{rows}"), |options| {
                (options.allowed, options.ttl_ns) = (allowed.to_vec(), Some(10_000_000_000))
            })
            .unwrap()
        };
        let report = check(&[]);
        assert!(
            !passes(&report) && report.blind_spots.concat().contains(&format!("--allow {gap}")),
            "{report:?}"
        );
        assert!(passes(&check(&[gap])), "{gap}");
    }
}

#[test]
fn a_log_may_start_and_end_during_a_hold() {
    let clean =
        "1,a,renewed\n2,a,released\n3,b,acquired\n4,b,released\n5,a,acquired\n6,a,acquired\n7,a,released";
    assert!(passes(
        &try_check(format!("{HEADER}{clean}"), |options| options.allowed = vec![Gap::Reentry]).unwrap()
    ));
    assert_eq!(
        overlaps(&report(format!("{HEADER}1,a,renewed\n2,b,acquired\n3,a,released\n4,b,released"))),
        ["a b 1000"]
    );
}

#[test]
fn lines_that_overlap_within_one_timestamp_are_a_possible_double_holder() {
    let text = format!("{HEADER}1,a,acquired\n2,b,acquired\n2,a,released\n3,b,released");
    let check = |order| {
        try_check(&text, |options| (options.order, options.ttl_ns) = (order, Some(10_000_000_000))).unwrap()
    };
    assert_eq!(check(None).count("double_holders"), Some(0..=1));
    assert!(passes(&check(Some(fencepost_logs::Order::Time))));
}

#[test]
fn every_record_is_counted() {
    let text = format!(
        "Locks\n{HEADER}1,a,acquiring\n1,a,Lock acquired\n{HEADER}2,b,cache_miss\n3,b,acquire_failed\n4,a,releasing\n5,a,released"
    );
    let records = report(text).records;
    assert_eq!((records.total(), records.used, records.ignored.len()), (8, 4, 4));
}

#[test]
fn an_operation_in_other_fields_is_not_taken_for_an_unrelated_record() {
    let known = [(1, "a", "acquired"), (3, "a", "released"), (4, "c", "acquired"), (5, "c", "released")].map(
        |(time, host, f)| format!(r#"{{"time_s":{time},"host":"{host}","event":"{f}","lock":"orders"}}"#),
    );
    for (fields, is_operation) in [
        (r#""msg":"acquired lock orders""#, true),
        (r#""fields":{"event":"acquired","lock":"orders"}"#, true),
        (r#""message":"{\"event\":\"acquired\",\"lock\":\"orders\"}""#, true),
        (r#""eventName":"acquired","lockName":"orders""#, true),
        (r#""records":[{"event":"acquired","lock":"orders"}]"#, true),
        (r#""event":"obtained lock for orders","attempt":1"#, true),
        (r#""what":"acquired","target":"orders""#, true),
        (r#""event":"acquired","lock":"orders","error":"lock is held""#, true),
        (r#""event":"request","path":"/orders","status_text":"released""#, false),
    ] {
        let other = format!(r#"{{"time_s":2,"host":"b",{fields}}}"#);
        let report = report([&known[..1], &[other], &known[1..]].concat().join("\n"));
        assert_eq!((passes(&report), report.double_holders()), (!is_operation, 0), "{fields}");
    }
}
