//! The report on an incident: how to free the lock, the next question, and the causes that fit the answers.

mod cause;
mod inspection;
mod json;
mod observation;
mod remarks;

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, CatalogueEntry, Section};
use fencepost_reports::numbers::{counted, exact, long_time};
use fencepost_reports::page::parts::{Headline, document};
use fencepost_reports::render;
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::wording::unbroken;
use fencepost_scenarios::failure::incident::{Incident, Symptom};
use fencepost_scenarios::failure::question::{Answer, Question};
use fencepost_scenarios::output::command_line::replayable_file;

use crate::review::report::table;
use crate::symptom::shortlist::{Replies, Shortlist};
use crate::symptom::{Diagnosis, Suspect};
use cause::CauseText;
use observation::Observation;

/// The most causes that are named without being described.
const NAMED_MAX: usize = 3;

/// A diagnosis, ready to be written in each format.
#[derive(Clone, Copy, Debug)]
pub struct IncidentReport<'a> {
    /// The results.
    pub diagnosis: &'a Diagnosis,
    /// The name by which commands call Fencepost.
    pub program: &'a Program,
    /// The name of the adapter with which `audit` tests the design's library, if one is shipped.
    pub adapter: Option<&'a str>,
    /// What the team has answered.
    pub replies: &'a Replies,
    /// Whether a prompt has already shown how to free the lock.
    pub has_shown_recovery: bool,
}

/// A question as a terminal asks it.
#[derive(Clone, Debug)]
pub struct Prompt {
    /// The question.
    pub question: Question,
    /// Its text, with numbered answers. The last is for a user who does not know.
    pub text: String,
    /// The other answers, in the order of their numbers.
    pub answers: Vec<Answer>,
    /// Whether the text opens with the way to free the lock.
    pub shows_recovery: bool,
}

