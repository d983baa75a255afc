//! The questions of a diagnosis in terms of the user's own store: the commands that answer them, the output that each
//! answer corresponds to, and the way to free the lock.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Section};
use fencepost_reports::numbers::exact;
use fencepost_scenarios::failure::incident::Symptom;
use fencepost_scenarios::failure::question::{Answer, LockState, Question};

use super::IncidentReport;
use super::inspection::{Inspection, Recovery};
use crate::symptom::Diagnosis;
use crate::symptom::shortlist::{Replies, Shortlist};

const SECOND_NS: u64 = 1_000_000_000;

/// The condition for freeing any lock.
pub(super) const PRECONDITION: &str = "Check in its log or a thread dump that the holder is gone or has left the job. If the lock names no \
     process, check them all. One that is only slow or cut off would go on beside the next holder, so stop it first. Do not \
     remove a record that is not your lock's.";

/// The remedy that comes before any advice to stop a holder, which would lose its work and could hang again.
pub(super) const BLOCKED_HOLDER: &str = "If the holder waits for a thread, connection, row or snapshot that one of the lock's waiters has, \
     cancel that waiter, and let the holder finish.";

/// A diagnosis, and the commands for its store.
pub(super) struct Observation<'a> {
    diagnosis: &'a Diagnosis,
    replies: &'a Replies,
    /// The commands for the lock's store, if it is a known one.
    pub inspection: Option<Inspection>,
    /// The question that the team is asked next, or `None` if it is time to show the causes.
    pub question: Option<Question>,
    /// The groups of states that those commands do not distinguish.
    alike: Vec<&'static [LockState]>,
}

impl<'a> Observation<'a> {
    pub fn of(IncidentReport { diagnosis, replies, .. }: &IncidentReport<'a>) -> Observation<'a> {
        let inspection = Inspection::of(diagnosis.design.row().lock);
        let alike: Vec<_> = inspection
            .iter()
            .flat_map(|inspection| &inspection.readings)
            .map(|(states, _)| *states)
            .collect();
        let question = Shortlist { diagnosis, replies, alike: &alike }.next_question();
        Observation { diagnosis, replies, inspection, question, alike }
    }

    pub fn shortlist(&self) -> Shortlist<'_> {
        Shortlist { diagnosis: self.diagnosis, replies: self.replies, alike: &self.alike }
    }

    /// Returns the answers to a question, each with what the team sees in its store.
    pub fn choices(&self, question: Question) -> Vec<(Answer, &'static str)> {
        match (question, &self.inspection) {
            // States that look alike are one choice, which the first of them stands for.
            (Question::Lock, Some(Inspection { readings, .. })) => {
                readings.iter().map(|(states, output)| (Answer::Lock(states[0]), *output)).collect()
            }
            _ => {
                let answers = question.answers(self.diagnosis.incident.symptom);
                answers.into_iter().map(|answer| (answer, answer.meaning())).collect()
            }
        }
    }

    /// Says how to find the answer to a question, if a command can show it.
    pub fn help(&self, question: Question, program: &Program) -> Vec<Block> {
        match (question, &self.inspection) {
            (Question::Runs, _) => vec![Block::Commands(vec![(
                "Your logs can show it",
                format!("{program} check LOG... --merge"),
            )])],
            (Question::Lock, Some(inspection)) => {
                let Diagnosis { design, lease_ns, .. } = self.diagnosis;
                // Every library renews within two thirds of its lease. If no renewal is expected, a minute is enough
                // to show that the remaining time falls.
                let interval_ns = (lease_ns / 3 * 2).next_multiple_of(SECOND_NS);
                let interval_ns = if design.renews() { interval_ns } else { interval_ns.min(60 * SECOND_NS) };
                let apart = if interval_ns > 0 {
                    format!(", {} apart", exact(interval_ns as i64))
                } else {
                    String::new()
                };
                let instruction =
                    format!("To see it, run this twice{apart}. It only reads{}:", untested(inspection));
                vec![
                    Block::text(instruction),
                    shell(&inspection.commands),
                    Block::Note(inspection.legend.clone()),
                ]
            }
            _ => Vec::new(),
        }
    }

    /// Says how to free the lock, if the team's answers show that it is still held.
    pub fn recovery(&self) -> Option<Block> {
        const TITLE: &str = "To free the lock";
        if self.diagnosis.incident.has_recovered {
            return None;
        }
        // A stuck lock is probably held, but a user who has still to look needs the question first.
        let is_presumed_held = self.replies.to(Question::Owner).is_some()
            || self.diagnosis.incident.symptom == Symptom::Stuck && self.question.is_none();
        // `None` stands for a lock that is held in an unknown state.
        let state = match self.replies.to(Question::Lock) {
            Some(Answer::Lock(LockState::Free)) => return None,
            Some(Answer::Lock(state)) => Some(state),
            _ if is_presumed_held => None,
            _ => return None,
        };
        let is_busy = self.replies.to(Question::Owner) == Some(Answer::OwnerBusy);
        let mut blocks = vec![Block::text(BLOCKED_HOLDER)];
        if is_busy {
            blocks.push(Block::text(
                "Do not free it: its holder is still in the job, and would go on beside the next one. Stop its process only \
                 if it hangs for another reason.",
            ));
        } else {
            // The answer shows a renewal only if the store's commands distinguish that state from all others.
            let is_renewed =
                self.alike.contains(&&[LockState::Renewed][..]) && state == Some(LockState::Renewed);
            let renewal = "Something still renews this lock. If its job has ended, or hangs for another reason, stop that \
                           process, and the lock expires by itself.";
            blocks.extend(is_renewed.then(|| Block::text(renewal)));
            blocks.push(Block::text(PRECONDITION));
            let is_kept = self.diagnosis.design.row().lock.is_scheduler()
                || self.diagnosis.design.sets("lock_at_least");
            let warning = "If the lock is kept after the job on purpose (lockAtLeastFor), freeing it can repeat the job.";
            blocks.extend(is_kept.then(|| Block::text(warning)));
        }
        let fits = |recovery: &&Recovery| {
            (recovery.spares_holder || !is_busy) && state.is_none_or(|state| recovery.states.contains(&state))
        };
        if let Some(inspection) = &self.inspection
            && (!is_busy || inspection.recoveries.iter().any(|recovery| fits(&recovery)))
        {
            blocks.extend([Block::text("This shows the holder:"), shell(&inspection.commands)]);
            let mut legends = vec![inspection.legend.as_str()];
            for Recovery { command, effect, legend, .. } in inspection.recoveries.iter().filter(fits) {
                blocks.extend([
                    Block::text(format!("This {effect}{}:", untested(inspection))),
                    shell(std::slice::from_ref(command)),
                ]);
                legends.push(legend);
            }
            blocks.push(Block::Note(legends.join(" ")));
        }
        Some(Block::Section(Section::new(TITLE, blocks)))
    }
}

/// Returns a remark for commands that no test has run.
fn untested(inspection: &Inspection) -> &'static str {
    if inspection.is_measured { "" } else { " (from the store's manual, and not tested on it)" }
}

/// A query must stay on one line, and a terminal would break a [`Block::Command`] at its flags.
fn shell(commands: &[String]) -> Block {
    Block::code("sh", commands.iter().map(|line| format!("  {line}\n")).collect::<String>().trim_end())
}
