//! Verifies that narratives name the true cause and a fitting remedy.

use fencepost_checker::analyse;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::story::Story;
use fencepost_scenarios::story::text::text;

use crate::advice::{small, tested};

fn input(name: &str) -> Scenario {
    let path = format!("{}/../tests/inputs/{name}.toml", env!("CARGO_MANIFEST_DIR"));
    Scenario::parse(name, &path, &std::fs::read_to_string(&path).unwrap()).unwrap()
}

/// Asserts on the narrative of the scenario's first row.
#[track_caller]
fn assert_story(scenario: &Scenario, seed: u64, wanted: &[&str], unwanted: &[&str]) {
    let story = text(&tested(scenario, scenario.rows()[0], seed), 100, false);
    let words = story.split_whitespace().collect::<Vec<_>>().join(" ");
    for phrase in wanted {
        assert!(words.contains(phrase), "{phrase:?} is missing in\n{story}");
    }
    for phrase in unwanted.iter().chain(&["unknown client"]) {
        assert!(!words.contains(phrase), "{phrase:?} is in\n{story}");
    }
}

#[test]
fn packet_loss_is_not_a_client_bug() {
    assert_story(
        &input("packet-loss-blames-client"),
        4,
        &["Blame No code is at fault: redis was losing packets"],
        &[],
    );
}

#[test]
fn a_recovered_stale_write_is_a_client_bug() {
    assert_story(
        &input("honest-ledger-blamed"),
        0,
        &["with a write still in flight", "the recovered record lacks debit 2"],
        &["The ledger: ", "BACK TO NORMAL"],
    );
}

#[test]
fn a_failover_calls_for_a_replica_not_a_disk() {
    assert_story(
        &input("failover-advice"),
        0,
        &["Wait for a replica", "--lock redis-sentinel-wait", "this seed only"],
        &["Sync each", "redis_persistence"],
    );
}

#[test]
fn a_takeover_is_not_an_extension() {
    assert_story(
        &input("skew-advice"),
        0,
        &[
            "lets client-2 take over client-1's lock",
            "its own clock was ahead",
            "server's clock",
            "--lock postgres-lease,",
        ],
        &["extended", "the lock service: it ended"],
    );
}

#[test]
fn a_curator_client_should_stop_when_suspended() {
    assert_story(
        &input("suspended"),
        3,
        &[
            "SUSPENDED => it should stop here",
            "Stop working when the connection is SUSPENDED",
            "--lock zookeeper,",
        ],
        &["sets a timer", "Check the lease"],
    );
}

#[test]
fn an_idle_session_has_no_lease_to_renew() {
    assert_story(
        &input("idle-session"),
        0,
        &["does not check that its session", "Ping the connection", "--set postgres_idle_timeout=0s"],
        &["enew", "its lease", "deadline"],
    );
}

#[test]
fn an_orphan_gets_one_line_and_a_remedy() {
    assert_story(
        &input("orphan"),
        0,
        &["times until", "kept renewing the unused grant", "--lock redis,"],
        &["lease, although"],
    );
}

#[test]
fn an_outage_outlasts_the_failover() {
    assert_story(
        &input("outage-hidden"),
        0,
        &["another server knows", "no client could get the lock for", "Run enough replicas"],
        &["which does not know", "available again"],
    );
}

#[test]
fn a_failed_health_check_is_not_an_eviction() {
    assert_story(
        &input("consul-check"),
        0,
        &["its health check has failed", "--set consul_check_fails_after=0s"],
        &["memory", "evict"],
    );
}

#[test]
fn a_leader_steps_down_in_time() {
    assert_story(&input("k8s-leader"), 0, &["A live holder lost the lock"], &["fires late"]);
}

#[test]
fn a_power_loss_is_not_a_delayed_message() {
    assert_story(
        &small(
            "redis",
            "work = '20s'\nredis_persistence = 'always'\n[[faults]]\nkind = 'power-off'\ntarget = 'redis'\nat = '1s'\nduration = '12s'",
        ),
        0,
        &["No code is at fault: redis lost power"],
        &["no message takes"],
    );
}

#[test]
fn a_dead_holders_session_lock_does_not_expire() {
    assert_story(
        &small("postgres-advisory", "work = '5s'\n[[faults]]\nkind = 'kill'\ntarget = 'holder'\nat = '1s'"),
        0,
        &["notices that the connection is gone"],
        &["must expire", "stays held"],
    );
}

#[test]
fn the_service_is_not_blamed_for_a_clients_delete() {
    let scenario = builtin::find("plain-del").unwrap().scenario().unwrap();
    let RunOutput { workload, header, entries, .. } = run(&scenario.run_config(scenario.rows()[0], 0));
    let analysis = analyse(&header, &entries).unwrap();
    let number = analysis.findings.iter().position(|finding| finding.rule == 1).unwrap() + 1;
    let blame =
        Story::of_finding(workload, &header, &entries, &analysis, number).ending()[1].paragraphs.concat();
    assert!(blame.contains("ended another holder's tenure") && !blame.contains("service"), "{blame}");
}

#[test]
fn omitted_overlaps_are_not_routine() {
    assert_story(
        &small("redis-no-renewal", "lease = '2s'\nwork = '3s'\nattempts = 5"),
        0,
        &["double holders;", "--set renew=on"],
        &["all routine"],
    );
}

#[test]
fn no_fence_is_suggested_for_a_restored_backup() {
    let mut scenario = input("advice-does-not-help");
    for row in scenario.rows() {
        scenario.fences = Some(vec![row.fence]);
        assert_story(&scenario, 0, &["A restored backup lacks every write"], &["--fence", "Sync each"]);
    }
}

#[test]
fn a_grant_that_is_released_at_once_is_no_double_holder() {
    assert_story(
        &input("pgbouncer-late-grant"),
        0,
        &["does not know that this session ended"],
        &["double holder"],
    );
}

#[test]
fn a_lease_that_expires_after_its_task_is_not_lost() {
    assert_story(&input("at-least"), 0, &["there is nothing to release"], &["lost the lock"]);
}
