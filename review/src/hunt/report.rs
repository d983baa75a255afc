//! The sentences that describe a hunt, shared by the terminal, HTML and JUnit views.
//!
//! A hunt searches for faults that break a lock. Each finding is a *defect* of this lock, or *inherent* in any correct
//! lock of its kind. A hunt without findings reports its coverage instead, since it proves nothing. Part of the search
//! is systematic: it tries each *placement* of one or two faults in a run.

pub mod junit;
pub mod page;
pub mod text;

use std::path::Path;

use fencepost_reports::document::{Block, Section};
use fencepost_reports::numbers::{counted, grouped};
use fencepost_reports::signal::{Label, Signal};
use fencepost_scenarios::failure::checks::Check;
use fencepost_scenarios::output::saved::MODEL_REVISION;
use fencepost_scenarios::verdict::Claim;
use fencepost_scenarios::verdict::nature::Nature;

use crate::hunt::{Counterexample, Finding, Property, Report};
use crate::shard::Shard;

pub(crate) fn title(report: &Report) -> String {
    format!("Hunt: {}", subject(report))
}

pub(crate) fn subject(report: &Report) -> String {
    let settings = &report.settings;
    let shard =
        if report.shard == Shard::WHOLE { String::new() } else { format!(", shard {}", report.shard) };
    format!("{}, fence {}, workload {}{shard}", settings.lock, settings.fence, settings.workload)
}

/// States the result of a hunt. One without findings passes only if it was neither interrupted nor too short.
pub(crate) fn verdict(report: &Report) -> Label {
    let (property, coverage) = (report.settings.property.phrase(), &report.coverage);
    let errors =
        report.findings.iter().filter(|finding| finding.counterexample.error.is_some()).count() as u64;
    let runs = counted(coverage.runs, "run");
    let (text, signal) = match report.claim() {
        Claim::Fails => {
            let found = counted(report.findings.len() as u64 - errors, "distinct violation");
            (format!("FAILED: {found} of {property} in {runs}.{}", natures(report)), Signal::Fail)
        }
        Claim::NotTested if errors > 0 => {
            (format!("INCONCLUSIVE: {} in the model.", counted(errors, "internal error")), Signal::Unknown)
        }
        Claim::NotTested => (
            format!("INCONCLUSIVE: none of {runs} had both a fault and enough work to test {property}."),
            Signal::Unknown,
        ),
        _ => {
            let signal = if report.complete && report.is_thorough() { Signal::Pass } else { Signal::Unknown };
            let scope = if report.is_thorough() {
                ""
            } else {
                " The search was too short to try each fault at every step, as one of the default length does."
            };
            let judged = counted(coverage.runs_judged, "run");
            let found = if report.settings.defects_only { "No defect violated" } else { "No violation of" };
            let limits = inherent_runs(report).map(|warning| format!(" {warning}")).unwrap_or_default();
            (
                format!("{found} {property} in {judged} with faults. This is not a proof.{limits}{scope}"),
                signal,
            )
        }
    };
    Label::new(if report.complete { text } else { format!("Interrupted. {text}") }, signal)
}

/// Says how many of the findings are defects, as a sentence with a leading space. Returns nothing for a saved report
/// that does not record their natures.
fn natures(report: &Report) -> String {
    let count = |nature| report.findings.iter().filter(|finding| finding.nature == Some(nature)).count();
    let inherent = "a correct lock of this kind fails in the same way";
    match (count(Nature::Defect), count(Nature::Inherent)) {
        (0, 0) => String::new(),
        (0, _) if report.settings.property == Property::Any => format!(" None is a defect: {inherent}."),
        (0, _) => {
            format!(" None is a defect: {inherent}. To search for defects of every kind, add --defects-only.")
        }
        (1, 0) => " It is a defect.".to_owned(),
        (_, 0) => " Each is a defect.".to_owned(),
        (1, _) => format!(" One is a defect. For the rest, {inherent}."),
        (defects, _) => format!(" The first {defects} are defects. For the rest, {inherent}."),
    }
}

/// Warns that a lock without a defect is still not safe.
fn inherent_runs(report: &Report) -> Option<String> {
    let runs = report.coverage.runs_inherent;
    if runs == 0 {
        return None;
    }
    Some(format!(
        "In {}, the lock failed as a correct one does. To see whether your data survives that, hunt without --defects-only.",
        counted(runs, "run")
    ))
}

/// Returns the anomaly and its cause.
pub(crate) fn failure(finding: &Finding) -> String {
    format!("{}; {}", finding.anomaly, finding.cause)
}

/// Returns the [`failure`] after its nature.
pub(crate) fn heading(finding: &Finding) -> String {
    match finding.nature {
        Some(Nature::Defect) => format!("Defect: {}", failure(finding)),
        Some(Nature::Inherent) => format!("Inherent: {}", failure(finding)),
        _ => failure(finding),
    }
}

