//! The disk of one host.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::content::Content;
use super::directory::Directory;
use super::fault::{DiskFault, DiskFaults};
use super::fsync::{Fsync, FsyncOutcome, FsyncScope, Fsyncs};
use super::{DiskError, Result};
use crate::agenda::Agenda;
use crate::ids::HostId;
use crate::rng::{RngDomain, RngStream, SeedSource};
use crate::trace::{DiskStep, Trace};

/// The directory's name in traces.
const DIRECTORY: &str = ".";

pub(crate) struct Drive {
    host: HostId,
    directory: Directory,
    /// Total size of all files, in bytes. Writes cannot grow it beyond `capacity`.
    used: u64,
    capacity: u64,
    fsyncs: Fsyncs,
    faults: DiskFaults,
    accesses: Accesses,
    /// Backups, keyed by the index of the fault that will restore them.
    backups: BTreeMap<u32, Backup>,
    /// Random stream that decides what survives a power loss. It is separate so that a fault does not shift
    /// later fsync latencies.
    survival: RngStream,
}

/// A copy of all files.
#[derive(Debug)]
struct Backup {
    created_ns: u64,
    files: Vec<(String, Vec<u8>)>,
}

/// The attempts to use a disk so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Accesses {
    pub(crate) writes: u64,
    pub(crate) fsyncs: u64,
}

impl Drive {
    pub(super) fn new(seeds: &SeedSource, host: HostId) -> Self {
        Drive {
            host,
            directory: Directory::default(),
            used: 0,
            capacity: u64::MAX,
            fsyncs: Fsyncs::new(host, seeds.stream(RngDomain::Disks, 2 * host.0)),
            faults: DiskFaults::default(),
            accesses: Accesses::default(),
            backups: BTreeMap::new(),
            survival: seeds.stream(RngDomain::Disks, 2 * host.0 + 1),
        }
    }

    /// Sets the fault-free fsync latency.
    pub(crate) fn set_fsync(&mut self, latency_ns: RangeInclusive<u64>) {
        self.fsyncs.set_latency(latency_ns);
    }

    pub(crate) fn set_capacity(&mut self, bytes: u64) {
        self.capacity = bytes;
    }

    /// Truncates a file, then writes `bytes` to it.
    pub(crate) fn write(&mut self, agenda: &Agenda, name: &str, bytes: Vec<u8>) -> Result {
        let length = bytes.len();
        self.change(agenda, name, |_| length, |file, now_ns| file.replace(now_ns, bytes))
    }

    pub(crate) fn append(&mut self, agenda: &Agenda, name: &str, bytes: &[u8]) -> Result {
        let longer = |length| length + bytes.len();
        self.change(agenda, name, longer, |file, now_ns| file.write_at(now_ns, file.len(), bytes))
    }

    /// Writes at byte offset `at`, zero-filling any gap after the end of the file.
    pub(crate) fn write_at(&mut self, agenda: &Agenda, name: &str, at: usize, bytes: &[u8]) -> Result {
        let longer = |length: usize| if bytes.is_empty() { length } else { length.max(at + bytes.len()) };
        self.change(agenda, name, longer, |file, now_ns| file.write_at(now_ns, at, bytes))
    }

    /// Sets the file's length in bytes, truncating it or extending it with zeros.
    pub(crate) fn truncate(&mut self, agenda: &Agenda, name: &str, length: usize) -> Result {
        self.directory.find(name).ok_or(DiskError::Missing)?;
        self.change(agenda, name, |_| length, |file, now_ns| file.truncate(now_ns, length))
    }

    /// Applies `change` to a file, creating it if necessary. Fails if the new length does not fit.
    fn change(
        &mut self,
        agenda: &Agenda,
        name: &str,
        new_length: impl FnOnce(usize) -> usize,
        change: impl FnOnce(&mut Content, u64),
    ) -> Result {
        self.accesses.writes += 1;
        let old = self.directory.content(name).map_or(0, Content::len);
        let new = new_length(old);
        let others = self.used - old as u64;
        if new > old && (self.faults.is_full() || others + new as u64 > self.capacity) {
            agenda.trace(|| self.trace_event(DiskStep::Failed, name));
            return Err(DiskError::Full);
        }
        self.used = others + new as u64;
        let now_ns = agenda.now_ns();
        let file = self.directory.open(now_ns, name);
        if !self.faults.lies() {
            file.write_back(now_ns);
        }
        change(file, now_ns);
        assert_eq!(file.len(), new, "the length of {name} differs from the reserved space");
        agenda.trace(|| self.trace_event(DiskStep::Written, name));
        Ok(())
    }

    /// Renames a file, replacing any existing file named `to`.
    pub(crate) fn rename(&mut self, agenda: &Agenda, from: &str, to: &str) -> Result {
        let replaced = if from == to { 0 } else { self.directory.content(to).map_or(0, Content::len) };
        self.directory.rename(agenda.now_ns(), from, to)?;
        self.finish_name_change(agenda, replaced);
        Ok(())
    }

    pub(crate) fn remove(&mut self, agenda: &Agenda, name: &str) -> Result {
        let removed = self.directory.content(name).map_or(0, Content::len);
        self.directory.remove(agenda.now_ns(), name)?;
        self.finish_name_change(agenda, removed);
        Ok(())
    }

    /// Accounts for a rename or removal that released `freed` bytes.
    fn finish_name_change(&mut self, agenda: &Agenda, freed: usize) {
        self.used -= freed as u64;
        if !self.faults.lies() {
            self.directory.write_back(agenda.now_ns());
        }
        agenda.trace(|| self.trace_event(DiskStep::Written, DIRECTORY));
    }

    pub(crate) fn accesses(&self) -> Accesses {
        self.accesses
    }

