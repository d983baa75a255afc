//! Explains a violation as a cycle of ordering constraints.
//!
//! Constraints come from real time (one operation completed before another was invoked) and from the model: a
//! read follows the write it observed, and two holds of a mutex do not overlap. Inference runs until it
//! reaches a fixed point or closes a cycle. A cycle is a short proof that no linearization exists.

use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::EdgeRef;

use crate::model::Model;
use crate::models::{Access, LockOp, Locks, Register};
use crate::operation::Operation;

/// An ordering constraint between two operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderingEdge {
    /// Index of the earlier operation.
    pub first: usize,
    /// Index of the later operation.
    pub then: usize,
    /// Human-readable reason for the constraint.
    pub since: String,
}

/// A model that can infer ordering constraints.
pub trait Orders: Model {
    /// Returns the constraints implied by the known ones. `is_before(a, b)` is `true` if operation `a` is
    /// already known to precede operation `b`.
    fn follows(
        &self,
        operations: &[Operation],
        is_before: &dyn Fn(usize, usize) -> bool,
    ) -> Vec<OrderingEdge>;
}

/// Returns the shortest cycle, or an empty vector if none is found. Intended for short histories.
pub fn find<M: Orders>(model: &M, operations: &[Operation]) -> Vec<OrderingEdge> {
    let mut graph = DiGraph::<(), String>::new();
    let nodes: Vec<NodeIndex> = operations.iter().map(|_| graph.add_node(())).collect();
    for (first, one) in operations.iter().enumerate() {
        for (then, other) in operations.iter().enumerate() {
            let completed = one.outcome.as_ref().map(|outcome| outcome.at);
            if let Some(completed) = completed.filter(|completed| *completed < other.invoked) {
                let since = format!(
                    "it completed on line {}, and the other was invoked on line {}",
                    completed.line, other.invoked.line
                );
                graph.add_edge(nodes[first], nodes[then], since);
            }
        }
    }
    loop {
        let reach = reachable(&graph);
        if let Some(cycle) = shortest_cycle(&graph, &reach) {
            return cycle;
        }
        let new = model.follows(operations, &|one, other| reach[one][other]);
        let new: Vec<OrderingEdge> = new.into_iter().filter(|edge| !reach[edge.first][edge.then]).collect();
        if new.is_empty() {
            return Vec::new();
        }
        for OrderingEdge { first, then, since } in new {
            graph.add_edge(nodes[first], nodes[then], since);
        }
    }
}

fn reachable(graph: &DiGraph<(), String>) -> Vec<Vec<bool>> {
    let mut reach = vec![vec![false; graph.node_count()]; graph.node_count()];
    for start in graph.node_indices() {
        let mut next = vec![start];
        while let Some(node) = next.pop() {
            for neighbour in graph.neighbors(node) {
                if !std::mem::replace(&mut reach[start.index()][neighbour.index()], true) {
                    next.push(neighbour);
                }
            }
        }
    }
    reach
}

fn shortest_cycle(graph: &DiGraph<(), String>, reach: &[Vec<bool>]) -> Option<Vec<OrderingEdge>> {
    let cycle_through = |start: NodeIndex| {
        // Breadth-first search finds the shortest path back to `start`.
        let mut incoming = vec![None; graph.node_count()];
        let mut queue = std::collections::VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            for edge in graph.edges(node) {
                let then = edge.target();
                if incoming[then.index()].is_none() {
                    incoming[then.index()] = Some(edge.id());
                    queue.push_back(then);
                }
            }
        }
        let (mut cycle, mut node) = (Vec::new(), start);
        loop {
            let edge = incoming[node.index()]?;
            let (first, then) = graph.edge_endpoints(edge)?;
            cycle.push(OrderingEdge { first: first.index(), then: then.index(), since: graph[edge].clone() });
            node = first;
            if node == start {
                cycle.reverse();
                return Some(cycle);
            }
        }
    };
    let on_cycle = graph.node_indices().filter(|node| reach[node.index()][node.index()]);
    on_cycle.filter_map(cycle_through).min_by_key(Vec::len)
}

