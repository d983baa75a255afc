//! What breaks a design, the changes that were tested, and the commands that reproduce both.

use fencepost_checker::history::FenceMode;
use fencepost_models::resources::fence;
use fencepost_scenarios::Exit;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::fault::telling::in_full;
use fencepost_scenarios::review::{Assessment, Candidate, FaultTest, Outcome, Review};
use fencepost_scenarios::trial::Change;

use super::{Paragraph, Summary, flags, listed, table};
use crate::grouping::group;
use crate::hunt::heading;
use crate::numbers::{counted, grouped};

impl Summary<'_> {
    /// Returns the fix of each lock, without the evidence.
    pub(crate) fn fixes(&self) -> Paragraph {
        ("Fix", self.per_lock(fix))
    }

    /// Returns the size of the tests of all locks, in one sentence.
    pub(crate) fn extent(&self) -> Paragraph {
        let trials =
            listed(self.reviews.iter().flat_map(|it| &it.best().hunt).map(|it| grouped(it.coverage.trials)));
        let runs = self.reviews[0].original.faults[0].result.seeds;
        ("Tested", vec![format!("{runs} runs per fault; {trials} hunt trials, not the full hunt.")])
    }
}

/// Returns the fix of a design and the evidence for it.
pub(crate) fn details(review: &Review) -> Vec<Paragraph> {
    let rejected = group(review.rejected.iter().map(|it| (shortfall(it), flags(&it.changes))));
    let rejected =
        rejected.into_iter().map(|(shortfall, changes)| format!("{} {shortfall}.", changes.join(", or ")));
    let mut all = vec![
        ("Fix", Vec::from_iter(fix(review))),
        ("Not enough", rejected.collect()),
        ("Tested", vec![extent(review)]),
    ];
    all.retain(|(_, sentences)| !sentences.is_empty());
    all
}

/// Describes the faults as they were scaled to a design.
pub(crate) fn injected(assessment: &Assessment) -> Paragraph {
    let line = |it: &FaultTest| {
        let lock = it.result.row.lock;
        // The scenario's own sentence may mention a lease.
        let text = it.scenario.injects(lock).filter(|_| assessment.lease_ns > 0);
        let text = text
            .unwrap_or_else(|| Vec::from_iter(it.scenario.faults_of(lock).iter().map(in_full)).join("; "));
        (!it.result.lacks_fault()).then(|| format!("{}: {text}.", it.scenario.name))
    };
    ("Injected", assessment.faults.iter().filter_map(line).collect())
}

/// Lists what the hunt leaves out. The flags are those of `hunt`.
pub(crate) fn excluded(review: &Review) -> Paragraph {
    ("Hunt excludes", review.best().hunt.iter().map(|it| it.settings.excluded.join("; ") + ".").collect())
}

pub(crate) fn breaks(assessment: &Assessment) -> Paragraph {
    let scripted = assessment.faults_with(Outcome::Corrupted).map(|test| {
        let ((anomaly, runs), result) = (table::anomaly(test), &test.result);
        let form = if test.lacks_replica() { " (a restart)" } else { "" };
        let cause = test.cause.as_ref().map(|it| format!("; {it}")).unwrap_or_default();
        format!("{}{form}: {anomaly} in {runs} of {} runs{cause}.", test.scenario.name, result.seeds)
    });
    let found = assessment.hunt.iter().filter_map(|report| {
        let is_known = |cause| assessment.faults.iter().any(|it| it.cause.as_ref() == Some(cause));
        let example = report
            .findings
            .iter()
            .min_by_key(|it| (it.counterexample.error.is_none(), is_known(&it.cause)))?;
        let count = match report.findings.len() {
            1 => String::new(),
            many => format!("{many} findings, such as "),
        };
        Some(format!("hunt: {count}{}.", heading(example)))
    });
    ("Breaks", scripted.chain(found).collect())
}

