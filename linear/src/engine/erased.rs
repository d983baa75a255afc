//! Type erasure for [`Model`].
//!
//! This is the only part of the engine that is compiled once per model. The rest refers to states and actions
//! by integer ID, through the two traits below.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use crate::event::Value;
use crate::model::Model;
use crate::operation::Operation;

/// A model, together with the actions of one history.
pub(super) trait ErasedModel: Sync {
    /// Parses the next operation of the history. Returns its partition key, or `None` if the operation
    /// constrains nothing: the model ignores it, or it is an indeterminate read.
    fn push(&mut self, operation: &Operation) -> Result<Option<Value>, String>;

    /// Creates the state machine for one partition.
    fn state_machine(&self) -> Box<dyn StateMachine + '_>;
}

/// A transition function over state and action IDs. IDs are consecutive, and state 0 is the initial state.
pub(super) trait StateMachine {
    /// Returns the action ID for the operation at this index of the history. Equal actions share an ID.
    fn intern_action(&mut self, operation: usize) -> u32;

    fn action_count(&self) -> usize;

    fn is_read_only(&self, action: u32) -> bool;

    /// Returns the successor state, or `None` if `action` is illegal in `state`.
    fn step(&mut self, state: u32, action: u32) -> Option<u32>;

    fn describe_state(&self, state: u32) -> String;

    /// Estimates the memory used by the states, excluding any heap data that they own.
    fn bytes(&self) -> usize;
}

/// The [`ErasedModel`] for a concrete model.
pub(super) struct Adapter<'m, M: Model> {
    model: &'m M,
    /// One entry per operation.
    actions: Vec<Option<M::Action>>,
}

impl<'m, M: Model> Adapter<'m, M> {
    pub(super) fn new(model: &'m M, capacity: usize) -> Self {
        Adapter { model, actions: Vec::with_capacity(capacity) }
    }
}

impl<M: Model> ErasedModel for Adapter<'_, M> {
    fn push(&mut self, operation: &Operation) -> Result<Option<Value>, String> {
        let action = self.model.action(operation)?;
        let key = match &action {
            Some(action) if operation.outcome.is_some() || !self.model.only_reads(action) => {
                Some(self.model.partition_key(operation))
            }
            _ => None,
        };
        self.actions.push(action);
        Ok(key)
    }

    fn state_machine(&self) -> Box<dyn StateMachine + '_> {
        let mut states = Interner::new();
        states.intern(self.model.init());
        Box::new(Machine { model: self.model, history: &self.actions, actions: Interner::new(), states })
    }
}

struct Machine<'m, M: Model> {
    model: &'m M,
    history: &'m [Option<M::Action>],
    actions: Interner<&'m M::Action>,
    states: Interner<M::State>,
}

impl<M: Model> StateMachine for Machine<'_, M> {
    fn intern_action(&mut self, operation: usize) -> u32 {
        self.actions.intern(self.history[operation].as_ref().expect("a partitioned operation has an action"))
    }

    fn action_count(&self) -> usize {
        self.actions.values.len()
    }

    fn is_read_only(&self, action: u32) -> bool {
        self.model.only_reads(self.actions.get(action))
    }

    fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        let next = self.model.step(self.states.get(state), self.actions.get(action))?;
        Some(self.states.intern(next))
    }

    fn describe_state(&self, state: u32) -> String {
        self.model.describe_state(self.states.get(state))
    }

    fn bytes(&self) -> usize {
        self.states.values.len() * (2 * size_of::<M::State>() + 8)
    }
}

/// A two-way map between distinct values and consecutive IDs.
struct Interner<T> {
    values: Vec<T>,
    ids: FxHashMap<T, u32>,
}

impl<T: Clone + Eq + Hash> Interner<T> {
    fn new() -> Self {
        Interner { values: Vec::new(), ids: FxHashMap::default() }
    }

    fn intern(&mut self, value: T) -> u32 {
        if let Some(&id) = self.ids.get(&value) {
            return id;
        }
        let id = self.values.len() as u32;
        self.values.push(value.clone());
        self.ids.insert(value, id);
        id
    }

    fn get(&self, id: u32) -> &T {
        &self.values[id as usize]
    }
}