    pub(crate) fn read(&self, name: &str) -> Option<&[u8]> {
        self.directory.content(name).map(Content::bytes)
    }

    /// Returns all file names in sorted order.
    pub(crate) fn list(&self) -> impl Iterator<Item = &str> {
        self.directory.names()
    }
}

/// Durability.
impl Drive {
    /// Starts an fsync that covers the file's current content.
    pub(crate) fn fsync(&mut self, agenda: &Agenda, name: &str) -> Result<Fsync> {
        let file = self.directory.find(name).ok_or(DiskError::Missing)?;
        let end = self.directory.content(name).map_or(0, Content::latest);
        let outcome = if self.faults.take_failure() { FsyncOutcome::Failure } else { self.default_outcome() };
        Ok(self.begin_fsync(agenda, FsyncScope::File { file, end }, outcome))
    }

    /// Starts an fsync that covers the current directory entries.
    pub(crate) fn fsync_directory(&mut self, agenda: &Agenda) -> Fsync {
        let scope = FsyncScope::Directory { end: self.directory.latest() };
        self.begin_fsync(agenda, scope, self.default_outcome())
    }

    fn default_outcome(&self) -> FsyncOutcome {
        if self.faults.lies() { FsyncOutcome::Lie } else { FsyncOutcome::Success }
    }

    fn begin_fsync(&mut self, agenda: &Agenda, scope: FsyncScope, outcome: FsyncOutcome) -> Fsync {
        self.accesses.fsyncs += 1;
        agenda.trace(|| self.trace_event(DiskStep::Syncing, self.name_of(scope)));
        self.fsyncs.begin(agenda, scope, outcome, self.faults.slower_by_ns())
    }

    /// Completes an fsync. Returns `true` if it failed.
    pub(super) fn end_fsync(&mut self, agenda: &Agenda, number: u32) -> bool {
        // A power loss may have cancelled the request.
        let Some((scope, outcome)) = self.fsyncs.end(agenda, number) else { return false };
        match (scope, outcome) {
            (_, FsyncOutcome::Lie) => {}
            (FsyncScope::Directory { end }, _) => self.directory.sync(end),
            (FsyncScope::File { file, end }, _) => {
                if let Some(content) = self.directory.file_mut(file) {
                    if outcome == FsyncOutcome::Failure { content.fail_sync(end) } else { content.sync(end) }
                }
            }
        }
        let failed = outcome == FsyncOutcome::Failure;
        let step = if failed { DiskStep::Failed } else { DiskStep::Synced };
        agenda.trace(|| self.trace_event(step, self.name_of(scope)));
        failed
    }

    /// Returns `true` if an fsync of the file is in progress, whichever process started it.
    pub(crate) fn is_syncing(&self, name: &str) -> bool {
        self.directory.find(name).is_some_and(|file| self.fsyncs.covers(file))
    }

    /// Simulates a power loss: keeps durable data and a random part of the rest.
    pub(crate) fn lose_power(&mut self, now_ns: u64) {
        self.write_back(now_ns);
        self.fsyncs.clear();
        self.directory.lose_power(&mut self.survival);
        self.used = self.directory.used();
    }

    /// Performs kernel writeback, unless the disk is lying.
    fn write_back(&mut self, now_ns: u64) {
        if !self.faults.lies() {
            self.directory.write_back(now_ns);
            self.directory.files_mut().for_each(|file| file.write_back(now_ns));
        }
    }

    /// Makes everything durable immediately.
    pub(crate) fn settle(&mut self) {
        self.directory.sync(self.directory.latest());
        self.directory.files_mut().for_each(|file| file.sync(file.latest()));
    }

    /// Replaces the disk with an empty one, as if swapped while the host was off.
    pub(crate) fn wipe(&mut self) {
        self.fsyncs.clear();
        self.directory = Directory::default();
        self.used = 0;
    }

    /// Copies all files, including their unsynced changes.
    pub(crate) fn back_up(&mut self, now_ns: u64, fault: u32) {
        let copy = |name: &str| (name.to_owned(), self.read(name).unwrap_or_default().to_vec());
        let files = self.list().map(copy).collect();
        self.backups.insert(fault, Backup { created_ns: now_ns, files });
    }

    /// Durably replaces all files with the backup taken by `fault`. Returns its age in nanoseconds.
    pub(crate) fn restore(&mut self, now_ns: u64, fault: u32) -> u64 {
        let Backup { created_ns, files } =
            self.backups.remove(&fault).expect("a backup was taken when the fault began");
        self.wipe();
        for (name, bytes) in files {
            self.directory.open(now_ns, &name).replace(now_ns, bytes);
        }
        self.used = self.directory.used();
        self.settle();
        now_ns - created_ns
    }

    pub(crate) fn add_fault(&mut self, now_ns: u64, fault: DiskFault) {
        // Writeback is lazy, so catch up before the disk can start lying.
        self.write_back(now_ns);
        self.faults.begin(fault);
    }

    pub(crate) fn remove_fault(&mut self, fault: DiskFault) {
        self.faults.end(fault);
    }

    /// Returns the extra fsync latency in nanoseconds, whether the disk is full, and whether it lies.
    pub(crate) fn faults(&self) -> (u64, bool, bool) {
        (self.faults.slower_by_ns(), self.faults.is_full(), self.faults.lies())
    }

    fn trace_event(&self, step: DiskStep, file: &str) -> Trace {
        Trace::Disk { host: self.host, file: file.to_owned(), step }
    }

    fn name_of(&self, scope: FsyncScope) -> &str {
        match scope {
            FsyncScope::File { file, .. } => self.directory.name_of(file).unwrap_or("a removed file"),
            FsyncScope::Directory { .. } => DIRECTORY,
        }
    }
}
