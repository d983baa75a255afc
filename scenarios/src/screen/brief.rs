//! The default output of `fencepost scenario`: one screen with the story of one run, a small table and the conclusion.
//!
//! `example` tells the story, and `advice` says what each failing lock needs. With
//! `--set`, the table of `comparison` shows what the settings changed instead. The four *headline* scenarios show only
//! the locks of their `lineup`. The full tables are in `screen::summary`.

mod advice;
mod comparison;
mod example;
mod lineup;

use fencepost_checker::history::FenceMode;
use fencepost_input::shell::Program;
use fencepost_models::catalogue;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::with_units;
use fencepost_reports::render::terminal::render;

use crate::definition::selection::{RowFilter, Selection};
use crate::output::command_line;
use crate::screen::conclusion::{CleanNote, clean_notes, warnings, workload_in_brief};
use crate::screen::grouping::workloads;
use crate::screen::injected::injected;
use crate::screen::summary::{self, Judgement, View};
use crate::screen::table;
use crate::screen::table::legend::define_fences;
use crate::verdict::comparison::Comparison;
use crate::verdict::{LockVerdict, Verdicts};
use crate::{Results, RowResult, Scenario};
use example::Example;
use lineup::Lineup;

/// The height of a screen.
const SCREEN_LINES: usize = 40;

/// One screen on the runs of a scenario.
#[derive(Debug)]
pub struct Brief<'a> {
    scenario: &'a Scenario,
    results: &'a Results,
    /// The comparison with the same runs without `--set`, or `None` if nothing was set.
    change: Option<&'a Comparison>,
    verdicts: Verdicts<'a>,
    /// The locks of the workload that has the table.
    locks: Vec<LockVerdict<'a>>,
    /// The fences that have a column.
    fences: Vec<FenceMode>,
    example: Option<Example>,
}

/// Returns the command that runs the rows and seeds of `results` again and writes an HTML report.
pub(crate) fn report_command(program: &Program, scenario: &Scenario, results: &Results) -> String {
    let shown = Brief::selection(scenario, &RowFilter::default(), &Selection::all(scenario));
    let is_shown = results.first_seed == 0
        && results.rows.iter().map(|result| (result.row, result.seeds)).eq(shown.rows);
    let flags = match Lineup::of(scenario) {
        Some(_) if is_shown => String::new(),
        // A headline scenario would otherwise run only the rows and seeds of its screen.
        Some(_) => command_line::selecting(scenario, results) + " --all",
        None => command_line::selecting(scenario, results),
    };
    command_line::report(program, scenario, &flags)
}

impl<'a> Brief<'a> {
    /// Returns the runs that the screen needs. A headline scenario has many more, which it shows only if they are
    /// named.
    pub fn selection(scenario: &Scenario, wanted: &RowFilter, all: &Selection) -> Selection {
        let Some(lineup) = Lineup::of(scenario) else { return all.clone() };
        let mut rows = all.rows.clone();
        if wanted.locks.is_empty() {
            let locks = lineup.locks.map(|name| catalogue::lock(name).map(|lock| scenario.placed(lock)));
            let position = |lock| locks.iter().position(|own| *own == Some(lock));
            rows.retain(|(row, _)| position(row.lock).is_some());
            rows.sort_by_key(|(row, _)| position(row.lock));
        }
        if wanted.fences.is_empty() {
            // The screen has a table for one workload, and no column for a token check on writes alone.
            let first_workload = rows.first().map(|(row, _)| row.workload);
            rows.retain(|(row, _)| {
                let is_workload_shown = !wanted.workloads.is_empty() || Some(row.workload) == first_workload;
                row.fence != FenceMode::Write && is_workload_shown
            });
        }
        // With the same number of seeds in each row, the table can show totals.
        match rows.iter().map(|(_, seeds)| *seeds).min() {
            Some(seeds) => Selection { rows, first_seed: all.first_seed }.at_most(seeds),
            None => all.clone(),
        }
    }

