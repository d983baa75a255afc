//! A replay names the cause that the models noted, and a setting that a lock ignores is not shown as if it applied.

use std::fs;

use crate::support::{Ran, program, scratch};

/// Runs a command in a directory that has `own.toml`. Returns the exit code and the unwrapped output.
fn run(test: &str, file: &str, command: &str) -> (i32, String) {
    let dir = scratch(test);
    fs::write(dir.join("own.toml"), file).unwrap();
    let ran = Ran::of(program(&Vec::from_iter(command.split(' '))).current_dir(dir).output().unwrap());
    (ran.code, Vec::from_iter((ran.stdout + &ran.stderr).split_whitespace()).join(" "))
}

/// Returns the built-in scenario of an abandoned migration with one more fault, and without its expectations.
fn migration_with(fault: &str) -> String {
    let file = include_str!("../../../scenarios/files/cluster-migration.toml");
    format!("{}\n[[faults]]\n{}", file.split_once("[[expect]]").unwrap().0, fault.replace("; ", "\n"))
}

#[test]
fn a_harmless_fault_does_not_turn_a_migration_into_a_failover() {
    for fault in [
        "kind = 'slow-link'; target = 'ledger'; by = '1us'; at = '0s'; duration = '1ms'",
        "kind = 'pause'; target = 'replica'; at = '100ms'; duration = '1ms'",
    ] {
        let (_, text) = run("cause-migration", &migration_with(fault), "replay own.toml --fence off");
        assert!(
            text.contains("the migration is abandoned") && text.contains("cluster_migration=completed"),
            "{text}"
        );
        assert!(!text.contains("failover"), "{text}");
    }
}

#[test]
fn a_migration_does_not_take_the_blame_for_a_restart() {
    let restart = "kind = 'kill'; target = 'primary'; at = 'first-grant + 100ms'; duration = '100ms'";
    let command = "replay own.toml --fence off --set cluster_migration_at=1min --set work=8s";
    let (_, text) = run("cause-restart", &migration_with(restart), command);
    assert!(text.contains("Sync each grant to disk") && !text.contains("migration is abandoned"), "{text}");
}

#[test]
fn an_earlier_failover_does_not_take_the_blame_for_a_restart() {
    let file = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'redis-sentinel'\n\
        parameters = { clients = 2, jobs = 1, lease = '30s', work = '20s', sentinel_down_after = '2s' }\n\
        faults = [{ kind = 'power-off', target = 'primary', at = '1s' }, \
        { kind = 'kill', target = 'primary', at = '8s', duration = '200ms' }]";
    let (_, text) = run("cause-promoted-restart", file, "replay own.toml --fence off --workload ledger");
    assert!(text.contains("it was not on disk") && text.contains("Sync each grant to disk"), "{text}");
    assert!(!text.contains("The failover promoted"), "{text}");
}

/// Returns a scenario with two clients, whose faults are given as inline tables.
fn with_faults(lock: &str, parameters: &str, faults: &str) -> String {
    format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'\nseeds = 3\n\
         parameters = {{ clients = 2, jobs = 2, lease = '30s', work = '2s..4s', {parameters} }}\nfaults = [{faults}]"
    )
}

#[test]
fn a_failover_during_a_migration_is_told_as_that_only_if_the_migration_was_unfinished() {
    let faults = "{ kind = 'slot-migration', target = 'primary', at = 'first-grant + 500ms' }, \
        { kind = 'power-off', target = 'primary', at = 'first-grant + 1s' }";
    let replay = |flags: &str| {
        let file = with_faults("redis-cluster", "cluster_node_timeout = '2s'", faults);
        let command = format!("replay own.toml --seed 0 --set lease=60s --set work=25s {flags}");
        run("cause-interrupted", &file, &command).1
    };
    let text = replay("--set cluster_migration_pause=10s");
    assert!(text.contains("The primary failed while the slot was migrating"), "{text}");
    assert!(text.contains("knows nothing of the migration") && !text.contains("is replaced by"), "{text}");

    // Here the holder renews its grant on the other shard, so it did know of it.
    let text = replay("--set cluster_migration_pause=10s --set redis_min_replicas=1");
    assert!(text.contains("lease expires") && !text.contains("never learnt"), "{text}");

    let text = replay("--set cluster_migration_pause=10ms");
    assert!(text.contains("LOSES POWER") && !text.contains("of the migration"), "{text}");
}

