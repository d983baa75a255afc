//! `fencepost merge`: joins the `--json` files of the shards of a hunt or a suite. The first file's schema says
//! which.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use fencepost_reports::exit::Exit;
use fencepost_review::hunt::{self, Report};
use fencepost_review::suite::{self, report};

use super::hunt::outputs::{OutputArguments, publish};
use super::output::Flag;
use super::screen::Screen;

/// The note for shards that agree with each other, but not with this executable. They still merge,
/// because a cluster's results may be read on another kind of machine.
const OTHER_BUILD: &str = "these results come from another build: a custom lock may have changed since";

/// The size of all shards together. They are all in memory at once.
const BYTES_MAX: u64 = 128 << 20;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// The --json files of all shards, in any order
    #[arg(required = true, value_name = "FILE.json")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    outputs: OutputArguments,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let (mut files, mut bytes_left) = (Vec::new(), BYTES_MAX);
    for path in &arguments.files {
        let (name, mut bytes) = (path.display().to_string(), Vec::new());
        File::open(path)
            .and_then(|file| file.take(bytes_left + 1).read_to_end(&mut bytes))
            .with_context(|| name.clone())?;
        bytes_left = bytes_left.checked_sub(bytes.len() as u64).with_context(|| {
            format!("{name}: the shards are limited to {} MiB in all\nname only the --json files of one hunt or suite", BYTES_MAX >> 20)
        })?;
        let text = String::from_utf8(bytes).with_context(|| name.clone())?;
        files.push((name, text));
    }
    let merge = if files.first().is_some_and(|(_, text)| is_suite(text)) { merge_suite } else { merge_hunt };
    Ok(merge(&files, arguments, screen)?.code())
}

fn is_suite(text: &str) -> bool {
    serde_json::from_str::<serde_json::Value>(text)
        .is_ok_and(|document| suite::SHARD_SCHEMAS.iter().any(|schema| document["schema"] == *schema))
}

fn merge_hunt(
    files: &[(String, String)],
    arguments: &Arguments,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let mut reports = Vec::new();
    for (name, text) in files {
        reports.push((name.clone(), Report::parse(text).with_context(|| name.clone())?));
    }
    let report = hunt::merge(reports)?;
    if report.is_from_other_build() {
        screen.note(OTHER_BUILD);
    }
    Ok(publish(&report, &arguments.outputs.open(&arguments.files)?, screen))
}

fn merge_suite(
    files: &[(String, String)],
    arguments: &Arguments,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let OutputArguments { json: _, save: None, junit: None, report: None } = arguments.outputs else {
        bail!(
            "the shards of a suite merge only to --json\nfor JUnit, pass --junit to each shard and upload all the files"
        );
    };
    let outputs = arguments.outputs.open(&arguments.files)?;
    let merged = suite::merge(files)?;
    if merged.is_from_other_build {
        screen.note(OTHER_BUILD);
    }
    outputs.write(Flag::Json, screen, || merged.json.clone());
    Ok(outputs.finish(merged.exit, screen, |_| report::merged(&merged)))
}
