//! Measures the latency that locking adds for workers, with or without faults.

use rustc_hash::FxHashMap;

use crate::analysis::Times;
use crate::history::{Event, F, OpId};

/// The time that workers spend acquiring and releasing locks.
#[derive(Debug, Default)]
pub(crate) struct LockOverhead {
    /// The invocation time of each pending operation, in nanoseconds.
    open: FxHashMap<OpId, u64>,
    acquiring_ns: u64,
    releasing_ns: u64,
}

impl LockOverhead {
    pub(crate) fn push(&mut self, event: &Event, now_ns: u64) {
        let (Event::Invoke(op) | Event::Ok(op) | Event::Fail(op) | Event::Info(op)) = event else { return };
        let sum_ns = match op.f {
            F::Acquire => &mut self.acquiring_ns,
            F::Release => &mut self.releasing_ns,
            _ => return,
        };
        if matches!(event, Event::Invoke(_)) {
            self.open.insert(op.op, now_ns);
        } else if let Some(since_ns) = self.open.remove(&op.op) {
            *sum_ns += now_ns.saturating_sub(since_ns);
        }
    }

    /// Writes the totals into `times`.
    pub(crate) fn add_to(&self, times: &mut Times) {
        times.acquiring_ns = self.acquiring_ns;
        times.releasing_ns = self.releasing_ns;
    }
}