    /// Prepares the screen from the complete results of [`Brief::selection`].
    pub fn new(
        scenario: &'a Scenario,
        wanted: &RowFilter,
        results: &'a Results,
        change: Option<&'a Comparison>,
    ) -> Self {
        let verdicts = Verdicts::of(scenario, results);
        let locks = match change.map(comparison::own) {
            // With `--set`, the screen is about the one lock that was compared.
            Some(compared) => {
                let mut locks = verdicts.of_workload(compared.row.workload);
                locks.retain(|verdict| verdict.lock == compared.row.lock);
                locks
            }
            // Otherwise it is about the first workload with wrong data, or else the first.
            None => workloads(results)
                .into_iter()
                .map(|workload| verdicts.of_workload(workload))
                .min_by_key(|locks| !locks.iter().any(LockVerdict::has_wrong_data))
                .unwrap_or_default(),
        };
        // A token check on writes alone is never advised, so it needs a column only if it was asked for or fails alone.
        let shows_write = !wanted.fences.is_empty()
            || scenario.fences.is_some()
            || locks.iter().any(|lock| lock.failed_fences() == [FenceMode::Write]);
        let mut fences = table::fences_of(&locks);
        fences.retain(|fence| shows_write || *fence != FenceMode::Write);
        let example =
            Example::of(scenario, &locks, results.first_seed, change.map(|change| &change.lines[0]));
        Brief { scenario, results, change, verdicts, locks, fences, example }
    }

    /// Renders the screen. `all` holds every row that was run and judged.
    pub fn text(&self, all: &Results, judgement: Judgement<'_>, view: View<'_>) -> String {
        let Brief { scenario, results, .. } = *self;
        let lineup = self.unchanged_lineup();
        let title = self.change.map_or_else(|| scenario.title().to_string(), |change| change.title.clone());
        let mut head = vec![Block::Title(with_units(&format!("{}: {title}", scenario.name)))];
        // A lineup states its conditions under the table instead.
        if lineup.is_none() {
            head.extend(summary::lines(injected(scenario, results)));
        }
        let table = match self.change {
            Some(change) => comparison::blocks(scenario, change),
            None => self.table(lineup),
        };

        // A built-in scenario's expectations are not the user's concern, unless they fail.
        let is_quiet = Lineup::of(scenario).is_some() || scenario.is_builtin() && !judgement.judged;
        let outcome = if is_quiet { summary::alarms } else { summary::judged };
        let closing = outcome(scenario, all, judgement, view.program);
        let conclusion = self.conclusion(lineup, view.program);
        let screen = |story: Vec<Block>| {
            let next = self.next_step(view.program, !story.is_empty());
            let mut sections =
                vec![head.clone(), story, table.clone(), conclusion.clone(), [&closing[..], &next].concat()];
            sections.retain(|blocks| !blocks.is_empty());
            render(&sections.join(&Block::Gap), view.width, view.colour)
        };
        let whole = screen(self.story());
        // The answer to `--set` is its table, so there the story gives way: it is shortened, or else dropped.
        let fits = |text: &String| text.lines().count() <= SCREEN_LINES;
        if self.change.is_none() || fits(&whole) {
            return whole;
        }
        let shortened = self.example.as_ref().map(|example| screen(example.short_story.clone()));
        shortened.filter(fits).unwrap_or_else(|| screen(Vec::new()))
    }

    /// Returns the table of anomalies, with the lineup's conditions and the definitions of the fences beneath it.
    fn table(&self, lineup: Option<&Lineup>) -> Vec<Block> {
        let conditions = lineup.map(|lineup| format!("Every run has the fault. {}", lineup.conditions));
        let notes = conditions.into_iter().chain(self.definitions());
        [table::brief(&self.locks, &self.fences, self.scenario.focus())]
            .into_iter()
            .chain(notes.map(Block::Note))
            .collect()
    }

    /// Says what the fences of the table check, except those that the story has introduced.
    fn definitions(&self) -> Option<String> {
        let is_introduced = self.example.as_ref().is_some_and(|example| example.defines_fences);
        let mut fences = self.fences.clone();
        fences.retain(|fence| !is_introduced || ![FenceMode::Token, FenceMode::Version].contains(fence));
        let has_tokens = !is_introduced && fences.iter().any(|fence| fence.promise().has_bar());
        Some(
            define_fences(&fences)?
                + if has_tokens { " A token is a number that rises with each grant." } else { "" },
        )
    }

