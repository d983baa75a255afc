//! A reference checker that tries every order of every subset of operations.

use std::time::Duration;

use fencepost_linear::engine::Budget;
use fencepost_linear::model::Model;
use fencepost_linear::operation::Operation;

/// No test depends on how fast it runs.
pub const PATIENT: Budget = Budget { time: Duration::from_secs(86_400), memory: 1 << 30 };

/// Returns `true` if the operations are linearizable.
pub fn is_linearizable<M: Model>(model: &M, operations: &[Operation]) -> bool {
    let actions: Vec<_> = operations.iter().map(|operation| model.action(operation).unwrap()).collect();
    extends(model, operations, &actions, &model.init(), &mut vec![false; operations.len()])
}

fn extends<M: Model>(
    model: &M,
    operations: &[Operation],
    actions: &[Option<M::Action>],
    state: &M::State,
    done: &mut Vec<bool>,
) -> bool {
    let is_left = |place: usize, done: &[bool]| !done[place] && operations[place].outcome.is_some();
    if !(0..operations.len()).any(|place| is_left(place, done)) {
        return true;
    }
    for place in 0..operations.len() {
        let begins = operations[place].invoked.index;
        let comes_too_late = |other: usize| {
            is_left(other, done) && operations[other].outcome.as_ref().unwrap().at.index < begins
        };
        if done[place] || (0..operations.len()).any(comes_too_late) {
            continue;
        }
        let next = match &actions[place] {
            None => Some(state.clone()),
            Some(action) => model.step(state, action),
        };
        if let Some(next) = next {
            done[place] = true;
            if extends(model, operations, actions, &next, done) {
                return true;
            }
            done[place] = false;
        }
    }
    false
}
