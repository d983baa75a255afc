//! The blame rules are total: they explain every finding in any consistent history.

use std::collections::BTreeSet;

use fencepost_checker::analyse;
use fencepost_checker::finding::Blame;
use fencepost_checker::history::{Entry, Header};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{TestError, TestRunner};

use crate::random::{Records, Step, history};

/// The number of histories. Set `FENCEPOST_CASES=1000000` for a long run.
fn cases() -> ProptestConfig {
    let cases = std::env::var("FENCEPOST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig {
        cases: cases.unwrap_or(10_000),
        max_shrink_iters: 20_000,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((any::<u8>(), any::<u64>()), 0..40)
}

/// A corruption of a history: an entry is dropped, duplicated or swapped with another.
#[derive(Clone, Copy, Debug)]
enum Damage {
    Drop,
    Repeat,
    Swap,
}

type DamageAt = (Damage, prop::sample::Index, prop::sample::Index);

fn damages() -> impl Strategy<Value = Vec<DamageAt>> {
    let kinds = prop::sample::select(vec![Damage::Drop, Damage::Repeat, Damage::Swap]);
    prop::collection::vec((kinds, any::<prop::sample::Index>(), any::<prop::sample::Index>()), 1..8)
}

/// Returns the corrupted history, still ordered by time.
fn damaged(mut entries: Vec<Entry>, damages: &[DamageAt]) -> Vec<Entry> {
    for (damage, place, other) in damages {
        if entries.is_empty() {
            break;
        }
        let (place, other) = (place.index(entries.len()), other.index(entries.len()));
        match damage {
            Damage::Drop => drop(entries.remove(place)),
            Damage::Repeat => entries.insert(place, entries[place].clone()),
            Damage::Swap => {
                let event = entries[place].event.clone();
                entries[place].event = std::mem::replace(&mut entries[other].event, event);
            }
        }
    }
    entries
}

fn numbered(mut entries: Vec<Entry>) -> Vec<Entry> {
    for (index, entry) in (0..).zip(&mut entries) {
        entry.index = index;
    }
    entries
}

/// Shrinks the input by removing as much as possible.
fn reduced<T: Clone>(mut all: Vec<T>, fails: impl Fn(Vec<T>) -> bool) -> Vec<T> {
    loop {
        let before = all.len();
        for place in (0..all.len()).rev() {
            let mut fewer = all.clone();
            fewer.remove(place);
            if fails(fewer.clone()) {
                all = fewer;
            }
        }
        if all.len() == before {
            return all;
        }
    }
}

/// Formats one entry per line.
fn told(header: &Header, entries: &[Entry]) -> String {
    let mut text = Vec::new();
    fencepost_checker::jsonl::write(header, entries, &mut text).expect("memory takes every byte");
    String::from_utf8_lossy(&text).into_owned()
}

/// Returns `true` if a consistent history has an unexplained finding, or the checker panics.
fn is_unexplained(header: &Header, entries: &[Entry]) -> bool {
    let result = std::panic::catch_unwind(|| analyse(header, entries));
    result.map_or(true, |result| result.is_ok_and(|analysis| analysis.blame.unexplained))
}

/// The input with which a property failed, if it did.
fn failure<T: std::fmt::Debug>(result: Result<(), TestError<T>>) -> Option<T> {
    match result {
        Ok(()) => None,
        Err(TestError::Fail(_, input)) => Some(input),
        Err(aborted) => panic!("{aborted}"),
    }
}

/// Fails with a minimized history that no rule explains.
fn complain(header: &Header, entries: Vec<Entry>) -> ! {
    let entries = numbered(reduced(entries, |entries| is_unexplained(header, &numbered(entries))));
    let result = std::panic::catch_unwind(|| analyse(header, &entries));
    let findings = result.map(|result| result.map(|analysis| analysis.findings).unwrap_or_default());
    let what = match &findings {
        Ok(findings) => findings.iter().find(|finding| finding.blame == Blame::Unexplained),
        Err(_) => None,
    };
    panic!("no rule explains {what:#?} (nothing: the checker panicked)\n{}", told(header, &entries));
}

#[test]
fn every_finding_is_explained() {
    let result = TestRunner::new(cases()).run(&(any::<u64>(), steps()), |(setup, steps)| {
        let (header, entries) = history(Records::Honest, setup, &steps);
        prop_assert!(!is_unexplained(&header, &entries));
        Ok(())
    });
    let Some((setup, steps)) = failure(result) else { return };
    let of = |steps: &[Step]| history(Records::Honest, setup, steps);
    let steps = reduced(steps, |steps| {
        let (header, entries) = of(&steps);
        is_unexplained(&header, &entries)
    });
    let (header, entries) = of(&steps);
    complain(&header, entries);
}

#[test]
fn every_finding_in_a_corrupted_history_is_explained() {
    let setups = (any::<u64>(), steps(), damages());
    let result = TestRunner::new(cases()).run(&setups, |(setup, steps, damages)| {
        let (header, entries) = history(Records::Any, setup, &steps);
        let entries = numbered(damaged(entries, &damages));
        prop_assert!(!is_unexplained(&header, &entries));
        Ok(())
    });
    let Some((setup, steps, damages)) = failure(result) else { return };
    let (header, entries) = history(Records::Any, setup, &steps);
    complain(&header, damaged(entries, &damages));
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn an_honest_history_does_not_contradict_itself(setup: u64, steps in steps()) {
        let (header, entries) = history(Records::Honest, setup, &steps);
        if let Err(contradiction) = analyse(&header, &entries) {
            return Err(TestCaseError::fail(format!("{contradiction}\n{}", told(&header, &entries))));
        }
    }
}

/// Reads the rules from `docs/contract.md`, whose last one is the fallback.
fn rules_of_the_contract() -> BTreeSet<u8> {
    let contract = include_str!("../../../../docs/contract.md");
    let table = contract.split("| # | test in true time").nth(1).expect("it has the table");
    let lines = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let explained = lines.filter(|line| !line.contains("*unexplained*"));
    explained
        .map(|line| line.split('|').nth(1).and_then(|cell| cell.trim().parse().ok()).expect(line))
        .collect()
}

/// Otherwise the property would be vacuous.
#[test]
fn the_random_histories_reach_every_rule_and_every_kind_of_finding() {
    let mut runner = TestRunner::deterministic();
    let (mut rules, mut kinds) = (BTreeSet::new(), BTreeSet::new());
    for _ in 0..3_000 {
        let (setup, steps) =
            (any::<u64>(), steps()).new_tree(&mut runner).expect("nothing is rejected").current();
        let (header, entries) = history(Records::Honest, setup, &steps);
        for finding in analyse(&header, &entries).expect("it is honest").findings {
            rules.insert(finding.rule);
            kinds.insert(finding.kind);
        }
    }
    assert_eq!(rules, rules_of_the_contract());
    assert_eq!(kinds.len(), 6, "only {kinds:?}");
}
