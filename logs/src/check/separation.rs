//! Refuses to check files one by one if they may be parts of one history.
//!
//! Each host logs only its own holds, so its file is clean even if another host held the lock at the same time.

use fencepost_linear::event::Name;
use rustc_hash::FxHashMap;

use super::report::Report;
use crate::assumptions::quoted;
use crate::error::{Error, Result};
use crate::names::skeleton;

/// Returns the locks of a history that may also have holders which it does not show.
pub fn partial_locks(report: &Report) -> &[Name] {
    report.holders.as_ref().filter(|_| !report.is_whole_test).map_or(&[], |holders| &holders.names)
}

/// The locks of the files that have been checked alone.
#[derive(Debug, Default)]
pub struct SeparateFiles<'a> {
    /// The file of each lock, by the skeleton of its name, because two programs may spell it differently.
    files: FxHashMap<String, &'a str>,
}

impl<'a> SeparateFiles<'a> {
    /// Adds a file with its [`partial_locks`].
    ///
    /// # Errors
    /// Fails if an earlier file names one of them.
    pub fn add(&mut self, file: &'a str, locks: &[Name]) -> Result<()> {
        let key = |lock: &Name| skeleton(&lock.to_string());
        let shared = locks.iter().filter_map(|lock| Some((lock, *self.files.get(&key(lock))?))).min();
        let Some((lock, earlier)) = shared else {
            self.files.extend(locks.iter().map(|lock| (key(lock), file)));
            return Ok(());
        };
        let lock = match lock {
            Name::Int(0) => "an unnamed lock".to_owned(),
            name => format!("the lock {}", quoted(&name.to_string())),
        };
        Err(Error::new(format!("{earlier} and {file} both show {lock}")))
    }
}
