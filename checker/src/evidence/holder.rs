//! A worker's declared configuration, combined with the fault timeline.

use crate::evidence::faults::Faults;
use crate::history::{CheckDepth, Header, NodeId, WorkerId};

/// A worker that may hold a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Holder<'a> {
    pub(crate) node: NodeId,
    pub(crate) check: CheckDepth,
    pub(crate) renew_every_ns: Option<u64>,
    pub(crate) faults: &'a Faults,
}

impl<'a> Holder<'a> {
    /// Looks up `worker` in the header. An undeclared worker is treated as never pausing and never checking.
    pub(crate) fn of(header: &Header, faults: &'a Faults, worker: WorkerId) -> Self {
        match header.workers.get(worker.0 as usize) {
            Some(worker) => Holder {
                node: worker.node,
                check: worker.check,
                renew_every_ns: worker.renew_every_ns,
                faults,
            },
            None => Holder { node: NodeId(u32::MAX), check: CheckDepth::None, renew_every_ns: None, faults },
        }
    }
}
