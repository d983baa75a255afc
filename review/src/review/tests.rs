//! Fast forms of the root package's slow reviews. Each runs only the stages that decide its case.

use fencepost_checker::history::Event;
use fencepost_models::harness::run::run_compact;
use fencepost_scenarios::advice::remedy::Cause;
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Test;
use fencepost_scenarios::experiment::SEEDS;
use fencepost_scenarios::experiment::fitting::scaled;
use fencepost_scenarios::experiment::probe::Probe;
use fencepost_scenarios::failure::entries::schedule;
use fencepost_scenarios::verdict::Claim;
use fencepost_scenarios::verdict::safeguards::BlindRetry;

use super::runs::run_seeds;
use super::*;
use crate::hunt::Property;
use crate::review::runs::hunt_of;

fn design(lock: &str, fence: &str, settings: &str) -> Design {
    let mut scenario = Design::defaults();
    settings.split_whitespace().for_each(|setting| scenario.set(setting).unwrap());
    let filter =
        RowFilter { locks: vec![lock.to_owned()], fences: vec![fence.to_owned()], ..RowFilter::default() };
    Design::select(&scenario, &filter).unwrap().remove(0)
}

fn headline(design: &Design, test: Test) -> FaultTest {
    let probe = Probe::new(design, None).unwrap();
    let scenario = scaled(test, design, &probe, probe.outage(&PAUSE).unwrap()).unwrap();
    run_seeds(design, scenario, SEEDS, &hunt_of(design, Property::Data).unwrap(), &Options::default())
        .unwrap()
}

fn headlines(design: &Design) -> Assessment {
    Assessment::of_headlines(design, true, &Options::default()).unwrap()
}

fn challenged(design: &Design) -> Assessment {
    let mut assessment = headlines(design);
    assessment.challenge(None, &Options::default()).unwrap();
    assessment
}

#[test]
fn an_unaligned_schedule_fails_without_a_fault_and_its_fixes_hold_at_every_phase() {
    let scheduled = |settings: &[&str]| {
        let settings = Vec::from_iter(settings.iter().map(|setting| setting.to_string()));
        design("redis", "off", "lease=10s work=1s").amended(None, Some("tick"), &settings).unwrap()
    };
    let design = scheduled(&["schedule=fixed-rate", "tick_every=1min", "lock_at_least=5s"]);
    let assessment = headlines(&design);
    assert_eq!(assessment.cause_at_rest, Some(Cause::Entry(&schedule::UNALIGNED)));
    let fixes = assessment.failures().next().unwrap().fixes();
    assert_eq!(
        Vec::from_iter(fixes.iter().map(ToString::to_string)),
        ["--set schedule=cron", "--set lease=57000ms --set lock_at_least=57000ms", "--fence idempotency"]
    );
    for fix in &fixes[..2] {
        assert_eq!(headline(&design.with(fix).unwrap(), Test::Calm).runs_with_repeats(), 0, "{fix}");
    }
}

#[test]
fn a_changed_design_lacks_the_settings_that_a_review_would_refuse() {
    let timed =
        design("mysql-replicated-lease", "off", "mysql_semi_sync=after-sync mysql_semi_sync_timeout=1s");
    let set = |name, value: &str| fencepost_scenarios::file::change::Change::Set(name, value.to_owned());
    let strict = timed.with(&set("mysql_semi_sync", "strict")).unwrap();
    assert_eq!(Design::parse("fixed.toml", &strict.text()).unwrap().settings(), ["mysql_semi_sync=strict"]);
    assert!(strict.with(&set("mysql_semi_sync_timeout", "2s")).is_none());
}

#[test]
fn the_pause_outlasts_a_lock_delay() {
    let design = design("consul", "token", "consul_lock_delay=60s");
    assert_eq!(headline(&design, Test::Pause).outcome, Outcome::Overlapped);
}

