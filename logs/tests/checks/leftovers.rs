//! What a line says beside its fields is dropped only if it cannot change the result.

use fencepost_input::source::Source;
use fencepost_logs::{Field, Gap, LockNames, Options, TimeSource, check};

use crate::{application, lines, overlaps, passes, report, try_check};

/// Writes a hold of `a` from the first time to the last, and one of `b` between the other two.
fn nested(times: [&str; 4]) -> String {
    let events = ["[a] Obtained", "[b] Obtained", "[b] Dropped", "[a] Dropped"];
    times.iter().zip(events).map(|(time, event)| format!("{time} INFO {event} lock x\n")).collect()
}

#[test]
fn a_date_that_is_not_read_must_be_the_same_throughout() {
    for (layout, first, second) in [
        ("%d/%m/%Y %T", "04/03/2025", "05/03/2025"),
        ("%m-%d %T", "03-04", "03-05"),
        ("%y%m%d %T", "250304", "250305"),
        ("%d. März %Y %T", "4. März 2025", "5. März 2025"),
    ] {
        let times =
            |last| [(first, "10:00:00"), (first, "11:00:00"), (first, "11:00:09"), (last, "11:00:05")];
        let log = |last| {
            nested(times(last).map(|(day, time)| format!("{day} {time}")).each_ref().map(String::as_str))
        };
        let error = application(&log(second), |_| {}).unwrap_err();
        assert!(error.contains("line 4") && error.contains("--time-format"), "{error}");
        if !layout.contains("März") {
            let read =
                application(&log(second), |options| options.time_format = Some(layout.to_owned())).unwrap();
            assert_eq!(overlaps(&read), ["a b 9000"], "{layout}");
        }
        let same_day =
            application(&log(first), |options| options.order = Some(fencepost_logs::Order::Time)).unwrap();
        assert_eq!(overlaps(&same_day), ["a b 5000"], "{layout}");
    }
}

#[test]
fn a_date_or_a_zone_may_have_a_column_of_its_own() {
    let dates = "date,time,host,event\n2025-03-04,10:00:00,a,acquired\n2025-03-04,11:00:00,b,acquired\n\
                 2025-03-04,11:00:09,b,released\n2025-03-05,10:05:00,a,released";
    let zones = "time,tz,host,event\n2025-03-04 11:00:00,+01:00,a,acquired\n2025-03-04 10:00:01,+00:00,b,acquired\n\
                 2025-03-04 10:00:10,+00:00,b,released\n2025-03-04 11:05:00,+01:00,a,released";
    for table in [dates, zones] {
        assert_eq!(overlaps(&report(table)), ["a b 9000"], "{table}");
    }
    let days = dates.replace("2025-03-04", "04/03/2025").replace("2025-03-05", "05/03/2025");
    assert!(try_check(&days, |_| {}).unwrap_err().contains("line 5: `05/03/2025` may be the date"));
    let read = try_check(&days, |options| options.time_format = Some("%d/%m/%Y %T".to_owned())).unwrap();
    assert_eq!(overlaps(&read), ["a b 9000"]);
}

#[test]
fn an_unknown_zone_must_be_the_same_throughout() {
    let log = |other: &str| {
        let times = [("10:00:00", "CAT"), ("10:00:40", other), ("10:00:49", other), ("10:01:00", "CAT")];
        nested(times.map(|(time, zone)| format!("2025-03-04 {time} {zone}")).each_ref().map(String::as_str))
    };
    assert_eq!(overlaps(&application(&log("CAT"), |_| {}).unwrap()), ["a b 9000"]);
    assert!(application(&log("WAT"), |_| {}).unwrap_err().contains("`WAT` may be the time zone"));
}

#[test]
fn the_end_of_a_lease_is_not_the_time_of_its_line_but_may_show_its_day() {
    let task = |time: &str, day| {
        format!(
            "{time}00 [a] Locked 'job', lock will be held at most until 2025-03-0{day}T02:10:00Z\n\
             {time}30 [a] Task finished, lock 'job' released\n"
        )
    };
    let error = try_check(task("02.00.", 4), |_| {}).unwrap_err();
    assert!(error.contains("no `time`") && error.contains("--time-format"), "{error}");
    let sources = [Source::bytes("a", task("02:00:", 4)), Source::bytes("b", task("02:00:", 5))];
    assert!(check(&sources, &Options::default()).unwrap_err().to_string().contains("several days"));
}

