//! An application's log accuses the lock service only if no missing or late line explains the violation.

use fencepost_logs::{Gap, Options, Status};

use crate::{application, lines, passes, try_check};

fn status(events: &[(&str, &str)], configure: impl Fn(&mut Options)) -> Status {
    let log: String =
        events.iter().map(|(time, event)| format!("2025-03-04T09:00:{time}Z {event} lock x\n")).collect();
    application(&log, configure).unwrap().status()
}

const OVERLAP: [(&str, &str); 4] =
    [("00", "[a] Obtained"), ("05", "[b] Obtained"), ("07", "[a] Dropped"), ("09", "[b] Dropped")];

#[test]
fn a_grant_during_a_logged_hold_is_a_violation() {
    assert_eq!(status(&OVERLAP, |_| {}), Status::Illegal);
    let with_crash = [&OVERLAP[..], &[("10", "[c] Obtained"), ("11", "[a] Obtained")]].concat();
    assert_eq!(status(&with_crash, |_| {}), Status::Illegal);
}

#[test]
fn a_missing_release_is_not() {
    let events = [OVERLAP[0], OVERLAP[1], OVERLAP[3]];
    assert_eq!(status(&events, |_| {}), Status::Unknown);
    assert_eq!(status(&events, |options| options.model = Some("lease-lock".to_owned())), Status::Illegal);
}

#[test]
fn a_line_that_was_not_understood_may_be_the_release() {
    let events = [&OVERLAP[..1], &[("03", "[a] Lost")], &OVERLAP[1..]].concat();
    assert_eq!(status(&events, |_| {}), Status::Unknown);
    assert_eq!(status(&events, |options| options.allowed = vec![Gap::UnreadLines]), Status::Illegal);
}

#[test]
fn a_line_may_be_written_a_little_late() {
    let late_release = [OVERLAP[0], OVERLAP[1], ("05.020", "[a] Dropped"), OVERLAP[3]];
    let late_grant = [OVERLAP[0], ("29.950", "[b] Obtained"), ("40", "[a] Dropped"), ("41", "[b] Dropped")];
    for events in [late_release, late_grant] {
        assert_eq!(status(&events, |_| {}), Status::Unknown);
        assert_eq!(status(&events, |options| options.clock_skew_ns = Some(0)), Status::Illegal);
    }
}

#[test]
fn a_release_that_is_logged_late_is_no_definite_double_holder() {
    let log = "09:00:00 [a] Obtained lock x\n09:00:05 [b] Obtained lock x\n09:00:05.002 [a] Dropped lock x\n09:00:09 [b] Dropped lock x";
    let count = |skew_ns| {
        application(log, |options| options.clock_skew_ns = skew_ns).unwrap().count("double_holders")
    };
    assert_eq!((count(None), count(Some(0))), (Some(0..=1), Some(1..=1)));
}

#[test]
fn a_token_that_goes_back_is_a_violation_without_any_release() {
    let log = "time_s,host,event,token\n1,a,acquired,7\n2,b,acquired,6";
    assert_eq!(try_check(log, |_| {}).unwrap().status(), Status::Illegal);
}

#[test]
fn a_streamed_log_gets_the_same_doubt() {
    let hold = |n: usize| format!("{0},h{2},acquired\n{1},h{2},released\n", 4 * n, 4 * n + 3, n % 3);
    let log = format!("time_s,host,event\n{}", (0..600).map(hold).collect::<String>());
    let status = |end: &str| {
        try_check(format!("{log}3000,a,acquired\n3001,b,acquired\n{end}"), |_| {}).unwrap().status()
    };
    assert_eq!((status(""), status("3002,a,released")), (Status::Unknown, Status::Illegal));
}

#[test]
fn a_request_is_not_taken_for_a_grant() {
    let check = |[acquire, release]: [&str; 2], extra: &str, second_at: u32| {
        let mut events = [(0, "a", acquire), (second_at, "b", acquire), (5, "a", release), (9, "b", release)];
        events.sort_unstable();
        let group = |name, text: &str| format!("(?<{name}>{})", text.split(['(', ' ']).next().unwrap());
        let patterns = vec![group("release", release), group("acquire", acquire) + extra];
        try_check(lines(&events), |options| options.patterns = patterns.clone()).unwrap()
    };
    for calls in [
        ["pg_advisory_lock(7)", "pg_advisory_unlock(7)"],
        ["GET_LOCK('x', 10)", "RELEASE_LOCK('x')"],
        ["sp_getapplock x", "sp_releaseapplock x"],
        ["LOCK TABLES t WRITE", "UNLOCK TABLES"],
        ["/locks/x/acquire", "/locks/x/release"],
    ] {
        let waited = check(calls, "", 1);
        assert_eq!(
            (waited.status(), waited.count("double_holders")),
            (Status::Unknown, Some(0..=1)),
            "{calls:?}"
        );
        assert!(passes(&check(calls, "", 6)), "{calls:?}");
        assert_eq!(check(calls, "(?<ok>)", 1).status(), Status::Illegal, "{calls:?}");
    }
    for reports in
        [["lock_acquired", "lock_freed"], ["lock_taken", "lock_freed"], ["acquire(x) ok", "release(x) ok"]]
    {
        assert_eq!(check(reports, "", 1).double_holders(), 1, "{reports:?}");
    }
}
