//! Builds the story of the default screen of `scenario`.
//!
//! A headline scenario tells one seed twice, without a fence and with one. Any other tells a single run.

use fencepost_checker::history::FenceMode;
use fencepost_models::workload::Harm;
use fencepost_reports::document::Block;

use super::lineup::Lineup;
use crate::definition::fence_names::fence_name;
use crate::definition::focus::Focus;
use crate::example::story::{CANDIDATES, case, focused, run_for_story, simplest};
use crate::execution::rerun::Rerun;
use crate::story::cluster;
use crate::story::outline::{Outline, outlines};
use crate::story::synopsis::Synopsis;
use crate::verdict::comparison::Line;
use crate::verdict::{Case, LockVerdict, sound_fences};
use crate::{Row, Scenario};

const FENCES_DEFINED: &str = "A fence is a check by which the storage rejects a stale write. It compares the data's \
    version, or a token: a number that the lock server raises for each holder.";

/// One run and its story.
#[derive(Debug)]
pub(super) struct Example {
    pub(super) row: Row,
    pub(super) seed: u64,
    /// The number of the finding that the story follows, unless that is the worst one.
    pub(super) finding: Option<usize>,
    pub(super) story: Vec<Block>,
    /// The version for a screen that has no room for the whole story.
    pub(super) short_story: Vec<Block>,
    /// Whether the whole story says what a token and a version check are.
    pub(super) defines_fences: bool,
}

impl Example {
    /// Tells what the scenario is about, or else its worst failure, or else how a lock met the fault. With `--set`, the
    /// story is a run of the `compared` line, and a seed that failed before then shows what has been prevented.
    pub(super) fn of(
        scenario: &Scenario,
        locks: &[LockVerdict<'_>],
        first_seed: u64,
        compared: Option<&Line>,
    ) -> Option<Example> {
        let before = compared.and_then(|line| line.before.as_ref());
        let fence = compared.and_then(|line| Some(line.after.as_ref()?.row.fence));
        let focus = Focus { fence: fence.or(scenario.focus().fence), ..scenario.focus() };
        let is_unfenced = fence.is_none_or(|fence| fence == FenceMode::Off);
        // `false` sorts first. In order of precedence: the lock of the focus, a real lock, wrong data, any failure.
        let lock = locks.iter().min_by_key(|verdict| {
            let is_other = focus.lock.map(|lock| scenario.placed(lock)) != Some(verdict.lock);
            (is_other, verdict.is_baseline(), !verdict.has_wrong_data(), !verdict.standing.is_failure())
        })?;
        if is_unfenced && let Some(example) = with_and_without_fence(scenario, lock, first_seed) {
            return Some(example);
        }
        let rows = match focus.fence.and_then(|fence| lock.row(fence)) {
            Some(row) => vec![row],
            None => lock.rows.clone(),
        };
        let (result, seed) = run_for_story(&rows, focus, before).unwrap_or((rows[0], first_seed));
        single(scenario, simplest(scenario, result, seed, first_seed)?)
    }
}

/// Says what the clients of a row do, ahead of the story.
fn introduction(Row { lock, fence, workload }: Row) -> Block {
    let job = match workload.anomaly {
        Harm::LostDebits => "read a ledger, and write it back with one more debit".to_owned(),
        Harm::DoubleDebits => format!("and must charge for each {} only once", workload.words.job),
    };
    let fence = match fence {
        FenceMode::Off => "no fence".to_owned(),
        _ => format!("the {} fence", fence_name(fence)),
    };
    Block::text(if lock.is_unlocked() {
        format!("Clients take no lock, {job}. This is one simulated run, with {fence}:")
    } else {
        format!(
            "Clients take a lock, {job}. This is one simulated run, with the {} lock and {fence}:",
            lock.name
        )
    })
}

/// Tells the story of one run, or returns `None` if nothing happened in it.
fn single(scenario: &Scenario, run: Rerun) -> Option<Example> {
    let (Rerun { config, output, .. }, focus) = (&run, scenario.focus());
    let row = Row { lock: config.lock, fence: config.fence, workload: config.workload };
    let servers =
        cluster::has_several_servers(&output.header).then(|| cluster::observe(config, output)).flatten();
    let finding = focused(&run, focus);
    let [whole, short] = outlines(case(scenario, &run), servers.as_ref(), finding, focus.count);
    let blocks = |Outline { steps, ending }| {
        let ending = Some(ending).filter(|text| !text.is_empty()).map(Block::text);
        [introduction(row), Block::Narrative(steps)].into_iter().chain(ending).collect()
    };
    (!whole.steps.is_empty()).then(|| Example {
        row,
        seed: config.seed,
        finding,
        story: blocks(whole),
        short_story: blocks(short),
        defines_fences: false,
    })
}

/// Tells how one seed loses a debit, and how a fence saves it. Its sentences assume a correct client and a headline
/// fault.
fn with_and_without_fence(scenario: &Scenario, lock: &LockVerdict<'_>, first_seed: u64) -> Option<Example> {
    Lineup::of(scenario)?;
    let row = Row { fence: FenceMode::Off, ..lock.rows[0].row };
    let config = scenario.run_config(row, first_seed);
    if config.misuse().is_some() || config.mistake().is_some() || row.workload.anomaly != Harm::LostDebits {
        return None;
    }
    let fence = sound_fences(row.workload).iter().copied().find(|fence| lock.supports(*fence))?;
    let seeds = first_seed..first_seed + lock.rows[0].seeds.min(CANDIDATES);
    let stories = seeds.filter_map(|seed| Some((seed, synopsis(scenario, row, fence, seed)?)));
    let (seed, story) = stories.min_by_key(|(_, story)| story.unfenced.len())?;
    let unfenced = vec![introduction(row), Block::Narrative(story.unfenced)];
    let fenced = [
        Block::Gap,
        Block::text(format!(
            "{FENCES_DEFINED} With a {} check, the same run ends like this:",
            fence_name(fence)
        )),
        Block::Narrative(story.fenced),
    ];
    Some(Example {
        row,
        seed,
        finding: None,
        story: [&unfenced[..], &fenced].concat(),
        short_story: unfenced,
        defines_fences: true,
    })
}

/// Runs a seed without a fence and with `fence`, and returns the story of both if they have one.
fn synopsis(scenario: &Scenario, row: Row, fence: FenceMode, seed: u64) -> Option<Synopsis> {
    let [first, second] = [row, Row { fence, ..row }].map(|row| Rerun::of(scenario.run_config(row, seed)));
    let runs = [first?, second?];
    let [unfenced, fenced] = runs.each_ref().map(|Rerun { output, result, .. }| {
        Case::recorded(row.workload, &output.header, &output.entries, &result.analysis)
    });
    Synopsis::of(unfenced, fenced)
}
