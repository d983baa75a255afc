//! Steps a server's wall clock through libfaketime.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::UNIX_EPOCH;
use std::{fs, io};

use crate::process::{Error, Result, find, lock, os, search_path};

/// The difference that is accepted between a server's time and the expected one. A server may cache the time.
const TOLERANCE_SECONDS: f64 = 0.01;

/// One server's wall clock. libfaketime reads its offset from `file` whenever the server asks for the time.
pub(super) struct Clock {
    file: PathBuf,
    offset_ms: Mutex<i64>,
}

/// Locates libfaketime under the prefixes of `PATH` and under `/usr`.
pub(super) fn library() -> Result<PathBuf> {
    if !cfg!(target_os = "linux") {
        return Err(Error::Unsupported("clock steps need Linux".to_owned()));
    }
    let multiarch = format!("lib/{}-linux-gnu", std::env::consts::ARCH);
    let path = search_path();
    let prefixes = path.iter().filter_map(|bin| bin.parent()).chain([Path::new("/usr")]);
    let directories: Vec<_> = prefixes
        .flat_map(|prefix| [&multiarch, "lib", "lib64"].map(|lib| prefix.join(lib).join("faketime")))
        .collect();
    find("libfaketime.so.1", &directories, "apt install libfaketime")
}

impl Clock {
    pub(super) fn new(directory: &Path) -> io::Result<Self> {
        let clock = Self { file: directory.join("clock"), offset_ms: Mutex::new(0) };
        clock.step(0)?;
        Ok(clock)
    }

    /// Makes a command run with this clock. Its monotonic clock stays real.
    pub(super) fn preload(&self, command: &mut Command) -> Result<()> {
        let mut libraries = library()?.into_os_string();
        // A shared jemalloc, as in Debian's Redis, deadlocks with libfaketime unless libc's allocator precedes it.
        libraries.push(":libc.so.6");
        command.env("LD_PRELOAD", libraries).env("FAKETIME_TIMESTAMP_FILE", &self.file);
        command.envs([("FAKETIME_NO_CACHE", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
        Ok(())
    }

    pub(super) fn step(&self, by_ms: i64) -> io::Result<()> {
        let mut offset_ms = lock(&self.offset_ms);
        *offset_ms += by_ms;
        // The server must never read a partial file.
        let next = self.file.with_extension("next");
        fs::write(&next, format!("{:+.3}\n", *offset_ms as f64 / 1e3))?;
        os::disown(&next)?;
        fs::rename(next, &self.file)
    }

    /// Returns `true` if `query` returns the stepped time, in seconds since the Unix epoch.
    pub(super) fn agrees_with(&self, query: impl FnOnce() -> Option<f64>) -> bool {
        let now =
            || UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64() + *lock(&self.offset_ms) as f64 / 1e3;
        let earliest = now() - TOLERANCE_SECONDS;
        query().is_some_and(|time| (earliest..now() + TOLERANCE_SECONDS).contains(&time))
    }
}
