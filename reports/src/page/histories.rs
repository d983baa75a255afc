//! The HTML page for saved runs and external histories.

use askama::Template;
use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Finding};
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_logs::{Labels as LineLabels, Report, Status};
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::Exit;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::internal::exit_of_history;
use fencepost_scenarios::saved::Labels;

use super::exhibit::{Exhibit, Run, outcome};
use super::legend::legend;
use super::pair::Pair;
use super::parts::{Badge, Headline};
use super::picture::responsive;
use super::{Frame, SCRIPT, operations};
use crate::scene::Scene;
use crate::signal::Signal;
use crate::story::Story;
use crate::story::wording::capitalised;
use crate::terminal::check::{self, Native, View};

#[derive(Template)]
#[template(path = "histories.html")]
struct Page {
    title: String,
    headline: Headline,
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
    verdict: Badge,
    pictures: Vec<String>,
    text: String,
    run: Option<Pair>,
    /// The labelled figures by which two saved runs are compared.
    figures: Vec<(&'static str, String)>,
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
        let verdict = verdict_label(&analysis);
        let run = Run {
            lock: &labels.lock,
            fence: &labels.fence,
            seed: labels.seed,
            header,
            entries,
            analysis: &analysis,
        };
        let story = Story::new(workload, header, entries, &analysis);
        let command = command_line::replay_saved(program, path);
        let exhibit = Exhibit::new(run, &story, None, None, &format!("run-{number}"), command);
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
        Part {
            name: path.to_owned(),
            note,
            verdict,
            figures: figures(run),
            run: Some(Pair::single(exhibit)),
            ..Part::default()
        }
    }

    /// Builds the section for a Fencepost history without its `run.json`.
    pub fn own(name: &str, header: &Header, entries: &[Entry], analysis: &Analysis) -> Part {
        let verdict = verdict_label(analysis);
        let worst: Option<&Finding> = analysis.findings.first();
        let scene = Scene::of(header, entries, analysis, worst, worst.map(|it| it.time_ns).into_iter());
        let view = View { width: 110, colour: false, is_short: false };
        Part {
            name: name.to_owned(),
            verdict,
            pictures: vec![responsive(&scene, "own"), legend(&scene)],
            text: Native::new(analysis, Some((header, entries))).render(name, view),
            ..Part::default()
        }
    }

    /// Builds the section for a history that was checked against a model.
    pub fn judged(name: &str, judgement: &Judgement) -> Part {
        let verdict = status_label(Status::of(&judgement.verdict));
        let view = View { width: 110, colour: false, is_short: false };
        Part {
            name: name.to_owned(),
            verdict,
            pictures: counterexample(judgement, &LineLabels::default()).into_iter().collect(),
            text: check::text(name, judgement, view),
            ..Part::default()
        }
    }

    /// Builds the section for a history that its clients recorded.
    pub fn recorded(name: &str, report: &Report) -> Part {
        let verdict = match (report.status(), report.count("double_holders").map(|it| it.into_inner())) {
            (Status::Ok, Some((1.., _))) if report.lock.is_none() => {
                Badge::new(Signal::Warn, "Double holders")
            }
            (Status::Ok, Some((1.., _))) => {
                Badge::new(Signal::Warn, "Double holders, although the service was linearizable")
            }
            (Status::Ok, Some((_, 1..))) => Badge::new(Signal::Unknown, "Possible double holders"),
            (Status::Ok, _) if !report.blind_spots.is_empty() => {
                Badge::new(Signal::Unknown, "No violation, but see the notes")
            }
            (Status::Ok, _) if report.judgements().next().is_none() => {
                Badge::new(Signal::Pass, "No double holders")
            }
            (status, _) => status_label(status),
        };
        let (note, mut pictures) = match Scene::recorded(report) {
            Some((scene, caption)) => (caption, vec![responsive(&scene, "recorded"), legend(&scene)]),
            None => Default::default(),
        };
        pictures.extend(report.judgements().filter_map(|it| counterexample(it, &report.labels)));
        let text = check::render(name, report, View { width: 110, colour: false, is_short: false }, None);
        Part { name: name.to_owned(), note, verdict, pictures, text, ..Part::default() }
    }

