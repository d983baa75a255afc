//! Reading pauses from real collector logs and from lists.

use fencepost_input::source::Source;
use fencepost_logs::Unit;
use fencepost_logs::pauses::Pauses;

const MS: i64 = 1_000_000;

fn log(name: &str) -> String {
    std::fs::read_to_string(format!("tests/pauses/{name}")).unwrap()
}

fn read(bytes: impl AsRef<[u8]>, unit: Option<Unit>) -> Result<Pauses, String> {
    Pauses::read(&[Source::bytes("file", bytes.as_ref())], unit).map_err(|error| error.to_string())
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
        ("serial-8-plain.log", (6, 100_577_200, None)),
        ("parallel-8-dates.log", (13, 260_147_700, Some(695))),
        ("cms-8-tenuring.log", (11, 193_657_500, Some(636))),
        ("g1-8-details.log", (2, 35_095_200, Some(36))),
        ("g1-8-stopped.log", (20, 233_831_200, Some(798))),
        ("cms-11.log", (11, 193_045_000, Some(933))),
        ("cms-11-safepoint.log", (6, 115_339_600, Some(473))),
        ("go.log", (16, 1_172_000, Some(474))),
    ] {
        let text = log(name);
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let windows = Vec::from_iter(windows.encode_utf16().flat_map(u16::to_le_bytes));
        let journal =
            String::from_iter(text.lines().map(|line| format!("Mar 04 09:00:01 host app[7]: {line}\n")));
        let docker = String::from_iter(
            text.lines().map(|line| format!("{}\n", serde_json::json!({ "log": format!("{line}\n") }))),
        );
        let pasted = text.replace(' ', "\u{a0}");
        for bytes in [text.as_bytes(), pasted.as_bytes(), &windows, journal.as_bytes(), docker.as_bytes()] {
            assert_eq!(totals(&read(bytes, None).unwrap()), expected, "{name}");
        }
        // On standard output, Java 8 does not say that it starts.
        let shows_start = !name.contains("-8-") || text.starts_with("OpenJDK");
        let restarted = (2 * expected.0, 2 * expected.1, expected.2.filter(|_| shows_start).map(|ms| 2 * ms));
        assert_eq!(totals(&read(text.repeat(2), None).unwrap()), restarted, "{name}");
    }
}

#[test]
fn rotated_files_add_up_but_have_no_period_if_joined_out_of_order() {
    let files = ["", ".1", ".0"].map(|suffix| log(&format!("g1-17-rotated.log{suffix}")));
    let sources = files.each_ref().map(|file| Source::bytes("gc.log", file));
    assert_eq!(totals(&Pauses::read(&sources, None).unwrap()), (27, 403_869_000, Some(966)));
    let joined = read(files.concat(), None).unwrap();
    assert!(joined.period_ns.unwrap_err().contains("line 4: time goes back"));
}

#[test]
fn delays_that_are_not_counted_are_named() {
    assert!(read(log("zgc-25.log"), None).unwrap().warnings[0].contains("allocation stalls"));
    let cut = read(log("g1-25.log") + "[9.000s][info][gc] GC(11) Pause Full (System.gc())", None).unwrap();
    assert!(cut.warnings[0].starts_with("file: the log stops during a pause (line 20)"));
}

fn durations_ms(text: &str) -> Vec<i64> {
    Vec::from_iter(read(text, None).expect(text).durations_ns.iter().map(|ns| ns / MS))
}

