//! Records a run as a history for the checker.
//!
//! Code in this module sees true time and survives crashes. Simulated code reports to it, but must never base
//! a decision on it.

pub(crate) mod authority;
pub mod availability;
pub mod inspection;
pub(crate) mod lull;
pub mod notes;
pub mod recorder;
pub mod tenures;

use std::cell::RefCell;
use std::rc::Rc;

use fencepost_sim::Probe;

/// The state that a node can reach without a recorder.
#[derive(Default)]
struct Shared {
    lull: Rc<lull::State>,
    notes: Rc<RefCell<Option<notes::Notes>>>,
}

impl Shared {
    fn of(probe: &Probe) -> Rc<Shared> {
        probe.shared()
    }
}
