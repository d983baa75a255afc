//! The opening question of a diagnosis, and the causes under each of its answers.

use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::internal::incident::{Answer, Detail, Diagnosis, LockState, Status, Suspect};

use super::cause::CauseText;
use super::inspection::Inspection;
use super::is_possible;
use crate::document::{Block, Term};
use crate::grouping::group;
use crate::review::exact;

const SECOND_NS: u64 = 1_000_000_000;

/// What to look at in production.
pub(super) struct Observation<'a> {
    diagnosis: &'a Diagnosis,
    /// The commands for the lock's store, if it is a known one.
    pub inspection: Option<Inspection>,
}

/// One result of the observation.
pub(super) struct Reading {
    /// The answers that look like this. The first names the reading.
    answers: Vec<Answer>,
    /// What the team sees, as a clause.
    pub meaning: &'static str,
}

impl Reading {
    pub fn name(&self) -> &'static str {
        self.answers[0].name()
    }

    /// Returns `true` if the team can see this when `suspect` is the cause.
    pub fn is_given_by(&self, suspect: &Suspect) -> bool {
        !self.details(suspect).is_empty()
    }

    /// Returns the results of the second observation with which a cause gives this reading.
    fn details(&self, suspect: &Suspect) -> Vec<Option<Detail>> {
        let signs = suspect.signs.iter().filter(|sign| self.answers.contains(&sign.answer));
        let mut details: Vec<_> = signs.map(|sign| sign.detail).collect();
        details.dedup();
        details
    }
}

impl<'a> Observation<'a> {
    pub fn of(diagnosis: &'a Diagnosis) -> Observation<'a> {
        Observation { diagnosis, inspection: Inspection::of(diagnosis.design.row().lock) }
    }

    /// Returns the results that the observation can have.
    pub fn readings(&self) -> Vec<Reading> {
        let symptom = self.diagnosis.incident.symptom;
        let Some(inspection) = self.inspection.as_ref().filter(|_| symptom.is_outage()) else {
            let reading = |answer: &Answer| Reading { answers: vec![*answer], meaning: meaning(*answer) };
            return Answer::all(symptom).iter().map(reading).collect();
        };
        let reading = |(states, output): &(&[LockState], &'static str)| Reading {
            answers: states.iter().copied().map(Answer::Lock).collect(),
            meaning: output,
        };
        inspection.readings.iter().map(reading).collect()
    }

    /// Returns the possible causes that give a reading.
    pub fn causes(&self, reading: &Reading) -> Vec<&'a Suspect> {
        let suspects = self.diagnosis.suspects.iter();
        suspects.filter(|suspect| is_possible(suspect) && reading.is_given_by(suspect)).collect()
    }

    /// Returns the reading of an answer, which includes those that the store does not distinguish from it.
    pub fn reading_of(&self, answer: Answer) -> Reading {
        let reading = self.readings().into_iter().find(|reading| reading.answers.contains(&answer));
        reading.unwrap_or(Reading { answers: vec![answer], meaning: meaning(answer) })
    }

    /// Returns the possible causes that give the reading of an answer.
    pub fn causes_under(&self, answer: Answer) -> Vec<Suspect> {
        let reading = self.reading_of(answer);
        self.causes(&reading)
            .into_iter()
            .map(|suspect| self.diagnosis.under(suspect, &reading.answers))
            .collect()
    }

