//! JUnit XML output for an audit, with one test case per check.

use fencepost_reports::document::{Problem, TestStatus, TestSuite};
use fencepost_reports::exit::Exit;
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::render;
use fencepost_reports::render::terminal::steps;
use fencepost_scenarios::failure::checks::Severity;
use quick_junit::SerializeError;

use crate::library::report::{Card, Line};
use crate::library::result::Audit;

/// The width of the evidence in a failure's description.
const WIDTH: usize = 120;

/// Renders an audit. A case succeeds only if its check passed, and is a failure or an error only if it affects the
/// exit status.
///
/// # Errors
/// Fails if serialization does.
pub fn junit(audit: &Audit) -> Result<String, SerializeError> {
    let card = Card::new(audit);
    let conclusion = card.conclusion.text();
    // The title has the versions, with which the class must not change.
    let class = format!("audit.{}", audit.adapter.as_deref().unwrap_or("your-client"));
    let mut suite = TestSuite { class, ..TestSuite::new(card.title()) };
    for line in card.lines() {
        let is_decisive = audit
            .results
            .iter()
            .any(|result| result.check == line.check && result.exit() != Exit::AsExpected);
        suite.add(line.check.name(), status(line, is_decisive));
    }
    // An exit status that no single check explains needs a case of its own.
    match audit.exit() {
        Exit::Interrupted => suite.add("runs to completion", TestStatus::error("interrupted", &conclusion)),
        Exit::AsExpected => {}
        exit if audit.results.iter().any(|result| result.exit() == exit) => {}
        _ => suite.add("tests a check for a defect", TestStatus::error("inconclusive", &conclusion)),
    }
    suite.properties = vec![("conclusion", conclusion), ("behaviour", card.behaviour.replace('\u{a0}', " "))];
    suite.properties.extend(card.notes.iter().map(|note| ("note", note.clone())));
    render::junit::render("audit", vec![suite])
}

/// `is_decisive` is `true` if the check affects the audit's exit status.
fn status(line: &Line, is_decisive: bool) -> TestStatus {
    let mut reason = format!("{}: {}", line.outcome.label().text, line.explanation);
    reason.extend(line.known_failure.iter().map(|(label, text)| format!(" {label} {text}")));
    match line.outcome {
        CheckOutcome::Passed => TestStatus::PASSED,
        CheckOutcome::Defect => failure(line),
        CheckOutcome::Inconclusive if is_decisive => TestStatus::error("inconclusive", &reason),
        _ => TestStatus::skipped(reason),
    }
}

fn failure(line: &Line) -> TestStatus {
    let mut description = vec![line.explanation.clone()];
    description.extend((!line.evidence.is_empty()).then(|| line.cast.to_owned()));
    description.extend(steps(&line.evidence, WIDTH));
    description.extend(line.known_failure.iter().map(|(label, text)| format!("{label} {text}")));
    description.push(format!("{}: {}", line.repair_label(), line.check.repair()));
    let kind = if line.check.severity() == Severity::Safety { "safety" } else { "availability" };
    TestStatus::Failed(Problem::new(kind, &line.explanation, Some(description.join("\n"))))
}
