//! A refusal is not a grant, in whatever words a line reports it.

use fencepost_logs::{Field, Gap};

use crate::{application, lines, passes, report, try_check};

#[test]
fn a_pattern_does_not_take_a_refusal_for_a_grant() {
    for refusal in [
        "lock x not acquired",
        "lock x acquired=false",
        "lock x acquired: false",
        "lock x acquired by another process",
        "lock x couldn't be acquired",
    ] {
        let log = lines(&[
            (0, "a", "lock x acquired"),
            (1, "b", refusal),
            (2, "a", "lock x released"),
            (3, "b", "lock x acquired"),
            (4, "b", "lock x released"),
        ]);
        let pattern = r"lock (?<lock>\w+) .*?(?:(?<acquire>acquired)|(?<release>released))";
        assert!(
            passes(&try_check(log, |options| options.patterns = vec![pattern.to_owned()]).unwrap()),
            "{refusal}"
        );
    }
}

#[test]
fn a_grant_that_another_field_may_deny_is_neither_a_second_holder_nor_a_pass() {
    let text = |field: &str, allowed: &[Gap]| {
        let attempt = format!("Obtained lock x {field}");
        let events = [
            (0, "a", "Obtained lock x"),
            (1, "b", &attempt),
            (2, "a", "Dropped lock x"),
            (3, "c", "Obtained lock x"),
            (4, "c", "Dropped lock x"),
        ];
        application(&lines(&events), |options| options.allowed = allowed.to_vec()).unwrap()
    };
    let other_gaps = [
        Gap::EmptyFiles,
        Gap::UnreadLines,
        Gap::UnmatchedReleases,
        Gap::UnreleasedHolds,
        Gap::Reentry,
        Gap::Handovers,
        Gap::Zones,
    ];
    for denial in [
        "result=BUSY",
        "outcome=timeout",
        "status=409",
        "ok=false",
        "granted=false",
        "lockAcquired=false",
        "locked=no",
        "acquired: false",
        "result: busy",
        "isLocked=false",
        "result=LOCK_BUSY",
        "result=timed_out",
        "status_code=423",
    ] {
        assert_eq!(text(denial, &[]).double_holders(), 0, "{denial}");
        // Each of these may have been allowed for a reason that has nothing to do with this line.
        assert!(!passes(&text(denial, &other_gaps)), "{denial}");
        assert!(passes(&text(denial, &[Gap::RefusedGrants])), "{denial}");
    }
    for detail in [
        "result=ok",
        "status=200",
        "status=contended",
        "status=0",
        "already_acquired=false",
        "job.result=failed",
        "acquired=true status=failed",
    ] {
        assert_eq!(text(detail, &[]).double_holders(), 1, "{detail}");
    }

    // One flag dismisses them all, so the user must see each field first.
    let notes = text("ok=false status=404", &[]).blind_spots.concat();
    assert!(notes.contains("field `ok`") && notes.contains("field `status`"), "{notes}");

    let json = r#"{"ts":"2025-03-04T09:00:01Z","pod":"a","event":"lock_acquired","lock":"x","acquired":true}
                  {"ts":"2025-03-04T09:00:02Z","pod":"b","event":"lock_acquired","lock":"x","acquired":false}
                  {"ts":"2025-03-04T09:00:03Z","pod":"a","event":"lock_released","lock":"x"}
                  {"ts":"2025-03-04T09:00:04Z","pod":"c","event":"lock_acquired","lock":"x","acquired":true}"#;
    assert!(!passes(&report(json)) && report(json).double_holders() == 0);
    assert!(
        report(json)
            .blind_spots
            .concat()
            .contains("line 2 may have been refused, judging by its field `acquired`")
    );
    assert!(passes(&try_check(json, |options| options.allowed = vec![Gap::RefusedGrants]).unwrap()));
    assert_eq!(
        try_check(json, |options| options.fields = vec![(Field::Type, String::new())])
            .unwrap()
            .double_holders(),
        1
    );
}
