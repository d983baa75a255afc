//! Each library treats timeouts, resends, renewal errors and owner values as its source does.

use std::time::Duration;

use fencepost_checker::analysis::Analysis;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Row, Scenario};

use crate::support::fencepost;

/// The cut spans two scheduled renewals of a 30 s lease, and heals 7 s before the lease ends.
const SHORT_CUT: &str = r#"
parameters = { clients = 2, jobs = 1, work = "45s" }
faults = [{ kind = "cut", target = "holder", to = "redis", at = "first-grant + 9s", duration = "14s" }]
"#;

/// Jobs take 6 s of redsync's 8 s lease, and one of five servers is silent.
const HUNG_SERVER: &str = r#"
locks = ["redlock"]
parameters = { clients = 2, jobs = 2, work = "6s" }
faults = [{ kind = "pause", target = "redis-5", at = "0s", duration = "300s" }]
"#;

/// The server executes an acquire, and its response comes after the client's timeout.
const LATE_RESPONSE: &str = r#"
parameters = { clients = 1, jobs = 1, lease = "30s", work = "1s", timeout = "1s" }
faults = [{ kind = "hold-message", target = "redis", to = "waiter", at = "0s", duration = "10s" }]
"#;

/// The first holder outlasts its lease, and unlocks while its successor works.
const LATE_UNLOCK: &str = r#"
parameters = { clients = 3, jobs = 1, lease = "30s", work = "20s" }
faults = [{ kind = "pause", target = "holder", at = "first-grant + 19s", duration = "16s" }]
"#;

fn runs(body: &str, lock: &str, settings: &str) -> Vec<Analysis> {
    analyses(10, body, lock, settings)
}

/// Returns the analyses of this many runs. `settings` may also name a fence or workload.
fn analyses(seeds: u64, body: &str, lock: &str, settings: &str) -> Vec<Analysis> {
    let locks = if body.contains("locks =") { String::new() } else { format!("locks = [\"{lock}\"]") };
    let text = format!("format = 1\ntitle = \"Test\"\ndescription = \"Test\"\n{locks}\n{body}");
    let mut scenario = Scenario::parse("test", "test", &text).unwrap();
    let mut row = row(lock);
    for setting in settings.split_whitespace() {
        match (catalogue::fence(setting), catalogue::workload(setting)) {
            (Some(fence), _) => row.fence = fence,
            (_, Some(workload)) => row.workload = workload,
            _ => scenario.set(setting).unwrap(),
        }
    }
    (0..seeds).map(|seed| runner::run_seed(&scenario.run_config(row, seed)).unwrap().analysis).collect()
}

fn row(lock: &str) -> Row {
    let workload = catalogue::workload("ledger").unwrap();
    Row { lock: catalogue::lock(lock).unwrap(), fence: FenceMode::Off, workload }
}

fn lost(body: &str, lock: &str, settings: &str) -> u64 {
    runs(body, lock, settings).iter().map(|run| run.counts.lost_debits).sum()
}

fn has_bug(runs: &[Analysis], wanted: ClientBug) -> bool {
    let is_wanted = |blame: Blame| matches!(blame, Blame::ClientBug { bug, .. } if bug == wanted);
    runs.iter().flat_map(|run| &run.findings).any(|finding| is_wanted(finding.blame))
}

#[test]
fn redisson_survives_a_short_cut_by_resending_its_renewal() {
    for run in runs(SHORT_CUT, "redisson", "") {
        assert!(run.findings.is_empty() && run.contract.broken().is_empty(), "{:?}", run.findings);
        assert_eq!(run.counts.jobs_finished, 2);
    }
    assert_eq!(lost(SHORT_CUT, "redisson", "driver_resends=off timeout=1s"), 10);
}

