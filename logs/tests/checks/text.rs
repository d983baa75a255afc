//! Logs of real software, their framings, and patterns for any other text.

use std::fs;
use std::path::Path;

use fencepost_input::source::Source;
use fencepost_logs::check::timing::{Phase, timing};
use fencepost_logs::{Field, Options, Order, Report, Status, check};

use crate::{application, assert_refused, overlaps, passes, report, try_check};

/// Checks a sample, or the two files of its processes.
fn sample(name: &str) -> (Report, usize) {
    let read = |name: &str| fs::read_to_string(Path::new("tests/samples").join(format!("{name}.log")));
    let read_process = |process| read(&format!("{name}-{process}")).unwrap();
    let texts = read(name).map_or_else(|_| ["a", "b"].map(read_process).to_vec(), |text| vec![text]);
    let sources: Vec<_> =
        ["a", "b"].iter().zip(&texts).map(|(name, text)| Source::bytes(name, text)).collect();
    let lines = texts.iter().flat_map(|text| text.lines()).filter(|line| !line.trim().is_empty()).count();
    (check(&sources, &Options::default()).unwrap(), lines)
}

#[track_caller]
fn assert_sample(name: &str, grants: u64, double_holders: u64, is_certain: bool) {
    let (report, lines) = sample(name);
    assert_eq!(
        (
            report.holders.as_ref().unwrap().grants,
            report.count("double_holders"),
            report.blind_spots.is_empty()
        ),
        (grants, Some(double_holders..=double_holders), is_certain),
        "{name}: {:?}",
        report.blind_spots
    );
    assert_eq!((report.status(), report.records.total()), (Status::Ok, lines as u64), "{name}");
}

#[test]
fn client_go_is_read_in_every_version_and_layout() {
    for name in ["k8s-1.17-text", "k8s-1.34-kcm", "k8s-1.34-json", "lib-0.36-v5", "lib-0.36-json"] {
        assert_sample(&format!("client-go/{name}-stop"), 2, 1, true);
    }
    assert_sample("client-go/k8s-1.34-text-term", 2, 0, true);
    // These leaders log no end.
    assert_sample("client-go/k8s-1.17-v5-kill", 2, 0, false);
    assert_sample("client-go/lib-0.36-text-term", 2, 0, false);
}

#[test]
fn shedlock_is_read_in_every_layout() {
    for layout in ["boot2", "logback", "logstash"] {
        assert_sample(&format!("shedlock/{layout}-overlap"), 3, 1, true);
    }
    assert_sample("shedlock/boot3-clean", 7, 0, true);
    assert_sample("shedlock/boot3-keepalive", 2, 0, true);
    assert_sample("shedlock/boot3-kill", 2, 0, false);
}

#[test]
fn shedlock_is_not_accused_of_logging_its_release_late() {
    let log = "09:00:00.000 [a] Locked 'job', lock will be held at most until 2025-03-04T09:01:00Z\n\
               09:00:05.000 [b] Locked 'job', lock will be held at most until 2025-03-04T09:01:05Z\n\
               09:00:05.020 [a] Task finished, lock 'job' released\n\
               09:00:09.000 [b] Task finished, lock 'job' released\n";
    assert_eq!(report(log).count("double_holders"), Some(0..=1));
    assert_eq!(report(log.replace("05.020", "06.020")).count("double_holders"), Some(1..=1));
}

#[test]
fn monitor_output_is_read_for_every_client() {
    for client in ["plain", "constant", "setnx", "redis-py", "python-redis-lock", "redlock4", "redlock5"] {
        assert_sample(
            &format!("redis/{client}-clean"),
            if client.starts_with("redlock") { 2 } else { 3 },
            0,
            true,
        );
        assert_sample(&format!("redis/{client}-overlap"), 2, 1, true);
    }
    assert_sample("redis/plain-stale-del", 3, 2, true);
    assert_sample("redis/redis-py-late-release", 2, 0, true);
}

/// The first `SET NX` looks granted, until the release of the earlier holder shows that it was refused.
#[test]
fn monitor_output_may_start_during_a_hold() {
    let whole = fs::read_to_string("tests/samples/redis/redis-py-clean.log").unwrap();
    let lines: Vec<&str> = whole.lines().collect();
    let mut read = 0;
    for start in 0..lines.len() {
        let Ok(report) = try_check(lines[start..].join("\n"), |_| {}) else { continue };
        assert_eq!(report.double_holders(), 0, "from line {start}");
        read += 1;
    }
    assert!(read > lines.len() / 2);
}