    /// Suggests the replay of the example run. `has_story` says whether the screen has room for its story.
    fn next_step(&self, program: &Program, has_story: bool) -> Vec<Block> {
        let Some(Example { row, seed, finding, .. }) = self.example else { return Vec::new() };
        let run = if has_story { "the run above" } else { "one run" };
        let finding = finding.map(|number| format!(" --finding {number}")).unwrap_or_default();
        vec![
            Block::text(format!(
                "--all shows the full table. Next, step through {run}{}:",
                summary::note(self.scenario)
            )),
            Block::Command(command_line::short_replay(program, self.scenario, row, seed) + &finding),
        ]
    }

    /// Renders the HTML report on `all` rows, which opens with the same story beside its timeline.
    pub fn page(&self, all: &Results, program: &Program) -> String {
        let timeline = self.example.as_ref().and_then(|example| {
            let run = crate::Example { seed: example.seed, finding: example.finding };
            crate::page::preview(self.scenario, example.row, run)
        });
        let story = [Block::section("", self.story())].into_iter().chain(timeline.map(Block::Figure));
        let change = self.change.map(|change| comparison::blocks(self.scenario, change));
        let opening = [Block::Columns(story.collect())].into_iter().chain(change.into_iter().flatten());
        crate::page::page_with(self.scenario, all, program, opening.collect())
    }

    fn story(&self) -> Vec<Block> {
        match &self.example {
            Some(example) => example.story.clone(),
            None => vec![Block::text(
                "There is no story, because no client obtained the lock and no fault fired.",
            )],
        }
    }

    /// Returns the lineup if its conditions describe these runs: the scenario and its locks are unchanged, and each
    /// fault fired in every run.
    fn unchanged_lineup(&self) -> Option<&'static Lineup> {
        let always_fired =
            |row: &RowResult| row.faults.iter().all(|fault| !fault.applies || fault.runs == row.seeds);
        let has_fired = self.results.rows.iter().all(always_fired);
        let names = || self.locks.iter().map(|verdict| verdict.lock.name);
        Lineup::of(self.scenario)
            .filter(|lineup| !self.scenario.is_modified() && has_fired && names().eq(lineup.locks))
    }

    /// Returns the text under the table: what the failing locks need, why the others are clean, and further facts.
    fn conclusion(&self, lineup: Option<&Lineup>, program: &Program) -> Vec<Block> {
        let Brief { scenario, results, ref verdicts, ref locks, .. } = *self;
        if self.change.is_some() {
            // The table of changes says all that is known of a lock that keeps its data.
            let failing = Vec::from_iter(locks.iter().filter(|lock| lock.has_wrong_data()).cloned());
            return [
                advice::on_failures(&failing, &self.fences, None),
                summary::lines(warnings(results, verdicts)),
            ]
            .concat();
        }
        let others = workloads(results)
            .into_iter()
            .filter(|workload| locks.iter().all(|lock| lock.rows[0].row.workload != *workload));
        let mut facts = Vec::from_iter(
            others.map(|workload| workload_in_brief(workload, &verdicts.of_workload(workload))),
        );
        match lineup.and_then(|_| advice::linearizability(locks)) {
            Some(sentences) if locks.iter().all(|lock| !lock.stalls) => facts.push(sentences),
            _ => {
                facts.extend(warnings(results, verdicts));
                // If the scenario names the count that it is about, the table has a column for that cost.
                if scenario.focus().count.is_none() {
                    facts.extend(summary::costs(scenario, results));
                }
            }
        }
        let clean = clean_notes(scenario, results, verdicts, program);
        [
            advice::on_failures(locks, &self.fences, lineup),
            clean.into_iter().flat_map(CleanNote::blocks).collect(),
            summary::lines(facts),
        ]
        .concat()
    }
}
