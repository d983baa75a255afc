//! The interactive part of each built-in lesson: the step at which its timeline stops to ask the question, the steps
//! that the answer points to, and the feedback on each wrong choice.

use fencepost_checker::history::{End, EndCause, Entry, Event, F, Nemesis, Op, WorkerId};
use fencepost_reports::document::step::{Emphasis, Step};

use super::Lesson;
use crate::story::Story;

/// Selects the steps of a story by what happened in them, whatever their wording.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cue {
    /// An event of the history.
    Event(fn(&Event) -> bool),
    /// An election or a promotion, which a history does not record.
    Takeover,
    /// A request that corrupts the data.
    Anomaly,
}

/// Builds the cue for the events that match a pattern.
macro_rules! on {
    ($event:pat) => {
        Cue::Event(|event| matches!(event, $event))
    };
}

const ACQUIRE: Cue = on!(Event::Ok(Op { f: F::Acquire, .. }));
const ACQUIRE_BY_FIRST: Cue = on!(Event::Ok(Op { f: F::Acquire, worker: WorkerId(0), .. }));
const ACQUIRE_BY_SECOND: Cue = on!(Event::Ok(Op { f: F::Acquire, worker: WorkerId(1), .. }));
const RESUME: Cue = on!(Event::Nemesis(Nemesis::Resume { .. }));
const RESTART: Cue = on!(Event::Nemesis(Nemesis::Restart { .. }));

impl Cue {
    /// Returns `true` if it selects this step of the story of `entries`.
    pub(crate) fn selects(self, step: &Step, story: &Story, entries: &[Entry]) -> bool {
        match self {
            Cue::Takeover => story.is_takeover(step),
            Cue::Anomaly => step.emphasis == Emphasis::Anomaly,
            // These borrow the index of an entry that they do not describe.
            Cue::Event(_) if step.emphasis == Emphasis::Summary || story.is_takeover(step) => false,
            Cue::Event(is_wanted) => {
                entries.iter().any(|entry| entry.index == step.index && is_wanted(&entry.event))
            }
        }
    }
}

/// The interactive form of a lesson's question.
pub(crate) struct Quiz {
    /// The [`Lesson::name`] of its lesson.
    lesson: &'static str,
    /// The step at which the timeline waits for an answer.
    pub(crate) asked_at: Cue,
    /// The steps that the answer shows besides the key event and its consequence.
    pub(super) shown: &'static [Cue],
    /// The feedback on each wrong choice, in order.
    rebuttals: [&'static str; 2],
}

impl Lesson {
    /// Returns `None` for a lesson that is not built in.
    pub(crate) fn quiz(&self) -> Option<&'static Quiz> {
        QUIZZES.iter().find(|quiz| quiz.lesson == self.name)
    }

    /// Explains why the choice with this index is right or wrong. `templates/lessons.html` calls it.
    pub(crate) fn feedback(&self, choice: usize) -> &'static str {
        if choice == self.correct {
            return self.explanation;
        }
        // The rebuttals skip the correct choice.
        self.quiz().map_or("", |quiz| quiz.rebuttals[choice - usize::from(choice > self.correct)])
    }
}

const QUIZZES: &[Quiz] = &[
    Quiz {
        lesson: "calm",
        asked_at: ACQUIRE_BY_FIRST,
        shown: &[],
        rebuttals: [
            "They do, but can a client read it while another is still working on it?",
            "Each write replaces the record, but includes every debit that its client read.",
        ],
    },
    Quiz {
        lesson: "pause",
        asked_at: RESUME,
        shown: &[],
        rebuttals: [
            "The write goes to the ledger, not to Redis.",
            "It checked before the pause. Its next instruction is the write.",
        ],
    },
    Quiz {
        lesson: "fence",
        asked_at: Cue::Anomaly,
        shown: &[],
        rebuttals: [
            "The lease can expire between the response and the write.",
            "The ledger would be one more holder that can outlive its lease.",
        ],
    },
    Quiz {
        lesson: "late-write",
        asked_at: RESUME,
        shown: &[on!(Event::Ok(Op { f: F::Read, worker: WorkerId(1), .. }))],
        rebuttals: [
            "Redis granted it. The ledger knows only the tokens that writes have brought.",
            "The ledger only responds to requests, and does not know who holds the lock.",
        ],
    },
    Quiz {
        lesson: "plain-del",
        asked_at: on!(Event::Apply(_)),
        shown: &[],
        rebuttals: [
            "The second client believes so, but DEL does not check whose key it is.",
            "DEL removes a key. It grants nothing.",
        ],
    },
    Quiz {
        lesson: "lost-fsync",
        asked_at: RESTART,
        shown: &[ACQUIRE_BY_SECOND],
        rebuttals: [
            "Redis can refuse only if it finds the grant on its disk.",
            "The token counter is in the same file as the grant.",
        ],
    },
    Quiz {
        lesson: "redlock",
        asked_at: on!(Event::Nemesis(Nemesis::Kill { .. })),
        shown: &[ACQUIRE_BY_SECOND, RESTART, ACQUIRE_BY_FIRST],
        rebuttals: [
            "They accept its key, but it needs three of the five.",
            "A release frees servers 4 and 5, which client-1 cannot reach.",
        ],
    },
    Quiz {
        lesson: "clock-jump",
        asked_at: on!(Event::Ok(Op { f: F::Read, .. })),
        shown: &[],
        rebuttals: [
            "The holder's key is on only three servers, and server 3 is one of them.",
            "The key on server 3 expires at once, before any renewal.",
        ],
    },
    Quiz {
        lesson: "failover",
        asked_at: on!(Event::End(End { cause: EndCause::Forgotten, .. })),
        shown: &[Cue::Takeover],
        rebuttals: [
            "The token counter is replicated no sooner than the grant.",
            "The new primary has no record of that lease.",
        ],
    },
    Quiz {
        lesson: "token-reuse",
        asked_at: on!(Event::Check(_)),
        shown: &[Cue::Takeover],
        rebuttals: [
            "That takes a single counter. Compare the tokens of the two holders.",
            "It cannot learn of the failover while it is partitioned.",
        ],
    },
    Quiz {
        lesson: "raft",
        asked_at: on!(Event::Nemesis(Nemesis::PowerOff { .. })),
        shown: &[ACQUIRE, Cue::Takeover],
        rebuttals: [
            "The old leader responded only after a majority had the grant.",
            "The lock is in the replicated log, which outlives a leader.",
        ],
    },
    Quiz {
        lesson: "raft-pause",
        asked_at: RESUME,
        shown: &[on!(Event::End(End { cause: EndCause::Expired, .. }))],
        rebuttals: [
            "They cannot distinguish a pause from a crash, so the lease expires.",
            "The write goes to the ledger, not to etcd.",
        ],
    },
    Quiz {
        lesson: "row-lock",
        asked_at: RESUME,
        shown: &[
            on!(Event::End(End { cause: EndCause::Expired, .. })),
            on!(Event::Fail(Op { f: F::Write, .. })),
        ],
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
            let take = lesson.take(&[], Some(lesson.variants[lesson.initial_variant]), None).unwrap();
            let quiz = lesson.quiz().unwrap();
            for (index, cue) in quiz.shown.iter().enumerate() {
                let is_shown =
                    take.key_events.iter().any(|step| cue.selects(step, &take.story, &take.output.entries));
                assert!(is_shown, "{}: cue {index}", lesson.name);
            }
            assert!(take.position_of(quiz.asked_at).is_some(), "{}", lesson.name);
        }
    }
}
