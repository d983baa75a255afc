//! The end of a term in the log of a leader election.

use fencepost_logs::Report;

use crate::{passes, report};

/// Checks a log in which process 7 fails to renew at second 20, process 8 takes over at 25, and 7 also writes `others`.
fn after_failed_renewal(others: &[(u32, &str)]) -> Report {
    let election = [
        (0, 7, "successfully acquired lease ns/x"),
        (20, 7, "failed to renew lease ns/x: timed out waiting for the condition"),
        (25, 8, "successfully acquired lease ns/x"),
    ];
    let others = others.iter().map(|&(second, message)| (second, 7, message));
    let mut lines = Vec::from_iter(election.into_iter().chain(others));
    lines.sort_by_key(|(second, ..)| *second);
    let line = |(second, pid, message)| format!("I0304 09:00:{second:02}.000000 {pid} l.go:1] {message}\n");
    report(lines.into_iter().map(line).collect::<String>())
}

#[test]
fn leaders_that_share_a_name_do_not_pass() {
    let messages = [
        (8, "successfully acquired lease ns/x"),
        (7, "attempting to acquire leader lease ns/x..."),
        (7, "attempting to acquire leader lease ns/x..."),
        (8, "Requested to terminate, exiting"),
        (7, "successfully acquired lease ns/x"),
        (7, "Requested to terminate, exiting"),
        (7, "successfully acquired lease ns/x"),
    ];
    let line = |(n, (pid, message))| format!("I0304 09:00:0{n}.000000 {pid} l.go:1] {message}\n");
    let report = report(messages.into_iter().enumerate().map(line).collect::<String>());
    assert!(!passes(&report) && report.blind_spots.concat().contains("line 7"), "{:?}", report.blind_spots);
}

#[test]
fn a_leader_that_goes_on_after_a_failed_renewal_has_no_known_end() {
    let log = after_failed_renewal;
    let working = log(&[(20, "Reconciled a"), (23, "Reconciled b"), (30, "Reconciled c")]);
    assert!(!passes(&working) && working.double_holders() == 0);
    assert!(working.blind_spots.concat().contains("--allow unreleased-holds"), "{:?}", working.blind_spots);
    assert!(passes(&log(&[(20, "Flushing logs")])));
    assert!(passes(&log(&[(21, "stopped leading"), (30, "Serving metrics")])));

    let lost = (21, "leaderelection lost");
    assert!(!passes(&log(&[lost, (23, "Reconciled b"), (30, "Reconciled c")])));
    assert!(passes(&log(&[lost, (21, "Flushing logs")])));
    assert!(passes(&log(&[lost, (21, "stopped leading"), (30, "Serving metrics")])));
    let restart = [lost, (30, "Starting up"), (35, "attempting to acquire leader lease ns/x...")];
    assert!(passes(&log(&restart)));
    // A word such as `errors` does not make another statement of a leader's line.
    assert!(!passes(&log(
        &[&[(10, "Reconciled a")], &restart[..], &[(40, "Reconciled b, 0 errors")]].concat()
    )));

    // Competing again does not explain a line that only leaders write.
    let competes = [(10, "Reconciled a"), lost, (21, "attempting to acquire leader lease ns/x...")];
    assert!(!passes(&log(&[&competes[..], &[(30, "Reconciled b")]].concat())));
    // Without a restart, neither does it explain a line that no candidate writes.
    assert!(!passes(&log(&[&competes[..], &[(30, "Applied migration")]].concat())));
    for incidental in ["Watch ended with an error", "New leader elected: b", "Failed to list widgets"] {
        assert!(passes(&log(&[&competes[..], &[(30, incidental)]].concat())), "{incidental}");
    }
    assert!(!passes(&log(&[&competes[..], &[(30, "Warning: deleted an unhealthy pod")]].concat())));
    let stops = [lost, (21, "stopped leading"), competes[2], (30, "Serving metrics")];
    assert!(passes(&log(&stops)));
    assert!(passes(&log(&[&restart[..], &[(40, "Serving metrics")]].concat())));
}

