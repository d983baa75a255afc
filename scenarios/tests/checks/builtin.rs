//! The built-in scenarios.

use std::collections::BTreeSet;

use fencepost_input::load::LoadError;
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::Check;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::file::builtin;

#[test]
fn every_builtin_parses_and_has_enough_runs() {
    for builtin in builtin::all() {
        let scenario = builtin.scenario().unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.name, builtin.name);
        assert_eq!(scenario.argument, builtin.name);
        // Many runs, or few with many jobs.
        let jobs = (scenario.parameters.jobs().low * scenario.parameters.clients().low) as u64;
        let is_enough = |seeds: u64| seeds == 300 || seeds * jobs >= 4_000;
        // Consensus clusters take ten times as long to simulate.
        let uses_consensus =
            |lock: &LockInfo| lock.family.fault_targets.roles.iter().any(|role| role.name == "leader");
        let has_enough = |lock: &LockInfo| is_enough(scenario.seeds.of(lock)) || uses_consensus(lock);
        assert!(scenario.locks.iter().any(|lock| has_enough(lock)), "{}", builtin.name);
        assert!(!scenario.is_modified());
        scenario.variants().unwrap_or_else(|error| panic!("{}: {error}", builtin.name));
        assert!(
            scenario.description().lines().count() >= 2,
            "{}: a description has a few sentences",
            builtin.name
        );
    }
}

/// A row without expectations could regress unnoticed.
#[test]
fn every_row_has_expectations_for_anomalies_and_blame() {
    for builtin in builtin::all() {
        let scenario = builtin.scenario().unwrap();
        for row in scenario.rows() {
            let keys: BTreeSet<&str> = scenario
                .expectations_of(row)
                .flat_map(|expectation| &expectation.checks)
                .map(Check::key)
                .collect();
            let context = format!(
                "{}: {} × {} × {}",
                builtin.name,
                row.lock.name,
                fence_name(row.fence),
                row.workload.name
            );
            for key in ["blame", "contract", "double_holders", "phantom_debits"] {
                assert!(keys.contains(key), "{context} expects nothing of `{key}`");
            }
        }
    }
}

#[test]
fn builtins_are_found_by_name() {
    let names: Vec<&str> = builtin::all().iter().map(|builtin| builtin.name).collect();
    assert_eq!(names.first().zip(names.last()), Some((&"gc-pause", &"calm")));
    for name in names {
        assert_eq!(builtin::find(name).unwrap().name, name);
        assert_eq!(builtin::load(name).unwrap().name, name);
    }
    assert_eq!(builtin::find("lost-aof-fsync"), builtin::find("lost-fsync"));
    assert_eq!(builtin::find("gcpause"), None);
}

#[test]
fn a_path_is_read_from_disk() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/files/calm.toml");
    let read = builtin::load(path).unwrap();
    assert!(read.says_the_same_as(&builtin::load("calm").unwrap()));
    assert_eq!((read.name.as_str(), read.argument.as_str()), ("calm", path));
}

#[test]
fn load_errors_are_distinguished() {
    let here = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
    let scratch = std::env::temp_dir().join(format!("fencepost-scenarios-{}", std::process::id()));
    std::fs::create_dir_all(&scratch).unwrap();
    let file = |name: &str, bytes: &[u8]| {
        let path = scratch.join(name);
        std::fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    };

    assert!(matches!(builtin::load("gcpause"), Err(LoadError::Unknown { .. })));
    assert!(matches!(builtin::load(""), Err(LoadError::Unknown { .. })));
    assert!(matches!(builtin::load("./gc-pause"), Err(LoadError::NotFound { .. })));
    assert!(matches!(builtin::load("gc-pause.toml"), Err(LoadError::NotFound { .. })));
    assert!(matches!(builtin::load(&format!("{here}/broken")), Err(LoadError::Directory { .. })));
    assert!(matches!(
        builtin::load(&file("latin.toml", b"\ntitle = \"caf\xe9\"")),
        Err(LoadError::NotText { line: 2, .. })
    ));
    assert!(matches!(
        builtin::load(&file("large.toml", &vec![b'#'; (1 << 20) + 1])),
        Err(LoadError::TooBig { .. })
    ));
    assert!(matches!(builtin::load(&file("fits.toml", &vec![b'#'; 1 << 20])), Err(LoadError::Invalid(_))));
    std::fs::remove_dir_all(&scratch).unwrap();
}

#[test]
fn messages_of_loading_name_the_next_step() {
    let messages: Vec<String> = ["gcpause", "redlock", "no/such.toml", env!("CARGO_PKG_NAME")]
        .map(|typed| builtin::load(typed).unwrap_err().to_string())
        .into();
    insta::assert_snapshot!(messages.join("\n\n"));
}
