//! The disk of a node's host, as the node's code sees it.

use std::future::{Future, pending};

use super::Node;
use crate::agenda::Agenda;
use crate::disk::{DiskError, Drive, Fsync};

/// The disk of a node's host. All nodes of the host see the same files.
///
/// What is written lies in the page cache: it survives a kill, and of a power loss only what was synced before is
/// sure to survive. What a process keeps back to write it later is its own memory, and survives neither.
#[derive(Clone, Debug)]
pub struct Disk {
    node: Node,
}

impl Node {
    /// The disk of this node's host.
    pub fn disk(&self) -> Disk {
        Disk { node: self.clone() }
    }
}

/// Files. What fails with [`DiskError::Full`] has changed nothing.
impl Disk {
    /// Replaces the content of a file in place: it is emptied, then filled, and a power loss can come between.
    /// [`replace`](Disk::replace) is the safe way.
    pub fn write(&self, file: &str, content: Vec<u8>) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.write(agenda, file, content))
    }

    /// Adds to the end of a file.
    pub fn append(&self, file: &str, content: &[u8]) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.append(agenda, file, content))
    }

    /// Writes into a file from a place on. If it ends before that, zeros lie between.
    pub fn write_at(&self, file: &str, at: usize, content: &[u8]) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.write_at(agenda, file, at, content))
    }

    /// Cuts a file off, or lets it grow with zeros.
    pub fn truncate(&self, file: &str, length: usize) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.truncate(agenda, file, length))
    }

    /// Gives a file another name, and removes the one that had it.
    pub fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.rename(agenda, from, to))
    }

    /// Removes a file, with all that was written to it.
    pub fn remove(&self, file: &str) -> Result<(), DiskError> {
        self.change(|drive, agenda| drive.remove(agenda, file))
    }

    /// What a file holds; nothing if there is none.
    pub fn read(&self, file: &str) -> Vec<u8> {
        self.with_drive(|drive, _| drive.read(file).map(<[u8]>::to_vec)).unwrap_or_default()
    }

    /// How many bytes a file holds, if there is one.
    pub fn length(&self, file: &str) -> Option<usize> {
        self.with_drive(|drive, _| drive.read(file).map(<[u8]>::len))
    }

    /// The names of all files, in their order.
    pub fn list(&self) -> Vec<String> {
        self.with_drive(|drive, _| drive.list().map(str::to_owned).collect())
    }
}

/// What a power loss cannot take.
impl Disk {
    /// Makes durable what a file holds at this call; what is written while it lasts is not covered. It need not be
    /// awaited at once: a server that syncs in the background spawns it as a task.
    ///
    /// It says nothing of the file's name: see [`sync_directory`](Disk::sync_directory).
    pub fn fsync(&self, file: &str) -> impl Future<Output = Result<(), DiskError>> + use<> {
        await_fsync(self.begin(|drive, agenda| drive.fsync(agenda, file)))
    }

    /// Makes durable which files there are at this call, and what they are called.
    pub fn sync_directory(&self) -> impl Future<Output = Result<(), DiskError>> + use<> {
        await_fsync(self.begin(|drive, agenda| Ok(drive.fsync_directory(agenda))))
    }

    /// Whether an fsync of this file is under way. It may be one that an earlier process began: the kernel
    /// finishes it.
    pub fn is_syncing(&self, file: &str) -> bool {
        self.with_drive(|drive, _| drive.is_syncing(file))
    }

    /// Replaces the content of a file as a careful program does: a new file is written and synced, takes the
    /// name of the old one, and the directory is synced. A power loss leaves the old content or the new.
    pub async fn replace(&self, file: &str, content: Vec<u8>) -> Result<(), DiskError> {
        let new = format!("{file}.new");
        self.write(&new, content)?;
        self.fsync(&new).await?;
        self.rename(&new, file)?;
        self.sync_directory().await
    }
}

impl Disk {
    /// A dead process changes nothing.
    fn change(
        &self,
        change: impl FnOnce(&mut Drive, &Agenda) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        if self.node.is_alive() { self.with_drive(change) } else { Ok(()) }
    }

    /// A dead process begins nothing.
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

/// What is awaited by a dead process never ends.
async fn await_fsync(begun: Option<Result<Fsync, DiskError>>) -> Result<(), DiskError> {
    match begun {
        Some(fsync) => fsync?.await,
        None => pending().await,
    }
}
