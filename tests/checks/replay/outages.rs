//! Every command has the same idea of a liveness failure, and an outage gets a cause and a tested fix.

use std::fs;

use serde_json::{Value, json};

use crate::support::review::{Stage, shared_review};
use crate::support::{fencepost, scratch};

/// Returns the exit code and the output in one line. `@name` is a file in `tests/outages`.
fn run(command: &str) -> (i32, String) {
    let word = |argument: &str| {
        argument.strip_prefix('@').map_or(argument.to_owned(), |name| format!("tests/outages/{name}.toml"))
    };
    let words = Vec::from_iter(command.split_whitespace().map(word));
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let ran = fencepost(&words);
    (ran.code, Vec::from_iter(ran.stdout.split_whitespace()).join(" "))
}

fn reviewed(stage: Stage, flags: &str) -> (i32, Value) {
    let (ran, json) = shared_review(stage, &Vec::from_iter(flags.split_whitespace()));
    (ran.code, json)
}

fn document(command: &str) -> (i32, Value) {
    let (code, text) = run(&format!("{command} --json -"));
    (code, serde_json::from_str(&text).unwrap_or_else(|_| panic!("{command}: {text}")))
}

#[track_caller]
fn assert_says(command: &str, wanted: &[&str], unwanted: &[&str]) {
    let (_, text) = run(command);
    wanted.iter().for_each(|phrase| assert!(text.contains(phrase), "{command} lacks {phrase:?}:\n{text}"));
    unwanted.iter().for_each(|phrase| assert!(!text.contains(phrase), "{command} has {phrase:?}:\n{text}"));
}

/// Writes a scenario with one row and one fault, and returns its path.
fn file(name: &str, lock: &str, parameters: &str, fault: &str) -> String {
    let path = scratch(&format!("outage-{name}")).join("outage.toml");
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['version']\n\
         seeds = 2\nparameters = {{ {parameters} }}\nfaults = [{{ {fault} }}]\nexpect = [{{ lost_debits = 0 }}]\n"
    );
    fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

