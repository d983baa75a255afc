//! Finds the faults that had nothing to act on.
//!
//! A disk fault changes only what its host does with the disk while it lasts, a duplicate or a reordering only its
//! datagrams, and a system's fault only what its handler finds. Without those, a fault begins and ends, but tests nothing.

use super::Core;
use crate::disk::Accesses;
use crate::fault::FaultKind;
use crate::ids::HostId;
use crate::system_fault::Firing;

/// A fault that has begun, and has an effect only if one of its media is used.
pub(super) struct PassiveFault {
    index: u32,
    media: Vec<Medium>,
}

/// The thing through which a fault acts.
enum Medium {
    /// `count` selects the accesses that the fault changes, of which `earlier` came before it.
    Disk {
        host: HostId,
        count: fn(Accesses) -> u64,
        earlier: u64,
    },
    Datagrams {
        host: HostId,
    },
    Handler(Firing),
    /// A disk whose fault has ended, and whether it was used until then.
    Settled(bool),
}

impl Core {
    /// Starts to watch the hosts of a fault, unless its kind acts by itself.
    pub(super) fn watch_usage(&self, index: u32, kind: &FaultKind, hosts: impl FnOnce() -> Vec<HostId>) {
        let count: Option<fn(Accesses) -> u64> = match kind {
            FaultKind::SlowDisk { .. } | FaultKind::FailingFsync => Some(|accesses| accesses.fsyncs),
            FaultKind::FullDisk => Some(|accesses| accesses.writes),
            // It also stops the kernel's writeback.
            FaultKind::LyingFsync => Some(|accesses| accesses.writes + accesses.fsyncs),
            FaultKind::DuplicatePackets { .. } | FaultKind::ReorderPackets { .. } => None,
            _ => return,
        };
        let medium = |host| match count {
            Some(count) => Medium::Disk { host, count, earlier: count(self.disk_accesses(host)) },
            None => Medium::Datagrams { host },
        };
        let media = hosts().into_iter().map(medium).collect();
        self.passive.borrow_mut().push(PassiveFault { index, media });
    }

    /// Returns the place where the handlers of a system's fault record its effect.
    pub(super) fn watch_firing(&self, index: u32) -> Firing {
        let firing = Firing::default();
        self.passive.borrow_mut().push(PassiveFault { index, media: vec![Medium::Handler(firing.clone())] });
        firing
    }

    /// Ignores what the disks of a fault do after its end.
    pub(super) fn stop_watching(&self, index: u32) {
        let mut passive = self.passive.take();
        let media =
            passive.iter_mut().filter(|fault| fault.index == index).flat_map(|fault| &mut fault.media);
        for medium in media.filter(|medium| matches!(medium, Medium::Disk { .. })) {
            *medium = Medium::Settled(self.is_used(medium));
        }
        self.passive.replace(passive);
    }

    /// Returns whether each fault was triggered and had something to act on, in schedule order.
    pub(crate) fn faults_fired(&self) -> Vec<bool> {
        let mut fired = self.nemesis(|nemesis, _| nemesis.faults_fired());
        for fault in self.passive.borrow().iter() {
            fired[fault.index as usize] &= fault.media.iter().any(|medium| self.is_used(medium));
        }
        fired
    }

    fn is_used(&self, medium: &Medium) -> bool {
        match *medium {
            Medium::Disk { host, count, earlier } => count(self.disk_accesses(host)) > earlier,
            Medium::Datagrams { host } => self.net(|net, _| net.has_opened_port(host)),
            Medium::Handler(Firing(ref has_fired)) => has_fired.get(),
            Medium::Settled(was_used) => was_used,
        }
    }

    fn disk_accesses(&self, host: HostId) -> Accesses {
        self.disks(|disks, _| disks.of(host).accesses())
    }
}
