//! The breadth-first search, which advances a frontier of configurations from one completion to the next.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::erased::ErasedModel;
use super::frontier::{Configuration, Frontier};
use super::problem::{Pending, Problem, Step};
use super::table::Table;
use super::{CheckResult, ExhaustedLimit, Limits, Reached, Stuck};
use crate::operation::Operation;

/// Above this many configurations the search turns depth-first, which visits few of them if a linearization
/// exists.
const MAX_FRONTIER: usize = 1_000;

/// Number of configurations that the search visits between two budget checks.
const DEADLINE_CHECK_INTERVAL: usize = 4_096;

/// The path of a configuration in which nothing is linearized yet.
const EMPTY_PATH: u32 = u32::MAX;

/// Checks one partition, given as indices into `operations`.
pub(super) fn run(
    model: &dyn ErasedModel,
    operations: &[Operation],
    partition: &[usize],
    limits: &Limits,
    paths: Paths,
) -> CheckResult {
    let mut machine = model.state_machine();
    let problem = Problem::new(&mut *machine, operations, partition);
    let table = Table::new(&mut *machine);
    // Every step copies and compares configurations, so use the narrowest bitset that fits.
    match problem.bits.div_ceil(64) {
        0 | 1 => Search::<1>::new(&problem, table, limits, paths).run(),
        2 => Search::<2>::new(&problem, table, limits, paths).run(),
        3 | 4 => Search::<4>::new(&problem, table, limits, paths).run(),
        5..=16 => Search::<16>::new(&problem, table, limits, paths).run(),
        17..=128 => Search::<128>::new(&problem, table, limits, paths).run(),
        _ => CheckResult::Unknown(Reached { operation: 0, configurations: 0, why: ExhaustedLimit::Memory }),
    }
}

/// The search of one partition. `W` is the width of a configuration's bitset, in 64-bit words.
pub(super) struct Search<'p, const W: usize> {
    pub(super) problem: &'p Problem,
    pub(super) table: Table<'p>,
    pub(super) limits: &'p Limits,
    /// Configurations reachable before the completion being processed.
    pub(super) current: Frontier<W>,
    /// Configurations reachable after that completion.
    pub(super) next: Frontier<W>,
    /// Intermediate configurations visited between `current` and `next`.
    seen: Frontier<W>,
    queue: VecDeque<Configuration<W>>,
    /// Pending read-only operations.
    pub(super) reads: Vec<Pending>,
    /// Pending operations that may change the state.
    pub(super) writes: Vec<Pending>,
    /// Indices of the indeterminate operations invoked so far, grouped by action ID.
    pub(super) indeterminate: Vec<(u32, Vec<usize>)>,
    paths: Paths,
    visited: usize,
}

impl<'p, const W: usize> Search<'p, W> {
    fn new(problem: &'p Problem, table: Table<'p>, limits: &'p Limits, paths: Paths) -> Self {
        let frontier = || Frontier::new(problem.slots);
        let mut current = frontier();
        current.insert(Configuration { state: 0, linearized: [0; W], path: EMPTY_PATH });
        Search {
            problem,
            table,
            limits,
            current,
            next: frontier(),
            seen: frontier(),
            queue: VecDeque::new(),
            reads: Vec::new(),
            writes: Vec::new(),
            indeterminate: Vec::new(),
            paths,
            visited: 0,
        }
    }

