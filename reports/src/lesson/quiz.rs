//! The parts of the lessons that only their page uses.

use super::Lesson;

/// The interactive form of a lesson's question.
pub(crate) struct Quiz {
    lesson: &'static str,
    /// A substring of the step at which the timeline waits for an answer.
    pub(crate) asked_at: &'static str,
    /// The feedback on each wrong choice, in order.
    rebuttals: [&'static str; 2],
}

impl Lesson {
    /// Returns `None` for a lesson that is not built in.
    pub(crate) fn quiz(&self) -> Option<&'static Quiz> {
        QUIZZES.iter().find(|quiz| quiz.lesson == self.name)
    }

    /// Explains why a choice is right or wrong.
    pub(crate) fn feedback(&self, choice: usize) -> &'static str {
        if choice == self.right {
            return self.because;
        }
        self.quiz().map_or("", |quiz| quiz.rebuttals[choice - usize::from(choice > self.right)])
    }
}

const QUIZZES: &[Quiz] = &[
    Quiz {
        lesson: "calm",
        asked_at: "after waiting",
        rebuttals: [
            "They do, but can a client read it while another is still working on it?",
            "Each write replaces the record, but includes every debit that its client read.",
        ],
    },
    Quiz {
        lesson: "pause",
        asked_at: "RESUMES",
        rebuttals: [
            "The write goes to the ledger, not to Redis.",
            "It checked before the pause. Its next instruction is the write.",
        ],
    },
    Quiz {
        lesson: "fence",
        asked_at: "ACCEPTS",
        rebuttals: [
            "The lease can expire between the response and the write.",
            "The ledger would be one more holder that can outlive its lease.",
        ],
    },
    Quiz {
        lesson: "late-write",
        asked_at: "RESUMES",
        rebuttals: [
            "Redis granted it. The ledger knows only the tokens that writes have brought.",
            "The ledger only responds to requests, and does not know who holds the lock.",
        ],
    },
    Quiz {
        lesson: "plain-del",
        asked_at: "ACCEPTS",
        rebuttals: [
            "The second client believes so, but DEL does not check whose key it is.",
            "DEL removes a key. It grants nothing.",
        ],
    },
    Quiz {
        lesson: "clock-jump",
        asked_at: "reads the ledger",
        rebuttals: [
            "The holder's key is on only three servers, and server 3 is one of them.",
            "The key on server 3 expires at once, before any renewal.",
        ],
    },
    Quiz {
        lesson: "failover",
        asked_at: "is replaced by",
        rebuttals: [
            "The token counter is replicated no sooner than the grant.",
            "The new primary has no record of that lease.",
        ],
    },
    Quiz {
        lesson: "token-reuse",
        asked_at: "checks its lease",
        rebuttals: [
            "That takes a single counter. Compare the tokens of the two holders.",
            "It cannot learn of the failover while it is partitioned.",
        ],
    },
];

#[cfg(test)]
mod tests {
    use crate::lesson::COURSE;

    #[test]
    fn every_lesson_waits_at_one_of_its_steps() {
        for lesson in COURSE {
            let take = lesson.take(&[], Some(lesson.knob[lesson.begins]), None).unwrap();
            let cue = lesson.quiz().unwrap().asked_at;
            assert!(take.steps().any(|step| step.text.contains(cue)), "{}", lesson.name);
        }
    }
}
