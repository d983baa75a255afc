//! The mapping from names to files.
//!
//! Names and contents become durable independently. After a power loss, a synced file may have lost its name,
//! and a name may point to a file that has lost its data.

use std::collections::BTreeMap;

use super::content::Content;
use super::journal::Journal;
use super::{DiskError, Result};
use crate::rng::RngStream;

/// A file's identity, stable across renames and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId(u32);

/// All files on a disk, including unlinked ones that a power loss could bring back.
#[derive(Default)]
pub(super) struct Directory {
    names: BTreeMap<String, FileId>,
    files: BTreeMap<FileId, Content>,
    /// Number of files ever created.
    created: u32,
    journal: Journal<NameChange>,
}

/// The undo record of a directory change.
enum NameChange {
    Created { name: String },
    Renamed { from: String, to: String, over: Option<FileId> },
    Removed { name: String, file: FileId },
}

impl Directory {
    pub(super) fn find(&self, name: &str) -> Option<FileId> {
        self.names.get(name).copied()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.names.keys().map(String::as_str)
    }

    /// Returns the name of `file`, or `None` if it was unlinked.
    pub(super) fn name_of(&self, file: FileId) -> Option<&str> {
        self.names.iter().find(|(_, named)| **named == file).map(|(name, _)| name.as_str())
    }

    pub(super) fn content(&self, name: &str) -> Option<&Content> {
        self.find(name).map(|file| &self.files[&file])
    }

    /// Returns the content of `file`, or `None` if it is permanently gone.
    pub(super) fn file_mut(&mut self, file: FileId) -> Option<&mut Content> {
        self.files.get_mut(&file)
    }

    pub(super) fn files_mut(&mut self) -> impl Iterator<Item = &mut Content> {
        self.files.values_mut()
    }

    /// Returns the total size of all named files, in bytes.
    pub(super) fn used(&self) -> u64 {
        self.names.values().map(|file| self.files[file].len() as u64).sum()
    }

    /// Opens the named file, creating it if necessary.
    pub(super) fn open(&mut self, now_ns: u64, name: &str) -> &mut Content {
        let file = self.find(name).unwrap_or_else(|| {
            self.created += 1;
            self.names.insert(name.to_owned(), FileId(self.created));
            self.journal.push(now_ns, NameChange::Created { name: name.to_owned() });
            FileId(self.created)
        });
        self.files.entry(file).or_default()
    }

    pub(super) fn rename(&mut self, now_ns: u64, from: &str, to: &str) -> Result {
        let file = self.find(from).ok_or(DiskError::Missing)?;
        if from != to {
            self.names.remove(from);
            let over = self.names.insert(to.to_owned(), file);
            self.journal.push(now_ns, NameChange::Renamed { from: from.to_owned(), to: to.to_owned(), over });
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, now_ns: u64, name: &str) -> Result {
        let (name, file) = self.names.remove_entry(name).ok_or(DiskError::Missing)?;
        self.journal.push(now_ns, NameChange::Removed { name, file });
        Ok(())
    }

    /// Returns the journal position after the latest change, for [`sync`](Directory::sync).
    pub(super) fn latest(&self) -> u64 {
        self.journal.end()
    }

    /// Persists the changes before journal position `end`.
    pub(super) fn sync(&mut self, end: u64) {
        while let Some(change) = self.journal.pop_before(end) {
            self.settle(change);
        }
    }

    /// Persists the changes that are old enough for kernel writeback.
    pub(super) fn write_back(&mut self, now_ns: u64) {
        while let Some(change) = self.journal.pop_written_back(now_ns) {
            self.settle(change);
        }
    }

    /// Frees the file, if any, that a now durable change unlinked.
    fn settle(&mut self, change: NameChange) {
        if let NameChange::Renamed { over: Some(file), .. } | NameChange::Removed { file, .. } = change {
            self.files.remove(&file);
        }
    }

    /// Simulates a power loss: keeps a random prefix of the unsynced directory changes, then does likewise
    /// within each file.
    pub(super) fn lose_power(&mut self, rng: &mut RngStream) {
        let kept = rng.between(0, self.journal.len() as u64) as usize;
        while self.journal.len() > kept
            && let Some(change) = self.journal.pop_latest()
        {
            self.undo(change);
        }
        self.sync(self.journal.end());
        for content in self.files.values_mut() {
            content.lose_power(rng);
        }
    }

    /// Undoes `change`, which must be the latest.
    fn undo(&mut self, change: NameChange) {
        match change {
            NameChange::Created { name } => {
                let file = self.names.remove(&name).expect("later changes were undone first");
                self.files.remove(&file);
            }
            NameChange::Renamed { from, to, over } => {
                let file = self.names.remove(&to).expect("later changes were undone first");
                self.names.insert(from, file);
                self.names.extend(over.map(|over| (to, over)));
            }
            NameChange::Removed { name, file } => {
                self.names.insert(name, file);
            }
        }
    }
}
