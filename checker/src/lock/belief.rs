//! The belief view: which workers act as if they held the lock.
//!
//! Belief begins when a worker's code is notified, or concludes, that it holds the lock. It ends when the
//! worker *invokes* its first release, stops acting on the lock, or dies with its node. A paused worker that
//! outlives its lease still believes.

use crate::evidence::grants::{Grants, Slot};
use crate::evidence::moment::Moment;
use crate::history::WorkerId;

/// A worker and the grant under which it believes it holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Believer {
    pub(crate) slot: Slot,
    pub(crate) worker: WorkerId,
}

/// The current believers of one lock.
#[derive(Debug, Default)]
pub(crate) struct Believers {
    now: Vec<Believer>,
}

impl Believers {
    /// Returns the believers, in the order in which their beliefs began.
    pub(crate) fn current(&self) -> &[Believer] {
        &self.now
    }

    /// Returns the number of distinct believing workers.
    pub(crate) fn workers(&self) -> u32 {
        let is_first = |(position, believer): &(usize, &Believer)| {
            self.now[..*position].iter().all(|earlier| earlier.worker != believer.worker)
        };
        u32::try_from(self.now.iter().enumerate().filter(is_first).count()).unwrap_or(u32::MAX)
    }

    /// Starts a belief. Returns `false` if the worker already believed under this grant.
    pub(crate) fn begin(&mut self, grants: &mut Grants, believer: Believer, at: Moment) -> bool {
        let grant = &mut grants[believer.slot];
        let tenure = grant.revivals;
        let holding = grant.holding_mut(believer.worker);
        if holding.believes {
            holding.record_regrant(tenure, at);
            return false;
        }
        holding.begin(tenure, at);
        self.now.push(believer);
        true
    }

    /// Ends a belief. Returns `false` if the worker did not believe under this grant.
    pub(crate) fn end(&mut self, grants: &mut Grants, believer: Believer) -> bool {
        let holding = grants[believer.slot].holding_mut(believer.worker);
        if !std::mem::replace(&mut holding.believes, false) {
            return false;
        }
        self.now.retain(|other| *other != believer);
        true
    }
}
