//! Consistency of the `scenario` summary.

use fencepost_checker::finding::{Blame, FindingKind};
use fencepost_input::shell::Program;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::execution::runner::{run_and_cross_check, run_seed};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::screen::published::published;
use fencepost_scenarios::screen::summary::{self, Detail, Judgement, View};
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Results, Row, RowResult, Scenario, SeedResult, Share};

/// Runs the scenario's first row, applying `change` to each result.
pub(crate) fn row_result(
    scenario: &Scenario,
    row: Row,
    seeds: u64,
    change: impl Fn(&mut SeedResult),
) -> RowResult {
    let mut sum = RowResult::empty(scenario, row);
    for seed in 0..seeds {
        let (liveness, mut run, linearizability) =
            run_and_cross_check(&scenario.run_config(row, seed), None).unwrap().unwrap();
        change(&mut run);
        sum.add(&run, linearizability, &liveness);
    }
    sum
}

fn results(scenario: &Scenario, seeds: u64, change: impl Fn(&mut SeedResult)) -> Results {
    let rows = vec![row_result(scenario, scenario.rows()[0], seeds, change)];
    Results { rows, first_seed: 0, interrupted: false }
}

pub(crate) fn gc_pause() -> Scenario {
    builtin::find("gc-pause").unwrap().scenario().unwrap()
}

pub(crate) fn printed(scenario: &Scenario, results: &Results, judgement: Judgement<'_>) -> String {
    let view = View { width: 80, colour: false, took: None, program: &Program::cargo_run() };
    summary::summary(scenario, results, judgement, view, Detail::Verbose)
}

/// Returns the first replay command after the line that starts with `beginning`.
fn below<'t>(text: &'t str, beginning: &str) -> &'t str {
    let mut lines = text.lines().skip_while(|line| !line.starts_with(beginning));
    lines
        .find(|line| line.trim_start().starts_with("cargo run -- replay"))
        .unwrap_or_else(|| panic!("{text}"))
}

#[test]
fn an_unexplained_finding_fails_with_a_replay_command() {
    let scenario = gc_pause();
    let results = results(&scenario, 5, |run| {
        if run.seed == 3 {
            run.analysis.findings[1].blame = Blame::Unexplained;
            run.analysis.blame.unexplained = true;
        }
    });
    let judgement = Judgement { judged: true, required: &[], failures: &[] };
    let text = printed(&scenario, &results, judgement);
    assert_eq!(judge::exit(&results, &[]), Exit::InternalError);
    assert!(text.contains("UNEXPLAINED"), "{text}");
    assert!(!text.contains("results match"), "{text}");
    let command = below(&text, "UNEXPLAINED");
    assert!(command.contains("--seed 3 ") && command.ends_with(" --finding 2"), "{command}");
}

#[test]
fn a_violated_requirement_fails_with_a_replay_command() {
    let scenario = gc_pause();
    let results = results(&scenario, 5, |_| {});
    let required =
        [Requirement::parse("lost_debits=0").unwrap(), Requirement::parse("double_holders=0").unwrap()];
    let failures = judge::requirements(&required, &results);
    let text =
        printed(&scenario, &results, Judgement { judged: true, required: &required, failures: &failures });
    assert!(!text.contains("results match"), "{text}");
    for failure in &failures {
        let example = failure.example.unwrap();
        let run = run_seed(&scenario.run_config(failure.row, example.seed)).unwrap();
        let kind = run.analysis.findings[example.finding.unwrap() - 1].kind;
        let expected =
            if failure.key == "lost_debits" { FindingKind::LostDebit } else { FindingKind::Overlap };
        assert_eq!(kind, expected);
        assert!(text.contains(&format!(" --finding {}\n", example.finding.unwrap())), "{text}");
    }
}

#[test]
fn unexpected_blame_has_an_example() {
    let scenario = gc_pause();
    let changed = scenario.source.replace("blame = [\"holder\"]", "blame = [\"service\"]");
    let changed = Scenario::parse("gc-pause", "gc-pause.toml", &changed).unwrap();
    let results = results(&changed, 5, |_| {});
    let failures = judge::expectations(&changed, &results);
    let blame = failures.iter().find(|failure| failure.key == "blame").unwrap();
    let example = blame.example.unwrap();
    let run = run_seed(&changed.run_config(blame.row, example.seed)).unwrap();
    assert_eq!(run.analysis.findings[example.finding.unwrap() - 1].blame, Blame::Holder);
}

/// Runs the first row of a built-in scenario with overrides.
fn one_row(name: &str, set: &[&str], seeds: u64) -> (Scenario, Results) {
    let mut scenario = builtin::find(name).unwrap().scenario().unwrap();
    for flag in set {
        scenario.set(flag).unwrap();
    }
    let results = results(&scenario, seeds, |_| {});
    (scenario, results)
}