#[test]
fn a_design_that_is_known_to_break_fails_its_headline() {
    for (lock, fence, fault) in [
        ("redlock", "off", Test::Pause),
        ("chubby", "off", Test::Pause),
        ("redis-sentinel", "token", Test::Failover),
    ] {
        let outcome = headline(&design(lock, fence, ""), fault).outcome;
        assert!(matches!(outcome, Outcome::Corrupted | Outcome::BadToken), "{lock}: {outcome:?}");
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_bad_token_that_only_the_hunt_finds_is_not_a_pass() {
    let mut assessment = headlines(&design("zookeeper-sequence", "token", "work=1s"));
    assert!(!assessment.has_bad_tokens());
    assessment.run_hunt(&Options::default()).unwrap();
    assert_eq!(assessment.defects(), [Defect::BadTokens]);
}

#[test]
fn redoing_a_job_after_a_restart_never_passes() {
    let assessment = headlines(&design("postgres-for-update", "off", "restart=redo work=300ms"));
    assert_eq!(assessment.other_faults(), Outcome::Corrupted);
    assert!(!assessment.defects().contains(&Defect::BlindRetries), "a run decides");
}

#[test]
fn a_delayed_write_decides_whether_its_retry_is_safe() {
    for (fence, load, is_lost) in [
        ("token-unnumbered", "", true),
        ("token-unnumbered", "clients=2 jobs=2", true),
        ("version", "", false),
    ] {
        let hunt =
            hunt_of(&design("redis", fence, &format!("retry_writes=recompute {load}")), Property::Data)
                .unwrap();
        let trials = aimed::retries(&hunt, BlindRetry::Write);
        let found = |trial| {
            (
                aimed::provokes(&hunt, trial, BlindRetry::Write),
                !hunt.observe(trial, None).unwrap().violations.is_empty(),
            )
        };
        assert_eq!(Vec::from_iter(trials.iter().map(found)), [(true, is_lost); 3], "{fence} {load}");
        assert!(!aimed::provokes(&hunt, &hunt.calm(0), BlindRetry::Write));
    }
}

#[test]
fn a_retry_overtakes_its_write_even_if_the_locks_library_multiplexes() {
    let hunt =
        hunt_of(&design("redisson", "off", "retry_writes=recompute data=shared"), Property::Data).unwrap();
    let trials = aimed::retries(&hunt, BlindRetry::Write);
    let is_overtaken = |trial| {
        let entries = run_compact(&hunt.config(trial)).entries;
        let applied = |op| {
            entries.iter().position(|entry| matches!(&entry.event, Event::Apply(apply) if apply.op == op))
        };
        entries.iter().any(|entry| match &entry.event {
            Event::Invoke(retry) => {
                applied(retry.op).is_some_and(|index| retry.retry_of.and_then(applied) > Some(index))
            }
            _ => false,
        })
    };
    assert!(
        trials.iter().any(|trial| aimed::provokes(&hunt, trial, BlindRetry::Write) && is_overtaken(trial))
    );
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_deployment_can_be_staged_for_every_lock_that_guards_a_ledger() {
    let locks = fencepost_models::catalogue::LOCKS.iter().filter(|lock| {
        // Without an append-only file, a client that sends WAITAOF never gets its lock.
        let has_aof = lock.family.settings.iter().any(|setting| setting.name == "redis_persistence");
        let settings = if has_aof { "redis_persistence=always" } else { "" };
        let hunt = hunt_of(&design(lock.name, "off", settings), Property::Data).unwrap();
        aimed::deployments(&hunt).is_empty()
    });
    assert_eq!(Vec::from_iter(locks.map(|lock| lock.name)), [""; 0]);
}

#[test]
fn a_deployment_stops_the_holder_as_its_write_commits() {
    for lock in ["redis", "postgres-for-update", "etcd"] {
        for (restart, is_corrupted) in [("restart=redo", true), ("restart=ask", false)] {
            let hunt = hunt_of(&design(lock, "version", restart), Property::Data).unwrap();
            let runs = Vec::from_iter(
                aimed::deployments(&hunt).iter().map(|trial| hunt.observe(trial, None).unwrap()),
            );
            assert!(runs.iter().all(|run| run.is_judged), "{lock} {restart}");
            assert_eq!(runs.iter().any(|run| !run.violations.is_empty()), is_corrupted, "{lock} {restart}");
        }
    }
}

#[test]
fn a_flush_is_called_harmless_only_if_the_fence_does_not_depend_on_redis() {
    for (fence, data, is_damaged) in
        [("version", "", false), ("token", "", true), ("version", "data=shared", true)]
    {
        let events = Events::of(&design("redis", fence, data), &Options::default()).unwrap();
        assert_eq!(events.is_damaged_by_flush, Some(is_damaged), "{fence} {data}");
    }
}

#[test]
fn a_missed_weak_spot_is_named_and_does_not_hold() {
    let design = design("redis-sentinel-wait", "version", "lease=5s work=1s sentinel_down_after=2s");
    let mut test = headline(&design, Test::Failover);
    test.record_clean_search(&design);
    assert_eq!((&test.outcome, test.weak_spot().unwrap().1), (&Outcome::NoneSeen, "wait-loses-election"));
}

#[test]
fn a_library_does_not_inherit_the_explanation_of_another_client() {
    for (lock, claim) in [("etcd-concurrency", Claim::Withstands), ("jetcd", Claim::NoneSeen)] {
        let design = design(lock, "off", "lease=10s");
        let mut test = headline(&design, Test::ClockStep);
        assert_eq!(test.claim(), Claim::NoneSeen, "{lock}");
        test.record_clean_search(&design);
        assert_eq!(test.claim(), claim, "{lock}");
    }
}

#[test]
fn a_search_refutes_a_clean_headline() {
    let clock_step = &challenged(&design("jetcd", "off", "lease=10s")).faults[1];
    assert_eq!((clock_step.corrupted_runs(), clock_step.claim()), (0, Claim::Fails));
}

#[test]
fn a_failover_close_to_the_limit_is_not_a_pass() {
    let design = design("redisson-sentinel", "version", "sentinel_down_after=55s lease=50s");
    assert!(headlines(&design.with_max_outage(60_000_000_000)).defects().contains(&Defect::MarginalOutage));
}

#[test]
fn a_standby_that_does_not_sync_a_commit_fails_for_data_beside_the_lock() {
    let settings = "patroni_synchronous_mode=on postgres_synchronous_commit=local";
    assert_eq!(
        headline(&design("postgres-patroni-for-update", "off", settings), Test::Failover).claim(),
        Claim::Fails
    );
}

#[test]
fn a_long_failover_is_fixed_by_the_setting_that_causes_it() {
    let design =
        design("redisson@managed", "version", "managed_dns_delay=8min").with_max_outage(420_000_000_000);
    let fixes = headlines(&design).outage_remedy.unwrap().fixes;
    assert!(fixes.iter().any(|fix| fix.to_string().contains("managed_dns_delay")), "{fixes:?}");
}

#[test]
fn a_changed_design_repeats_each_run_that_its_original_failed() {
    let (original, longer) = (headlines(&design("redis", "off", "")), design("redis", "off", "lease=11s"));
    let [alone, with_original] = [None, Some(&original)].map(|original| {
        let changed = headlines(&longer);
        Vec::from_iter(
            changed.failures_to_repeat(original).into_iter().map(|trial| (trial.seed, trial.faults)),
        )
    });
    assert!(original.failures().count() >= 3);
    for failure in original.failures() {
        let run =
            (failure.example.seed, failure.scenario.run_config(failure.row, failure.example.seed).faults);
        assert!(with_original.contains(&run) && !alone.contains(&run), "{}", failure.scenario.name);
    }
}

#[test]
fn a_scenario_that_breaks_the_family_is_tried_on_the_design() {
    let design = design("redisson-sentinel", "off", "");
    let leads = search::known(&design, &hunt_of(&design, Property::Data).unwrap());
    assert!(leads.iter().any(|(_, scenario)| *scenario == Some("wait-loses-election")));
}
