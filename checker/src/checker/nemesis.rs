//! Handlers for nemesis events, which can kill workers and stall waiters.

use super::Checker;
use crate::evidence::moment::Moment;
use crate::history::{Nemesis, NodeId, WorkerId};
use crate::lock::Views;
use crate::lock::belief::Believer;

impl Checker {
    pub(super) fn handle_fault(&mut self, fault: &Nemesis, at: Moment) {
        self.faults.push(fault, at);
        if let Nemesis::PowerOff { node } = *fault {
            self.note_vanished_waiters(node, at);
        }
        match *fault {
            Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } => {
                self.kill_workers(node, at);
            }
            Nemesis::Stop { .. }
            | Nemesis::Resume { .. }
            | Nemesis::Busy { .. }
            | Nemesis::Yield { .. }
            | Nemesis::Restart { .. }
            | Nemesis::Cut { .. }
            | Nemesis::Heal { .. }
            | Nemesis::HoldMessage { .. }
            | Nemesis::DeliverMessage { .. } => self.update_all_waiting(at),
            Nemesis::Terminate { .. }
            | Nemesis::ClockStep { .. }
            | Nemesis::ClockRate { .. }
            | Nemesis::Links { .. }
            | Nemesis::Disk { .. }
            | Nemesis::FsyncFailed { .. }
            | Nemesis::Restore { .. } => {}
        }
    }

    /// Notes that the waiters on `node` have gone without closing their connections, which can block renewals.
    fn note_vanished_waiters(&mut self, node: NodeId, at: Moment) {
        for views in &self.locks {
            if views.waiting.workers().any(|worker| self.runs_on(worker, node)) {
                for believer in views.believers.current() {
                    self.grants[believer.slot].blocked_ns = Some(at.time_ns);
                }
            }
        }
    }

    /// Ends the beliefs and pending acquires of all workers on a dead node.
    fn kill_workers(&mut self, node: NodeId, at: Moment) {
        for lock in 0..self.locks.len() {
            let dead: Vec<Believer> = self.locks[lock]
                .believers
                .current()
                .iter()
                .filter(|believer| self.runs_on(believer.worker, node))
                .copied()
                .collect();
            for believer in dead {
                self.grants[believer.slot].orphaned = Some(at);
                self.end_belief(believer, at);
            }
            let workers = &self.header.workers;
            let is_dead =
                |worker: WorkerId| workers.get(worker.0 as usize).is_some_and(|worker| worker.node == node);
            let Views { waiting, tokens, .. } = &mut self.locks[lock];
            for op in waiting.abandon(is_dead) {
                tokens.complete_acquire(op, None, None);
            }
        }
        self.update_all_waiting(at);
    }

    fn runs_on(&self, worker: WorkerId, node: NodeId) -> bool {
        self.header.workers.get(worker.0 as usize).is_some_and(|worker| worker.node == node)
    }
}
