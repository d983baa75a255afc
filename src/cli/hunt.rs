//! `fencepost hunt`: searches for failures that no scenario scripts.
//!
//! A hunt can run for hours, so it rewrites its `--json` file as it goes. That file is both the result and the
//! checkpoint from which `--resume` continues.

pub(crate) mod outputs;
mod progress;

use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use fencepost_review::hunt::{Allowance, Budget, Hunt, MAX_FAULTS, Property, Report, Request};
use fencepost_review::shard::Shard;
use fencepost_scenarios::experiment;

use super::output::Flag;
use super::screen::Screen;
use super::{interrupt, loading, overrides, values};
use outputs::{OutputArguments, checkpoint, publish};
use progress::Progress;

/// The shortest interval between two rewrites of `--json`, which follow batches of trials.
const CHECKPOINT: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// A scenario whose parameters and faults are the starting point
    #[arg(value_name = "NAME|FILE.toml")]
    scenario: Option<String>,
    /// The lock to test
    #[arg(long, required_unless_present_any = ["scenario", "library"])]
    lock: Option<String>,
    /// The client library to test, with its own defaults (see `fencepost list libraries`)
    #[arg(long, conflicts_with = "lock", value_parser = values::library)]
    library: Option<String>,
    /// Fence mode [default: off, or the scenario's first]
    #[arg(long)]
    fence: Option<String>,
    /// Workload [default: ledger, or the scenario's first]
    #[arg(long)]
    workload: Option<String>,
    /// The property to violate [default: data, or any with --defects-only]
    #[arg(long, value_parser = one_of(Property::ALL, Property::name))]
    property: Option<Property>,
    /// Fail only on defects, not on what a correct lock of this kind does too
    #[arg(long)]
    defects_only: bool,
    /// Inject only these kinds of fault [default: all that need no --allow]
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    faults: Vec<String>,
    /// Widen the fault model
    #[arg(long, value_name = "WHAT,…", value_delimiter = ',', value_parser = one_of(Allowance::ALL, Allowance::name))]
    allow: Vec<Allowance>,
    /// Inject at most N faults in one run
    #[arg(long, value_name = "N", default_value_t = MAX_FAULTS as u8, value_parser = clap::value_parser!(u8).range(1..=32))]
    max_faults: u8,
    /// Fix a parameter, such as lease=30s or work=1s..2s; repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Run N trials, over all shards together [default: enough for every single fault]
    #[arg(long, value_name = "N", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Search for this long, such as 60s or 10min, then shrink the findings
    #[arg(long = "for", value_name = "DURATION", conflicts_with = "seeds", value_parser = values::ttl)]
    for_ns: Option<i64>,
    /// Run only the Kth of N parts, counted from 1; `merge` joins their --json files
    #[arg(long, value_name = "K/N", requires = "json")]
    shard: Option<Shard>,
    /// Continue from the --json file, if it exists
    #[arg(long, requires = "json")]
    resume: bool,
    #[command(flatten)]
    outputs: OutputArguments,
}

/// Returns a parser that accepts the names of `all`, and lists them in the help.
fn one_of<T: Copy + Send + Sync>(
    all: &'static [T],
    name: fn(T) -> &'static str,
) -> impl TypedValueParser<Value = T> {
    let named = move |text: String| {
        *all.iter().find(|choice| name(**choice) == text).expect("clap has checked the name")
    };
    PossibleValuesParser::new(all.iter().map(|choice| name(*choice))).map(named)
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let hunt = prepare(arguments, screen)?;
    let outputs = arguments.outputs.open(arguments.scenario.as_deref().and_then(loading::file))?;
    let checkpoint_file = outputs.regular_file(Flag::Json);
    let timed = arguments.for_ns.map(|ns| Budget::Milliseconds(ns.unsigned_abs().div_ceil(1_000_000)));
    let budget = timed.or(arguments.seeds.map(Budget::Trials)).unwrap_or_else(|| hunt.default_budget());
    let shard = arguments.shard.unwrap_or(Shard::WHOLE);
    let mut report = if arguments.resume {
        let path = checkpoint_file.context("--resume needs a regular file for --json")?;
        resumed(&hunt, path, budget, shard).with_context(|| path.display().to_string())?
    } else {
        checkpoint_file.map_or(Ok(()), |path| ensure_own_file(path, shard))?;
        hunt.start(budget, shard)
    };
    if report.coverage.runs > 0 {
        screen.note(&format!("resuming after {} trials", report.coverage.trials));
    }

    interrupt::listen()?;
    let options = interrupt::run_options(threads);
    let mut progress = Progress::new(screen);
    let mut last_checkpoint = Instant::now();
    hunt.run(&mut report, &options, &mut |report| {
        progress.show(report, screen);
        if last_checkpoint.elapsed() >= CHECKPOINT {
            checkpoint(report, &outputs, screen);
            last_checkpoint = Instant::now();
        }
    })?;
    drop(progress);
    let exit = publish(&report, &outputs, screen);
    if !report.complete {
        screen.note(match checkpoint_file {
            Some(_) => "interrupted: run the same command with --resume to continue",
            None => "interrupted: only a hunt with --json FILE can be resumed",
        });
    }
    Ok(exit.code())
}

/// Builds the hunt from the flags, and prints the notes on its client.
fn prepare(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Hunt> {
    let scenario = match &arguments.scenario {
        Some(name) => loading::load(name, &arguments.set, arguments.library.as_slice(), screen)?,
        None => {
            let locks =
                Vec::from_iter(arguments.library.as_deref().and_then(fencepost_models::catalogue::lock));
            let set = overrides::to_parameters(&experiment::defaults(), &arguments.set, &locks)?;
            overrides::with_overrides(experiment::defaults(), &set)?
        }
    };
    let usual = if arguments.defects_only { Property::Any } else { Property::Data };
    let request = Request {
        lock: arguments.lock.clone().or_else(|| arguments.library.clone()),
        fence: arguments.fence.clone(),
        workload: arguments.workload.clone(),
        property: arguments.property.unwrap_or(usual),
        defects_only: arguments.defects_only,
        faults: arguments.faults.clone(),
        allow: arguments.allow.clone(),
        max_faults: arguments.max_faults.into(),
    };
    let hunt = Hunt::new(&scenario, &request)?;
    screen.notes(&scenario.client_notes(&[hunt.row().lock]));
    Ok(hunt)
}

/// Fails if the file holds the results of another shard, which writing to it would lose.
fn ensure_own_file(path: &Path, shard: Shard) -> anyhow::Result<()> {
    let stored = std::fs::read_to_string(path).ok().and_then(|text| Report::parse(&text).ok());
    if let Some(other) = stored.map(|report| report.shard).filter(|other| *other != shard) {
        bail!("--json {}: it holds shard {other}, not {shard}\ngive each shard its own file", path.display());
    }
    Ok(())
}

/// Continues a stored report. Without one the hunt starts, so that a scheduler can always pass `--resume`.
fn resumed(hunt: &Hunt, path: &Path, budget: Budget, shard: Shard) -> anyhow::Result<Report> {
    match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(hunt.start(budget, shard)),
        Ok(text) if text.is_empty() => Ok(hunt.start(budget, shard)),
        text => Ok(hunt.resume(Report::parse(&text?)?, budget, shard)?),
    }
}