/// Writes the events of two threads. `origin` is a field that `check` does not know.
fn with_origins(events: &[(&str, &str, &str)]) -> String {
    let line = |(n, (origin, thread, event)): (usize, &(&str, &str, &str))| {
        format!("2025-03-04T09:{n:02}:00Z {origin} [{thread}] {event} lock x\n")
    };
    events.iter().enumerate().map(line).collect()
}

#[test]
fn a_word_that_may_tell_clients_apart_prevents_a_pass() {
    let log = with_origins(&[
        ("red", "t1", "Obtained"),
        ("red", "t1", "Dropped"),
        ("red", "t2", "Obtained"),
        ("blue", "t2", "Dropped"),
    ]);
    let doubted = application(&log, |_| {}).unwrap();
    let advice = "Pass --field process=thread+word1 if these are two clients";
    assert!(!passes(&doubted) && doubted.blind_spots.concat().contains(advice), "{:?}", doubted.blind_spots);
    let apart =
        application(&log, |options| options.fields = vec![(Field::Process, "word1+thread".to_owned())])
            .unwrap();
    assert!(
        apart.blind_spots.concat().contains("blue/t2 logged a release of x on line 4"),
        "{:?}",
        apart.blind_spots
    );
    assert!(passes(&application(&log, |options| options.allowed = vec![Gap::Handovers]).unwrap()));
}

#[test]
fn words_that_describe_the_line_do_not_prevent_a_pass() {
    for words in [
        ["Locks.java:12", "Locks.java:30", "Locks.java:12", "Locks.java:30"],
        ["req-1", "req-1", "req-2", "req-2"],
        ["x1", "x2", "x3", "x4"],
        ["INFO", "INFO", "INFO", "WARN"],
        ["c.e.Locks", "c.e.Locks", "c.e.Locks", "c.e.Cleanup"],
        ["took=1", "took=1", "took=1", "took=2"],
        ["3ms", "3ms", "3ms", "4ms"],
    ] {
        let [a, b, c, d] = words;
        let log = with_origins(&[
            (a, "t1", "Obtained"),
            (b, "t1", "Dropped"),
            (c, "t2", "Obtained"),
            (d, "t2", "Dropped"),
        ]);
        assert!(passes(&application(&log, |_| {}).unwrap()), "{words:?}");
    }
}

#[test]
fn a_word_of_the_message_may_name_the_lock() {
    let log = "09:00:00 [a] Took mail\n09:00:01 [b] Took export\n09:00:02 [a] Freed mail\n09:00:03 [b] Freed export";
    let error =
        try_check(log, |options| options.patterns = vec!["(?<acquire>Took)|(?<release>Freed)".to_owned()])
            .unwrap_err();
    assert!(error.contains("--field lock=rest: ok"), "{error}");
}

#[test]
fn a_pattern_captures_only_a_word_that_is_marked_as_the_name() {
    for (message, name) in [
        ("Acquired lock orders", Some("orders")),
        ("Acquired lock 'orders' quickly", Some("orders")),
        ("Acquired lock orders in 3 ms", Some("orders")),
        ("Lock orders acquired", Some("orders")),
        ("Acquired lock; RedisLock [lockKey=jobs:mail]", Some("jobs:mail")),
        ("Acquired lock; RedisLock", None),
        ("Acquired lock successfully", None),
        ("Acquired lock in 3 ms", None),
        ("Acquired lock for job mail", None),
        ("Acquired lock owner=7", None),
        ("Lock successfully acquired", None),
    ] {
        let error = try_check(format!("09:00:00 [a] {message}\n"), |_| {}).unwrap_err();
        let pattern = error.split("--pattern '").nth(1).unwrap().split('\'').next().unwrap();
        let found = regex::Regex::new(pattern).unwrap().captures(message).unwrap();
        assert_eq!(found.name("lock").map(|group| group.as_str()), name, "{pattern}");
    }
}

