//! Being told to stop: by Ctrl-C, by the time-out of a CI job, by a terminal that closes. What was finished is
//! reported then.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;

/// Set when somebody told the program to stop.
pub(super) static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// `timeout` and some CI runners send one signal to the program and to its group: that is once, not twice.
#[cfg(unix)]
const ONCE: std::time::Duration = std::time::Duration::from_secs(1);

/// From now on the first signal sets [`INTERRUPTED`], and a later Ctrl-C ends the program at once. No other signal
/// does: a CI runner that sends SIGINT and then SIGTERM still leaves some time.
#[cfg(unix)]
pub(super) fn listen() -> anyhow::Result<()> {
    use std::time::Instant;

    use fencepost_scenarios::Exit;
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
    use signal_hook::iterator::Signals;

    let mut signals = vec![SIGINT, SIGTERM];
    signals.extend((!is_hangup_ignored()).then_some(SIGHUP));
    let mut signals = Signals::new(signals).context("cannot listen for Ctrl-C")?;
    let wait = move || {
        let mut first: Option<Instant> = None;
        for signal in signals.forever() {
            INTERRUPTED.store(true, Ordering::Relaxed);
            let is_later = first.get_or_insert_with(Instant::now).elapsed() > ONCE;
            if is_later && signal == SIGINT {
                std::process::exit(i32::from(Exit::Interrupted.code()));
            }
        }
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(wait).context("cannot listen for Ctrl-C")?;
    Ok(())
}

/// Nothing is listened for: Ctrl-C ends the program at once.
#[cfg(not(unix))]
pub(super) fn listen() -> anyhow::Result<()> {
    Ok(())
}

/// Whether it was started to survive its terminal, as `nohup` does. Where that cannot be known, it may have been.
#[cfg(unix)]
fn is_hangup_ignored() -> bool {
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else { return true };
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_none_or(|mask| mask & 1 << (signal_hook::consts::SIGHUP - 1) != 0)
}