#[test]
fn every_framing_is_removed() {
    let journals =
        ["short", "short-iso", "short-precise", "short-iso-precise", "short-full", "short-unix", "json"];
    let others = [
        "docker-json",
        "docker-t",
        "cri",
        "compose",
        "compose-t",
        "kubectl-prefix",
        "kubectl-prefix-timestamps",
    ];
    for name in
        journals.map(|journal| format!("journal-{journal}")).into_iter().chain(others.map(str::to_owned))
    {
        assert_sample(&format!("framing/{name}"), 2, 1, true);
    }
}

#[test]
fn a_table_with_vertical_bars_is_not_taken_for_docker_compose() {
    assert_eq!(
        overlaps(&report("owner | start_s | end_s\nweb-1 | 1 | 9\nweb-2 | 3 | 6")),
        ["web-1 web-2 3000"]
    );
}

const TEXT: &str = "2025-03-04 09:00:00,000 INFO [web-1] Obtained lock orders\n\
                    2025-03-04 09:00:01,000 INFO [web-2] Cache is warm\n\
                    2025-03-04 09:00:35,000 INFO [web-2] Obtained lock orders\n\
                    2025-03-04 09:00:42,000 INFO [web-1] Dropped lock orders\n\
                    2025-03-04 09:00:45,000 INFO [web-2] Dropped lock orders\n";

fn with_patterns(text: &str, patterns: &[&str]) -> Result<Report, String> {
    try_check(text, |options| options.patterns = patterns.iter().map(|pattern| pattern.to_string()).collect())
}

#[test]
fn the_suggested_patterns_read_unknown_text() {
    let json: String = TEXT
        .lines()
        .map(|line| {
            format!("{{\"ts\":{:?},\"thread\":{:?},\"msg\":{:?}}}\n", &line[..23], &line[30..35], &line[37..])
        })
        .collect();
    for text in [TEXT, &json] {
        let error = try_check(text, |_| {}).unwrap_err();
        assert!(error.contains("Line 1 is") && error.contains("Obtained lock orders`"), "{error}");
        let patterns: Vec<&str> = error.split('\'').skip(1).step_by(2).collect();
        let report = with_patterns(text, &patterns).unwrap();
        assert_eq!((overlaps(&report), report.records.used), (vec!["web-1 web-2 7000".to_owned()], 4));
    }
}

#[test]
fn a_lock_message_that_no_pattern_matches_prevents_a_pass() {
    let text =
        TEXT.replace("[web-2] Obtained", "[web-2] Took").replace("[web-2] Dropped", "[web-2] Gave back");
    let pattern = r"(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\S+)";
    let report = with_patterns(&text, &[pattern]).unwrap();
    assert_eq!(report.status(), Status::Unknown);
    assert!(report.blind_spots[0].contains("line 3 (and 1 more)"), "{:?}", report.blind_spots);
    assert_eq!(with_patterns(&text, &[pattern, "(?<ignore>Took|Gave)"]).unwrap().status(), Status::Ok);
    assert!(with_patterns(TEXT, &["(?<lok>x)"]).unwrap_err().contains("`lok` has no meaning"));
    assert!(with_patterns(TEXT, &["(?<acquire>nothing)"]).unwrap_err().contains("no line matches"));
}

#[test]
fn fields_may_be_nested_inside_a_framing() {
    let line = |(second, pod, event)| {
        format!(
            "[pod/{pod}/app] {{\"ts\":174107880{second},\"ctx\":{{\"lock\":{{\"name\":\"orders\",\"step\":\"{event}\"}}}}}}\n"
        )
    };
    let log = [
        (1, "a", "lock_acquired"),
        (7, "a", "lock_released"),
        (3, "b", "lock_acquired"),
        (5, "b", "lock_released"),
    ]
    .map(line)
    .concat();
    let fields = vec![(Field::Lock, "ctx.lock.name".to_owned()), (Field::F, "ctx.lock.step".to_owned())];
    assert_eq!(
        overlaps(&try_check(&log, |options| options.fields = fields.clone()).unwrap()),
        ["a/app b/app 2000"]
    );
    assert_refused(&log, "ctx.lock.step");
}

