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
use crate::rng::{Concern, SeedSource, Stream};
use crate::trace::{DiskStep, Trace};

/// What traces call the directory.
const DIRECTORY: &str = ".";

/// The disk of one host.
pub(crate) struct Drive {
    host: HostId,
    directory: Directory,
    /// The length of all files, and the most that it can be.
    used: u64,
    capacity: u64,
    fsyncs: Fsyncs,
    faults: DiskFaults,
    /// What is kept elsewhere, by the fault that will bring it back.
    backups: BTreeMap<u32, Backup>,
    /// What survives a power loss: with a stream of its own, so that a fault changes no latency after it.
    survival: Stream,
}

/// A copy of all files.
#[derive(Debug)]
struct Backup {
    created_ns: u64,
    files: Vec<(String, Vec<u8>)>,
}

impl Drive {
    pub(super) fn new(seeds: &SeedSource, host: HostId) -> Self {
        Drive {
            host,
            directory: Directory::default(),
            used: 0,
            capacity: u64::MAX,
            fsyncs: Fsyncs::new(host, seeds.stream(Concern::Disks, 2 * host.0)),
            faults: DiskFaults::default(),
            backups: BTreeMap::new(),
            survival: seeds.stream(Concern::Disks, 2 * host.0 + 1),
        }
    }

    /// How long an fsync takes, without trouble.
    pub(crate) fn set_fsync(&mut self, latency_ns: RangeInclusive<u64>) {
        self.fsyncs.set_latency(latency_ns);
    }

    /// How many bytes all files may have together.
    pub(crate) fn set_capacity(&mut self, bytes: u64) {
        self.capacity = bytes;
    }

    /// Replaces the content of a file: empties it, then fills it.
    pub(crate) fn write(&mut self, agenda: &Agenda, name: &str, bytes: Vec<u8>) -> Result {
        let length = bytes.len();
        self.change(agenda, name, |_| length, |file, now_ns| file.replace(now_ns, bytes))
    }

    /// Adds to the end of a file.
    pub(crate) fn append(&mut self, agenda: &Agenda, name: &str, bytes: &[u8]) -> Result {
        let longer = |length| length + bytes.len();
        self.change(agenda, name, longer, |file, now_ns| file.write_at(now_ns, file.len(), bytes))
    }

    /// Writes into a file; what lies between its end and `at` becomes zeros.
    pub(crate) fn write_at(&mut self, agenda: &Agenda, name: &str, at: usize, bytes: &[u8]) -> Result {
        let longer = |length: usize| if bytes.is_empty() { length } else { length.max(at + bytes.len()) };
        self.change(agenda, name, longer, |file, now_ns| file.write_at(now_ns, at, bytes))
    }

    /// Cuts a file off, or lets it grow with zeros.
    pub(crate) fn truncate(&mut self, agenda: &Agenda, name: &str, length: usize) -> Result {
        self.directory.find(name).ok_or(DiskError::Missing)?;
        self.change(agenda, name, |_| length, |file, now_ns| file.truncate(now_ns, length))
    }

    /// Changes a file, created if need be, if there is room for its new length.
    fn change(
        &mut self,
        agenda: &Agenda,
        name: &str,
        new_length: impl FnOnce(usize) -> usize,
        change: impl FnOnce(&mut Content, u64),
    ) -> Result {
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
        assert_eq!(file.len(), new, "{name} has the length that there was room for");
        agenda.trace(|| self.trace_event(DiskStep::Written, name));
        Ok(())
    }

    /// Gives a file another name; whoever had that name is gone.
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

    /// A name changed, and with it `freed` bytes went.
    fn finish_name_change(&mut self, agenda: &Agenda, freed: usize) {
        self.used -= freed as u64;
        if !self.faults.lies() {
            self.directory.write_back(agenda.now_ns());
        }
        agenda.trace(|| self.trace_event(DiskStep::Written, DIRECTORY));
    }

    /// What a file holds, if there is one.
    pub(crate) fn read(&self, name: &str) -> Option<&[u8]> {
        self.directory.content(name).map(Content::bytes)
    }

    /// The names of all files, in their order.
    pub(crate) fn list(&self) -> impl Iterator<Item = &str> {
        self.directory.names()
    }
}