impl Orders for Register {
    fn follows(
        &self,
        operations: &[Operation],
        is_before: &dyn Fn(usize, usize) -> bool,
    ) -> Vec<OrderingEdge> {
        let actions: Vec<Option<Access>> =
            operations.iter().map(|operation| self.action(operation).ok().flatten()).collect();
        let written = |index: usize| match &actions[index] {
            Some(Access::Write(value) | Access::Cas(_, value)) => Some(value),
            _ => None,
        };
        let seen = |index: usize| match &actions[index] {
            Some(Access::Read(value) | Access::Cas(value, _)) if operations[index].outcome.is_some() => {
                Some(value)
            }
            _ => None,
        };
        let mut new = Vec::new();
        for read in 0..operations.len() {
            let Some(value) = seen(read) else { continue };
            let writers: Vec<usize> = (0..operations.len())
                .filter(|index| *index != read && written(*index) == Some(value))
                .collect();
            let others = (0..operations.len())
                .filter(|index| *index != read && written(*index).is_some_and(|other| other != value));
            match writers[..] {
                // The read observed the initial value.
                [] if *value == self.initial => new.extend(others.map(|then| {
                    let since = format!("it reads the initial value {value}, which no operation writes");
                    OrderingEdge { first: read, then, since }
                })),
                [writer] if *value != self.initial => {
                    let since = format!("it is the only write of {value}, which the other reads");
                    new.push(OrderingEdge { first: writer, then: read, since });
                    for other in others {
                        if is_before(writer, other) {
                            let since = format!("it reads {value}, which the other overwrites");
                            new.push(OrderingEdge { first: read, then: other, since });
                        }
                        if is_before(other, read) {
                            let since = format!("a read after both still returns {value}");
                            new.push(OrderingEdge { first: other, then: writer, since });
                        }
                    }
                }
                _ => {}
            }
        }
        new
    }
}

impl Orders for Locks {
    fn follows(
        &self,
        operations: &[Operation],
        is_before: &dyn Fn(usize, usize) -> bool,
    ) -> Vec<OrderingEdge> {
        if self.permits > 1 {
            return Vec::new();
        }
        // Each acknowledged hold, as its acquire and its release, if any.
        let is_op = |deed: LockOp, index: usize| matches!(self.action(&operations[index]), Ok(Some(permit)) if permit.deed == deed);
        let hold = |unit: Vec<usize>| {
            let first = unit
                .first()
                .copied()
                .filter(|index| is_op(LockOp::Acquire, *index) && operations[*index].outcome.is_some())?;
            Some((first, unit.iter().copied().rfind(|index| is_op(LockOp::Release, *index))))
        };
        let holds: Vec<(usize, Option<usize>)> =
            self.units(operations).into_iter().filter_map(hold).collect();
        let mut new = Vec::new();
        for &(acquire, release) in &holds {
            new.extend(release.map(|release| {
                let since = "an acquire precedes its release".to_owned();
                OrderingEdge { first: acquire, then: release, since }
            }));
            for &(other, end) in holds.iter().filter(|(other, _)| *other != acquire) {
                let comes_first = is_before(acquire, other) || end.is_some_and(|end| is_before(acquire, end));
                if comes_first {
                    let since =
                        "the lock is exclusive, and this hold began before the other ended".to_owned();
                    // A hold without a release never ends, so the other hold must precede it.
                    new.push(match release {
                        Some(release) => OrderingEdge { first: release, then: other, since },
                        None => OrderingEdge {
                            first: end.unwrap_or(other),
                            then: acquire,
                            since: "the other hold is never released, so it must come last".to_owned(),
                        },
                    });
                }
            }
        }
        new
    }
}
