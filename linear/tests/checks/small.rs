//! Shrinking yields a minimal counterexample: it is not linearizable, and no unit can be removed.

use fencepost_linear::engine::{CheckResult, check};
use fencepost_linear::model::Model;
use fencepost_linear::models::{Locks, Register};
use fencepost_linear::operation::Operation;
use fencepost_linear::shrink::shrink;
use proptest::prelude::*;

use crate::oracle::{PATIENT, is_linearizable};
use crate::random::{Say, drafts, events, lock, operations, polite, register};

fn is_smallest<M: Model>(model: &M, operations: &[Operation]) -> Result<(), TestCaseError> {
    let CheckResult::Illegal(stuck) = check(model, operations, PATIENT).unwrap() else { return Ok(()) };
    let witness = shrink(model, operations, stuck.operation, PATIENT);
    prop_assert!(witness.is_minimal);
    prop_assert!(!is_linearizable(model, &witness.operations));
    // With few units, the shrinker tries to remove each one in turn.
    let units = model.units(&witness.operations);
    for gone in units.iter().take(12) {
        let rest = witness.operations.iter().enumerate().filter(|(place, _)| !gone.contains(place));
        let rest: Vec<Operation> = rest.map(|(_, operation)| operation.clone()).collect();
        prop_assert!(is_linearizable(model, &rest), "{:?} can go", gone);
    }
    Ok(())
}

/// Removing a unit from a linearizable history leaves it linearizable.
fn units_can_go<M: Model>(model: &M, operations: &[Operation]) -> Result<(), TestCaseError> {
    if is_linearizable(model, operations) {
        for gone in model.units(operations) {
            let rest = operations.iter().enumerate().filter(|(place, _)| !gone.contains(place));
            let rest: Vec<Operation> = rest.map(|(_, operation)| operation.clone()).collect();
            prop_assert!(is_linearizable(model, &rest), "{:?} of {:#?}", gone, operations);
        }
    }
    Ok(())
}

fn both<M: Model>(model: &M, drafts: &[crate::random::Draft], say: Say) -> Result<(), TestCaseError> {
    let operations = operations(&events(drafts, say));
    is_smallest(model, &operations)?;
    units_can_go(model, &operations)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn register_counterexamples_are_minimal(drafts in drafts(9)) {
        both(&Register::default(), &drafts, register)?;
    }

    #[test]
    fn lock_counterexamples_are_minimal(drafts in drafts(9)) {
        both(&Locks::OWNER, &polite(&drafts), lock)?;
        is_smallest(&Locks::MUTEX, &operations(&events(&polite(&drafts), lock)))?;
    }
}