#[test]
fn each_stop_is_counted_once_at_its_full_length() {
    let stopped = "Total time for which application threads were stopped";
    for (text, expected) in [
        // The time to reach the safepoint.
        (format!("[9.0s] GC(1) Pause Young 9M->4M(9M) 12.0ms\n[9.0s] {stopped}: 25.012 seconds"), vec![25_012]),
        (format!("1.000: [GC 9K->1K(9K), 0.01 secs]\n[Full GC 1K->1K(9K), 2,0 secs]{stopped}: 2,1 seconds"), vec![2_100]),
        // Concurrent phases, also within a pause.
        ("[GC pause (young)[GC concurrent-mark-end, 9.0 secs]\n, 0.25 secs]\n[Preclean SoftReferences, 3.0 secs]".into(), vec![250]),
        (
            "[GC [ParNew: 9K->9K(9K), 0.1 secs][CMS[CMS-concurrent-mark: 1.0/9.0 secs] [Times: user=1.0 sys=0.0, real=9.00 secs]\n \
             (concurrent mode failure): 9K->1K(9K), 4.0 secs] 9K->1K(9K), 4.2 secs] [Times: user=4.0 sys=0.0, real=4.20 secs]".into(),
            vec![4_200],
        ),
        ("[Concurrent marking, 900.0 ms]\n[Pause Init Mark, start]\n[Pause Init Mark, 3.0 ms]".into(), vec![3]),
        // Unpaired brackets.
        ("[GC \u{1b}[0m eden [0x01, 0x02)\n 1: 5 80 [B\n 2: 5 80 [[Ljava.lang.Object;\n 9K->1K(9K), 0.5 secs]".into(), vec![500]),
        ("[GC-monitor] started\n[Full GC 9K->1K(9K), 2.0 secs]\n[Class Histogram (after full gc):\n, 1.0 secs]".into(), vec![3_000]),
        // A write to the log that blocks.
        ("[GC pause (young), 0.01 secs]\n [Times: user=0.01 sys=0.00, real=7.00 secs]".into(), vec![7_000]),
        ("GC(1) Pause Young 9M->4M(9M) 12.0ms\nGC(1) User=0.01s Sys=0.00s Real=7.00s".into(), vec![7_000]),
        ("GC(1) Pause Remark 9M->4M(9M) 12.0ms\nGC(1) Concurrent Sweep 7000.0ms\nGC(1) User=7.00s Sys=0.00s Real=7.00s".into(), vec![12]),
        (format!("[GC, 0.005 secs] [Times: user=0.01 sys=0.00, real=0.03 secs]\n{stopped}: 0.021 seconds"), vec![30]),
        // A process that is killed after the first phase.
        ("[GC [ParNew: 9K->9K(9K), 3.0 secs][CMS".into(), vec![3_000]),
    ] {
        assert_eq!(durations_ms(&text), expected, "{text}");
    }
}

#[test]
fn a_pause_of_openj9_includes_the_time_to_stop_the_threads() {
    let pause = |second, response, duration| {
        format!(
            "<exclusive-start id=\"2\" timestamp=\"2025-03-04T09:00:00.000\" intervalms=\"9000.000\">\n\
             <response-info timems=\"{response}\" idlems=\"0.100\" threads=\"2\" />\n</exclusive-start>\n\
             <gc-end id=\"3\" type=\"global\" durationms=\"9.000\">\n</gc-end>\n\
             <exclusive-end id=\"4\" timestamp=\"2025-03-04T09:00:{second}.000\" durationms=\"{duration}\" />\n"
        )
    };
    let text = pause(10, "1.000", "10.000") + &pause(40, "2000.000", "500.000");
    let docker = text.replace('"', "\\\"").replace('<', "\\u003c").replace('>', "\\u003e");
    for text in [&text, &docker] {
        assert_eq!(totals(&read(text, None).unwrap()), (2, 2_511 * MS, Some(30_011)));
    }
    assert!(read(&text[..text.len() - 10], None).unwrap_err().contains("line 12: cannot read the duration"));
}

#[test]
fn an_unread_line_that_looks_like_a_pause_is_an_error() {
    let known = log("g1-25.log");
    for line in [
        "[9.000s][info][gc] GC(11) Pause Full 25M->20M(64M) 83",
        "[9.000s][info][gc] GC(11) Pause Full (System.gc()) 32.6s",
        "[9.000s][info][gc] GC(11) Heap Dump (before full gc) 32600.0ms",
        "[9.000s][info][safepoint] Threads were held for 32.6 seconds (target 0.2 s)",
        "GC(11) Pause Full 9M->4M(9M) 1.0ms GC(12) Pause Full 9M->4M(9M) 32600.0ms",
        "Total time for which application threads were stopped: 32.",
        "WARN Detected pause in JVM or host machine: approximately 32600ms",
        "{\"event\":\"gc\",\"pause_ms\":32600}",
        "[memory ] 9.385: Nursery 123930K->27087K (1048576K), 53.417 ms",
        " (concurrent mode failure): 9K->1K(9K), 32.6 secs]",
        "[Full GC 9K->1K(9K), 32.6 Sek.]",
        "[GC [ParNew: 9K->9K(9K), 0.1 secs][CMS\n[GC 9K->1K(9K), 0.1 secs]",
        "32.6s",
    ] {
        let error = read(format!("{known}{line}\n"), None).expect_err(line);
        assert!(error.starts_with("file: line 20: ") && error.contains("remove the entry"), "{error}");
    }
    for line in [
        "[9.000s][info][safepoint] Application time: 32.6 seconds",
        "[9.000s][info][gc,init] Pause Time Goal: 200ms",
        "[9.000s][debug][gc,ergo] GC(10) Computing GC overhead from 9.0s window with pause time=4.6s",
        "[9.000s][info][gc,stats] Total Pauses (G) = 32.6 s (a = 3009 us)",
        "[9.000s][info][gc] GC(10) Heap Dump (before full gc) 2.0ms",
        "INFO consumer paused for 30 s",
    ] {
        assert_eq!(durations_ms(&format!("{known}{line}\n")), durations_ms(&known), "{line}");
    }
}

