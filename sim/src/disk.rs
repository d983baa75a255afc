//! Disks: what a process has written lies in the page cache of its host until it is durable.
//!
//! Three places. A process's own buffer is its memory and goes with it. The page cache is the kernel's: a kill
//! leaves it whole, a power loss does not. What is durable stays.
//!
//! # Fault model
//! - A *power loss* leaves, of what each file got since it was last durable, the first part, as long as chance
//!   wants it; the last write of it may be torn in the middle. Names (creations, renames, removals) have an
//!   order of their own, of which chance leaves a first part too. So a new file is safe once it *and* its
//!   directory were synced, and a rename over a file that was synced before leaves the old or the new, never a
//!   mixture.
//! - An honest *fsync* makes durable what the file held when it began. The kernel also writes back by itself
//!   what is 30 s old.
//! - A *slow* disk takes longer for an fsync. A *full* one refuses what needs room. A *lying* one reports
//!   success while nothing becomes durable, neither by fsync nor by the kernel; once it is honest again, the next
//!   fsync covers all. A *failing* fsync says so once, and the kernel forgets that it had something to write:
//!   one can still read it, but no later fsync makes it durable, only writing it again does.
//! - A *backup* is a copy of all files at one instant, and comes back whole.
//!
//! # Sources
//! `man 2 fsync`, `man 2 rename`; `vm.dirty_expire_centisecs`, 30 s by default; "fsyncgate", that is
//! wiki.postgresql.org/wiki/Fsync_Errors; ext4, where the length of a file gets through though its data did not.
//!
//! # Not modelled
//! Pages: Linux writes back 4 KiB at a time, in any order, and writing one byte again saves its neighbours. Here
//! each byte counts by itself and a file's writes persist in their order. Short writes: one that does not fit
//! changes nothing. Time for reading and writing, and an fsync that slows down others. Corruption and
//! misdirected writes. Directories within directories: a name is just a text.

mod content;
mod directory;
mod drive;
mod fault;
mod fsync;
mod journal;

#[cfg(test)]
mod tests;

use std::fmt;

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

/// Why a disk did not do what it was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// There is no room (`ENOSPC`). Nothing has changed.
    Full,
    /// The disk could not write (`EIO`). What it should have made durable is as good as lost, and nobody will say
    /// so again.
    Failed,
    /// There is no file of this name (`ENOENT`).
    Missing,
}

type Result<T = ()> = std::result::Result<T, DiskError>;

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiskError::Full => "no room left on the disk",
            DiskError::Failed => "the disk could not write",
            DiskError::Missing => "no such file",
        })
    }
}

impl std::error::Error for DiskError {}

impl Disks {
    pub(crate) fn new(seeds: SeedSource) -> Self {
        Disks { seeds, drives: Vec::new() }
    }

    /// The disk of a host; an empty one if nobody has asked for it before.
    pub(crate) fn of(&mut self, host: HostId) -> &mut Drive {
        while self.drives.len() <= host.index() {
            self.drives.push(Drive::new(&self.seeds, HostId(self.drives.len() as u32)));
        }
        &mut self.drives[host.index()]
    }

    /// Handles an event; tells whose disk could not write.
    pub(crate) fn fire(&mut self, agenda: &Agenda, event: Event) -> Option<HostId> {
        let Event::Synced { host, sync } = event;
        self.of(host).end_fsync(agenda, sync).then_some(host)
    }
}
