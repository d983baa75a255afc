//! Simulator throughput. `cargo speed` runs every part and rewrites its files in `docs/data/` and
//! `docs/charts/`; `cargo speed peers`, `features` or `growth` runs one part.
//!
//! The alias sets `--cfg madsim`. Without it, the peer comparison omits madsim and is only printed.

#![allow(clippy::print_stdout, reason = "the figures are read by people")]

#[path = "../support/chart.rs"]
mod chart;
mod features;
mod growth;
mod heap;
#[cfg(madsim)]
mod madsim;
mod native;
mod peers;
#[path = "../support/timing.rs"]
mod timing;
mod turmoil;

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let asked: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_asked = |part: &str| asked.is_empty() || asked.iter().any(|name| name == part);
    if is_asked("peers") {
        peers::measure()?;
    }
    if is_asked("features") {
        features::measure()?;
    }
    if is_asked("growth") {
        growth::measure()?;
    }
    Ok(())
}
