//! The questions that divide the causes of an incident. A person on call can answer each in a minute.

use std::str::FromStr;

use fencepost_input::nearest::did_you_mean;

use crate::failure::incident::{Symptom, SymptomKind};

/// One question about an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// The state of the lock during an outage.
    Lock,
    /// The order of two runs.
    Runs,
    /// The state of the process that took the lock.
    Owner,
    /// The time from the grant to the second run, or to the loss.
    Gap,
    /// The errors in the clients' logs.
    Errors,
    /// The event with which the incident began.
    Trigger,
    /// The way in which an outage ends.
    Ending,
    /// The number of processes that took part.
    Processes,
    /// The author of the lock's code.
    Author,
}

/// What the store shows of a lock during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockState {
    /// There is no lock, or only an expired one.
    Free,
    /// Its expiry falls.
    Expiring,
    /// Its expiry resets.
    Renewed,
    /// It has no expiry. The lock of a database session never has one.
    Permanent,
}

/// An answer to a question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`QUESTIONS` states the meaning of each")]
pub enum Answer {
    Lock(LockState),
    Overlapped,
    InTurn,
    NoGrant,
    OwnerGone,
    OwnerBusy,
    OwnerIdle,
    AtOnce,
    WithinLease,
    AfterLease,
    AcquiresFail,
    AcquireError,
    ReleaseError,
    NotOwner,
    RenewalError,
    RenewalRefused,
    JobError,
    NoErrors,
    Deployment,
    Failover,
    Load,
    Always,
    NoTrigger,
    Recovered,
    RestartHelps,
    RestartFails,
    OneProcess,
    TwoProcesses,
    OwnCode,
    Library,
}

/// An answer, its value for `--seen`, and its meaning as a clause.
type Choice = (Answer, &'static str, &'static str);

/// Each question, its value for `--unknown`, and its answers.
static QUESTIONS: &[(Question, &str, &[Choice])] = &[
    (
        Question::Lock,
        "lock",
        &[
            (Answer::Lock(LockState::Free), "free", "there is no lock, or it has expired"),
            (Answer::Lock(LockState::Expiring), "falls", "its expiry comes closer"),
            (Answer::Lock(LockState::Renewed), "resets", "its expiry moves forward"),
            (
                Answer::Lock(LockState::Permanent),
                "no-expiry",
                "it has no expiry, or a database session holds it",
            ),
        ],
    ),
    (
        Question::Runs,
        "runs",
        &[
            (Answer::Overlapped, "overlapped", "both were past the acquire at the same time"),
            (Answer::InTurn, "in-turn", "the second obtained the lock after the first had ended"),
            (Answer::NoGrant, "no-grant", "one of them never obtained the lock"),
        ],
    ),
    (
        Question::Owner,
        "owner",
        &[
            (Answer::OwnerGone, "owner-gone", "it no longer exists"),
            (Answer::OwnerBusy, "owner-busy", "it is still in the job"),
            (Answer::OwnerIdle, "owner-idle", "it is alive, but not in the job"),
        ],
    ),
    (
        Question::Gap,
        "gap",
        &[
            (Answer::AtOnce, "at-once", "within a second"),
            (Answer::WithinLease, "within-lease", "later, but well before the lease could end"),
            (Answer::AfterLease, "after-lease", "after about one lease, or later"),
        ],
    ),
    (
        Question::Errors,
        "errors",
        &[
            (
                Answer::AcquiresFail,
                "acquires-fail",
                "every acquire fails, with an error other than \"taken\"",
            ),
            (Answer::AcquireError, "acquire-error", "one acquire timed out, failed or was cancelled"),
            (Answer::ReleaseError, "release-error", "a release failed, or logged a warning"),
            (Answer::NotOwner, "not-owner", "only the release failed, with \"not the owner\""),
            (Answer::RenewalError, "renewal-error", "a renewal timed out, or the connection was lost"),
            (Answer::RenewalRefused, "renewal-refused", "a renewal found the lock expired or taken"),
            (Answer::JobError, "job-error", "the job itself failed"),
            (Answer::NoErrors, "no-errors", "no error, apart from finding the lock taken"),
        ],
    ),
    (
        Question::Trigger,
        "trigger",
        &[
            (Answer::Deployment, "deployment", "a deployment, restart or crash of a client or its host"),
            (Answer::Failover, "failover", "a failover, restart or network fault of the lock's store"),
            (Answer::Load, "load", "high load, or many contenders"),
            (Answer::Always, "always", "nothing, because it happens every time"),
            (Answer::NoTrigger, "no-trigger", "nothing, and it happens only now and then"),
        ],
    ),
    (
        Question::Ending,
        "ending",
        &[
            (Answer::Recovered, "recovered", "it ends by itself"),
            (Answer::RestartHelps, "restart-helps", "a restart of the application ends it"),
            (Answer::RestartFails, "restart-fails", "it outlasts a restart of the application"),
        ],
    ),
    (
        Question::Processes,
        "processes",
        &[
            (Answer::OneProcess, "one-process", "both ran in one process"),
            (Answer::TwoProcesses, "two-processes", "they ran in different processes"),
        ],
    ),
    (
        Question::Author,
        "author",
        &[
            (Answer::OwnCode, "own-code", "the team did"),
            (Answer::Library, "library", "it comes from a library"),
        ],
    ),
];

