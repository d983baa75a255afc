//! Signal handling, so that Ctrl-C, a CI timeout or a closed terminal still yields partial results.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use fencepost_scenarios::execution::runner::Options;

/// Set by the first termination signal.
pub(super) static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Returns the options for runs on `threads` threads that stop once [`INTERRUPTED`] is set.
pub(super) fn run_options(threads: usize) -> Options {
    Options { threads, stop: Some(&INTERRUPTED), ..Options::default() }
}

/// Signals within this window count as one: `timeout` and some CI runners signal both the process and its group.
#[cfg(unix)]
const DEBOUNCE: std::time::Duration = std::time::Duration::from_secs(1);

/// Installs the signal handlers. The first signal sets [`INTERRUPTED`], and a later SIGINT exits immediately. Other
/// signals never do, because a CI runner that follows SIGINT with SIGTERM still allows a grace period.
#[cfg(unix)]
pub(super) fn listen() -> anyhow::Result<()> {
    use std::time::Instant;

    use fencepost_reports::exit::Exit;
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
    use signal_hook::iterator::Signals;

    let mut signals = vec![SIGINT, SIGTERM];
    // A handler would undo `nohup`.
    signals.extend((!is_hangup_ignored()).then_some(SIGHUP));
    let mut signals = Signals::new(signals).context("cannot listen for Ctrl-C")?;
    let wait = move || {
        let mut first: Option<Instant> = None;
        for signal in signals.forever() {
            INTERRUPTED.store(true, Ordering::Relaxed);
            let is_later = first.get_or_insert_with(Instant::now).elapsed() > DEBOUNCE;
            if is_later && signal == SIGINT {
                std::process::exit(i32::from(Exit::Interrupted.code()));
            }
        }
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(wait).context("cannot listen for Ctrl-C")?;
    Ok(())
}

/// Installs no handler, so Ctrl-C exits immediately.
#[cfg(not(unix))]
pub(super) fn listen() -> anyhow::Result<()> {
    Ok(())
}

/// Returns `true` if SIGHUP is ignored, as under `nohup`, or if that cannot be determined.
#[cfg(unix)]
fn is_hangup_ignored() -> bool {
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else { return true };
    // The mask is hexadecimal, and has bit N-1 set if signal N is ignored.
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_none_or(|mask| mask & 1 << (signal_hook::consts::SIGHUP - 1) != 0)
}
