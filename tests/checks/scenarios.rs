//! Expected results of the built-in scenarios.

mod agreement;
mod brief;
mod canary;
mod comparison;
mod conflicts;
mod cost;
mod deployments;
mod determinism;
mod expectations;
mod fault_sizes;
mod idle_faults;
mod interrupted;
mod libraries;
mod overview;
mod regressions;
mod request_policies;
mod settings;
mod timelines;
mod vary;

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::history::FenceMode;
use fencepost_input::shell::Program;
use fencepost_reports::exit::Exit;
use fencepost_review::suite;
use fencepost_scenarios::definition::expectation::{Count, Party};
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::screen::published::published;
use fencepost_scenarios::screen::summary::{self, Detail, Judgement, View};
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::{Results, RowResult};

struct Ran(Results);

/// Runs a scenario with overrides, on at most 60 seeds.
fn ran(name: &str, set: &[&str]) -> Ran {
    ran_on(|_| true, name, set)
}

/// Runs only the rows of the locks whose names are wanted.
fn ran_on(is_wanted: impl Fn(&str) -> bool, name: &str, set: &[&str]) -> Ran {
    let mut scenario = builtin::find(name).unwrap().scenario().unwrap();
    for flag in set {
        scenario.set(flag).unwrap();
    }
    let mut selection = Selection::all(&scenario).at_most(60);
    selection.rows.retain(|(row, _)| is_wanted(row.lock.name));
    Ran(run_scenario(&scenario, &selection, &Options::default(), &|| {}).unwrap())
}

impl Ran {
    fn row(&self, lock: &str, fence: FenceMode, workload: &str) -> &RowResult {
        let wanted = |result: &&RowResult| {
            (result.row.lock.name, result.row.fence, result.row.workload.name) == (lock, fence, workload)
        };
        self.0.rows.iter().find(wanted).expect("the scenario has this row")
    }

    fn total(&self, lock: &str, fence: FenceMode, workload: &str, count: Count) -> u64 {
        self.row(lock, fence, workload).tally(count).total
    }

    /// Returns the total of `count` for each row, keyed by lock, workload and fence.
    fn totals(&self, count: Count) -> BTreeMap<String, u64> {
        let name = |result: &RowResult| {
            format!("{} {} {}", result.row.lock.name, result.row.workload.name, fence_name(result.row.fence))
        };
        self.0.rows.iter().map(|result| (name(result), result.tally(count).total)).collect()
    }
}

