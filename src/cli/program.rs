//! The name by which the program was started, so that what it prints can be pasted.

use std::env;
use std::path::{Path, PathBuf};

use fencepost_scenarios::command_line::Program;

pub(super) fn started() -> Program {
    let typed = env::args_os().next().and_then(|word| word.into_string().ok()).unwrap_or_default();
    if is_by_cargo(&typed) { Program::cargo_run() } else { Program::named(&typed) }
}

/// Whether `cargo run` started it, or `cargo test` did, and `cargo run` would from this folder.
///
/// Cargo tells its children of which package they are. A program that was installed has that from whoever called
/// it, but does not lie where cargo builds; and one that cargo started from another folder would not be found.
fn is_by_cargo(typed: &str) -> bool {
    let is_built = |folder: &Path| folder.ends_with("debug") || folder.ends_with("release");
    let package = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    Path::new(typed).parent().is_some_and(is_built)
        && env::var("CARGO_PKG_NAME").is_ok_and(|name| name == env!("CARGO_PKG_NAME"))
        && package.is_some_and(|package| nearest_package().is_some_and(|it| it == package))
}

/// The folder that cargo would work in.
fn nearest_package() -> Option<PathBuf> {
    let here = env::current_dir().ok()?;
    here.ancestors().find(|folder| folder.join("Cargo.toml").is_file()).map(Path::to_owned)
}