#[test]
fn a_suggested_column_is_quoted_for_the_shell() {
    let rows = "1,a,acquired,x\n2,b,acquired,y\n3,a,released,x\n4,b,released,y";
    let table = format!("time_s,host,action,\"job's $(name), really\"\n{rows}");
    let error = try_check(&table, |_| {}).unwrap_err();
    let name = "job s $(name)  really";
    assert!(error.contains(&format!("--field lock='{name}': ok")), "{error}");
    assert_eq!(
        try_check(&table, |options| options.fields = vec![(Field::Lock, name.to_owned())])
            .unwrap()
            .double_holders(),
        0
    );
}

#[test]
fn a_second_timestamp_must_lead_to_the_same_verdict() {
    let events = [
        (41, 0, "a", "Obtained"),
        (31, 31, "b", "Obtained"),
        (35, 35, "b", "Dropped"),
        (42, 40, "a", "Dropped"),
    ];
    let framed = events.map(|(late, own, pod, event)| {
        format!("[pod/{pod}/app] 2025-03-04T09:00:{late}Z 2025-03-04 10:00:{own:02},000 {event} lock x\n")
    });
    let error = application(&framed.concat(), |_| {}).unwrap_err();
    assert!(error.contains("--time-source collector: ok\n"), "{error}");
    let own =
        application(&framed.concat(), |options| options.time_source = Some(TimeSource::Program)).unwrap();
    assert_eq!(overlaps(&own), ["a/app b/app 4000"]);
    let rows = events.map(|(late, own, host, event)| {
        format!(
            "2025-03-04T09:00:{late}Z,2025-03-04T09:00:{own:02}Z,{host},lock {}\n",
            event.replace("Dropped", "released")
        )
    });
    let error =
        try_check(format!("timestamp,occurred_at,host,event\n{}", rows.concat()), |_| {}).unwrap_err();
    assert!(error.contains("--field time=occurred_at: illegal, with double holders"), "{error}");
}

#[test]
fn a_name_that_includes_another_prevents_a_pass() {
    for (name, is_gap) in [("a,b", true), ("a(token=3)", true), ("a:b", false)] {
        let log = format!(
            "time_s;host;event;lock\n1;x;acquired;a\n2;y;acquired;{name}\n3;x;released;a\n4;y;released;{name}\n5;y;acquired;a"
        );
        assert_eq!(passes(&report(&log)), !is_gap, "{name}");
        assert!(passes(&try_check(&log, |options| options.lock_names = Some(LockNames::Exact)).unwrap()));
    }
}

#[test]
fn the_zone_of_a_message_does_not_apply_to_the_time_of_its_export() {
    let row = |(second, host, event): (u32, u32, &str)| {
        format!(
            "2025-03-04 09:00:{second:02},2025-03-04 1{host}:00:{second:02} (+0{}:00) {event} lock x,h{host}\n",
            host + 1
        )
    };
    let rows =
        [(0, 0, "Obtained"), (31, 1, "Obtained"), (35, 1, "Dropped"), (40, 0, "Dropped")].map(row).concat();
    assert_eq!(
        overlaps(&application(&format!("time,message,host\n{rows}"), |_| {}).unwrap()),
        ["h0 h1 4000"]
    );
}

#[test]
fn zones_that_are_named_at_start_up_prevent_a_pass() {
    let log = |zone: &str, name: &str, [from, to]: [&str; 2]| {
        format!(
            "2025-03-04 08:00:00 [main] Starting with user.timezone={zone}\n\
             2025-03-04 {from} [{name}] Obtained lock x\n2025-03-04 {to} [{name}] Dropped lock x\n"
        )
    };
    let checked = |zone, configure: fn(&mut Options)| {
        let sources = [
            Source::bytes("a", log("UTC", "a", ["09:00:00", "09:00:20"])),
            Source::bytes("b", log(zone, "b", ["10:00:05", "10:00:09"])),
        ];
        let mut options = Options {
            patterns: vec![r"(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\w+)".to_owned()],
            ..Options::default()
        };
        configure(&mut options);
        check(&sources, &options).unwrap()
    };
    let doubted = checked("Europe/Berlin", |_| {});
    assert!(!passes(&doubted) && doubted.blind_spots[0].contains("--zone"), "{:?}", doubted.blind_spots);
    assert_eq!(
        checked("Europe/Berlin", |options| options.zones = vec![("b".to_owned(), 3_600)]).double_holders(),
        1
    );
    assert!(passes(&checked("Europe/Berlin", |options| options.allowed = vec![Gap::Zones])));
    assert!(passes(&checked("Etc/UTC", |_| {})));
}

