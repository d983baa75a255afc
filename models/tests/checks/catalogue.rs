//! Registration of custom locks. The registry is process-wide, so each test uses its own names.

use fencepost_models::base::fault_targets::FaultTargets;
use fencepost_models::base::setting::Setting;
use fencepost_models::catalogue::{self, Catalogue, CatalogueError, LOCKS};
use fencepost_models::client::lock::{Family, LockInfo};
use fencepost_models::client::profile::Profile;
use fencepost_models::harness::run::run_with;
use fencepost_models::systems::none::NoService;
use fencepost_models::systems::redis::Redis;

fn lock(name: &'static str, family: &'static str, settings: &[Setting]) -> LockInfo {
    let family = Family {
        name: family,
        fault_targets: &FaultTargets::NOTHING,
        settings: settings.to_vec().leak(),
        profile: Profile::assumed,
        run: run_with::<NoService>,
    };
    LockInfo { name, family: Box::leak(Box::new(family)), ..*catalogue::lock("none").unwrap() }
}

fn install(locks: &[LockInfo]) -> Result<(), CatalogueError> {
    locks.iter().copied().try_fold(Catalogue::builtin(), Catalogue::with)?.install()
}

#[test]
fn concurrent_installs_add_a_lock_once() {
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| install(&[lock("once", "once", &[]), lock("once-b", "once", &[])]).unwrap());
        }
    });
    let locks = catalogue::locks();
    assert!(locks[..LOCKS.len()].iter().copied().eq(LOCKS.iter()));
    assert_eq!(locks.iter().filter(|lock| lock.family.name == "once").count(), 2);
    assert_eq!(catalogue::families().filter(|family| family.name == "once").count(), 1);
    assert!(catalogue::lock("once-b").is_some());
}

#[test]
fn a_different_implementation_under_an_installed_name_installs_nothing() {
    let first = lock("taken", "taken", &[]);
    install(&[first]).unwrap();
    let family = Box::leak(Box::new(Family { run: run_with::<Redis>, ..*first.family }));
    let error = install(&[lock("bystander", "bystander", &[]), LockInfo { family, ..first }]).unwrap_err();
    assert_eq!(error.to_string(), "cannot register lock `taken`: another lock already has this name");
    assert!(catalogue::lock("bystander").is_none());
}

#[test]
fn invalid_definitions_are_rejected() {
    let count = |name| Setting::count(name, 1, (0, 5), "");
    for (lock, expected) in [
        (lock("", "x", &[]), "lock ``: use lowercase"),
        (lock("My Lock", "x", &[]), "lock `My Lock`: use lowercase"),
        (lock("x", "x*", &[]), "family `x*`: use lowercase"),
        (lock("raft", "x", &[]), "reserved"),
        (lock("default", "x", &[]), "reserved"),
        (lock("none", "x", &[]), "reserved"),
        (lock("x", "redis", &[]), "reserved"),
        (LockInfo { name: "x", ..*catalogue::lock("etcd").unwrap() }, "built-in family"),
        (lock("x", "x", &[count("lease")]), "prefix"),
        (lock("x", "x", &[count("drift_ppm")]), "reserved"),
        (lock("x", "x", &[count("x_a"), count("x_a")]), "twice"),
        (lock("x", "x", &[Setting::count("x_a", 9, (0, 5), "")]), "default"),
        (lock("x", "x", &[Setting::choice("x_a", &[], "")]), "empty"),
    ] {
        let error = Catalogue::builtin().with(lock).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let first = Catalogue::builtin().with(lock("one", "ones", &[count("one_a")])).unwrap();
    for (lock, expected) in [
        (lock("one", "x", &[]), "another lock"),
        (lock("ones", "x", &[]), "lock `ones`: another family"),
        (lock("x", "ones", &[]), "another family"),
        (lock("x", "one", &[]), "another lock"),
        (lock("x", "x", &[Setting::count("one_a", 2, (0, 5), "")]), "a different setting"),
    ] {
        let error = first.clone().with(lock).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(install(&[lock("x", "x", &[]); 2]).is_err());
}
