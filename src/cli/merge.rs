//! `fencepost merge`: joins the results of shards.

use std::fs;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use fencepost_scenarios::hunt::{self, Report};

use super::hunt::outputs::{OutputArguments, Outputs};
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
    let mut reports = Vec::new();
    for path in &arguments.files {
        let name = path.display().to_string();
        let text = fs::read_to_string(path).with_context(|| name.clone())?;
        let report = Report::parse(&text).with_context(|| name.clone())?;
        reports.push((name, report));
    }
    let report = hunt::merge(reports)?;
    Ok(Outputs::open(&arguments.outputs)?.write(&report, screen).code())
}