fn on_holder(kind: &str) -> String {
    format!("kind = '{kind}', target = 'holder', at = 'first-grant + 100ms'")
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_commands_agree_on_a_killed_holder() {
    for (lock, fails) in [("redis-no-ttl", true), ("redis", false)] {
        let path = file(lock, lock, "retry = '1s'", &on_holder("kill"));
        let exit = if fails { 3 } else { 0 };
        let (code, scenario) = document(&format!("scenario {path}"));
        let verdict = json!(if fails { "fail" } else { "pass" });
        assert_eq!((code, &scenario["rows"][0]["verdicts"]["liveness"]), (exit, &verdict), "{lock}");
        let (code, junit) = run(&format!("suite {path} --junit -"));
        assert_eq!((code, junit.contains("type=\"liveness\"")), (exit, fails), "{junit}");
        assert_eq!(run(&format!("replay {path}")).1.contains("LIVENESS FAILURE"), fails, "{lock}");
        let hunt = format!("hunt --lock {lock} --fence version --property liveness --faults kill --seeds 32");
        // A hunt exits with 1 for a violation of whichever property it was given.
        assert_eq!(run(&hunt).0, i32::from(fails), "{lock}");
        assert_eq!(reviewed(Stage::Original, &format!("--lock {lock} --fence version")).0, exit, "{lock}");
    }
}

#[test]
fn a_lock_that_stays_stuck_in_some_runs_fails() {
    let (code, scenario) = document("scenario @stuck-exits-0");
    let stuck = scenario["rows"][0]["stuck_runs"].as_u64().unwrap();
    assert!(code == 3 && (1..10).contains(&stuck), "exit {code}, {stuck} stuck runs");
    assert_eq!(run("scenario @stuck-exits-0 --require stuck_runs<=10").0, 0);
    assert_says(
        "replay @stuck-exits-0",
        &["kept renewing the unused grant", "Nothing ended the wait", "--lock redis"],
        &[],
    );
}

#[test]
fn a_takeover_and_a_skipped_tick_are_healthy() {
    for name in ["ordinary-takeover", "skipped-ticks", "outage-not-narrated", "long-lease"] {
        let (code, scenario) = document(&format!("scenario @{name} --seeds 2"));
        assert_eq!((code, &scenario["rows"][0]["verdicts"]["liveness"]), (0, &json!("pass")), "{name}");
        assert_says(&format!("replay @{name} --seed 0"), &[], &["LIVENESS", "UNFINISHED"]);
    }
}

#[test]
fn a_release_that_does_not_work_fails_although_every_job_finishes() {
    let restart = "kind = 'kill', target = 'redis', at = '1s', duration = '100ms'";
    let path = file("release", "redis-evalsha", "jobs = 6, redis_persistence = 'always'", restart);
    assert_eq!(run(&format!("scenario {path}")).0, 3);
    assert_says(&format!("replay {path}"), &["LIVENESS FAILURE", "--lock redis"], &[]);
}

#[test]
fn a_replay_explains_an_outage_and_tests_its_advice() {
    let unused = ["never learnt that its request had succeeded", "the lease expired", "--set lease=10s"];
    assert_says("replay @outage-not-narrated", &unused, &["no anomaly occurred"]);
    let killed = ["was killed", "lease of 2 h", "--set lease=30s --set renew=on"];
    assert_says("replay @long-lease", &killed, &["no anomaly occurred"]);
    let pooled =
        ["connection pooler", "--set pgbouncer_pool_mode=session", "postgres-advisory-xact-pgbouncer"];
    assert_says("replay @pooled-unlock", &pooled, &["wrongly concluded"]);
    assert_says("replay @task-outlasts-lease", &["--set renew=on"], &["No tested fix", "UNFINISHED"]);
}

#[test]
fn a_schedule_that_is_over_is_no_livelock() {
    for fault in [
        "kind = 'power-off', target = 'waiter', at = 'first-grant'",
        "kind = 'isolate', target = 'holder', at = { point = 'before-check', occurrence = 1 }",
    ] {
        let text = format!(
            "format = 1\ntitle = 'Ticks'\ndescription = 'Ticks'\nlocks = ['shedlock-jdbc']\nworkloads = ['tick']\n\
             fences = ['off']\nseeds = 1\nfaults = [{{ {fault}, duration = '100ms' }}]\n[parameters]\nclients = 2\n\
             jobs = 2\nlease = '1min'\nrenew = 'on'\ntick_every = '1min'\nwork = '5min'\nlimit = '72min'\n"
        );
        let path = scratch("schedule-over").join("ticks.toml");
        fs::write(&path, text).unwrap();
        assert_says(
            &format!("replay {} --seed 0", path.display()),
            &["starts tick 1"],
            &["LIVENESS FAILURE"],
        );
    }
}

#[test]
fn one_late_grant_after_the_last_tick_is_no_livelock() {
    let at = "at = { event = 'grant', occurrence = 1, after = '0s' }";
    let faults = format!(
        "kind = 'kill', target = 'client-2', {at}, duration = '10s' }}, {{ kind = 'isolate', target = 'holder', {at}, \
         duration = '20s'"
    );
    let path =
        file("late-grant", "spring-jdbc", "clients = 2, jobs = 3, lease = '10s', limit = '6min'", &faults);
    let replay = format!("replay {path} --seed 10 --workload tick --fence idempotency");
    assert_says(&replay, &["Tick 1 was started but never run"], &["LIVENESS FAILURE"]);
}

#[test]
fn a_takeover_at_the_end_of_a_long_job_is_no_stall() {
    let fault = "kind = 'full-disk', target = 'one server', at = 'first-grant', duration = '100ms'";
    let path = file("late-notice", "consul-api", "clients = 2, jobs = 1, work = '90s'", fault);
    assert_says(&format!("replay {path} --seed 0"), &["stopped without releasing"], &["LIVENESS FAILURE"]);
}

#[test]
fn each_way_to_keep_a_lock_has_its_own_advice() {
    let patient = "give_up_after = '3h', limit = '4h'";
    for (lock, parameters, kind, wanted, unwanted) in [
        ("postgres-advisory", patient, "power-off", ["lost power", "postgres_keepalives_idle"], "lease="),
        ("postgres-for-update", patient, "pause", ["was paused", "postgres_idle_timeout"], "keepalive"),
        (
            "redis",
            "lease = '15s'",
            "terminate",
            ["shut down without releasing", "on_sigterm=release"],
            "lease=",
        ),
        ("redis", "lease = '1min'", "isolate", ["was cut off", "--set lease=20s"], "on_sigterm"),
    ] {
        let duration = if kind == "isolate" { ", duration = '30s'" } else { "" };
        let path = file(kind, lock, parameters, &(on_holder(kind) + duration));
        assert_says(&format!("replay {path} --seed 0"), &wanted, &[&format!("--set {unwanted}")]);
    }
}

#[test]
fn tokens_that_go_back_are_the_cause_of_the_rejections_that_follow() {
    assert_says(
        "replay gc-pause --seed 11 --lock consul-lock-index --fence token --workload ledger",
        &["LIVENESS FAILURE", "the storage rejects valid holders", "--fence version"],
        &["had to wait for its lease"],
    );
}

#[test]
fn a_client_whose_clock_is_behind_is_told_to_use_that_of_the_server() {
    assert_says(
        "replay clock-step --seed 1 --library shedlock-jdbc --fence version --workload ledger --set lease=10s",
        &["A client whose clock was set back", "on the server's clock"],
        &["once the service has recovered"],
    );
}

#[test]
fn a_slow_poller_finds_the_master_of_a_restarted_cluster() {
    let fault = "kind = 'kill', target = 'all servers', at = 'first-grant', duration = '3min'";
    let parameters =
        "clients = 2, jobs = 1, lease = '1min', retry = '100ms..8s', give_up_after = '24h', limit = '27min'";
    let path = file("poller", "chubby", parameters, fault);
    let (code, text) = run(&format!("scenario {path} --seeds 8"));
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_release_that_a_stalled_server_delays_is_no_wait_for_the_lease() {
    let fault = "kind = 'pause', target = 'redis', at = 'first-grant + 100ms', duration = '4s'";
    let path =
        file("delayed-release", "redis", "lease = '30s', work = '1s', retry = '5s', clients = 2", fault);
    // The waiter's next poll comes after the pause, so the outage is as long without it.
    assert_says(
        &format!("replay {path} --seed 0"),
        &["No fault is needed", "It depends on retry=5s"],
        &["had to wait for its lease"],
    );
}

#[test]
fn a_server_that_probes_a_dead_holder_does_not_make_its_takeover_a_failure() {
    for lock in ["shedlock-jdbc", "postgres-lease"] {
        let path = file(&format!("dead-{lock}"), lock, "jobs = 2", &on_holder("power-off"));
        let (code, text) = run(&format!("scenario {path}"));
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn a_failover_is_not_mistaken_for_a_wait_for_the_lease() {
    let fault = "kind = 'power-off', target = 'primary', at = 'first-grant + 200ms'";
    let path = file("patroni", "postgres-patroni-lease", "jobs = 2", fault);
    assert_says(&format!("replay {path} --seed 0"), &["patroni_ttl=20s"], &["had to wait for its lease"]);
    // Here both take 30 s, so both must become shorter.
    let path = file("sentinel", "redisson-sentinel", "jobs = 2", fault);
    assert_says(
        &format!("replay {path} --seed 0"),
        &["--set lease=10s --set sentinel_down_after=5s"],
        &["No tested fix"],
    );
}

#[test]
fn an_outage_is_told_as_it_happened() {
    let primary = "kind = 'power-off', target = 'primary', at = 'first-grant + 200ms'".to_owned();
    for (lock, fault, wanted, unwanted) in [
        (
            "postgres-patroni-lease",
            &primary,
            "because postgres-1 lost power",
            "lease expires: the lock is free",
        ),
        ("consul-api", &on_holder("kill"), "its health check has failed", "early"),
        ("redis-py-no-timeout", &on_holder("kill"), "sets no expiry", "lease until"),
        ("redis-sentinel-stale", &primary, "hard-codes the initial primary's address", "No tested fix"),
    ] {
        let path = file(&format!("told-{lock}"), lock, "jobs = 4", fault);
        assert_says(&format!("replay {path} --seed 0"), &[wanted], &[unwanted]);
    }
}

#[test]
fn a_client_that_ignored_a_refusal_is_never_called_the_holder() {
    let row = "--lock redis --fence off --workload ledger --set mistake=ignore-failed-try";
    assert_says(&format!("replay calm --seed 0 {row}"), &["client-3 now holds"], &["client-2 now holds"]);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_lock_that_is_never_released_fails_although_its_holder_runs_every_tick() {
    for (lock, mistake) in
        [("redisson", "unbalanced-reentry"), ("postgres-advisory", "release-on-other-connection")]
    {
        let row = format!("--lock {lock} --workload tick --fence idempotency");
        let leaking = format!("{row} --set mistake={mistake}");
        assert_eq!(run(&format!("scenario calm {row} --seeds 2 --require double_debits=0")).0, 0, "{lock}");
        assert_eq!(
            run(&format!("scenario calm {leaking} --seeds 2 --require double_debits=0")).0,
            3,
            "{lock}"
        );
        assert_eq!(run(&format!("hunt {leaking} --property liveness --seeds 32")).0, 1, "{lock}");
        let wanted = ["the lock was never released", "with --set mistake=none"];
        assert_says(&format!("replay calm --seed 0 {leaking}"), &wanted, &["No blame"]);
        let (code, json) = reviewed(Stage::Fix, &format!("{leaking} --set limit=3h"));
        assert_eq!(
            (code, &json["reviews"][0]["fix"]["changes"]),
            (3, &json!(["--set mistake=none"])),
            "{lock}"
        );
    }
}

#[test]
fn a_server_that_rejects_every_request_is_named_as_the_cause() {
    let restart = "kind = 'power-off', target = 'redis', at = 'first-grant + 100ms', duration = '1s'";
    let path = file("loading", "redisson", "redis_loading = '5min', redis_persistence = 'always'", restart);
    let unwanted = ["LIVENESS FAILURE", "can grant the lock again", "check the result of a release"];
    assert_says(
        &format!("replay {path} --seed 0"),
        &["until it has loaded its data", "redis_loading=0s"],
        &unwanted,
    );
    let full = "redis_maxmemory = 'noeviction', redis_turnover = '5s'";
    let path = file("full", "redis", full, &(on_holder("pause") + ", duration = '1ms'"));
    assert_says(
        &format!("replay {path} --seed 0"),
        &["filled the server's memory", "redis_maxmemory=enough"],
        &[],
    );
}

#[test]
fn a_commit_that_waits_for_its_standby_is_no_idle_session() {
    let replay = "replay failover --seed 0 --lock postgres-patroni-for-update --fence off --set work=500ms..4s \
                  --set jobs=30 --set patroni_synchronous_mode=on --set postgres_idle_timeout=10s --set patroni_ttl=60s";
    assert_says(
        replay,
        &["because the network was partitioned"],
        &["and idle", "ends idle or dead sessions"],
    );
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_limit_covers_a_failover_whatever_the_workload() {
    for workload in ["invoice", "tick", "leader"] {
        let design =
            format!("--library consul-api --storage postgres --fence idempotency --workload {workload}");
        let (code, json) = reviewed(Stage::Original, &format!("{design} --max-outage 35s"));
        let outage_s =
            json["reviews"][0]["original"]["faults"][2]["outage"]["ns"].as_u64().map(|ns| ns / 1_000_000_000);
        assert!(code == 3 && matches!(outage_s, Some(45..60)), "{workload}: exit {code}, {outage_s:?}");
    }
}

#[test]
fn clients_find_out_that_a_restarted_host_has_forgotten_their_connections() {
    let patient = "clients = 3, jobs = 2, give_up_after = '24h', limit = '5h'";
    for (lock, target, at) in [
        // ioredis has no timeout, but writes its next command to the same socket.
        ("node-redlock", "primary", "{ point = 'command', occurrence = 1 }"),
        ("postgres-advisory-xact-pgbouncer", "postgres", "'first-grant + 1s'"),
    ] {
        let fault = format!("kind = 'power-off', target = '{target}', at = {at}, duration = '40ms'");
        let path = file(&format!("forgotten-{lock}"), lock, patient, &fault);
        let (code, text) = run(&format!("scenario {path} --seeds 16"));
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn only_tcp_keepalive_ends_a_wait_for_a_server_that_lost_power_during_the_request() {
    let patient =
        "clients = 2, jobs = 1, lease = '1s', work = '100ms', retry = '500ms..1s', give_up_after = '24h'";
    let fault = "kind = 'power-off', target = 'majority of servers', at = { point = 'command', occurrence = 1 }, \
                 duration = '100ms'";
    let path = file("keepalive", "node-redlock", patient, fault);
    let (code, text) = run(&format!("scenario {path} --seeds 32 --require jobs_unfinished=0"));
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_client_that_gives_up_at_once_can_still_take_a_free_database_lock() {
    let row = "--lock postgres-advisory --fence off --workload leader --seeds 2 --set give_up_after=0s";
    assert_eq!(run(&format!("scenario calm {row} --require jobs_unfinished=0")).0, 0);
}

#[test]
fn a_shorter_lease_is_shorter_than_the_one_that_was_granted() {
    let path = file("capped", "curator", "lease = '2min', jobs = 1", &on_holder("kill"));
    assert_says(&format!("replay {path} --seed 0"), &["--set lease=13s"], &["No tested fix"]);
}

#[test]
fn the_advice_for_blocked_waiters_states_its_cost() {
    let fault = "kind = 'power-off', target = 'postgres', at = 'first-grant + 1s', duration = '100ms'";
    let path = file("blocked", "postgres-advisory", "clients = 2, jobs = 1, work = '2s'", fault);
    assert_says(&format!("replay {path} --seed 0"), &["also abandons a job", "--set give_up_after=15s"], &[]);
}

#[test]
fn a_new_idle_timeout_can_make_a_built_in_pause_too_small() {
    let row = "--lock postgres-advisory-elsewhere --fence off --workload ledger --seeds 10";
    let (code, text) =
        run(&format!("scenario gc-pause {row} --set postgres_idle_timeout=1min --require lost_debits=0"));
    assert!(code == 5 && text.contains("--set pause="), "{text}");
}

#[test]
fn a_release_that_a_crash_undoes_is_no_defect_of_the_client() {
    let parameters = "clients = 2, jobs = 2, work = '3s', lease = '5min', mysql_flush_at_commit = 'off'";
    let crash = "kind = 'kill', target = 'mysql', at = 'first-grant + 3020ms', duration = '1s'";
    assert_says(
        &format!("replay {} --seed 0", file("undone", "mysql-lease", parameters, crash)),
        &["mysql then lost that release", "mysql_flush_at_commit=sync"],
        &["Make sure that each grant is released"],
    );
}

#[test]
fn a_transaction_that_a_dead_host_left_open_is_named() {
    for lock in ["mysql-lease", "postgres-lease"] {
        let crash = "kind = 'power-off', target = 'waiter', at = { point = 'row-locked', occurrence = 1 }";
        let path =
            file(&format!("open-{lock}"), lock, "jobs = 1, give_up_after = '24h', limit = '20min'", crash);
        assert_says(
            &format!("replay {path} --seed 0"),
            &["unfinished transaction keeps the lease's row locked"],
            &[],
        );
    }
}

#[test]
fn the_time_between_ticks_is_no_stall_of_a_waiter_that_times_the_lease() {
    for (lock, code) in [("dynamodb-rvn", 0), ("kubernetes", 0), ("dynamodb-skip-1.2", 3)] {
        let (found, text) = run(&format!(
            "scenario tick-crash --lock {lock} --set lease=20s --set tick_every=5min --fence off --seeds 4"
        ));
        assert_eq!(found, code, "{text}");
    }
}

#[test]
fn a_run_that_ends_before_its_holder_resumes_proves_nothing() {
    let command = "scenario gc-pause --lock redis --workload invoice --fence off --seeds 3 --set pause=1h";
    assert_eq!(run(command).0, 5);
    assert_eq!(run(&format!("{command} --set limit=2h --require double_debits=0")).0, 1);
    for workload in ["invoice", "ledger"] {
        assert_says(
            &format!(
                "replay gc-pause --lock mysql-get-lock-elsewhere --set pause=9h --workload {workload} --fence off --seed 0"
            ),
            &["The run hit its time limit"],
            &["the data stays correct"],
        );
    }
}

#[test]
fn a_slow_connection_does_not_age_the_lease_that_spring_requests() {
    let fault = "kind = 'power-off', target = 'primary', at = '1s..20s'";
    let path = file("spring-connect", "spring-jdbc@mysql-replicated", "jobs = 10, limit = '3h'", fault);
    let (code, text) = run(&format!("scenario {path} --seeds 10 --require double_holders=0"));
    assert_eq!(code, 0, "{text}");
}