pub(crate) const NOTHING: Judgement<'static> = Judgement { judged: true, required: &[], failures: &[] };

pub(crate) fn in_one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_scenario_without_expectations_is_not_judged() {
    let (mut scenario, results) = one_row("gc-pause", &[], 3);
    scenario.expectations.clear();
    let text = printed(&scenario, &results, NOTHING);
    assert!(!text.contains("results match"), "{text}");
    assert!(text.contains("there was nothing to judge"), "{text}");
}

#[test]
fn satisfied_requirements_are_listed() {
    let (scenario, results) = one_row("gc-pause", &[], 3);
    let required = [Requirement::parse("token_faults=0").unwrap()];
    let text = printed(&scenario, &results, Judgement { required: &required, ..NOTHING });
    assert!(text.contains("All that was required holds: token_faults=0."), "{text}");
}

#[test]
fn a_fault_that_never_fired_is_inconclusive() {
    let (scenario, results) = one_row("gc-pause", &["limit=1ms"], 3);
    let required = [Requirement::parse("lost_debits=0").unwrap()];
    let failures = judge::requirements(&required, &results);
    let text =
        printed(&scenario, &results, Judgement { judged: false, required: &required, failures: &failures });
    let line = in_one_line(&text);
    assert!(
        line.contains("INCONCLUSIVE: the fault never fired (pause of the holder at before-write"),
        "{text}"
    );
    assert!(line.contains("fired in none of 3 runs"), "{text}");
    assert!(!line.contains("withstands") && !line.contains("required holds"), "{text}");
    assert_eq!(judge::exit(&results, &failures), Exit::Inconclusive);
}

/// A truncated run may end before its anomaly occurs.
#[test]
fn a_row_with_many_truncated_runs_has_a_footnote() {
    let (scenario, results) = one_row("gc-pause", &["limit=35s"], 20);
    let cut_off = results.rows[0].timed_out;
    assert!((2..20).contains(&cut_off), "{cut_off}");
    let text = printed(&scenario, &results, NOTHING);
    assert!(text.contains("FAILED HERE [1]") && text.contains("\n[1] truncated: at least 10 %"), "{text}");
    let (scenario, results) = one_row("gc-pause", &[], 20);
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    assert!(!text.contains("truncated") && !text.contains("time limit"), "{text}");
}

#[test]
fn a_lease_longer_than_the_run_is_not_a_liveness_failure() {
    let (scenario, long) = one_row("gc-pause", &["lease=1h"], 5);
    assert_eq!((long.rows[0].liveness_failures, long.rows[0].timed_out), (0, 0));
    let text = printed(&scenario, &long, NOTHING);
    assert!(!text.contains("not all work was finished"), "{text}");
    // A lease that ends before the run does leaves the same history, and so the same verdict.
    let (_, shorter) = one_row("gc-pause", &["lease=9min"], 5);
    assert_eq!(long.rows[0].liveness(), shorter.rows[0].liveness());
}

/// All clients wait for a partitioned server, then finish their jobs.
#[test]
fn an_outage_that_ends_with_its_fault_is_no_failure() {
    let text = "format = 1\ntitle = \"t\"\nstory = \"s\"\nlocks = [\"redis\"]\nfences = [\"version\"]\nworkloads = [\"ledger\"]\n\
                [[faults]]\nwhat = \"isolate\"\ntarget = \"redis\"\nat = \"5s\"\nlasts = \"60s\"\n";
    let scenario = Scenario::parse("t", "t.toml", text).unwrap();
    let results = results(&scenario, 5, |_| {});
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    assert_eq!(results.rows[0].liveness(), fencepost_reports::verdict::Verdict::Pass, "{text}");
    assert!(!text.contains("not all work was finished"), "{text}");
}

/// A restored server reissues tokens, possibly without any data anomaly.
#[test]
fn a_violated_guarantee_is_reported_without_an_anomaly() {
    let (scenario, results) = one_row("restored-backup", &[], 5);
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    assert!(text.contains("Fencing tokens repeated or decreased: redis."), "{text}");
    assert!(text.contains("a token did not exceed all earlier tokens (in 5 of 5 seeds)"), "{text}");
    let (scenario, results) = one_row("gc-pause", &[], 5);
    assert!(!printed(&scenario, &results, NOTHING).contains("contract"));
}

