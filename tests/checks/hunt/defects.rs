//! `hunt` separates the defects of a lock from the limits of every lock.

use std::fs;
use std::path::Path;

use fencepost_models::catalogue;
use fencepost_models::harness::run::run_listing_messages;
use serde_json::Value;

use crate::hunt::{findings, json, run};
use crate::support::scratch;

fn causes<'a>(document: &'a Value, nature: &str) -> Vec<&'a str> {
    let of_nature = findings(document).iter().filter(|finding| finding["nature"] == nature);
    of_nature.map(|finding| finding["cause"].as_str().unwrap()).collect()
}

/// Asserts that a hunt finds no defect, but an inherent failure with this cause. Returns the causes of all such failures.
#[track_caller]
fn assert_inherent(flags: &str, cause: &str) -> Vec<String> {
    let document = json(flags, 1);
    assert!(causes(&document, "inherent").contains(&cause), "{document}");
    assert_eq!(causes(&document, "defect"), [""; 0]);
    causes(&document, "inherent").into_iter().map(str::to_owned).collect()
}

/// Asserts in addition that the checker itself, whose blame `replay` shows, never names the client.
#[track_caller]
fn assert_acquitted(flags: &str, cause: &str) {
    let causes = assert_inherent(flags, cause);
    assert!(!causes.iter().any(|cause| cause.starts_with("client")), "{causes:?}");
}

const PAUSED: &str = "holder: it outlived its lease (assumes a bounded pause)";

