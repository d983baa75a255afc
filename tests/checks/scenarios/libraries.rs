//! Libraries and composable client behaviour.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use fencepost_checker::history::{CheckDepth, FenceMode, TokenOrigin};
use fencepost_models::catalogue::{self, LOCKS, behaviour};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::output::saved::SavedRun;
use fencepost_scenarios::{Row, Scenario};

/// A holder that is partitioned from the servers during a job that outlasts its lease.
const PARTITION: &str = r#"
format = 1
title = "Partition"
description = "The holder loses its servers."
locks = ["consul", "consul-api", "curator"]
parameters = { clients = 2, jobs = 1, work = "70s" }
faults = [{ kind = "cut", target = "holder", to = "all servers", at = "first-grant + 1s", duration = "90s" }]
"#;

fn scenario(name: &str, settings: &str) -> Scenario {
    let mut scenario = match name {
        "partition" => Scenario::parse(name, name, PARTITION).unwrap(),
        _ => builtin::load(name).unwrap(),
    };
    settings.split_whitespace().for_each(|flag| scenario.set(flag).unwrap());
    scenario
}

fn row(lock: &str) -> Row {
    Row {
        lock: catalogue::lock(lock).unwrap(),
        fence: FenceMode::Off,
        workload: catalogue::workload("ledger").unwrap(),
    }
}

fn config(name: &str, lock: &str, settings: &str) -> RunConfig {
    scenario(name, settings).run_config(row(lock), 0)
}

fn loses_debits(name: &str, lock: &str, settings: &str) -> bool {
    runner::run_seed(&config(name, lock, settings)).unwrap().analysis.counts.lost_debits > 0
}

/// Returns the exit code, and stdout and stderr on one line.
fn fencepost(arguments: &str) -> (i32, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_fencepost")).args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (
        output.status.code().unwrap(),
        text.split_whitespace().filter(|word| *word != "\\").collect::<Vec<_>>().join(" "),
    )
}

/// Against real servers, pottery 3.0.1 lost debits in 20 of 20 such runs.
#[test]
fn pottery_loses_debits_when_work_outlasts_the_lease() {
    let settings = "lease=1s work=1200ms..1500ms";
    let calm = scenario("calm", settings);
    for seed in 0..20 {
        assert!(
            runner::run_seed(&calm.run_config(row("pottery"), seed)).unwrap().analysis.counts.lost_debits > 0
        );
    }
    assert!(!loses_debits("calm", "pottery", &format!("{settings} renew=on")));
    assert!(!loses_debits("calm", "redlock", settings));
}

#[test]
fn a_long_job_breaks_exactly_the_libraries_that_let_a_lease_expire() {
    for lock in catalogue::libraries().iter().map(|library| &library.lock) {
        let expires = behaviour::has_lease(lock) && !lock.renews;
        assert_eq!(
            loses_debits("calm", lock.name, "clients=2 jobs=1 lease=10s work=15s"),
            expires,
            "{}",
            lock.name
        );
    }
}

#[test]
fn a_library_run_declares_its_behaviour_and_can_be_saved() {
    let calm = scenario("calm", "clients=1 jobs=1");
    for library in catalogue::libraries() {
        let row = row(library.lock.name);
        assert_eq!(*row.lock, library.lock, "a lock hides this library");
        let config = calm.run_config(row, 0);
        let plain = RunConfig::new(0, row.lock, row.workload, row.fence);
        assert_eq!((plain.lease, &plain.retry), (config.lease, &config.retry));

        let header = run(&config).header;
        assert_eq!(header.workers[0].check, row.lock.check);
        assert_eq!(header.workers[0].renew_every_ns.map(Duration::from_nanos), config.renew_every());
        assert_eq!(header.locks[0].tokens != TokenOrigin::None, row.lock.tokens);

        let digest = runner::run_seed(&config).unwrap().digest;
        let (_, _, restored) = SavedRun::new(&calm, row, &config, digest).restore(Path::new("run")).unwrap();
        assert_eq!(runner::run_seed(&restored).unwrap().digest, digest);
    }
}

#[test]
fn settings_reproduce_the_named_variants() {
    for (lock, settings, variant) in [
        ("redis", "renew=off deadline_check=off", "redis-naive"),
        ("redis", "deadline_check=timer", "redis-timer"),
        ("redis-naive", "renew=on deadline_check=before-write", "redis"),
        ("etcd", "renew=off", "etcd-no-keepalive"),
        ("consul-monitor-only", "deadline_check=before-write", "consul"),
        ("postgres-lease", "renew=off deadline_check=off", "postgres-lease-no-renewal"),
    ] {
        let digest = |lock, settings| runner::run_seed(&config("gc-pause", lock, settings)).unwrap().digest;
        assert_eq!(digest(lock, settings), digest(variant, ""), "{lock} {settings}");
    }
}

#[test]
fn every_lock_follows_a_setting_or_says_why_not() {
    for (settings, every, check) in [
        ("renew=off deadline_check=timer", None, CheckDepth::Timer),
        ("renew_every=1s deadline_check=off tokens=off", Some(1_000_000_000), CheckDepth::None),
    ] {
        let pause = scenario("gc-pause", &format!("clients=2 jobs=1 limit=40s {settings}"));
        for lock in LOCKS.iter() {
            let config = pause.run_config(row(lock.name), 0);
            let output = run(&config);
            runner::judge(&config, &output).unwrap();
            let is_named = |prefix| config.unsupported().iter().any(|(name, _)| name.starts_with(prefix));
            let worker = &output.header.workers[0];
            assert_eq!(worker.renew_every_ns != every, is_named("renew"), "{}", lock.name);
            assert_eq!(worker.check != check, is_named("deadline_check"), "{}", lock.name);
        }
    }
}

