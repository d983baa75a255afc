//! The output of `fencepost hunt`: the findings, or the coverage of a search that has none.

use std::path::Path;

use fencepost_input::shell::Program;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::render::terminal::render;

use crate::hunt::report::{coverage_terms, heading, other_models, path, section, title, verdict};
use crate::hunt::{Finding, Report};

/// Announces a finding while the search is still running.
pub fn found(finding: &Finding, width: usize) -> String {
    wrapped(&heading(finding), width, "found: ", "  ")
}

/// Renders a hunt. `saved_in` is the directory that holds its counterexamples, if they were saved.
pub fn text(
    report: &Report,
    saved_in: Option<&Path>,
    program: &Program,
    width: usize,
    colour: bool,
) -> String {
    let mut blocks = vec![Block::Title(title(report)), Block::led(verdict(report), "")];
    for (finding, number) in report.findings.iter().zip(1..) {
        let replay = saved_in
            .map(|_| finding.counterexample.replay(program, &path(saved_in, &report.file_name(finding))));
        blocks.push(Block::Section(section(
            finding,
            number,
            replay.map(|command| Block::code("sh", command)),
        )));
    }
    if report.findings.is_empty() {
        blocks.extend([Block::Gap, coverage_terms(report)]);
    } else {
        let hint = "Add --save DIR to keep each one as a scenario file for `replay` and `suite`.";
        let hint = saved_in.is_none().then(|| Block::Note(hint.to_owned()));
        for remark in hint.into_iter().chain(other_models(report).map(Block::text)) {
            blocks.extend([Block::Gap, remark]);
        }
    }
    render(&blocks, width, colour)
}
