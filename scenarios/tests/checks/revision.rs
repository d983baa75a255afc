//! Histories change only together with `MODEL_REVISION`.

use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use fencepost_checker::Digest;
use fencepost_input::quantity::Kind;
use fencepost_models::catalogue::{LOCKS, families, libraries};
use fencepost_models::client::lock::{Family, LockInfo};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run_compact;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::parameters::all_known;
use fencepost_scenarios::execution::runner::run_seed;
use fencepost_scenarios::output::saved::MODEL_REVISION;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

fn fingerprint(runs: impl IntoIterator<Item = RunConfig>) -> String {
    let digests = runs.into_iter().flat_map(|run| *run_seed(&run).unwrap().digest.as_bytes());
    Digest::of(&Vec::from_iter(digests)).short()
}

/// Compares fingerprints, each with its name, with those in a file. `FENCEPOST_PIN=1` records the missing ones, and never
/// changes one that is recorded.
fn assert_pinned(file: &str, fingerprints: Vec<(String, String)>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/revision").join(file);
    let pinned = fs::read_to_string(&path).unwrap_or_default();
    let (mut changed, mut missing) = (Vec::new(), String::new());
    for (name, current) in fingerprints {
        match pinned.lines().find_map(|line| line.strip_prefix(&name)?.strip_prefix(' ')) {
            Some(recorded) if recorded == current => {}
            Some(_) => changed.push(name),
            None => missing += &format!("{name} {current}\n"),
        }
    }
    assert!(
        changed.is_empty(),
        "{changed:?} changed: increase MODEL_REVISION, then run with FENCEPOST_PIN=1"
    );
    if !missing.is_empty() {
        assert!(
            env::var_os("FENCEPOST_PIN").is_some(),
            "not pinned, so run with FENCEPOST_PIN=1:\n{missing}"
        );
        fs::write(&path, pinned + &missing).unwrap();
    }
}

#[test]
fn every_lock_and_library_keeps_its_histories_within_a_revision() {
    let mut scenario =
        Scenario::parse("probe", "probe.toml", include_str!("../revision/probe.toml")).unwrap();
    let mut fingerprints = Vec::new();
    for lock in LOCKS.iter().chain(libraries().iter().map(|library| &library.lock)) {
        scenario.locks = vec![lock];
        // Every workload and fence has a seed of its own.
        let runs = scenario.rows().into_iter().zip(0..).map(|(row, seed)| scenario.run_config(row, seed));
        fingerprints.push((lock.name.to_owned(), fingerprint(runs)));
    }
    assert_pinned(&format!("{MODEL_REVISION}.txt"), fingerprints);
}

/// Digests the runs of a lock with one `name=choice` or without, or returns `None` if the lock cannot have it.
fn fingerprint_with(probe: &Scenario, lock: &'static LockInfo, flag: Option<&str>) -> Option<String> {
    let mut scenario = probe.clone();
    scenario.locks = vec![lock];
    flag.map_or(Ok(()), |flag| scenario.set(flag)).ok()?;
    let rows = Vec::from_iter(scenario.rows().into_iter().filter(|row| scenario.conflict(*row).is_none()));
    let first = scenario.run_config(*rows.first()?, 0);
    let probed = rows.iter().flat_map(|row| (0..2).map(|seed| scenario.run_config(*row, seed)));

    // A model's first milliseconds differ from its steady state, and a fault at a random time never meets them.
    let pause = first.faults.iter().find(|fault| matches!(fault.kind, FaultKind::Pause { .. })).unwrap();
    let nodes = run_compact(&RunConfig { limit: Duration::from_millis(1), ..first.clone() }).header.nodes;
    let early = nodes.into_iter().map(|node| {
        let (target, trigger) = (Target::Node(node), Trigger::Time { ns: 0 });
        RunConfig {
            faults: vec![Fault { target, trigger, duration_ns: None, ..pause.clone() }],
            ..first.clone()
        }
    });
    Some(fingerprint(probed.chain(early)))
}

/// A family's own setting is pinned in each family that has it, and a setting of every lock once. Most locks ignore most
/// settings, so a choice is pinned on the first lock whose histories it changes. If there is none, that is pinned.
#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_choice_of_every_setting_keeps_its_histories_within_a_revision() {
    let probe = Scenario::parse("probe", "settings.toml", include_str!("../revision/settings.toml")).unwrap();
    let locks = Vec::from_iter(LOCKS.iter().chain(libraries().iter().map(|library| &library.lock)));
    let plain =
        Vec::from_iter(locks.iter().map(|lock| (*lock, fingerprint_with(&probe, lock, None).unwrap())));
    let mut fingerprints =
        Vec::from_iter(plain.iter().map(|(lock, digest)| (format!("{} probe", lock.name), digest.clone())));
    for parameter in all_known() {
        let Kind::Choice(choices) = parameter.kind else { continue };
        let has_it = |family: &&Family| family.settings.iter().any(|setting| setting.name == parameter.name);
        let scopes = match parameter.family {
            Some(_) => Vec::from_iter(families().filter(has_it).map(Some)),
            None => vec![None],
        };
        let probed = &probe.parameters.get(parameter.name).unwrap().written;
        for choice in choices.iter().filter(|choice| *choice != probed) {
            let flag = format!("{}={choice}", parameter.name);
            for family in &scopes {
                let mut candidates =
                    plain.iter().filter(|(lock, _)| family.is_none_or(|family| lock.family == family));
                let effect = candidates.find_map(|(lock, plain)| {
                    let digest =
                        fingerprint_with(&probe, lock, Some(&flag)).filter(|digest| digest != plain)?;
                    Some(format!("{} {digest}", lock.name))
                });
                let name = format!("{} {flag}", family.map_or("any", |family| family.name));
                fingerprints.push((name, effect.unwrap_or("no effect".to_owned())));
            }
        }
    }
    assert_pinned(&format!("{MODEL_REVISION}-settings.txt"), fingerprints);
}
