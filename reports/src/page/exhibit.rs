//! The narrative and timeline of one run, and the selection of runs for a report.

use std::ops::Range;

use fencepost_checker::Analysis;
use fencepost_checker::history::{Entry, Event, Header, Nemesis};
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::trial::Baseline;
use fencepost_scenarios::{Example, Results, Row, RowResult, Scenario, Verdict, fence_name, runner};

use super::decided::{self, Moment};
use super::messages;
use super::picture::{NARROW, WIDE, draw, seconds};
use crate::scene::Scene;
use crate::story::wording::instant;
use crate::story::{Emphasis, Story, blame};

/// The template data for one run.
pub(super) struct Exhibit {
    pub(super) id: String,
    pub(super) heading: String,
    /// The paragraphs that assign blame.
    pub(super) verdict: Vec<String>,
    pub(super) pictures: [String; 2],
    pub(super) steps: Vec<Step>,
    pub(super) ending: Vec<(String, Vec<String>)>,
    pub(super) reproduce: String,
    pub(super) shown: String,
    /// Whether the steps start expanded.
    pub(super) is_open: bool,
    /// Failure rates by step; empty if the run has no finding or was not investigated.
    pub(super) moments: Vec<Moment>,
    /// An SVG of the messages around the worst finding; empty if the run was not investigated.
    pub(super) messages: String,
    lock: String,
    fence: String,
    pub(super) analysis: Analysis,
}

/// A simulated or saved run.
pub(super) struct Run<'a> {
    pub(super) lock: &'a str,
    pub(super) fence: &'a str,
    pub(super) workload: &'static WorkloadInfo,
    pub(super) seed: u64,
    pub(super) header: &'a Header,
    pub(super) entries: &'a [Entry],
    pub(super) analysis: Analysis,
}

/// One narrative step and the lock state after it.
pub(super) struct Step {
    pub(super) id: String,
    /// Time in microseconds, the unit of the timeline.
    pub(super) at: u64,
    pub(super) time: String,
    pub(super) actor: String,
    pub(super) text: String,
    pub(super) note: String,
    pub(super) class: &'static str,
    pub(super) state: String,
}

/// Returns the row and seed range of the example run, and up to two exhibits: that run, and the same seed with a
/// fence or lock that kept the data correct.
pub(super) fn chosen(
    scenario: &Scenario,
    results: &Results,
    program: &Program,
) -> (Option<(Row, Range<u64>)>, Vec<Exhibit>) {
    let rows = super::with_lock(results);
    let harmed = |row: &&&RowResult| row.first_harmed_seed().is_some();
    let worst =
        rows.iter().find(harmed).or_else(|| rows.iter().find(|row| row.first_violating_seed.is_some()));
    let Some(worst) = worst.or(rows.first()) else { return (None, Vec::new()) };
    let seed = worst.first_example_seed().unwrap_or(results.first_seed);
    let mut first = Exhibit::of(scenario, worst.row, seed, "a", program);
    first.is_open = true;
    (first.moments, first.messages) = investigate(scenario, worst.row, seed);
    let mut exhibits = vec![first];
    let is_better = |row: &&&RowResult| row.row.workload == worst.row.workload && row.data() == Verdict::Pass;
    let same_lock = rows.iter().filter(is_better).find(|row| row.row.lock == worst.row.lock);
    let better = same_lock.or_else(|| rows.iter().find(is_better)).filter(|_| harmed(&worst));
    exhibits.extend(better.map(|row| Exhibit::of(scenario, row.row, seed, "b", program)));
    let seeds = results.first_seed..results.first_seed + worst.seeds;
    (Some((worst.row, seeds)), exhibits)
}

/// Compares two exhibits as `[label, before, after]` rows.
pub(super) fn differences(one: &Exhibit, other: &Exhibit) -> Vec<[String; 3]> {
    let figures = |exhibit: &Exhibit| {
        let counts = &exhibit.analysis.counts;
        let contract = &exhibit.analysis.contract;
        [
            ("lock", exhibit.lock.clone()),
            ("fence", exhibit.fence.clone()),
            ("double holders", counts.double_holders.to_string()),
            ("stale writes accepted", counts.stale_accepted.to_string()),
            ("stale writes rejected", counts.stale_rejected.to_string()),
            ("lost debits", counts.lost_debits.to_string()),
            ("double debits", counts.double_debits.to_string()),
            ("mutual exclusion", format!("{:?}", contract.exclusion).to_lowercase()),
        ]
    };
    let pairs = figures(one).into_iter().zip(figures(other));
    pairs.map(|((name, before), (_, after))| [name.to_owned(), before, after]).collect()
}

