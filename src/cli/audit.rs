//! `fencepost audit`: injects a fault at each request of a real lock library, and prints its report card.
//!
//! The same command audits a team's own job. `job` takes over if any of its flags is given.

mod job;
mod progress;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use clap::{Args, value_parser};
use fencepost_audit::library::report::{DesignFile, json, junit, markdown, page, text};
use fencepost_audit::library::result::Audit;
use fencepost_audit::{Auditor, Error};
use fencepost_input::nearest::did_you_mean;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::Check;

use super::interrupt::{self, INTERRUPTED};
use super::output::{Flag, NO_INPUTS, Outputs};
use super::screen::Screen;
use super::subject::SubjectArguments;
use super::values;
use job::JobArguments;
use progress::Progress;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    subject: SubjectArguments,
    /// The lease to request. A longer one tolerates a busier machine [default: 1s, or 2s on etcd and ZooKeeper]
    #[arg(long, value_name = "DURATION", value_parser = values::ttl)]
    lease: Option<i64>,
    /// Number of experiments at once [default: 2 to 6 per thread, on at most 4 threads; for a job, 2 to 4 in all]
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=64))]
    parallel: Option<u8>,
    /// Accept a failure of this check, so that it does not affect the exit code; repeatable or comma-separated
    #[arg(long, value_name = "CHECK", value_delimiter = ',')]
    allow: Vec<String>,
    /// Also print the requests without a fault, the evidence for cautions and every adapter error
    #[arg(long, short, conflicts_with = "quiet")]
    verbose: bool,
    /// Write the results as JSON; `-` writes them to stdout instead of the report card
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write JUnit XML, with one test case per check
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write the report card as Markdown; `-` writes it to stdout instead of the text
    #[arg(long, value_name = "FILE.md")]
    markdown: Option<PathBuf>,
    /// Write a self-contained HTML report
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Print the measured client as a design file for `fencepost review`, instead of the report card
    #[arg(long, conflicts_with = "verbose")]
    print_design: bool,
    #[command(flatten)]
    job: JobArguments,
}

impl Arguments {
    fn outputs(&self) -> [(Flag, &Option<PathBuf>); 4] {
        let Arguments { json, junit, markdown, report, .. } = self;
        [(Flag::Json, json), (Flag::Junit, junit), (Flag::Markdown, markdown), (Flag::Report, report)]
    }
}

/// Looks up a check that `--allow` names.
fn check_named(name: &str) -> anyhow::Result<Check> {
    Check::named(name.trim()).ok_or_else(|| {
        let names = Vec::from_iter(Check::ALL.iter().map(|check| check.name()));
        let nearest = did_you_mean(name, names.iter().copied()).map(|suggestion| format!(": {suggestion}"));
        anyhow!(
            "--allow {name}: there is no such check{}\navailable: {}",
            nearest.unwrap_or_default(),
            names.join(", ")
        )
    })
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    screen.redact_errors();
    if arguments.job.is_used() {
        return job::run(arguments, screen).map(Exit::code);
    }
    let allowed: Vec<_> = arguments.allow.iter().map(|name| check_named(name)).collect::<Result<_, _>>()?;
    let lease = arguments.lease.map(|ns| Duration::from_nanos(ns.unsigned_abs()));
    let auditor =
        Auditor::new(arguments.subject.subject()?, lease, arguments.parallel.map(usize::from), threads)?;
    let outputs = Outputs::open(&arguments.outputs(), NO_INPUTS)?;
    if arguments.print_design {
        ensure!(
            outputs.has_text(),
            "--print-design and another output both write to stdout\nname a file for the other"
        );
        if let Some(server) = &arguments.subject.server {
            DesignFile::check_server(server).map_err(|why| anyhow!(why))?;
        }
    }
    interrupt::listen()?;
    let exit = match measure(&auditor, &allowed, screen) {
        Ok(audit) => publish(&audit, &outputs, arguments, screen),
        Err(error) => {
            screen.error(&error.to_string());
            error.exit()
        }
    };
    Ok(exit.code())
}

fn measure(auditor: &Auditor, allowed: &[Check], screen: &Screen) -> Result<Audit, Error> {
    let progress = Progress::new(screen, "tracing the client without a fault");
    let mut audit = auditor.run(&INTERRUPTED, &|finished, planned| progress.show(finished, planned))?;
    audit.allow(allowed);
    Ok(audit)
}

/// Writes every output, even if another one fails.
fn publish(audit: &Audit, outputs: &Outputs, arguments: &Arguments, screen: &mut Screen) -> Exit {
    outputs.write(Flag::Json, screen, || json(audit));
    outputs.try_write(Flag::Junit, screen, || junit::junit(audit));
    outputs.write(Flag::Markdown, screen, || markdown(audit));
    outputs.write(Flag::Report, screen, || page::page(audit));
    // A stale allowance would hide the return of a defect.
    for result in audit.results.iter().filter(|result| result.is_allowed && !audit.interrupted) {
        let problem = match result.status {
            Status::Passed => "is not needed: that check passed",
            Status::NotTested => "is not needed: that check was not tested",
            Status::Inconclusive => "does not apply: that check is inconclusive",
            _ => continue,
        };
        outputs.note(format!("--allow {} {problem}", result.check.name()));
    }
    if arguments.print_design {
        return print_design(audit, outputs, screen);
    }
    let text = if arguments.verbose { text::verbose } else { text::text };
    outputs.finish(audit.exit(), screen, |screen| text(audit, screen.width, screen.colour))
}

/// Prints the design file of `--print-design`. The result is at best inconclusive if the audit cannot yield one.
fn print_design(audit: &Audit, outputs: &Outputs, screen: &mut Screen) -> Exit {
    match DesignFile::new(audit) {
        Ok(file) => {
            for warning in &file.warnings {
                outputs.note(wrapped(warning, screen.width, "", "  "));
            }
            outputs.finish(audit.exit(), screen, |_| file.text)
        }
        Err(error) => {
            screen.error(&error);
            outputs.report(audit.exit().and(Exit::Inconclusive), screen)
        }
    }
}