/// Runs every scenario as `suite` does: the first seeds run again on one thread and on several, in another order.
fn suite(seeds: Option<u64>) -> impl Iterator<Item = suite::Verdict> {
    builtin::all().iter().map(move |builtin| {
        let verdict = suite::run(builtin.scenario().unwrap(), seeds, &Options::default(), &|| {}).unwrap();
        assert_eq!(verdict.internal_errors(), [], "{}", builtin.name);
        for row in &verdict.results.rows {
            assert_eq!(
                row.linearizability.first_disagreement, None,
                "{}: {}",
                builtin.name, row.row.lock.name
            );
        }
        verdict
    })
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_first_seeds_of_every_scenario_are_deterministic_and_have_no_forbidden_anomaly() {
    for verdict in suite(Some(2)) {
        let mut failures = judge::expectations(&verdict.scenario, &verdict.results);
        // Lower bounds need all seeds.
        failures
            .retain(|failure| failure.key == "blame" || ["0", "kept"].contains(&failure.expected.as_str()));
        assert_eq!(failures, [], "{}", verdict.scenario.name);
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn every_scenario_meets_its_expectations_on_one_screen_and_is_deterministic() {
    for verdict in suite(None) {
        let failures: Vec<String> = verdict
            .failures
            .iter()
            .map(|failure| format!("{}: {} {}", failure.row_name(), failure.key, failure.found))
            .collect();
        assert_eq!(failures, [""; 0], "{}", verdict.scenario.name);
        assert_eq!(
            (&verdict.not_judged, verdict.exit),
            (&None, Exit::AsExpected),
            "{}",
            verdict.scenario.name
        );

        // This is the screen of `scenario --all`, which would run every seed again.
        let suite::Verdict { scenario, results, .. } = &verdict;
        let took = Some((Duration::from_secs(10), 2));
        let view = View { width: 80, colour: false, took, program: &Program::cargo_run() };
        let judgement = Judgement { judged: true, required: &[], failures: &[] };
        let screen = summary::summary(scenario, results, judgement, view, Detail::All)
            + &published(scenario, results, &[], 80);
        overview::assert_one_screen(&screen);
    }
}

#[test]
fn gc_pause_distinguishes_the_fences() {
    let careful = ["redis", "redis-sentinel", "redlock", "redis-no-renewal"];
    let ran = ran_on(|lock| careful.contains(&lock) || lock == "redis-unchecked", "gc-pause", &[]);
    let redis = |fence, count| ran.total("redis", fence, "ledger", count);
    for fence in [FenceMode::Off, FenceMode::Write, FenceMode::Token, FenceMode::Version] {
        assert!(redis(fence, Count::DoubleHolders) > 0, "no fence keeps two holders apart");
    }
    assert!(redis(FenceMode::Off, Count::LostDebits) > 0);
    let by_write = redis(FenceMode::Write, Count::LostDebits);
    assert!(by_write > 0 && by_write < redis(FenceMode::Off, Count::LostDebits));
    assert_eq!(redis(FenceMode::Token, Count::LostDebits), 0);
    assert!(redis(FenceMode::Token, Count::StaleRejected) > 0);
    assert_eq!(redis(FenceMode::Version, Count::LostDebits), 0);
    assert!(ran.total("redis", FenceMode::Off, "invoice", Count::DoubleDebits) > 0);
    assert_eq!(ran.total("redis", FenceMode::Idempotency, "invoice", Count::DoubleDebits), 0);
    for lock in careful {
        assert_eq!(ran.row(lock, FenceMode::Off, "ledger").blamed(), [Party::Holder], "{lock}");
    }
    assert_eq!(ran.row("redis-unchecked", FenceMode::Off, "ledger").blamed(), [Party::Client]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_renewing_client_survives_a_pause_below_two_thirds_of_the_lease() {
    let ran = ran("gc-pause", &["pause=6.3s"]);
    for (row, count) in ran.totals(Count::DoubleHolders) {
        if row.starts_with("redis-no-renewal") {
            assert!(count > 0, "{row}: without renewal the lease may be nearly over");
        } else if !row.starts_with("none") {
            assert_eq!(count, 0, "{row}");
        }
    }
}

#[test]
fn after_a_pause_of_15_s_the_new_holder_has_always_written_so_a_write_fence_loses_nothing() {
    let ran = ran_on(|lock| lock == "redis", "gc-pause", &["pause=15s"]);
    assert_eq!(ran.total("redis", FenceMode::Write, "ledger", Count::LostDebits), 0);
    assert!(ran.total("redis", FenceMode::Write, "ledger", Count::StaleRejected) > 0);
}

#[test]
fn a_pause_before_the_check_causes_overlaps_but_no_data_anomaly() {
    let ran = ran("pause-before-check", &[]);
    assert!(ran.totals(Count::DoubleHolders).values().all(|count| *count > 0));
    assert!(ran.totals(Count::DoubleHoldersActing).values().all(|count| *count == 0));
    assert!(ran.totals(Count::LostDebits).values().all(|count| *count == 0));
    assert!(ran.totals(Count::DoubleDebits).values().all(|count| *count == 0));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_without_faults_only_the_unlocked_baseline_fails() {
    let ran = ran("calm", &[]);
    let anomalies = [
        Count::DoubleHolders,
        Count::LostDebits,
        Count::DoubleDebits,
        Count::PhantomDebits,
        Count::Unfinished,
    ];
    for count in anomalies {
        for (row, total) in ran.totals(count) {
            assert!(row.starts_with("none") || total == 0, "{row}: {count} {total}");
        }
    }
    assert!(ran.total("none", FenceMode::Off, "ledger", Count::LostDebits) > 0);
}

#[test]
fn a_delayed_write_loses_debits_without_double_holders() {
    let ran = ran_on(|lock| lock == "redis", "delayed-packet", &[]);
    assert_eq!(ran.total("redis", FenceMode::Off, "ledger", Count::DoubleHolders), 0);
    assert!(ran.total("redis", FenceMode::Off, "ledger", Count::LostDebits) > 0);
    assert_eq!(ran.total("redis", FenceMode::Token, "ledger", Count::LostDebits), 0);
    assert_eq!(ran.row("redis", FenceMode::Off, "ledger").blamed(), [Party::Holder]);
}