/// Returns one line per fault, then the parameters.
pub(crate) fn schedule(example: &Counterexample) -> Vec<String> {
    let no_fault = example.faults.is_empty().then(|| "no fault is needed".to_owned());
    let lines = example.error.iter().chain(&example.faults).cloned().chain(no_fault);
    lines.chain([example.parameters.join(" ")]).collect()
}

/// Returns the [`schedule`] of a finding and its frequency.
pub(crate) fn details(finding: &Finding) -> Vec<String> {
    let state = if finding.counterexample.shrunk { "" } else { "; not yet shrunk" };
    let first = grouped(finding.first_trial.saturating_add(1));
    let frequency = format!("seen in {}, first in trial {first}{state}", counted(finding.runs, "run"));
    let check = finding.counterexample.check.as_deref().and_then(Check::named);
    let advice = check.map(|check| format!("usual repair ({}): {}", check.name(), check.repair()));
    [schedule(&finding.counterexample), vec![frequency], Vec::from_iter(advice)].concat()
}

/// Returns the section on the finding with this 1-based number: its [`details`], followed by `more`.
pub(crate) fn section(finding: &Finding, number: usize, more: impl IntoIterator<Item = Block>) -> Section {
    let blocks = [Block::bullets(details(finding))].into_iter().chain(more).collect();
    Section {
        id: Some(format!("finding-{number}")),
        number: Some(number),
        ..Section::new(heading(finding), blocks)
    }
}

/// Returns the path of a scenario file: in the directory of `--save`, or else in the current one.
pub(crate) fn path(saved_in: Option<&Path>, name: &str) -> String {
    saved_in.unwrap_or(Path::new("")).join(name).display().to_string()
}

/// Returns a caveat if the hunt ran on other models than those of this build.
pub(crate) fn other_models(report: &Report) -> Option<String> {
    let revision = report.other_revision()?;
    Some(format!(
        "This hunt ran on model revision {revision}. This build has {MODEL_REVISION}, so a replay may differ."
    ))
}

/// States what a complete systematic pass has covered.
fn systematic_extent(report: &Report) -> String {
    let settings = &report.settings;
    let has = |kind: &str| settings.faults.iter().any(|tried| tried == kind);
    if report.coverage.placements_at_messages == 0 || !has("cut") || !has("hold-message") {
        return "Each kind of fault was tried alone.".to_owned();
    }
    let pairs = if settings.max_faults > 1 {
        ", and so was each one of a retry or takeover after a first fault"
    } else {
        ""
    };
    format!("In two small runs, each request and response was lost and was delayed{pairs}.")
}

/// Returns what was and was not tried, as labelled paragraphs.
pub(crate) fn coverage(report: &Report) -> Vec<(&'static str, String)> {
    let (coverage, settings) = (&report.coverage, &report.settings);
    let unjudged = if coverage.runs_judged < coverage.runs {
        " In the others, no fault fired or too little work finished."
    } else {
        ""
    };
    let steps = match coverage.placements_tried {
        _ if coverage.placements == 0 || coverage.runs_judged == 0 => String::new(),
        tried if tried >= coverage.placements => systematic_extent(report),
        tried => format!(
            "Trying the faults one by one at every step of a run is {}\u{a0}% complete.",
            u128::from(tried) * 100 / u128::from(coverage.placements)
        ),
    };
    // A kind of fault that has no target in this design has no count, and is in neither list.
    let kinds = || settings.faults.iter().filter_map(|kind| Some((kind, *coverage.faults_fired.get(kind)?)));
    let fired = kinds()
        .filter(|(_, count)| *count > 0)
        .map(|(kind, count)| format!("{kind}\u{a0}{}", grouped(count)));
    let unfired = kinds().filter(|(_, count)| *count == 0).map(|(kind, _)| kind.as_str());
    let fixed = settings.parameters.iter().filter(|(name, _)| !settings.varied.contains(name));
    let lines = [
        ("models", other_models(report).unwrap_or_default()),
        (
            "runs",
            format!(
                "{} of {} put the design to the test.{unjudged}",
                grouped(coverage.runs_judged),
                counted(coverage.runs, "run")
            ),
        ),
        ("progress", steps),
        ("fired", Vec::from_iter(fired).join(", ")),
        ("never fired", Vec::from_iter(unfired).join(", ")),
        ("varied", settings.varied.join(", ")),
        ("fixed", Vec::from_iter(fixed.map(|(name, value)| format!("{name}={value}"))).join(" ")),
        ("excluded", settings.excluded.join("; ")),
    ];
    lines.into_iter().filter(|(_, text)| !text.is_empty()).collect()
}

/// Returns the [`coverage`] as a list of definitions.
pub(crate) fn coverage_terms(report: &Report) -> Block {
    Block::Terms(coverage(report).into_iter().map(|(label, text)| (label, vec![text])).collect())
}
