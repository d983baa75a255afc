//! Finds the fields beside a grant which may say that the attempt failed after all.
//!
//! Some programs log the same message for every attempt, as in `Acquired lock x result=busy` or
//! `acquired=false`. Read as a grant, such a line would invent a double holder and accuse the service.
//! `unmapped` supplies the fields, and `mapping` turns the line into the gap `refused-grants`.

use fencepost_linear::event::Kind;

use super::datum::Datum;
use super::meaning::Meaning;
use super::phrase::{outcome, words};
use crate::options::Field;

/// The subject of a field, judging by its name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// Whether the client has the lock, as in `lockAcquired`, but not in `already_acquired`.
    Possession,
    /// The outcome of the attempt, or perhaps of the job, as in `result`, but not in `job.result`.
    Status,
}

impl Subject {
    /// Returns `None` for a field that says nothing about the attempt.
    fn of(name: &str) -> Option<Subject> {
        let words = words(name);
        // These words do not change the subject, as in `is_locked` or `http_status_code`.
        let is_qualifier =
            |word: &&String| ["is", "was", "lock", "lease", "http", "code"].contains(&word.as_str());
        let stem: String = words.iter().filter(|word| !is_qualifier(word)).map(String::as_str).collect();
        if ["acquired", "granted", "obtained", "locked", "got"].contains(&&*stem) {
            return Some(Subject::Possession);
        }
        // A synonym such as `status` or `result`. A field that is called `type` usually says what kind of
        // line it is.
        Meaning::of(&stem)
            .filter(|meaning| meaning.field == Field::Type && meaning.is_synonym)
            .map(|_| Subject::Status)
    }

    /// Returns `true` if this value, in lower case, may mean a failure.
    fn is_denied_by(self, value: &str) -> bool {
        // A grant can follow contention, and `info` is also a level.
        let is_negative = |word: &str| {
            !["contended", "info"].contains(&word) && matches!(outcome(word), Some(Kind::Fail | Kind::Info))
        };
        // `timed` is the first word of `timed out`.
        let is_failure = words(value).iter().any(|word| word == "timed" || is_negative(word));
        is_failure
            || match self {
                Subject::Possession => ["no", "0"].contains(&value),
                Subject::Status => {
                    value.parse().is_ok_and(|http_status: u16| (400..600).contains(&http_status))
                }
            }
    }
}

/// A field that reports an outcome.
struct OutcomeField<'r> {
    name: &'r str,
    subject: Subject,
    /// In lower case.
    value: String,
}

/// Returns the names of the fields that may deny a grant.
pub(super) fn denials<'r>(fields: impl Iterator<Item = (&'r str, &'r Datum<'r>)>) -> Vec<&'r str> {
    let outcomes: Vec<OutcomeField<'r>> = fields
        .filter_map(|(name, value)| {
            Some(OutcomeField { name, subject: Subject::of(name)?, value: value.plain().to_lowercase() })
        })
        .collect();
    // Beside `acquired=true`, a status is that of something else, such as the job.
    let is_confirmed =
        outcomes.iter().any(|field| field.subject == Subject::Possession && field.value == "true");
    let relevant = outcomes.iter().filter(|field| !is_confirmed || field.subject == Subject::Possession);
    relevant.filter(|field| field.subject.is_denied_by(&field.value)).map(|field| field.name).collect()
}
