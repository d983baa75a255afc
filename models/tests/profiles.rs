//! A lock behaves as its profile declares, whatever its name.

use fencepost_models::catalogue::{self, LOCKS, WORKLOADS, behaviour};
use fencepost_models::harness::run::run;
use fencepost_models::prelude::*;
use fencepost_models::systems::none::NoService;

fn built_in() -> impl Iterator<Item = &'static LockInfo> {
    LOCKS.iter().chain(catalogue::libraries().iter().map(|it| &it.lock))
}

fn custom(name: &'static str) -> LockInfo {
    let family = Family { name, aims: &FaultTargets::NOTHING, settings: &[], run: run_with::<NoService> };
    LockInfo { name, family: Box::leak(Box::new(family)), ..*catalogue::lock("none").unwrap() }
}

#[test]
fn a_correction_keeps_the_client_and_the_deployment() {
    let rest = |it: &LockInfo| (it.family.name, it.check, it.renews, it.data == DataPlacement::Elsewhere);
    for lock in built_in() {
        let Some(name) = lock.profile().corrected else { continue };
        let corrected = catalogue::lock(name).expect(name);
        assert!(corrected != lock && rest(corrected) == rest(lock), "{}", lock.name);
        let is_library = |it| catalogue::base_lock(it) != it;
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
