//! The evidence of a review: what broke a design, the changes that were tested, and the commands that reproduce both.

use fencepost_scenarios::Exit;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::fault::telling::in_full;
use fencepost_scenarios::hunt::{Finding, Nature};
use fencepost_scenarios::internal::labelled;
use fencepost_scenarios::internal::proof::Proof;
use fencepost_scenarios::review::{Assessment, Candidate, Defect, FaultTest, Outcome, Review};

use super::{answer, changes, listed, table};
use crate::document::Term;
use crate::grouping::group;
use crate::hunt::failure;
use crate::numbers::grouped;

/// The number of insufficient changes that a first screen names.
const INSUFFICIENT_MAX: usize = 3;

/// Returns the other approaches that passed.
pub(crate) fn alternatives(review: &Review) -> Term {
    let describe = |it: &Candidate| {
        let (design, fixed) = (&it.assessment.design, &review.best().design);
        if !design.has_lock() && design.row().fence == fixed.row().fence {
            "Keep the version check and remove the lock. That passed the tests without a lock server, but conflicts need a retry."
                .to_owned()
        } else {
            answer::change(review, it, false)
        }
    };
    ("Or instead", review.alternatives.iter().map(describe).collect())
}

/// Names the single changes that a team might expect to help, and with which the data is still corrupted.
pub(crate) fn insufficient(review: &Review) -> Term {
    let failing = review.rejected.iter().filter(|it| it.assessment.exit() == Exit::Safety);
    let single = failing.filter_map(|it| it.changes.first().filter(|_| it.changes.len() == 1));
    let is_part_of_fix = |change| review.fix.as_ref().is_some_and(|fix| fix.changes.contains(change));
    let actions = single.filter(|it| !is_part_of_fix(*it)).take(INSUFFICIENT_MAX);
    let actions = actions.map(|it| changes::action(review.original.design.row().lock, it));
    let actions = Vec::from_iter(actions).join(", or ");
    (
        "Not enough",
        Vec::from_iter((!actions.is_empty()).then(|| format!("It still fails if you only {actions}."))),
    )
}

/// Returns everything that was injected, found and tried.
pub(crate) fn evidence(review: &Review) -> Vec<Term> {
    let rejected = group(review.rejected.iter().map(|it| (shortfall(it), changes::flags(&it.changes))));
    let rejected =
        rejected.into_iter().map(|(why, changes)| format!("With {}, {why}.", changes.join(" or ")));
    let accepted = review.fix.iter().chain(&review.alternatives).map(|it| changes::flags(&it.changes));
    let excluded = review.best().hunt.iter().map(|it| it.settings.excluded.join("; ") + ".");
    vec![
        ("Injected", injected(&review.original)),
        ("Breaks", breaks(&review.original)),
        ("Accepted", accepted.collect()),
        ("Rejected", rejected.collect()),
        ("Tested", vec![extent(review)]),
        ("Left out", excluded.collect()),
    ]
}

/// Describes the faults as they were scaled to a design.
fn injected(assessment: &Assessment) -> Vec<String> {
    let line = |it: &FaultTest| {
        let lock = it.result.row.lock;
        // The scenario's own sentence may mention a lease, or a fault that never fired.
        let faults = it.scenario.faults_of(lock);
        let fired = faults.iter().zip(&it.result.faults).filter(|(_, strikes)| strikes.runs > 0);
        let fired = Vec::from_iter(fired.map(|(fault, _)| in_full(fault)));
        let text =
            it.scenario.injects(lock).filter(|_| assessment.lease_ns > 0 && fired.len() == faults.len());
        let text = text.unwrap_or_else(|| fired.join("; "));
        (!fired.is_empty()).then(|| format!("In {} ({}), {text}.", table::noun(it), it.scenario.name))
    };
    assessment.faults.iter().filter_map(line).collect()
}

fn breaks(assessment: &Assessment) -> Vec<String> {
    let scripted = [&assessment.baseline].into_iter().chain(&assessment.faults).filter_map(|test| {
        let (runs, cause) = (test.corrupted_runs(), test.cause.as_ref()?);
        let (noun, seeds) = (table::noun(test), test.result.seeds);
        (runs > 0).then(|| format!("In {noun}, {runs} of {seeds} runs corrupted the data ({cause})."))
    });
    let searched = assessment.witnesses.iter().map(|it| {
        let source =
            it.known_from.map(|name| format!(", adapted from the scenario {name},")).unwrap_or_default();
        let effect = if it.is_loss { "corrupted the data" } else { "broke the tokens" };
        format!("A search{source} {effect} ({}) with: {}.", it.cause, it.counterexample.faults.join("; "))
    });
    let hunted = assessment.hunt.iter().chain(&assessment.liveness_hunt).flat_map(|it| &it.findings);
    let (defects, others): (Vec<_>, Vec<_>) = hunted.partition(|it| it.nature == Some(Nature::Defect));
    let found = |it: &Finding| match it.nature {
        Some(Nature::Defect) => format!("The hunt found a defect: {}.", failure(it)),
        Some(Nature::Inherent) => format!("The hunt found a limit of any such lock: {}.", failure(it)),
        _ => format!("The hunt found: {}.", failure(it)),
    };
    defects
        .into_iter()
        .map(found)
        .chain(scripted)
        .chain(searched)
        .chain(others.into_iter().map(found))
        .collect()
}

