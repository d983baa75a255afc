//! Searches the states of the model breadth first, so that a counterexample is a shortest one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use rustc_hash::FxHashSet;

use super::model::State;
use super::{Counterexample, Facts, RETRIES, Step, Verdict};

/// Searches once for each set of facts, of which the many designs of a review have only a few.
pub(super) fn remembered(facts: Facts) -> Verdict {
    static VERDICTS: Mutex<BTreeMap<Facts, Arc<OnceLock<Verdict>>>> = Mutex::new(BTreeMap::new());
    let verdict = VERDICTS.lock().unwrap_or_else(PoisonError::into_inner).entry(facts).or_default().clone();
    verdict.get_or_init(|| search(facts, RETRIES)).clone()
}

pub(super) fn search(facts: Facts, retries: u8) -> Verdict {
    let initial = State::initial(retries);
    let mut seen = FxHashSet::from_iter([initial]);
    // Each state in the order found, with the position of its predecessor and the step from there.
    let mut found: Vec<(State, Option<(usize, Step)>)> = vec![(initial, None)];
    let mut position = 0;
    while let Some(&(state, last)) = found.get(position) {
        if let Some(anomaly) = facts.anomaly(&state) {
            let path = std::iter::successors(last, |(before, _)| found[*before].1);
            let mut steps = Vec::from_iter(path.map(|(_, step)| step));
            steps.reverse();
            return Verdict::Unsafe(Counterexample { steps, anomaly });
        }
        for (step, next) in facts.successors(&state) {
            if seen.insert(next) {
                found.push((next, Some((position, step))));
            }
        }
        position += 1;
    }
    Verdict::Safe { states: found.len() }
}
