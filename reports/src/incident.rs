//! The report on an incident: what to look at first, the causes under each answer, and how to confirm and fix them.

mod cause;
mod inspection;
mod json;
mod observation;
mod remarks;

use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::internal::incident::{Answer, Diagnosis, Incident, Status, Suspect, Symptom};
use fencepost_scenarios::internal::replayable_file;

use crate::document::{Block, Section};
use crate::numbers::{counted, long_time};
use crate::page::parts::{Headline, document};
use crate::render;
use crate::review::{exact, table, unbroken};
use crate::signal::{Label, Signal};
use cause::CauseText;
use observation::Observation;

/// A diagnosis, ready to be written in each format.
#[derive(Clone, Copy, Debug)]
pub struct IncidentReport<'a> {
    /// The results.
    pub diagnosis: &'a Diagnosis,
    /// The name by which commands call Fencepost.
    pub program: &'a Program,
    /// The name of the adapter with which `audit` tests the design's library, if one is shipped.
    pub adapter: Option<&'a str>,
    /// The team's answer to the opening question, if it has looked.
    pub seen: Option<Answer>,
}

impl IncidentReport<'_> {
    /// Renders the report for a terminal. Unless `is_verbose` or the team has given its answer, only the first cause is
    /// described.
    pub fn text(&self, width: usize, colour: bool, is_verbose: bool) -> String {
        let possible = self.possible();
        let head =
            [Block::Title(self.title()), Block::Note(self.description()), Block::Gap, self.answer(&possible)];
        render::terminal::render(&[&head[..], &self.body(possible, is_verbose)].concat(), width, colour)
    }

    /// Renders the report as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let possible = self.possible();
        let head = [Block::Title(self.title()), self.answer(&possible), Block::text(self.description())];
        render::markdown::render(&[&head[..], &self.body(possible, true)].concat(), 2)
    }

    /// Renders the report as a self-contained page.
    pub fn page(&self) -> String {
        let possible = self.possible();
        let (lead, reason) = self.conclusion(&possible);
        let headline = Headline {
            kind: "Diagnosis".to_owned(),
            title: self.diagnosis.design.name().to_owned(),
            question: format!("What can explain that {}?", clause(&self.diagnosis.incident)),
            signal: lead.signal.unwrap_or_default(),
            answer: lead.text,
            reason,
            notes: vec![self.description()],
        };
        document(self.title(), headline, &self.body(possible, true)).replace('\u{a0}', " ")
    }

    /// Returns the name and the text of a scenario file for each cause that fits, with the seed to replay.
    pub fn files(&self) -> Vec<(String, String)> {
        let reproduced = self.diagnosis.reproduced();
        reproduced
            .map(|(suspect, run)| replayable_file(suspect.failure.name, &run.scenario, run.row, run.seed))
            .collect()
    }

    fn title(&self) -> String {
        format!("Diagnosis of {}: {}", self.diagnosis.design.name(), clause(&self.diagnosis.incident))
    }

    fn description(&self) -> String {
        table::describe(&self.diagnosis.design, self.diagnosis.lease_ns as i64)
    }

    fn answer(&self, possible: &[Suspect]) -> Block {
        let (lead, text) = self.conclusion(possible);
        Block::led(lead, text)
    }

    fn conclusion(&self, possible: &[Suspect]) -> (Label, String) {
        let reproduced = possible.iter().filter(|suspect| suspect.run().is_some()).count() as u64;
        let causes = counted(possible.len() as u64, "cause");
        let lead = match (self.seen, self.diagnosis.incident.symptom.is_outage()) {
            (Some(answer), _) => format!("The answer \"{}\" leaves {causes}.", answer.name()),
            (None, true) => "Look at the lock first.".to_owned(),
            (None, false) => "Look at the two runs first.".to_owned(),
        };
        let among =
            if self.seen.is_some() { "them".to_owned() } else { format!("{causes} that are possible") };
        let text = match reproduced {
            _ if self.diagnosis.is_interrupted => {
                "The diagnosis was interrupted, so causes are missing.".to_owned()
            }
            _ if possible.is_empty() => "Check the settings that you gave, and look again.".to_owned(),
            0 if self.seen.is_some() => {
                "The simulation reproduced none of them, but each is possible.".to_owned()
            }
            0 => format!(
                "The simulation reproduced none of {among}. Check the settings and the timing that you gave."
            ),
            _ => format!(
                "The simulation reproduced {reproduced} of {among}, which shows what can happen, not what did."
            ),
        };
        (Label::new(lead, if reproduced == 0 { Signal::Unknown } else { Signal::Fail }), text)
    }

    /// Returns the causes that neither a bound nor the team's answer excludes.
    fn possible(&self) -> Vec<Suspect> {
        match self.seen {
            Some(answer) => Observation::of(self.diagnosis).causes_under(answer),
            None => self.diagnosis.suspects.iter().filter(|suspect| is_possible(suspect)).cloned().collect(),
        }
    }

    fn body(&self, possible: Vec<Suspect>, is_verbose: bool) -> Vec<Block> {
        let (diagnosis, mut described) = (self.diagnosis, possible);
        let observation = Observation::of(diagnosis);
        let mut blocks = observation.blocks(self.program, self.seen);
        if self.seen.is_none() && !is_verbose {
            described.retain(|suspect| suspect.run().is_some());
            described.truncate(1);
        }
        let section = |(suspect, number)| CauseText { suspect, diagnosis }.section(number, is_verbose);
        blocks.extend(described.iter().zip(1..).map(section));

        // A team that has seen a key without an expiry must not be told what its lease excludes.
        let reading = self.seen.map(|answer| observation.reading_of(answer));
        let gives_answer =
            |suspect: &&Suspect| reading.as_ref().is_none_or(|reading| reading.is_given_by(suspect));
        let relevant: Vec<&Suspect> = diagnosis.suspects.iter().filter(gives_answer).collect();
        let terms = vec![
            ("Ruled out", remarks::ruled_out(diagnosis, &relevant)),
            ("Assumed", remarks::assumed(diagnosis)),
        ];
        let ending = vec![
            Block::Terms(terms),
            remarks::audits(diagnosis.design.row().lock, self.program, self.adapter),
        ];
        match is_verbose {
            true => blocks.push(Block::Section(Section::new("Limits and next steps", ending))),
            false => blocks.extend([Block::Gap].into_iter().chain(ending)),
        }
        blocks
    }
}

fn is_possible(suspect: &Suspect) -> bool {
    !matches!(suspect.status, Status::RuledOut(_))
}

/// Describes an incident as a clause.
fn clause(incident: &Incident) -> String {
    let symptom = match incident.symptom {
        Symptom::RanTwice => "a job ran twice",
        Symptom::TwoHolders => "two clients held the lock",
        Symptom::LostUpdate => "an update was lost",
        Symptom::Stuck => "the lock was stuck",
        Symptom::NeverRuns => "the job did not run",
    };
    let length = if incident.has_recovered { "for" } else { "for at least" };
    let timing = incident.apart_ns.map(|ns| format!(", {} apart", exact(ns)));
    let timing = timing.or(incident.stuck_ns.map(|ns| format!(" {length} {}", exact(ns))));
    let deployment = if incident.follows_deployment { ", after a deployment" } else { "" };
    format!("{symptom}{}{deployment}", timing.unwrap_or_default())
}

/// Formats a measured time.
fn time(ns: u64) -> String {
    if ns < 950_000_000 { crate::story::wording::span(ns) } else { unbroken(&long_time(ns)) }
}
