//! Renders test suites as JUnit XML, which CI servers show as test results.

use fencepost_input::escape;
use quick_junit::{NonSuccessKind, Property, Report, SerializeError, TestCase, TestCaseStatus};

use crate::document::{Problem, TestStatus, TestSuite};

/// Renders the test suites of a command. Characters that XML forbids are removed.
pub fn render(command: &str, suites: Vec<TestSuite>) -> Result<String, SerializeError> {
    let mut report = Report::new(format!("fencepost {command}"));
    report.time = suites.iter().map(|suite| suite.elapsed).sum();
    report.add_test_suites(suites.into_iter().map(test_suite));
    Ok(escape::document(&report.to_string()?))
}

fn test_suite(TestSuite { name, class, elapsed, properties, cases }: TestSuite) -> quick_junit::TestSuite {
    let mut suite = quick_junit::TestSuite::new(name);
    suite.time = elapsed;
    suite.add_properties(properties.into_iter().map(|(name, value)| Property::new(name, value)));
    for (name, status) in cases {
        let mut case = TestCase::new(name, TestCaseStatus::success());
        case.set_classname(class.as_str());
        match status {
            // A case that passes has no message, and so no other place for a remark.
            TestStatus::Passed(remark) => case.system_out = remark.map(Into::into),
            TestStatus::Skipped(reason) => {
                case.status = TestCaseStatus::skipped();
                case.status.set_message(reason);
            }
            TestStatus::Failed(problem) => {
                // CI servers know these attributes from pytest.
                if let Some((file, line)) = &problem.line {
                    case.extra
                        .extend([("file".into(), file.into()), ("line".into(), line.to_string().into())]);
                }
                case.status = non_success(NonSuccessKind::Failure, problem);
            }
            TestStatus::Error(problem) => case.status = non_success(NonSuccessKind::Error, problem),
        }
        suite.add_test_case(case);
    }
    suite
}

fn non_success(kind: NonSuccessKind, problem: Problem) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(problem.kind).set_message(problem.message);
    if let Some(details) = problem.details {
        status.set_description(details);
    }
    status
}
