//! The report on a scenario: the decision, the chart, an example for each lock, and then the details.

use fencepost_input::distinct::distinct;
use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Section};
use fencepost_reports::numbers::counted;
use fencepost_reports::page::parts::{Headline, Page};
use fencepost_reports::signal::{Label, Signal};

use super::comparison::Comparison;
use super::examples::{Illustration, illustrate};
use super::pair::Simulation;
use crate::RowResult;
use crate::example::shrink::Case;
use crate::output::command_line;
use crate::screen::brief::report_command;
use crate::screen::conclusion::decision::Decision;
use crate::screen::conclusion::takeaways;
use crate::screen::conclusion::{CleanNote, clean_notes, inconclusive, standing, warnings};
use crate::screen::grouping::workloads;
use crate::screen::injected::injected;
use crate::screen::rows;
use crate::screen::summary::{self, prediction};
use crate::verdict::{LockVerdict, Verdicts};
use crate::{Example, Results, Row, Scenario};

/// The largest size of all examples together, which keeps a report under 2 MiB.
const EXAMPLES_BYTES_MAX: usize = 1_600_000;

/// The terms that the page uses, for a reader who has not met them.
const TERMS: [(&str, &str); 7] = [
    (
        "lease",
        "A lock that expires unless it is renewed, so that a dead holder cannot block other clients forever.",
    ),
    (
        "belief",
        "A client's view that it holds the lock. It can become false between the last lease check and the write.",
    ),
    (
        "fencing token",
        "A number that increases with each grant. A resource rejects stale writes by their smaller tokens.",
    ),
    (
        "fence",
        "The resource's check: nothing (off), a token on writes (write), a token on every request (token), the record's version (version), or a key for each job (idempotency).",
    ),
    (
        "double holder",
        "A client acquires the lock while another still believes that it holds it. The service itself may have had only one owner.",
    ),
    ("lost debit", "An update that was acknowledged or read, and is missing from the final ledger."),
    ("outage", "A period in which a running client wants the lock, and no running client holds it."),
];

/// Renders the report for a scenario's results. Nothing is simulated if they were measured on real servers.
pub fn page(scenario: &Scenario, results: &Results, program: &Program) -> String {
    page_with(scenario, results, program, Vec::new())
}

/// Renders the report with an `opening` beneath its headline.
pub(crate) fn page_with(
    scenario: &Scenario,
    results: &Results,
    program: &Program,
    opening: Vec<Block>,
) -> String {
    let (verdicts, measurement) = (Verdicts::of(scenario, results), scenario.measurement());
    let all = failures_first(results, &verdicts);
    // The page is about the first workload. The others appear only in the headline's notes and the appendix.
    let (locks, others) = all.split_first().map_or((&[][..], &[][..]), |(locks, others)| (locks, others));
    let examples = examples(scenario, results, &verdicts, locks, program);
    let mut headline = headline(scenario, results, locks, others);
    // A fix that was tested on one seed is suggested only if the decision has no advice from all the runs.
    if let Some(Some(example)) = examples.first()
        && let Some(fix) = &example.pair.fix
        && headline.signal <= Signal::Warn
        && Decision::new(locks).advice().is_none()
    {
        headline.notes.insert(0, format!("Try {fix} next: it fixed the one run below."));
    }

    let faults = [injected(scenario, results), warnings(results, &verdicts)].concat();
    let limits = match measurement {
        // The headline has the first note.
        Some(measurement) => measurement.notes.iter().skip(1).map(Block::text).collect(),
        None => clean_notes(scenario, results, &verdicts, program)
            .into_iter()
            .flat_map(CleanNote::blocks)
            .collect(),
    };
    let faults = faults.into_iter().map(Block::text).collect();
    let mut blocks = vec![
        Block::Figure(Comparison::new(locks).linked().to_string()),
        Block::Columns(vec![Block::section("", faults), Block::section("", limits)]),
        Block::Tabs {
            label: "Locks",
            sections: locks.iter().zip(examples).map(panel).collect(),
            prints_all: false,
        },
    ];
    blocks.splice(..0, opening);
    let prediction = measurement.map(|measurement| prediction::table(&measurement.comparisons));
    let prediction = prediction.filter(|blocks| !blocks.is_empty());
    blocks.extend(prediction.map(|blocks| Block::section("Real servers and the model", blocks)));
    blocks.push(appendix(scenario, results, &all, program));
    let caveat = "The locks are models, not the products: docs/which-lock.md lists what they omit.";
    let title = headline.title.clone();
    let mut frame = Page::new(headline, &blocks).framed(title);
    frame.footer = if measurement.is_none() { format!(" · {caveat}") } else { String::new() };
    frame.to_string()
}