#[test]
fn a_pattern_must_not_make_one_lock_of_two() {
    let log = |second: &str| {
        let events = [
            ("[a] Obtained", "x-1"),
            ("[a] Dropped", second),
            ("[b] Obtained", "x-1"),
            ("[b] Dropped", "x-1"),
        ];
        let line = |(second, (event, lock))| format!("2025-03-04 10:00:0{second} INFO {event} lock {lock}\n");
        application(&events.into_iter().enumerate().map(line).collect::<String>(), |_| {})
    };
    assert!(passes(&log("x-1.").unwrap()));
    let error = log("x-2").unwrap_err();
    assert!(["x#2", "x[2]", "x(2)", "x:2"].iter().all(|name| log(name).is_err()));
    assert!(error.contains("line 2: the pattern reads both `x-1` and `x-2` as the lock `x`"), "{error}");
}

#[test]
fn two_readings_are_also_tried_together() {
    // By the program's own clock, and with one lock under two spellings, the holds overlap.
    let events = [
        (41, 0, "a", "Obtained lock Mail_x"),
        (31, 31, "b", "Obtained lock mailx"),
        (35, 35, "b", "Dropped lock mailx"),
        (42, 40, "a", "Dropped lock Mail_x"),
    ];
    let framed = events.map(|(late, own, pod, event)| {
        format!("[pod/{pod}/app] 2025-03-04T09:00:{late}Z 2025-03-04 10:00:{own:02},000 {event}\n")
    });
    let error = application(&framed.concat(), |_| {}).unwrap_err();
    assert!(error.contains("--time-source program --lock-names loose: "), "{error}");
}

#[test]
fn one_lost_line_does_not_rule_out_a_second_client() {
    let mut events = Vec::new();
    for round in 0..8 {
        events.extend([("red", "t", "Obtained"), ("blue", "t", "Dropped"), ("blue", "t", "Obtained")]);
        events.extend((round != 3).then_some(("red", "t", "Dropped")));
    }
    let report = application(&with_origins(&events), |options| {
        options.allowed = vec![Gap::Reentry, Gap::UnreleasedHolds]
    })
    .unwrap();
    assert!(report.blind_spots.concat().contains("--allow handovers"), "{:?}", report.blind_spots);
}

/// Writes a CSV file of one lock with a record each second. An event is its host and its phrase.
fn records(events: &str) -> String {
    let record =
        |(at, event): (usize, &str)| format!("2025-03-04T09:00:{at:02}Z,x,{}\n", event.replacen(' ', ",", 1));
    format!("time,lock,host,event\n{}", events.split(", ").enumerate().map(record).collect::<String>())
}

#[test]
fn a_release_confirms_only_the_announcement_of_its_own_client() {
    let mixed =
        records("a acquired, a released, b acquired, b releasing, b released, a acquired, a released");
    assert!(passes(&report(&mixed)));
    let (header, rows) = mixed.split_once('\n').unwrap();
    assert!(passes(&report(format!("{header}\n{}", Vec::from_iter(rows.lines().rev()).join("\n")))));
    let stray =
        records("a acquired, a releasing, a released, b acquired, b releasing, b released, c released");
    assert!(!passes(&report(stray)));
}

#[test]
fn a_successful_renewal_shows_a_hold_whatever_came_before() {
    for doubt in ["b acquire timeout", "b acquired, b lock lost", "b acquired, b release failed"] {
        let log = records(&format!("b acquired, b released, {doubt}, a acquired, b renewed, a released"));
        assert!(!passes(&report(log)), "{doubt}");
    }
}

#[test]
fn a_hold_without_an_end_does_not_accuse_the_service() {
    let report = report(
        "owner,acquired_at,released_at\na,2025-03-04T09:00:00Z,\nb,2025-03-04T09:10:00Z,2025-03-04T09:10:04Z",
    );
    assert_eq!(report.status(), fencepost_logs::Status::Unknown);
}