#[test]
fn the_time_of_a_line_is_its_own_and_keeps_its_zone() {
    let pattern = r"\[(?<host>\w)\] (?:(?<acquire>got)|(?<release>put))";
    let check = |second: &str| {
        let log = format!(
            "2025-03-04 09:00:00 UTC [a] got\n{second} [b] got\n2025-03-04 09:00:09 UTC [a] put\n2025-03-04 09:00:10Z [b] put"
        );
        with_patterns(&log, &[pattern]).map(|report| overlaps(&report).concat())
    };
    for second in [
        "2025-03-04 10:00:03.500 UTC+1",
        "2025-03-04 04:00:03:500 GMT-05:00",
        "04/Mar/2025:10:00:03.500 +0100",
        "1.7410788035e+09 deadline=2025-03-04T09:30:00Z",
        "expires=2025-03-04T09:30:00Z time=2025-03-04T09:00:03.5Z",
    ] {
        assert_eq!(check(second).as_deref(), Ok("a b 5500"), "{second}");
    }
    for (times, words) in [
        (["2025-03-04 09:00:00 EST", "2025-03-04 06:00:03 PST"], "convert them to one zone"),
        (
            ["2025-03-04 09:00:00 Europe/London", "2025-03-04 10:00:03 Europe/Berlin"],
            "convert them to one zone",
        ),
        (["2025-11-02 01:50:00", "2025-11-02 01:01:00"], "daylight saving time"),
    ] {
        let error =
            with_patterns(&format!("{} [a] got\n{} [b] got", times[0], times[1]), &[pattern]).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn a_log_without_years_may_cross_new_year() {
    let log = "[pod/a/c] I1231 23:59:50.000000 1 l.go:1] successfully acquired lease ns/x\n\
               [pod/a/c] I0101 00:00:20.000000 1 l.go:1] failed to renew lease ns/x: timeout\n\
               [pod/b/c] I0101 00:00:10.000000 1 l.go:1] successfully acquired lease ns/x\n\
               [pod/b/c] I0101 00:00:30.000000 1 l.go:1] failed to renew lease ns/x: timeout\n";
    assert_eq!(overlaps(&report(log)), ["a/c/1 b/c/1 10000"]);
}

fn merged(files: [&str; 2], configure: impl FnOnce(&mut Options)) -> Result<Report, String> {
    let mut options = Options::default();
    configure(&mut options);
    check(&[Source::bytes("a", files[0]), Source::bytes("b", files[1])], &options)
        .map_err(|error| error.to_string())
}

#[test]
fn one_host_may_repeat_an_hour_on_any_day() {
    for day in ["2025-03-04 ", "Mar  4 ", ""] {
        let file = |rows: &[&str]| format!("time,event\n{day}{}", rows.join(&format!("\n{day}")));
        let mut rows = ["01:10:00,acquired", "01:50:00,released", "01:20:00,acquired", "01:25:00,released"];
        let other = file(&["03:00:00,acquired", "03:01:00,released"]);
        let error = merged([&file(&rows), &other], |_| {}).unwrap_err();
        assert!(error.contains("line 4") && error.contains("--order time"), "{error}");
        assert!(merged([&file(&rows), &other], |options| options.order = Some(Order::Time)).is_ok());
        // The hold spans the change, so its release seems to come first.
        rows = ["01:02:00,acquired", "01:40:00,released", "01:50:00,acquired", "01:05:00,released"];
        assert!(merged([&file(&rows), &other], |_| {}).unwrap_err().contains("line 5 of a"));
        // Grouped by process: clean whether or not the clock changed.
        rows = ["01:10:00,acquired", "01:50:00,released", "01:01:00,acquired", "01:05:00,released"];
        let report = merged([&file(&rows), &other], |_| {}).unwrap();
        assert_eq!((report.count("double_holders"), report.blind_spots), (Some(0..=0), vec![]));
        // Newest first.
        rows = ["01:50:00,released", "01:40:00,acquired", "01:25:00,released", "01:20:00,acquired"];
        assert_eq!(merged([&file(&rows), &other], |_| {}).unwrap().count("double_holders"), Some(0..=0));
    }
}

#[test]
fn the_twelve_hour_clock_is_read() {
    let log = "time,host,event\n2025-03-04 11:59:59 AM,a,acquired\n2025-03-04 12:00:01 PM,b,acquired\n\
               2025-03-04 01:00:01 PM,a,released\n2025-03-04 02:00:00 PM,b,released";
    assert_eq!(overlaps(&report(log)), ["a b 3600000"]);
}

const SHEDLOCK: &str = "2025-03-04 09:00:00 [a] Locked 'job', lock will be held at most until 2025-03-04T09:01:00Z\n\
                        2025-03-04 09:00:05 [a] Task finished, lock 'job' released\n";

#[test]
fn another_lock_in_the_log_of_a_library_is_a_gap() {
    let client_go = "I0304 09:00:00.000000 1 l.go:1] successfully acquired lease ns/x\n";
    for (log, line, is_gap) in [
        (SHEDLOCK, "2025-03-04 09:00:06 [b] c.e.Billing - Acquired lock invoice-7", true),
        (SHEDLOCK, "2025-03-04 09:00:06 [b] n.j.s.support.KeepAliveLockProvider : Unlocking lock job", false),
        (client_go, "I0304 09:00:01.000000 1 sync.go:1] released mutex volume-7", true),
        (
            client_go,
            r#"{"logger":"leaderelection","msg":"done","event":"lock_acquired","lock":"orders"}"#,
            true,
        ),
        (client_go, r#"{"msg":"obtained lock orders","attempt":1}"#, true),
        (client_go, r#"{"data":{"note":"obtained lock orders","attempt":1}}"#, true),
        (client_go, "I0304 09:00:01.000000 1 event.go:1] kind=Lease message=\"a became leader\"", false),
    ] {
        let report = report(format!("{log}{line}"));
        assert_eq!(report.blind_spots.concat().contains("--allow unread-lines"), is_gap, "{line}");
        assert_eq!(report.status() == Status::Unknown, is_gap, "{line}");
    }
}

#[test]
fn the_log_of_a_library_does_not_turn_off_the_check_of_other_files() {
    let table = "time,event\n2025-03-04 09:00:01,acquired\n2025-03-04 09:00:02,released";
    for files in [[SHEDLOCK, table], [table, SHEDLOCK]] {
        assert!(merged(files, |_| {}).unwrap_err().contains("check them separately"));
    }
    let idle = "2025-03-04 09:00:00 [a] Not executing 'job'. It's locked.";
    for files in [[idle, table], [table, idle]] {
        assert!(merged(files, |_| {}).unwrap().lock.is_some());
    }
}

#[test]
fn unreadable_layouts_are_refused_with_their_cause() {
    for (text, cause) in [
        ("00:41:43.091 [1 172.19.0.5:56280] \"set\" \"lock\" \"x\" \"nx\"", "redis-cli monitor."),
        ("09:00:00 acquired lock x\r09:00:01 released lock x\r", "carriage return"),
        ("{\"time\":1,\"host\":\"a\",\"event\":\"acquired\"}\n# rotated\n", "line 2: this line is not JSON"),
    ] {
        let error = try_check(text, |_| {}).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn json_records_may_follow_a_banner() {
    let records = [(1, "a", "acquired"), (2, "b", "acquired"), (3, "a", "released"), (4, "b", "released")]
        .map(|(time, host, event)| format!(r#"{{"time_s":{time},"host":"{host}","event":"{event}"}}"#))
        .join("\n");
    let whole = report(format!("Starting billing 1.4\n{records}"));
    assert_eq!((overlaps(&whole), whole.records.total()), (vec!["a b 1000".to_owned()], 5));
    // The rest of a record is no banner.
    assert!(!report(format!("\"event\":\"acquired\",\"lock\":\"x\"}}\n{records}")).blind_spots.is_empty());
}

#[test]
fn two_operations_on_one_line_are_a_gap() {
    let patterns = [r"(?<acquire>Obtained) (?<lock>\w)", r"(?<release>Dropped) (?<lock>\w)"];
    let log = "09:00:01 [a] Obtained x\n09:00:02 [b] Obtained x\n09:00:03 [a] Dropped x";
    assert!(with_patterns(log, &patterns).unwrap().records.ignored.is_empty());
    for (at, _) in log.match_indices('\n') {
        let report = with_patterns(&[&log[..at], &log[at + 1..]].concat(), &patterns).unwrap();
        assert_eq!(report.records.ignored, [("not understood", 1)]);
    }
}

fn monitor(commands: &[(u32, &str, &str)]) -> Report {
    let line = |(second, host, command): &(u32, &str, &str)| {
        let host = if host.contains(':') { host.to_string() } else { format!("{host}:1") };
        format!("{}.000000 [0 {host}] \"{}\"\n", 1_741_078_800 + second, command.replace(' ', "\" \""))
    };
    report(commands.iter().map(line).collect::<String>())
}

#[test]
fn a_flush_frees_only_the_locks_of_its_own_database() {
    for (flush, double_holders) in
        [(r#"[1 c:1] "FLUSHDB""#, 0), (r#"[2 c:1] "FLUSHDB""#, 1), (r#"[1 c:1] "FLUSHALL""#, 1)]
    {
        let commands = [
            r#"[2 a:1] "SET" "k" "a" "NX" "EX" "30""#,
            flush,
            r#"[2 b:1] "SET" "k" "b" "NX" "EX" "30""#,
            r#"[2 a:1] "DEL" "k""#,
        ];
        let line = |(command, second): (&&str, u32)| format!("{second}.000000 {command}\n");
        let log: String = commands.iter().zip(1_741_078_800..).map(line).collect();
        assert_eq!(report(log).double_holders(), double_holders, "{flush}");
    }
}

#[test]
fn a_conditional_expire_applies_only_if_its_condition_holds() {
    for (condition, grants) in [("GT", 1), ("NX", 1), ("LT", 2), ("XX", 2)] {
        let expire = format!("PEXPIRE k 100 {condition}");
        let report = monitor(&[
            (0, "a", "SET k a NX EX 9"),
            (1, "a", &expire),
            (2, "b", "SET k b NX EX 9"),
            (3, "a", "DEL k"),
        ]);
        assert_eq!(report.holders.unwrap().grants, grants, "{condition}");
    }
}

#[test]
fn a_lock_that_is_set_without_nx_is_a_gap() {
    for (command, is_gap) in [("SETEX lock:p 9 b", true), ("SETEX blocklist:p 9 b", false)] {
        let report = monitor(&[(0, "a", "SET k a NX EX 9"), (1, "b", command), (3, "a", "DEL k")]);
        assert_eq!(!report.blind_spots.is_empty(), is_gap, "{command}");
    }
}

#[test]
fn a_command_that_compares_the_value_acts_only_for_the_holder() {
    for release in ["DELEX k IFEQ", "DELIFEQ k"] {
        let [by_a, by_b] = ["a1", "b1"].map(|value| format!("{release} {value}"));
        let (a, b) = ("SET k a1 NX EX 2", "SET k b1 NX EX 9");
        let healthy = monitor(&[(0, "a", a), (1, "a", &by_a), (2, "b", b), (3, "b", &by_b)]);
        assert!(crate::passes(&healthy), "{release}: {:?}", healthy.blind_spots);
        let late = monitor(&[(0, "a", a), (3, "b", b), (4, "a", &by_a), (5, "b", &by_b)]);
        assert_eq!((late.double_holders(), late.blind_spots), (1, vec![]), "{release}");
    }
    let renewed = monitor(&[
        (0, "a", "SET k a1 NX EX 2"),
        (1, "a", "SET k a1 IFEQ a1 EX 9"),
        (4, "b", "SET k b1 NX EX 9"),
        (5, "a", "DELIFEQ k a1"),
    ]);
    assert_eq!(renewed.holders.unwrap().grants, 1);
}

#[test]
fn a_holder_that_names_its_value_was_not_released_by_its_neighbour() {
    for sign in ["DELEX k IFEQ a1", "DELIFEQ k a1", "SET k a1 XX EX 9", "SET k a1 IFEQ a1 EX 9"] {
        let stolen = [
            (0, "a:1", "SET k a1 NX EX 9"),
            (1, "a:2", "DEL k"),
            (2, "b", "SET k b1 NX EX 9"),
            (3, "a:1", sign),
        ];
        assert_eq!(monitor(&stolen).double_holders(), 1, "{sign}");
    }
}

#[test]
fn a_renewal_after_a_refusal_is_a_gap() {
    let evicted =
        [(0, "a", "SET k a NX EX 9"), (1, "b", "SET k b NX EX 9"), (2, "b", "EXPIRE k 9"), (3, "a", "DEL k")];
    assert!(monitor(&evicted).blind_spots.concat().contains("line 3"));
}

#[test]
fn a_cache_is_no_gap_but_a_key_that_is_used_like_a_lock_is() {
    let turns = |write, gap: u32, remove| {
        vec![(1, "a", write), (1 + gap, "b", write), (20, "a", remove), (21, "b", remove)]
    };
    for (commands, is_gap) in [
        (turns("SETEX user 9 x", 1, "DEL user"), false),
        (turns("SETEX run 9 x", 10, "DEL run"), true),
        (turns("SADD running x", 1, "SREM running x"), true),
        (turns("INCR requests", 1, "DECR requests"), false),
        (vec![(1, "a", "WATCH cart"), (2, "a", "SET cart x"), (3, "b", "DEL cart")], false),
        (vec![(1, "a", "WATCH run"), (2, "a", "SET run x EX 9"), (3, "a", "DEL run")], true),
    ] {
        let lock = [(30, "a", "SET k a NX EX 9"), (31, "a", "DEL k")];
        assert_eq!(!monitor(&[&commands[..], &lock].concat()).blind_spots.is_empty(), is_gap, "{commands:?}");
    }
}

#[test]
fn a_lease_without_a_zone_is_stated_but_explains_nothing() {
    let timing_at = |hour: u32, zone_seconds: Option<i32>| {
        let hold = |from, to, until| {
            format!(
                "2026-05-04 {hour:02}:{from}:00 [t] Locked 'job', lock will be held at most until 2026-05-04T{until}:00Z\n\
                 2026-05-04 {hour:02}:{to}:00 [t] Task finished, lock 'job' released\n"
            )
        };
        let zones =
            zone_seconds.into_iter().flat_map(|seconds| ["a", "b"].map(|file| (file.to_owned(), seconds)));
        let report = merged([&hold(10, 25, "09:50"), &hold(22, 23, "10:02")], |options| {
            options.zones = zones.collect()
        });
        let timing = timing(&report.unwrap()).unwrap();
        (timing.lease_ns.map(|ns| ns / 60_000_000_000), timing.assumes_utc, timing.phase)
    };
    assert_eq!(timing_at(9, None), (Some(40), true, None));
    assert_eq!(timing_at(11, None), (None, false, None));
    assert_eq!(timing_at(11, Some(7_200)), (Some(40), false, Some(Phase::WithinLease)));
}

#[test]
fn the_time_of_the_journal_applies_if_only_some_messages_have_their_own() {
    let log = |own_time: &str| {
        let lines = [
            "00 a app[1]: Obtained lock x",
            &format!("04 a app[1]: 2026-03-04 09:00:{own_time} Dropped lock x"),
            "09 b app[2]: Obtained lock x",
            "12 b app[2]: Dropped lock x",
        ];
        application(&lines.map(|line| format!("Mar 04 09:00:{line}\n")).concat(), |_| {})
    };
    assert!(passes(&log("04,120").unwrap()));
    assert!(log("11,000").unwrap_err().contains("--time-source program"));
}

#[test]
fn an_anchored_pattern_or_an_escape_does_not_hide_a_message_in_json() {
    for (pattern, [take, free]) in [
        ("^(?:(?<acquire>in)|(?<release>out))$", ["in", "out"]),
        ("(?:(?<acquire>i/n)|(?<release>o/ut))(?<ok>)", [r"i\/n", r"o\/ut"]),
    ] {
        let lines = [(0, "a", take), (1, "b", take), (5, "a", free), (6, "b", free)];
        let line = |(second, host, message)| {
            format!(
                "{{\"time\":\"2026-03-04T09:00:0{second}Z\",\"host\":\"{host}\",\"msg\":\"{message}\"}}\n"
            )
        };
        let report =
            try_check(lines.map(line).concat(), |options| options.patterns = vec![pattern.to_owned()]);
        assert_eq!(report.unwrap().double_holders(), 1, "{pattern}");
    }
}
