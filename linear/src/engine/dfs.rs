//! The depth-first fallback, for histories whose frontier grows too large.
//!
//! A long run of concurrent writes without a read has one configuration per ordering, and most are equally
//! viable. One that reaches the end of the history is enough, so this search follows one at a time and
//! backtracks. It skips configurations that a visited one equals or dominates.

use std::sync::atomic::Ordering;

use super::frontier::{Configuration, Frontier};
use super::problem::{Pending, Step};
use super::search::Search;
use super::{CheckResult, Reached};

/// The interval from one completion to the next.
#[derive(Debug)]
struct Layer {
    /// Reads invoked during the interval.
    new_reads: Vec<Pending>,
    /// Reads pending at the end of the interval. `writes` and `indeterminate` are taken at the same point.
    reads: Vec<Pending>,
    writes: Vec<Pending>,
    indeterminate: Vec<(u32, Vec<usize>)>,
    /// Event index of the completion that ends the interval.
    at: u64,
    completed: Pending,
}

impl<const W: usize> Search<'_, W> {
    /// Continues from the current frontier and the completion at step `from`.
    pub(super) fn run_dfs(mut self, from: usize) -> CheckResult {
        let layers = self.layers(from);
        let mut seen: Vec<Frontier<W>> = layers.iter().map(|_| Frontier::new(self.problem.slots)).collect();
        let mut stack: Vec<(usize, Configuration<W>)> =
            self.current.iter().map(|configuration| (0, *configuration)).collect();
        let (mut deepest, mut dead_ends) = (0, Vec::new());
        while let Some((depth, before)) = stack.pop() {
            let layer = &layers[depth];
            // As in the breadth-first search, another partition's earlier violation supersedes this result.
            if layer.at > self.limits.first_violation.load(Ordering::Relaxed) {
                return CheckResult::Linearizable;
            }
            // If the search fails, the deepest layer ends in the first completion that no order explains.
            if depth > deepest {
                (deepest, dead_ends) = (depth, Vec::new());
            }
            if depth == deepest && dead_ends.len() < 100 {
                dead_ends.push(before);
            }
            let slot = layer.completed.slot;
            // The completing operation is pushed last, so it is explored first.
            for after in self.successors(before, layer) {
                let next = if after.has(slot) { depth + 1 } else { depth };
                let Some(next_layer) = layers.get(next) else { return CheckResult::Linearizable };
                let mut after = if after.has(slot) { after.without(slot) } else { after };
                if next > depth {
                    next_layer.new_reads.iter().for_each(|read| self.try_read(&mut after, *read));
                }
                if seen[next].insert(after) {
                    stack.push((next, after));
                }
            }
            if self.tick(1) {
                let extra_bytes = seen.iter().map(Frontier::bytes).sum::<usize>();
                if let Err(why) = self.check_budget(extra_bytes + stack.len() * size_of::<Configuration<W>>())
                {
                    let configurations = seen.iter().map(Frontier::len).sum::<usize>();
                    return CheckResult::Unknown(Reached {
                        operation: layer.completed.operation,
                        configurations,
                        why,
                    });
                }
            }
        }
        self.current.clear();
        for configuration in dead_ends {
            self.current.insert(configuration);
        }
        self.limits.first_violation.fetch_min(layers[deepest].at, Ordering::Relaxed);
        CheckResult::Illegal(self.stuck(layers[deepest].completed.operation))
    }

    /// Returns the successors of `before`. Reads add none, because they are linearized eagerly.
    fn successors(&mut self, before: Configuration<W>, layer: &Layer) -> Vec<Configuration<W>> {
        let mut successors = Vec::new();
        if before.has(layer.completed.slot) {
            return vec![before];
        }
        self.reads.clone_from(&layer.reads);
        for (action, operations) in &layer.indeterminate {
            let first = self.problem.indeterminate_offsets[*action as usize];
            let Some(unused) = (0..operations.len()).find(|nth| !before.has(first + nth)) else { continue };
            if let Some(state) = self.table.step(before.state, *action).filter(|state| *state != before.state)
            {
                successors.push(self.linearize(before, state, operations[unused]).with(first + unused));
            }
        }
        let last = layer.writes.iter().filter(|write| write.slot == layer.completed.slot);
        for &Pending { slot, action, operation } in
            layer.writes.iter().filter(|write| write.slot != layer.completed.slot).chain(last)
        {
            if !before.has(slot)
                && let Some(state) = self.table.step(before.state, action)
            {
                successors.push(self.linearize(before, state, operation).with(slot));
            }
        }
        successors
    }

    fn layers(&mut self, from: usize) -> Vec<Layer> {
        let (mut layers, mut new_reads) = (Vec::new(), Vec::new());
        for step in &self.problem.steps[from..] {
            match *step {
                Step::Invoke(pending) if self.problem.read_only[pending.action as usize] => {
                    self.reads.push(pending);
                    new_reads.push(pending);
                }
                Step::Invoke(pending) => self.writes.push(pending),
                Step::Indeterminate { operation, action } => self.add_indeterminate(operation, action),
                Step::Complete { at, pending } => {
                    layers.push(Layer {
                        new_reads: std::mem::take(&mut new_reads),
                        reads: self.reads.clone(),
                        writes: self.writes.clone(),
                        indeterminate: self.indeterminate.clone(),
                        at,
                        completed: pending,
                    });
                    self.close_slot(pending.slot);
                }
            }
        }
        layers
    }
}