#[test]
fn a_field_that_clients_share_may_qualify_the_name_of_the_lock() {
    let log = |last: &str| {
        let rows =
            [("a", "acquired", "1"), ("b", "acquired", "2"), ("a", "released", "1"), ("b", "released", "2")];
        let rows = rows.into_iter().chain([("b", "acquired", last), ("b", "released", last)]).enumerate();
        let row = |(at, (host, f, id))| format!("2025-03-04T09:00:0{at}Z,x,{host},{f},t{id}\n");
        format!("time,lock,host,event,tenant\n{}", rows.map(row).collect::<String>())
    };
    let error = try_check(log("1"), |_| {}).unwrap_err();
    assert!(error.contains("--field lock=lock+tenant: ok"), "{error}");
    // A value that only one hold has is as likely the ID of a request.
    assert_eq!(report(log("3")).double_holders(), 1);
}

#[test]
fn the_words_after_the_name_may_belong_to_it() {
    let log = |[a, b]: [&str; 2]| {
        let (obtained, dropped) = ("Obtained lock order ".to_owned(), "Dropped lock order ".to_owned());
        let texts = [obtained.clone() + a, obtained + b, dropped.clone() + a, dropped + b];
        lines(&[(0, "a", &texts[0]), (1, "b", &texts[1]), (2, "a", &texts[2]), (3, "b", &texts[3])])
    };
    for words in
        [["17", "18"], ["#17", "#18"], ["east", "west"], ["5m", "1h"], ["of 2026-03-01", "of 2026-03-02"]]
    {
        let error = application(&log(words), |_| {}).unwrap_err();
        assert!(error.contains("--field lock=lock+rest: ok"), "{error}");
    }
    let apart = application(&log(["17", "18"]), |options| {
        options.fields = vec![(Field::Lock, "lock+rest".to_owned())]
    });
    assert_eq!(apart.unwrap().double_holders(), 0);
    for words in [["17", "17"], ["by a", "by b"], ["(req-1)", "(req-2)"], ["request=1", "request=2"]] {
        assert_eq!(application(&log(words), |_| {}).unwrap().double_holders(), 1, "{words:?}");
    }
    let nameless = vec!["(?:(?<acquire>Obtained)|(?<release>Dropped)) lock".to_owned()];
    let error = try_check(log(["17", "18"]), |options| options.patterns = nameless.clone()).unwrap_err();
    assert!(error.contains("--field lock=rest: ok"), "{error}");
}

#[test]
fn a_release_from_before_the_log_may_be_that_of_another_client() {
    let log = |last| {
        let later = [("red", "t2", "Obtained"), ("red", "t2", "Dropped")];
        with_origins(
            &[
                [("red", "t1", "Obtained"), ("red", "t1", "Dropped"), (last, "t1", "Dropped")].as_slice(),
                &later,
            ]
            .concat(),
        )
    };
    assert!(!passes(&application(&log("blue"), |_| {}).unwrap()));
    assert!(passes(&application(&log("red"), |_| {}).unwrap()));
}

#[test]
fn a_single_file_may_repeat_an_hour_unless_its_dates_rule_that_out() {
    for (day, is_refused) in [
        ("2026-10-25 ", true),
        ("2026-10-26 ", false),
        ("Oct 25 ", true),
        ("Nov  1 ", true),
        ("Apr  5 ", true),
        ("Jun 14 ", false),
        ("", true),
    ] {
        let lines = [
            "02:10:00 [a] Obtained",
            "02:25:00 [a] Dropped",
            "02:15:00 [b] Obtained",
            "02:30:00 [b] Dropped",
        ];
        let log: String = lines.iter().map(|line| format!("{day}{line} lock x\n")).collect();
        let result = application(&log, |_| {});
        assert_eq!(result.is_err_and(|error| error.contains("daylight saving time")), is_refused, "{day}");
        let trusted = application(&log, |options| options.order = Some(fencepost_logs::Order::Time));
        assert_eq!(trusted.unwrap().double_holders(), 1, "{day}");
    }
}

