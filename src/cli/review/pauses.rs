//! Reads the GC logs and other lists of pauses that `review --pauses` names, from which the review sizes a lease.

use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;
use fencepost_input::quantity::{self, Kind};
use fencepost_logs::Unit;
use fencepost_logs::pauses::Pauses;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_reports::numbers::long_time;
use fencepost_review::review::leases_for;
use fencepost_review::review::report::Usage;
use fencepost_scenarios::design::Design;

use crate::cli::input;
use crate::cli::screen::Screen;

const MILLISECOND: i64 = 1_000_000;
const DAY: i64 = 86_400_000 * MILLISECOND;
/// The size of all logs together. A pipe may have a quarter of it.
const BYTES_MAX: usize = 1 << 30;
const ASK_FOR_PERIOD: &str =
    "state the period, as in `--observed 24h`, and add `--processes N` if it covers several";

#[derive(Debug, Args)]
#[command(next_help_heading = "Lease sizing")]
pub(super) struct PauseArguments {
    /// Size the lease from JVM GC logs, Go gctrace output, CSV (timestamp,pause_ms) or lists of durations; `-` reads stdin
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub(super) pauses: Vec<PathBuf>,
    /// Unit of the bare numbers in a list: ns, us, ms or s
    #[arg(long, value_name = "UNIT", requires = "pauses")]
    pause_unit: Option<Unit>,
    /// The period that the pauses cover, such as 12h or 7d [default: from the logs' timestamps]
    #[arg(long, value_name = "DURATION", requires = "pauses", value_parser = duration)]
    observed: Option<i64>,
    /// The number of processes whose pauses were recorded throughout --observed
    #[arg(long, value_name = "N", requires = "observed", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    processes: u32,
    /// The share of time in which some process holds the lock
    #[arg(long, value_name = "PERCENT", requires = "pauses", default_value = "100%", value_parser = share)]
    held: f64,
    /// The share of that time in which another process wants it
    #[arg(long, value_name = "PERCENT", requires = "pauses", default_value = "100%", value_parser = share)]
    contention: f64,
    /// The leases to compare with your own [default: round values up to twice the longest pause]
    #[arg(long, value_name = "DURATION,…", requires = "pauses", value_delimiter = ',', value_parser = lease)]
    leases: Vec<i64>,
}

impl PauseArguments {
    /// Reads the files, if there are any.
    pub fn read(&self, designs: &[Design], screen: &Screen) -> anyhow::Result<Option<(Pauses, Usage)>> {
        if self.pauses.is_empty() {
            return Ok(None);
        }
        ensure!(
            self.leases.is_empty() || designs.iter().any(|design| has_lease(design.row().lock)),
            "--leases has no effect on a lock without a lease; omit it"
        );
        let (mut sources, mut bytes) = (Vec::new(), 0);
        for (index, path) in self.pauses.iter().enumerate() {
            let name = input::name(path);
            ensure!(!self.pauses[..index].contains(path), "{name}: the file is given twice; omit one");
            ensure!(
                !path.is_dir(),
                "{name}: this is a directory; name the logs in it, as in `--pauses DIR/gc.log*`"
            );
            bytes += path.metadata().map_or(0, |metadata| metadata.len());
            ensure!(
                bytes <= BYTES_MAX as u64,
                "{name}: the logs are limited to {} GiB in all; keep only their lines about pauses, or a shorter period",
                BYTES_MAX >> 30
            );
            sources.push(input::source(&name, path, BYTES_MAX, screen.is_quiet()).context(name)?);
        }
        let pauses = Pauses::read(&sources, self.pause_unit)?;
        let usage = Usage::new(self.period_ns(&pauses)?, self.held, self.contention);
        Ok(Some((pauses, usage)))
    }

    /// Returns the time that the pauses cover, summed over all processes.
    fn period_ns(&self, pauses: &Pauses) -> anyhow::Result<i64> {
        let period_ns = match (self.observed, &pauses.period_ns) {
            (Some(ns), _) => {
                ns.checked_mul(self.processes.into()).context("--observed times --processes is too long")?
            }
            (None, Ok(ns)) => *ns,
            (None, Err(reason)) => bail!("{reason}\n{ASK_FOR_PERIOD}"),
        };
        let paused_ns = pauses.durations_ns.iter().copied().fold(0, i64::saturating_add);
        let [paused, period] = [paused_ns, period_ns].map(|ns| long_time(ns.unsigned_abs()));
        ensure!(
            paused_ns < period_ns,
            "the pauses add up to {paused}, but the period is only {period}\ncheck their unit, or {ASK_FOR_PERIOD}"
        );
        Ok(period_ns)
    }

    /// Returns the leases to compare in ascending order, including the design's own.
    pub fn leases_ns(&self, design: &Design, pauses: &Pauses) -> Vec<i64> {
        let mut all =
            if self.leases.is_empty() { leases_for(pauses.longest_ns()) } else { self.leases.clone() };
        all.push(design.parameters().lease().high);
        all.sort_unstable();
        all.dedup();
        all
    }
}

/// Parses a positive duration into nanoseconds. Logs cover days, which scenario files spell only as `P7D`.
pub(super) fn duration(text: &str) -> Result<i64, &'static str> {
    let text = text.strip_suffix('d').map_or(text.to_owned(), |days| format!("P{days}D"));
    let span = quantity::parse(Kind::Duration, &text).ok().filter(|span| span.is_single() && span.low > 0);
    span.map(|span| span.low).ok_or("expected a positive duration with a unit, such as 90min, 12h or 7d")
}

fn lease(text: &str) -> Result<i64, &'static str> {
    duration(text)
        .ok()
        .filter(|ns| (100 * MILLISECOND..=DAY).contains(ns))
        .ok_or("expected leases from 100ms to 24h, such as 5s,30s,2min")
}

/// Parses a percentage into a fraction of 1.
fn share(text: &str) -> Result<f64, &'static str> {
    let percent = text.strip_suffix('%').and_then(|number| number.trim().parse::<f64>().ok());
    let percent = percent.filter(|percent| (1e-6..=100.0).contains(percent));
    percent
        .map(|percent| percent / 100.0)
        .ok_or("expected a percentage above 0 and up to 100, such as 25% or 0.5%")
}
