//! Distinguishes a request for a lock from its grant, in a line that a `--pattern` reads as an acquire.
//!
//! A server logs a statement when it arrives, and may then wait for the lock or refuse it. Such a line is
//! code, as in `SELECT pg_advisory_lock(7)`, or a command, as in `LOCK TABLES`, and it states no outcome.
//! Taking it for a grant would make every waiter a double holder, so `check` counts the overlaps of such a
//! log only as possible ones.

use std::ops::Range;

use fencepost_linear::event::{F, Kind};

use crate::read::phrase::{Phrase, VERBS, outcome, words};

/// Returns `true` if a line whose acquire is at `operation` may have been written before the grant.
pub(super) fn is_request(text: &str, operation: Range<usize>) -> bool {
    // Widen the match to whole words: from `lock` to `pg_advisory_lock`.
    let is_in_word = |c: char| c.is_alphanumeric() || "_/".contains(c);
    let start = text[..operation.start].trim_end_matches(is_in_word).len();
    let after = text[operation.end..].trim_start_matches(is_in_word);
    let name = &text[start..text.len() - after.len()];
    let phrases =
        || std::iter::once(Phrase::of(name)).chain(words(name).into_iter().map(|word| Phrase::of(&word)));
    // `lock_acquired` and `got_lock` report a result, although they look like code.
    let states_result = words(name).iter().any(|word| word.ends_with("ed") || VERBS.contains(&&**word))
        || phrases().any(|phrase| matches!(phrase, Some(Phrase::Operation(_, Some(_)))));
    // A match of several words may include the name of the lock, which says nothing.
    let verb = name.split(' ').next().unwrap_or_default();
    // `acquire` and `locking` leave the outcome open.
    let lacks_outcome =
        |text| matches!(Phrase::of(text), Some(Phrase::Attempt | Phrase::Operation(F::Acquire, None)));
    // `pg_advisory_lock`, `/v3/lock` or `lock(7)`
    let is_code = verb.contains(['_', '/', '(']) || (after.starts_with('(') && verb == name);
    let is_command = lacks_outcome(verb) && !verb.contains(char::is_lowercase);
    // A success may also follow the statement, as in `pg_try_advisory_lock(7) returned true`.
    (is_code || is_command || lacks_outcome(name))
        && !states_result
        && !words(after).iter().any(|word| outcome(word) == Some(Kind::Ok))
}
