//! The default output of `scenario`: the story of one run, a small table and the conclusion.

mod advice;
mod comparison;
mod example;
mod lineup;
mod table;

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::internal::comparison::Comparison;
use fencepost_scenarios::selection::{RowFilter, Selection};
use fencepost_scenarios::verdict::{LockVerdict, Verdicts};
use fencepost_scenarios::{Results, Scenario};

use crate::conclusion::{CleanNote, clean_notes, warnings, workload_in_brief};
use crate::document::Block;
use crate::grouping::workloads;
use crate::injected::injected;
use crate::numbers::with_units;
use crate::render::terminal::render;
use crate::terminal::summary::{self, Judgement, View};
use example::Example;
use lineup::Lineup;

/// The height of a screen.
const SCREEN_LINES: usize = 40;

/// One screen on the runs of a scenario.
#[derive(Debug)]
pub struct Brief<'a> {
    scenario: &'a Scenario,
    results: &'a Results,
    /// The same runs without `--set`, if there is one.
    change: Option<&'a Comparison>,
    verdicts: Verdicts<'a>,
    /// The locks of the workload that has the table.
    locks: Vec<LockVerdict<'a>>,
    /// The fences that have a column.
    fences: Vec<FenceMode>,
    example: Option<Example>,
}

impl<'a> Brief<'a> {
    /// Returns the runs that the screen needs. A headline scenario has many more, which it shows only if they are named.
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
            let first = rows.first().map(|(row, _)| row.workload);
            rows.retain(|(row, _)| {
                row.fence != FenceMode::Write && (!wanted.workloads.is_empty() || Some(row.workload) == first)
            });
        }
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
        let own = change.map(comparison::own);
        let by_workload = workloads(results).into_iter().map(|workload| verdicts.of_workload(workload));
        let mut locks = match own {
            Some(own) => verdicts.of_workload(own.row.workload),
            None => by_workload
                .min_by_key(|locks| !locks.iter().any(LockVerdict::has_wrong_data))
                .unwrap_or_default(),
        };
        locks.retain(|lock| own.is_none_or(|own| own.row.lock == lock.lock));
        // A token check on writes alone is never advised, so it needs a column only if it was asked for or fails alone.
        let shows_write = !wanted.fences.is_empty()
            || scenario.fences.is_some()
            || locks.iter().any(|lock| lock.failed_fences() == [FenceMode::Write]);
        let is_shown = |fence: &FenceMode| {
            locks.iter().any(|lock| lock.row(*fence).is_some()) && (shows_write || *fence != FenceMode::Write)
        };
        let fences = FenceMode::ALL.into_iter().filter(is_shown).collect();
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
        head.extend(summary::lines(injected(scenario, results)).into_iter().filter(|_| lineup.is_none()));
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
        // The answer to `--set` is its table, so the story gives way.
        let shorter = self.example.iter().map(|example| example.versions[1].clone()).chain([Vec::new()]);
        let mut screens = [self.story()].into_iter().chain(shorter).map(screen);
        let fitting = screens.find(|text| self.change.is_none() || text.lines().count() <= SCREEN_LINES);
        fitting.unwrap_or_else(|| screen(Vec::new()))
    }

    fn table(&self, lineup: Option<&Lineup>) -> Vec<Block> {
        let conditions = lineup.map(|lineup| format!("Every run has the fault. {}", lineup.conditions));
        let defines_fences = self.example.as_ref().is_some_and(|example| example.defines_fences);
        let notes = conditions.into_iter().chain(table::definitions(&self.fences, defines_fences));
        [table::grid(&self.locks, &self.fences, self.scenario.focus())]
            .into_iter()
            .chain(notes.map(Block::Note))
            .collect()
    }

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
            let run = fencepost_scenarios::Example { seed: example.seed, finding: example.finding };
            crate::page::preview(self.scenario, example.row, run)
        });
        let story = [Block::section("", self.story())].into_iter().chain(timeline.map(Block::Figure));
        let change = self.change.map(|change| comparison::blocks(self.scenario, change));
        let opening = [Block::Columns(story.collect())].into_iter().chain(change.into_iter().flatten());
        crate::page::page_with(self.scenario, all, program, opening.collect())
    }

    fn story(&self) -> Vec<Block> {
        match &self.example {
            Some(example) => example.versions[0].clone(),
            None => vec![Block::text(
                "There is no story, because no client obtained the lock and no fault fired.",
            )],
        }
    }

    /// Returns the lineup if its conditions describe these runs.
    fn unchanged_lineup(&self) -> Option<&'static Lineup> {
        let has_fired = self
            .results
            .rows
            .iter()
            .all(|row| row.faults.iter().all(|fault| !fault.applies || fault.runs == row.seeds));
        let names = || self.locks.iter().map(|verdict| verdict.lock.name);
        Lineup::of(self.scenario)
            .filter(|lineup| !self.scenario.is_modified() && has_fired && names().eq(lineup.locks))
    }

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
                // The table has a column for the cost that the scenario is about.
                let costs = summary::costs(scenario, results)
                    .into_iter()
                    .filter(|_| scenario.focus().count.is_none());
                facts.extend(warnings(results, verdicts).into_iter().chain(costs))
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