/// What becomes durable.
impl Drive {
    /// Begins to make durable what a file holds now.
    pub(crate) fn fsync(&mut self, agenda: &Agenda, name: &str) -> Result<Fsync> {
        let file = self.directory.find(name).ok_or(DiskError::Missing)?;
        let end = self.directory.content(name).map_or(0, Content::latest);
        let outcome = if self.faults.take_failure() { FsyncOutcome::Failure } else { self.default_outcome() };
        Ok(self.begin_fsync(agenda, FsyncScope::File { file, end }, outcome))
    }

    /// Begins to make durable which files there are now, and what they are called.
    pub(crate) fn fsync_directory(&mut self, agenda: &Agenda) -> Fsync {
        let scope = FsyncScope::Directory { end: self.directory.latest() };
        self.begin_fsync(agenda, scope, self.default_outcome())
    }

    fn default_outcome(&self) -> FsyncOutcome {
        if self.faults.lies() { FsyncOutcome::Lie } else { FsyncOutcome::Success }
    }

    fn begin_fsync(&mut self, agenda: &Agenda, scope: FsyncScope, outcome: FsyncOutcome) -> Fsync {
        agenda.trace(|| self.trace_event(DiskStep::Syncing, self.name_of(scope)));
        self.fsyncs.begin(agenda, scope, outcome, self.faults.slower_by_ns())
    }

    /// Ends an fsync; tells whether it failed.
    pub(super) fn end_fsync(&mut self, agenda: &Agenda, number: u32) -> bool {
        // After a power loss the request is gone.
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

    /// Whether an fsync of this file is under way, whoever began it.
    pub(crate) fn is_syncing(&self, name: &str) -> bool {
        self.directory.find(name).is_some_and(|file| self.fsyncs.covers(file))
    }

    /// The host lost power: what is durable is left, and the part of the rest that chance picks.
    pub(crate) fn lose_power(&mut self, now_ns: u64) {
        self.write_back(now_ns);
        self.fsyncs.clear();
        self.directory.lose_power(&mut self.survival);
        self.used = self.directory.used();
    }

    /// Makes durable what is old enough, unless the disk lies about that.
    fn write_back(&mut self, now_ns: u64) {
        if !self.faults.lies() {
            self.directory.write_back(now_ns);
            self.directory.files_mut().for_each(|file| file.write_back(now_ns));
        }
    }

    /// Makes everything durable, as if it had always been there.
    pub(crate) fn settle(&mut self) {
        self.directory.sync(self.directory.latest());
        self.directory.files_mut().for_each(|file| file.sync(file.latest()));
    }

    /// Somebody put in an empty disk while the host was off.
    pub(crate) fn wipe(&mut self) {
        self.fsyncs.clear();
        self.directory = Directory::default();
        self.used = 0;
    }

    /// Copies all files, as a process reads them.
    pub(crate) fn back_up(&mut self, now_ns: u64, fault: u32) {
        let copy = |name: &str| (name.to_owned(), self.read(name).unwrap_or_default().to_vec());
        let files = self.list().map(copy).collect();
        self.backups.insert(fault, Backup { created_ns: now_ns, files });
    }

    /// Has the files of that copy, and no others, all of them durable. Tells how old it is.
    pub(crate) fn restore(&mut self, now_ns: u64, fault: u32) -> u64 {
        let Backup { created_ns, files } =
            self.backups.remove(&fault).expect("a copy was made when the fault began");
        self.wipe();
        for (name, bytes) in files {
            self.directory.open(now_ns, &name).replace(now_ns, bytes);
        }
        self.used = self.directory.used();
        self.settle();
        now_ns - created_ns
    }

    pub(crate) fn add_fault(&mut self, now_ns: u64, fault: DiskFault) {
        // What is old enough got to the disk while it was honest.
        self.write_back(now_ns);
        self.faults.begin(fault);
    }

    /// Takes back what [`begin_trouble`](Drive::begin_trouble) did.
    pub(crate) fn remove_fault(&mut self, fault: DiskFault) {
        self.faults.end(fault);
    }

    /// How much longer an fsync takes, whether there is no room, and whether fsync lies.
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