/// Returns a table with one row a minute. `rest` may refer to the row's index.
fn table(header: &str, rest: impl Fn(i64) -> String) -> String {
    format!("timestamp,{header}\n")
        + &String::from_iter((0..24).map(|i| format!("{},{}\n", 1_790_006_000 + 60 * i, rest(i))))
}

#[test]
fn counters_averages_and_quantiles_are_refused() {
    let noise = |i: i64| 1 + i * 37 % 23;
    for (text, expected) in [
        ("timestamp,total_pause_ms\n1790006000,41200\n1790006060,41250\n".to_owned(), "cumulative counter"),
        ("PauseTotalNs\n5\n5\n9\n".to_owned(), "cumulative counter"),
        (table("pause_ms", |i| format!("{}", 500 + 7 * (i % 15))), "cumulative counter"),
        (
            table("gc,pause_ms", |i| format!("{},{}", ["old", "young"][i as usize % 2], 900 * (i % 2) + i)),
            "cumulative counter",
        ),
        (table("avgPauseMs", |i| format!("{}", noise(i))), "`avg_pause_ms`, which is a statistic"),
        ("mean pause (ms)\n5\n".to_owned(), "is a statistic"),
        ("Average pause\ntime,value (ms)\n1790006000,5\n".to_owned(), "`average pause`"),
        (table("jvm_gc_pause_seconds_sum", |i| format!("{}", noise(i))), "is a statistic"),
        (table("quantile,go_gc_duration_seconds", |_| "0.5,0.0001".into()), "marks a statistic"),
        (
            table("q,pause_ms", |i| format!("{},{}", ["0.5", "0.99"][i as usize % 2], noise(i))),
            "name quantiles",
        ),
        (table("metric,value_ms", |i| format!("gc_pause_count,{}", noise(i))), "marks a statistic"),
        (table("pause_ms", |i| format!("{}", noise(i))) + "Total,300\n", "line 26: `Total`"),
    ] {
        let error = read(&text, None).expect_err(&text);
        assert!(error.contains(expected) && error.contains("export each pause"), "{text}: {error}");
    }
    for text in [
        table("total_pause_ms", |i| format!("{}", noise(i))),
        table("max_pause_ms", |i| format!("{}", 10 * i + 3 * noise(i))),
        table("pause_ms", |_| "5".into()),
        table("quantile,pause_seconds", |i| format!("1,{}", noise(i))),
        table("host,cause,pause_ms", |i| format!("p1,GC pause (young),{}", noise(i))),
        // Sorted by duration.
        String::from_iter((1..=24).map(|i| format!("{i}ms\n"))),
        "time,pause_ms\n".to_owned()
            + &String::from_iter((1..=24).map(|i| format!("{},{i}\n", 1_790_006_000 + noise(i)))),
    ] {
        assert_eq!(durations_ms(&text).len(), 24, "{text}");
    }
}

#[test]
fn titles_above_the_header_are_skipped_but_rows_never_are() {
    let rows = "time;pause_ms\n1790006000;250\n1790006060;1500\n";
    for title in
        ["sep=;\n", "GC pauses;\nExported 2025-03-04;\n;\n", "Pauses, in seconds\n", "Report\n2025-03-04\n"]
    {
        assert_eq!(
            totals(&read(format!("{title}{rows}"), None).expect(title)),
            (2, 1_750 * MS, Some(60_000))
        );
    }
    assert_eq!(durations_ms(&rows.repeat(2).replace(';', "|")), [250, 250, 1_500, 1_500]);
    assert_eq!(durations_ms("March 2025\nG1 pause (ms)\n250\n"), [250]);
    for text in [
        "time,pause_ms\n1790006000,long\n1790006060,1\n",
        "pause_ms\nn/a\n1\n",
        "Title\nFull pause 25 s\n1s\n",
    ] {
        assert!(read(text, None).expect_err(text).contains("line 2"), "{text}");
    }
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

#[test]
fn the_period_includes_the_first_and_the_last_pause() {
    // Java 8 stamps the start of a pause, and unified logging its end.
    let java_8 = "1.000: [GC (Allocation Failure)  65536K->9120K(251392K), 0.5000000 secs]\n\
                  12.000: [Full GC (Ergonomics)  240100K->239800K(251392K), 14.5000000 secs]\n";
    let rotated = "[115.500s][info][gc] GC(7) Pause Full (Allocation Failure) 240M->239M(245M) 14500.000ms\n\
                   [126.500s][info][gc] GC(8) Pause Young (Allocation Failure) 64M->9M(245M) 500.000ms\n";
    for text in [java_8, rotated] {
        assert_eq!(totals(&read(text, None).unwrap()), (2, 15_000 * MS, Some(25_500)), "{text}");
    }
}
