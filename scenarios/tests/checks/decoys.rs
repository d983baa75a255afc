//! A harmless fault beside a real one is never named as the cause.

use fencepost_scenarios::Scenario;
use fencepost_scenarios::story::text::text;
use proptest::prelude::*;

use crate::advice::tested;
use crate::summary::in_one_line;

/// A lock, a fault that breaks it, and the words with which *Cause* starts to name that fault.
const FAILURES: [(&str, &str, &str); 5] = [
    (
        "redis",
        "kind = 'pause', target = 'holder', at = { point = 'before-write' }, duration = '25s'",
        "pause of the holder",
    ),
    (
        "redis",
        "kind = 'hold-message', target = 'holder', to = 'ledger', at = { point = 'before-write' }, duration = '25s'",
        "hold-message",
    ),
    ("redis-naive", "kind = 'flush', target = 'server', at = 'first-grant + 200ms'", "flush"),
    (
        "postgres-lease",
        "kind = 'pause', target = 'server', at = '5s', duration = '40s'",
        "pause of the server",
    ),
    ("redis-sentinel", "kind = 'power-off', target = 'primary', at = '5s'", "power-off"),
];

/// Faults that are too small to matter, each with the words that would blame it.
const DECOYS: [(&str, &str); 5] = [
    ("kind = 'slow-link', target = 'server', by = '1ms', duration = '30s'", "had a slow network"),
    ("kind = 'slow-disk', target = 'server', by = '1ms', duration = '30s'", "had a slow disk"),
    ("kind = 'clock-step', target = 'client-2', by = '1ms'", "clock was ahead"),
    ("kind = 'clock-step', target = 'server', by = '1ms'", "clock ran ahead"),
    ("kind = 'cut', target = 'client-3', to = 'ledger', duration = '2ms'", "was partitioned"),
];

fn story(lock: &str, parameters: &str, faults: &[String], seed: u64) -> String {
    let faults = Vec::from_iter(faults.iter().map(|fault| format!("{{ {fault} }}"))).join(", ");
    let file = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\nworkloads = 'ledger'\nfences = 'off'\n\
         parameters = {{ {parameters} }}\nfaults = [{faults}]"
    );
    let scenario = Scenario::parse("t", "t.toml", &file).unwrap();
    text(&tested(&scenario, scenario.rows()[0], seed), 100, false)
}

/// Returns the unwrapped *Blame* section of a run, and the advice that follows it.
fn blame(lock: &str, parameters: &str, faults: &[String], seed: u64) -> String {
    let story = story(lock, parameters, faults, seed);
    in_one_line(story.split_once("\nBlame\n").unwrap().1)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_a_decoy_is_not_blamed(
        (lock, real, named) in prop::sample::select(&FAILURES[..]),
        decoys in prop::collection::vec((prop::sample::select(&DECOYS[..]), 0..8_000_u32), 1..4),
        position in any::<prop::sample::Index>(),
        seed in 0..1_000_u64,
    ) {
        let mut faults = Vec::from_iter(decoys.iter().map(|((fault, _), ms)| format!("{fault}, at = '{ms}ms'")));
        faults.insert(position.index(faults.len() + 1), real.to_owned());
        let blame = blame(lock, "jobs = 6", &faults, seed);
        for ((_, words), _) in &decoys {
            prop_assert!(!blame.contains(words), "{blame}");
        }
        // There is no such sentence if no decoy has fired.
        if let Some((_, cause)) = blame.split_once("Cause: ") {
            prop_assert!(cause.starts_with(&format!("the {named}")), "{blame}");
            prop_assert!(!cause.contains("together with"), "{blame}");
        }
    }

    #[test]
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_a_later_failure_is_not_the_cause_of_an_earlier_one(
        (first, named) in prop::sample::select(&INCIDENTS[..]),
        (second, _) in prop::sample::select(&INCIDENTS[..]),
        occurrence in 14..20_u32,
        seed in 0..1_000_u64,
    ) {
        let faults = [second.replace('N', &occurrence.to_string()), first.replace('N', "1")];
        let blame = blame("redis-naive", "jobs = 8, work = '2s..3s'", &faults, seed);
        let (_, cause) = blame.split_once("Cause: ").expect(&blame);
        prop_assert!(cause.starts_with(named) && cause.contains("It recurs without"), "{blame}");
    }
}

