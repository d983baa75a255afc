//! The `fencepost` command, with the built-in locks.

use std::process::ExitCode;

fn main() -> ExitCode {
    fencepost::cli::run(fencepost::Catalogue::builtin())
}
