//! The default screen of `scenario` keeps its story and stays true when a flag changes.

use std::fs;

use fencepost_scenarios::file::builtin;

use crate::support::{fencepost, scratch};

/// Returns the output of `scenario` on one line.
fn screen(flags: &str) -> String {
    let ran = fencepost(&Vec::from_iter(["scenario"].into_iter().chain(flags.split(' '))));
    assert!([0, 5].contains(&ran.code), "{flags}: {}{}", ran.stdout, ran.stderr);
    Vec::from_iter(ran.stdout.split_whitespace()).join(" ")
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn every_scenario_tells_a_story() {
    for builtin in builtin::all() {
        let text = screen(&format!("{} --seeds 2", builtin.name));
        let story = text
            .split_once("This is one simulated run")
            .and_then(|(_, rest)| rest.split_once("Totals of 2 runs"));
        assert!(
            story.is_some_and(|(steps, _)| steps.contains(" s client-")) && !text.contains("0*"),
            "{text}"
        );
    }
}

#[test]
fn a_story_shows_what_its_title_says() {
    for (scenario, step) in [
        ("plain-del", "deletes client-2's lock at client-1's request, without checking the owner"),
        ("pooled-sessions", "the pooler gave it the server session that has the lock"),
        ("token-reuse", "an earlier grant also had token"),
        ("redlock-contention", "none has a majority"),
        ("two-primaries --lock postgres-patroni-advisory --fence off", "also owns it: a double grant"),
        ("zookeeper-herd --lock zookeeper-herd", "takes the lock, after"),
        ("etcd-is-owner", "its write definitely failed: the key of the lock is gone"),
        ("retry-sees-own-key", "sends the same request again"),
        ("release-overtakes-acquire --lock redis", "sends a release in case it has the lock"),
        ("lease-table", "longer than its lease, and never became the owner"),
        ("advisory-rollback", "rolls back the transaction in which client-1 got the lock"),
        ("zookeeper-session-expiry --fence off", "… meanwhile, client-3 writes debit 3"),
    ] {
        let text = screen(&format!("{scenario} --workload ledger --seeds 10"));
        assert!(text.split_once("Totals").is_some_and(|(story, _)| story.contains(step)), "{step}: {text}");
    }
}

#[test]
fn the_table_has_the_count_in_which_the_locks_differ() {
    let last_cell = |scenario: &str, lock: &str| {
        let text = fencepost(&["scenario", scenario, "--seeds", "12"]).stdout;
        let table = text.split_once("Totals").unwrap().1;
        let row = table.lines().find(|line| line.starts_with(&format!("{lock} "))).unwrap();
        row.rsplit("  ").next().unwrap().trim().to_owned()
    };
    assert_eq!(last_cell("plain-del", "redis"), "0");
    assert_ne!(last_cell("plain-del", "redis-plain-del"), "0");
    // In each of 40 grants, a client checks the queue when it joins and when its predecessor leaves.
    assert!(last_cell("zookeeper-herd", "zookeeper").parse::<u64>().unwrap() <= 12 * 40 * 2);
    assert!(last_cell("setnx-expire-crash", "redis-setnx").starts_with("at least"));
}

#[test]
fn a_report_opens_with_the_story_and_does_not_change_the_screen() {
    let (flags, file) = ("gc-pause --lock redis --seeds 3", scratch("brief-report").join("report.html"));
    let arguments = Vec::from_iter(["scenario"].into_iter().chain(flags.split(' ')));
    let text = fencepost(&[&arguments[..], &["--report", file.to_str().unwrap()]].concat()).stdout;
    assert_eq!(text, fencepost(&arguments).stdout);
    let (html, loss) =
        (fs::read_to_string(file).unwrap().replace('\u{a0}', " "), "outdated copy: debit 2 is LOST");
    let opening = html.split_once("class=\"panels\"").unwrap().0;
    assert!(text.contains(loss) && opening.contains(loss));
    assert!(opening.split_once(loss).unwrap().1.contains("<svg"), "the timeline follows the story");
}

#[test]
fn a_fence_has_its_label_on_the_screen_and_its_released_name_in_json() {
    for (label, name) in [("token", "token"), ("version", "version")] {
        let both = |format: &str| {
            [label, name]
                .map(|fence| screen(&format!("lost-fsync --lock redis --seeds 2 --fence {fence} {format}")))
        };
        let ([table, same_table], [json, same_json]) = (both("--all"), both("--json -"));
        assert!(table == same_table && table.contains(&format!("--fence {label}")), "{table}");
        assert!(json == same_json && json.contains(&format!("\"fence\": \"{name}\"")), "{json}");
        assert!(json.contains(&format!("--fence {name}")), "{json}");
    }
}