#[test]
fn renewal_intervals_follow_upstream_unless_they_are_set() {
    for (lock, settings, ms) in [
        ("client-go", "", 2_000),
        ("kubernetes", "lease=15s", 2_000),
        ("kubernetes", "lease=15s renewals=3", 5_000),
        ("consul", "lease=15s", 7_500),
        ("redisson", "", 10_000),
        ("redisson", "lease=3s", 1_000),
        ("distributedlock-redis", "", 9_000),
        ("pottery", "renewals=2 renew_every=4s", 4_000),
    ] {
        assert_eq!(
            config("calm", lock, settings).renew_every(),
            Some(Duration::from_millis(ms)),
            "{lock} {settings}"
        );
    }
    assert!(scenario("partition", "renewals=3").is_modified());
}

#[test]
fn etcd_keepalives_follow_the_chosen_interval() {
    let loses = |every| {
        loses_debits("calm", "etcd-concurrency", &format!("lease=5s jobs=1 work=12s renew_every={every}"))
    };
    assert_eq!((loses("3s"), loses("8s")), (false, true));
}

#[test]
fn a_partitioned_holder_without_a_deadline_check_keeps_writing() {
    for lock in ["consul-api", "curator"] {
        assert!(loses_debits("partition", lock, ""), "{lock}");
        assert!(!loses_debits("partition", lock, "deadline_check=before-write"), "{lock}");
    }
}

#[test]
fn a_consul_health_check_ends_a_session_before_its_ttl() {
    assert!(loses_debits("partition", "consul-api", "work=38s"));
    assert!(!loses_debits("partition", "consul-api", "work=38s consul_check_fails_after=0s"));
}

#[test]
fn an_isolated_primary_grants_redisson_locks_once_its_replicas_time_out() {
    let loses = |lock, limit| loses_debits("token-reuse", lock, &format!("jobs=40 away=100s limit={limit}"));
    assert!(loses("redisson-sentinel", "90s"));
    assert!(!loses("redisson-sentinel", "55s"));
    assert!(!loses("redis-sentinel-wait", "90s"));
}

#[test]
fn a_stalled_leader_revokes_leases_up_to_etcd_3_5_12() {
    let breaks_contract = |version| {
        let stalled = scenario("etcd-stalled-leader-revokes", &format!("etcd_version={version}"));
        let analysis = |seed| runner::run_seed(&stalled.run_config(row("etcd"), seed)).unwrap().analysis;
        (0..5).any(|seed| !analysis(seed).contract.broken().is_empty())
    };
    assert_eq!((breaks_contract("3.5.12"), breaks_contract("current")), (true, false));
}

#[test]
fn token_fences_need_a_client_that_uses_tokens() {
    let has_token_fence = |lock: &str, settings| {
        let wanted = RowFilter { locks: vec![lock.to_owned()], ..RowFilter::default() };
        let rows = Selection::of(&scenario("calm", settings), &wanted).unwrap().rows;
        rows.iter().any(|(row, _)| row.fence.promise().has_bar())
    };
    assert!(has_token_fence("redisson-fenced", ""));
    assert!(!has_token_fence("redisson", "") && !has_token_fence("redis", "tokens=off"));
}

#[test]
fn an_expectation_that_loses_its_rows_is_named() {
    let is_named = |settings| {
        let file =
            Scenario::parse("file", "file", scenario("gc-pause", settings).source_with_overrides()).unwrap();
        file.setting_notes(&file.locks).iter().any(|note| note.contains("is not judged"))
    };
    assert_eq!((is_named("tokens=off"), is_named("renew=off")), (true, false));
}

#[test]
fn a_library_inherits_faults_but_no_claims() {
    let (failover, library, base) = (scenario("failover", ""), row("curator").lock, row("zookeeper").lock);
    assert_eq!(failover.faults_of(library), failover.faults_of(base));
    assert!(failover.explanation_of(base).is_some() && failover.explanation_of(library).is_none());
    let wanted =
        RowFilter { locks: vec!["curator".to_owned(), "redisson".to_owned()], ..RowFilter::default() };
    let pause = scenario("gc-pause", "");
    assert!(!Selection::of(&pause, &wanted).unwrap().is_judged(&pause));
    let printed = Scenario::parse("printed", "printed", &pause.narrowed(&wanted).unwrap()).unwrap();
    assert!(printed.locks[0] == library && printed.expectations.is_empty());
}

#[test]
fn the_command_line_states_or_refuses_each_setting() {
    for (flags, code, expected) in [
        ("--library redisson --library pottery", 0, "lease=10s instead of its default 30s"),
        ("--library pottery", 0, "--seed 0 --library pottery"),
        ("--lock redis --lock zookeeper --set renew=off", 0, "renew=off does not apply to zookeeper"),
        ("--library curator --set lease=3min", 0, "curator grant a lease of at most 40 s"),
        ("--library pottery --set renewals=2", 0, "renewals=2 does not apply to pottery"),
        ("--lock postgres-advisory --set renew=on", 2, "the lock has no lease"),
        ("--library redisson --set tokens=on", 2, "a grant has no token"),
        ("--library redisson --fence write", 2, "need a lock with tokens"),
        ("--lock redis --vary tokens=on,off", 2, "some of the fences need tokens"),
        ("--library redison", 2, "did you mean `redisson`"),
        ("--library etcd", 2, "use `--lock etcd`"),
    ] {
        let (exit, text) = fencepost(&format!("scenario gc-pause --seeds 1 --workload ledger {flags}"));
        assert!(exit == code && text.contains(expected), "{flags}: {exit}: {text}");
    }
    let (exit, text) = fencepost("replay gc-pause --library redisson");
    assert!(exit == 0 && text.contains("lock redisson") && !text.contains("token 3"), "{text}");
}
