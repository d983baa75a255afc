//! Advice is held to what it says: with each of its flags the finding that it answers is gone.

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

/// Whether a run has a finding of that kind by the same party.
fn has(analysis: &Analysis, kind: FindingKind, blame: Blame) -> bool {
    analysis.findings.iter().any(|it| it.kind == kind && it.blame.party() == blame.party())
}

/// The same scenario and seed with a flag of an advice.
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

/// What was tried: each kind of finding with what was blamed, and how often.
#[derive(Default)]
struct Tried {
    flags: usize,
    blames: BTreeSet<String>,
    in_words: usize,
}

fn hold_to(scenario: &Scenario, seeds: u64, tried: &mut Tried) {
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
                tried.in_words += usize::from(advice.flags.is_empty());
                for &flag in &advice.flags {
                    assert_ne!(flag, Flag::Fence(row.fence), "it has that fence");
                    assert_ne!(flag, Flag::Lock(row.lock.name), "it has that lock");
                    let fits = !matches!(flag, Flag::Fence(fence) if !applies(row.lock, fence));
                    assert!(fits, "{} has no tokens for {}", row.lock.name, flag.text());
                    let helped = !has(&with(flag, scenario, row, seed), finding.kind, finding.blame);
                    let place = format!("{} seed {seed} {row:?}", scenario.name);
                    assert!(helped, "{place}: {name} is still there with {}\n{}", flag.text(), advice.text);
                    tried.flags += 1;
                }
                tried.blames.insert(name);
            }
        }
    }
}

/// Scenarios beside the built-in ones, so that each cause is met.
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
fn each_flag_of_an_advice_takes_its_finding_away() {
    let mut tried = Tried::default();
    for builtin in builtin::all() {
        hold_to(&builtin.scenario().unwrap(), 2, &mut tried);
    }
    for (title, rest) in OTHERS {
        let text = format!("format = 1\ntitle = \"{title}\"\nstory = \"s\"\n{rest}");
        let scenario = Scenario::parse(title, "other.toml", &text).unwrap_or_else(|error| panic!("{error}"));
        hold_to(&scenario, 12, &mut tried);
    }
    assert!(tried.flags > 500 && tried.in_words > 0, "{} flags, {} in words", tried.flags, tried.in_words);
    let all: String = tried.blames.iter().map(|name| format!("{name}\n")).collect();
    for met in ["Holder", "Service", "NoLock", "NoCheck", "RetriedWithoutIdempotence", "Overstayed"] {
        assert!(all.contains(met), "no finding by {met} in\n{all}");
    }
}

/// That each of them helps is shown above.
#[test]
fn who_runs_a_tick_twice_is_told_of_the_longer_hold_and_of_the_key() {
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
