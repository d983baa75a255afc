//! Holds the facts that locks declare, and the proofs that follow from them, to simulated runs. The swarm does that for
//! random runs of the whole catalogue.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::finding::{Blame, ResourceFault};
use fencepost_checker::history::{Event, F, FenceMode};
use fencepost_checker::proof::Facts;
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue::facts::{ServerFaults, facts};
use fencepost_models::catalogue::{self, WORKLOADS};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

/// Fails if a run does what the facts rule out. A wrong fact shows far more often than a loss of data does.
pub fn agrees_with(facts: Facts, output: &RunOutput, analysis: &Analysis) -> Result<(), String> {
    let counts = &analysis.counts;
    let has_anomaly =
        counts.lost_debits + counts.destroyed_confirmed + counts.double_debits + counts.phantom_debits > 0;
    let lost_write = Blame::Resource(ResourceFault::LostWrite);
    let can_overlap = !facts.waits_for_lock || facts.lease_can_end || facts.grant_can_be_lost;
    let contradictions = [
        (has_anomaly && facts.is_safe(), "a proved design corrupts the data"),
        (!facts.token_can_repeat && repeats_token(output), "a token repeats"),
        (
            !facts.data_can_roll_back && analysis.findings.iter().any(|finding| finding.blame == lost_write),
            "the data rolls back",
        ),
        (!can_overlap && counts.double_holders > 0, "a lock that never ends has two holders"),
    ];
    match contradictions.into_iter().find(|(is_present, _)| *is_present) {
        Some((_, contradiction)) => Err(format!("against the declared facts, {contradiction}")),
        None => Ok(()),
    }
}

fn repeats_token(output: &RunOutput) -> bool {
    let mut holds = BTreeMap::new();
    output.entries.iter().any(|entry| match &entry.event {
        Event::Ok(op) if op.f == F::Acquire && op.token.is_some() => {
            holds.insert(op.token, op.hold).is_some_and(|earlier| earlier != op.hold)
        }
        _ => false,
    })
}

fn design(lock: &str, fence: FenceMode) -> RunConfig {
    RunConfig::new(0, catalogue::lock(lock).unwrap(), &WORKLOADS[0], fence)
}

/// Returns the distinct contradictions in runs in which the server restarts during the first grant.
fn contradictions(config: &RunConfig, declared: Facts) -> Vec<String> {
    let restart = Fault {
        kind: FaultKind::Kill,
        target: Target::Role("server".to_owned()),
        trigger: Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: 100_000_000 },
        duration_ns: Some(100_000_000),
    };
    let mut found = Vec::from_iter((0..20).filter_map(|seed| {
        let limit = Duration::from_secs(100);
        let output = run(&RunConfig { seed, limit, faults: vec![restart.clone()], ..config.clone() });
        agrees_with(declared, &output, &analyse(&output.header, &output.entries).unwrap()).err()
    }));
    found.sort();
    found.dedup();
    found
}

#[test]
fn a_wrongly_declared_fact_is_noticed() {
    let notices = |config: &RunConfig, misdeclare: fn(Facts) -> Facts, expected: &str| {
        let declared = facts(config, ServerFaults::CRASHES);
        assert_eq!(contradictions(config, declared), Vec::<String>::new());
        let found = contradictions(config, misdeclare(declared));
        assert!(found.iter().any(|contradiction| contradiction.ends_with(expected)), "{expected}: {found:?}");
    };
    let unique = |facts| Facts { token_can_repeat: false, ..facts };
    notices(&design("redis", FenceMode::Token), unique, "a proved design corrupts the data");
    notices(&design("redis", FenceMode::Version), unique, "a token repeats");
    let durable = |facts| Facts { grant_can_be_lost: false, ..facts };
    notices(&design("redis-no-ttl", FenceMode::Version), durable, "a lock that never ends has two holders");
    let guarded = |facts| Facts { shares_transaction: true, ..facts };
    notices(
        &design("postgres-advisory-unchecked", FenceMode::Off),
        guarded,
        "a proved design corrupts the data",
    );
}

#[test]
fn a_version_check_is_proved_under_every_lock_that_leaves_the_data_alone() {
    let locks = catalogue::LOCKS.iter().chain(catalogue::placed_libraries().map(|library| &library.lock));
    for lock in locks {
        let facts = facts(&design(lock.name, FenceMode::Version), ServerFaults::CRASHES);
        assert_eq!(facts.is_safe(), !facts.data_can_roll_back, "{}", lock.name);
    }
}