#[test]
fn the_work_of_a_former_leader_counts_in_a_second_logger_unless_candidates_log_it_too() {
    let log = |standby: &str| {
        let klog = |second: u32, text| (second, format!("I0304 09:00:{second:02}.000000 1 l.go:1] {text}"));
        let zap = |second: u32, text| (second, format!("2025-03-04T09:00:{second:02}Z\tINFO\t{text}"));
        let lines = [
            ("a", klog(0, "successfully acquired lease ns/x")),
            ("b", klog(1, "attempting to acquire leader lease ns/x...")),
            ("b", zap(5, standby)),
            ("a", zap(10, "Syncing widgets")),
            ("a", klog(20, "failed to renew lease ns/x: timed out waiting for the condition")),
            ("b", klog(25, "successfully acquired lease ns/x")),
            ("a", zap(30, "Syncing widgets")),
        ];
        let line =
            |(pod, (second, text))| format!("[pod/{pod}/m] 2025-03-04T09:00:{second:02}.000000000Z {text}\n");
        report(lines.map(line).concat())
    };
    assert!(!passes(&log("Serving metrics")));
    assert!(passes(&log("Syncing widgets")));
}

#[test]
fn a_leader_that_has_stopped_for_good_may_only_shut_down_or_idle() {
    let log = |later: &[(u32, &str)]| after_failed_renewal(&[&[(20, "stopped leading")], later].concat());
    for work in ["Scaled web to 5", "Reconcile succeeded", "still the leader, writing checkpoint"] {
        assert!(!passes(&log(&[(30, work)])), "{work}");
    }
    for passive in
        ["Closed the listener", "All workers finished", "new leader elected: b", "GET /healthz 200"]
    {
        assert!(passes(&log(&[(30, passive)])), "{passive}");
    }
    assert!(passes(&log(&[
        (30, "Loaded the configuration"),
        (31, "attempting to acquire leader lease ns/x...")
    ])));
}

#[test]
fn a_second_logger_of_a_leader_that_never_competes_again_may_only_shut_down() {
    // The two loggers write different zones, and only one writes the year.
    let log = |prefix: &str, later: &[(u32, &str)]| {
        let klog = |second: u32, pid: u32, text: &str| {
            format!("I0304 09:00:{second:02}.000000 {pid} l.go:1] {text}")
        };
        let zap = |(second, text): &(u32, &str)| match text.starts_with("attempting") {
            true => klog(*second, 7, text),
            false => format!("2025-03-04T09:00:{second:02}+05:30\tINFO\t{text}"),
        };
        let mut lines = vec![
            klog(0, 7, "successfully acquired lease ns/x"),
            zap(&(10, "Starting backup")),
            klog(20, 7, "failed to renew lease ns/x: context deadline exceeded"),
        ];
        lines.extend(later.iter().map(zap));
        lines.push(klog(40, 8, "successfully acquired lease ns/x"));
        report(lines.iter().map(|line| format!("{prefix}{line}\n")).collect::<String>())
    };
    for prefix in ["", "[pod/a/manager] "] {
        assert!(!passes(&log(prefix, &[(30, "Uploaded a snapshot")])), "{prefix}");
        assert!(passes(&log(prefix, &[(20, "Uploaded a snapshot")])), "{prefix}");
        assert!(passes(&log(prefix, &[(30, "Shutting down")])), "{prefix}");
        let restart = [(30, "Loaded the configuration"), (31, "attempting to acquire leader lease ns/x...")];
        assert!(passes(&log(prefix, &restart)), "{prefix}");
    }
}

#[test]
fn a_grant_between_a_stop_and_an_exit_is_a_possible_overlap_unless_work_follows_it() {
    let stop = (20, "stopped leading");
    for exit in ["leaderelection lost", "Wait completed, proceeding to shutdown the manager"] {
        let overlaps = |others: &[(u32, &str)]| after_failed_renewal(others).count("double_holders");
        assert_eq!(overlaps(&[stop, (26, "Stopping workers"), (30, exit)]), Some(0..=1), "{exit}");
        assert_eq!(overlaps(&[stop, (22, "Reconciled a"), (30, exit)]), Some(0..=1), "{exit}");
        assert_eq!(overlaps(&[stop, (26, "Reconciled a"), (30, exit)]), Some(1..=1), "{exit}");
        assert_eq!(overlaps(&[(30, exit)]), Some(1..=1), "{exit}");
        assert!(passes(&after_failed_renewal(&[stop, (24, exit)])), "{exit}");
    }
}

