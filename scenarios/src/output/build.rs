//! Identifies the code that produced a result, so that results from before and after a change are never confused.

use std::sync::LazyLock;
use std::{env, fs, io};

use fencepost_checker::Digest;
use fencepost_models::catalogue::{self, LOCKS};
use fencepost_models::client::lock::LockInfo;
use serde::{Deserialize, Serialize};

/// The identity of an executable that could not be read. It matches no build, not even itself.
const UNKNOWN: &str = "unknown";

/// Returns `true` if a lock's code ships with Fencepost, so that the revision number of the models identifies it. A
/// library, or a lock on another deployment, counts as the built-in lock that it is derived from.
pub(super) fn is_built_in(lock: &LockInfo) -> bool {
    LOCKS.contains(catalogue::standard_lock(catalogue::base_lock(lock)))
}

/// The digest of the executable that produced a result.
///
/// It is absent from the shards of built-in locks. The version and the model revision identify those, so that they can
/// run on machines of different kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Build(Option<String>);

impl Build {
    /// Returns the identity of this process's executable.
    pub fn running() -> Build {
        static RUNNING: LazyLock<Build> = LazyLock::new(|| Build::of_executable(executable()));
        RUNNING.clone()
    }

    /// Returns the identity of the code that runs these locks in this process.
    pub fn of<'a>(locks: impl IntoIterator<Item = &'a LockInfo>) -> Build {
        if locks.into_iter().all(is_built_in) { Build(None) } else { Build::running() }
    }

    fn of_executable(bytes: io::Result<Vec<u8>>) -> Build {
        Build(Some(bytes.map_or(UNKNOWN.to_owned(), |bytes| Digest::of(&bytes).to_string())))
    }

    /// Returns `true` if no executable is recorded.
    pub fn is_absent(&self) -> bool {
        self.0.is_none()
    }

    /// Returns why the results of two builds cannot be combined, or `None` if they can.
    pub fn conflict(&self, other: &Build) -> Option<&'static str> {
        match (self.0.as_deref(), other.0.as_deref()) {
            (Some(UNKNOWN), _) | (_, Some(UNKNOWN)) => {
                Some("an executable could not be read, so a custom lock may have changed")
            }
            (own, others) if own == others => None,
            (Some(_), Some(_)) => Some("the executables differ, so a custom lock may have changed"),
            _ => Some("only one records its executable, so a custom lock may have changed"),
        }
    }
}

fn executable() -> io::Result<Vec<u8>> {
    // This link leads to the running code even after a rebuild has replaced the file.
    if cfg!(target_os = "linux") { fs::read("/proc/self/exe") } else { fs::read(env::current_exe()?) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_locks_and_libraries_do_not_depend_on_the_executable() {
        assert!(
            Build::of(LOCKS.iter().chain(catalogue::libraries().iter().map(|library| &library.lock)))
                .is_absent()
        );
        assert_eq!(Build::default().conflict(&Build::default()), None);
    }

    #[test]
    fn an_unreadable_executable_matches_nothing() {
        let unreadable = Build::of_executable(Err(io::ErrorKind::PermissionDenied.into()));
        for other in [unreadable.clone(), Build::default(), Build::of_executable(Ok(Vec::new()))] {
            assert!(unreadable.conflict(&other).is_some() && other.conflict(&unreadable).is_some());
        }
    }
}
