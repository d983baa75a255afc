//! Emulates a power loss under `appendfsync everysec`.
//!
//! SIGKILL loses nothing, because the page cache survives it, and Redis does not report how much it has synced. This
//! module therefore applies Redis's rule to the file's length: new bytes are synced once a second has passed since
//! the previous sync. All later bytes are lost, because Linux keeps them in memory for up to 30 s.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use crate::process::{background, entries, lock};

const SYNC_INTERVAL: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Tracks how much of a server's append-only file counts as synced. Its thread ends when it is dropped.
pub(super) struct Aof(Arc<Mutex<State>>);

struct State {
    directory: PathBuf,
    /// The file to which the server appends.
    file: PathBuf,
    synced_bytes: u64,
    synced_at: Instant,
}

impl Aof {
    pub(super) fn watch(directory: &Path) -> io::Result<Self> {
        let state = Arc::new(Mutex::new(State::new(directory)));
        let watched = Arc::downgrade(&state);
        background(move || {
            while let Some(state) = watched.upgrade() {
                lock(&state).sync_if_due(Instant::now());
                thread::sleep(POLL_INTERVAL);
            }
        })?;
        Ok(Self(state))
    }

    /// Calls `kill`, then truncates the unsynced bytes. Returns the number of bytes lost.
    pub(super) fn lose_unsynced(&self, kill: impl FnOnce()) -> io::Result<u64> {
        let mut state = lock(&self.0);
        kill();
        state.truncate()
    }
}

impl State {
    fn new(directory: &Path) -> Self {
        Self {
            directory: directory.to_owned(),
            file: PathBuf::new(),
            synced_bytes: 0,
            synced_at: Instant::now(),
        }
    }

    fn sync_if_due(&mut self, now: Instant) {
        if now - self.synced_at >= SYNC_INTERVAL
            && let unsynced @ 1.. = self.measure_unsynced()
        {
            self.synced_bytes += unsynced;
            self.synced_at = now;
        }
    }

    fn truncate(&mut self) -> io::Result<u64> {
        let unsynced = self.measure_unsynced();
        if unsynced > 0 {
            File::options().write(true).open(&self.file)?.set_len(self.synced_bytes)?;
        }
        Ok(unsynced)
    }

    /// Returns the number of bytes since the last sync. Follows the server to a new file.
    fn measure_unsynced(&mut self) -> u64 {
        // Since Redis 7, each rewrite starts a file with the next number. A longer name has a higher one.
        let file = entries(&self.directory.join("appendonlydir"))
            .filter(|path| path.to_string_lossy().ends_with(".incr.aof"))
            .max_by_key(|path| (path.as_os_str().len(), path.clone()))
            .unwrap_or_else(|| self.directory.join("appendonly.aof"));
        let length = file.metadata().map_or(0, |metadata| metadata.len());
        self.synced_bytes = if file == self.file { self.synced_bytes.min(length) } else { 0 };
        self.file = file;
        length - self.synced_bytes
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_bytes_after_the_last_sync_are_lost() {
        for (after_ms, expected) in [(999, "old"), (1000, "old1234")] {
            let directory = tempfile::tempdir().unwrap();
            let file = directory.path().join("appendonly.aof");
            let mut state = State::new(directory.path());
            let synced_at = Instant::now() + SYNC_INTERVAL;
            fs::write(&file, "old").unwrap();
            state.sync_if_due(synced_at);
            fs::write(&file, "old1234").unwrap();
            state.sync_if_due(synced_at + Duration::from_millis(after_ms));
            assert_eq!(state.truncate().unwrap(), 7 - expected.len() as u64);
            assert_eq!(fs::read_to_string(file).unwrap(), expected);
        }
    }
}
