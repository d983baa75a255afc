//! Tests of adapters and servers as child processes.
#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::print_stderr)]

mod checks {
    mod adapters;
    #[cfg(target_os = "linux")]
    mod cleanup;
    mod servers;
}