impl IncidentReport<'_> {
    /// Renders the report for a terminal: the next question, or else the first causes. `is_verbose` describes all
    /// that fit.
    pub fn text(&self, width: usize, colour: bool, is_verbose: bool) -> String {
        let observation = Observation::of(self);
        let mut blocks = vec![Block::Title(self.title())];
        blocks.extend(is_verbose.then(|| Block::Note(self.description())));
        let (lead, text) = self.conclusion(&observation);
        blocks.extend(
            [Block::Gap, Block::led(lead, text)].into_iter().chain(self.body(&observation, is_verbose)),
        );
        render::terminal::render(&blocks, width, colour)
    }

    /// Renders the next question for a user who types the answer, or returns `None` if there is none.
    pub fn prompt(&self, width: usize, colour: bool) -> Option<Prompt> {
        let observation = Observation::of(self);
        let question = observation.question?;
        let recovery = observation.recovery().filter(|_| !self.has_shown_recovery);
        let shows_recovery = recovery.is_some();
        let asked = self.ask(&observation, question, |number, _| number.to_string());
        let text =
            render::terminal::render(&Vec::from_iter(recovery.into_iter().chain(asked)), width, colour);
        let answers = observation.choices(question).into_iter().map(|(answer, _)| answer).collect();
        Some(Prompt { question, text, answers, shows_recovery })
    }

    /// Renders the report as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let observation = Observation::of(self);
        let (lead, text) = self.conclusion(&observation);
        let head = [Block::Title(self.title()), Block::led(lead, text), Block::text(self.description())];
        render::markdown::render(&[&head[..], &self.body(&observation, true)].concat(), 2)
    }

    /// Renders the report as a self-contained page.
    pub fn page(&self) -> String {
        let observation = Observation::of(self);
        let (lead, reason) = self.conclusion(&observation);
        let headline = Headline {
            kind: "Diagnosis".to_owned(),
            title: self.diagnosis.design.name().to_owned(),
            question: format!("What can explain that {}?", clause(&self.diagnosis.incident)),
            signal: lead.signal.unwrap_or_default(),
            answer: lead.text,
            reason,
            notes: vec![self.description()],
        };
        document(self.title(), headline, &self.body(&observation, true)).replace('\u{a0}', " ")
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

    /// Returns the lead, which counts the causes that fit, and the sentence after it, which can be empty.
    fn conclusion(&self, observation: &Observation<'_>) -> (Label, String) {
        let causes = observation.shortlist().causes();
        let count = counted(causes.len() as u64, "known cause");
        let verb = if causes.len() == 1 { "fits" } else { "fit" };
        let names: Vec<&str> = self.replies.answers.iter().map(|answer| answer.name()).collect();
        let lead = match &names[..] {
            [] => format!("{count} {verb}."),
            names => format!("{count} {verb} your answers ({}).", names.join(", ")),
        };
        let text = match self.diagnosis.refusal() {
            _ if self.diagnosis.is_interrupted => {
                "The diagnosis was interrupted, so causes are missing.".to_owned()
            }
            Some(refusal) => refusal,
            None if causes.is_empty() => "Check the settings and the answers that you gave.".to_owned(),
            None if observation.question.is_some() => String::new(),
            None => "Confirm one before you change anything.".to_owned(),
        };
        let is_reproduced = causes.iter().any(|suspect| suspect.run().is_some());
        (Label::new(lead, if is_reproduced { Signal::Fail } else { Signal::Unknown }), text)
    }

    /// Returns the way to free the lock, the next question and the causes. While a question is open, the short report
    /// mostly just names the causes.
    fn body(&self, observation: &Observation<'_>, is_verbose: bool) -> Vec<Block> {
        let (diagnosis, shortlist) = (self.diagnosis, observation.shortlist());
        let (causes, question) = (shortlist.causes(), observation.question);
        let described_count = match question {
            _ if is_verbose => causes.len(),
            // A flaw that the team's own settings have is worth knowing before any answer.
            Some(_) => {
                usize::from(causes.first().is_some_and(|first| first.is_design() && first.run().is_some()))
            }
            None => causes.len().min(Shortlist::SHOWN),
        };
        let (described, others) = causes.split_at(described_count);
        let section = |(suspect, number): (&Suspect, usize)| {
            let cause = CauseText { suspect, diagnosis };
            if is_verbose {
                cause.in_detail(number, &shortlist.support(suspect))
            } else {
                cause.in_brief(number)
            }
        };
        let sections = described.iter().zip(1..).map(section);
        let flag = |_, answer: Option<Answer>| match answer {
            Some(answer) => format!("--seen {}", answer.name()),
            None => format!("--unknown {}", question.map_or("", Question::name)),
        };
        let asked = question.map(|question| self.ask(observation, question, flag)).unwrap_or_default();

        let mut blocks = Vec::from_iter(observation.recovery().filter(|_| !self.has_shown_recovery));
        if is_verbose {
            let terms =
                vec![("Ruled out", remarks::ruled_out(&shortlist)), ("Assumed", remarks::assumed(diagnosis))];
            let ending = vec![
                Block::Terms(terms),
                remarks::audits(diagnosis.design.row().lock, self.program, self.adapter),
            ];
            blocks.extend(asked.into_iter().chain(sections));
            blocks.push(Block::Section(Section::new("Limits and next steps", ending)));
        } else {
            blocks.extend(sections.chain(asked).chain([Block::Gap]));
            blocks.extend(self.name_others(others, described.is_empty()));
            blocks.push(Block::Note(match question {
                Some(_) => "Run the command again with the flag of your answer added.".to_owned(),
                None => {
                    "Add --verbose for every cause, the simulated runs, and what to test next.".to_owned()
                }
            }));
        }
        blocks
    }

    /// Asks a question. `label` names each answer from its number, and gets `None` for the user who does not know.
    fn ask(
        &self,
        observation: &Observation<'_>,
        question: Question,
        label: impl Fn(usize, Option<Answer>) -> String,
    ) -> Vec<Block> {
        let known =
            observation.choices(question).into_iter().map(|(answer, meaning)| (Some(answer), meaning));
        let entry = |((answer, meaning), number): ((Option<Answer>, &str), usize)| CatalogueEntry {
            name: label(number, answer),
            paragraphs: vec![meaning.to_owned()],
        };
        let entries = known.chain([(None, "I don't know")]).zip(1..).map(entry).collect();
        let text = question.text(self.diagnosis.incident.symptom);
        let title =
            format!("Question {} of at most {}: {text}", self.replies.count() + 1, Shortlist::QUESTIONS_MAX);
        let mut blocks = vec![Block::Gap, Block::Catalogue(vec![(title, entries)])];
        blocks.extend(observation.help(question, self.program));
        blocks
    }

    /// Names the first of the causes that are not described. `are_all` is `true` if none was described.
    fn name_others(&self, others: &[Suspect], are_all: bool) -> Option<Block> {
        let title = |suspect| CauseText { suspect, diagnosis: self.diagnosis }.title();
        let mut titles: Vec<String> = others.iter().take(NAMED_MAX).map(title).collect();
        titles.extend((others.len() > NAMED_MAX).then(|| format!("and {} more", others.len() - NAMED_MAX)));
        let lead = if are_all { "Possible so far:" } else { "Also possible:" };
        (!others.is_empty()).then(|| Block::led(lead, format!("{}.", titles.join("; "))))
    }
}

/// Describes an incident as a clause.
fn clause(incident: &Incident) -> String {
    let symptom = match incident.symptom {
        Symptom::RanTwice => "a job ran twice",
        Symptom::TwoHolders => "two clients held the lock",
        Symptom::LostUpdate => "an update was lost",
        Symptom::Stuck => "the lock was stuck",
        Symptom::NeverRuns => "the job did not run",
        Symptom::LosesLock => "a holder lost the lock",
    };
    let length = if incident.has_recovered { "for" } else { "for at least" };
    let timing = incident.apart_ns.map(|ns| format!(", {} apart", exact(ns)));
    let timing = timing.or(incident.stuck_ns.map(|ns| format!(" {length} {}", exact(ns))));
    let deployment = if incident.follows_deployment { ", after a deployment" } else { "" };
    format!("{symptom}{}{deployment}", timing.unwrap_or_default())
}

/// Formats a measured time: in milliseconds if it is under a second, and otherwise to a tenth of its unit.
fn time(ns: u64) -> String {
    if ns < 950_000_000 { fencepost_reports::wording::span(ns) } else { unbroken(&long_time(ns)) }
}
