//! The parts from which each command builds its report, whatever the format. Text in them is plain: [`render`](crate::render)
//! escapes it, so that no builder can forget to.

use std::time::Duration;

/// One part of a document.
#[derive(Clone, Debug)]
pub(crate) enum Block {
    /// A heading and its level, from 1.
    Heading(usize, String),
    /// A paragraph that opens with `lead` in bold. Either part may be empty.
    Paragraph {
        lead: String,
        text: String,
    },
    /// A list with the blocks of each item.
    List {
        is_numbered: bool,
        items: Vec<Vec<Block>>,
    },
    Table {
        header: Vec<String>,
        rows: Vec<Vec<String>>,
    },
    Code {
        language: &'static str,
        text: String,
    },
}

impl Block {
    pub(crate) fn heading(level: usize, text: impl Into<String>) -> Block {
        Block::Heading(level, text.into())
    }

    pub(crate) fn text(text: impl Into<String>) -> Block {
        Block::led("", text)
    }

    pub(crate) fn led(lead: impl Into<String>, text: impl Into<String>) -> Block {
        Block::Paragraph { lead: lead.into(), text: text.into() }
    }

    /// Returns a list with one paragraph for each item.
    pub(crate) fn bullets(items: impl IntoIterator<Item = String>) -> Block {
        Block::List { is_numbered: false, items: items.into_iter().map(|it| vec![Block::text(it)]).collect() }
    }

    pub(crate) fn table(header: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> Block {
        Block::Table {
            header: header.iter().map(|it| (*it).to_owned()).collect(),
            rows: rows.into_iter().collect(),
        }
    }

    pub(crate) fn code(language: &'static str, text: impl Into<String>) -> Block {
        Block::Code { language, text: text.into() }
    }
}

/// The test cases of one subject, such as a scenario or a design.
#[derive(Clone, Debug)]
pub(crate) struct TestSuite {
    pub(crate) name: String,
    /// The name by which a CI server tracks the cases from one build to the next.
    pub(crate) class: String,
    pub(crate) elapsed: Option<Duration>,
    pub(crate) properties: Vec<(&'static str, String)>,
    pub(crate) cases: Vec<(String, TestStatus)>,
}

impl TestSuite {
    pub(crate) fn new(name: impl Into<String>) -> TestSuite {
        let name = name.into();
        TestSuite { class: name.clone(), name, elapsed: None, properties: Vec::new(), cases: Vec::new() }
    }

    pub(crate) fn add(&mut self, case: impl Into<String>, status: TestStatus) {
        self.cases.push((case.into(), status));
    }
}

/// The result of a test case.
#[derive(Clone, Debug)]
pub(crate) enum TestStatus {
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
pub(crate) struct Problem {
    /// A category such as `safety`.
    pub(crate) kind: String,
    pub(crate) message: String,
    pub(crate) details: Option<String>,
}

impl Problem {
    pub(crate) fn new(kind: &str, message: impl Into<String>, details: Option<String>) -> Problem {
        Problem { kind: kind.to_owned(), message: message.into(), details }
    }
}

impl TestStatus {
    pub(crate) const PASSED: TestStatus = TestStatus::Passed(None);

    pub(crate) fn skipped(reason: impl Into<String>) -> TestStatus {
        TestStatus::Skipped(reason.into())
    }

    /// Returns an error whose message is the first line of `text`.
    pub(crate) fn error(kind: &str, text: &str) -> TestStatus {
        let first = text.lines().next().unwrap_or_default();
        TestStatus::Error(Problem::new(
            kind,
            first.strip_prefix("error: ").unwrap_or(first),
            Some(text.to_owned()),
        ))
    }
}
