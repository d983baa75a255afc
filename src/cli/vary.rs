//! `fencepost scenario --vary`: runs a scenario once for each value of a parameter. With two parameters, it runs
//! each pair of values, which gives a phase diagram.

use anyhow::bail;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::grouped;
use fencepost_reports::pace::Work;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::experiment::undersized;
use fencepost_scenarios::screen::summary::View;
use fencepost_scenarios::sweep::page::page;
use fencepost_scenarios::sweep::{Sweep, text as report};
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Results, Row, Scenario};

use super::output::{Flag, Outputs};
use super::screen::Screen;
use super::{interrupt, program};

/// The default limit on the seeds of one cell of a phase diagram.
const CELL_SEEDS: u64 = 20;

/// The flags that control a sweep.
#[derive(Debug)]
pub(super) struct Request<'a> {
    pub(super) flags: &'a [String],
    pub(super) rows: RowFilter,
    pub(super) required: &'a [Requirement],
}

pub(super) fn run(
    scenario: &Scenario,
    request: &Request<'_>,
    outputs: &Outputs,
    threads: usize,
    screen: &mut Screen,
) -> anyhow::Result<u8> {
    let selection = Selection::of(scenario, &request.rows)?;
    let (sweep, selection) = match request.flags {
        [only] => (Sweep::parse(scenario, only, None)?, selection),
        [first, second] => (Sweep::parse(scenario, first, Some(second))?, narrowed(selection, request)),
        _ => bail!("--vary takes at most two parameters: give the others one value with --set"),
    };
    screen.notes(&client_notes(&sweep, &selection)?);

    let results = run_all(&sweep, &selection, request.required, threads, screen)?;
    let failures: Vec<_> = results.iter().map(|point| judge::requirements(request.required, point)).collect();
    let program = screen.program.clone();
    let view = View { width: screen.width, colour: screen.colour, took: None, program: &program };
    outputs.try_write(Flag::Csv, screen, || report::sweep_csv(&sweep, &results));
    outputs.write(Flag::Report, screen, || page(&sweep, &results, &program::shared()));
    let exits = results.iter().zip(&failures).map(|(results, failures)| judge::exit(results, failures));
    let exit = exits.fold(Exit::AsExpected, Exit::and);
    let mut exit =
        outputs.finish(exit, screen, |_| report::text(scenario, &sweep, &results, &failures, view));
    if results.len() < sweep.points.len() {
        let (done, all) = (grouped(results.len() as u64), grouped(sweep.points.len() as u64));
        screen.note(&format!("interrupted: showing {done} of {all} values"));
        exit = exit.and(Exit::Interrupted);
    }
    Ok(exit.code())
}

/// Keeps a phase diagram short: where no flag selects them, each lock gets its first fence and workload, and few seeds.
/// Requirements apply to all rows and seeds, as they do without a sweep.
fn narrowed(mut selection: Selection, request: &Request<'_>) -> Selection {
    if !request.required.is_empty() {
        return selection;
    }
    let RowFilter { fences, workloads, seeds, .. } = &request.rows;
    let is_like = |one: &Row, other: &Row| {
        one.lock == other.lock
            && (fences.is_empty() || one.fence == other.fence)
            && (workloads.is_empty() || one.workload == other.workload)
    };
    for (row, count) in std::mem::take(&mut selection.rows) {
        if !selection.rows.iter().any(|(kept, _)| is_like(kept, &row)) {
            selection.rows.push((row, count));
        }
    }
    selection.at_most(seeds.unwrap_or(CELL_SEEDS))
}

/// Describes how the clients behave. Fails unless the selected rows exist at every point.
fn client_notes(sweep: &Sweep, selection: &Selection) -> anyhow::Result<Vec<String>> {
    let locks: Vec<_> = selection.rows.iter().map(|(row, _)| row.lock).collect();
    let first = sweep.label(&sweep.points[0]);
    let libraries = sweep.points[0].scenario.library_notes(&locks);
    let mut notes: Vec<String> = libraries.iter().map(|note| format!("At {first}, {note}")).collect();
    for point in &sweep.points {
        if selection.rows.iter().any(|(row, _)| !point.scenario.supports(row.lock, row.fence)) {
            bail!(
                "--vary {}: some of the fences need tokens\nselect others, as with `--fence off --fence version`",
                sweep.label(point)
            );
        }
        if let Some(reason) = selection.rows.iter().find_map(|(row, _)| point.scenario.conflict(*row)) {
            bail!(
                "--vary {}: {reason}\nleave out that value, or select another lock or workload",
                sweep.label(point)
            );
        }
        point.scenario.check_client_settings(&locks).map_err(anyhow::Error::msg)?;
        for (row, _) in &selection.rows {
            Options::default().for_load(&point.scenario, *row)?;
        }
        let unused = point.scenario.unused_in(selection.rows.iter().map(|(row, _)| *row));
        for note in point.scenario.setting_notes(&locks).into_iter().chain(unused) {
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
    }
    Ok(notes)
}

/// Runs the scenario at each point in turn, until interrupted.
fn run_all(
    sweep: &Sweep,
    selection: &Selection,
    required: &[Requirement],
    threads: usize,
    screen: &Screen,
) -> anyhow::Result<Vec<Results>> {
    interrupt::listen()?;
    let name = sweep.points[0].scenario.name.clone();
    let runs = selection.runs() * sweep.points.len() as u64;
    let progress = screen.progress(Work { name, runs, smaller: Vec::new() });
    let options = interrupt::run_options(threads);
    let mut results = Vec::new();
    for point in &sweep.points {
        let mut found = run_scenario(&point.scenario, selection, &options, &|| progress.tick())?;
        if !required.is_empty() {
            judge::defer_to(required, &mut found);
            undersized::check_fault_sizes(&point.scenario, None, &mut found, &options)?;
        }
        // The rates of a partially run point are not comparable.
        if found.interrupted {
            break;
        }
        results.push(found);
    }
    Ok(results)
}
