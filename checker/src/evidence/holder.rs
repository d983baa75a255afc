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
    header: &'a Header,
}

impl<'a> Holder<'a> {
    /// Looks up `worker` in the header. An undeclared worker is treated as never pausing and never checking.
    pub(crate) fn of(header: &'a Header, faults: &'a Faults, worker: WorkerId) -> Self {
        match header.workers.get(worker.0 as usize) {
            Some(worker) => Holder {
                node: worker.node,
                check: worker.check,
                renew_every_ns: worker.renew_every_ns,
                faults,
                header,
            },
            None => Holder {
                node: NodeId(u32::MAX),
                check: CheckDepth::None,
                renew_every_ns: None,
                faults,
                header,
            },
        }
    }

    /// Returns `true` if a fault in the interval could have kept the lock service from responding. Besides the
    /// known `servers`, every node that is neither a client nor a resource may be part of the service.
    pub(crate) fn was_service_disrupted(&self, servers: &[NodeId], from_ns: u64, to_ns: u64) -> bool {
        let Header { nodes, resources, .. } = self.header;
        // The header links a resource to its node only by name.
        let is_resource = |node: NodeId| {
            resources.iter().any(|resource| nodes.get(node.0 as usize) == Some(&resource.name))
        };
        let is_server = |node| servers.contains(&node) || !(self.is_client(node) || is_resource(node));
        self.faults.was_service_disrupted(self.node, is_server, from_ns, to_ns)
    }

    /// Returns `true` if the worker was paused, or a fault affected its links to the service, during the interval.
    pub(crate) fn was_stalled(&self, from_ns: u64, to_ns: u64) -> bool {
        self.faults.was_paused_within(self.node, from_ns, to_ns)
            || self.was_service_disrupted(&[], from_ns, to_ns)
    }

    fn is_client(&self, node: NodeId) -> bool {
        self.header.workers.iter().any(|worker| worker.node == node)
    }
}