/// Returns the failure rates by step and the message diagram for a run's worst finding.
fn investigate(scenario: &Scenario, row: Row, seed: u64) -> (Vec<Moment>, String) {
    let config = scenario.run_config(row, seed);
    let (output, messages) = messages::exchanged(&config);
    let Ok(judged) = runner::judge(&config, &output) else { return Default::default() };
    let story = Story::new(output.workload, &output.header, &output.entries, &judged.analysis);
    story.finding(&judged.analysis).map_or_else(Default::default, |finding| {
        let step_times = story.steps().iter().filter(|step| step.emphasis != Emphasis::Summary);
        let step_times: Vec<u64> = step_times.map(|step| step.time_ns).collect();
        let drawn = messages::draw(messages, &output.header, &output.entries, finding.time_ns, &step_times);
        (decided::moments(&config, &story, output.entries.len(), (finding.kind, finding.time_ns)), drawn)
    })
}

impl Exhibit {
    pub(super) fn of(scenario: &Scenario, row: Row, seed: u64, id: &str, program: &Program) -> Exhibit {
        let reproduce = |finding| command_line::replay(program, scenario, row, Example { seed, finding });
        Exhibit::simulated(scenario, row, Example::of(seed), id, reproduce)
            .expect("the scenario run already checked this history")
    }

    /// Runs an example and tests its advice. Returns `None` if its history contradicts itself.
    pub(super) fn simulated(
        scenario: &Scenario,
        row: Row,
        Example { seed, finding }: Example,
        id: &str,
        reproduce: impl Fn(Option<usize>) -> String,
    ) -> Option<Exhibit> {
        let config = scenario.run_config(row, seed);
        let output = run::run_compact(&config);
        let result = runner::judge(&config, &output).ok()?;
        let story = Story::tested(Baseline::new(scenario, &config, &result), &output, finding);
        let (RunOutput { workload, header, entries, .. }, analysis) = (output, result.analysis);
        let (lock, fence) = (row.lock.name, fence_name(row.fence));
        let run = Run { lock, fence, workload, seed, header: &header, entries: &entries, analysis };
        Some(Exhibit::from_story(run, &story, id, reproduce))
    }

    /// Builds an exhibit from a history. `reproduce` returns the replay command for a finding number.
    pub(super) fn from_run(run: Run<'_>, id: &str, reproduce: impl Fn(Option<usize>) -> String) -> Exhibit {
        let story = Story::new(run.workload, run.header, run.entries, &run.analysis);
        Exhibit::from_story(run, &story, id, reproduce)
    }