/// Faults that lose a debit at the Nth grant, each with the words that name it.
const INCIDENTS: [(&str, &str); 3] = [
    (
        "kind = 'pause', target = 'holder', at = { point = 'before-write', occurrence = N }, duration = '12s'",
        "the pause",
    ),
    (
        "kind = 'flush', target = 'redis', at = { event = 'grant', occurrence = N, after = '200ms' }",
        "the flush",
    ),
    (
        "kind = 'kill', target = 'redis', at = { event = 'grant', occurrence = N, after = '200ms' }, duration = '100ms'",
        "the kill",
    ),
];

#[test]
fn a_pause_is_blamed_only_for_the_losses_of_the_paused_holder() {
    let pause = [FAILURES[0].1.replace("25s", "60s")];
    let [by_pause, by_long_job] =
        [0, 1].map(|seed| blame("redis-py", "lease = '10s', work = '1s..10500ms', jobs = 8", &pause, seed));
    assert!(by_pause.contains("client-2") && !by_pause.contains("No fault is needed"), "{by_pause}");
    assert!(by_pause.contains("Renewal alone would not have saved this run"), "{by_pause}");
    assert!(by_long_job.contains("client-3") && by_long_job.contains("No fault is needed"), "{by_long_job}");
}

#[test]
fn a_pause_is_not_blamed_if_its_job_outlasts_the_lease_anyway() {
    let blame = blame("redis-naive", "work = '15s'", &[FAILURES[0].1.replace("25s", "3s")], 0);
    assert!(blame.contains("No fault is needed"), "{blame}");
}

#[test]
fn two_faults_that_each_suffice_are_both_named() {
    let faults = [
        "kind = 'kill', target = 'redis', at = 'first-grant + 300ms', duration = '100ms'",
        "kind = 'flush', target = 'redis', at = 'first-grant + 290ms'",
    ];
    let blame = blame("redis-unchecked", "work = '1s..2s'", &faults.map(str::to_owned), 0);
    let (_, causes) = blame.split_once("each of these is enough for a lost update: ").expect(&blame);
    assert!(causes.starts_with("the kill of redis") && causes.contains("; the flush of redis"), "{blame}");
}

#[test]
fn two_faults_that_are_both_needed_are_named_together() {
    let faults = [
        "kind = 'lying-fsync', target = 'redis', at = '0s'",
        "kind = 'slow-link', target = 'ledger', by = '1ms', at = '0s'",
        "kind = 'power-off', target = 'redis', at = 'first-grant + 200ms', duration = '100ms'",
    ];
    let blame =
        blame("redis-naive", "redis_persistence = 'always', work = '3s'", &faults.map(str::to_owned), 1);
    let (_, cause) = blame.split_once("Cause: the lying-fsync").expect(&blame);
    assert!(
        cause.contains("together with the power-off") && cause.contains("recurs without the slow-link"),
        "{blame}"
    );
}

#[test]
fn a_failure_that_needs_no_fault_names_its_setting() {
    let decoy = format!("{}, at = '1s'", DECOYS[0].0);
    let blame = blame("redis-naive", "lease = '1s', retry = '70ms', work = '2s..3s'", &[decoy], 0);
    assert!(blame.contains("No fault is needed: without any, 8 of 8 runs had a lost update"), "{blame}");
    assert!(blame.contains("It depends on lease=1s (the default is 10s)."), "{blame}");
}

/// The second client is granted the lock within those 200 ms, so the checker's own rule blames the service.
#[test]
fn a_small_clock_step_does_not_take_the_blame_from_a_long_pause() {
    let step = "kind = 'clock-step', target = 'redis', by = '200ms', at = 'first-grant + 100ms'";
    let faults = [step, FAILURES[0].1].map(str::to_owned);
    let blame = blame("redis-naive", "clients = 2, jobs = 3, work = '4s'", &faults, 0);
    assert!(blame.contains("Cause: the pause") && !blame.contains("ended a tenure early"), "{blame}");
}