#[test]
fn a_correct_lock_fails_by_default_and_has_no_defect() {
    let all = json("--lock redis --property any --seeds 300", 1);
    assert!(causes(&all, "inherent").len() > 3 && causes(&all, "defect").is_empty(), "{all}");
    assert!(!causes(&all, "inherent").iter().any(|cause| cause.starts_with("client")), "{all}");
    let ran = run(Path::new("."), "hunt --lock redis --defects-only --seeds 300");
    let text = ran.stdout.replace('\n', " ");
    assert!(ran.code == 0 && text.contains("the lock failed as a correct one does"), "{text}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_defects_come_first_under_the_names_of_the_audit() {
    for (lock, check) in [
        ("redis-plain-del", "release-owner"),
        ("redis-pexpire", "renew-owner"),
        ("redis-extend-creates", "renew-lost"),
    ] {
        let ran = run(Path::new("."), &format!("hunt --lock {lock} --seeds 400"));
        let (first, rest) = ran.stdout.split_once("Inherent: ").expect(&ran.stdout);
        assert!(
            first.contains("1. Defect: lost debit; client") && !rest.contains("Defect: "),
            "{}",
            ran.stdout
        );
        assert!(first.contains(&format!("usual repair ({check})")), "{first}");
        assert!(ran.stderr.contains("found: Defect: lost debit"), "{}", ran.stderr);
    }
}

#[test]
fn a_common_inherent_failure_does_not_hide_a_defect_with_the_same_cause() {
    let document = json("--lock redis-token-clock --property contract --faults clock-step --seeds 300", 1);
    assert!(causes(&document, "defect").iter().any(|cause| cause.starts_with("tokens")), "{document}");
    let document = json("--lock redis-token-expires --property contract --faults kill --seeds 64", 1);
    assert!(causes(&document, "defect").iter().any(|cause| cause.starts_with("tokens")), "{document}");
}

#[test]
fn a_client_is_not_blamed_for_a_counter_that_the_server_lost() {
    let flags = "--lock redis-token-apart --fence token --seeds 600 --faults";
    let blames_tokens =
        |document: &Value| causes(document, "defect").iter().any(|cause| cause.contains("token"));
    assert!(!blames_tokens(&json(&format!("{flags} power-off --max-faults 1"), 1)));
    assert!(blames_tokens(&json(&format!("{flags} pause --defects-only"), 1)));
}

#[test]
fn the_counterexample_of_a_defect_spares_the_corrected_client() {
    let document = json("--lock redis-unchecked --faults pause --max-faults 1 --seeds 200", 1);
    assert!(causes(&document, "inherent").iter().any(|cause| cause.contains("bounded pause")), "{document}");
    let (dir, example) = (scratch("defect-control"), &findings(&document)[0]["counterexample"]);
    let text = example["scenario"].as_str().unwrap().replace("[\"redis-unchecked\"]", "[\"redis\"]");
    fs::write(dir.join("fixed.toml"), text + "fixed = true\n").unwrap();
    let ran = run(&dir, "suite fixed.toml");
    assert!(ran.code == 0 && ran.stdout.contains("1 passed"), "{}", ran.stdout);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_service_has_a_defect_if_its_corrected_version_survives_the_same_fault() {
    let flags = "--defects-only --property contract --faults pause --max-faults 1 --seeds 128 --lock";
    assert!(
        causes(&json(&format!("{flags} etcd-3.4.3"), 1), "defect")
            .iter()
            .any(|cause| cause.starts_with("tenure"))
    );
    json(&format!("{flags} etcd"), 0);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_clock_fault_is_no_defect_of_a_client_that_times_its_lease_correctly() {
    json("--lock redis --defects-only --faults pause,clock-step --seeds 4000", 0);
    json("--lock kubernetes --defects-only --faults clock-rate,clock-ramp --seeds 200", 0);
}

#[test]
fn a_fault_can_delay_one_request_or_response() {
    for (from, to, event) in [("client", "ledger", "write-request"), ("redis", "client", "acquire-response")]
    {
        let text = format!(
            "format = 1\ntitle = \"t\"\ndescription = \"d\"\nlocks = \"redis\"\nfences = \"off\"\nworkloads = \"ledger\"\n\
             [[faults]]\nkind = \"hold-message\"\ntarget = \"{from}\"\nto = \"{to}\"\n\
             at = {{ event = \"{event}\", occurrence = 1 }}\nduration = \"5s\"\n"
        );
        let scenario = fencepost_scenarios::Scenario::parse("held", "held.toml", &text).unwrap();
        let config = scenario.run_config(scenario.rows()[0], 0);
        let (output, messages) = run_listing_messages(&config);
        let sent_ns = messages.iter().find(|message| message.event == event).unwrap().time_ns;
        let is_hold =
            |entry: &&fencepost_checker::history::Entry| format!("{:?}", entry.event).contains("HoldMessage");
        assert_eq!(output.entries.iter().find(is_hold).unwrap().time_ns, sent_ns, "{event}");
        assert_eq!(output.engine_digest, fencepost_models::harness::run::run(&config).engine_digest);
    }
}

#[test]
fn a_lock_that_finishes_no_job_does_not_pass() {
    // Without an AOF, the server rejects every WAITAOF, and thereby keeps all of its guarantees.
    let document = json("--lock redis-waitaof --defects-only --seeds 200", 5);
    assert!(document["coverage"]["runs_inherent"].as_u64() > Some(0), "{document}");
    json("--lock redis-waitaof --defects-only --seeds 200 --set redis_persistence=always", 0);
}

#[test]
fn a_weakness_of_the_service_is_no_defect_of_a_client_that_exposes_it() {
    let document = json("--lock redis-cancelled-release --defects-only --seeds 300", 1);
    assert_eq!(causes(&document, "defect"), ["clients wait for a lock that no client is using"]);
    json("--lock redis-command-retry --defects-only --faults kill,power-off --seeds 1000", 0);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_counterexample_shows_the_own_defect_of_a_lock_that_also_lacks_a_check() {
    let document = json("--lock etcd-jetcd --faults cut,clock-step --max-faults 1 --seeds 400", 1);
    let is_unchecked =
        |finding: &&Value| finding["cause"] == "client: wrote after its deadline without a check";
    let example = &findings(&document).iter().find(is_unchecked).unwrap()["counterexample"];
    assert!(example["faults"][0].as_str().unwrap().starts_with("clock-step"), "{example}");
}

#[test]
fn replay_agrees_that_the_application_is_at_fault() {
    let dir = scratch("defect-application");
    let ran = run(&dir, "hunt --lock redis --faults busy --seeds 64 --save .");
    assert!(ran.stdout.contains("1. Inherent: lost debit; application: a computation"), "{}", ran.stdout);
    let (_, command) = ran.stdout.split_once(" replay ").unwrap();
    let ran = run(&dir, &format!("replay {}", command.lines().next().unwrap()));
    assert!(ran.stdout.contains(", not its lock: it wrote long after its check"), "{}", ran.stdout);
}

/// The lock is acquired in a transaction. If a long cut swallows a client's FIN, its row lock lasts until TCP keepalive.
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_lease_row_needs_an_idle_timeout_to_survive_a_cut_inside_its_transaction() {
    let flags = "--property liveness --faults cut --max-faults 1 --seeds 200 --lock";
    let document = json(&format!("{flags} postgres-lease"), 1);
    assert_eq!(
        causes(&document, "inherent"),
        ["the server keeps the open transaction of a client that has vanished"]
    );
    assert!(causes(&document, "defect").is_empty(), "{document}");
    json(&format!("{flags} postgres-lease --set postgres_idle_timeout=10s"), 0);
    // No timeout frees a flag.
    assert!(!causes(&json(&format!("{flags} postgres-flag"), 1), "defect").is_empty());
}

#[test]
fn a_request_timeout_is_not_advised_for_a_wait_that_it_does_not_shorten() {
    let dir = scratch("row-lock-advice");
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['postgres-lease']\nworkloads = ['ledger']\n\
                fences = ['version']\nseeds = 1\nparameters = { jobs = 1, latency = '5ms..80ms', give_up_after = '24h' }\n\
                faults = [{ kind = 'cut', target = 'client', to = 'postgres', bidirectional = true, \
                            at = { point = 'row-locked', occurrence = 1 }, duration = '1min' }]";
    fs::write(dir.join("t.toml"), text).unwrap();
    let text = run(&dir, "replay t.toml --seed 0").stdout;
    assert!(text.contains("--set postgres_idle_timeout=1min") && !text.contains("request_timeout"), "{text}");
    assert!(text.contains("idle_in_transaction_session_timeout"), "{text}");
}

/// A real ZooKeeper follower also answers a request of a session that the leader then expires.
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_an_expiry_that_overtakes_a_late_renewal_is_no_defect_of_zookeeper() {
    let flags = "--lock zookeeper --faults slow-disk,partition,cut,pause --property contract";
    assert_inherent(flags, "tenure: a grant ended early");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_paused_leader_that_steps_down_at_its_renewal_deadline_has_no_defect() {
    let flags = "--lock kubernetes --faults pause --property exclusion --set latency=50ms..100ms --seeds 600";
    assert_acquitted(flags, PAUSED);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_slow_network_or_disk_is_no_defect() {
    for flags in ["redis --set latency=5ms..80ms", "redis --set fsync=100ms", "etcd --set etcd_fsync=80ms"] {
        json(&format!("--defects-only --faults pause --seeds 1000 --lock {flags}"), 0);
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_wait_for_a_long_timer_of_the_service_is_no_defect() {
    let flags = "--lock redis-sentinel-wait --property liveness --set latency=5ms..80ms --seeds 1000";
    assert_inherent(flags, "the service recovers only after its `sentinel_failover_timeout`");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_lease_that_a_jump_of_the_servers_clock_ends_before_its_commit_is_no_defect() {
    let flags = "--lock postgres-lease --faults clock-strobe --property exclusion --set latency=5ms..80ms";
    assert_acquitted(&format!("{flags} --seeds 1500"), "service: its clock jumped past the end of a lease");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_grant_that_arrives_after_its_lease_has_a_cause_of_its_own() {
    let document = json("--library spring-jdbc@mysql --seeds 400", 1);
    assert!(
        causes(&document, "defect").contains(&"client: accepted a grant that had already expired"),
        "{document}"
    );
}

#[test]
fn a_jump_of_the_servers_clock_does_not_excuse_a_flawed_statement() {
    for (lock, cause) in [
        ("postgres-lease-now", "it wrongly concluded that it holds the lock"),
        ("postgres-lease-by-id", "it took over a lock that had not expired"),
    ] {
        let dir = scratch(&format!("jump-{lock}"));
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['off']\n\
             seeds = 40\nparameters = {{ clients = 4, jobs = 2, latency = '20ms..80ms' }}\n\
             faults = [{{ kind = 'clock-strobe', target = 'postgres', by = '1s', every = '100ms', at = '10ms', duration = '30s' }}, \
                       {{ kind = 'pause', target = 'waiter', at = {{ point = 'row-locked', occurrence = 1 }}, duration = '15s' }}]"
        );
        fs::write(dir.join("t.toml"), text).unwrap();
        let ran = run(&dir, "replay t.toml");
        let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
        assert!(text.contains(cause), "{text}{}", ran.stderr);
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_restart_of_the_servers_leaves_no_defect_in_a_correct_client() {
    json("--lock consul --defects-only --faults power-off --set clients=6 --set jobs=3 --seeds 200", 0);
    json("--lock postgres-lease --defects-only --faults power-off --set lease=2s --seeds 3000", 0);
}

#[test]
fn a_tick_that_runs_twice_after_a_clock_step_is_no_defect_of_the_lock() {
    let flags = "--lock redis --workload tick --faults clock-step --seeds 200";
    assert_inherent(flags, "application: did not check whether the tick had already run");
}

#[test]
fn a_batch_survives_the_crash_of_a_kubernetes_holder() {
    json("--lock kubernetes --workload batch --defects-only --faults kill --seeds 100", 0);
}

#[test]
fn a_client_that_has_given_up_is_in_no_livelock() {
    let dir = scratch("given-up");
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['postgres-lease']\nworkloads = ['batch']\n\
                fences = ['off']\nseeds = 1\n\
                parameters = { clients = 1, jobs = 3, work = '500ms..4s', give_up_after = '0s', limit = '6min' }\n\
                faults = [{ kind = 'slow-link', target = 'postgres', by = '500ms', at = 'first-grant', duration = '5s' }, \
                          { kind = 'isolate', target = 'holder', at = '10ms', duration = '100ms' }]";
    fs::write(dir.join("t.toml"), text).unwrap();
    let ran = run(&dir, "replay t.toml --seed 0");
    assert!(
        ran.stdout.contains("abandons account 2") && !ran.stdout.contains("LIVENESS FAILURE"),
        "{}",
        ran.stdout
    );
}

#[test]
fn a_timer_that_fires_during_a_request_to_the_ledger_is_no_defect() {
    let flags =
        "--lock redis-timer --faults pause --property exclusion --set lease=1s --set latency=50ms..150ms";
    assert_acquitted(&format!("{flags} --seeds 2000"), PAUSED);
}

/// `zookeeper-latch` is not among them: like `consul-monitor-only`, it never checks its deadline.
#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn every_correct_lock_passes_a_hunt_for_defects() {
    let correct = "redis redis-timer redis-no-renewal redis-script redis-sentinel redis-sentinel-wait \
                   redlock etcd etcd-is-owner zookeeper zookeeper-herd consul \
                   consul-no-delay consul-monitor-retry chubby chubby-no-delay kubernetes postgres-for-update \
                   postgres-for-update-elsewhere postgres-advisory postgres-advisory-elsewhere postgres-advisory-xact \
                   postgres-advisory-xact-elsewhere postgres-advisory-xact-pgbouncer postgres-lease postgres-lease-here \
                   postgres-patroni-for-update postgres-patroni-advisory postgres-patroni-lease \
                   postgres-patroni-lease-timeline";
    for lock in correct.split(' ') {
        fencepost::assert_no_defects(*catalogue::lock(lock).unwrap());
    }
    for lock in ["redis-waitaof", "redis-sentinel-waitaof"] {
        json(&format!("--lock {lock} --defects-only --set redis_persistence=always"), 0);
    }
}

/// Redlock is not among them: its own timeout of 50 ms is too short for this network.
#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn correct_locks_pass_with_the_latency_of_another_region() {
    let correct =
        "redis redis-timer redis-sentinel-wait etcd zookeeper consul chubby kubernetes postgres-lease-here";
    for lock in correct.split(' ') {
        json(&format!("--lock {lock} --defects-only --set latency=5ms..80ms"), 0);
    }
}
