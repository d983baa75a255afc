//! Finds the faults that had nothing to act on.
//!
//! A disk fault changes only what its host does with the disk, and a duplicate or a reordering only its datagrams. On a
//! host that never uses them, such a fault begins and ends, but tests nothing.

use super::Core;
use crate::fault::FaultKind;
use crate::ids::HostId;

/// The part of a host through which a fault acts.
#[derive(Clone, Copy)]
enum Medium {
    Disk,
    Datagrams,
}

/// A fault that has begun, and has an effect only if one of its hosts uses the medium.
pub(super) struct PassiveFault {
    index: u32,
    medium: Medium,
    hosts: Vec<HostId>,
}

impl PassiveFault {
    /// Returns `None` for a kind that acts by itself.
    pub(super) fn new(index: u32, kind: &FaultKind, hosts: impl FnOnce() -> Vec<HostId>) -> Option<Self> {
        use FaultKind::{DuplicatePackets, FailingFsync, FullDisk, LyingFsync, ReorderPackets, SlowDisk};
        let medium = match kind {
            SlowDisk { .. } | FullDisk | LyingFsync | FailingFsync => Medium::Disk,
            DuplicatePackets { .. } | ReorderPackets { .. } => Medium::Datagrams,
            _ => return None,
        };
        Some(PassiveFault { index, medium, hosts: hosts() })
    }
}

impl Core {
    /// Returns whether each fault was triggered and had something to act on, in schedule order.
    pub(crate) fn faults_fired(&self) -> Vec<bool> {
        let mut fired = self.nemesis(|nemesis, _| nemesis.faults_fired());
        for fault in self.passive.borrow().iter() {
            fired[fault.index as usize] &= fault.hosts.iter().any(|host| self.has_used(*host, fault.medium));
        }
        fired
    }

    fn has_used(&self, host: HostId, medium: Medium) -> bool {
        match medium {
            Medium::Disk => self.disks(|disks, _| disks.of(host).is_used()),
            Medium::Datagrams => self.net(|net, _| net.has_opened_port(host)),
        }
    }
}
