//! Chooses the run whose story the default screen tells. A scenario's *focus* can name the count or the blamed party that
//! it must show.

use fencepost_checker::finding::FindingKind;

use super::{Shows, first_seed_with, most_telling};
use crate::definition::expectation::Count;
use crate::definition::focus::Focus;
use crate::execution::rerun::Rerun;
use crate::verdict::Case;
use crate::verdict::trial::Baseline;
use crate::{RowResult, Scenario};

/// The number of seeds among which the simplest story is sought.
pub(crate) const CANDIDATES: u64 = 10;
/// A run with more history entries than this takes too long to repeat with other seeds in search of a simpler story.
const COMPARED_MAX: usize = 5_000;

/// Returns the row and seed of the story. The focus comes first, and a rejected write ranks next to wrong data.
/// `before` is the result without `--set`.
pub(crate) fn run_for_story<'r>(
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
pub(crate) fn simplest(scenario: &Scenario, result: &RowResult, seed: u64, first_seed: u64) -> Option<Rerun> {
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

pub(crate) fn case<'a>(scenario: &'a Scenario, run: &'a Rerun) -> Case<'a> {
    Case::simulated(Baseline::new(scenario, &run.config, &run.result), &run.output)
}

/// Returns the number of the finding that the focus asks for: the first double holder, or the worst that blames its
/// party.
pub(crate) fn focused(run: &Rerun, focus: Focus) -> Option<usize> {
    let mut findings = (1..).zip(&run.result.analysis.findings);
    if focus.count == Some(Count::DoubleHolders) && focus.blame.is_none() {
        return findings.find(|(_, finding)| finding.kind == FindingKind::Overlap).map(|(number, _)| number);
    }
    let findings = findings.filter(|(_, finding)| focus.is_blamed_for(finding));
    findings.min_by_key(|(_, finding)| finding.debit.is_none()).map(|(number, _)| number)
}
