//! Chooses the run whose story the screen tells.

use fencepost_checker::analyse;
use fencepost_checker::history::FenceMode;
use fencepost_models::harness::run::run_compact;
use fencepost_models::workload::Harm;
use fencepost_scenarios::expectation::{Count, Measure};
use fencepost_scenarios::internal::{BeforeAfter, fence_label};
use fencepost_scenarios::runner::judge;
use fencepost_scenarios::trial::Baseline;
use fencepost_scenarios::verdict::{Case, LockVerdict, sound_fences};
use fencepost_scenarios::{Row, RowResult, Scenario};

use super::lineup::Lineup;
use crate::cluster;
use crate::document::Block;
use crate::story::outline::outline;
use crate::story::synopsis::Synopsis;

/// The number of seeds among which the shortest story is sought.
const CANDIDATES: u64 = 10;

const FENCES_DEFINED: &str = "A fence is a check by which the storage rejects a stale write. It compares the data's \
    version, or a token: a number that the lock server raises for each holder.";

/// One run and its story.
#[derive(Debug)]
pub(super) struct Example {
    pub(super) row: Row,
    pub(super) seed: u64,
    pub(super) blocks: Vec<Block>,
    /// Whether the story says what a token and a version check are.
    pub(super) defines_fences: bool,
}

impl Example {
    /// Tells what `--set` has prevented, or else the worst failure, or else how a lock met the fault.
    pub(super) fn of(
        scenario: &Scenario,
        locks: &[LockVerdict<'_>],
        first_seed: u64,
        change: &BeforeAfter,
    ) -> Option<Example> {
        let lock = locks.iter().min_by_key(|verdict| {
            let is_changed = change.effects.iter().any(|effect| effect.lock == verdict.lock);
            (!is_changed, verdict.is_baseline(), !verdict.has_wrong_data(), !verdict.standing.is_failure())
        })?;
        with_and_without_fence(scenario, lock, first_seed).or_else(|| {
            let first = |seed: &dyn Fn(&RowResult) -> Option<u64>| {
                lock.rows.iter().find_map(|result| Some((result.row, seed(result)?)))
            };
            let (row, seed) = first(&RowResult::first_harmed_seed)
                .or_else(|| first(&|result| Some(result.tally(Count::StaleRejected).first?.seed)))
                .or_else(|| first(&RowResult::first_example_seed))
                .or_else(|| first(&|result| change.before(result.row)?.first_example_seed()))
                .or_else(|| first(&|result| Some(result.measure(Measure::OutageMaxMs)?.example?.seed)))
                .unwrap_or((lock.rows[0].row, first_seed));
            single(scenario, row, seed)
        })
    }
}

fn introduction(Row { lock, fence, workload }: Row) -> Block {
    let job = match workload.harm {
        Harm::LostDebits => "read a ledger, and write it back with one more debit".to_owned(),
        Harm::DoubleDebits => format!("and must charge for each {} only once", workload.words.job),
    };
    let fence = match fence {
        FenceMode::Off => "no fence".to_owned(),
        _ => format!("the {} fence", fence_label(fence)),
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

fn single(scenario: &Scenario, row: Row, seed: u64) -> Option<Example> {
    let config = scenario.run_config(row, seed);
    let output = run_compact(&config);
    let result = judge(&config, &output).ok()?;
    let servers =
        cluster::has_several_servers(&output.header).then(|| cluster::observe(&config, &output)).flatten();
    let (steps, ending) =
        outline(Case::simulated(Baseline::new(scenario, &config, &result), &output), servers.as_ref());
    (!steps.is_empty()).then(|| {
        let blocks =
            [introduction(row), Block::Narrative(steps)].into_iter().chain(ending.map(Block::text)).collect();
        Example { row, seed, blocks, defines_fences: false }
    })
}

/// Tells how one seed loses a debit, and how a fence saves it. Its sentences assume a correct client and a headline fault.
fn with_and_without_fence(scenario: &Scenario, lock: &LockVerdict<'_>, first_seed: u64) -> Option<Example> {
    Lineup::of(scenario)?;
    let row = Row { fence: FenceMode::Off, ..lock.rows[0].row };
    let config = scenario.run_config(row, first_seed);
    let is_plain =
        config.misuse().is_none() && config.mistake().is_none() && row.workload.harm == Harm::LostDebits;
    let fence = sound_fences(row.workload).iter().copied().find(|fence| is_plain && lock.supports(*fence))?;
    let seeds = first_seed..first_seed + lock.rows[0].seeds.min(CANDIDATES);
    let stories = seeds.filter_map(|seed| Some((seed, synopsis(scenario, row, fence, seed)?)));
    let (seed, story) = stories.min_by_key(|(_, story)| story.unfenced.len())?;
    let blocks = vec![
        introduction(row),
        Block::Narrative(story.unfenced),
        Block::Gap,
        Block::text(format!(
            "{FENCES_DEFINED} With a {} check, the same run ends like this:",
            fence_label(fence)
        )),
        Block::Narrative(story.fenced),
    ];
    Some(Example { row, seed, blocks, defines_fences: true })
}

fn synopsis(scenario: &Scenario, row: Row, fence: FenceMode, seed: u64) -> Option<Synopsis> {
    let [first, second] = [row, Row { fence, ..row }].map(|row| {
        let output = run_compact(&scenario.run_config(row, seed));
        Some((analyse(&output.header, &output.entries).ok()?, output))
    });
    let runs = [first?, second?];
    let [unfenced, fenced] = runs
        .each_ref()
        .map(|(analysis, output)| Case::recorded(row.workload, &output.header, &output.entries, analysis));
    Synopsis::of(unfenced, fenced)
}