#[test]
fn a_fault_with_nothing_to_act_on_is_inconclusive() {
    let no_target_shard = "{ kind = 'kill', target = 'shard-1', at = '0s' }, { kind = 'kill', target = 'shard-replica-1', at = '0s' }, \
        { kind = 'slot-migration', target = 'primary', at = '1s' }";
    for (lock, parameters, faults) in [
        ("redis-cluster", "cluster_require_full_coverage = 'no'", no_target_shard),
        (
            "redis-cluster",
            "latency = '1ms'",
            "{ kind = 'abandoned-migration', target = 'primary', at = '0s' }",
        ),
        (
            "redis",
            "redis_persistence = 'no'",
            "{ kind = 'slow-disk', by = '2s', target = 'redis', at = '1s', duration = '9s' }",
        ),
        (
            "redis",
            "redis_persistence = 'always'",
            "{ kind = 'full-disk', target = 'redis', at = '1s', duration = '1ms' }",
        ),
    ] {
        let (code, text) =
            run("nothing-to-act-on", &with_faults(lock, parameters, faults), "scenario own.toml");
        assert!(code == 5 && text.contains("never fired"), "{faults}: {text}");
    }
}

#[test]
fn a_shard_that_has_imported_nothing_does_not_replace_a_dead_primary() {
    let faults = "{ kind = 'slot-migration', target = 'primary', at = '1s' }, { kind = 'power-off', target = 'primary', at = '1000500us' }";
    let (_, text) =
        run("idle-import", &with_faults("redis-cluster", "amount = 7", faults), "replay own.toml --seed 0");
    assert!(text.contains("IS PROMOTED") && !text.contains("replaced by shard-1"), "{text}");
}

#[test]
fn a_hunt_schedules_a_migration_and_its_counterexample_replays() {
    let hunt = |faults: &str| {
        let dir = scratch(&format!("hunt-{faults}"));
        let command = format!("hunt --lock redis-cluster --faults {faults} --seeds 64 --save found --json -");
        let ran = Ran::of(program(&Vec::from_iter(command.split(' '))).current_dir(dir).output().unwrap());
        serde_json::from_str::<serde_json::Value>(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr))
    };
    let completed = hunt("slot-migration");
    assert!(completed["coverage"]["faults_fired"]["slot-migration"].as_u64().unwrap() > 20, "{completed}");
    let blames_service =
        |finding: &&serde_json::Value| finding["cause"].as_str().unwrap().starts_with("service");
    assert_eq!(completed["findings"].as_array().unwrap().iter().find(blames_service), None);

    let abandoned = hunt("abandoned-migration");
    let found =
        &abandoned["findings"].as_array().unwrap().iter().find(blames_service).unwrap()["counterexample"];
    let command = format!("replay own.toml --seed {}", found["seed"]);
    let (_, text) = run("hunted-migration", found["scenario"].as_str().unwrap(), &command);
    assert!(
        text.contains("the migration is abandoned") && text.contains("Finish an interrupted migration"),
        "{text}"
    );
}

#[test]
fn a_setting_that_the_lock_ignores_gets_a_warning() {
    for (lock, setting, reason) in [
        ("postgres-for-update", "owner_scope=shared", "it does not apply to locks without an owner value"),
        ("redis-getset", "owner_scope=shared", "it does not apply to locks without an owner value"),
        ("postgres-lease", "pgbouncer_pool_mode=session", "locks that connect without PgBouncer"),
        ("redis", "redis_loading=40s", "it needs redis_persistence=rdb, no, everysec or always"),
    ] {
        let (name, value) = setting.split_once('=').unwrap();
        let file = |parameter: &str| {
            format!(
                "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nseeds = 1\n[parameters]\n{parameter}"
            )
        };
        let as_flag = run("setting-ignored", &file(""), &format!("scenario own.toml --set {setting}"));
        let in_file = run("setting-ignored", &file(&format!("{name} = '{value}'")), "scenario own.toml");
        for (code, text) in [as_flag, in_file] {
            assert!(code == 0 && text.contains(&format!("{name} has no effect here")), "{text}");
            assert!(text.contains(reason), "{text}");
        }
    }
    let command =
        "scenario calm --lock redis --seeds 1 --set redis_loading=40s --set redis_persistence=always";
    let (code, text) = run("setting-used", "", command);
    assert!(code == 0 && !text.contains("has no effect"), "{text}");
}
