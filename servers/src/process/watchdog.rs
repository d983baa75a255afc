//! Clean-up for exits that skip destructors: `process::exit`, an abort or a fatal signal.

use std::env;
use std::ffi::OsStr;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use tempfile::{Builder, TempDir};

use super::os;

/// Kills each group and, if `pgrep` is installed, the groups that descendants of its members lead.
const KILL_GROUPS: &str = r#"
kill_tree() {
    kill -s STOP -- "-$1" || return
    for member in $(pgrep -g "$1"); do
        for child in $(pgrep -P "$member"); do kill_tree "$child"; done
    done
    kill -s KILL -- "-$1"
}
for group in $last; do kill_tree "$group"; done"#;

/// A shell that runs an action when its stdin closes, that is, when this process exits. Dropping it cancels the action.
pub(super) struct Watchdog(Child);

impl Watchdog {
    /// The action sees the last line of input as `$last`, and `path` as `$1`.
    fn spawn(action: &str, path: Option<&Path>) -> io::Result<Self> {
        let script =
            format!("trap '' HUP INT TERM; last=; while read -r line; do last=$line; done; {action}");
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &script, "fencepost-watchdog"]).args(path);
        os::spawn_group(command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null())).map(Self)
    }

    pub(super) fn for_groups() -> io::Result<Self> {
        Self::spawn(KILL_GROUPS, None)
    }

    /// Replaces the process groups to kill.
    pub(super) fn watch(&mut self, groups: &[u32]) {
        let line = groups.iter().map(u32::to_string).collect::<Vec<_>>().join(" ") + "\n";
        if let Some(stdin) = &mut self.0.stdin {
            let _ = stdin.write_all(line.as_bytes());
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The start of the name of each [`Directory`].
const PREFIX: &str = "fencepost-live-";

/// The canonical directory in which they are.
static PARENT: LazyLock<PathBuf> =
    LazyLock::new(|| env::temp_dir().canonicalize().unwrap_or_else(|_| env::temp_dir()));

/// A private temporary directory that is removed however this process exits.
pub struct Directory {
    directory: TempDir,
    _watchdog: Watchdog,
}

impl Directory {
    pub fn new() -> io::Result<Self> {
        Self::of_kind("")
    }

    /// Creates a directory whose path is [`Directory::path_prefix`], `kind`, and six random letters or digits.
    pub fn of_kind(kind: &str) -> io::Result<Self> {
        let directory =
            Builder::new().prefix(&format!("{PREFIX}{kind}")).rand_bytes(6).tempdir_in(&*PARENT)?;
        os::make_private(directory.path())?;
        // The first attempt can race with a server that is not yet dead.
        let action = r#"command -p rm -rf "$1" || { command -p sleep 1; command -p rm -rf "$1"; }"#;
        Ok(Self { _watchdog: Watchdog::spawn(action, Some(directory.path()))?, directory })
    }

    /// Returns the text with which the path of each such directory starts.
    pub fn path_prefix() -> PathBuf {
        PARENT.join(PREFIX)
    }

    pub fn is_own_name(name: &OsStr) -> bool {
        name.as_encoded_bytes().starts_with(PREFIX.as_bytes())
    }

    /// Returns `true` if a canonical path is in such a directory.
    pub fn contains(path: &Path) -> bool {
        path.strip_prefix(&*PARENT).is_ok_and(|rest| rest.iter().next().is_some_and(Self::is_own_name))
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}
