//! The cues and feedback of the built-in lessons.

use super::Lesson;

/// The interactive form of a lesson's question.
pub(crate) struct Quiz {
    lesson: &'static str,
    /// A substring of the step at which the timeline waits for an answer.
    pub(crate) asked_at: &'static str,
    /// Substrings of the steps, including their actor, that the answer shows besides the key event and its consequence.
    pub(super) shown: &'static [&'static str],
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
        shown: &[],
        rebuttals: [
            "They do, but can a client read it while another is still working on it?",
            "Each write replaces the record, but includes every debit that its client read.",
        ],
    },
    Quiz {
        lesson: "pause",
        asked_at: "RESUMES",
        shown: &[],
        rebuttals: [
            "The write goes to the ledger, not to Redis.",
            "It checked before the pause. Its next instruction is the write.",
        ],
    },
    Quiz {
        lesson: "fence",
        asked_at: "ACCEPTS",
        shown: &[],
        rebuttals: [
            "The lease can expire between the response and the write.",
            "The ledger would be one more holder that can outlive its lease.",
        ],
    },
    Quiz {
        lesson: "late-write",
        asked_at: "RESUMES",
        shown: &["client-2 reads"],
        rebuttals: [
            "Redis granted it. The ledger knows only the tokens that writes have brought.",
            "The ledger only responds to requests, and does not know who holds the lock.",
        ],
    },
    Quiz {
        lesson: "plain-del",
        asked_at: "ACCEPTS",
        shown: &[],
        rebuttals: [
            "The second client believes so, but DEL does not check whose key it is.",
            "DEL removes a key. It grants nothing.",
        ],
    },
    Quiz {
        lesson: "lost-fsync",
        asked_at: "RESTARTS",
        shown: &["client-2 acquires"],
        rebuttals: [
            "Redis can refuse only if it finds the grant on its disk.",
            "The token counter is in the same file as the grant.",
        ],
    },
    Quiz {
        lesson: "redlock",
        asked_at: "IS KILLED",
        shown: &["client-2 concludes", "RESTARTS", "client-1 concludes"],
        rebuttals: [
            "They accept its key, but it needs three of the five.",
            "A release frees servers 4 and 5, which client-1 cannot reach.",
        ],
    },
    Quiz {
        lesson: "clock-jump",
        asked_at: "reads the ledger",
        shown: &[],
        rebuttals: [
            "The holder's key is on only three servers, and server 3 is one of them.",
            "The key on server 3 expires at once, before any renewal.",
        ],
    },
    Quiz {
        lesson: "failover",
        asked_at: "is replaced by",
        shown: &["IS PROMOTED"],
        rebuttals: [
            "The token counter is replicated no sooner than the grant.",
            "The new primary has no record of that lease.",
        ],
    },
    Quiz {
        lesson: "token-reuse",
        asked_at: "checks its lease",
        shown: &["IS PROMOTED"],
        rebuttals: [
            "That takes a single counter. Compare the tokens of the two holders.",
            "It cannot learn of the failover while it is partitioned.",
        ],
    },
    Quiz {
        lesson: "raft",
        asked_at: "LOSES POWER",
        shown: &["concludes", "IS ELECTED"],
        rebuttals: [
            "The old leader responded only after a majority had the grant.",
            "The lock is in the replicated log, which outlives a leader.",
        ],
    },
    Quiz {
        lesson: "raft-pause",
        asked_at: "RESUMES",
        shown: &["lease expires"],
        rebuttals: [
            "They cannot distinguish a pause from a crash, so the lease expires.",
            "The write goes to the ledger, not to etcd.",
        ],
    },
    Quiz {
        lesson: "row-lock",
        asked_at: "RESUMES",
        shown: &["ends client-2", "definitely failed"],
        rebuttals: [
            "It would have to go through a session that no longer exists.",
            "That would take a new transaction, which begins with a new read.",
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
            for shown in lesson.quiz().unwrap().shown {
                let is_shown =
                    take.moments.iter().any(|it| format!("{} {}", it.actor, it.text).contains(shown));
                assert!(is_shown, "{}: {shown}", lesson.name);
            }
            assert!(take.steps().any(|step| step.text.contains(cue)), "{}", lesson.name);
        }
    }
}
