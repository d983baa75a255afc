//! A program that was written for a release keeps the names that built-in locks have taken since.

use std::env;
use std::process::Command;

use fencepost::prelude::*;
use fencepost_models::catalogue::{self, LOCKS};
use fencepost_models::client::lock::Family;
use fencepost_review::matrix;
use fencepost_scenarios::definition::parameters::known;
use fencepost_scenarios::execution::runner::run_seed;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Row, Scenario};

use super::{LOCK, TAKEOVER};

const CASE: &str = "FENCEPOST_TEST_COLLISION";

/// Returns a custom lock with these names of its own, its family and its setting.
fn custom([name, family, setting]: [&'static str; 3]) -> &'static LockInfo {
    let settings = vec![Setting { name: setting, ..TAKEOVER }].leak();
    let family = Box::leak(Box::new(Family { name: family, settings, ..*LOCK.family }));
    Box::leak(Box::new(LockInfo { name, family, ..LOCK }))
}

/// Returns each way in which a custom lock can collide with a recent family, with a lock of that family.
fn collisions() -> Vec<(&'static LockInfo, [&'static str; 3])> {
    let mut cases = Vec::new();
    for family in
        catalogue::families().filter(|family| catalogue::is_built_in(family) && catalogue::is_recent(family))
    {
        let locks = Vec::from_iter(LOCKS.iter().filter(|lock| lock.family == family));
        let released = LOCKS.iter().filter(|lock| !catalogue::is_recent(lock.family));
        let shared = Vec::from_iter(released.flat_map(|lock| lock.family.settings));
        let own = family.settings.iter().find(|setting| !shared.contains(setting));
        cases.push((locks[0], [family.name, family.name, "mine_wait"]));
        cases.push((locks[0], [locks[locks.len() - 1].name, "mine", "mine_wait"]));
        cases.extend(own.map(|setting| (locks[0], ["mine", "mine", setting.name])));
    }
    cases
}

/// Installing is irreversible, so each case runs in a process of its own.
#[test]
fn a_recent_family_yields_to_a_custom_lock_with_one_of_its_names() {
    if let Ok(case) = env::var(CASE) {
        let [hidden, names @ ..]: [&str; 4] = Vec::from_iter(case.leak().split(' ')).try_into().unwrap();
        return yields(catalogue::lock(hidden).unwrap(), custom(names));
    }
    for (hidden, names) in collisions() {
        let case = format!("{} {}", hidden.name, names.join(" "));
        let mut command = Command::new(env::current_exe().unwrap());
        let ran = command.arg("a_recent_family_yields").env(CASE, &case).output().unwrap();
        assert!(ran.status.success(), "{case}: {}", String::from_utf8_lossy(&ran.stdout));
    }
}

fn yields(hidden: &'static LockInfo, lock: &'static LockInfo) {
    let (calm, setting) = (builtin::load("calm").unwrap(), &lock.family.settings[0]);
    let stranger = custom(["stranger", "stranger", "stranger_wait"]);
    assert_eq!(lock.profile(), stranger.profile());
    Catalogue::builtin().with(*lock).unwrap().install().unwrap();

    assert_eq!((catalogue::lock(lock.name), lock.profile()), (Some(lock), stranger.profile()));
    assert!(catalogue::built_in_locks().all(|built_in| built_in.family != hidden.family));
    for library in catalogue::libraries().iter().filter(|library| library.base.family == hidden.family) {
        assert!(catalogue::library(library.lock.name).is_none());
    }
    assert_eq!(
        known(setting.name).unwrap().belongs_to().unwrap(),
        format!("{} locks only", lock.family.name)
    );

    for file in builtin::all() {
        let scenario = file.scenario().unwrap_or_else(|error| panic!("{error}"));
        assert!(scenario.is_builtin() && !scenario.locks.contains(&lock), "{}", file.name);
        assert_eq!(scenario.faults_of(lock), scenario.faults_of(stranger), "{}", file.name);
        assert!(scenario.explanation_of(lock).is_none(), "{}", file.name);
    }
    for name in ["gc-pause", "clock-step", "failover", "lost-fsync"] {
        let mut scenario = builtin::load(name).unwrap();
        scenario.set(&format!("{}=77s", setting.name)).unwrap();
        let config = scenario.run_config(Row { lock, ..calm.rows()[0] }, 0);
        assert_eq!(config.settings.duration(setting).as_secs(), 77);
        assert!(run_seed(&config).unwrap().analysis.counts.jobs_finished > 0);
    }
    let rows = &matrix::parts(&[], 1).unwrap()[0].scenario.locks;
    assert!(rows.contains(&lock) && !rows.contains(&hidden));
}

#[test]
fn every_name_that_was_free_in_the_release_still_is() {
    for lock in LOCKS.iter().filter(|lock| catalogue::is_recent(lock.family)) {
        Catalogue::builtin().with(*custom([lock.name, lock.family.name, "mine_wait"])).map(drop).unwrap();
        let error = Catalogue::builtin().with(LockInfo { name: "mine", ..*lock }).unwrap_err();
        assert!(error.to_string().ends_with("belongs to a built-in family"), "{error}");
    }
    Catalogue::builtin().with(*custom(["zookeeper-latch", "mine", "request_timeout"])).map(drop).unwrap();
}

/// Parses a file in which a fault refers to the parameter `name`.
fn referring_to(name: &str, lock: &str) -> Scenario {
    let text = format!(
        "format = 1\ntitle = 't'\nstory = '{{{name}}}'\nlocks = '{lock}'\nparameters = {{ {name} = '3s' }}\n\
         faults = [{{ kind = 'pause', target = 'holder', at = 'first-grant', duration = '${name}' }}]"
    );
    Scenario::parse("t", "t.toml", &text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_custom_parameter_keeps_the_name_of_a_newer_one() {
    let released = Vec::from_iter(LOCKS.iter().filter(|lock| !catalogue::is_recent(lock.family)));
    let recent = LOCKS.iter().filter(|lock| catalogue::is_recent(lock.family));
    let settings = recent.flat_map(|lock| lock.family.settings.iter().map(move |setting| (lock, setting)));
    let own = Vec::from_iter(
        settings.filter(|(_, setting)| !released.iter().any(|lock| lock.family.settings.contains(setting))),
    );
    for name in own.iter().map(|(_, setting)| setting.name).chain(["renew", "mistake", "deployment"]) {
        let mut scenario = referring_to(name, "redis");
        scenario.set(&format!("{name}=4s")).unwrap();
        let config = scenario.run_config(scenario.rows()[0], 0);
        assert_eq!(
            (scenario.description().as_str(), config.faults[0].duration_ns),
            ("4 s", Some(4_000_000_000)),
            "{name}"
        );
    }
    // No release could read a file that names the family, so there the name means its setting.
    let is_duration = |setting: &Setting| {
        setting.kind == TAKEOVER.kind && !setting.varies && setting.allowed == TAKEOVER.allowed
    };
    for (lock, setting) in own.into_iter().filter(|(_, setting)| is_duration(setting)) {
        let scenario = referring_to(setting.name, lock.name);
        let config = scenario.run_config(scenario.rows()[0], 0);
        assert_eq!(config.settings.duration(setting).as_secs(), 3, "{}", setting.name);
    }
}