    /// Builds the section for a history that got no verdict.
    pub fn unchecked(name: &str, why: &str) -> Part {
        Part {
            name: name.to_owned(),
            verdict: Badge::new(Signal::Unknown, "Not checked"),
            text: why.to_owned(),
            ..Part::default()
        }
    }

    /// Adds caveats, such as the conditions of a measurement.
    #[must_use]
    pub fn with_notes(mut self, notes: &[String]) -> Part {
        self.note.extend(notes.iter().map(|note| format!(" {note}")));
        self
    }

    /// Adds the outcome of a requirement, which replaces a better verdict.
    #[must_use]
    pub fn with_requirement(mut self, line: &str, outcome: Exit) -> Part {
        match (outcome, self.verdict.signal) {
            (_, Signal::Fail) => {}
            (Exit::Safety, _) => self.verdict = Badge::new(Signal::Fail, line),
            (Exit::Inconclusive, Signal::Pass) => self.verdict = Badge::new(Signal::Unknown, line),
            _ => {}
        }
        self.text.extend([line, "\n"]);
        self
    }
}

fn counterexample(judgement: &Judgement, labels: &LineLabels) -> Option<String> {
    if let Verdict::Illegal(why) = &judgement.verdict { Some(operations::draw(why, labels)) } else { None }
}

fn status_label(status: Status) -> Badge {
    match status {
        Status::Ok => Badge::new(Signal::Pass, "Valid under the model"),
        Status::Illegal => Badge::new(Signal::Fail, "Violation found"),
        _ => Badge::new(Signal::Unknown, "Unknown: the check was inconclusive"),
    }
}

fn verdict_label(analysis: &Analysis) -> Badge {
    match exit_of_history(analysis) {
        Exit::AsExpected => Badge::new(Signal::Pass, "No findings"),
        Exit::Inconclusive => Badge::new(Signal::Unknown, "Unknown: no operation succeeded"),
        _ => {
            let Badge { signal, text } = outcome(analysis);
            Badge::new(signal, capitalised(&text))
        }
    }
}

fn figures(run: Run<'_>) -> Vec<(&'static str, String)> {
    let counts = &run.analysis.counts;
    vec![
        ("lock", run.lock.to_owned()),
        ("fence", run.fence.to_owned()),
        ("double holders", counts.double_holders.to_string()),
        ("stale writes accepted", counts.stale_accepted.to_string()),
        ("stale writes rejected", counts.stale_rejected.to_string()),
        ("lost debits", counts.lost_debits.to_string()),
        ("double debits", counts.double_debits.to_string()),
    ]
}

/// Renders the parts in order, with a comparison if exactly two are saved runs.
pub fn page(parts: Vec<Part>) -> String {
    let saved: Vec<&Part> = parts.iter().filter(|part| part.run.is_some()).collect();
    let differences = match saved[..] {
        [one, other] => {
            let pairs = one.figures.iter().zip(&other.figures);
            pairs.map(|((name, one), (_, other))| [name.to_string(), one.clone(), other.clone()]).collect()
        }
        _ => Vec::new(),
    };
    let worst = parts.iter().min_by_key(|part| part.verdict.signal);
    let Badge { signal, text } = worst.map(|part| part.verdict.clone()).unwrap_or_default();
    let (title, reason) = match &parts[..] {
        [one] => (one.name.clone(), None),
        _ => {
            let worst = worst.filter(|_| signal != Signal::Pass);
            (
                format!("{} histories", parts.len()),
                worst.map(|it| format!("This is the worst result, from {}.", it.name)),
            )
        }
    };
    let headline = Headline {
        kind: if saved.is_empty() { "Check" } else { "Saved runs" }.to_owned(),
        title: title.clone(),
        question: "Did anything go wrong?".to_owned(),
        signal,
        answer: text,
        reason: reason.unwrap_or_default(),
        notes: vec!["The result covers only what was recorded.".to_owned()],
    };
    Page { title, headline, differences, parts, frame: Frame::new(SCRIPT) }.to_string()
}
