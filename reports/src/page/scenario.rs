//! The report on a scenario: the decision, the chart, an example for each lock, and then the details.

use askama::Template;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::measurement::Measurement;
use fencepost_scenarios::verdict::{LockVerdict, Verdicts};
use fencepost_scenarios::{Results, Scenario};

use super::comparison::Comparison;
use super::examples::{Illustration, illustrate};
use super::parts::{Badge, Headline};
use super::rows::{self, Line};
use super::{Frame, SCRIPT};
use crate::conclusion::decision::Decision;
use crate::conclusion::standing;
use crate::conclusion::{CleanNote, clean_notes, inconclusive, warnings};
use crate::grouping::workloads;
use crate::injected::injected;
use crate::numbers::counted;
use crate::signal::Signal;

/// The size of all examples together, in bytes, which keeps a report under 2 MiB.
const EXAMPLES_MAX: usize = 1_600_000;

#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    title: String,
    headline: Headline,
    comparison: Comparison,
    /// The faults, and the problems that the chart does not show.
    notes: Vec<String>,
    clean_notes: Vec<CleanNote>,
    panels: Vec<Panel>,
    /// The name, conclusion and chart of each further workload.
    others: Vec<(&'static str, String, Comparison)>,
    lines: Vec<Line>,
    replays: Vec<String>,
    description: String,
    settings: Vec<String>,
    command: String,
    measurement: Option<&'a Measurement>,
    frame: Frame,
}

struct Panel {
    lock: &'static str,
    verdict: Badge,
    illustration: Option<Illustration>,
}

/// Renders the report for a scenario's results. Nothing is simulated if they were measured on real servers.
pub fn page(scenario: &Scenario, results: &Results, program: &Program) -> String {
    let verdicts = Verdicts::of(scenario, results);
    let all = failures_first(results, &verdicts);
    let (locks, others) = all.split_first().map_or((&[][..], &[][..]), |(locks, others)| (locks, others));
    let other = |locks: &Vec<LockVerdict<'_>>| {
        let decision = Decision::new(locks);
        (workload(locks), format!("{} {}", decision.answer(), decision.reason()), Comparison::new(locks))
    };
    let panels = panels(scenario, results, &verdicts, locks, program);
    let mut headline = headline(scenario, results, locks, others);
    if let Some(fix) = panels.first().and_then(|it| it.illustration.as_ref()?.pair.fix.as_ref())
        && headline.signal <= Signal::Warn
        && Decision::new(locks).advice().is_none()
    {
        headline.notes.insert(0, format!("Try {fix} next: it fixed the one run below."));
    }
    let (command, clean_notes) = match scenario.measurement() {
        Some(_) => (command_line::scenario(program, scenario), Vec::new()),
        None => (
            command_line::report(program, scenario, results),
            clean_notes(scenario, results, &verdicts, program),
        ),
    };
    let page = Page {
        title: headline.title.clone(),
        headline,
        comparison: Comparison::new(locks).linked(),
        notes: [injected(scenario, results), warnings(results, &verdicts)].concat(),
        clean_notes,
        panels,
        others: others.iter().map(other).collect(),
        lines: all.iter().flatten().flat_map(rows::lines).collect(),
        replays: rows::replays(scenario, results, program),
        description: scenario.story(),
        settings: rows::settings(scenario, results),
        command,
        measurement: scenario.measurement(),
        frame: Frame::new(SCRIPT),
    };
    page.to_string()
}

/// Returns the locks of each workload. Failing locks and workloads lead, so that clean ones cannot hide them.
fn failures_first<'r>(results: &Results, verdicts: &Verdicts<'r>) -> Vec<Vec<LockVerdict<'r>>> {
    let rank = |it: &LockVerdict<'_>| {
        (it.is_baseline(), !it.has_wrong_data(), standing::signal(it).max(Signal::Warn))
    };
    let mut all: Vec<_> = workloads(results).iter().map(|it| verdicts.of_workload(it)).collect();
    all.iter_mut().for_each(|locks| locks.sort_by_key(rank));
    all.sort_by_key(|locks| locks.first().map(rank));
    all
}

fn panels(
    scenario: &Scenario,
    results: &Results,
    verdicts: &Verdicts<'_>,
    locks: &[LockVerdict<'_>],
    program: &Program,
) -> Vec<Panel> {
    let mut room = EXAMPLES_MAX;
    let panel = |(index, lock): (usize, &LockVerdict<'_>)| {
        let illustration =
            illustrate(scenario, results, verdicts, lock, index == 0, program).and_then(|it| {
                room = room.checked_sub(it.pair.size())?;
                Some(it)
            });
        Panel {
            lock: lock.lock.name,
            verdict: Badge::new(standing::signal(lock), standing::label(lock)),
            illustration,
        }
    };
    let mut panels: Vec<Panel> = locks.iter().enumerate().map(panel).collect();
    // A cluster view must not displace another lock's example.
    for shown in panels.iter_mut().filter_map(|it| it.illustration.as_mut()) {
        room = shown.pair.fit_clusters(room);
    }
    panels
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
    let condition = locks.iter().filter(|it| it.has_lost_commits()).find_map(|it| scenario.injects(it.lock));
    notes.extend(condition.map(|it| format!("Commits were lost under this condition: {it}.")));
    for locks in others {
        let decision = Decision::new(locks);
        if decision.signal() <= Signal::Warn {
            let advice = decision.fence_advice().unwrap_or("see the failures under Details".to_owned());
            notes.push(format!("For the {} workload, {advice}.", workload(locks)));
        }
    }
    if let Some(measurement) = scenario.measurement() {
        notes.extend(measurement.notes.first().cloned());
        notes.extend(crate::measured::adapter_errors(measurement));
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
        reason: decision.reason(),
        notes,
    }
}
