//! Every command has the same idea of a liveness failure, and an outage gets a cause and a tested fix.

use std::fs;

use serde_json::{Value, json};

use crate::support::{fencepost, scratch};

/// Returns the exit code and the output in one line. `@name` is a file in `tests/outages`.
fn run(command: &str) -> (i32, String) {
    let word = |it: &str| it.strip_prefix('@').map_or(it.to_owned(), |it| format!("tests/outages/{it}.toml"));
    let words = Vec::from_iter(command.split_whitespace().map(word));
    let ran = fencepost(&Vec::from_iter(words.iter().map(String::as_str)));
    (ran.code, Vec::from_iter(ran.stdout.split_whitespace()).join(" "))
}

fn document(command: &str) -> (i32, Value) {
    let (code, text) = run(&format!("{command} --json -"));
    (code, serde_json::from_str(&text).unwrap_or_else(|_| panic!("{command}: {text}")))
}

#[track_caller]
fn assert_says(command: &str, wanted: &[&str], unwanted: &[&str]) {
    let (_, text) = run(command);
    wanted.iter().for_each(|it| assert!(text.contains(it), "{command} lacks {it:?}:\n{text}"));
    unwanted.iter().for_each(|it| assert!(!text.contains(it), "{command} has {it:?}:\n{text}"));
}

/// Writes a scenario with one row and one fault, and returns its path.
fn file(name: &str, lock: &str, parameters: &str, fault: &str) -> String {
    let path = scratch(&format!("outage-{name}")).join("outage.toml");
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['cas']\n\
         seeds = 2\nparameters = {{ {parameters} }}\nfaults = [{{ {fault} }}]\nexpect = [{{ lost_debits = 0 }}]\n"
    );
    fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

fn on_holder(kind: &str) -> String {
    format!("kind = '{kind}', target = 'holder', at = 'first-grant + 100ms'")
}

#[test]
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
        let hunt = format!("hunt --lock {lock} --fence cas --property liveness --faults kill --seeds 32");
        // A hunt exits with 1 for a violation of whichever property it was given.
        assert_eq!(run(&hunt).0, i32::from(fails), "{lock}");
        assert_eq!(run(&format!("review --lock {lock} --fence cas")).0, exit, "{lock}");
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
fn a_review_fixes_a_lock_that_can_stay_stuck() {
    let (code, review) = document("review --lock redis-reentrant --fence cas --set work=100ms..1s");
    let review = &review["reviews"][0];
    assert_eq!((code, &review["original"]["defects"]), (3, &json!(["stalls"])));
    assert_eq!(review["original"]["outage_cause"], "unused-renewal");
    assert_eq!(
        (&review["fix"]["changes"], &review["fix"]["passed"]),
        (&json!(["--lock redis"]), &json!(true))
    );
}

#[test]
fn a_review_advises_a_short_lease_with_renewal() {
    let design = "review --library redis-py --fence cas --set lease=2h --set work=1min..10min --set retry=5s";
    assert_says(design, &["PASSES", "--set lease=30s --set renew=on"], &[]);
    assert_says(&format!("{design} --max-outage 5min"), &["FAILS", "lease of 2 h", "Renew the lease"], &[]);
}

#[test]
fn tokens_that_go_back_are_the_cause_of_the_rejections_that_follow() {
    assert_says(
        "replay gc-pause --seed 11 --lock consul-lock-index --fence read-write --workload ledger",
        &["LIVENESS FAILURE", "the storage rejects valid holders", "--fence cas"],
        &["had to wait for its lease"],
    );
}

#[test]
fn a_client_whose_clock_is_behind_is_told_to_use_that_of_the_server() {
    assert_says(
        "replay clock-step --seed 1 --library shedlock-jdbc --fence cas --workload ledger --set lease=10s",
        &["A client whose clock was set back", "on the server's clock"],
        &["once the service has recovered"],
    );
    let (code, json) = document("review --library shedlock-jdbc --fence cas");
    assert_eq!(
        (code, &json["reviews"][0]["fix"]["flags"]),
        (3, &json!("--library shedlock-jdbc-db-time --fence cas"))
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
    assert_says(
        &format!("replay {path} --seed 0"),
        &["because redis stopped responding"],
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
fn a_shorter_lease_is_shorter_than_the_one_that_was_granted() {
    let path = file("capped", "curator", "lease = '2min', jobs = 1", &on_holder("kill"));
    assert_says(&format!("replay {path} --seed 0"), &["--set lease=13s"], &["No tested fix"]);
}

#[test]
fn the_outage_after_a_restart_counts_against_the_limit() {
    let flags = "--lock postgres-advisory-pool --fence cas --set postgres_idle_timeout=10s --max-outage 45s";
    let (code, json) = document(&format!("review {flags}"));
    assert_eq!((code, &json["reviews"][0]["original"]["defects"]), (3, &json!(["long-outage"])));
}

#[test]
fn a_mistake_that_a_fence_hides_is_still_the_first_thing_to_fix() {
    let flags = "--lock redis --fence cas --set mistake=release-before-commit";
    let (code, json) = document(&format!("review {flags}"));
    assert_eq!((code, &json["reviews"][0]["fix"]["changes"]), (1, &json!(["--set mistake=none"])));
}

#[test]
fn a_new_idle_timeout_can_make_a_built_in_pause_too_small() {
    let row = "--lock postgres-advisory-elsewhere --fence off --workload ledger --seeds 10";
    let (code, text) =
        run(&format!("scenario gc-pause {row} --set postgres_idle_timeout=1min --require lost_debits=0"));
    assert!(code == 5 && text.contains("--set pause="), "{text}");
}
