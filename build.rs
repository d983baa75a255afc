//! Sets `FENCEPOST_VERSION`, the text of `--version`: the package's version and, if it is known, its commit.

use std::path::Path;
use std::process::Command;

/// The length of the abbreviated commit.
const DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = packaged_commit().or_else(checked_out_commit);
    let suffix = commit.and_then(|commit| Some(format!(" ({})", commit.get(..DIGITS)?))).unwrap_or_default();
    println!("cargo::rustc-env=FENCEPOST_VERSION={}{suffix}", env!("CARGO_PKG_VERSION"));
}

/// Returns the commit that `cargo package` has recorded.
fn packaged_commit() -> Option<String> {
    let record = std::fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some(record.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned())
}

fn checked_out_commit() -> Option<String> {
    // Git also searches the parent directories, and would give a vendored copy the commit of its user's repository.
    if !Path::new(".git").exists() {
        return None;
    }
    // The log changes with every commit and checkout. Cargo would rebuild each time if it had to watch a missing file.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

/// Returns the output of a Git command, or `None` if Git is missing or fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