pub(crate) fn fix(review: &Review) -> Option<String> {
    let Some(Candidate { changes, .. }) = &review.fix else {
        return review.original.needs_fix().then(|| no_fix(review));
    };
    let meaning = changes.iter().find_map(|change| match change {
        Change::Fence(mode) => Some(format!(", so that the storage {}", fence::info(*mode).summary)),
        _ => None,
    });
    let old =
        Some(review.original.design.row().fence).filter(|it| *it != FenceMode::Off && meaning.is_some());
    let old = old.map(|it| format!(" (tested in place of {})", fence::info(it).name));
    Some(format!("{}{}{}.", flags(changes), old.unwrap_or_default(), meaning.unwrap_or_default()))
}

fn no_fix(review: &Review) -> String {
    let failures = |it: &&Candidate| it.assessment.faults_with(Outcome::Corrupted).count();
    let closest = review.rejected.iter().filter(|it| it.assessment.needs_fix()).min_by_key(failures);
    let closest = closest.map(|it| format!(" The closest, {}, {}.", flags(&it.changes), shortfall(it)));
    format!(
        "None found in {}.{}",
        counted(review.rejected.len() as u64, "tested change"),
        closest.unwrap_or_default()
    )
}

fn shortfall(candidate: &Candidate) -> String {
    match candidate.assessment.exit() {
        Exit::Safety => format!("still fails {}", failed_tests(&candidate.assessment)),
        Exit::OurFault => "hit an internal error".to_owned(),
        _ => weakness(&candidate.assessment).unwrap_or("could not be fully tested").to_owned(),
    }
}

/// States why clean runs do not make a design safe, if they do not.
pub(super) fn weakness(assessment: &Assessment) -> Option<&'static str> {
    let tokens = assessment.has_bad_tokens().then_some("relies on tokens that failed to increase");
    let retries =
        (!assessment.design.retry_fixes().is_empty()).then_some("repeats writes that may have been applied");
    tokens
        .or(retries)
        .or(assessment.is_unguarded().then_some("has no fence that rules out harm from two holders"))
}

pub(super) fn failed_tests(assessment: &Assessment) -> String {
    let faults =
        Vec::from_iter(assessment.faults_with(Outcome::Corrupted).map(|it| it.scenario.name.as_str()));
    let faults = if faults.len() == assessment.faults.len() { vec!["all four faults"] } else { faults };
    listed(
        faults
            .into_iter()
            .chain(assessment.hunt.iter().filter(|it| !it.findings.is_empty()).map(|_| "the hunt")),
    )
}

fn extent(review: &Review) -> String {
    let (best, subject) = (review.best(), if review.fix.is_some() { "With the fix: " } else { "" });
    let hunt = best.hunt.as_ref().map(|report| {
        let it = &report.coverage;
        let [runs, judged, all] = [it.runs_judged, it.placements_judged, it.placements].map(grouped);
        format!(", and a hunt that judged {runs} runs and {judged} of {all} single faults")
    });
    format!("{subject}{} runs of each fault{}.", best.faults[0].result.seeds, hunt.unwrap_or_default())
}

/// Returns a command that shows the first failure, and one that runs the full hunt on a design that has none left.
pub(crate) fn commands(review: &Review, program: &Program) -> Vec<(&'static str, String)> {
    let hunt = |it: &Assessment| format!("{program} hunt {}", it.design.hunt_flags());
    let replay = review.original.faults.iter().find_map(|it| {
        let seed = it.result.first_harmed_seed()?;
        Some(command_line::short_replay(program, &it.scenario, it.result.row, seed))
    });
    let found = review.original.hunt.as_ref().filter(|it| !it.findings.is_empty());
    let found = found.map(|it| format!("{} --seeds {}", hunt(&review.original), it.coverage.trials));
    let tokens = Some(&review.original).filter(|it| it.hunt_broke_tokens);
    let tokens = tokens.map(|it| format!("{} --property contract --seeds {}", hunt(it), it.trials));
    let full = (!review.best().needs_fix()).then(|| ("Confirm with the full hunt", hunt(review.best())));
    replay.or(found).or(tokens).map(|it| ("See a failure", it)).into_iter().chain(full).collect()
}
