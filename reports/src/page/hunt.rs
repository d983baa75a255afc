//! The HTML page for a hunt, with the timeline and the scenario file of each finding.

use std::path::Path;

use askama::Template;
use fencepost_scenarios::Example;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::hunt::{Counterexample, Finding, Report};

use super::exhibit::Exhibit;
use super::matrix::Field;
use super::{Frame, SCRIPT};
use crate::hunt::{coverage, details, heading, path, title, verdict};

#[derive(Template)]
#[template(path = "hunt.html")]
struct Page<'a> {
    title: String,
    verdict: Field,
    parts: Vec<Part<'a>>,
    coverage: Vec<(&'static str, String)>,
    frame: Frame,
}

struct Part<'a> {
    heading: String,
    details: Vec<String>,
    path: String,
    scenario: &'a str,
    exhibit: Option<Exhibit>,
}

/// Renders a hunt. `saved_in` is the directory that holds its counterexamples, if they were saved.
pub fn page<'a>(report: &'a Report, saved_in: Option<&Path>, program: &Program) -> String {
    let part = |(finding, number): (&'a Finding, usize)| {
        let (example, path) = (&finding.counterexample, path(saved_in, &report.file_name(finding)));
        let exhibit = exhibit(example, &path, &format!("f{number}"), program);
        Part {
            heading: heading(finding),
            details: details(finding),
            path,
            scenario: &example.scenario,
            exhibit,
        }
    };
    let page = Page {
        title: title(report),
        verdict: verdict(report).into(),
        parts: report.findings.iter().zip(1..).map(part).collect(),
        coverage: coverage(report),
        frame: Frame::new(SCRIPT),
    };
    page.render().expect("the template is infallible")
}

/// Runs a counterexample again. Returns `None` for an internal error, or if its lock is not installed.
pub(super) fn exhibit(example: &Counterexample, path: &str, id: &str, program: &Program) -> Option<Exhibit> {
    let scenario = example.parse(path).ok().filter(|_| example.error.is_none())?;
    let run = Example { seed: example.seed, finding: example.finding };
    Exhibit::simulated(&scenario, *scenario.rows().first()?, run, id, |_| example.replay(program, path))
}