#[test]
fn a_harmless_clock_step_does_not_change_the_advice() {
    let step = "kind = 'clock-step', target = 'redis', by = '50ms', at = 'first-grant + 100ms'";
    let advice = |faults: &[String]| {
        let blame = blame("redis-unchecked", "clients = 2, jobs = 1, lease = '30s', work = '15s'", faults, 0);
        blame.split_once("What would have helped").unwrap().1.split_once("Tested").unwrap().0.to_owned()
    };
    let faults = [FAILURES[2].1, step].map(str::to_owned);
    assert_eq!(advice(&faults), advice(&faults[..1]));
}

#[test]
fn a_release_after_failed_renewals_is_not_the_first_sign_of_the_loss() {
    let busy = ["kind = 'busy', target = 'holder', at = 'first-grant + 2s', duration = '20s'".to_owned()];
    let story = in_one_line(&story("etcd-unchecked", "clients = 2, jobs = 1, work = '25s'", &busy, 0));
    assert!(story.contains("this confirms that it lost") && !story.contains("first sign"), "{story}");
}

/// With the fix, the run is over before the server is killed.
#[test]
fn a_fix_need_not_wait_for_a_harmless_fault() {
    let decoy = ["kind = 'kill', target = 'redis', at = '500s'".to_owned()];
    let stuck = story("redis", "mistake = 'skip-release'", &decoy, 0);
    for words in ["left its job on an error path", "with --set mistake=none"] {
        assert!(in_one_line(&stuck).contains(words), "{stuck}");
    }
    let fixed = story("redis", "", &decoy, 0);
    assert!(in_one_line(&fixed).contains("One fault never fired in this run: the kill of redis"), "{fixed}");
}

#[test]
fn a_lost_quorum_is_told_as_one() {
    let fault = |kind: &str, target: &str| {
        format!("kind = '{kind}', target = '{target}', at = '5s', duration = '60s'")
    };
    for (lock, faults, is_lost) in [
        ("etcd", vec![fault("kill", "etcd-1"), fault("isolate", "etcd-2")], true),
        ("zookeeper", vec![fault("pause", "majority of servers")], true),
        ("redlock", vec![fault("power-off", "majority of servers")], true),
        ("etcd", vec![fault("cut", "holder").replace("60s", "20s") + ", to = 'all servers'"], false),
    ] {
        let blame = blame(lock, "jobs = 6", &faults, 0);
        assert_eq!(
            [blame.contains("lost its quorum"), blame.contains("was cut off")],
            [is_lost, !is_lost],
            "{blame}"
        );
    }
}

#[test]
fn clients_that_share_an_owner_name_are_told_so() {
    for (lock, parameters) in [("postgres-lease-hostname", ""), ("kubernetes", "owner_scope = 'shared'")] {
        let blame = blame(lock, parameters, &[], 0);
        assert!(blame.contains("share one owner name") && blame.contains("unique owner name"), "{blame}");
    }
    let blame = blame("redis-unchecked", "owner_scope = 'shared'", &[FAILURES[0].1.to_owned()], 0);
    assert!(
        !blame.contains("share one owner name") && blame.contains("a new owner name for each grant"),
        "{blame}"
    );
}

#[test]
fn another_outage_of_a_similar_length_is_not_called_the_same_one() {
    // The kill starts the outage. Without it, the holder gets no response to its write, and lets the lock expire.
    let faults = [
        "kind = 'hold-message', target = 'holder', to = 'ledger', at = 'first-write-request', duration = '3s'",
        "kind = 'kill', target = 'holder', at = 'first-write-request + 100ms'",
    ];
    let blame = blame("redis", "jobs = 1, work = '3s..4s'", &faults.map(str::to_owned), 0);
    assert!(blame.contains("An outage, though perhaps a different one, recurs without the kill"), "{blame}");
}
