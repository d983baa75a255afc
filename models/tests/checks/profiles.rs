//! A lock behaves as its profile declares, whatever its name.

use std::env;
use std::process::Command;
use std::time::Duration;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::base::fault_targets::FaultTargets;
use fencepost_models::base::setting::Settings;
use fencepost_models::catalogue::{self, Catalogue, LOCKS, WORKLOADS, behaviour};
use fencepost_models::client::lock::{DataPlacement, Family, LockInfo};
use fencepost_models::client::profile::{Lifetime, Profile};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{run, run_with};
use fencepost_models::resources::fence;
use fencepost_models::systems::none::NoService;
use fencepost_models::systems::zookeeper;
use fencepost_sim::EngineKind;

fn built_in() -> impl Iterator<Item = &'static LockInfo> {
    LOCKS.iter().chain(catalogue::libraries().iter().map(|library| &library.lock))
}

fn custom(name: &'static str) -> LockInfo {
    let family = Family {
        name,
        fault_targets: &FaultTargets::NOTHING,
        settings: &[],
        profile: Profile::assumed,
        run: run_with::<NoService>,
    };
    LockInfo { name, family: Box::leak(Box::new(family)), ..*catalogue::lock("none").unwrap() }
}

#[test]
fn a_correction_keeps_the_client_and_the_deployment() {
    let rest =
        |lock: &LockInfo| (lock.family.name, lock.check, lock.renews, lock.data == DataPlacement::Separate);
    for lock in built_in() {
        let Some(name) = lock.profile().corrected else { continue };
        let corrected = catalogue::lock(name).expect(name);
        assert!(corrected != lock && rest(corrected) == rest(lock), "{}", lock.name);
        let is_library = |lock| catalogue::base_lock(lock) != lock;
        assert_eq!(is_library(corrected), is_library(lock), "{}", lock.name);
    }
}

#[test]
fn a_replicated_lock_has_replicas() {
    for lock in built_in() {
        let Some(name) = lock.profile().replicated else { continue };
        assert!(catalogue::lock(name).expect(name).profile().has_async_replicas, "{}", lock.name);
        assert!(!lock.profile().has_async_replicas, "{}", lock.name);
    }
}

#[test]
fn a_custom_lock_follows_its_profile() {
    let mut lease = Profile::new(Lifetime::Renewable);
    lease.renewal_interval = Some((1, 5));
    let declared = [("declares-lease", lease), ("declares-session", Profile::new(Lifetime::Connection))];
    let mut all = Catalogue::builtin().with(custom("declares-nothing")).unwrap();
    for (name, profile) in declared {
        all = all.with_profile(custom(name), profile).unwrap();
    }
    all.install().unwrap();
    for (name, has_lease, every_ns) in [
        ("declares-lease", true, Some(2_000_000_000)),
        ("declares-session", false, None),
        ("declares-nothing", true, None),
    ] {
        let lock = catalogue::lock(name).unwrap();
        let mut config = RunConfig::new(0, lock, &WORKLOADS[0], FenceMode::Off);
        config.settings.choose(&behaviour::RENEW, "on");
        assert_eq!(behaviour::has_lease(lock), has_lease, "{name}");
        assert_eq!(run(&config).header.workers[0].renew_every_ns, every_ns, "{name}");
        assert_eq!(config.unsupported().is_empty(), every_ns.is_some(), "{name}");
    }
}

#[test]
fn a_profile_is_validated_and_cannot_be_replaced() {
    let (lock, mut profile) = (custom("declares-once"), Profile::new(Lifetime::Renewable));
    Catalogue::builtin().with_profile(lock, profile).unwrap().install().unwrap();
    assert!(Catalogue::builtin().with(lock).unwrap().install().is_err());
    profile.renewal_interval = Some((1, 0));
    let error = Catalogue::builtin().with_profile(custom("declares-zero"), profile).unwrap_err();
    assert!(error.to_string().ends_with("a fraction between 0 and 1"), "{error}");
}

/// Runs a literal that no function of the catalogue has had a part in.
#[test]
#[ignore = "the next test runs it in a process of its own"]
fn run_a_literal() {
    let (ms, secs) = (Duration::from_millis, Duration::from_secs);
    let config = RunConfig {
        engine: EngineKind::Native,
        seed: 0,
        lock: &zookeeper::LOCKS[0],
        fence: FenceMode::Off,
        workload: &WORKLOADS[0],
        clients: 1,
        jobs: 1,
        lease: secs(180),
        renewals: 2,
        work: ms(1)..=ms(1),
        retry: ms(1)..=ms(1),
        latency: ms(1)..=ms(1),
        timeout: secs(1),
        tick_every: secs(1),
        lock_at_least: secs(0),
        attempts: 1,
        give_up_after: secs(9),
        retry_writes: RetryPolicy::Never,
        restart: RestartPolicy::Forget,
        fsync: ms(1)..=ms(1),
        drift_ppm: 0..=0,
        clock_offset_ns: 0..=0,
        amount: 1,
        balance: 1,
        limit: secs(60),
        reseed: None,
        faults: Vec::new(),
        settings: Settings::default(),
        make_fence: fence::fence,
    };
    // Only the profile says that the servers cap a session at 40 s.
    assert_eq!(config.renew_every(), Some(secs(20)));
    assert_eq!(run(&config).header.workers[0].renew_every_ns, Some(20_000_000_000));
}

#[test]
fn a_built_in_lock_has_its_profile_before_the_catalogue_is_used() {
    let mut test = Command::new(env::current_exe().unwrap());
    let output = test.args(["--ignored", "--exact", "profiles::run_a_literal"]).output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("ok. 1 passed"), "{report}");
}
