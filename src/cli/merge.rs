//! `fencepost merge`: joins the results of shards.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use fencepost_reports::terminal;
use fencepost_scenarios::hunt::{self, Report};
use fencepost_scenarios::{Exit, suite};

use super::hunt::outputs::{OutputArguments, Outputs};
use super::output::{self, Output};
use super::screen::Screen;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// The --json files of all shards, in any order
    #[arg(required = true, value_name = "FILE.json")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    outputs: OutputArguments,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let mut files = Vec::new();
    for path in &arguments.files {
        let name = path.display().to_string();
        let text = fs::read_to_string(path).with_context(|| name.clone())?;
        files.push((name, text));
    }
    let merge = if files.first().is_some_and(|(_, text)| is_suite(text)) { merge_suite } else { merge_hunt };
    Ok(merge(&files, &arguments.outputs, screen)?.code())
}

fn is_suite(text: &str) -> bool {
    serde_json::from_str::<serde_json::Value>(text).is_ok_and(|document| document["schema"] == suite::SCHEMA)
}

fn merge_hunt(
    files: &[(String, String)],
    outputs: &OutputArguments,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let mut reports = Vec::new();
    for (name, text) in files {
        reports.push((name.clone(), Report::parse(text).with_context(|| name.clone())?));
    }
    let report = hunt::merge(reports)?;
    Ok(Outputs::open(outputs)?.write(&report, screen))
}

fn merge_suite(
    files: &[(String, String)],
    outputs: &OutputArguments,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let OutputArguments { json, save: None, junit: None, report: None } = outputs else {
        bail!(
            "the shards of a suite merge only to --json\nfor JUnit, pass --junit to each shard and upload all the files"
        );
    };
    let json = Output::optional("--json", json.as_deref())?;
    let merged = suite::merge(files)?;
    let mut written: Vec<_> = json.iter().map(|it| it.write(&merged.json, screen)).collect();
    if !json.is_some_and(|it| it.is_instead_of_text()) {
        written.push(screen.print(&terminal::suite::merged(&merged)));
    }
    Ok(merged.exit.and(output::reported(written, screen)))
}
