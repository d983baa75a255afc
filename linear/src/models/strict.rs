//! Registers in which a read of `nil` is an observation, not a wildcard.

use super::registers::register_units;
use super::{Access, MultiRegister, Register};
use crate::event::{F, Value};
use crate::model::Model;
use crate::operation::Operation;

/// A register model whose successful reads return `nil` only if that is the current value.
pub(crate) struct StrictNil<M>(pub(crate) M);

impl Model for StrictNil<Register> {
    type State = Value;
    type Action = Access;

    fn init(&self) -> Value {
        self.0.init()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Access>, String> {
        match (&operation.f, &operation.outcome) {
            (F::Read, Some(outcome)) => Ok(Some(Access::Read(outcome.value.clone()))),
            _ => self.0.action(operation),
        }
    }

    fn step(&self, state: &Value, action: &Access) -> Option<Value> {
        self.0.step(state, action)
    }

    fn only_reads(&self, action: &Access) -> bool {
        self.0.only_reads(action)
    }

    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        register_units(operations, &|operation| self.action(operation).ok().flatten())
    }

    fn describe_state(&self, state: &Value) -> String {
        self.0.describe_state(state)
    }
}

impl Model for StrictNil<MultiRegister> {
    type State = <MultiRegister as Model>::State;
    type Action = <MultiRegister as Model>::Action;

    fn init(&self) -> Self::State {
        self.0.init()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Self::Action>, String> {
        // The reads of a transaction without a result observed nothing.
        let has_result = operation.outcome.as_ref().is_some_and(|outcome| outcome.value != Value::Nil);
        let parts = self.0.action(operation)?;
        Ok(parts.map(|parts| parts.into_iter().filter(|(writes, ..)| *writes || has_result).collect()))
    }

    fn step(&self, state: &Self::State, action: &Self::Action) -> Option<Self::State> {
        action.iter().try_fold(state.clone(), |state, part @ (writes, key, value)| {
            let current =
                state.iter().find(|(other, _)| other == key).map_or(&Value::Nil, |(_, stored)| stored);
            if *writes {
                self.0.step(&state, &vec![part.clone()])
            } else {
                (current == value).then_some(state)
            }
        })
    }

    fn only_reads(&self, action: &Self::Action) -> bool {
        self.0.only_reads(action)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        self.0.describe_state(state)
    }
}
