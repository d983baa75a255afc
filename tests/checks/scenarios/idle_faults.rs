//! A fault that cannot touch a lock is neither passed nor narrated as if it had.

use std::fs;

use crate::support::{Ran, fencepost, program, refused, scratch};

const PAUSE: &str = "{ kind = 'pause', target = 'holder', at = 'first-grant + 100ms', duration = '1s' }";

/// Runs a command on a file with these locks and faults. Returns the exit code and the unwrapped output.
fn run(test: &str, command: &str, locks: &str, faults: &str) -> (i32, String) {
    run_with(test, command, locks, faults, "")
}

/// Like [`run`], with these entries in the file's `parameters`.
fn run_with(test: &str, command: &str, locks: &str, faults: &str, parameters: &str) -> (i32, String) {
    let dir = scratch(test);
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = [{locks}]\nworkloads = ['ledger']\nfences = ['off']\n\
         seeds = 2\nparameters = {{ {parameters} }}\nfaults = [{faults}]\n[[expect]]\nlost_debits = 0"
    );
    fs::write(dir.join("own.toml"), text).unwrap();
    let ran = Ran::of(
        program(&Vec::from_iter(command.split(' '))).arg("own.toml").current_dir(dir).output().unwrap(),
    );
    (ran.code, Vec::from_iter(ran.stdout.split_whitespace()).join(" ") + &ran.stderr)
}

fn fault(kind: &str, target: &str) -> String {
    format!("{{ kind = {kind}, target = '{target}', at = '2s', duration = '1s' }}")
}

#[test]
fn a_fault_of_an_idle_node_is_inconclusive_and_not_narrated() {
    for (lock, kind, target, reason) in [
        ("postgres-for-update", "'restore-backup'", "ledger", "`ledger` is idle"),
        ("postgres-advisory", "'kill'", "ledger", "`ledger` is idle"),
        ("mysql-for-update", "'lying-fsync'", "ledger", "`ledger` is idle"),
        ("postgres-for-update", "'isolate'", "ledger", "`ledger` is idle"),
        ("postgres-for-update", "'cut', to = 'ledger'", "holder", "`ledger` is idle"),
    ] {
        let faults = format!("{PAUSE}, {}", fault(kind, target));
        let run = |command| run("idle-node", command, &format!("'{lock}'"), &faults);
        for command in ["suite", "scenario"] {
            let (code, text) = run(command);
            assert!(code == 5 && text.contains("a fault does not apply") && text.contains(reason), "{text}");
        }
        let (_, text) = run("replay");
        let (heading, story) = text.split_once(" Setup ").expect(&text);
        assert!(heading.matches("fault: ").count() == 1 && heading.contains(reason), "{text}");
        assert!(story.contains("IS PAUSED") && !story.contains(" 2.000 s "), "{text}");
    }
}

#[test]
fn the_data_of_every_lock_must_face_a_fault_of_the_ledger() {
    let faults = format!("{PAUSE}, {}", fault("'pause'", "ledger"));
    assert_eq!(run("idle-mixed", "suite", "'redis'", &faults).0, 0);
    let (code, text) = run("idle-mixed", "suite", "'redis', 'postgres-for-update'", &faults);
    assert!(code == 5 && text.contains("postgres-for-update, fence off, ledger: inconclusive"), "{text}");
    assert!(!text.contains("redis, fence off"), "{text}");
}

#[test]
fn a_fault_that_is_meant_for_another_lock_is_named() {
    let faults = format!("{PAUSE}, {}", fault("'pause'", "redis"));
    for command in ["suite", "scenario", "scenario --quiet"] {
        let (code, text) = run("idle-other", command, "'redis', 'postgres-for-update'", &faults);
        assert!(
            code == 0 && text.contains("Not injected into postgres-for-update: pause of redis"),
            "{text}"
        );
    }
}

#[test]
fn a_disk_fault_is_narrated_only_for_a_server_with_a_disk() {
    let faults = format!("{PAUSE}, {}", fault("'lying-fsync'", "server"));
    for (lock, has_disk) in [("postgres-lease", true), ("dynamodb", false)] {
        let (_, text) = run("idle-disk", &format!("replay --lock {lock}"), "'postgres-lease'", &faults);
        assert_eq!(
            [text.contains(" 2.000 s "), !text.contains("stores nothing on disk")],
            [has_disk; 2],
            "{text}"
        );
    }
}

#[test]
fn a_random_target_counts_as_hit_only_if_it_is_not_idle() {
    let (_, text) = run(
        "idle-random",
        "scenario --seeds 40 --verbose",
        "'postgres-for-update'",
        &fault("'pause'", "one node"),
    );
    assert!(
        text.contains(" of 40 runs") && !text.contains("each of 40") && !text.contains("none of 40"),
        "{text}"
    );
}

