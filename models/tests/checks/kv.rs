//! Locks on the key-value server: correct ones are not blamed, and broken ones are.

use std::cell::Cell;
use std::time::Duration;

use fencepost_checker::analysis::{Analysis, Line, Promise};
use fencepost_checker::finding::{Blame, ClientBug, FindingKind};
use fencepost_checker::history::FenceMode;
use fencepost_models::base::rpc::NoReply;
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_models::systems::kv::{Kv, KvLock, Version, kv_lock};
use fencepost_sim::fault::{Fault, FaultKind, Share, Target};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use crate::support::cases;
use crate::support::faults::{MS, SECOND, at_point, at_time, every, pause_at, permanent, role};
use crate::support::runs::analysed;
use crate::swarm::faults;

const VARIANTS: &[&str] =
    &["timer", "age", "tombstone", "blind-put", "early", "no-put", "blind-renew", "no-renew", "blind-delete"];
const CORRECT: &[&str] = VARIANTS.split_at(3).0;
const BROKEN: &[&str] = VARIANTS.split_at(3).1;
const VARIANT: Setting = Setting::choice("test_variant", VARIANTS, "the algorithm or bug under test");
const LOCK: LockInfo = kv_lock::<TestLock>();

#[derive(Default)]
struct TestLock(Cell<Option<(Version, u64)>>);

impl KvLock for TestLock {
    const NAME: &str = "test";
    const SUMMARY: &str = "a lease with selectable bugs";
    const SETTINGS: &[Setting] = &[VARIANT];
    type Value = ();

    async fn acquire(&self, kv: &Kv) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await? else { return Ok(kv.put_if_absent(()).await?.is_some()) };
        let age = match kv.settings().choice(&VARIANT) {
            "blind-put" => return kv.put(()).await.map(|_| true),
            "no-put" => return Ok(true),
            "early" => kv.age(&item) * 5,
            "timer" => {
                let now_ns = kv.node().monotonic_ns();
                let seen =
                    self.0.get().filter(|seen| seen.0 == item.version).unwrap_or((item.version, now_ns));
                self.0.set(Some(seen));
                Duration::from_nanos(now_ns - seen.1)
            }
            _ => kv.age(&item),
        };
        Ok((item.owner.is_none() || age >= kv.lease())
            && kv.put_if_version(item.version, ()).await?.is_some())
    }

    async fn renew(&self, kv: &Kv) -> Result<bool, NoReply> {
        match (kv.settings().choice(&VARIANT), kv.get().await?.filter(|item| kv.owns(item))) {
            ("blind-renew", _) => kv.put(()).await.map(|_| true),
            (_, None) => Ok(false),
            ("no-renew", _) => Ok(true),
            (_, Some(item)) => Ok(kv.put_if_version(item.version, ()).await?.is_some()),
        }
    }

    async fn release(&self, kv: &Kv) -> Result<bool, NoReply> {
        match (kv.settings().choice(&VARIANT), kv.get().await?.filter(|item| kv.owns(item))) {
            ("blind-delete", _) => kv.delete().await.map(|()| true),
            (_, None) => Ok(false),
            ("tombstone", Some(item)) => Ok(kv.put_if_version(item.version, ()).await?.is_some()),
            (_, Some(item)) => kv.delete_if_version(item.version).await,
        }
    }
}

const COUNTER: Setting = Setting::choice("test_token", &["kept", "restarts", "clock"], "the token's source");

/// A correct lease whose value is its token.
#[derive(Default)]
struct MintingLock;

impl KvLock for MintingLock {
    const NAME: &str = "minting";
    const SUMMARY: &str = "a lease with its own tokens";
    const SETTINGS: &[Setting] = &[COUNTER];
    const OWN_TOKEN: Option<fn(&u64) -> u64> = Some(|value| *value);
    type Value = u64;

    async fn acquire(&self, kv: &Kv<u64>) -> Result<bool, NoReply> {
        let after = |last: u64| match kv.settings().choice(&COUNTER) {
            "clock" => kv.node().wall_ns().unsigned_abs(),
            _ => last + 1,
        };
        let Some(item) = kv.get().await? else { return Ok(kv.put_if_absent(after(0)).await?.is_some()) };
        if item.owner.is_some() && kv.age(&item) < kv.lease() {
            return Ok(false);
        }
        if kv.settings().choice(&COUNTER) == "restarts" {
            return Ok(
                kv.delete_if_version(item.version).await? && kv.put_if_absent(after(0)).await?.is_some()
            );
        }
        Ok(kv.put_if_version(item.version, after(item.value)).await?.is_some())
    }

    async fn renew(&self, kv: &Kv<u64>) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await? else { return Ok(false) };
        Ok(kv.owns(&item) && kv.put_if_version(item.version, item.value).await?.is_some())
    }

    async fn release(&self, kv: &Kv<u64>) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) else { return Ok(false) };
        Ok(kv.put_if_version(item.version, item.value).await?.is_some())
    }
}

