//! JUnit XML output for an audit, with one test case per check.

use fencepost_scenarios::audit::{Audit, Severity};
use fencepost_scenarios::{Exit, escape};
use quick_junit::{NonSuccessKind, Property, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};

use super::{error, skipped};
use crate::audit::{CAST, Card, CheckOutcome, Line};
use crate::terminal::audit::steps;

const WIDTH: usize = 120;

/// Renders an audit. A case succeeds only if its check passed, and is a failure or an error only if it affects the
/// exit status.
///
/// # Errors
/// Fails if serialization does.
pub fn junit(audit: &Audit) -> Result<String, SerializeError> {
    let card = Card::new(audit);
    let conclusion = format!("{} {}", card.conclusion.answer, card.conclusion.details());
    let case = |line: &Line| {
        let is_decisive =
            audit.results.iter().any(|it| it.check == line.check && it.exit() != Exit::AsExpected);
        TestCase::new(line.check.name(), status(line, is_decisive))
    };
    let mut cases = Vec::from_iter(card.lines().map(case));
    // An exit status that no single check explains needs a case of its own.
    cases.extend(match audit.exit() {
        Exit::Interrupted => Some(TestCase::new("runs to completion", error("interrupted", &conclusion))),
        Exit::AsExpected => None,
        exit if audit.results.iter().any(|it| it.exit() == exit) => None,
        _ => Some(TestCase::new("tests a check for a defect", error("inconclusive", &conclusion))),
    });

    let mut suite = TestSuite::new(card.title());
    suite.add_property(Property::new("conclusion", conclusion));
    suite.add_property(Property::new("behaviour", card.behaviour.replace('\u{a0}', " ")));
    suite.add_properties(card.notes.iter().map(|it| Property::new("note", it.as_str())));
    for mut case in cases {
        // CI servers track a case by its class, so that must not change with the versions in the title.
        case.set_classname(format!("audit.{}", audit.adapter.as_deref().unwrap_or("your-client")));
        suite.add_test_case(case);
    }
    let mut document = Report::new("fencepost audit");
    document.add_test_suite(suite);
    Ok(escape::document(&document.to_string()?))
}

fn status(line: &Line, is_decisive: bool) -> TestCaseStatus {
    let reason = format!("{}: {}", line.outcome.label().text, line.explanation);
    match line.outcome {
        CheckOutcome::Passed => TestCaseStatus::success(),
        CheckOutcome::Defect => failure(line),
        CheckOutcome::Inconclusive if is_decisive => error("inconclusive", &reason),
        _ => skipped(&reason),
    }
}

fn failure(line: &Line) -> TestCaseStatus {
    let mut description = vec![line.explanation.clone()];
    description.extend((!line.evidence.is_empty()).then(|| CAST.to_owned()));
    description.extend(steps(&line.evidence, WIDTH));
    description.push(format!("{}: {}", line.repair_label(), line.check.repair()));
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
    status.set_type(if line.check.severity() == Severity::Safety { "safety" } else { "availability" });
    status.set_message(line.explanation.as_str());
    status.set_description(description.join("\n"));
    status
}
