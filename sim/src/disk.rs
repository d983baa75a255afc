//! Simulated disks with a page cache.
//!
//! Data lives in one of three places. A process's own buffers die with the process. The page cache survives a
//! kill but not a power loss. Durable data survives both.
//!
//! # Fault model
//! - A *power loss* keeps a random prefix of each file's unsynced changes, and may tear the last surviving
//!   write. Directory changes (creations, renames, removals) form a separate sequence, of which a random
//!   prefix also survives. A new file is therefore safe only once both it and its directory are synced.
//!   Renaming a synced file over another leaves the old or the new content, never a mixture.
//! - A successful *fsync* persists what the file held when the call began. The kernel also writes back
//!   changes that are 30 s old.
//! - A *slow* disk adds fsync latency. A *full* disk rejects writes that grow a file.
//! - A *lying* disk reports success but persists nothing, by fsync or by writeback. The first fsync after the
//!   fault ends covers everything.
//! - A *failing* fsync reports one error and marks the dirty data clean. The data stays readable, but no
//!   later fsync persists it unless it is rewritten.
//! - A *backup* is a point-in-time copy of all files, and is restored in full.
//!
//! # Sources
//! `man 2 fsync`, `man 2 rename`; `vm.dirty_expire_centisecs` (30 s by default); "fsyncgate"
//! (wiki.postgresql.org/wiki/Fsync_Errors); ext4, which can persist a file's length without its data.
//!
//! # Not modelled
//! - Pages. Linux writes back 4 KiB pages in any order, and rewriting one byte also saves its neighbours.
//!   Here bytes are tracked individually and a file's writes persist in order.
//! - Short writes. A write that does not fit changes nothing.
//! - Read and write latency, and contention between fsyncs.
//! - Corruption and misdirected writes.
//! - Nested directories. A file name is an opaque string.

mod content;
mod directory;
mod drive;
mod fault;
mod fsync;
mod journal;

#[cfg(test)]
mod tests;

use std::fmt;

pub(crate) use drive::Accesses;
pub(crate) use drive::Drive;
pub(crate) use fault::DiskFault;
pub(crate) use fsync::Fsync;

use crate::agenda::Agenda;
use crate::event::Disk as Event;
use crate::ids::HostId;
use crate::rng::SeedSource;

/// The disks of all hosts.
pub(crate) struct Disks {
    seeds: SeedSource,
    drives: Vec<Drive>,
}

/// An error from a disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// The disk is out of space (`ENOSPC`). The operation had no effect.
    Full,
    /// The disk failed to write (`EIO`). Treat the affected data as lost: the error is reported only once.
    Failed,
    /// The file does not exist (`ENOENT`).
    Missing,
}

type Result<T = ()> = std::result::Result<T, DiskError>;

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiskError::Full => "no space left on device",
            DiskError::Failed => "input/output error",
            DiskError::Missing => "no such file",
        })
    }
}

impl std::error::Error for DiskError {}

impl Disks {
    pub(crate) fn new(seeds: SeedSource) -> Self {
        Disks { seeds, drives: Vec::new() }
    }

    /// Returns the disk of `host`, creating an empty one on first use.
    pub(crate) fn of(&mut self, host: HostId) -> &mut Drive {
        while self.drives.len() <= host.index() {
            self.drives.push(Drive::new(&self.seeds, HostId(self.drives.len() as u32)));
        }
        &mut self.drives[host.index()]
    }

    /// Completes an fsync. Returns the host if the fsync failed.
    pub(crate) fn fire(&mut self, agenda: &Agenda, event: Event) -> Option<HostId> {
        let Event::Synced { host, sync } = event;
        self.of(host).end_fsync(agenda, sync).then_some(host)
    }
}
