//! Narrows the causes of an incident by the team's answers, and chooses the next question.
//!
//! Each entry of the catalogue names the answers that it usually gives, and those that it cannot. A cause that an
//! answer excludes is dropped. The others are in order of how many answers suggest them, and then of their public
//! reports. Apart from a design that fails as it is, the simulation has no say in that order, because it runs a correct
//! client and most incidents come from defective ones.

use std::cmp::Reverse;

use fencepost_input::quantity::SECOND;
use fencepost_models::catalogue::Library;
use fencepost_scenarios::failure::Failure;
use fencepost_scenarios::failure::incident::earliest_expiry_ns;
use fencepost_scenarios::failure::question::{Answer, LockState, Question};

use super::{Diagnosis, Status, Suspect};

/// What a team has said of an incident.
#[derive(Clone, Debug, Default)]
pub struct Replies {
    /// Its answers, at most one to each question.
    pub answers: Vec<Answer>,
    /// The questions that it cannot answer.
    pub unknown: Vec<Question>,
}

/// The causes that fit a team's replies.
#[derive(Clone, Copy, Debug)]
pub struct Shortlist<'a> {
    /// All causes, and their runs.
    pub diagnosis: &'a Diagnosis,
    /// What the team has said.
    pub replies: &'a Replies,
    /// The groups of states that look alike in the lock's store.
    pub alike: &'a [&'a [LockState]],
}

impl Replies {
    /// Returns the number of questions that have been asked.
    pub fn count(&self) -> usize {
        self.answers.len() + self.unknown.len()
    }

    /// Returns the answer to a question, if the team has given one.
    pub fn to(&self, question: Question) -> Option<Answer> {
        self.answers.iter().copied().find(|answer| answer.question() == question)
    }
}

impl Suspect {
    /// Returns the entry that states its answers: for a design that fails as it is, that of its flaw.
    fn entry(&self) -> &'static Failure {
        self.mechanism().filter(|_| self.is_design()).unwrap_or(self.failure)
    }
}

impl<'a> Shortlist<'a> {
    /// The most questions that are asked.
    pub(crate) const QUESTIONS_MAX: usize = 4;
    /// The number of causes that are described in full.
    pub(crate) const SHOWN: usize = 3;

    /// Returns the causes that fit, the best first. A run that gives another answer than the team's is left out of
    /// each.
    pub fn causes(&self) -> Vec<Suspect> {
        let ordered = self.ordered(None).into_iter();
        ordered.map(|suspect| Suspect { status: self.status_of(suspect), ..suspect.clone() }).collect()
    }

    /// Returns the question that best divides the remaining causes, or `None` if it is time to show them.
    pub fn next_question(&self) -> Option<Question> {
        let causes = self.ordered(None);
        if self.replies.count() >= Self::QUESTIONS_MAX || causes.len() <= Self::SHOWN {
            return None;
        }
        // An outage starts with the lock itself, because the team may first have to free it.
        if self.diagnosis.incident.symptom.is_outage() && self.is_open(Question::Lock) {
            return Some(Question::Lock);
        }
        let open = Question::all(self.diagnosis.incident.symptom).filter(|question| self.is_open(*question));
        let positions = open.map(|question| (question, self.expected_position(question, &causes)));
        positions.min_by(|(_, one), (_, other)| one.total_cmp(other)).map(|(question, _)| question)
    }

    /// Returns the team's answers that suggest a cause, and those that follow from its flags.
    pub(crate) fn support(&self, suspect: &Suspect) -> Vec<Answer> {
        let answers = self.replies.answers.iter().copied().chain(self.inferred());
        answers.filter(|answer| self.suggests(suspect, *answer)).collect()
    }

    /// Returns `false` if a cause cannot give an answer.
    pub fn allows(&self, suspect: &Suspect, answer: Answer) -> bool {
        let is_sign = matches!(answer.question(), Question::Lock | Question::Runs);
        !suspect.entry().excluded_by.contains(&answer)
            && (!is_sign || suspect.signs.iter().any(|sign| self.look_alike(*sign, answer)))
    }

    /// Returns `true` if the team's own lease and timing contradict a cause.
    pub(crate) fn is_contradicted(&self, suspect: &Suspect) -> bool {
        let Diagnosis { design, incident, .. } = self.diagnosis;
        match &suspect.status {
            Status::Reproduced(run) => design.sets("lease") && run.sighting.is_too_long_for(incident),
            // A team that has seen a lock without an expiry knows better than the lease that it gave.
            Status::RuledOut(_) => {
                self.replies.to(Question::Lock) != Some(Answer::Lock(LockState::Permanent))
            }
            _ => false,
        }
    }

