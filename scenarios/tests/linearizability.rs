//! The linearizability verdicts of simulated runs.

use fencepost_checker::history::Event;
use fencepost_checker::linearizability::Verdict::{Illegal, Ok, Unknown};
use fencepost_checker::linearizability::{check, disagreement};
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_scenarios::{Row, Scenario, builtin};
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
        ("gc-pause redis read-write ledger", Ok, Ok),
        ("slow-downstream redis-naive off invoice", Ok, Illegal),
        ("slow-downstream redis-naive idempotency invoice", Ok, Ok),
        // The lease expires early.
        ("clock-step redis off ledger", Illegal, Illegal),
        ("clock-step redlock cas ledger", Illegal, Ok),
        // Tokens repeat.
        ("restored-backup redis off ledger", Illegal, Ok),
    ] {
        let (mut output, analysis) = simulate(row);
        output.entries.retain(|it| {
            !matches!(it.event, Event::Grant(_) | Event::Renew(_) | Event::End(_) | Event::Apply(_))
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

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, max_shrink_iters: 0, ..ProptestConfig::default() })]

    #[test]
    fn the_checkers_agree_on_every_lock_under_random_faults(lock: Index, row: Index, seed in 0..1_000_000_u64) {
        let mut scenario = Scenario::parse("probe", "probe.toml", include_str!("revision/probe.toml")).unwrap();
        scenario.locks = vec![lock.get(&catalogue::LOCKS)];
        let row = *row.get(&scenario.rows());
        let RunOutput { header, entries, .. } = run(&scenario.run_config(row, seed));
        let found = disagreement(check(&header, &entries), &analyse(&header, &entries).unwrap());
        prop_assert_eq!(found, None, "{} {:?} {}, seed {}", row.lock.name, row.fence, row.workload.name, seed);
    }
}
