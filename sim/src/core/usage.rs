//! Finds the faults that had nothing to act on.
//!
//! A disk fault changes only what its host does with the disk, and a duplicate or a reordering only its datagrams. On a
//! host that does not use them again, such a fault begins and ends, but tests nothing.

use super::Core;
use crate::fault::FaultKind;
use crate::ids::HostId;

/// A fault that has begun, and has an effect only if one of its hosts uses what it acts on.
pub(super) struct PassiveFault {
    index: u32,
    media: Vec<Medium>,
}

/// The part of a host through which a fault acts.
#[derive(Clone, Copy)]
enum Medium {
    /// What a server wrote before the fault, such as its configuration, does not count.
    Disk {
        host: HostId,
        earlier_accesses: u64,
    },
    Datagrams {
        host: HostId,
    },
}

impl Core {
    /// Starts to watch the hosts of a fault, unless its kind acts by itself.
    pub(super) fn watch_usage(&self, index: u32, kind: &FaultKind, hosts: impl FnOnce() -> Vec<HostId>) {
        use FaultKind::{DuplicatePackets, FailingFsync, FullDisk, LyingFsync, ReorderPackets, SlowDisk};
        let disk = |host| Medium::Disk { host, earlier_accesses: self.disk_accesses(host) };
        let media = match kind {
            SlowDisk { .. } | FullDisk | LyingFsync | FailingFsync => hosts().into_iter().map(disk).collect(),
            DuplicatePackets { .. } | ReorderPackets { .. } => {
                hosts().into_iter().map(|host| Medium::Datagrams { host }).collect()
            }
            _ => return,
        };
        self.passive.borrow_mut().push(PassiveFault { index, media });
    }

    /// Returns whether each fault was triggered and had something to act on, in schedule order.
    pub(crate) fn faults_fired(&self) -> Vec<bool> {
        let mut fired = self.nemesis(|nemesis, _| nemesis.faults_fired());
        for fault in self.passive.borrow().iter() {
            fired[fault.index as usize] &= fault.media.iter().any(|medium| self.is_used(*medium));
        }
        fired
    }

    fn is_used(&self, medium: Medium) -> bool {
        match medium {
            Medium::Disk { host, earlier_accesses } => self.disk_accesses(host) > earlier_accesses,
            Medium::Datagrams { host } => self.net(|net, _| net.has_opened_port(host)),
        }
    }

    fn disk_accesses(&self, host: HostId) -> u64 {
        self.disks(|disks, _| disks.of(host).accesses())
    }
}
