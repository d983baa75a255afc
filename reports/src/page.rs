//! Self-contained HTML reports: the verdict, a timeline of the failing run, and a mitigation.
//!
//! Pages need no network or server, and identical results produce identical bytes. All content is readable without
//! JavaScript, which adds keyboard navigation, zoom and links to steps. [`page`] renders a scenario, and
//! [`lessons`], [`matrix`] and [`histories`] render the other pages.

mod chart;
mod decided;
mod exhibit;
pub mod histories;
pub mod hunt;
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

/// The palette and timeline styles.
const PICTURE: &str = include_str!("../templates/picture.css");
const STYLE: &str =
    concat!(include_str!("../templates/picture.css"), include_str!("../templates/report.css"));
const SCRIPT: &str = include_str!("../templates/report.js");

#[derive(Template)]
#[template(path = "report.html")]
struct Page {
    title: String,
    story: Vec<String>,
    badges: Vec<StatusBadge>,
    exhibits: Vec<Exhibit>,
    /// The comparison of the first two exhibits.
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

/// The template data shared by all pages.
struct Frame {
    version: &'static str,
    style: &'static str,
    script: &'static str,
    /// A Content Security Policy that allows only this style and script, and no external resources.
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

/// The verdict on one property, shown as a word, a symbol and a colour.
struct StatusBadge {
    name: &'static str,
    class: &'static str,
    sign: &'static str,
    word: &'static str,
    /// The number of affected rows, as a phrase.
    detail: String,
}

impl StatusBadge {
    fn new(name: &'static str, verdicts: impl Iterator<Item = Verdict>, failure: &str) -> StatusBadge {
        let verdicts: Vec<Verdict> = verdicts.collect();
        let count = |verdict| verdicts.iter().filter(|it| **it == verdict).count();
        let (rows, failed, unknown) = (verdicts.len(), count(Verdict::Fail), count(Verdict::Unknown));
        let (class, sign, word) = match (failed, unknown) {
            (0, 0) => ("pass", "✓", "held"),
            (0, _) => ("unknown", "?", "unknown"),
            _ => ("fail", "✗", "FAILED"),
        };
        let mut detail = if failed > 0 {
            format!("{failure} in {failed} of {rows} rows")
        } else {
            format!("in all {rows} rows")
        };
        if unknown > 0 {
            detail = if failed > 0 {
                format!("{detail}; unknown in {unknown}")
            } else {
                format!("in {unknown} of {rows} rows")
            };
        }
        StatusBadge { name, class, sign, word, detail }
    }
}

/// Renders the report for a scenario's results.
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
        badges: vec![
            StatusBadge::new("Mutual exclusion", rows().map(|row| row.exclusion()), "double holders"),
            StatusBadge::new("Data", rows().map(|row| row.data()), "debits were lost or doubled"),
            StatusBadge::new("Liveness", rows().map(|row| row.liveness()), "stalled or unfinished jobs"),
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
    page.render().expect("the template is infallible")
}

/// Renders the timeline around a run's worst finding as a standalone SVG.
pub fn picture(workload: &WorkloadInfo, header: &Header, entries: &[Entry], analysis: &Analysis) -> String {
    let story = Story::new(workload, header, entries, analysis);
    let finding = story.finding(analysis);
    let step_times = story.steps().iter().map(|step| step.time_ns);
    let scene = Scene::of(header, entries, analysis, finding, step_times);
    let svg = picture::draw(&scene, picture::WIDE, "run");
    // A standalone file must embed its styles.
    let style = format!("<style>{PICTURE}svg {{ background: var(--back); }}</style>\n<title");
    svg.replacen("<title", &style, 1) + "\n"
}

fn hash(text: &str) -> String {
    BASE64_STANDARD.encode(Sha256::digest(text))
}