#[test]
fn redsync_waits_for_a_silent_server_unless_its_context_applies() {
    let alone = |lock| runs(HUNG_SERVER, lock, "clients=1 jobs=1")[0].acquire_ns[0] / 10_000_000 * 10;
    assert_eq!((alone("redsync"), alone("redsync-context-timeout"), alone("pottery")), (3_000, 400, 0));

    // A client that is cut off has less than 5 s left for its job, and the other client takes over promptly.
    let cut = HUNG_SERVER.replace(r#""pause", target"#, r#""cut", target = "client-1", to"#);
    assert!(lost(&cut, "redsync", "") > 0);
    assert!(runs(&cut, "redsync", "").iter().all(|run| run.contract.broken().is_empty()));
    assert_eq!(lost(&cut, "redsync-context-timeout", ""), 0);
}

/// Real runs show both outcomes: see `docs/validation.md`.
#[test]
fn holder_and_waiters_of_node_redlock_race_for_servers_that_return() {
    let failover = builtin::load("failover").unwrap();
    let loses_debit = |seed| {
        let run = runner::run_seed(&failover.run_config(row("node-redlock"), seed)).unwrap();
        run.analysis.counts.lost_debits > 0
    };
    let outcomes = Vec::from_iter((0..40).map(loses_debit));
    assert!(outcomes.contains(&true) && outcomes.contains(&false), "{outcomes:?}");
}

#[test]
fn an_unanswered_acquire_is_released_left_or_resumed() {
    let wait_s = |lock, settings| {
        let run = &runs(LATE_RESPONSE, lock, settings)[0];
        assert!(run.findings.is_empty() && run.contract.broken().is_empty(), "{lock}");
        run.acquire_ns.first().map(|ns| ns / 1_000_000_000)
    };
    for lock in ["redis", "redislock"] {
        assert!(matches!(wait_s(lock, ""), Some(1..=3)), "{lock}");
    }
    // Later responses queue behind the late one, until the driver leaves the connection after four timeouts or never.
    assert!(matches!(wait_s("distributedlock-redis", ""), Some(4..=9)));
    assert!(matches!(wait_s("spring-redis", ""), Some(10..=13)));
    for lock in ["redis-py", "redisson", "shedlock-redis"] {
        assert_eq!(wait_s(lock, ""), Some(30), "{lock}");
    }
    for settings in ["", "driver_resends=off"] {
        assert_eq!(wait_s("redis-py-no-timeout", settings), None);
    }
}

#[test]
fn a_key_without_a_ttl_stays_stuck_after_a_lost_response() {
    let command =
        "scenario retry-sees-own-key --library redis-py-no-timeout --seeds 10 --require stuck_runs=0";
    let output = fencepost(&Vec::from_iter(command.split(' ')));
    assert!([1, 3].contains(&output.code), "{}", output.stdout);
}

#[test]
fn a_timeout_that_is_set_replaces_that_of_the_library() {
    let timeouts = |settings: &str| {
        let mut calm = builtin::load("calm").unwrap();
        settings.split_whitespace().for_each(|setting| calm.set(setting).unwrap());
        let config = calm.run_config(row("redisson"), 0);
        [config.request_timeout(), config.timeout].map(|timeout| timeout.as_secs())
    };
    assert_eq!(timeouts(""), [3, 1]);
    assert_eq!(timeouts("timeout=1s"), [1, 1]);
    assert_eq!(timeouts("timeout=2s request_timeout=7s"), [7, 2]);

    let Row { lock, workload, fence } = row("redisson");
    let config = RunConfig { timeout: Duration::from_secs(8), ..RunConfig::new(0, lock, workload, fence) };
    assert_eq!(config.request_timeout(), config.timeout);
}

#[test]
fn a_late_shedlock_unlock_frees_the_successor_only_without_a_distinct_owner() {
    for (lock, settings, frees) in [
        ("shedlock-jdbc", "", false),
        ("shedlock-jdbc", "owner_scope=shared", true),
        ("shedlock-jdbc-db-time", "owner_scope=shared", true),
        ("shedlock-jdbc", "owner_scope=process", false),
        ("shedlock-redis", "", true),
        ("shedlock-redis-safe-update", "", false),
    ] {
        let runs = runs(LATE_UNLOCK, lock, settings);
        assert_eq!(has_bug(&runs, ClientBug::EndedAnothersTenure), frees, "{lock} {settings}");
        assert!(runs.iter().all(|run| run.contract.broken().is_empty() != frees), "{lock} {settings}");
    }
}

#[test]
fn jdbc_libraries_update_their_row_without_locking_it_first() {
    let body = r#"parameters = { clients = 1, jobs = 1, latency = "50ms" }"#;
    let round_trips = |lock| runs(body, lock, "")[0].acquire_ns[0] / 100_000_000;
    for library in ["shedlock-jdbc", "shedlock-jdbc-db-time", "spring-jdbc"] {
        assert_eq!(round_trips(library) + 1, round_trips("postgres-lease-client-clock"), "{library}");
    }
}

#[test]
fn one_error_ends_the_keep_alive_of_shedlock() {
    // The cut hits the first renewal only. A second one would still come in time.
    let body = r#"
        parameters = { clients = 2, jobs = 1, lease = "30s", work = "70s", renew_every = "10s", request_timeout = "1s" }
        faults = [{ kind = "cut", target = "holder", to = "all servers", at = "first-grant + 9s", duration = "9s" }]
    "#;
    for (stops, continues) in [("shedlock-redis", "spring-redis"), ("shedlock-jdbc", "spring-jdbc")] {
        assert_eq!((lost(body, stops, ""), lost(body, continues, "")), (10, 0), "{stops}");
    }
}

#[test]
fn shedlock_on_redis_renews_a_key_that_is_not_its_own() {
    // The server forgets the grant, so the key is a successor's while the first holder still renews.
    let body = r#"
        parameters = { clients = 2, jobs = 1, lease = "30s", work = "40s", renew = "on" }
        faults = [{ kind = "kill", target = "redis", at = "first-grant + 1s", duration = "1s" }]
    "#;
    let extends = |lock| {
        let is_extension =
            |blame: &Blame| matches!(blame, Blame::ClientBug { bug: ClientBug::ExtendedAnothersTenure, .. });
        let mut findings = runs(body, lock, "").into_iter().flat_map(|run| run.findings);
        findings.any(|finding| {
            is_extension(&finding.blame) || finding.also.iter().any(|(_, blame)| is_extension(blame))
        })
    };
    assert_eq!((extends("shedlock-redis"), extends("shedlock-redis-safe-update")), (true, false));
}

#[test]
fn the_release_time_of_shedlock_keeps_a_slower_clock_from_repeating_a_tick() {
    let body = r#"parameters = { jobs = 5, lease = "30s", work = "10ms..60ms", clock_offset = "-2s..2s" }"#;
    let repeats = |lock| runs(body, lock, "tick").iter().map(|run| run.counts.duplicate_runs).sum::<u64>();
    assert_eq!(repeats("shedlock-jdbc"), 0);
    // Neither writes the client's time on release.
    assert!(repeats("shedlock-jdbc-db-time") > 0 && repeats("spring-jdbc") > 0);
    assert!(runs(body, "shedlock-jdbc", "tick").iter().all(|run| run.counts.jobs_finished == 5));
}

#[test]
fn a_token_that_redisson_reads_separately_can_be_that_of_the_successor() {
    let body = r#"
        parameters = { clients = 2, jobs = 1, lease = "10s", work = "5s" }
        faults = [{ kind = "pause", target = "waiter", at = { point = "after-acquire" }, duration = "12s" }]
    "#;
    assert!(lost(body, "redisson-get-token", "token") > 0);
    assert_eq!(lost(body, "redisson-fenced", "token"), 0);
}

#[test]
fn a_minimum_hold_above_the_lease_is_refused() {
    let run = |command: &str, at_least: &str| {
        let line = format!(
            "{command} --library redsync --workload tick --set lease=8s --set lock_at_least={at_least}"
        );
        fencepost(&Vec::from_iter(line.split(' ')))
    };
    for command in ["scenario tick-skew --seeds 1", "replay tick-skew", "review", "hunt --seeds 1"] {
        let refused = run(command, "55s");
        assert!(
            refused.code == 2 && refused.stderr.contains("lock_at_least"),
            "{command}: {}",
            refused.stderr
        );
    }
    assert_eq!(run("scenario tick-skew --seeds 1", "8s").code, 0);
}

#[test]
fn a_jdbc_client_waits_out_a_partition_instead_of_orphaning_its_transaction() {
    let body = r#"
        parameters = { clients = 2, jobs = 2, lease = "10min", tick_every = "1h", give_up_after = "24h" }
        faults = [{ kind = "isolate", target = "postgres", at = "first-grant", duration = "1min" }]
    "#;
    for run in runs(body, "shedlock-jdbc", "tick") {
        assert_eq!((run.counts.jobs_finished, run.contract.broken().len()), (2, 0));
    }
}

#[test]
fn a_delayed_cleanup_deletes_a_later_grant_only_if_attempts_share_their_value() {
    // The request is a failed attempt's `SET` or its cleanup, and arrives after its client has tried again.
    let body = r#"
        parameters = { clients = 3, jobs = 3, lease = "8s", work = "600ms", redlock_servers = 1, request_timeout = "400ms" }
        [[faults]]
        kind = "hold-message"
        target = "all clients"
        to = "redis-1"
        at = { event = "acquire-request", occurrence = "4..20" }
        duration = "900ms"
    "#;
    for (lock, shares) in [
        ("redsync", true),
        ("redsync-context-timeout", true),
        ("redlock-rb", true),
        ("redlock-py", true),
        ("redlock", false),
        ("redlock-gem", false),
        ("pottery", false),
        ("node-redlock", false),
    ] {
        let runs = analyses(200, body, lock, "");
        assert_eq!(runs.iter().any(|run| run.counts.double_holders > 0), shares, "{lock}");
        assert_eq!(has_bug(&runs, ClientBug::EndedAnothersTenure), shares, "{lock}");
    }
}

#[test]
fn release_on_cancel_keeps_a_partitioned_leader_working_past_its_lease() {
    let body = r#"
        parameters = { clients = 3, jobs = 20, lease = "15s", work = "2s..3s" }
        faults = [{ kind = "cut", target = "holder", to = "all servers", at = "first-grant + 5s", duration = "60s" }]
    "#;
    let overlaps = |lock, settings| {
        let runs = analyses(40, body, lock, settings);
        runs.iter().map(|run| run.times.double_holder_ns).max().unwrap()
    };
    // The leader stops 2 + 10 + 5 s after its last renewal, and can be replaced after 15 s.
    for lock in ["client-go", "kubernetes"] {
        assert_eq!(overlaps(lock, "leader"), 0, "{lock}");
        assert!((1..2_100_000_000).contains(&overlaps(lock, "leader on_sigterm=release")), "{lock}");
    }
    assert_eq!(overlaps("etcd", "leader on_sigterm=release renew_deadline=8s"), 0);
}

#[test]
fn lettuce_stays_with_a_silent_primary_until_tcp_gives_up() {
    let body = r#"
        parameters = { clients = 2, jobs = 10, lease = "30s", work = "1s" }
        faults = [{ kind = "power-off", target = "primary", at = "first-grant + 2500ms" }]
    "#;
    let wait_s = |lock: &str, settings| {
        let waits = analyses(2, body, lock, settings).into_iter().flat_map(|run| run.acquire_ns);
        waits.max().unwrap() / 1_000_000_000
    };
    for deployment in ["sentinel", "cluster", "managed"] {
        let [spring, shedlock, other] = ["spring-redis", "shedlock-redis", "distributedlock-redis"]
            .map(|library| format!("{library}@{deployment}"));
        // Linux retransmits for 925 s, and a request timeout does not shorten that.
        for (lock, settings) in [(&spring, ""), (&spring, "request_timeout=2s"), (&shedlock, "")] {
            assert!((900..1_000).contains(&wait_s(lock, settings)), "{lock} {settings}");
        }
        assert!(wait_s(&spring, "tcp_user_timeout=10s") < 90, "{spring}");
        assert!(wait_s(&other, "") < 90, "{other}");
    }
}

#[test]
fn the_keepalive_of_lettuce_ends_a_dead_connection_between_ticks() {
    let body = r#"
        parameters = { clients = 2, jobs = 3, lease = "30s", work = "1s", tick_every = "5min" }
        faults = [{ kind = "power-off", target = "primary", at = "6min" }]
    "#;
    assert_eq!(analyses(1, body, "shedlock-redis@sentinel", "tick")[0].counts.jobs_finished, 3);
}

#[test]
fn only_spring_goes_on_renewing_after_a_failed_unlock() {
    // The server keeps the key through a restart, and is still loading when the unlock arrives.
    let body = r#"
        parameters = { clients = 2, jobs = 1, lease = "30s", work = "4s", redis_persistence = "always", redis_loading = "12s" }
        faults = [{ kind = "kill", target = "redis", at = "first-grant + 1s", duration = "1s" }]
    "#;
    for (lock, settings, finished) in [
        ("spring-redis", "renew=on", 1),
        ("spring-redis", "", 2),
        ("shedlock-redis-safe-update", "renew=on", 2),
        ("distributedlock-redis", "", 2),
        ("redisson", "", 2),
    ] {
        assert_eq!(analyses(1, body, lock, settings)[0].counts.jobs_finished, finished, "{lock} {settings}");
    }
    // A confirmed unlock ends the renewals.
    let calm = r#"parameters = { clients = 2, jobs = 2, lease = "3s", work = "4s", renew = "on" }"#;
    assert!(runs(calm, "spring-redis", "").iter().all(|run| run.end_ns < 20_000_000_000));
}

#[test]
fn timings_that_a_library_refuses_are_refused_in_its_name() {
    let run = |line: String| fencepost(&Vec::from_iter(line.split(' ')));
    for (library, refused, accepted, name) in [
        ("shedlock-jdbc --set renew=on", "lease=29s", "lease=30s", "ShedLock"),
        ("shedlock-redis@cluster --set renew=on", "lease=10s", "lease=1min", "ShedLock"),
        ("dynamodb-lock-client --set lease=20s", "renew_every=11s", "renew_every=10s", "Lock Client"),
        ("distributedlock-redis --set lease=30s", "renew_every=30s", "renew_every=29s", "DistributedLock"),
        ("client-go --set lease=15s", "renew_every=9s", "renew_every=8s", "client-go"),
    ] {
        for command in ["review --print", "scenario calm --seeds 1"] {
            let ran = run(format!("{command} --library {library} --set {refused}"));
            let message = Vec::from_iter(ran.stderr.split_whitespace()).join(" ");
            assert!(
                ran.code == 2 && message.contains(&format!("{name} itself refuses")),
                "{library}: {message}"
            );
            assert_eq!(run(format!("{command} --library {library} --set {accepted}")).code, 0, "{library}");
        }
    }
    assert_eq!(
        run("hunt --seeds 1 --library shedlock-jdbc --fence version --set renew=on".to_owned()).code,
        0
    );
    let scaled = run("scenario gc-pause --seeds 1 --library shedlock-jdbc --set renew=on".to_owned());
    assert!(scaled.code == 0 && scaled.stdout.contains("Only the model accepts"), "{}", scaled.stdout);
}
