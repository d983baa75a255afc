//! Detects how the program was invoked, so that printed commands can be pasted.

use std::env;
use std::path::{Path, PathBuf};

use fencepost_input::shell::Program;

/// Returns the program as the user started it, for commands that are printed to that user.
pub(super) fn started() -> Program {
    named(|path| path)
}

/// Returns the program for a report that others will read, which must not contain its author's path.
pub(super) fn shared() -> Program {
    named(|path| path.rsplit('/').next().unwrap_or(path))
}

fn named(name: fn(&str) -> &str) -> Program {
    let argv0 = env::args_os().next().and_then(|word| word.into_string().ok()).unwrap_or_default();
    if is_cargo_run(&argv0) { Program::cargo_run() } else { Program::named(name(&argv0)) }
}

/// Returns `true` if Cargo started the program and `cargo run` would work in the current directory.
///
/// Cargo's environment variables are not enough. An installed binary can inherit them, and Cargo may have been run
/// from another directory.
fn is_cargo_run(argv0: &str) -> bool {
    let is_built = |dir: &Path| dir.ends_with("debug") || dir.ends_with("release");
    let package = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    Path::new(argv0).parent().is_some_and(is_built)
        && env::var("CARGO_PKG_NAME").is_ok_and(|name| name == env!("CARGO_PKG_NAME"))
        && package.is_some_and(|package| nearest_package() == Some(package))
}

/// Returns the nearest enclosing directory with a `Cargo.toml`.
fn nearest_package() -> Option<PathBuf> {
    let here = env::current_dir().ok()?;
    here.ancestors().find(|dir| dir.join("Cargo.toml").is_file()).map(Path::to_owned)
}