    fn run(mut self) -> CheckResult {
        for (index, step) in self.problem.steps.iter().enumerate() {
            match *step {
                Step::Invoke(pending) if self.problem.read_only[pending.action as usize] => {
                    self.reads.push(pending);
                    let (table, paths) = (&mut self.table, &mut self.paths);
                    self.current.update(|configuration| try_read(table, paths, configuration, pending));
                }
                Step::Invoke(pending) => self.writes.push(pending),
                Step::Indeterminate { operation, action } => self.add_indeterminate(operation, action),
                Step::Complete { at, pending } => {
                    // Another partition has an earlier violation, which takes precedence over any result of
                    // this one. The rest of this partition is left unchecked.
                    if at > self.limits.first_violation.load(Ordering::Relaxed) {
                        return CheckResult::Linearizable;
                    }
                    if self.advance(pending).is_none() {
                        return self.run_dfs(index);
                    }
                    if self.next.len() == 0 {
                        self.limits.first_violation.fetch_min(at, Ordering::Relaxed);
                        return CheckResult::Illegal(self.stuck(pending.operation));
                    }
                    if self.tick(self.seen.len() + self.next.len())
                        && let Err(why) = self.check_budget(0)
                    {
                        let (operation, configurations) = (pending.operation, self.next.len());
                        return CheckResult::Unknown(Reached { operation, configurations, why });
                    }
                    std::mem::swap(&mut self.current, &mut self.next);
                    self.close_slot(pending.slot);
                }
            }
        }
        CheckResult::Linearizable
    }

    pub(super) fn add_indeterminate(&mut self, operation: usize, action: u32) {
        match self.indeterminate.iter_mut().find(|(id, _)| *id == action) {
            Some((_, operations)) => operations.push(operation),
            None => self.indeterminate.push((action, vec![operation])),
        }
    }

    /// Linearizes a pending read if it is legal in the configuration's state.
    pub(super) fn try_read(&mut self, configuration: &mut Configuration<W>, read: Pending) {
        try_read(&mut self.table, &mut self.paths, configuration, read);
    }

    pub(super) fn close_slot(&mut self, slot: usize) {
        self.reads.retain(|read| read.slot != slot);
        self.writes.retain(|write| write.slot != slot);
    }

    /// Fills `next` with the configurations in which `completed` is linearized. Returns `None` if that takes
    /// more than `MAX_FRONTIER` configurations.
    fn advance(&mut self, completed: Pending) -> Option<()> {
        let Pending { slot, action, operation } = completed;
        self.next.clear();
        self.seen.clear();
        // A later operation reuses the slot, so its bit must be clear in every configuration of `next`.
        for configuration in self.current.iter() {
            if configuration.has(slot) {
                self.next.insert(configuration.without(slot));
            } else if self.seen.insert(*configuration) {
                self.queue.push_back(*configuration);
            }
        }
        while let Some(before) = self.queue.pop_front() {
            if let Some(state) = self.table.step(before.state, action).filter(|_| !before.has(slot)) {
                let after = self.linearize(before, state, operation);
                self.next.insert(after.without(slot));
            }
            for index in 0..self.writes.len() {
                let Pending { slot: other, action, operation } = self.writes[index];
                if other != slot
                    && !before.has(other)
                    && let Some(state) = self.table.step(before.state, action)
                {
                    let after = self.linearize(before, state, operation).with(other);
                    self.enqueue(after, slot, true);
                }
            }
            for index in 0..self.indeterminate.len() {
                let (action, invoked) = (self.indeterminate[index].0, self.indeterminate[index].1.len());
                let first = self.problem.indeterminate_offsets[action as usize];
                // Equal operations are always consumed in order, so their bits form a prefix. The subset test
                // for dominance then compares their counts.
                let Some(unused) = (0..invoked).find(|nth| !before.has(first + nth)) else { continue };
                let next = self.table.step(before.state, action).filter(|state| *state != before.state);
                if let Some(state) = next {
                    let operation = self.indeterminate[index].1[unused];
                    let after = self.linearize(before, state, operation).with(first + unused);
                    self.enqueue(after, slot, false);
                }
            }
            if self.seen.len() + self.next.len() > MAX_FRONTIER {
                self.queue.clear();
                return None;
            }
        }
        Some(())
    }

    /// Moves a configuration to `next` if `slot` is linearized in it, and otherwise queues it. `is_free`
    /// means that the step consumed no indeterminate operation; such configurations are expanded first.
    fn enqueue(&mut self, after: Configuration<W>, slot: usize, is_free: bool) {
        if after.has(slot) {
            self.next.insert(after.without(slot));
        } else if self.seen.insert(after) {
            // Configurations that have consumed less can dominate others. Finding them early lets `seen`
            // reject those others before they are queued.
            if is_free {
                self.queue.push_front(after);
            } else {
                self.queue.push_back(after);
            }
        }
    }

