//! Verifies that advice suits the lock, and that each suggested change fixes its seed.

use fencepost_checker::history::{CheckDepth, FenceMode};
use fencepost_models::catalogue;
use fencepost_models::harness::run::run;
use fencepost_scenarios::execution::runner::{judge, run_seed};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::story::Story;
use fencepost_scenarios::verdict::trial::{Baseline, Goal, Outcome};
use fencepost_scenarios::{Row, Scenario};

pub fn tested(scenario: &Scenario, row: Row, seed: u64) -> Story {
    let config = scenario.run_config(row, seed);
    let output = run(&config);
    Story::tested(Baseline::new(scenario, &config, &judge(&config, &output).unwrap()), &output, None)
}

/// Parses a scenario in which two clients each write one debit to an unfenced ledger.
pub fn small(lock: &str, rest: &str) -> Scenario {
    let text = format!(
        "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['off']\n\
         [parameters]\nclients = 2\njobs = 1\n{rest}"
    );
    Scenario::parse("small", "small.toml", &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Checks the advice for seed 0 of a row, and returns the flags of its fixes.
fn verify(scenario: &Scenario, row: Row) -> Vec<String> {
    let config = scenario.run_config(row, 0);
    let output = run(&config);
    let before = judge(&config, &output).unwrap();
    let story = Story::tested(Baseline::new(scenario, &config, &before), &output, None);
    if story.advice().is_none() {
        assert!(story.subject().is_none(), "{} {row:?}", scenario.name);
        return Vec::new();
    }
    let text = story.ending().last().unwrap().paragraphs.join(" ");
    let context = format!("{} {} {:?}: {text}", scenario.name, row.lock.name, row.fence);
    let (lock, worker) = (&output.header.locks[0], &output.header.workers[0]);
    let persistence = &scenario.parameters_of(row.lock).get("redis_persistence").unwrap().written;
    for (applies, unwanted) in [
        (lock.by_session || !lock.service, &["enew", " lease"][..]),
        (worker.renew_every_ns.is_some(), &["Renew the lease", "renew=on"]),
        (worker.check != CheckDepth::None, &["immediately before each write", "=before-write"]),
        (worker.check == CheckDepth::Timer, &["with a timer", "=timer"]),
        (row.fence != FenceMode::Off, &["takes a fence"]),
        (row.lock.name.starts_with("red") && persistence == "always", &["Sync each"]),
        (row.lock.name.contains("sentinel-wait"), &["Wait for a replica"]),
    ] {
        assert!(!applies || !unwanted.iter().any(|words| text.contains(words)), "{context}");
    }
    assert_eq!(text.matches("--").count(), story.fixes().iter().flat_map(Change::parts).count(), "{context}");
    for fix in story.fixes() {
        let (scenario, row) = fix.apply(scenario, row).unwrap();
        let after = run_seed(&scenario.run_config(row, 0)).unwrap();
        let kind = story.subject().map(|subject| subject.kind);
        assert!(after.analysis.findings.iter().all(|finding| Some(finding.kind) != kind), "{fix}: {context}");
        assert!(after.digest != before.digest && !after.is_cut_off(), "{fix}: {context}");
    }
    story.fixes().iter().map(Change::to_string).collect()
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_advice_suits_every_lock_and_library() {
    let mut fixes = Vec::new();
    for lock in
        catalogue::locks().into_iter().chain(catalogue::libraries().iter().map(|library| &library.lock))
    {
        let idle = if lock.family.name.starts_with("postgres") { "postgres_idle_timeout = '4s'" } else { "" };
        let scenario = small(
            lock.name,
            &format!(
                "lease = '4s'\nwork = '9s'\nlimit = '50s'\nretry = '500ms'\n{idle}\n\
                 [[faults]]\nkind = 'isolate'\ntarget = 'holder'\nat = 'first-grant + 1s'\nduration = '7s'"
            ),
        );
        fixes.extend(verify(&scenario, scenario.rows()[0]));
    }
    for expected in [
        "--set lease=18s",
        "--set deadline_check=before-write",
        "--set postgres_idle_timeout=0s",
        "--fence version",
    ] {
        assert!(fixes.iter().any(|fix| fix == expected), "{expected} is not in {fixes:?}");
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn each_flag_removes_its_finding_in_every_scenario() {
    let mut fixes = 0;
    for builtin in builtin::all() {
        let scenario = builtin.scenario().unwrap();
        fixes += scenario.rows().into_iter().map(|row| verify(&scenario, row).len()).sum::<usize>();
    }
    assert!(fixes > 100, "{fixes}");
}

#[test]
fn a_clean_run_is_no_fix_if_its_fault_misses_or_its_work_is_unfinished() {
    let scenario = small(
        "redis-naive",
        "lease = '2s'\nwork = '5s'\nlimit = '1min'\npause = '1s'\n\
         [[faults]]\nkind = 'pause'\ntarget = 'client-1'\nat = '3s'\nduration = '$pause'",
    );
    let config = scenario.run_config(scenario.rows()[0], 0);
    let result = run_seed(&config).unwrap();
    let set = |name, value: &str| Change::Set(name, value.to_owned());
    for (change, outcome) in [
        (set("renew", "on"), Outcome::Fixed),
        (set("lease", "3s"), Outcome::Persists),
        (set("work", "10ms"), Outcome::FaultMissed),
        (set("deadline_check", "before-write"), Outcome::Unfinished),
        (set("lease", "2000ms"), Outcome::NotApplicable),
        (set("pause", "1ms"), Outcome::NotApplicable),
        (set("patroni_watchdog", "on"), Outcome::NotApplicable),
        (Change::Fence(FenceMode::Off), Outcome::NotApplicable),
        (Change::Fence(FenceMode::Idempotency), Outcome::NotApplicable),
    ] {
        assert_eq!(Baseline::new(&scenario, &config, &result).test(&change, Goal::Data), outcome, "{change}");
    }
}

#[test]
fn a_duplicate_tick_suggests_a_minimum_hold_and_an_idempotency_key() {
    let scenario = builtin::find("tick-skew").unwrap().scenario().unwrap();
    let story = tested(&scenario, scenario.rows()[0], 0);
    let [Change::Set("lock_at_least", hold), Change::Fence(FenceMode::Idempotency)] = story.fixes() else {
        panic!("{:?}", story.fixes())
    };
    assert!((200..=500).contains(&hold.trim_end_matches("ms").parse().unwrap()), "{hold}");
}
