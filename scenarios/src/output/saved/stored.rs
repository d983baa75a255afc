//! Opens the history of a saved run without simulating it again.
//!
//! That is the only way to replay a run on real servers, or one that the current models do not reproduce.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Digest, analyse, jsonl};
use thiserror::Error;

/// A history read from disk and verified against the digest in its `run.json`.
#[derive(Debug)]
pub struct StoredHistory {
    /// The first line of the file.
    pub header: Header,
    /// The remaining lines. Long lists of debits stay [abbreviated](fencepost_checker::history::compact).
    pub entries: Vec<Entry>,
    /// The current checker's analysis of the history.
    pub analysis: Analysis,
}

/// A stored history is unreadable or does not match its digest.
#[derive(Debug, Error)]
#[error("{}: {cause}\nrestore the file, or remove `digest` from run.json to simulate the run with the current models", path.display())]
pub struct StoredHistoryError {
    path: PathBuf,
    cause: String,
}

impl StoredHistory {
    /// Reads and checks the history at `path`.
    ///
    /// # Errors
    /// Fails if the file is unreadable, is not a consistent history, or does not have the `expected` digest.
    pub fn read(path: &Path, expected: Digest) -> Result<Self, StoredHistoryError> {
        let fail = |cause: String| StoredHistoryError { path: path.to_owned(), cause };
        // Git may convert line endings on checkout. The digest covers the original bytes.
        let text = fs::read_to_string(path).map_err(|error| fail(error.to_string()))?.replace("\r\n", "\n");
        let (header, entries) =
            jsonl::read_compact(text.as_bytes()).map_err(|error| fail(error.to_string()))?;
        let found = Digest::of(text.as_bytes());
        if found != expected {
            let (found, expected) = (found.short(), expected.short());
            return Err(fail(format!(
                "the history changed after it was saved (digest {found}, saved {expected})"
            )));
        }
        let analysis = analyse(&header, &entries).map_err(|error| fail(error.to_string()))?;
        Ok(StoredHistory { header, entries, analysis })
    }
}
