//! Lock-delay: a lock whose holder was lost is given to nobody for a while, so that what he had sent arrives before others
//! begin.
//!
//! Sources: M. Burrows, "The Chubby lock service", §2.4; `agent/consul/state/delay.go` of hashicorp/consul. Each server notes,
//! by its own clock and in its own memory, until when that is. It is not in the log: a restart forgets it, and a step of the
//! clock moves it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use fencepost_checker::history::LockId;
use fencepost_sim::Node;
use futures_util::future::select;

use crate::consensus::{Machine, Member};
use crate::systems::cluster::registry::Registry;

/// The locks that a server keeps back.
#[derive(Debug)]
pub(crate) struct LockDelay {
    node: Node,
    /// Until when, on its wall clock.
    until_ns: RefCell<BTreeMap<LockId, i64>>,
    /// Up to which index of the log it has looked.
    seen: Cell<u64>,
}

/// A state that knows which locks were lost, since which index of the log, and for how long each is to be kept back.
pub(crate) trait Losses {
    /// Those after an index.
    fn lost_after(&self, index: u64) -> impl Iterator<Item = (u64, LockId, Duration)>;
}

impl LockDelay {
    /// Of a server that has applied the log up to this index.
    pub(crate) fn new(node: &Node, applied: u64) -> Self {
        LockDelay { node: node.clone(), until_ns: RefCell::default(), seen: Cell::new(applied) }
    }

    /// Keeps back what is lost, for ever. The records hear of it from the one who leads.
    pub(crate) async fn run<M: Machine + Losses>(&self, member: &Member<M>, registry: &Registry) {
        loop {
            let change = member.change();
            self.follow(&*member.state());
            if member.standing().leads {
                registry.delays(self.holds_back_any());
            }
            select(pin!(change), pin!(self.next_end())).await;
        }
    }

    /// Keeps back what was lost meanwhile. Whoever asks for a lock must do this first: he may have been woken by the loss.
    pub(crate) fn follow(&self, state: &impl Losses) {
        for (index, lock, delay) in state.lost_after(self.seen.get()) {
            self.seen.set(self.seen.get().max(index));
            let until_ns = self.node.wall_ns().saturating_add(delay.as_nanos() as i64);
            self.until_ns.borrow_mut().insert(lock, until_ns);
        }
    }

    /// Whether a lock is kept back now.
    pub(crate) fn holds_back(&self, lock: LockId) -> bool {
        self.until_ns.borrow().get(&lock).is_some_and(|until_ns| self.node.wall_ns() < *until_ns)
    }

    /// Whether any lock is kept back now.
    fn holds_back_any(&self) -> bool {
        let now_ns = self.node.wall_ns();
        self.until_ns.borrow().values().any(|until_ns| now_ns < *until_ns)
    }

    /// Ends when the next lock is given free.
    pub(crate) async fn next_end(&self) {
        let now_ns = self.node.wall_ns();
        let next = self.until_ns.borrow().values().copied().filter(|until_ns| *until_ns > now_ns).min();
        match next {
            Some(until_ns) => self.node.idle_until_wall(until_ns).await,
            None => std::future::pending().await,
        }
    }
}