    fn from_story(
        run: Run<'_>,
        story: &Story,
        id: &str,
        reproduce: impl Fn(Option<usize>) -> String,
    ) -> Exhibit {
        let Run { lock, fence, workload, seed, header, entries, analysis } = run;
        let finding = story.subject().map(|subject| subject.number);
        let subject = story.finding(&analysis);
        let matters = |emphasis| {
            matches!(emphasis, Emphasis::Fault | Emphasis::Turn | Emphasis::Harm | Emphasis::Averted)
        };
        let step_times = story.steps().iter().filter(|step| matters(step.emphasis)).map(|step| step.time_ns);
        let scene = Scene::of(header, entries, &analysis, subject, step_times);
        let is_shown = |entry: &&Entry| (scene.from_ns..=scene.to_ns).contains(&entry.time_ns);
        let shown = entries.iter().filter(is_shown).count();
        let plain = |text: &str| text.replace('\u{a0}', " ");
        let steps = story.steps().iter().zip(1..).map(|(step, number)| Step {
            id: format!("{id}-{number}"),
            at: step.time_ns / 1_000,
            time: plain(&instant(step.time_ns)),
            actor: step.actor.clone(),
            text: plain(&step.text),
            note: plain(step.note.as_deref().unwrap_or_default()),
            class: match step.emphasis {
                Emphasis::Plain => "plain",
                Emphasis::Summary => "between",
                Emphasis::Fault => "fault",
                Emphasis::Turn => "turn",
                Emphasis::Harm => "harm",
                Emphasis::Averted => "averted",
            },
            state: state(header, entries, step.index),
        });
        // Show the state only when it changes.
        let mut last = String::new();
        let steps = steps.map(|step| {
            let has_changed = step.state != last;
            last.clone_from(&step.state);
            Step { state: if has_changed { step.state } else { String::new() }, ..step }
        });
        let section = |title: &str| story.ending().iter().find(|it| it.title == title);
        // Omit hints that apply only to the command line.
        let is_for_all = |it: &&String| !it.contains("--finding");
        let verdict = section(blame::TITLE)
            .map(|it| it.paragraphs.iter().filter(is_for_all).map(|it| plain(it)).collect());
        let rest = story.ending().iter().filter(|it| it.title != blame::TITLE);
        Exhibit {
            id: id.to_owned(),
            heading: format!("{lock}, fence {fence}, workload {}, seed {seed}", workload.name),
            verdict: verdict.unwrap_or_default(),
            pictures: [draw(&scene, WIDE, id), draw(&scene, NARROW, id)],
            steps: steps.collect(),
            ending: rest
                .map(|it| (it.title.clone(), it.paragraphs.iter().map(|it| plain(it)).collect()))
                .collect(),
            reproduce: reproduce(finding),
            shown: format!("showing {shown} of {} events", entries.len()),
            moments: Vec::new(),
            messages: String::new(),
            is_open: false,
            lock: lock.to_owned(),
            fence: fence.to_owned(),
            analysis,
        }
    }
}

/// Describes the owners, believers, highest token seen and clock offsets after entry `index`.
fn state(header: &Header, entries: &[Entry], index: u64) -> String {
    let (mut owners, mut believers, mut highest_token) = (Vec::new(), Vec::new(), None);
    let mut clocks = std::collections::BTreeMap::new();
    let who = |worker: fencepost_checker::history::WorkerId| header.workers[worker.0 as usize].name.clone();
    let mut requesters = std::collections::BTreeMap::new();
    for entry in entries.iter().take_while(|entry| entry.index <= index) {
        match &entry.event {
            Event::Invoke(op) => {
                if let Some(hold) = op.hold {
                    requesters.entry(hold).or_insert(op.worker);
                }
            }
            Event::Grant(tenure) | Event::Revive(tenure) => owners.push(tenure.hold),
            Event::End(end) => owners.retain(|hold| *hold != end.hold),
            Event::Apply(apply) => highest_token = apply.bar_after.or(highest_token),
            Event::Nemesis(Nemesis::ClockStep { node, by_ns }) => *clocks.entry(*node).or_insert(0) += by_ns,
            _ => {}
        }
    }
    let until = entries.iter().position(|entry| entry.index > index).unwrap_or(entries.len());
    let chronicle = fencepost_checker::Chronicle::of(header, &entries[..until]);
    for grant in &chronicle.grants {
        believers.extend(grant.believed.iter().filter(|it| it.to.is_none()).map(|it| who(it.worker)));
    }
    let named = |names: Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(" and ") };
    let owners = owners.iter().filter_map(|hold| requesters.get(hold)).map(|worker| who(*worker)).collect();
    let highest_token = highest_token
        .map_or(String::new(), |highest_token| format!(" · highest token seen: {highest_token}"));
    let clocks = clocks.into_iter().filter(|(_, by_ns)| *by_ns != 0).map(|(node, by_ns)| {
        let direction = if by_ns < 0 { "slow" } else { "fast" };
        format!(
            " · clock of {}: {} {direction}",
            header.nodes[node.0 as usize],
            seconds(by_ns.unsigned_abs())
        )
    });
    let clocks: String = clocks.collect();
    format!("owner: {} · believed held by: {}{highest_token}{clocks}", named(owners), named(believers))
}
