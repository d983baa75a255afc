//! The `fencepost` command, with the built-in locks.

use std::process::ExitCode;

/// A simulation makes many small, short-lived allocations, at which the system allocator is slow.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    fencepost::cli::run(fencepost::Catalogue::builtin())
}