    /// Returns the causes that fit the replies and one `further` answer, the best first.
    fn ordered(&self, further: Option<Answer>) -> Vec<&'a Suspect> {
        let answers = || self.replies.answers.iter().copied().chain(further);
        // A process that is gone renews nothing, so that leaves only the causes in which something else does.
        let has = |expected: Answer| answers().any(|answer| answer == expected);
        let [renewed, expiring] = [LockState::Renewed, LockState::Expiring].map(Answer::Lock);
        let has_other_renewer = has(renewed) && !self.look_alike(renewed, expiring) && has(Answer::OwnerGone);
        let fits = |suspect: &&Suspect| {
            !self.is_contradicted(suspect)
                && answers().all(|answer| self.allows(suspect, answer))
                && (!has_other_renewer || suspect.entry().renews_without_owner())
        };
        let mut causes: Vec<_> = self.diagnosis.suspects.iter().filter(fits).collect();
        // The sort is stable, so the number of public reports decides among equals.
        causes.sort_by_cached_key(|suspect| {
            let support = answers().chain(self.inferred()).filter(|answer| self.suggests(suspect, *answer));
            let unproven_design = suspect.is_design() && suspect.run().is_none();
            // The design itself comes first if it has reproduced the incident, and last if it has not.
            (!suspect.is_design() || unproven_design, unproven_design, Reverse(support.count()))
        });
        causes
    }

    /// Returns `true` if an answer is usual for a cause, or is the only one that the cause can give.
    fn suggests(&self, suspect: &Suspect, answer: Answer) -> bool {
        let is_only_sign =
            || !suspect.signs.is_empty() && suspect.signs.iter().all(|sign| self.look_alike(*sign, answer));
        suspect.entry().suggested_by.contains(&answer) || is_only_sign()
    }

    /// Returns `true` if a team cannot distinguish two answers by looking at the lock's store.
    fn look_alike(&self, one: Answer, other: Answer) -> bool {
        let (Answer::Lock(one), Answer::Lock(other)) = (one, other) else { return one == other };
        one == other || self.alike.iter().any(|states| states.contains(&one) && states.contains(&other))
    }

    /// Returns the answers that follow from the team's flags. They exclude nothing, because the runs have tested the
    /// timing.
    fn inferred(&self) -> impl Iterator<Item = Answer> {
        let Diagnosis { design, incident, lease_ns, .. } = self.diagnosis;
        let knows_lease = design.sets("lease") || !design.is_borrowed();
        let gap = incident.apart_ns.and_then(|apart_ns| match apart_ns {
            ..=SECOND => Some(Answer::AtOnce),
            _ if *lease_ns == 0 || !knows_lease => None,
            _ if apart_ns.unsigned_abs() < earliest_expiry_ns(*lease_ns) => Some(Answer::WithinLease),
            _ => Some(Answer::AfterLease),
        });
        let author = Library::of(design.row().lock).map(|_| Answer::Library);
        let errors =
            self.diagnosis.refusal().filter(|_| incident.symptom.is_outage()).map(|_| Answer::AcquiresFail);
        let replies = self.replies;
        [gap, author, errors].into_iter().flatten().filter(|answer| replies.to(answer.question()).is_none())
    }

    /// Returns `true` if the team has still to be asked a question, and can be.
    fn is_open(&self, question: Question) -> bool {
        let is_moot = match question {
            Question::Owner => self.replies.to(Question::Lock) == Some(Answer::Lock(LockState::Free)),
            Question::Gap => self.diagnosis.incident.apart_ns.is_some(),
            _ => false,
        };
        !(is_moot
            || self.replies.to(question).is_some()
            || self.replies.unknown.contains(&question)
            || self.inferred().any(|answer| answer.question() == question))
    }

    /// Returns the cost of a question: the sum of the positions at which each cause would stand once it has given its
    /// answer. A cause weighs more the more often it is reported.
    fn expected_position(&self, question: Question, causes: &[&Suspect]) -> f64 {
        let symptom = self.diagnosis.incident.symptom;
        let outcomes = Vec::from_iter(
            question.answers(symptom).into_iter().map(|answer| (answer, self.ordered(Some(answer)))),
        );
        let weighted_position = |suspect: &&Suspect| {
            // A cause gives one of the answers that suggest it or, if there is none, any that it allows.
            let has_usual_answer = outcomes.iter().any(|(answer, _)| self.suggests(suspect, *answer));
            let own =
                outcomes.iter().filter(|(answer, _)| !has_usual_answer || self.suggests(suspect, *answer));
            let positions: Vec<usize> = own
                .filter_map(|(_, order)| order.iter().position(|other| other.failure == suspect.failure))
                .collect();
            let mean = positions.iter().sum::<usize>() as f64 / positions.len().max(1) as f64;
            mean * (1 + suspect.failure.frequency(symptom)) as f64
        };
        causes.iter().map(weighted_position).sum()
    }

    /// Returns the status of a cause for this team. The design itself keeps its run, which alone says what is wrong
    /// with it.
    fn status_of(&self, suspect: &Suspect) -> Status {
        let Diagnosis { design, incident, .. } = self.diagnosis;
        let seen = self.replies.to(Question::Lock).or(self.replies.to(Question::Runs));
        let Some((run, seen)) = suspect.run().zip(seen).filter(|_| !suspect.is_design()) else {
            return suspect.status.clone();
        };
        let mut signs = suspect.signs.iter().filter(|sign| self.look_alike(**sign, seen));
        let is_example = signs.any(|sign| suspect.failure.is_example(run, *sign, design, incident.symptom));
        if is_example { suspect.status.clone() } else { Status::OtherAnswer }
    }
}