    /// Returns the question and its answers. A team that has answered gets only the commands, which some causes refer to.
    pub fn blocks(&self, program: &Program, seen: Option<Answer>) -> Vec<Block> {
        let mut blocks = vec![Block::Gap];
        if seen.is_none() && !self.diagnosis.incident.symptom.is_outage() {
            blocks.push(Block::text(
                "Did both obtain the lock, and did they overlap? This reads that from your logs:",
            ));
            blocks.push(Block::Command(format!("{program} check LOG... --merge")));
        }
        blocks.push(Block::text(self.instruction()));
        if let Some(Inspection { commands, legend, .. }) = &self.inspection {
            // A query must stay on one line, and a terminal would break a command at its flags.
            blocks.push(Block::code(
                "sh",
                commands.iter().map(|line| format!("  {line}\n")).collect::<String>().trim_end(),
            ));
            blocks.push(Block::Note(legend.clone()));
        }
        if seen.is_none() {
            let terms: Vec<Term> =
                self.readings().iter().map(|reading| (reading.name(), self.lines(reading))).collect();
            blocks.extend([Block::Gap, Block::Terms(terms), Block::Gap]);
            blocks.push(Block::text(
                "Add your answer with --seen to learn how to confirm and fix each of its causes.",
            ));
        }
        blocks
    }

    fn instruction(&self) -> String {
        let Some(inspection) = &self.inspection else {
            return "Look up in your store whether the lock exists, who owns it, and when it expires."
                .to_owned();
        };
        let this = if inspection.commands.len() == 1 {
            "this read-only command"
        } else {
            "these read-only commands"
        };
        let source =
            if inspection.is_measured { "" } else { " (from the store's manual, and not tested on it)" };
        let Diagnosis { design, incident, lease_ns, .. } = self.diagnosis;
        // Every library renews within two thirds of its lease. If none is expected, a minute shows that the expiry falls.
        let interval_ns = (lease_ns / 3 * 2).next_multiple_of(SECOND_NS);
        let interval_ns = if design.renews() { interval_ns } else { interval_ns.min(60 * SECOND_NS) };
        match interval_ns {
            _ if !incident.symptom.is_outage() => {
                format!("To see the lock, run {this}{source} during a job:")
            }
            0 => format!("During the outage, run {this}{source} twice:"),
            ns => format!("During the outage, run {this}{source} twice, {} apart:", exact(ns as i64)),
        }
    }

    /// Returns the meaning of a reading, and its causes. The second observation divides those that were reproduced.
    fn lines(&self, reading: &Reading) -> Vec<String> {
        let heading = |suspect: &Suspect| match (&suspect.status, &reading.details(suspect)[..]) {
            (Status::Reproduced(_), _) if !self.diagnosis.has_example(suspect, &reading.answers) => {
                "Not reproduced"
            }
            (Status::Reproduced(_), [Some(Detail::OwnerGone)]) => "Reproduced, if its owner is gone",
            (Status::Reproduced(_), [Some(Detail::OwnerAlive)]) => "Reproduced, if its owner is alive",
            (Status::Reproduced(_), [Some(Detail::FirstLost)]) => {
                "Reproduced, if the first had lost its lock"
            }
            (Status::Reproduced(_), [Some(Detail::FirstKept)]) => "Reproduced, if the first kept its lock",
            (Status::Reproduced(_), _) => "Reproduced",
            (Status::NotSimulated, _) => "Not simulated",
            _ => "Not reproduced",
        };
        let title = |suspect| CauseText { suspect, diagnosis: self.diagnosis }.title();
        let groups =
            group(self.causes(reading).into_iter().map(|suspect| (heading(suspect), title(suspect))));
        let mut lines = vec![format!("If {}:", reading.meaning)];
        lines.extend(groups.iter().map(|(heading, titles)| format!("{heading}: {}.", titles.join("; "))));
        lines
            .extend(groups.is_empty().then(|| "No known cause of this incident looks like that.".to_owned()));
        lines
    }
}

/// States an answer in words that suit any store.
fn meaning(answer: Answer) -> &'static str {
    match answer {
        Answer::Lock(LockState::Free) => "there is no lock, or it has expired",
        Answer::Lock(LockState::Expiring) => "its expiry comes closer",
        Answer::Lock(LockState::Renewed) => "its expiry moves forward",
        Answer::Lock(LockState::Permanent) => "it has no expiry",
        Answer::Overlapped => "both obtained the lock, and they overlapped",
        Answer::InTurn => "both obtained the lock, but the second after the first had ended",
        Answer::NoGrant => "one of them never obtained the lock",
    }
}