#[test]
fn competing_again_does_not_excuse_work_after_a_stop() {
    let (stop, attempt) = ((20, "stopped leading"), "attempting to acquire leader lease ns/x...");
    for work in [
        "Wrote a record",
        "Scaled metrics-server",
        "Deleted an unhealthy node",
        "Deleted 3 failed pods",
        "Deleted a node after a failed health check",
        "Backed up, errors=0",
    ] {
        assert!(!passes(&after_failed_renewal(&[stop, (20, attempt), (30, work)])), "{work}");
        assert!(!passes(&after_failed_renewal(&[stop, (30, work), (50, attempt)])), "{work}");
        assert!(!passes(&after_failed_renewal(&[stop, (24, attempt), (30, work)])), "{work}");
    }
    assert!(passes(&after_failed_renewal(&[
        stop,
        (24, attempt),
        (30, "lock is held by b and has not yet expired")
    ])));
    let restart = [stop, (30, "Starting the operator"), (32, "Connected to the database"), (50, attempt)];
    assert!(passes(&after_failed_renewal(&restart)));
}

#[test]
fn a_second_logger_ends_a_hold_at_the_time_of_the_collector() {
    let log = |lost: u32| {
        let klog = |second: u32, text| (second, format!("I0304 09:00:{second:02}.000000 1 l.go:1] {text}"));
        let zap = format!("2025-03-04T09:00:{lost}Z\tERROR\tsetup\t{{\"error\": \"leader election lost\"}}");
        let mut lines = [
            ("a", klog(0, "successfully acquired lease ns/x")),
            ("a", klog(20, "failed to renew lease ns/x: context deadline exceeded")),
            ("a", (lost, zap)),
            ("b", klog(25, "successfully acquired lease ns/x")),
        ];
        lines.sort_by_key(|(_, (second, _))| *second);
        let line =
            |(pod, (second, text))| format!("[pod/{pod}/m] 2025-03-04T09:00:{second:02}.000000000Z {text}\n");
        report(lines.map(line).concat())
    };
    assert!(passes(&log(21)));
    assert_eq!(log(30).double_holders(), 1);
}

#[test]
fn work_after_a_shutdown_or_without_a_time_leaves_the_end_unknown() {
    let log = |later: &str| {
        report(format!(
            "I0304 09:00:00.000000 7 l.go:1] successfully acquired lease ns/x\n\
             I0304 09:00:05.000000 7 l.go:2] Reconciled a\n\
             INFO[0010] Applied changes\n\
             I0304 09:00:20.000000 7 l.go:3] Wait completed, proceeding to shutdown the manager\n\
             {later}\n\
             I0304 09:00:25.000000 8 l.go:1] successfully acquired lease ns/x\n"
        ))
    };
    for work in [
        "I0304 09:00:24.000000 7 l.go:2] Reconciled b",
        "I0304 09:00:24.000000 7 l.go:4] Wrote a record",
        "INFO[0030] Applied changes",
    ] {
        assert!(!passes(&log(work)), "{work}");
    }
    for harmless in ["I0304 09:00:24.000000 7 l.go:4] Flushing logs", "goroutine 1 [running]:"] {
        assert!(passes(&log(harmless)), "{harmless}");
    }
}

