//! `fencepost review`: tests one team's design, or several side by side.

mod pauses;

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use fencepost_reports::review::{Sizing, Summary, advice};
use fencepost_reports::{page, terminal};
use fencepost_scenarios::Exit;
use fencepost_scenarios::review::{self, Design, Review, ReviewError};
use fencepost_scenarios::runner::Options;
use fencepost_scenarios::selection::RowFilter;
use indicatif::{ProgressBar, ProgressFinish};

use super::output::{Flag, Outputs};
use super::screen::Screen;
use super::{interrupt, scenario};
use pauses::PauseArguments;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("subject").required(true).multiple(true)))]
pub(super) struct Arguments {
    /// The lock to review (see `fencepost list locks`); repeat it to compare several
    #[arg(long = "lock", value_name = "LOCK", group = "subject")]
    locks: Vec<String>,
    /// The library to review, with its own defaults (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", group = "subject", value_parser = scenario::library)]
    libraries: Vec<String>,
    /// The check that your storage makes (see `fencepost list fences`)
    #[arg(long, default_value = "off")]
    fence: String,
    /// The work done under the lock [default: ledger, or invoice with --fence idempotency]
    #[arg(long)]
    workload: Option<String>,
    /// A value of your design, such as lease=30s, work=1s..2s or redis_persistence=always; repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Write a self-contained HTML report, with a failing run above the same run with the fix
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Write a summary for a design document; `-` writes it to stdout instead of the text
    #[arg(long, value_name = "FILE.md")]
    markdown: Option<PathBuf>,
    /// Write the results as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    pauses: PauseArguments,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let designs = designs(arguments, screen)?;
    let observed = arguments.pauses.read(&designs, screen)?;
    let Arguments { report, markdown, json, pauses, .. } = arguments;
    let outputs = Outputs::open(
        &[(Flag::Report, report), (Flag::Markdown, markdown), (Flag::Json, json)],
        &pauses.pauses,
    )?;
    interrupt::listen()?;
    let options = Options { threads, stop: Some(&interrupt::INTERRUPTED), ..Options::default() };

    let spinner = if screen.is_quiet() { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
    let spinner = spinner.with_finish(ProgressFinish::AndClear);
    let (mut reviews, mut curves) = (Vec::new(), Vec::new());
    let ended = designs.iter().try_for_each(|design| {
        let progress = |it: &Design| spinner.set_message(format!("testing {}", it.flags()));
        reviews.push(Review::run(design, advice, &options, &progress)?);
        if let Some((pauses, _)) = &observed {
            spinner.set_message("replaying the pauses");
            let leases_ns = arguments.pauses.leases_ns(design, pauses);
            curves.push((design.clone(), design.size_lease(&leases_ns, &pauses.durations_ns, &options)?));
        }
        Ok(())
    });
    drop(spinner);
    let exit = match ended {
        Ok(()) => review::exit(&reviews),
        Err(ReviewError::Interrupted) => {
            screen.note(&format!("interrupted: showing {} of {} reviews", reviews.len(), designs.len()));
            Exit::Interrupted
        }
        // This error determines its own exit status.
        Err(ReviewError::Run(error)) => return Err(error.into()),
        Err(error) => return Err(error.into()),
    };

    let sizing = observed.and_then(|(pauses, usage)| Sizing::new(pauses, usage, curves));
    let program = screen.program.clone();
    let summary = Summary::new(&reviews, sizing.as_ref(), &program);
    let exit = summary.map_or(exit, |it| publish(&it, exit, &outputs, screen));
    if outputs.is_empty() && (reviews.len() > 1 || sizing.is_some()) {
        screen.note("Add --report FILE or --markdown FILE for causes, coverage and commands.");
    }
    Ok(exit.code())
}

fn designs(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Vec<Design>> {
    let filter = RowFilter {
        locks: [&arguments.locks[..], &arguments.libraries].concat(),
        fences: vec![arguments.fence.clone()],
        workloads: Vec::from_iter(arguments.workload.clone()),
        ..RowFilter::default()
    };
    let settings = scenario::with_overrides(Design::defaults(), &arguments.set)?;
    let designs = Design::select(&settings, &filter)?;
    let locks = Vec::from_iter(designs.iter().map(|it| it.row().lock));
    scenario::print_notes(&settings.setting_notes(&locks), screen);
    Ok(designs)
}

/// Writes every output and returns the exit status.
fn publish(summary: &Summary<'_>, exit: Exit, outputs: &Outputs, screen: &mut Screen) -> Exit {
    outputs.write(Flag::Markdown, screen, || summary.markdown());
    outputs.write(Flag::Json, screen, || summary.json(exit));
    outputs.write(Flag::Report, screen, || page::review::page(summary));
    outputs.finish(exit, screen, |it| terminal::review::text(summary, it.width, it.colour))
}
