//! Cluster-wide unique IDs.
//!
//! Source: `pkg/idutil/id.go` of etcd-io/etcd.

use std::cell::Cell;

use fencepost_sim::Node;

/// An ID generator. An ID consists of the server (two bytes), the process start time (five bytes) and a
/// counter. IDs increase within a process but are unordered across processes.
#[derive(Debug)]
pub struct Ids(Cell<u64>);

impl Ids {
    /// Creates the generator for a process that is starting on `node`.
    pub fn of(node: &Node) -> Self {
        let milliseconds = node.wall_ms().unsigned_abs() & ((1 << 40) - 1);
        Ids(Cell::new(u64::from(node.id().0 + 1) << 48 | milliseconds << 8))
    }

    /// Returns the next ID.
    pub fn next(&self) -> u64 {
        self.0.set(self.0.get() + 1);
        self.0.get()
    }
}
