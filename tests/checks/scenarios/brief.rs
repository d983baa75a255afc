//! The default screen of `scenario` keeps its story and stays true when a flag changes.

use std::fs;

use fencepost::scenarios::builtin;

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
#[ignore = "slow: cargo test-slow runs it"]
fn slow_only_a_setting_that_stops_the_failure_is_called_a_remedy() {
    let (power, pause) = ("lost-fsync --lock redis", "gc-pause --lock redis");
    for (scenario, flags, expected) in [
        (
            power,
            "--fence off --seeds 24 --set redis_persistence=always",
            "redis_persistence=always is a remedy",
        ),
        (
            power,
            "--fence off --seeds 24 --set redis_persistence=always --set clients=4",
            "after redis_persistence=always is a remedy",
        ),
        (
            power,
            "--fence off --seeds 24 --set redis_persistence=always --set clients=1",
            "milder with clients=1.",
        ),
        (
            "two-primaries --lock postgres-patroni-for-update",
            "--seeds 6 --set patroni_synchronous_mode=strict",
            "is a remedy for the data",
        ),
        (power, "--seeds 3 --set redis_persistence=always", "but redis_persistence=always removed only"),
        (
            power,
            "--fence off --seeds 24 --set deadline_check=off --set redis_persistence=always",
            "after redis_persistence=always is a remedy",
        ),
        (pause, "--seeds 6 --set pause=1s", "milder with pause=1s."),
        // Its only failures are double grants.
        (
            "returning-primary --lock redis-sentinel",
            "--fence version --seeds 12 --set away=100ms",
            "milder with away=100ms.",
        ),
        (pause, "--seeds 6 --set lease=60s", "this is no remedy"),
        (pause, "--fence off --seeds 40 --set renewals=10 --set pause=8s", "this is no remedy"),
        (pause, "--fence off --seeds 40 --set renewals=10 --set lease=23s", "this is no remedy"),
        (
            "gc-pause --lock redis-no-renewal",
            "--fence off --seeds 40 --set renew=on --set pause=6.5s",
            "this is no remedy",
        ),
        ("replica-clock-ahead", "--fence off --seeds 10 --set renewals=10", "this is no remedy"),
        (
            "cluster-migration",
            "--fence off --seeds 10 --set cluster_migration=none",
            "milder with cluster_migration=none.",
        ),
        (pause, "--seeds 6 --set renew=off", "redis needs a fence"),
        (
            "lost-fsync --lock postgres-for-update",
            "--seeds 12 --set postgres_synchronous_commit=on",
            "is a remedy for the data",
        ),
        (
            "lost-fsync --lock postgres-for-update",
            "--seeds 3 --set postgres_synchronous_commit=on",
            "the lock still fails. The data is now correct, but",
        ),
        // In these two, holders overlap only if the fault strikes at another time.
        (
            "database-failover --lock postgres-patroni-for-update",
            "--fence version --seeds 12 --set patroni_synchronous_mode=on",
            "is a remedy for the data",
        ),
        (
            "mysql-semi-sync-timeout --lock mysql-replicated-for-update",
            "--fence off --seeds 12 --set mysql_semi_sync=strict",
            "is a remedy for the data",
        ),
        (
            "hasty-failover --lock redis-sentinel",
            "--fence off --seeds 12 --set sentinel_down_after=10s",
            "depends on timing",
        ),
        (pause, "--seeds 6 --set lease=60s --set renew=off", "this is no remedy"),
        ("clock-step --lock etcd", "--seeds 2 --set clients=4", "leases run on a monotonic clock"),
    ] {
        let text = screen(&format!("{scenario} {flags}"));
        assert!(text.contains(expected) && !text.contains("weak spot"), "{text}");
        assert_eq!(text.contains("is a remedy"), expected.contains("is a remedy"), "{text}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_setting_that_helps_only_at_one_moment_or_up_to_a_count_is_no_remedy() {
    let fault = |kind, target| {
        format!("{{ kind = '{kind}', target = '{target}', at = 'first-grant + 2s', duration = '100ms' }}")
    };
    let power_loss = ("redis", "", fault("power-off", "redis"));
    let restarts =
        ("redlock", ", redlock_servers = 3", fault("kill", "redis-1") + "," + &fault("kill", "redis-2"));
    // The replica lacks the grant, and a longer outage lets it take over.
    let unreplicated = (
        "redis-sentinel",
        ", jobs = 1, sentinel_down_after = '2s'",
        "{ kind = 'power-off', target = 'primary', at = { point = 'stream', occurrence = 1 }, duration = '100ms' }".to_owned(),
    );
    let file = scratch("brief-remedy").join("late.toml");
    for ((lock, parameters, faults), setting, expected) in [
        (&power_loss, "redis_persistence=always", "redis_persistence=always is a remedy"),
        (&power_loss, "redis_persistence=everysec", "still fail if the fault strikes at another time"),
        (&unreplicated, "redis_persistence=always", "still fail if the fault is longer"),
        (&restarts, "redlock_servers=5", "depends on timing"),
    ] {
        let source = format!(
            "format = 1\ntitle = 'Late'\ndescription = 'The fault follows an fsync.'\nlocks = ['{lock}']\n\
             parameters = {{ lease = '30s', work = '4s..6s'{parameters} }}\nfaults = [{faults}]"
        );
        fs::write(&file, source).unwrap();
        let flags = ["--fence", "off", "--workload", "ledger", "--seeds", "12", "--set", setting];
        let ran = fencepost(&[&["scenario", file.to_str().unwrap()], &flags[..]].concat());
        let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
        assert!(text.contains(expected), "{text}{}", ran.stderr);
    }
}

#[test]
fn the_line_before_a_setting_is_the_result_without_it() {
    let line = |flags: &str| {
        let text = screen(&format!("gc-pause --lock redis --seeds 4{flags}"));
        Vec::from_iter(
            text.split_once("Totals")
                .unwrap()
                .1
                .split_once(" redis ")
                .unwrap()
                .1
                .split(' ')
                .take(12)
                .map(str::to_owned),
        )
    };
    let compared = line(" --set pause=1s");
    assert_eq!(compared[..5], line("")[..5]);
    assert_eq!(compared[..6], line(" --set deployment=sentinel")[..6]);
    assert_eq!(compared[5..].join(" "), "before 0 0 0 0 0 after");
}

#[test]
fn a_report_opens_with_the_story_and_does_not_change_the_screen() {
    let (flags, file) = ("gc-pause --lock redis --seeds 3", scratch("brief-report").join("report.html"));
    let arguments = Vec::from_iter(["scenario"].into_iter().chain(flags.split(' ')));
    let text = fencepost(&[&arguments[..], &["--report", file.to_str().unwrap()]].concat()).stdout;
    assert_eq!(text, fencepost(&arguments).stdout);
    let (html, loss) =
        (fs::read_to_string(file).unwrap().replace('\u{a0}', " "), "outdated copy: debit 2 is LOST");
    assert!(text.contains(loss) && html.split_once("class=\"panels\"").unwrap().0.contains(loss));
}

#[test]
fn a_fence_has_its_label_on_the_screen_and_its_released_name_in_json() {
    for (label, name) in [("token", "read-write"), ("version", "cas")] {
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
