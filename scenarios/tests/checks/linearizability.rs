//! The linearizability verdicts of simulated runs.

use fencepost_checker::history::{Entry, Event, F};
use fencepost_checker::linearizability::Verdict::{Illegal, Ok, Unknown};
use fencepost_checker::linearizability::{check, disagreement};
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Row, Scenario};
use proptest::prelude::*;
use proptest::sample::Index;

/// Runs seed 0 of `"scenario lock fence workload"`.
fn simulate(row: &str) -> (RunOutput, Analysis) {
    let [scenario, lock, fence, workload] = row.split(' ').collect::<Vec<_>>()[..] else { panic!("{row}") };
    let (lock, fence) = (catalogue::lock(lock).unwrap(), catalogue::fence(fence).unwrap());
    let row = Row { lock, fence, workload: catalogue::workload(workload).unwrap() };
    let output = run(&builtin::load(scenario).unwrap().run_config(row, 0));
    let analysis = analyse(&output.header, &output.entries).unwrap();
    (output, analysis)
}

#[test]
fn the_lock_and_the_ledger_are_judged_separately_from_client_events_alone() {
    for (row, lock, ledger) in [
        ("calm redis off ledger", Ok, Ok),
        ("calm etcd off invoice", Ok, Ok),
        ("calm none off ledger", Illegal, Illegal),
        // The lease expires as specified.
        ("gc-pause redis off ledger", Ok, Illegal),
        ("gc-pause redis token ledger", Ok, Ok),
        ("slow-downstream redis-naive off invoice", Ok, Illegal),
        ("slow-downstream redis-naive idempotency invoice", Ok, Ok),
        // The lease expires early.
        ("clock-step redis off ledger", Illegal, Illegal),
        ("clock-step redlock version ledger", Illegal, Ok),
        // Tokens repeat.
        ("restored-backup redis off ledger", Illegal, Ok),
    ] {
        let (mut output, analysis) = simulate(row);
        output.entries.retain(|entry| {
            !matches!(entry.event, Event::Grant(_) | Event::Renew(_) | Event::End(_) | Event::Apply(_))
        });
        let result = check(&output.header, &output.entries);
        assert_eq!((result.lock, result.ledger), (lock, ledger), "{row}");
        assert_eq!(disagreement(result, &analysis), None, "{row}");
    }
}

#[test]
fn an_empty_history_is_unknown() {
    assert_eq!(check(&simulate("calm redis off ledger").0.header, &[]).overall(), Unknown);
}

#[test]
fn each_implication_rejects_the_analysis_of_another_run() {
    let (calm, pause, step) =
        ("calm redis off ledger", "gc-pause redis off ledger", "clock-step redis off ledger");
    for (history, analysed, implication) in [
        (step, calm, "implies a double holder"),
        (step, pause, "implies a broken contract"),
        (pause, calm, "implies a data anomaly"),
        (calm, pause, "implies a non-linearizable ledger"),
    ] {
        let (output, _) = simulate(history);
        let found = disagreement(check(&output.header, &output.entries), &simulate(analysed).1);
        assert!(found.unwrap().contains(implication), "{found:?}");
    }
}

/// Runs a lock under many random faults. The seed also selects the fence and the workload.
fn disagreement_under_random_faults(lock: &str, seed: u64) -> Option<&'static str> {
    let mut scenario =
        Scenario::parse("probe", "probe.toml", include_str!("../revision/probe.toml")).unwrap();
    scenario.locks = vec![catalogue::lock(lock).unwrap()];
    let rows = scenario.rows();
    let RunOutput { header, entries, .. } = run(&scenario.run_config(rows[seed as usize % rows.len()], seed));
    disagreement(check(&header, &entries), &analyse(&header, &entries).unwrap())
}

#[test]
fn past_failures_of_the_cross_check_stay_fixed() {
    for (case, lock, seed) in [
        ("the library overstates its lease", "zookeeper-old-session", 72),
        ("a renewal re-creates an expired key", "redis-extend-creates", 9),
        ("a waiter jumps the queue without an overlap", "etcd-waits-for-one", 115),
        ("a failover loses a charge that is never read again", "postgres-patroni-for-update", 88),
        ("a session's lease starts in the client's future", "chubby", 349),
        ("a renewal reports the remainder of a session", "chubby-no-delay", 442),
    ] {
        assert_eq!(disagreement_under_random_faults(lock, seed), None, "{case}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, max_shrink_iters: 0, ..ProptestConfig::default() })]

    #[test]
    fn the_checkers_agree_on_every_lock_under_random_faults(lock: Index, seed in 0..1_000_000_u64) {
        let lock = lock.get(&catalogue::LOCKS).name;
        prop_assert_eq!(disagreement_under_random_faults(lock, seed), None, "{}", lock);
    }
}

#[test]
fn a_grant_at_the_instant_of_a_release_is_linearizable() {
    let (mut output, _) = simulate("calm redis off ledger");
    let entries = &mut output.entries;
    let is_release = |entry: &Entry| matches!(&entry.event, Event::Invoke(op) if op.f == F::Release);
    let is_grant = |entry: &Entry| matches!(&entry.event, Event::Ok(op) if op.f == F::Acquire);
    let mut release = entries.remove(entries.iter().position(is_release).unwrap());
    let grant = entries.iter().position(|entry| entry.index > release.index && is_grant(entry)).unwrap();
    (release.time_ns, release.index) = (entries[grant].time_ns, entries[grant].index + 1);
    entries.insert(grant + 1, release);
    assert_eq!(check(&output.header, entries).lock, Ok);
    entries[grant + 1].time_ns += 1;
    assert_eq!(check(&output.header, entries).lock, Illegal);
}
