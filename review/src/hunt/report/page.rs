//! The HTML page for a hunt, with the timeline and the scenario file of each finding.

use std::path::Path;

use fencepost_input::shell::Program;
use fencepost_reports::document::Block;
use fencepost_reports::page::parts::{Headline, document};
use fencepost_reports::wording::enumeration;
use fencepost_scenarios::Example;
use fencepost_scenarios::example::shrink::Case;
use fencepost_scenarios::page::pair::Pair;
use fencepost_scenarios::screen::grouping::group;

use crate::hunt::report::{coverage_terms, path, section, subject, title, verdict};
use crate::hunt::{Counterexample, Report};

/// Renders a hunt. `saved_in` is the directory that holds its counterexamples, if they were saved.
pub fn page(report: &Report, saved_in: Option<&Path>, program: &Program) -> String {
    let (mut sections, mut fixes) = (Vec::new(), Vec::new());
    for (finding, number) in report.findings.iter().zip(1..) {
        let (example, path) = (&finding.counterexample, path(saved_in, &report.file_name(finding)));
        // A timeline is simulated again, and must not contradict the finding above it.
        let is_outdated = example.error.is_none() && !example.reproduces();
        let case = case(example, &path).filter(|_| !is_outdated);
        let pair = case.and_then(|case| Pair::new(&case, &[], &format!("f{number}"), program));
        let fix = pair.as_ref().and_then(|pair| pair.fix.as_ref());
        fixes.push((fix.map_or("none".to_owned(), ToString::to_string), number.to_string()));

        let outdated = "The current models do not reproduce this run, so it has no timeline.";
        let run = if is_outdated {
            Some(Block::Note(outdated.to_owned()))
        } else {
            pair.map(|pair| Block::Figure(pair.to_string()))
        };
        let section =
            section(finding, number, run.into_iter().chain([Block::scenario_file(&path, &example.scenario)]));
        sections.push((section.marker() + &section.title, section));
    }
    let findings =
        (!sections.is_empty()).then_some(Block::Tabs { label: "Findings", sections, prints_all: true });
    let blocks = findings.into_iter().chain([Block::section("Coverage", vec![coverage_terms(report)])]);
    document(title(report), headline(report, fixes), &Vec::from_iter(blocks))
}

/// Returns the top of the page. `fixes` holds the fix of each finding, with the finding's number.
fn headline(report: &Report, fixes: Vec<(String, String)>) -> Headline {
    let fixes: Vec<String> =
        group(fixes).iter().map(|(fix, numbers)| format!("{fix} for {}", enumeration(numbers))).collect();
    let (verdict, settings) = (verdict(report), &report.settings);
    Headline {
        kind: "Hunt".to_owned(),
        title: subject(report),
        question: format!("Does any schedule of faults violate {}?", settings.property.phrase()),
        signal: verdict.signal.unwrap_or_default(),
        answer: verdict.text,
        reason: if fixes.is_empty() {
            String::new()
        } else {
            format!("Fixes by finding, each tested on one run: {}.", fixes.join("; "))
        },
        notes: vec!["The result covers only the faults and parameters listed under Coverage.".to_owned()],
    }
}

/// Loads a counterexample that is saved at `path`. Returns `None` for an internal error, or if its lock is not
/// installed.
pub(crate) fn case(example: &Counterexample, path: &str) -> Option<Case> {
    let mut scenario = example.parse(path).ok().filter(|_| example.error.is_none())?;
    scenario.argument = path.to_owned();
    let row = *scenario.rows().first()?;
    Some(Case { scenario, row, example: Example { seed: example.seed, finding: example.finding } })
}