fn choices() -> impl Iterator<Item = (Question, Choice)> {
    QUESTIONS.iter().flat_map(|(question, _, choices)| choices.iter().map(|choice| (*question, *choice)))
}

impl Question {
    /// Returns the questions that a symptom has.
    pub fn all(symptom: Symptom) -> impl Iterator<Item = Question> {
        let questions = QUESTIONS.iter().map(|(question, ..)| *question);
        questions.filter(move |question| !question.answers(symptom).is_empty())
    }

    /// Returns the answers that the question has for a symptom.
    pub fn answers(self, symptom: Symptom) -> Vec<Answer> {
        let own = choices().filter(|(question, _)| *question == self);
        own.map(|(_, (answer, ..))| answer).filter(|answer| answer.applies_to(symptom)).collect()
    }

    /// Returns the value of `--unknown`.
    pub fn name(self) -> &'static str {
        QUESTIONS.iter().find(|(question, ..)| *question == self).map_or("", |(_, name, _)| name)
    }

    /// Returns the question as a sentence.
    pub fn text(self, symptom: Symptom) -> &'static str {
        match (self, symptom.kind()) {
            (Question::Lock, _) => "What does the lock look like now?",
            (Question::Runs, _) => "How did the two runs meet?",
            (Question::Owner, _) => "What has become of the process that took the lock?",
            (Question::Gap, SymptomKind::Loss) => "How long after its grant does the holder lose the lock?",
            (Question::Gap, _) => "How long after the first grant did the second run begin?",
            (Question::Errors, _) => "What did the clients log when it began?",
            (Question::Trigger, _) => "What came just before it?",
            (Question::Ending, _) => "How does the outage end?",
            (Question::Processes, _) => "Where did the two runs take place?",
            (Question::Author, _) => "Who wrote the code that takes and releases the lock?",
        }
    }
}

impl Answer {
    fn choice(self) -> (Question, Choice) {
        choices().find(|(_, (answer, ..))| *answer == self).expect("each answer belongs to a question")
    }

    /// Returns the question that it answers.
    pub fn question(self) -> Question {
        let (question, _) = self.choice();
        question
    }

    /// Returns the value of `--seen`.
    pub fn name(self) -> &'static str {
        let (_, (_, name, _)) = self.choice();
        name
    }

    /// Returns what the team has seen, as a clause.
    pub fn meaning(self) -> &'static str {
        let (_, (_, _, meaning)) = self.choice();
        meaning
    }

    /// Returns `true` if a team with this symptom can give the answer.
    pub fn applies_to(self, symptom: Symptom) -> bool {
        let kind = symptom.kind();
        match (self, self.question()) {
            // Two holders are not in turn.
            (Answer::InTurn, _) if symptom == Symptom::TwoHolders => false,
            (Answer::AcquiresFail | Answer::AcquireError | Answer::ReleaseError | Answer::JobError, _)
            | (_, Question::Lock | Question::Owner | Question::Ending) => kind == SymptomKind::Outage,
            (Answer::NotOwner | Answer::RenewalRefused, _) | (_, Question::Gap) => {
                kind != SymptomKind::Outage
            }
            (Answer::NoErrors, _) => kind != SymptomKind::Loss,
            (_, Question::Runs | Question::Processes) => kind == SymptomKind::Repeat,
            _ => true,
        }
    }
}

impl FromStr for Question {
    type Err = String;

    fn from_str(name: &str) -> Result<Question, String> {
        find(name, "questions", QUESTIONS.iter().map(|(question, name, _)| (*question, *name)).collect())
    }
}

impl FromStr for Answer {
    type Err = String;

    fn from_str(name: &str) -> Result<Answer, String> {
        find(name, "answers", choices().map(|(_, (answer, name, _))| (answer, name)).collect())
    }
}

/// Returns the value of this name, or else lists all names, which are those of `noun`.
fn find<T: Copy>(name: &str, noun: &str, named: Vec<(T, &'static str)>) -> Result<T, String> {
    named.iter().find(|(_, known)| *known == name).map(|(value, _)| *value).ok_or_else(|| {
        let names: Vec<&str> = named.iter().map(|(_, name)| *name).collect();
        let nearest = did_you_mean(name, names.clone()).map(|hint| hint + "\n").unwrap_or_default();
        format!("{nearest}the {noun} are {}", names.join(", "))
    })
}
