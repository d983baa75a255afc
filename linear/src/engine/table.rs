//! A memoized transition table. A hit is an array lookup; only a miss calls the model.

use super::erased::StateMachine;

const NOT_CACHED: u32 = u32::MAX;
const ILLEGAL: u32 = u32::MAX - 1;

/// With more distinct actions than this, transitions rarely repeat, so the cache is disabled.
const MAX_CACHED_ACTIONS: usize = 512;

pub(super) struct Table<'m> {
    machine: &'m mut dyn StateMachine,
    actions: usize,
    /// Successor states, with one row per state and one column per action. Empty if the cache is disabled.
    cache: Vec<u32>,
}

impl<'m> Table<'m> {
    /// Wraps a state machine whose actions have all been interned.
    pub(super) fn new(machine: &'m mut dyn StateMachine) -> Self {
        let actions = machine.action_count();
        let cache = if actions <= MAX_CACHED_ACTIONS { vec![NOT_CACHED; actions] } else { Vec::new() };
        Table { machine, actions, cache }
    }

    /// Returns the successor state, or `None` if `action` is illegal in `state`.
    #[inline]
    pub(super) fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        if self.cache.is_empty() {
            return self.machine.step(state, action);
        }
        let cell = state as usize * self.actions + action as usize;
        match self.cache[cell] {
            NOT_CACHED => self.fill(cell, state, action),
            ILLEGAL => None,
            next => Some(next),
        }
    }

    /// Computes and caches a transition, adding a row if it leads to a new state.
    fn fill(&mut self, cell: usize, state: u32, action: u32) -> Option<u32> {
        let next = self.machine.step(state, action);
        self.cache[cell] = next.unwrap_or(ILLEGAL);
        let row_end = (next? as usize + 1) * self.actions;
        if row_end > self.cache.len() {
            self.cache.resize(row_end, NOT_CACHED);
        }
        next
    }

    pub(super) fn describe_state(&self, state: u32) -> String {
        self.machine.describe_state(state)
    }

    pub(super) fn bytes(&self) -> usize {
        self.cache.len() * size_of::<u32>() + self.machine.bytes()
    }
}