fn shortfall(Candidate { assessment, .. }: &Candidate) -> String {
    let failed = assessment.faults_with(Outcome::Corrupted).map(table::noun);
    let searched = (assessment.other_faults() == Outcome::Corrupted).then_some("the search");
    match assessment.defects().first() {
        Some(Defect::FailsWithoutFault | Defect::StallsWithoutFault) => "it fails with no fault",
        Some(Defect::CorruptsData) => return format!("it fails {}", listed(failed.chain(searched))),
        Some(Defect::Stalls) => "the lock can stall",
        Some(Defect::LongOutage) => "an outage exceeds the limit",
        Some(Defect::MarginalOutage) => "an outage comes close to the limit",
        Some(Defect::LossyStorage) => "the servers that may hold the data can lose writes",
        Some(Defect::BadTokens) => "it relies on tokens that failed to increase",
        Some(Defect::BlindRetries) => "it repeats writes that may have been applied",
        Some(Defect::Unfenced) => "nothing rules out harm from two holders",
        Some(Defect::InternalError) => "the search hit an internal error",
        None if assessment.proof() == Proof::Possible => "the model still corrupts the data",
        _ => "it could not be fully tested",
    }
    .to_owned()
}

fn extent(review: &Review) -> String {
    let (best, subject) = (review.best(), if review.fix.is_some() { "The fix" } else { "The design" });
    // A failure at the end of a range replaces its test, and has fewer runs.
    let seeds = best.faults.iter().map(|it| it.result.seeds).fold(best.baseline.result.seeds, u64::max);
    let searched = grouped(best.searched_runs);
    let hunt = best.hunt.as_ref().map(|report| {
        let it = &report.coverage;
        let [runs, tried, all] = [it.runs, it.placements_tried, it.placements].map(grouped);
        format!(" A hunt added {runs} runs, which cover {tried} of the {all} planned ways to inject one or two faults.")
    });
    let stalls = best
        .liveness_hunt
        .as_ref()
        .map(|it| format!(" A search for stalls added {} runs.", grouped(it.coverage.runs)));
    format!(
        "{subject} faced {seeds} runs of each test, and {searched} runs with other forms of those faults or with \
         faults that are known to break this kind of lock.{}{}",
        hunt.unwrap_or_default(),
        stalls.unwrap_or_default()
    )
}

/// Returns the purpose and the text of a command that shows the first failure.
pub(crate) fn failure_command(review: &Review, program: &Program) -> Option<(&'static str, String)> {
    let it = &review.original;
    let outage = it.scripted_outage();
    let (has_outage, failure) = (outage.is_some(), it.failures().next().or(outage));
    Some(match failure {
        Some(it) if it.scenario.is_builtin() => (
            "Step through a failure",
            command_line::short_replay(program, &it.scenario, it.row, it.example.seed),
        ),
        _ if has_outage || it.counterexamples().next().is_some() => (
            "Save the failures as scenario files, which `replay` narrates",
            format!("{program} review {} --save failures", labelled(&it.design.flags())),
        ),
        _ if it.hunt_broke_tokens => (
            "Find the bad token again",
            format!(
                "{program} hunt {} --property contract --seeds {}",
                labelled(&it.design.hunt_flags()),
                it.trials
            ),
        ),
        _ => return None,
    })
}

/// Returns the command that runs the full hunt on a design that has no failure left.
pub(crate) fn hunt_command(review: &Review, program: &Program) -> Option<(&'static str, String)> {
    let command = format!("{program} hunt {}", labelled(&review.best().design.hunt_flags()));
    let purpose =
        if review.fix.is_some() { "Test the fix with a longer search" } else { "Search for longer" };
    (!review.best().needs_fix()).then_some((purpose, command))
}

pub(crate) fn commands(review: &Review, program: &Program) -> Vec<(&'static str, String)> {
    failure_command(review, program).into_iter().chain(hunt_command(review, program)).collect()
}