#[test]
fn other_lines_may_show_that_a_hold_spans_the_end_of_daylight_saving_time() {
    let log = |second: &str| {
        format!(
            "2025-10-26 01:05:00 [b] Obtained lock x\n2025-10-26 01:06:00 [b] Dropped lock x\n\
             2025-10-26 02:40:00 [a] Obtained lock x\n2025-10-26 02:45:00 [a] Copying\n\
             2025-10-26 {second} [a] Copying\n2025-10-26 02:48:00 [a] Dropped lock x\n"
        )
    };
    let report = application(&log("02:13:00"), |_| {}).unwrap();
    assert!(!passes(&report) && report.blind_spots[0].contains("line 5"), "{:?}", report.blind_spots);
    assert!(passes(&application(&log("02:46:00"), |_| {}).unwrap()));
    for (second, is_pass) in [("02:13:00", false), ("02:46:00", true)] {
        let log = log(second).replace("2025-10-26", "26/10/2025");
        let report = application(&log, |options| options.time_format = Some("%d/%m/%Y %T".to_owned()));
        assert_eq!(passes(&report.unwrap()), is_pass, "{second}");
    }
}

#[test]
fn the_end_of_a_lease_in_seconds_since_1970_may_show_a_zone() {
    let hold = |from, to, expires| {
        format!(
            "2026-11-03 {from} [t] Obtained lock x expires={expires}\n2026-11-03 {to} [t] Dropped lock x\n"
        )
    };
    let sources = [
        Source::bytes("a", hold("08:20:00", "08:27:00", 1_793_694_300)),
        Source::bytes("b", hold("09:25:10", "09:28:00", 1_793_694_610)),
    ];
    let options = Options {
        patterns: vec![r"(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\w+)".to_owned()],
        ..Options::default()
    };
    let error = check(&sources, &options).unwrap_err().to_string();
    assert!(error.contains("--zone b=+01:00: illegal, with double holders"), "{error}");
}

#[test]
fn a_script_lock_is_suspect_even_if_its_only_release_comes_too_late() {
    let log = r#"1773219720.200000 [0 10.0.0.1:4000] "EVALSHA" "a3" "1" "billing:run" "f11e9ecf120200" "30000"
1773219720.200001 [0 lua] "get" "billing:run"
1773219720.200002 [0 lua] "set" "billing:run" "f11e9ecf120200" "px" "30000"
1773219721.200000 [0 10.0.0.2:4000] "EVALSHA" "51" "1" "billing:run" "f11e9ecf60200"
1773219721.200001 [0 lua] "get" "billing:run"
1773219722.300000 [0 10.0.0.1:4000] "SET" "lock:other" "0998078fd3f1" "NX" "PX" "30000"
1773219722.800000 [0 10.0.0.1:4000] "DEL" "lock:other""#;
    assert!(report(log).blind_spots.concat().contains("set billing:run"));
}

#[test]
fn a_captured_owner_is_not_the_name_of_the_lock() {
    let log = "09:00:00 Lock acquired by worker-a\n09:00:05 Lock acquired by worker-b\n\
               09:00:09 Lock released by worker-a\n09:00:12 Lock released by worker-b";
    for owner in [r"(?<owner>\S+)", r"worker-(?<owner>\S+)", r"(?<host>\S+)"] {
        let pattern = format!("(?:(?<acquire>acquired)|(?<release>released)) by {owner}");
        assert_eq!(
            try_check(log, |options| options.patterns = vec![pattern.clone()]).unwrap().double_holders(),
            1
        );
    }
}

#[test]
fn a_release_by_a_pool_on_another_unread_host_may_end_a_hold_from_before_the_log() {
    let log = |second_host: &str| {
        let lines = [
            ("blue", "01:01", "pool-0", "Dropped"),
            ("red", "02:00", "worker-0", "Obtained"),
            (second_host, "02:01", "pool-0", "Dropped"),
            ("blue", "03:00", "worker-0", "Obtained"),
            (if second_host == "red" { "blue" } else { "red" }, "03:01", "pool-0", "Dropped"),
        ];
        let line = |(host, time, thread, verb)| {
            format!("billing-{host} app 2026-03-11T09:{time}.200Z INFO [{thread}] {verb} lock invoices\n")
        };
        application(&lines.map(line).concat(), |_| {}).unwrap()
    };
    assert!(!passes(&log("green")));
    assert!(passes(&log("red")));
}
