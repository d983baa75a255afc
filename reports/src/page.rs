//! One HTML file for a design review: the verdict, the failing schedule as a picture, and what would have helped.
//!
//! It needs no network and no server, and says everything without JavaScript; that adds keys, zoom and links into a moment. The same
//! results give the same bytes. `scene.rs` finds out who had what when, `page/picture.rs` draws it, `page/exhibit.rs` tells one
//! run, `page/rows.rs` all of them, `page/chart.rs` how often, `page/decided.rs` when it was decided. `page/lessons.rs`,
//! `page/matrix.rs` and `page/histories.rs` are pages of their own.

mod chart;
mod decided;
mod exhibit;
pub mod histories;
pub mod lessons;
pub mod matrix;
mod messages;
mod operations;
mod picture;
mod rows;

use askama::Template;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use fencepost_checker::Analysis;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::{Results, Scenario, Verdict};
use sha2::{Digest, Sha256};

use crate::conclusion::{CleanNote, clean_notes, inconclusive};
use crate::grouping::with_lock;
use crate::injected::injected;
use crate::scene::Scene;
use crate::story::Story;
use exhibit::Exhibit;
use rows::Line;

/// Colours, and how a picture looks.
const PICTURE: &str = include_str!("../templates/picture.css");
const STYLE: &str =
    concat!(include_str!("../templates/picture.css"), include_str!("../templates/report.css"));
const SCRIPT: &str = include_str!("../templates/report.js");

#[derive(Template)]
#[template(path = "report.html")]
struct Page {
    title: String,
    story: Vec<String>,
    lamps: Vec<StatusBadge>,
    exhibits: Vec<Exhibit>,
    /// What differs between the first two exhibits.
    differences: Vec<[String; 3]>,
    lines: Vec<Line>,
    injected: Vec<String>,
    inconclusive: Vec<String>,
    clean_notes: Vec<CleanNote>,
    settings: Vec<String>,
    chart: String,
    reproduce: String,
    frame: Frame,
}

/// What stands around every page.
struct Frame {
    version: &'static str,
    style: &'static str,
    script: &'static str,
    /// Nothing else on the page may run or look different, and nothing may be loaded.
    policy: String,
}

impl Frame {
    fn new(script: &'static str) -> Frame {
        let policy = format!(
            "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; base-uri 'none'; form-action 'none'",
            hash(STYLE),
            hash(script)
        );
        Frame { version: env!("CARGO_PKG_VERSION"), style: STYLE, script, policy }
    }
}

/// Whether something is in order: a word, a sign and a colour.
struct StatusBadge {
    name: &'static str,
    class: &'static str,
    sign: &'static str,
    word: &'static str,
    /// What it is about, in this scenario.
    said: String,
}

impl StatusBadge {
    fn new(name: &'static str, verdicts: impl Iterator<Item = Verdict>, what: &str) -> StatusBadge {
        let verdicts: Vec<Verdict> = verdicts.collect();
        let count = |verdict| verdicts.iter().filter(|it| **it == verdict).count();
        let (rows, failed, unknown) = (verdicts.len(), count(Verdict::Fail), count(Verdict::Unknown));
        let (class, sign, word) = match (failed, unknown) {
            (0, 0) => ("pass", "✓", "held"),
            (0, _) => ("unknown", "?", "unknown"),
            _ => ("fail", "✗", "FAILED"),
        };
        let mut said = if failed > 0 {
            format!("{what} in {failed} of {rows} rows")
        } else {
            format!("in all {rows} rows")
        };
        if unknown > 0 {
            said = if failed > 0 {
                format!("{said}; unknown in {unknown}")
            } else {
                format!("in {unknown} of {rows} rows")
            };
        }
        StatusBadge { name, class, sign, word, said }
    }
}

/// The page of a scenario and of what came of it.
pub fn page(scenario: &Scenario, results: &Results, program: &Program) -> String {
    let (worst, exhibits) = exhibit::chosen(scenario, results, program);
    let differences = match &exhibits[..] {
        [one, other, ..] => exhibit::differences(one, other),
        _ => Vec::new(),
    };
    let rows = || with_lock(results).into_iter();
    let page = Page {
        title: scenario.title().replace('\u{a0}', " "),
        story: scenario.story().lines().map(|line| line.replace('\u{a0}', " ")).collect(),
        lamps: vec![
            StatusBadge::new("Exclusion", rows().map(|row| row.exclusion()), "two held the lock at once"),
            StatusBadge::new("Data", rows().map(|row| row.data()), "debits were lost or doubled"),
            StatusBadge::new("Liveness", rows().map(|row| row.liveness()), "not all work was finished"),
        ],
        chart: worst.map(|(row, seeds)| chart::overlaps(scenario, row, seeds)).unwrap_or_default(),
        exhibits,
        differences,
        lines: results.rows.iter().map(|row| Line::of(scenario, row, program)).collect(),
        injected: injected(scenario, results),
        inconclusive: inconclusive(scenario, results),
        clean_notes: clean_notes(scenario, results, program),
        settings: rows::settings(scenario, results),
        reproduce: command_line::scenario(program, scenario),
        frame: Frame::new(SCRIPT),
    };
    page.render().expect("a template without input of its own")
}

/// The picture of a run alone, as an SVG file: what matters for its worst finding.
pub fn picture(workload: &WorkloadInfo, header: &Header, entries: &[Entry], analysis: &Analysis) -> String {
    let story = Story::new(workload, header, entries, analysis);
    let finding = story.finding(analysis);
    let told = story.steps().iter().map(|step| step.time_ns);
    let scene = Scene::of(header, entries, analysis, finding, told);
    let svg = picture::draw(&scene, picture::WIDE, "run");
    // In a file of its own nothing else gives it colours.
    let style = format!("<style>{PICTURE}svg {{ background: var(--back); }}</style>\n<title");
    svg.replacen("<title", &style, 1) + "\n"
}

fn hash(text: &str) -> String {
    BASE64_STANDARD.encode(Sha256::digest(text))
}