#[test]
fn the_description_uses_overridden_values() {
    let (scenario, results) = one_row("gc-pause", &["clients=1", "pause=3h", "lease=1500ms..2s"], 1);
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    for expected in ["Clients (here 1)", "for 3 h.", "expires after 1.5 to 2 s unless"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    for untrue in ["(here 3)", "8 to 20 s", "10 s"] {
        assert!(!text.contains(untrue), "{untrue}: {text}");
    }
}

#[test]
fn a_pause_before_the_check_is_not_reported_as_after_it() {
    let (scenario, results) = one_row("pause-before-check", &[], 20);
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    assert!(text.contains("it lost the lock while it was paused"), "{text}");
    assert!(!text.contains("after its last check"), "{text}");
}

#[test]
fn clocks_are_not_blamed_without_a_clock_fault() {
    let (scenario, results) = one_row("gc-pause", &["lease=1ms", "limit=30s"], 2);
    let text = in_one_line(&printed(&scenario, &results, NOTHING));
    assert!(text.contains("blamed on the client's code") && !text.contains("clock was wrong"), "{text}");
}

#[test]
fn a_destroyed_update_counts_even_if_restored_by_chance() {
    let (scenario, results) = one_row("delayed-packet", &[], 40);
    let text = printed(&scenario, &results, NOTHING);
    let row = text.lines().find(|line| line.starts_with("  off ")).unwrap();
    assert!(row.contains("destroyed") && !row.contains("withstands"), "{text}");
    assert!(in_one_line(&text).contains("another stale write happened to restore it"), "{text}");
}

#[test]
fn quiet_summary_is_a_prefix_of_the_verbose_one() {
    let (scenario, results) = one_row("gc-pause", &[], 20);
    let view = View { width: 80, colour: false, took: None, program: &Program::cargo_run() };
    let answer = summary::summary(&scenario, &results, NOTHING, view, Detail::Quiet);
    let text = printed(&scenario, &results, NOTHING);
    assert!(text.starts_with(answer.trim_end()), "{text}");
    assert!(answer.lines().count() <= 13, "{answer}");
    let lock = answer.lines().find(|line| line.starts_with("redis ")).unwrap();
    assert!(lock.ends_with("holder"), "{answer}");
    assert_eq!(in_one_line(&text).matches("runs aimed at the fault").count(), 1);
}

#[test]
fn job_shares_are_not_scaled_to_10_000() {
    let (scenario, results) = one_row("calm", &[], 3);
    let text = printed(&scenario, &results, NOTHING);
    assert!(!text.contains("per 10,000"), "{text}");
}

#[test]
fn an_interrupted_run_is_reported_and_not_judged() {
    let scenario = gc_pause();
    let some = Results { interrupted: true, ..results(&scenario, 5, |_| {}) };
    let judgement = Judgement { judged: false, required: &[], failures: &[] };
    let text = printed(&scenario, &some, judgement);
    assert_eq!(judge::exit(&some, &[]), Exit::Interrupted);
    assert!(text.contains("redis, 5 seeds"), "{text}");
    assert!(text.contains("\nINTERRUPTED: nothing was judged, since not all seeds were run.\n"), "{text}");
    assert!(!text.contains("they are written for the file's own"), "{text}");

    let none = Results { interrupted: true, ..results(&scenario, 0, |_| {}) };
    assert_eq!(
        printed(&scenario, &none, judgement),
        "gc-pause: interrupted before any seed finished in all rows: no results\n"
    );
}

#[test]
fn a_variant_without_the_fault_is_judged() {
    let scenario = builtin::find("etcd-jepsen-343").unwrap().scenario().unwrap();
    let (_, calm) = scenario.variants().unwrap().into_iter().find(|(label, _)| label == "pause=0s").unwrap();
    let selection = fencepost_scenarios::definition::selection::Selection::all(&calm).at_most(1);
    let results =
        fencepost_scenarios::execution::runner::run_scenario(&calm, &selection, &Default::default(), &|| {})
            .unwrap();
    assert!(!results.rows.is_empty() && !results.rows.iter().any(RowResult::is_inconclusive));
}

#[test]
fn published_and_simulated_figures_are_shown_together() {
    let scenario = builtin::find("etcd-jepsen-343").unwrap().scenario().unwrap();
    let ours = results(&scenario, 2, |_| {});
    let others = [("timeout=10s".to_owned(), results(&scenario, 2, |_| {}))];
    let text = published(&scenario, &ours, &others, 80);
    let Share { part, whole, .. } = ours.rows[0].anomalies;
    assert!(part > 0 && text.matches(&format!(" {part} of {whole}\n")).count() == 2, "{text}");
    let in_order = ["Published: about 18 %", "lost debits", "etcd_without_keepalive 0", "with timeout=10s"];
    let offsets: Vec<usize> = in_order.iter().map(|part| text.find(part).unwrap()).collect();
    assert!(offsets.is_sorted(), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert_eq!(published(&gc_pause(), &ours, &[], 80), "");
}
