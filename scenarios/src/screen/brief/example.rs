//! Chooses the run whose story the default screen of `scenario` tells, and builds that story.
//!
//! A headline scenario tells one seed twice, without a fence and with one. Any other tells a single run. A scenario's
//! *focus* can name the lock, fence, count or blamed party that the story must show.

use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::FenceMode;
use fencepost_models::workload::Harm;
use fencepost_reports::document::Block;

use super::lineup::Lineup;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::definition::focus::Focus;
use crate::example::{Shows, first_seed_with, most_telling};
use crate::execution::rerun::Rerun;
use crate::story::cluster;
use crate::story::outline::{Outline, outlines};
use crate::story::synopsis::Synopsis;
use crate::verdict::comparison::Line;
use crate::verdict::trial::Baseline;
use crate::verdict::{Case, LockVerdict, sound_fences};
use crate::{Row, RowResult, Scenario};

/// The number of seeds among which the simplest story is sought.
const CANDIDATES: u64 = 10;
/// A run with more history entries than this takes too long to repeat with other seeds in search of a simpler story.
const COMPARED_MAX: usize = 5_000;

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

/// Returns the row and seed of the story. The focus comes first, and a rejected write ranks next to wrong data.
/// `before` is the result without `--set`.
fn run_for_story<'r>(
    rows: &[&'r RowResult],
    focus: Focus,
    before: Option<&RowResult>,
) -> Option<(&'r RowResult, u64)> {
    let first_with = |count| rows.iter().find_map(|&result| Some((result, first_seed_with(count, result)?)));
    let telling = most_telling(rows);
    let showing = |least| telling.filter(|run| run.shows <= least).map(|run| (run.result, run.seed));
    (focus.count.and_then(first_with))
        .or_else(|| showing(Shows::WrongData))
        .or_else(|| first_with(Count::StaleRejected))
        .or_else(|| showing(Shows::Violation))
        .or_else(|| Some((*rows.first()?, before?.first_example_seed()?)))
        .or_else(|| telling.map(|run| (run.result, run.seed)))
}

/// Returns the first run with the fewest findings among those that show the scenario's focus and the failure of `seed`.
fn simplest(scenario: &Scenario, result: &RowResult, seed: u64, first_seed: u64) -> Option<Rerun> {
    let run = |seed| Rerun::of(scenario.run_config(result.row, seed));
    let (known, focus) = (run(seed)?, scenario.focus());
    let worst_kind = |run: &Rerun| case(scenario, run).finding(None).map(|(_, finding)| finding.kind);
    let kind = worst_kind(&known);
    if kind.is_none() || known.output.entries.len() > COMPARED_MAX {
        return Some(known);
    }
    let others = (seed + 1..first_seed + result.seeds).take(CANDIDATES as usize);
    let rank = |run: &Rerun| {
        let analysis = &run.result.analysis;
        let lacks_count = focus.count.is_some_and(|count| count.of(analysis) == 0);
        let lacks_blame = focus.blame.is_some() && focused(run, focus).is_none();
        (lacks_count, lacks_blame, worst_kind(run) != kind, analysis.findings_total)
    };
    [known].into_iter().chain(others.filter_map(run)).min_by_key(rank)
}

fn case<'a>(scenario: &'a Scenario, run: &'a Rerun) -> Case<'a> {
    Case::simulated(Baseline::new(scenario, &run.config, &run.result), &run.output)
}

/// Returns the number of the finding that the focus asks for: the first double holder, or the worst that blames its
/// party.
fn focused(run: &Rerun, focus: Focus) -> Option<usize> {
    let mut findings = (1..).zip(&run.result.analysis.findings);
    if focus.count == Some(Count::DoubleHolders) && focus.blame.is_none() {
        return findings.find(|(_, finding)| finding.kind == FindingKind::Overlap).map(|(number, _)| number);
    }
    let findings = findings.filter(|(_, finding)| focus.is_blamed_for(finding));
    findings.min_by_key(|(_, finding)| finding.debit.is_none()).map(|(number, _)| number)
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
