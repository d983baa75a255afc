//! The fields beside a grant which may say that the attempt failed after all.

use fencepost_linear::event::Kind;

use super::datum::Datum;
use super::meaning::Meaning;
use super::phrase::{outcome, words};
use crate::options::Field;

/// What the name of a field promises about an attempt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// Whether the client has the lock, as in `lockAcquired`, but not in `already_acquired`.
    Possession,
    /// The outcome of the attempt, or perhaps of the job, as in `result`, but not in `job.result`.
    Status,
}

impl Subject {
    fn of(name: &str) -> Option<Subject> {
        let words = words(name);
        let is_qualifier =
            |word: &&String| ["is", "was", "lock", "lease", "http", "code"].contains(&word.as_str());
        let stem = String::from_iter(words.iter().filter(|it| !is_qualifier(it)).map(String::as_str));
        if ["acquired", "granted", "obtained", "locked", "got"].contains(&&*stem) {
            return Some(Subject::Possession);
        }
        // A field that is called `type` usually says what kind of line it is.
        Meaning::of(&stem).filter(|it| it.field == Field::Type && it.is_synonym).map(|_| Subject::Status)
    }

    /// Returns `true` if this value, in lower case, may mean a failure.
    fn is_denied_by(self, value: &str) -> bool {
        // A grant can follow contention, and `info` is also a level.
        let is_negative = |word: &str| {
            !["contended", "info"].contains(&word) && matches!(outcome(word), Some(Kind::Fail | Kind::Info))
        };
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

/// Returns the names of the fields that may deny a grant.
pub(super) fn denials<'r>(fields: impl Iterator<Item = (&'r str, &'r Datum<'r>)>) -> Vec<&'r str> {
    let outcomes =
        fields.filter_map(|(name, value)| Some((name, Subject::of(name)?, value.plain().to_lowercase())));
    let outcomes = Vec::from_iter(outcomes);
    // Beside `acquired=true`, a status is that of something else.
    let is_confirmed =
        outcomes.iter().any(|(_, subject, value)| *subject == Subject::Possession && value == "true");
    let relevant = outcomes.iter().filter(|(_, subject, _)| !is_confirmed || *subject == Subject::Possession);
    relevant.filter(|(_, subject, value)| subject.is_denied_by(value)).map(|it| it.0).collect()
}
