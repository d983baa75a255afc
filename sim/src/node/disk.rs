//! The disk API for node code.

use std::future::{Future, pending};
use std::ops::Range;

use super::Node;
use crate::agenda::Agenda;
use crate::disk::{DiskError, Drive, Fsync};

/// A handle to a host's disk. All nodes on the host see the same files.
///
/// Writes go to the page cache, which survives a kill. Only synced data is guaranteed to survive a power
/// loss. Data that a process buffers in its own memory survives neither.
#[derive(Clone, Debug)]
pub struct Disk {
    node: Node,
}

impl Node {
    /// Returns a handle to the disk of this node's host.
    pub fn disk(&self) -> Disk {
        Disk { node: self.clone() }
    }
}

/// File operations. One that fails with [`DiskError::Full`] has no effect.
impl Disk {
    /// Creates or truncates a file, then writes `content`. A power loss can separate the two steps; use
    /// [`replace`](Disk::replace) for an atomic update.
    pub fn write(&self, file: &str, content: Vec<u8>) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.write(agenda, file, content))
    }

    /// Appends to a file, creating it if necessary.
    pub fn append(&self, file: &str, content: &[u8]) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.append(agenda, file, content))
    }

    /// Writes at byte offset `at`, zero-filling any gap after the end of the file.
    pub fn write_at(&self, file: &str, at: usize, content: &[u8]) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.write_at(agenda, file, at, content))
    }

    /// Sets the file's length in bytes, truncating it or extending it with zeros.
    pub fn truncate(&self, file: &str, length: usize) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.truncate(agenda, file, length))
    }

    /// Renames a file, replacing any existing file named `to`.
    pub fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.rename(agenda, from, to))
    }

    /// Removes a file.
    pub fn remove(&self, file: &str) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.remove(agenda, file))
    }

    /// Returns a file's content, or an empty vector if the file does not exist.
    pub fn read(&self, file: &str) -> Vec<u8> {
        self.with_drive(|drive, _| drive.read(file).map(<[u8]>::to_vec)).unwrap_or_default()
    }

    /// Returns a range of a file's bytes, or `None` if the file does not exist or is too short.
    pub fn read_range(&self, file: &str, range: Range<usize>) -> Option<Vec<u8>> {
        self.with_drive(|drive, _| drive.read(file)?.get(range).map(<[u8]>::to_vec))
    }

    /// Returns a file's length in bytes, or `None` if the file does not exist.
    pub fn length(&self, file: &str) -> Option<usize> {
        self.with_drive(|drive, _| drive.read(file).map(<[u8]>::len))
    }

    /// Returns all file names in sorted order.
    pub fn list(&self) -> Vec<String> {
        self.with_drive(|drive, _| drive.list().map(str::to_owned).collect())
    }
}

/// Durability.
impl Disk {
    /// Persists the file's content as of this call. Later writes are not covered. The fsync starts
    /// immediately, so a server can await it later or in a background task.
    ///
    /// This does not persist the file's name: see [`sync_directory`](Disk::sync_directory).
    pub fn fsync(&self, file: &str) -> impl Future<Output = Result<(), DiskError>> + use<> {
        await_fsync(self.begin(|drive, agenda| drive.fsync(agenda, file)))
    }

    /// Persists the directory entries as of this call.
    pub fn sync_directory(&self) -> impl Future<Output = Result<(), DiskError>> + use<> {
        await_fsync(self.begin(|drive, agenda| Ok(drive.fsync_directory(agenda))))
    }

    /// Returns `true` if an fsync of the file is in progress, including one that the kernel is finishing for
    /// a dead process.
    pub fn is_syncing(&self, file: &str) -> bool {
        self.with_drive(|drive, _| drive.is_syncing(file))
    }

    /// Replaces a file atomically: writes and syncs a temporary file, renames it, and syncs the directory. A
    /// power loss leaves either the old or the new content.
    pub async fn replace(&self, file: &str, content: Vec<u8>) -> Result<(), DiskError> {
        let new = format!("{file}.new");
        self.write(&new, content)?;
        self.fsync(&new).await?;
        self.rename(&new, file)?;
        self.sync_directory().await
    }
}

impl Disk {
    /// Applies `change`, or does nothing if the process is dead.
    fn change(
        &self,
        change: impl FnOnce(&mut Drive, &Agenda) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        if self.node.is_alive() { self.with_drive(change) } else { Ok(()) }
    }

    /// Starts an fsync, or returns `None` if the process is dead.
    fn begin(
        &self,
        begin: impl FnOnce(&mut Drive, &Agenda) -> Result<Fsync, DiskError>,
    ) -> Option<Result<Fsync, DiskError>> {
        self.node.is_alive().then(|| self.with_drive(begin))
    }

    fn with_drive<R>(&self, act: impl FnOnce(&mut Drive, &Agenda) -> R) -> R {
        let host = self.node.core.hosts.borrow().host_of(self.node.id);
        self.node.core.disks(|disks, agenda| act(disks.of(host), agenda))
    }
}

/// Awaits an fsync. Never completes for `None`, which stands for a dead process.
async fn await_fsync(begun: Option<Result<Fsync, DiskError>>) -> Result<(), DiskError> {
    match begun {
        Some(fsync) => fsync?.await,
        None => pending().await,
    }
}