fn minting(source: &str, faults: &[Fault]) -> RunConfig {
    const LOCK: LockInfo = kv_lock::<MintingLock>();
    let mut config = RunConfig::new(0, &LOCK, catalogue::workload("ledger").unwrap(), FenceMode::Token);
    config.settings.choose(&COUNTER, source);
    RunConfig { faults: faults.to_vec(), ..config }
}

fn config(variant: &str, faults: &[Fault]) -> RunConfig {
    let mut config = RunConfig::new(0, &LOCK, catalogue::workload("ledger").unwrap(), FenceMode::Off);
    config.settings.choose(&VARIANT, variant);
    RunConfig { faults: faults.to_vec(), ..config }
}

fn check(config: &RunConfig) -> Analysis {
    let (_, analysis) = analysed(config);
    assert!(!analysis.blame.unexplained, "{:?}", analysis.findings);
    analysis
}

fn over_seeds(config: RunConfig) -> Vec<Analysis> {
    assert!(run(&config).faults_fired.iter().all(|fired| *fired));
    (0..12).map(|seed| check(&RunConfig { seed, ..config.clone() })).collect()
}

fn pause(point: &str) -> Fault {
    pause_at("holder", point, 15 * SECOND)
}

fn on_server(kind: FaultKind, at_ms: i64, duration_ns: Option<i64>) -> Fault {
    let target = Target::Some { role: "server".into(), share: Share::One };
    Fault { kind, target, trigger: at_time(at_ms * MS), duration_ns }
}

#[test]
fn correct_locks_finish_every_workload() {
    for variant in CORRECT {
        for workload in catalogue::WORKLOADS {
            let config = RunConfig { workload, ..config(variant, &[]) };
            let analysis = check(&config);
            assert_eq!((analysis.findings_total, analysis.counts.jobs_finished), (0, config.planned_jobs()));
        }
    }
}

#[test]
fn a_paused_holder_loses_debits_unless_fenced() {
    for variant in CORRECT {
        let config = config(variant, &[pause("before-write")]);
        let runs = over_seeds(config.clone());
        assert!(runs.iter().any(|run| run.counts.lost_debits > 0));
        assert!(runs.iter().all(|run| run.blame.holder && !run.blame.client && !run.blame.service));
        let runs = over_seeds(RunConfig { fence: FenceMode::Token, ..config });
        assert!(runs.iter().all(|run| run.counts.lost_debits == 0 && run.contract.tokens == Line::Kept));
    }
}

#[test]
fn a_lock_may_have_no_tokens() {
    let analysis = check(&RunConfig { lock: &LockInfo { tokens: false, ..LOCK }, ..config("age", &[]) });
    assert_eq!((analysis.contract.tokens, analysis.counts.jobs_finished), (Line::NotApplicable, 12));
}

#[test]
fn a_correct_counter_of_its_own_fences_a_paused_holder() {
    let runs = over_seeds(minting("kept", &[pause("before-write")]));
    assert!(runs.iter().any(|run| run.counts.double_holders > 0));
    for run in runs {
        assert_eq!(
            (run.contract.tokens, run.counts.token_faults, run.counts.lost_debits),
            (Line::Kept, 0, 0)
        );
        assert!(!run.blame.client);
    }
}

#[test]
fn bad_tokens_of_its_own_are_blamed_on_the_client() {
    let pause = pause("before-write");
    let behind =
        permanent(FaultKind::ClockStep { by_ns: -60 * SECOND }, every("client"), at_time(5 * SECOND));
    // A falling token does harm only if the newer holder gets to write, which a fenced read would prevent.
    let clock = RunConfig { fence: FenceMode::Write, ..minting("clock", &[behind, pause.clone()]) };
    for config in [minting("restarts", &[pause]), clock] {
        let (source, runs) = (config.settings.choice(&COUNTER), over_seeds(config));
        assert!(runs.iter().all(|run| run.contract.broken() == [Promise::Tokens]), "{source}");
        assert!(runs.iter().all(|run| !run.blame.token && !run.blame.service), "{source}");
        let mut losses = runs
            .iter()
            .flat_map(|run| &run.findings)
            .filter(|finding| finding.kind == FindingKind::LostDebit);
        assert!(
            losses.any(|loss| matches!(loss.blame, Blame::ClientBug { bug: ClientBug::Token(_), .. })),
            "{source}"
        );
    }
}

