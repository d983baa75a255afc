//! Reading pauses from real collector logs and from lists.

use fencepost_logs::pauses::Pauses;
use fencepost_logs::{Source, Unit};

const MS: i64 = 1_000_000;

fn log(name: &str) -> String {
    std::fs::read_to_string(format!("tests/pauses/{name}")).unwrap()
}

fn read(bytes: impl AsRef<[u8]>, unit: Option<Unit>) -> Result<Pauses, String> {
    Pauses::read(&[Source::bytes("file", bytes.as_ref())], unit).map_err(|it| it.to_string())
}

/// Returns the number of pauses, their sum in nanoseconds and the period in milliseconds.
fn totals(pauses: &Pauses) -> (usize, i64, Option<i64>) {
    (
        pauses.durations_ns.len(),
        pauses.durations_ns.iter().sum(),
        pauses.period_ns.as_ref().ok().map(|ns| ns / MS),
    )
}

#[test]
fn totals_match_an_independent_count() {
    for (name, expected) in [
        ("g1-17-details.log", (2, 62_007_000, Some(130))),
        ("g1-25.log", (12, 163_894_000, Some(723))),
        ("parallel-17-comma.log", (9, 236_926_000, Some(874))),
        ("parallel-17-safepoint.log", (7, 145_432_394, Some(679))),
        ("parallel-25-decorators.log", (3, 81_233_000, Some(424))),
        ("zgc-17-undecorated.log", (9, 368_000, None)),
        ("zgc-25.log", (43, 2_125_000, Some(861))),
        ("go.log", (16, 1_172_000, Some(474))),
    ] {
        let text = log(name);
        let windows = Vec::from_iter(text.replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes));
        let journal =
            String::from_iter(text.lines().map(|it| format!("Mar 04 09:00:01 host app[7]: {it}\n")));
        let docker = String::from_iter(
            text.lines().map(|it| format!("{}\n", serde_json::json!({ "log": format!("{it}\n") }))),
        );
        let pasted = text.replace(' ', "\u{a0}");
        for bytes in [text.as_bytes(), pasted.as_bytes(), &windows, journal.as_bytes(), docker.as_bytes()] {
            assert_eq!(totals(&read(bytes, None).unwrap()), expected, "{name}");
        }
        let restarted = (2 * expected.0, 2 * expected.1, expected.2.map(|ms| 2 * ms));
        assert_eq!(totals(&read(text.repeat(2), None).unwrap()), restarted, "{name}");
    }
}

#[test]
fn rotated_files_add_up_but_have_no_period_if_joined_out_of_order() {
    let files = ["", ".1", ".0"].map(|suffix| log(&format!("g1-17-rotated.log{suffix}")));
    let sources = files.each_ref().map(|it| Source::bytes("gc.log", it));
    assert_eq!(totals(&Pauses::read(&sources, None).unwrap()), (27, 403_869_000, Some(966)));
    let joined = read(files.concat(), None).unwrap();
    assert!(joined.period_ns.unwrap_err().contains("line 4: time goes back"));
}

#[test]
fn delays_that_are_not_counted_are_named() {
    assert!(read(log("zgc-25.log"), None).unwrap().warnings[0].contains("allocation stalls"));
    let cut = read(log("g1-25.log") + "[9.000s][info][gc] GC(11) Pause Full 25M->20M(64M) 83", None).unwrap();
    assert_eq!(cut.warnings, ["file: unreadable pauses are not counted (1, the first on line 20)."]);
}

#[test]
fn a_list_takes_its_unit_from_each_line_its_heading_or_the_flag() {
    for (text, unit) in [
        ("# March\n1.5 s\n\n250ms # full\n", None),
        ("\"Pause (ms)\"\r1500\r250", None),
        ("pause\n1.5000000000000002\n2.5e-1\n0\n", Some(Unit::Seconds)),
    ] {
        assert_eq!(read(text, unit).unwrap().durations_ns, [250 * MS, 1_500 * MS], "{text}");
    }
}

#[test]
fn missing_or_ambiguous_pauses_are_errors() {
    let ms = Some(Unit::Milliseconds);
    for (text, unit, expected) in [
        ("", None, "no pause was recognised"),
        ("0ms\n", None, "no pause was recognised"),
        ("[INFO] Pause requested by user after 9000.000ms\n", None, "no pause was recognised"),
        (&log("zgc-17-plain.log"), None, "omits the pauses of ZGC"),
        ("1s\n250\n", None, "line 2: cannot read the pause `250`: it has no unit"),
        ("1,250\n", ms, "one duration per line"),
        ("1s\nNaN\n", ms, "line 2"),
        ("time;pause\n1790006000;1.250\n", ms, "may separate thousands"),
        ("timestamp,pause_ms,max_ms\n1,2,3\n", None, "`pause_ms`, `max_ms`"),
        ("timestamp,pause_p50_ms\n1,2\n", None, "found `pause_p50_ms`"),
        ("-1s\n", None, "negative"),
        ("1741078801000\n", ms, "longer than a day"),
        ("seconds\n1\n", ms, "the heading says"),
        ("1s\n", ms, "--pause-unit has no effect"),
    ] {
        let error = read(text, unit).unwrap_err();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn the_timestamps_of_a_table_give_the_period() {
    for (text, period_ms) in [
        ("timestamp,pause_ms\n1790006000,250\n1790006060,1500\n", Some(60_000)),
        (
            "Time;Cause;Duration (s)\n2025-03-04 09:01:00;\"a;b\";1,5\n2025-03-04 09:00:00;c;0,25\n",
            Some(60_000),
        ),
        ("pause\ttime\n250ms\t1790006000\n1.5s\t04/03/2025\n", None),
    ] {
        assert_eq!(totals(&read(text, None).unwrap()), (2, 1_750 * MS, period_ms), "{text}");
    }
    assert!(
        read("time,pause_ms\n1790006000,1,250\n", None).unwrap_err().contains("line 2: expected 2 columns")
    );
    let pods = "ts,pod,pause_ms\n1790006000,a,1\n1790006000,b,1\n1790006060,a,1\n1790006030,b,1\n";
    assert_eq!(read(pods, None).unwrap().period_ns, Ok(90_000 * MS));
    assert!(read("pause_ms,duration_ms\n1,2\n", None).unwrap_err().contains("one column such as"));
}
