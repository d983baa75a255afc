//! The default output of `scenario`: the story of one run, a small table and the conclusion.

mod advice;
mod example;
mod lineup;
mod table;

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::internal::BeforeAfter;
use fencepost_scenarios::selection::{RowFilter, Selection};
use fencepost_scenarios::verdict::{LockVerdict, Verdicts};
use fencepost_scenarios::{Results, Scenario, Verdict};

use crate::conclusion::{CleanNote, clean_notes, warnings, workload_in_brief};
use crate::document::Block;
use crate::grouping::workloads;
use crate::injected::injected;
use crate::numbers::with_units;
use crate::render::terminal::render;
use crate::terminal::summary::{self, Judgement, View};
use example::Example;
use lineup::Lineup;

/// One screen on the runs of a scenario.
#[derive(Debug)]
pub struct Brief<'a> {
    scenario: &'a Scenario,
    results: &'a Results,
    change: &'a BeforeAfter,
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
        change: &'a BeforeAfter,
    ) -> Self {
        let verdicts = Verdicts::of(scenario, results);
        let has_or_had_wrong_data = |lock: &LockVerdict<'_>| {
            let mut before = lock.rows.iter().filter_map(|result| change.before(result.row));
            lock.has_wrong_data() || before.any(|row| row.data() == Verdict::Fail)
        };
        let by_workload = workloads(results).into_iter().map(|workload| verdicts.of_workload(workload));
        let locks =
            by_workload.min_by_key(|locks| !locks.iter().any(has_or_had_wrong_data)).unwrap_or_default();
        // A token check on writes alone is never advised, so it needs a column only if it was asked for or fails alone.
        let shows_write = !wanted.fences.is_empty()
            || scenario.fences.is_some()
            || locks.iter().any(|lock| lock.failed_fences() == [FenceMode::Write]);
        let is_shown = |fence: &FenceMode| {
            locks.iter().any(|lock| lock.row(*fence).is_some()) && (shows_write || *fence != FenceMode::Write)
        };
        let fences = FenceMode::ALL.into_iter().filter(is_shown).collect();
        let example = Example::of(scenario, &locks, results.first_seed, change);
        Brief { scenario, results, change, verdicts, locks, fences, example }
    }

    /// Renders the screen. `all` holds every row that was run and judged.
    pub fn text(&self, all: &Results, judgement: Judgement<'_>, view: View<'_>) -> String {
        let Brief { scenario, results, .. } = *self;
        let lineup = self.unchanged_lineup();
        let mut head = vec![Block::Title(with_units(&format!("{}: {}", scenario.name, scenario.title())))];
        let mut table = vec![table::grid(&self.locks, &self.fences, self.change)];
        match lineup {
            Some(lineup) => {
                table.push(Block::Note(format!("Every run has the fault. {}", lineup.conditions)))
            }
            None => head.extend(summary::lines(injected(scenario, results))),
        }
        let defines_fences = self.example.as_ref().is_some_and(|example| example.defines_fences);
        table.extend(table::definitions(&self.fences, defines_fences).map(Block::Note));

        // A built-in scenario's expectations are not the user's concern, unless they fail.
        let is_quiet = Lineup::of(scenario).is_some() || scenario.is_builtin() && !judgement.judged;
        let outcome = if is_quiet { summary::alarms } else { summary::judged };
        let mut closing = outcome(scenario, all, judgement, view.program);
        if let Some(example) = &self.example {
            closing.extend([
                Block::text(format!(
                    "--all shows the full table. Next, step through the run above{}:",
                    summary::note(scenario)
                )),
                Block::Command(command_line::short_replay(view.program, scenario, example.row, example.seed)),
            ]);
        }
        let mut sections = vec![head, self.story(), table, self.conclusion(lineup, view.program), closing];
        sections.retain(|blocks| !blocks.is_empty());
        render(&sections.join(&Block::Gap), view.width, view.colour)
    }

    /// Renders the HTML report on `all` rows, which opens with the same story.
    pub fn page(&self, all: &Results, program: &Program) -> String {
        let opening = [
            self.story(),
            advice::effects(&self.change.confirmed_by(all)).into_iter().map(Block::text).collect(),
        ]
        .concat();
        crate::page::page_with(self.scenario, all, program, opening, &self.explained())
    }

    fn story(&self) -> Vec<Block> {
        match &self.example {
            Some(example) => example.blocks.clone(),
            None => vec![Block::text(
                "There is no story, because no client obtained the lock and no fault fired.",
            )],
        }
    }

    /// Returns the locks whose clean result the comparison with their earlier one explains.
    fn explained(&self) -> Vec<&'static str> {
        self.change.effects.iter().map(|effect| effect.lock.name).collect()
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
        let others = workloads(results)
            .into_iter()
            .filter(|workload| locks.iter().all(|lock| lock.rows[0].row.workload != *workload));
        let mut facts = Vec::from_iter(
            others.map(|workload| workload_in_brief(workload, &verdicts.of_workload(workload))),
        );
        match lineup.and_then(|_| advice::linearizability(locks)) {
            Some(sentences) if locks.iter().all(|lock| !lock.stalls) => facts.push(sentences),
            _ => {
                facts.extend(warnings(results, verdicts).into_iter().chain(summary::costs(scenario, results)))
            }
        }
        let clean = clean_notes(scenario, results, verdicts, program, &self.explained());
        [
            advice::effects(self.change).into_iter().map(Block::Title).collect(),
            advice::on_failures(locks, &self.fences, lineup),
            clean.into_iter().flat_map(CleanNote::blocks).collect(),
            summary::lines(facts),
        ]
        .concat()
    }
}