#[test]
fn each_bug_is_blamed_on_the_client() {
    for variant in BROKEN {
        let work = Duration::from_secs(2)..=Duration::from_secs(12);
        let point = if *variant == "blind-renew" { "work" } else { "before-write" };
        let runs = over_seeds(RunConfig { work, ..config(variant, &[pause(point)]) });
        assert!(runs.iter().any(|run| run.counts.double_holders > 0 && run.blame.client), "{variant}");
        assert!(runs.iter().all(|run| !run.blame.service), "{variant}");
    }
}

#[test]
fn a_server_clock_step_breaks_only_locks_that_read_that_clock() {
    let step = [on_server(FaultKind::ClockStep { by_ns: 60 * SECOND }, 300, None)];
    assert!(over_seeds(config("timer", &step)).iter().all(|run| run.findings_total == 0));
    assert!(over_seeds(config("age", &step)).iter().all(|run| run.blame.service && !run.blame.client));
}

#[test]
fn a_grant_survives_a_power_loss_unless_fsync_lies() {
    let faults =
        [on_server(FaultKind::PowerOff, 400, Some(SECOND / 10)), on_server(FaultKind::LyingFsync, 20, None)];
    let runs = over_seeds(config("timer", &faults[..1]));
    assert!(runs.iter().all(|run| run.findings_total == 0 && run.counts.jobs_finished == 12));
    let runs = over_seeds(config("timer", &faults));
    assert!(runs.iter().any(|run| run.blame.service) && runs.iter().all(|run| !run.blame.client));
}

#[test]
fn a_batch_worker_remembers_versions_between_attempts() {
    let config = config("timer", &[permanent(FaultKind::Kill, role("holder"), at_point("work", 1))]);
    let analysis = check(&RunConfig { workload: catalogue::workload("batch").unwrap(), ..config });
    assert_eq!(analysis.counts.jobs_finished, 4);
}

fn configs(variants: &'static [&'static str]) -> impl Strategy<Value = RunConfig> {
    let fence = select(&[FenceMode::Off, FenceMode::Write, FenceMode::Token, FenceMode::Version]);
    let crash = (select(vec![FaultKind::PowerOff, FaultKind::RestoreBackup]), 0_i64..20_000, 1..5 * SECOND);
    (
        select(variants),
        select(&["ledger", "invoice"]),
        fence,
        any::<u64>(),
        2_u64..11,
        faults(&config(variants[0], &[])),
        prop::option::of(crash),
    )
        .prop_map(|(variant, workload, fence, seed, lease_s, mut faults, crash)| {
            faults.extend(crash.map(|(what, at_ms, lasts_ns)| on_server(what, at_ms, Some(lasts_ns))));
            let (workload, lease) = (catalogue::workload(workload).unwrap(), Duration::from_secs(lease_s));
            RunConfig { seed, workload, fence, lease, attempts: 20, ..config(variant, &faults) }
        })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..cases(200) })]

    #[test]
    fn random_faults_cause_no_false_blame(config in configs(CORRECT)) {
        prop_assert_eq!(run(&config).entries, run(&config).entries);
        let analysis = check(&config);
        let has = |test: fn(&FaultKind) -> bool| config.faults.iter().any(|fault| test(&fault.kind));
        let drifts = has(|what| matches!(what, FaultKind::ClockRate { .. }));
        let steps = has(|what| matches!(what, FaultKind::ClockStep { .. }));
        let uses_timer = config.settings.choice(&VARIANT) == "timer";
        for finding in &analysis.findings {
            let Blame::ClientBug { bug, .. } = finding.blame else { continue };
            let is_true = match bug {
                // As with the built-in locks, the worker keeps working until its check before the write.
                ClientBug::Overstayed | ClientBug::StayedAfterLoss => true,
                // A waiter whose timer runs fast does take over early.
                ClientBug::ExtendedAnothersTenure => uses_timer && drifts,
                _ => false,
            };
            prop_assert!(is_true, "{:?}", finding);
        }
        prop_assert_ne!(analysis.contract.exclusion, Line::Broken);
        if config.trusts_disks() {
            prop_assert_eq!(analysis.counts.token_faults, 0);
            if !drifts && (uses_timer || !steps) {
                prop_assert!(!analysis.blame.service);
                prop_assert_ne!(analysis.contract.tenure, Line::Broken);
                prop_assert_ne!(analysis.contract.truth, Line::Broken);
            }
        }
    }

    #[test]
    fn random_faults_do_not_break_a_correct_counter_of_its_own(config in configs(CORRECT)) {
        let own = minting("kept", &[]);
        let config = RunConfig { lock: own.lock, settings: own.settings, ..config };
        let analysis = check(&config);
        if config.trusts_disks() {
            prop_assert_eq!(analysis.counts.token_faults, 0);
            prop_assert_ne!(analysis.contract.tokens, Line::Broken);
        }
    }

    #[test]
    fn random_faults_leave_broken_locks_explainable(config in configs(BROKEN)) {
        check(&config);
    }
}