/// Returns the tab and the section of one lock.
fn panel((lock, example): (&LockVerdict<'_>, Option<Illustration>)) -> (String, Section) {
    let omitted = "The run is too large for this page. Its replay command is under Details.";
    let blocks = match example {
        Some(Illustration { origin, pair }) => vec![Block::Note(origin), Block::Figure(pair.to_string())],
        None => vec![Block::Note(omitted.to_owned())],
    };
    let (name, badge) = (lock.lock.name, Label::new(standing::label(lock), standing::signal(lock)));
    (
        name.to_owned(),
        Section { id: Some(format!("lock-{name}")), badge: Some(badge), ..Section::new(name, blocks) },
    )
}

/// Returns the collapsed details. `workloads` holds the locks of each workload, of which the page has shown the first.
fn appendix(
    scenario: &Scenario,
    results: &Results,
    workloads: &[Vec<LockVerdict<'_>>],
    program: &Program,
) -> Block {
    let mut about = summary::about(scenario, results);
    about.push(Block::Command(match scenario.measurement() {
        Some(_) => command_line::scenario(program, scenario),
        None => report_command(program, scenario, results),
    }));
    let mut blocks = vec![Block::details("The scenario", "", about)];
    for locks in workloads.iter().skip(1) {
        let conclusion =
            Block::text(format!("{} {}", Decision::new(locks).answer(), takeaways(locks).join(" ")));
        let chart = Block::Figure(Comparison::new(locks).to_string());
        blocks.push(Block::details(format!("The {} workload", workload(locks)), "", vec![conclusion, chart]));
    }
    let rows = summary::every_row(scenario, results, rows::WIDE);
    blocks.push(Block::details("All results, with confidence intervals", "", rows));
    let replay = |result: &RowResult| {
        Some(command_line::replay(program, scenario, result.row, Example::of(result.first_example_seed()?)))
    };
    let replays =
        Vec::from_iter(distinct(results.rows.iter().filter_map(replay)).into_iter().map(Block::Command));
    blocks.extend((!replays.is_empty()).then(|| Block::details("Replay commands", "", replays)));
    let terms = TERMS.iter().map(|(term, meaning)| (*term, vec![(*meaning).to_owned()]));
    blocks.push(Block::details("Terms", "", vec![Block::Terms(terms.collect())]));
    Section::appendix(blocks)
}

/// Returns the locks of each workload. Failing locks and workloads lead, so that clean ones cannot hide them.
fn failures_first<'r>(results: &Results, verdicts: &Verdicts<'r>) -> Vec<Vec<LockVerdict<'r>>> {
    // The baseline without a lock is last. Before it come wrong data, then any failure or warning, then the rest.
    let rank = |lock: &LockVerdict<'_>| {
        (lock.is_baseline(), !lock.has_wrong_data(), standing::signal(lock).max(Signal::Warn))
    };
    let mut all: Vec<_> = workloads(results).iter().map(|workload| verdicts.of_workload(workload)).collect();
    all.iter_mut().for_each(|locks| locks.sort_by_key(rank));
    all.sort_by_key(|locks| locks.first().map(rank));
    all
}

/// Returns an example for each lock, or `None` where the page has no room for it.
fn examples(
    scenario: &Scenario,
    results: &Results,
    verdicts: &Verdicts<'_>,
    locks: &[LockVerdict<'_>],
    program: &Program,
) -> Vec<Option<Illustration>> {
    let mut room = EXAMPLES_BYTES_MAX;
    let example = |(index, lock)| {
        // Only the first example is investigated, because that takes hundreds of runs.
        let example = illustrate(scenario, results, verdicts, lock, index == 0, program)?;
        room = room.checked_sub(example.pair.size())?;
        Some(example)
    };
    let mut examples = Vec::from_iter(locks.iter().enumerate().map(example));
    // A cluster view must not displace another lock's example.
    for shown in examples.iter_mut().flatten() {
        room = shown.pair.fit_clusters(room);
    }
    examples
}

fn workload(locks: &[LockVerdict<'_>]) -> &'static str {
    locks.first().map_or("", |lock| lock.rows[0].row.workload.name)
}

fn headline(
    scenario: &Scenario,
    results: &Results,
    locks: &[LockVerdict<'_>],
    others: &[Vec<LockVerdict<'_>>],
) -> Headline {
    let mut notes = inconclusive(scenario, results);
    let condition =
        locks.iter().filter(|lock| lock.has_lost_commits()).find_map(|lock| scenario.injects(lock.lock));
    notes.extend(condition.map(|condition| format!("Commits were lost under this condition: {condition}.")));
    for locks in others {
        let decision = Decision::new(locks);
        if decision.signal() <= Signal::Warn {
            let advice = decision.fence_advice().unwrap_or("see the failures under Details.".to_owned());
            notes.push(format!("For the {} workload, {advice}", workload(locks)));
        }
    }
    if let Some(measurement) = scenario.measurement() {
        notes.extend(measurement.notes.first().cloned());
        notes.extend(crate::screen::measured::adapter_errors(measurement));
        notes.extend(measurement.error.iter().map(|error| format!("The measurement ended early: {error}.")));
    }
    if results.interrupted {
        notes.push("The run was interrupted.".to_owned());
    }
    let runs = counted(
        results.runs(),
        if scenario.measurement().is_some() { "measured run" } else { "simulated run" },
    );
    let decision = Decision::new(locks);
    notes.push("Other faults were not tested, and a zero is not a proof.".to_owned());
    Headline {
        kind: format!("Scenario {} · workload {} · {runs}", scenario.name, workload(locks)),
        title: scenario.title(),
        question: decision.question(),
        signal: decision.signal(),
        answer: decision.answer(),
        reason: takeaways(locks).join(" "),
        notes,
    }
}

/// Draws a small timeline of one run, or returns `None` if its history contradicts itself.
pub(crate) fn preview(scenario: &Scenario, row: Row, example: Example) -> Option<String> {
    let case = Case { scenario: scenario.clone(), row, example };
    Some(Simulation::of(&case)?.preview("The same run"))
}