    /// Linearizes `operation`, which leads to `state`, and then every pending read that is legal in that
    /// state.
    pub(super) fn linearize(
        &mut self,
        before: Configuration<W>,
        state: u32,
        operation: usize,
    ) -> Configuration<W> {
        let path = self.paths.append(before.path, operation);
        let mut after = Configuration { state, path, ..before };
        for read in &self.reads {
            try_read(&mut self.table, &mut self.paths, &mut after, *read);
        }
        after
    }

    /// Counts visited configurations. Returns `true` if a budget check is due.
    pub(super) fn tick(&mut self, configurations: usize) -> bool {
        let visited = self.visited + configurations;
        self.visited = visited % DEADLINE_CHECK_INTERVAL;
        visited >= DEADLINE_CHECK_INTERVAL
    }

    /// Checks the memory and time limits. `extra_bytes` is the memory held by the caller.
    pub(super) fn check_budget(&self, extra_bytes: usize) -> Result<(), ExhaustedLimit> {
        let queue = self.queue.capacity() * size_of::<Configuration<W>>();
        let frontiers = [&self.current, &self.next, &self.seen].map(Frontier::bytes).iter().sum::<usize>();
        if queue + frontiers + self.table.bytes() + self.paths.bytes() + extra_bytes > self.limits.memory {
            return Err(ExhaustedLimit::Memory);
        }
        if Instant::now() > self.limits.deadline { Err(ExhaustedLimit::Time) } else { Ok(()) }
    }

    /// Describes the current frontier, from which `operation` cannot be linearized.
    pub(super) fn stuck(&self, operation: usize) -> Stuck {
        let mut ids: Vec<u32> = self.current.iter().map(|configuration| configuration.state).collect();
        ids.sort_unstable();
        ids.dedup();
        let states = ids.into_iter().take(10).map(|state| self.table.describe_state(state)).collect();
        let orders = self.current.iter().map(|configuration| self.paths.order(configuration.path));
        Stuck { operation, states, order: orders.max_by_key(Vec::len).unwrap_or_default() }
    }
}

/// The body of [`Search::try_read`], for callers that have borrowed another field of the search.
fn try_read<const W: usize>(
    table: &mut Table<'_>,
    paths: &mut Paths,
    configuration: &mut Configuration<W>,
    read: Pending,
) {
    if !configuration.has(read.slot) && table.step(configuration.state, read.action).is_some() {
        *configuration = configuration.with(read.slot);
        configuration.path = paths.append(configuration.path, read.operation);
    }
}

/// Partial linearizations, stored as a tree. A path is identified by its last node.
pub(super) struct Paths {
    is_enabled: bool,
    /// Pairs of operation index and parent node.
    nodes: Vec<(usize, u32)>,
}

impl Paths {
    pub(super) fn enabled() -> Self {
        Paths { is_enabled: true, nodes: Vec::new() }
    }

    /// Creates a tree that records nothing: every path stays empty.
    pub(super) fn disabled() -> Self {
        Paths { is_enabled: false, nodes: Vec::new() }
    }

    #[inline]
    fn append(&mut self, path: u32, operation: usize) -> u32 {
        if !self.is_enabled {
            return path;
        }
        self.nodes.push((operation, path));
        self.nodes.len() as u32 - 1
    }

    /// Returns the operations on `path`, first to last.
    fn order(&self, mut path: u32) -> Vec<usize> {
        let mut order = Vec::new();
        while let Some(&(operation, parent)) = self.nodes.get(path as usize) {
            order.push(operation);
            path = parent;
        }
        order.reverse();
        order
    }

    fn bytes(&self) -> usize {
        size_of_val(self.nodes.as_slice())
    }
}
