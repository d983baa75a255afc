//! The HTML page for saved runs and external histories.

use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Finding};
use fencepost_input::shell::Program;
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_logs::check::report::fails_on_double_holders;
use fencepost_logs::report::operations;
use fencepost_logs::report::recorded::recorded_document;
use fencepost_logs::report::scene::scene_of;
use fencepost_logs::{Labels as LineLabels, Report, Status};
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::{Block, Row, Section};
use fencepost_reports::exit::Exit;
use fencepost_reports::page::legend::legend;
use fencepost_reports::page::parts::{Badge, Headline, document};
use fencepost_reports::page::picture::responsive;
use fencepost_reports::scene::Scene;
use fencepost_reports::signal::Signal;
use fencepost_reports::wording::capitalised;
use fencepost_scenarios::definition::fence_names::current_fence_name;
use fencepost_scenarios::output::command_line;
use fencepost_scenarios::output::saved::Labels;
use fencepost_scenarios::page::exhibit::{Exhibit, Run, outcome};
use fencepost_scenarios::page::pair::Pair;
use fencepost_scenarios::story::Story;
use fencepost_scenarios::verdict::run::exit_of_history;

use crate::cli::check::native::Native;

/// The section for one history.
#[derive(Default)]
pub struct Part {
    name: String,
    /// A caveat for the reader, or empty.
    note: String,
    verdict: Badge,
    blocks: Vec<Block>,
    /// The labelled figures by which two saved runs are compared. Other histories have none.
    figures: Vec<(&'static str, String)>,
}

impl std::fmt::Debug for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Part({})", self.name)
    }
}

impl Part {
    /// Narrates a saved run from its history, without simulating it again. `number` must be unique on the page.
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
            fence: current_fence_name(&labels.fence),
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
            blocks: vec![Block::Figure(Pair::single(exhibit).to_string())],
        }
    }

    /// Builds the section for a Fencepost history without its `run.json`.
    pub fn own(name: &str, header: &Header, entries: &[Entry], analysis: &Analysis) -> Part {
        let worst: Option<&Finding> = analysis.findings.first();
        let scene =
            Scene::of(header, entries, analysis, worst, worst.map(|finding| finding.time_ns).into_iter());
        let report = Native::new(analysis, Some((header, entries))).document(name, false);
        Part::new(name, verdict_label(analysis), [responsive(&scene, "own"), legend(&scene)], report)
    }

    fn new(name: &str, verdict: Badge, pictures: impl IntoIterator<Item = String>, report: Block) -> Part {
        let blocks = pictures.into_iter().map(Block::Figure).chain([report]).collect();
        Part { name: name.to_owned(), verdict, blocks, ..Part::default() }
    }

    /// Builds the section for a history that its clients recorded.
    pub fn recorded(name: &str, report: &Report) -> Part {
        let verdict = recorded_label(report);
        let (note, mut pictures) = match scene_of(report) {
            Some((scene, caption)) => (caption, vec![responsive(&scene, "recorded"), legend(&scene)]),
            None => Default::default(),
        };
        pictures
            .extend(report.judgements().filter_map(|judgement| counterexample(judgement, &report.labels)));
        Part { note, ..Part::new(name, verdict, pictures, recorded_document(name, report, false, None)) }
    }

    /// Builds the section for a history that got no verdict.
    pub fn unchecked(name: &str, why: &str) -> Part {
        Part::new(name, Badge::new(Signal::Unknown, "Not checked"), [], Block::code("text", why))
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
        self.blocks.push(Block::line(line));
        self
    }
}

/// Returns the verdict on a recorded history. Double holders, even possible ones, keep a valid one from passing.
fn recorded_label(report: &Report) -> Badge {
    let status = report.status();
    let is_failure = fails_on_double_holders(report);
    if status == Status::Illegal || status != Status::Ok && !is_failure {
        return status_label(status);
    }
    let signal = if is_failure { Signal::Fail } else { Signal::Warn };
    let (definite, possible) = report.count("double_holders").map_or((0, 0), |range| range.into_inner());
    if definite > 0 && (report.lock.is_none() || status != Status::Ok) {
        Badge::new(signal, "Double holders")
    } else if definite > 0 {
        Badge::new(signal, "Double holders, although the service was linearizable")
    } else if possible > 0 {
        Badge::new(Signal::Unknown, "Possible double holders")
    } else if !report.blind_spots.is_empty() {
        Badge::new(Signal::Unknown, "No violation, but see the notes")
    } else if report.judgements().next().is_none() {
        // Nothing was checked against a model.
        Badge::new(Signal::Pass, "No double holders")
    } else {
        status_label(status)
    }
}

/// Draws the operations of a violation, or returns `None` if the history has none.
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

/// Compares the figures of two saved runs, and marks those that differ.
fn side_by_side(first: &Part, second: &Part) -> Block {
    let rows = first.figures.iter().zip(&second.figures).map(|((name, one), (_, other))| {
        let name = if one == other { name.to_string() } else { format!("→ {name}") };
        Row { is_marked: one != other, ..Row::from_iter([&name, one, other]) }
    });
    let table = Block::table("Side by side", &["in this run", "first", "second"], rows);
    Block::section("Comparison", vec![table])
}

/// Renders the parts in order, with a comparison if exactly two are saved runs.
pub fn page(parts: Vec<Part>) -> String {
    let saved: Vec<&Part> = parts.iter().filter(|part| !part.figures.is_empty()).collect();
    let section = |part: &Part| {
        let note = (!part.note.is_empty()).then(|| Block::led(&part.note, ""));
        // The headline names a single history.
        let title = if parts.len() > 1 { &part.name } else { "" };
        let blocks = note.into_iter().chain(part.blocks.clone()).collect();
        Block::Section(Section { badge: Some(part.verdict.label()), ..Section::new(title, blocks) })
    };
    let mut blocks = Vec::from_iter(parts.iter().map(section));
    if let [first, second] = saved[..] {
        blocks.push(side_by_side(first, second));
    }
    let worst = parts.iter().min_by_key(|part| part.verdict.signal);
    let Badge { signal, text } = worst.map(|part| part.verdict.clone()).unwrap_or_default();
    let (title, reason) = match &parts[..] {
        [one] => (one.name.clone(), None),
        _ => {
            let worst = worst.filter(|_| signal != Signal::Pass);
            (
                format!("{} histories", parts.len()),
                worst.map(|part| format!("This is the worst result, from {}.", part.name)),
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
    document(title, headline, &blocks)
}
