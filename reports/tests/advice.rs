//! Verifies that each suggested flag removes the finding that it addresses.

use std::collections::BTreeSet;

use fencepost_checker::finding::{Blame, FindingKind};
use fencepost_checker::history::FenceMode;
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_reports::story::{Flag, Story};
use fencepost_scenarios::{Row, Scenario, applies, builtin};

fn examine(scenario: &Scenario, row: Row, seed: u64) -> (RunOutput, Analysis) {
    let output = run(&scenario.run_config(row, seed));
    let analysis = analyse(&output.header, &output.entries).unwrap();
    (output, analysis)
}

/// Returns `true` if the run has a finding of this kind that blames the same party.
fn has(analysis: &Analysis, kind: FindingKind, blame: Blame) -> bool {
    analysis.findings.iter().any(|it| it.kind == kind && it.blame.party() == blame.party())
}

/// Reruns the scenario and seed with a suggested flag.
fn with(flag: Flag, scenario: &Scenario, row: Row, seed: u64) -> Analysis {
    let mut scenario = scenario.clone();
    let row = match flag {
        Flag::Fence(fence) => Row { fence, ..row },
        Flag::Lock(name) => Row { lock: catalogue::lock(name).unwrap(), ..row },
        Flag::Restart(_) | Flag::RetryWrites(_) | Flag::LockAtLeast(_) => {
            scenario.set(flag.text().strip_prefix("--set ").unwrap()).unwrap();
            row
        }
    };
    examine(&scenario, row, seed).1
}

/// The flags, finding kinds and blames that the test covered.
#[derive(Default)]
struct Coverage {
    flags: usize,
    blames: BTreeSet<String>,
    text_only: usize,
}

fn verify_advice(scenario: &Scenario, seeds: u64, coverage: &mut Coverage) {
    for row in scenario.rows() {
        for seed in 0..seeds {
            let (output, analysis) = examine(scenario, row, seed);
            let mut seen = BTreeSet::new();
            for (number, finding) in (1..).zip(&analysis.findings) {
                let name = format!("{:?} {:?}", finding.kind, finding.blame);
                if !seen.insert(name.clone()) {
                    continue;
                }
                let RunOutput { workload, header, entries, .. } = &output;
                let story = Story::of_finding(workload, header, entries, &analysis, number);
                let advice = story.advice().unwrap();
                coverage.text_only += usize::from(advice.flags.is_empty());
                for &flag in &advice.flags {
                    assert_ne!(flag, Flag::Fence(row.fence), "the run already uses this fence");
                    assert_ne!(flag, Flag::Lock(row.lock.name), "the run already uses this lock");
                    let fits = !matches!(flag, Flag::Fence(fence) if !applies(row.lock, fence));
                    assert!(fits, "{} has no tokens for {}", row.lock.name, flag.text());
                    let helped = !has(&with(flag, scenario, row, seed), finding.kind, finding.blame);
                    let context = format!("{} seed {seed} {row:?}", scenario.name);
                    assert!(helped, "{context}: {name} is still there with {}\n{}", flag.text(), advice.text);
                    coverage.flags += 1;
                }
                coverage.blames.insert(name);
            }
        }
    }
}

/// Extra scenarios that cover the remaining causes.
const OTHERS: &[(&str, &str)] = &[
    (
        "no fault, no care",
        "locks = [\"redis-naive\", \"redis-unchecked\", \"redis-no-renewal\"]\n[parameters]\nlease = \"2s\"\n",
    ),
    (
        "killed in the middle of its write",
        "locks = [\"redis\"]\n[parameters]\nfsync = \"500ms\"\nrestart = \"redo\"\n[[faults]]\nwhat = \"kill\"\n\
         target = \"holder\"\nat = \"1s..15s\"\nlasts = \"1s\"\n",
    ),
    (
        "the server forgets",
        "locks = [\"redis\"]\n[[faults]]\nwhat = \"kill\"\ntarget = \"redis\"\nat = \"first-grant + 300ms\"\n\
         lasts = \"10ms\"\n",
    ),
    (
        "the server's clock jumps",
        "locks = [\"redis\"]\n[[faults]]\nwhat = \"clock-step\"\ntarget = \"redis\"\nat = \"first-grant + 300ms\"\n\
         by = \"60s\"\n",
    ),
    (
        "the holder's clock is slow",
        "locks = [\"redis\", \"redis-no-renewal\"]\n[parameters]\nlease = \"2s\"\n[[faults]]\nwhat = \"clock-rate\"\n\
         target = \"holder\"\nat = \"first-grant\"\nwall_ppm = -800000\nmonotonic_ppm = -800000\nlasts = \"60s\"\n",
    ),
];

#[test]
fn each_flag_removes_its_finding_in_the_first_scenarios() {
    verify_scenarios(&builtin::all()[..8]);
}

#[test]
#[ignore = "slow: .ci/full runs it"]
fn each_flag_removes_its_finding_in_every_scenario() {
    verify_scenarios(builtin::all());
}

fn verify_scenarios(builtins: &[builtin::Builtin]) {
    let mut coverage = Coverage::default();
    for builtin in builtins {
        verify_advice(&builtin.scenario().unwrap(), 2, &mut coverage);
    }
    for (title, rest) in OTHERS {
        let text = format!("format = 1\ntitle = \"{title}\"\nstory = \"s\"\n{rest}");
        let scenario = Scenario::parse(title, "other.toml", &text).unwrap_or_else(|error| panic!("{error}"));
        verify_advice(&scenario, 12, &mut coverage);
    }
    assert!(
        coverage.flags > 500 && coverage.text_only > 0,
        "{} flags, {} text only",
        coverage.flags,
        coverage.text_only
    );
    let all: String = coverage.blames.iter().map(|name| format!("{name}\n")).collect();
    for met in ["Holder", "Service", "NoLock", "NoCheck", "RetriedWithoutIdempotence", "Overstayed"] {
        assert!(all.contains(met), "no finding by {met} in\n{all}");
    }
}

/// The test above verifies that both flags help.
#[test]
fn a_duplicate_tick_suggests_a_minimum_hold_and_an_idempotency_key() {
    let scenario = builtin::find("tick-skew").unwrap().scenario().unwrap();
    let row = scenario.rows()[0];
    let (RunOutput { workload, header, entries, .. }, analysis) = examine(&scenario, row, 0);
    let story = Story::new(workload, &header, &entries, &analysis);
    let flags = &story.advice().unwrap().flags;
    assert!(
        matches!(flags[..], [Flag::LockAtLeast(200..=500), Flag::Fence(FenceMode::Idempotency)]),
        "{flags:?}"
    );
}
