//! A result as test cases for a CI server, which `render::junit` writes as JUnit XML.

use std::time::Duration;

/// The test cases of one subject, such as a scenario or a design.
#[derive(Clone, Debug)]
pub struct TestSuite {
    pub name: String,
    /// The name by which a CI server tracks the cases from one build to the next.
    pub class: String,
    pub elapsed: Option<Duration>,
    pub properties: Vec<(&'static str, String)>,
    pub cases: Vec<(String, TestStatus)>,
}

impl TestSuite {
    pub fn new(name: impl Into<String>) -> TestSuite {
        let name = name.into();
        TestSuite { class: name.clone(), name, elapsed: None, properties: Vec::new(), cases: Vec::new() }
    }

    pub fn add(&mut self, case: impl Into<String>, status: TestStatus) {
        self.cases.push((case.into(), status));
    }
}

/// The result of a test case.
#[derive(Clone, Debug)]
pub enum TestStatus {
    /// It passed, with a remark if the pass has conditions.
    Passed(Option<String>),
    /// It was not judged, for this reason.
    Skipped(String),
    /// The subject failed the test.
    Failed(Problem),
    /// The test could not be carried out.
    Error(Problem),
}

/// The reason why a test case did not pass.
#[derive(Clone, Debug)]
pub struct Problem {
    /// A category such as `safety`.
    pub kind: String,
    pub message: String,
    pub details: Option<String>,
    /// The source file and the line at which it lies.
    pub line: Option<(String, usize)>,
}

impl Problem {
    pub fn new(kind: &str, message: impl Into<String>, details: Option<String>) -> Problem {
        Problem { kind: kind.to_owned(), message: message.into(), details, line: None }
    }
}

impl TestStatus {
    pub const PASSED: TestStatus = TestStatus::Passed(None);

    pub fn skipped(reason: impl Into<String>) -> TestStatus {
        TestStatus::Skipped(reason.into())
    }

    /// Returns an error whose message is the first line of `text`.
    pub fn error(kind: &str, text: &str) -> TestStatus {
        let first = text.lines().next().unwrap_or_default();
        TestStatus::Error(Problem::new(
            kind,
            first.strip_prefix("error: ").unwrap_or(first),
            Some(text.to_owned()),
        ))
    }
}
