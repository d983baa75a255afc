//! Judges what a client says about a lock that another client holds.
//!
//! No list of verbs has every way to report a takeover. So the line counts as understood only if each of its clauses is
//! one that a waiter would write.

use crate::pattern::pattern;
use crate::read::phrase::{ATTEMPTS, FAILURE, NOUNS, UNKNOWN, words};

/// Returns `true` unless a sentence that names the lock is about something else, or about waiting and nothing else.
pub(super) fn may_take_over(sentence: &str) -> bool {
    let all = words(sentence);
    let has = |list: &[&str]| all.iter().any(|word| list.contains(&&**word));
    // A lock is often named after the data that it protects.
    if !(has(NOUNS) || has(&["ownership", "owner"]) || is_waiting(sentence)) {
        return false;
    }
    let mut clauses = pattern!(r"[,;.!] | (?:and|but|so|then|-) ").split(sentence);
    // `Checking the lock` only announces an attempt, unlike `proceeding` after a refusal.
    let is_attempt = |clause: &str| words(clause).iter().any(|word| word.ends_with("ing"));
    let starts_as_waiter = clauses.next().is_some_and(|it| is_waiting(it) || is_attempt(it));
    let is_only_fields =
        |clause: &str| clause.split(' ').all(|it| it.contains('=') || it.contains(char::is_numeric));
    let is_waiter = starts_as_waiter && clauses.all(|it| is_waiting(it) || is_only_fields(it));
    !is_waiter
        || has(&["anyway", "regardless", "without", "finished", "longer", "me", "myself"])
        || pattern!("(?i)now (?:held|owned)").is_match(sentence)
}

/// Returns `true` if a clause reports an attempt, a refusal, the state of the holder, or what a refused client does next.
fn is_waiting(clause: &str) -> bool {
    let is_known = pattern!(
        "^(?:abort|already|another|attempt|back|defer|exit|expires|giv|held|holder|later|left|need|next|noth|owned|\
         paus|poll|postpon|queue|remain|requeu|resched|retr|return|skip|sleep|someone|stand|still|timed|unavailable|until|wait)\
         |^(?:about|no|other|t|try|use|will)$"
    );
    let lists = [ATTEMPTS, FAILURE, UNKNOWN];
    words(clause)
        .iter()
        .any(|word| is_known.is_match(word) || lists.iter().any(|list| list.contains(&&**word)))
}