#[test]
fn a_fault_of_something_that_its_node_never_uses_is_inconclusive_and_not_narrated() {
    for (lock, kind, target, reason) in [
        ("redis", "'duplicate-packets', percent = 50", "server", "a node that uses datagrams"),
        ("etcd", "'reorder-packets', percent = 50", "client-1", "a node that uses datagrams"),
        ("redis", "'lying-fsync'", "server", "a node that writes to its disk"),
        ("redlock", "'full-disk'", "all servers", "a node that writes to its disk"),
        ("redis", "'clock-step', by = '1min'", "ledger", "never reads its clock"),
    ] {
        let faults = format!("{PAUSE}, {}", fault(kind, target));
        let run = |command| run("idle-medium", command, &format!("'{lock}'"), &faults);
        let (code, text) = run("suite");
        assert!(code == 5 && text.contains(reason), "{text}");
        let (_, text) = run("replay");
        assert!(text.contains("IS PAUSED") && !text.contains(" 2.000 s "), "{text}");
    }
}

#[test]
fn the_same_faults_count_where_they_have_an_effect() {
    for (lock, kind, command) in [
        ("'etcd'", "'duplicate-packets', percent = 50", "suite"),
        ("'etcd'", "'clock-step', by = '1min'", "suite"),
        ("'redis'", "'lying-fsync'", "scenario --set redis_persistence=always"),
    ] {
        // Redis writes nothing during a job, so the fault must last until the next handover.
        let fault = fault(kind, "server").replace("duration = '1s'", "duration = '10s'");
        let (code, text) = run("idle-used", command, lock, &format!("{PAUSE}, {fault}"));
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn a_fault_of_no_length_or_size_is_inconclusive() {
    for command in ["suite", "scenario", "scenario --vary lease=5s,10s"] {
        let code = |fault: &str| run("idle-empty", command, "'redis'", fault).0;
        assert_eq!([code(&PAUSE.replace("'1s'", "'0s'")), code(PAUSE)], [5, 0], "{command}");
        assert_eq!(code(&fault("'clock-step', by = '0s'", "server")), 5, "{command}");
        assert_eq!(code(&fault("'clock-step', by = '-1s..0s'", "server")), 0, "{command}");
    }
}

#[test]
fn a_fault_of_no_length_or_size_is_named() {
    for (command, words) in [
        ("suite", "so it tests nothing"),
        ("scenario", "so it tests nothing"),
        ("scenario --vary lease=5s,10s", "the fault tested nothing"),
    ] {
        let is_named = |fault: &str| run("idle-named", command, "'redis'", fault).1.contains(words);
        assert!(is_named(&PAUSE.replace("'1s'", "'0s'")) && !is_named(PAUSE), "{command}");
        assert!(is_named(&fault("'clock-step', by = '0s'", "server")), "{command}");
        assert!(!is_named(&fault("'clock-step', by = '-1s..0s'", "server")), "{command}");
    }
}

#[test]
fn every_kind_of_empty_fault_is_inconclusive() {
    let mostly_zero = format!("[{}'1s']", "'0s', ".repeat(99));
    for faults in [
        fault("'clock-ramp', to_ppm = 0, over = '1s'", "server"),
        fault("'reorder-packets', percent = 50, by = '0s'", "server"),
        fault("'clock-step', by = '1s'", "server").replace("duration = '1s'", "duration = '0s'"),
        PAUSE.replace("'1s'", &mostly_zero),
    ] {
        let (code, text) = run("idle-kinds", "suite", "'etcd'", &faults);
        assert_eq!(code, 5, "{text}");
    }
}

#[test]
fn a_sweep_may_start_from_a_fault_of_no_length() {
    let faults = PAUSE.replace("'1s'", "'$pause'");
    for (flags, expected) in [("--vary pause=0s,1s", 0), ("--set pause=0s", 5)] {
        let (code, text) =
            run_with("idle-sweep", &format!("scenario {flags}"), "'redis'", &faults, "pause = '1s'");
        assert!(code == expected && text.contains("so it tests nothing"), "{text}");
    }
}

#[test]
fn a_backup_that_is_restored_after_the_last_job_is_inconclusive() {
    let restore = fault("'restore-backup'", "ledger");
    let (code, text) = run("idle-backup", "suite", "'redis'", &restore.replace("'1s'", "'1h'"));
    assert!(code == 5 && text.contains("The backup is restored when the fault ends"), "{text}");
    assert_eq!(run("idle-backup", "suite", "'redis'", &restore.replace("'1s'", "'8s'")).0, 1);
}

#[test]
fn a_migration_that_moves_nothing_during_the_work_is_inconclusive() {
    let run = |ending, at| {
        let command = format!("scenario --set cluster_migration={ending} --set cluster_migration_at={at}");
        run_with("idle-migration", &command, "'redis-cluster'", PAUSE, "jobs = 1, work = '2s'")
    };
    // The servers of a run outlast its work by some seconds, and have no key at its start.
    for (ending, at) in [("completed", "10s"), ("completed", "1h"), ("abandoned", "0s")] {
        let (code, text) = run(ending, at);
        assert!(code == 5 && text.contains("the slot's migration had nothing to act on"), "{text}");
    }
    assert_eq!(run("completed", "1s").0, 0);
    assert!(!run("abandoned", "1s").1.contains("nothing to act on"));

    let fault = "{ kind = 'slot-migration', target = 'primary', at = '1s' }";
    let late = "cluster_migration = 'abandoned', cluster_migration_at = '1h'";
    assert_eq!(run_with("idle-migration", "suite", "'redis-cluster'", fault, late).0, 5);
}

#[test]
fn a_parameter_that_no_row_uses_is_named() {
    for (lock, flags, is_named) in [
        ("'redis'", "--set lock_at_least=1s", true),
        ("'redis'", "--set lock_at_least=1s --workload tick", false),
        ("'redis'", "--set redis_fsync=1s", true),
        ("'redis-sentinel'", "--set redis_fsync=10ms", false),
        ("'postgres-for-update'", "--set fsync=1s", true),
        ("'redis'", "--set fsync=10ms", false),
    ] {
        let (_, text) = run("idle-parameter", &format!("scenario {flags}"), lock, PAUSE);
        assert_eq!(text.contains("has no effect here"), is_named, "{text}");
    }
}

#[test]
fn a_file_is_warned_of_a_setting_that_none_of_its_locks_has() {
    for (locks, is_named) in [("'redis'", true), ("'redis', 'redis-sentinel'", false)] {
        let (_, text) =
            run_with("idle-file", "scenario --lock redis", locks, PAUSE, "sentinel_down_after = '1s'");
        assert_eq!(text.contains("sentinel_down_after has no effect here"), is_named, "{text}");
    }
}

#[test]
fn an_added_lock_must_face_the_faults_of_a_listed_one() {
    let faults = format!("{PAUSE}, {}", fault("'pause'", "redis"));
    for (listed, added, code) in [
        ("'redis'", "etcd", 2),
        ("'redis'", "redis-naive", 0),
        ("'redis', 'postgres-for-update'", "postgres-advisory", 0),
    ] {
        let (found, text) = run("idle-added", &format!("scenario --lock {added}"), listed, &faults);
        assert!(found == code && text.contains("a fault cannot fire") == (code == 2), "{added}: {text}");
    }
}

#[test]
fn a_scenario_is_refused_for_a_lock_to_which_its_fault_cannot_apply() {
    for (scenario, lock, reason) in [
        ("lock-in-a-cache", "etcd", "only sets redis_maxmemory"),
        ("lock-in-a-cache", "none", "only sets redis_maxmemory"),
        ("etcd-jepsen-healthy", "redis", "only sets etcd_without_keepalive"),
        ("etcd-jepsen-healthy", "etcd", "only sets etcd_without_keepalive"),
        ("cluster-migration", "redis", "only sets cluster_migration"),
        ("mysql-early-snapshot", "postgres-for-update", "only sets mysql_isolation"),
        ("redlock-restart", "etcd", "there is no `redis-4`"),
    ] {
        refused(&["scenario", scenario, "--lock", lock], &[reason]);
    }
    assert_eq!(fencepost(&["scenario", "lock-in-a-cache", "--lock", "redlock", "--seeds", "1"]).code, 0);
}

#[test]
fn a_setting_that_injects_a_fault_must_apply_to_each_lock_of_a_file() {
    for (command, locks, setting, code) in [
        ("scenario --lock etcd", "'redis'", "redis_maxmemory = 'allkeys-lru'", 2),
        ("scenario", "'etcd'", "redis_maxmemory = 'allkeys-lru'", 5),
        ("suite", "'redis', 'etcd'", "redis_maxmemory = 'allkeys-lru'", 5),
        ("scenario --lock etcd", "'redis'", "redis_maxmemory = 'enough'", 0),
        ("scenario --lock etcd", "'redis'", "redis_persistence = 'always'", 0),
    ] {
        let (found, text) = run_with("idle-premise", command, locks, "", setting);
        assert!(found == code && text.contains("only sets") == (code != 0), "{command}, {setting}: {text}");
    }
}
