//! Classifies what a client says about a lock that another client holds, for `unmatched`.
//!
//! ```text
//! Lock x is held by a, retrying in 5s        Waits
//! Checking lock x                            Acts
//! Lock x passed to b                         MayTakeOver
//! Could not get lock x, running the job      MayTakeOver
//! ```
//!
//! No list of verbs has every way to report a takeover, so a line is suspect unless it shows that the client
//! is waiting. What a refused client does next is just as open-ended, so after a refusal only a clause that
//! goes ahead is suspect.
//!
//! The sentences come without the lock's name, because a lock called `queue` or `cleanup` would match the
//! word lists.

use fencepost_input::pattern::pattern;
use fencepost_linear::event::F;

use crate::read::phrase::{
    ATTEMPTS, FAILURE, NOUNS, Phrase, UNKNOWN, VERBS, is_denied, suggests_operation, takes_over, words,
};

/// The meaning of a client's line about a lock that it does not hold.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rival {
    /// It asks for the lock, has been refused, or backs off.
    Waits,
    /// It is doing something else to the lock, which is harmless only if that is how it asks for it.
    Acts,
    /// It may have taken the lock, or started the work without it.
    MayTakeOver,
}

impl Rival {
    /// Classifies a sentence that named the lock, without that name. Returns `None` if it is about something
    /// else.
    pub(super) fn of(sentence: &str) -> Option<Rival> {
        // In `Got the lock after waiting`, the wait is over, and only the other words can show a refusal.
        let sentence = &*pattern!("(?i)after (?:waiting|retrying|[0-9]+ (?:attempts|retries|tries))")
            .replace(sentence, "");
        let sentence_words = words(sentence);
        let has = |list: &[&str]| sentence_words.iter().any(|word| list.contains(&&**word));
        // A lock is often named after the data that it protects, so `Claimed 3 of orders` is not about the
        // lock.
        if !(has(NOUNS) || has(&["ownership", "owner", "critical", "exclusive"]) || is_waiting(sentence)) {
            return None;
        }
        let clauses: Vec<&str> = pattern!(r"[,;.!:] | \(| (?:and|but|so|then|-) ").split(sentence).collect();
        // `Checking lock x` reports no result yet, unlike `Lock x passed to b`.
        let is_ongoing = words(clauses[0]).iter().any(|word| word.ends_with("ing") || word == "acquire");
        // Besides a line that reports a result, these are suspect:
        // `Timed out waiting for lock x, proceeding`, `Retry 4 for lock x succeeded` and
        // `Finished waiting for lock x`.
        let is_suspect = !(is_ongoing || is_waiting(sentence))
            || clauses.iter().any(|clause| goes_ahead(clause) && !is_waiting(clause))
            || has(&["anyway", "regardless", "despite", "without", "succeeded", "me", "myself"])
            || ends_wait(sentence);
        Some(match (is_suspect, is_waiting(sentence)) {
            (true, _) => Rival::MayTakeOver,
            (false, true) => Rival::Waits,
            (false, false) => Rival::Acts,
        })
    }
}

/// Returns `true` if a sentence, without the name of its lock, reports a wait or a refusal, and yet goes
/// ahead.
pub(super) fn defies_refusal(sentence: &str) -> bool {
    // `held` is a waiter's word, but in `lock x held for 3 s` a former holder only reports how long it held
    // the lock.
    is_waiting(&sentence.replace("held for", "")) && Rival::of(sentence) == Some(Rival::MayTakeOver)
}

/// Returns `true` if a sentence, without the name of its lock, may announce an attempt, and claims nothing
/// more.
pub(super) fn is_attempt(sentence: &str) -> bool {
    // `Reacquired lock x, will retry the job` claims a grant, whatever else it says.
    let claims_operation = |word: regex::Match<'_>| {
        let (lower, before, after) =
            (word.as_str().to_lowercase(), &sentence[..word.start()], &sentence[word.end()..]);
        let is_operation = match Phrase::of(&format!("lock {lower}")) {
            Some(Phrase::Releasing | Phrase::Operation(F::Release | F::Renew, _)) => true,
            _ => VERBS.contains(&&*lower) || (lower.ends_with("ed") && suggests_operation(&lower, || true)),
        };
        // `already locked` and `locked by a` describe the holder.
        let is_state = before.ends_with("already ") || (lower == "locked" && after.starts_with(" by "));
        is_operation && !is_state && !is_denied(before, after)
    };
    matches!(Rival::of(sentence), Some(Rival::Waits | Rival::Acts))
        && !pattern!("[A-Za-z]+").find_iter(sentence).any(claims_operation)
}

/// Returns `true` for a phrase that has a waiter's word, and yet says the opposite.
fn ends_wait(sentence: &str) -> bool {
    // `Lock x is now held by b`, `Finished waiting for lock x`, `Force acquiring lock x`,
    // `Timed out, assuming the holder is dead`, `Ignoring stale lock x held by a`
    let phrases = pattern!(
        "(?i)now (?:held|owned)|(?:finished|done|stopped|no longer) wait|failing open|force.acquir|\
         assum.*(?:dead|stale|crash|abandon)|\
         (?:ignor|bypass|break|remov|overr)[a-z]+ (?:(?:the|stale|old|existing|expired) )*(?:lock|lease)"
    );
    phrases.is_match(sentence)
}

/// Returns `true` if a text reports an attempt, a refusal, the state of the holder, or that the client backs
/// off.
fn is_waiting(text: &str) -> bool {
    // The starts of words, as in `Skipping x: already running` or `Lock contention on x`, and then whole
    // words. `t` is what remains of `Couldn't` when it is split into words.
    let waiting_words = pattern!(
        "^(?:abort|already|another|attempt|back|block|cancel|conflict|conten[dt]|defer|exist|exit|expires|gave|giv|held|holder|\
         later|left|need|next|noth|occupied|owned|paus|pending|poll|postpon|queue|remain|request|requeu|resched|retr|return|\
         skip|sleep|someone|stand|status|still|timed|unavailable|until|wait)\
         |^(?:about|no|other|t|try|use|will)$"
    );
    let lists = [ATTEMPTS, FAILURE, UNKNOWN];
    let is_listed =
        |word: &String| waiting_words.is_match(word) || lists.iter().any(|list| list.contains(&&**word));
    // `Lock x TTL is 20s` describes the holder's lease.
    words(text).iter().any(is_listed) || pattern!("(?i)ttl (?:is|of) ").is_match(text)
}

/// Returns `true` if a clause says that the client removes the lock, disregards it, or starts the work.
fn goes_ahead(clause: &str) -> bool {
    // One line for each of the three: `evicted a`, `bypassing it`, `running the job`.
    let stems = pattern!(
        "^(?:broke|clean|clear|delet|destroy|evict|expir(?:ed|ing)|kick|kill|purg|recover|remov|replac|reset|revok|taking|\
         bypass|carry|ignor|\
         begin|continu|doing|enter|execut|go$|going|proceed|processing|resum|run(?:s|ning)?$|start|working|writing)"
    );
    takes_over(clause) || words(clause).iter().any(|word| stems.is_match(word))
}
