//! The HTML page for saved runs and external histories.

use askama::Template;
use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Finding};
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_logs::{Labels as LineLabels, Report, Status};
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::Exit;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::saved::Labels;

use super::exhibit::{Exhibit, Run, differences};
use super::picture::{NARROW, WIDE, draw};
use super::{Frame, SCRIPT, operations};
use crate::numbers::grouped;
use crate::scene::Scene;
use crate::terminal::check::{self, Native, View};

#[derive(Template)]
#[template(path = "histories.html")]
struct Page {
    title: String,
    parts: Vec<Part>,
    differences: Vec<[String; 3]>,
    frame: Frame,
}

/// The section for one history.
#[derive(Default)]
pub struct Part {
    name: String,
    /// A caveat for the reader, or empty.
    note: String,
    class: &'static str,
    verdict: String,
    pictures: Vec<String>,
    text: String,
    exhibit: Option<Exhibit>,
}

impl std::fmt::Debug for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Part({})", self.name)
    }
}

impl Part {
    /// Narrates a saved run from its history, without simulating it again.
    pub fn saved(
        (number, path): (usize, &str),
        labels: &Labels,
        workload: &'static WorkloadInfo,
        (header, entries, analysis): (&Header, &[Entry], Analysis),
        program: &Program,
    ) -> Part {
        let (class, verdict) = verdict_label(&analysis);
        let run = Run {
            lock: &labels.lock,
            fence: &labels.fence,
            workload,
            seed: labels.seed,
            header,
            entries,
            analysis,
        };
        let mut exhibit = Exhibit::from_run(run, &format!("run-{number}"), |finding| {
            let finding = finding.map(|number| format!(" --finding {number}")).unwrap_or_default();
            format!("{program} replay {path}{finding}")
        });
        exhibit.is_open = true;
        let note = if labels.is_of_another_version() {
            format!(
                "This run was saved by version {} and rendered by version {}. The page shows the saved \
                 history, which a new simulation may not reproduce.",
                labels.version,
                env!("CARGO_PKG_VERSION")
            )
        } else {
            String::new()
        };
        Part { name: path.to_owned(), note, class, verdict, exhibit: Some(exhibit), ..Part::default() }
    }

    /// Builds the section for a Fencepost history without its `run.json`.
    pub fn own(name: &str, header: &Header, entries: &[Entry], analysis: &Analysis) -> Part {
        let (class, verdict) = verdict_label(analysis);
        let worst: Option<&Finding> = analysis.findings.first();
        let scene = Scene::of(header, entries, analysis, worst, worst.map(|it| it.time_ns).into_iter());
        let view = View { width: 110, colour: false, is_short: false };
        Part {
            name: name.to_owned(),
            class,
            verdict,
            pictures: vec![draw(&scene, WIDE, "own"), draw(&scene, NARROW, "own")],
            text: Native::new(analysis, Some((header, entries))).render(name, view),
            ..Part::default()
        }
    }

    /// Builds the section for a history that was checked against a model.
    pub fn judged(name: &str, judgement: &Judgement) -> Part {
        let (class, verdict) = status_label(Status::of(&judgement.verdict));
        let view = View { width: 110, colour: false, is_short: false };
        Part {
            name: name.to_owned(),
            class,
            verdict: verdict.to_owned(),
            pictures: counterexample(judgement, &LineLabels::default()).into_iter().collect(),
            text: check::text(name, judgement, view),
            ..Part::default()
        }
    }

    /// Builds the section for a history that its clients recorded.
    pub fn recorded(name: &str, report: &Report) -> Part {
        let (class, verdict) =
            match (report.status(), report.count("double_holders").map(|it| it.into_inner())) {
                (Status::Ok, Some((1.., _))) => {
                    ("unknown", "! Double holders, although the service was linearizable")
                }
                (Status::Ok, Some((_, 1..))) => ("unknown", "? Possible double holders"),
                (Status::Ok, _) if !report.blind_spots.is_empty() => {
                    ("unknown", "? No violation, but see the notes")
                }
                (status, _) => status_label(status),
            };
        let (note, mut pictures) = match Scene::recorded(report) {
            Some((scene, caption)) => {
                (caption, [WIDE, NARROW].map(|frame| draw(&scene, frame, "recorded")).to_vec())
            }
            None => Default::default(),
        };
        pictures.extend(report.judgements().filter_map(|it| counterexample(it, &report.labels)));
        let text = check::render(name, report, View { width: 110, colour: false, is_short: false }, None);
        Part {
            name: name.to_owned(),
            note,
            class,
            verdict: verdict.to_owned(),
            pictures,
            text,
            exhibit: None,
        }
    }

    /// Builds the section for a history that got no verdict.
    pub fn unchecked(name: &str, why: &str) -> Part {
        Part {
            name: name.to_owned(),
            class: "unknown",
            verdict: "? Not checked".to_owned(),
            text: why.to_owned(),
            ..Part::default()
        }
    }

    /// Adds the outcome of a requirement, which replaces a better verdict.
    #[must_use]
    pub fn with_requirement(mut self, line: &str, outcome: Exit) -> Part {
        match (outcome, self.class) {
            (Exit::Safety, "pass" | "unknown") => (self.class, self.verdict) = ("fail", format!("✗ {line}")),
            (Exit::Inconclusive, "pass") => (self.class, self.verdict) = ("unknown", format!("? {line}")),
            _ => {}
        }
        self.text.extend([line, "\n"]);
        self
    }
}

fn counterexample(judgement: &Judgement, labels: &LineLabels) -> Option<String> {
    if let Verdict::Illegal(why) = &judgement.verdict { Some(operations::draw(why, labels)) } else { None }
}

fn status_label(status: Status) -> (&'static str, &'static str) {
    match status {
        Status::Ok => ("pass", "✓ Valid under the model"),
        Status::Illegal => ("fail", "✗ Violation found"),
        _ => ("unknown", "? Unknown: the check was inconclusive"),
    }
}

fn verdict_label(analysis: &Analysis) -> (&'static str, String) {
    if Native::new(analysis, None).is_vacuous() {
        ("unknown", "? Unknown: no operation succeeded".to_owned())
    } else if check::is_fine(analysis) {
        ("pass", "✓ No findings".to_owned())
    } else {
        ("fail", format!("✗ Findings: {}", grouped(analysis.findings_total)))
    }
}

/// Renders the parts in order, with a comparison if exactly two are saved runs.
pub fn page(parts: Vec<Part>) -> String {
    let exhibits: Vec<&Exhibit> = parts.iter().filter_map(|part| part.exhibit.as_ref()).collect();
    let differences = match exhibits[..] {
        [one, other] => differences(one, other),
        _ => Vec::new(),
    };
    let title = match &parts[..] {
        [one] => one.name.clone(),
        _ => format!("{} histories", parts.len()),
    };
    let page = Page { title, differences, parts, frame: Frame::new(SCRIPT) };
    page.render().expect("the template is infallible")
}