#[test]
fn work_from_before_the_first_election_message_is_not_that_of_a_candidate() {
    let klog = |second: u32, text| (second, format!("I0304 09:00:{second:02}.000000 1 l.go:1] {text}"));
    let zap = |second: u32, text| (second, format!("2025-03-04T09:00:{second:02}Z\tINFO\t{text}"));
    let (work, fail) = ("Syncing widgets", "failed to renew lease ns/x: context deadline exceeded");
    let beginnings = [
        vec![("a", zap(5, work)), ("a", klog(20, fail))],
        vec![("a", zap(5, work)), ("a", klog(20, fail)), ("a", zap(21, "leader election lost"))],
        vec![
            ("a", klog(5, work)),
            ("a", klog(15, "error retrieving resource lock ns/x: timeout")),
            ("a", klog(20, fail)),
            ("a", klog(20, "stopped leading")),
        ],
        // The first process of `a` led until it was killed.
        vec![
            ("a", klog(1, work)),
            ("a", klog(5, "attempting to acquire leader lease ns/x...")),
            ("a", klog(6, "successfully acquired lease ns/x")),
            ("a", klog(20, fail)),
            ("a", klog(20, "stopped leading")),
        ],
    ];
    for beginning in beginnings {
        let write = if beginning[0].1 == zap(5, work) { &zap as &dyn Fn(_, _) -> _ } else { &klog };
        let line = |(pod, (second, text)): &(&str, (u32, String))| {
            format!("[pod/{pod}/m] 2025-03-04T09:00:{second:02}.000000000Z {text}\n")
        };
        let clean = String::from_iter(beginning.iter().map(line))
            + &line(&("b", klog(25, "successfully acquired lease ns/x")));
        assert!(passes(&report(&clean)), "{clean}");
        let late = clean + &line(&("a", write(35, work)));
        assert!(!passes(&report(&late)), "{late}");
    }
}

#[test]
fn a_failed_release_shows_a_leader_from_before_the_log() {
    let log = |text: &str| {
        format!(
            "[pod/a/m] I0302 09:00:30.000000 1 l.go:1] successfully acquired lease ops/x\n\
             [pod/b/m] E0302 09:00:40.000000 1 l.go:2] {text}\n\
             [pod/a/m] I0302 09:01:00.000000 1 l.go:3] leaderelection lost\n\
             [pod/b/m] I0302 09:01:17.000000 1 l.go:1] successfully acquired lease ops/x\n"
        )
    };
    assert!(passes(&report(log("error retrieving resource lock ops/x: timeout"))));
    assert!(!passes(&report(log("Failed to release lock: the object has been modified"))));
}

#[test]
fn a_leader_that_says_that_it_has_stopped_needs_no_failed_renewal() {
    let log = |first: &[(u32, &str)]| {
        let acquired = "successfully acquired lease ns/x";
        let mut lines = vec![(0, 7, acquired), (25, 8, acquired)];
        lines.extend(first.iter().map(|(second, message)| (*second, 7, *message)));
        lines.sort_by_key(|(second, ..)| *second);
        let line =
            |(second, pid, message)| format!("I0304 09:00:{second:02}.000000 {pid} l.go:1] {message}\n");
        report(lines.into_iter().map(line).collect::<String>())
    };
    assert!(passes(&log(&[(20, "leader lost: a")])) && passes(&log(&[(20, "stopped leading")])));
    assert_eq!(log(&[(28, "stopped leading")]).double_holders(), 1);
    assert!(!passes(&log(&[(20, "stopped leading"), (30, "Reconciled b")])));
    // These words were about something else.
    for unrelated in [
        "Partition 3 has lost leader",
        "request failed: leader lost, retrying",
        "Leader lost for partition 3",
    ] {
        assert!(!passes(&log(&[(20, unrelated)])), "{unrelated}");
        assert_eq!(log(&[(20, "stopped leading"), (30, unrelated)]).double_holders(), 0, "{unrelated}");
    }
    let renewal = (30, "failed to renew lease ns/x: timed out waiting for the condition");
    assert_eq!(log(&[(20, "Lost leader"), renewal]).double_holders(), 1);
    assert!(!passes(&log(&[(1, "successfully acquired lease ns/y"), (20, "stopped leading")])));
}

#[test]
fn the_prefixes_of_stern_and_skaffold_tell_pods_apart() {
    for prefix in ["web-7d9f8b6c5-POD app", "jobs web-POD app", "[web-7d9f8b6c5-POD app]"] {
        let log = |stop_second| {
            let acquired = "successfully acquired lease ns/x";
            let lines =
                [(0, "x2k4p", acquired), (25, "q8z7w", acquired), (stop_second, "x2k4p", "stopped leading")];
            let line = |(second, pod, message)| {
                format!("{} I0304 09:00:{second:02}.000000 1 l.go:1] {message}\n", prefix.replace("POD", pod))
            };
            report(lines.map(line).concat())
        };
        assert!(passes(&log(20)) && log(28).double_holders() == 1, "{prefix}");
    }
}
