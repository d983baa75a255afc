//! `fencepost scenario --vary`: sweeps one parameter.

use std::path::Path;

use anyhow::{Context, bail};
use fencepost_reports::numbers::grouped;
use fencepost_reports::terminal::pace::Work;
use fencepost_reports::terminal::summary::View;
use fencepost_reports::terminal::vary::{self as report, Point};
use fencepost_scenarios::judge::{self, Requirement};
use fencepost_scenarios::runner::{Options, run_scenario};
use fencepost_scenarios::selection::Selection;
use fencepost_scenarios::vary::Vary;
use fencepost_scenarios::{Exit, Results, Scenario, parameters};

use super::interrupt;
use super::output::{self, Output};
use super::screen::Screen;

/// The flags that control a sweep.
#[derive(Debug)]
pub(super) struct Request<'a> {
    pub(super) flag: &'a str,
    pub(super) required: &'a [Requirement],
    pub(super) csv: Option<&'a Path>,
}

pub(super) fn run(
    scenario: &Scenario,
    selection: &Selection,
    request: &Request<'_>,
    threads: usize,
    screen: &mut Screen,
) -> anyhow::Result<u8> {
    let vary = Vary::parse(scenario, request.flag)?;
    let is_set = |it: &parameters::Parameter| it.origin == parameters::Origin::Override;
    if scenario.parameters.get(&vary.key).is_some_and(is_set) {
        bail!("--vary {} and --set both give `{}` a value: leave one of them out", request.flag, vary.key);
    }
    let scenarios = vary.scenarios(scenario)?;
    let to_csv = request.csv.map(|path| Output::of("--csv", path)).transpose()?;

    let results = run_all(&scenarios, selection, threads, screen)?;
    let points: Vec<Point<'_>> =
        vary.values.iter().zip(&results).map(|(value, results)| Point { value, results }).collect();
    let program = screen.program.clone();
    let view = View { width: screen.width, colour: screen.colour, took: None, program: &program };
    let mut exit = Exit::AsExpected;
    let mut text = report::table(scenario, &vary, &points, view);
    for (point, one) in points.iter().zip(&scenarios) {
        let failures = judge::requirements(request.required, point.results);
        exit = exit.and(judge::exit(point.results, &failures));
        text += &report::alarms(one, &vary, point, &failures, view);
    }
    let is_text = !to_csv.as_ref().is_some_and(Output::is_instead_of_text);
    let printed = if is_text { screen.print(&text) } else { Ok(()) };
    let csv_written = match &to_csv {
        Some(output) => {
            let csv = report::csv(&vary, &points).context("--csv")?;
            output.write(&csv, screen)
        }
        None => Ok(()),
    };
    exit = exit.and(output::reported([printed, csv_written], screen));
    if results.len() < scenarios.len() {
        let (done, all) = (grouped(results.len() as u64), grouped(scenarios.len() as u64));
        screen.note(&format!("interrupted: showing {done} of {all} values"));
        exit = exit.and(Exit::Interrupted);
    }
    Ok(exit.code())
}

/// Runs the scenario for each value in turn, until interrupted.
fn run_all(
    scenarios: &[Scenario],
    selection: &Selection,
    threads: usize,
    screen: &Screen,
) -> anyhow::Result<Vec<Results>> {
    interrupt::listen()?;
    let name = scenarios.first().map(|scenario| scenario.name.clone()).unwrap_or_default();
    let runs = selection.runs() * scenarios.len() as u64;
    let progress = screen.progress(Work { name, runs, smaller: Vec::new() });
    let options = Options { threads, stop: Some(&interrupt::INTERRUPTED), ..Options::default() };
    let mut results = Vec::new();
    for scenario in scenarios {
        let found = run_scenario(scenario, selection, &options, &|| progress.tick())?;
        // The rates of a partially run value are not comparable.
        if found.interrupted {
            break;
        }
        results.push(found);
    }
    Ok(results)
}
