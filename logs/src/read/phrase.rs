//! Interprets the words with which applications log lock operations.
//!
//! There are two levels of certainty:
//!
//! - [`Phrase::of`] reads a short text such as `lock_acquired` or `Failed to release lock` as an operation.
//!   It must be right, because its result becomes an event, so it gives up at any unknown word.
//! - [`suggests_operation`] decides whether a sentence that nothing has read, such as `Stole lock x`, may be
//!   an operation. That only makes the line a gap, so it errs towards yes.

use fencepost_input::pattern::pattern;
use fencepost_linear::event::{F, Kind};

use super::datum::{Record, flattened};

/// A longer text is a sentence, which only a pattern can read.
const PHRASE_BYTES_MAX: usize = 64;

/// The words for a lock.
pub(super) const NOUNS: &[&str] = &["lock", "lease", "mutex", "leadership"];
/// Words that do not change the meaning of a phrase.
const FILLERS: &[&str] = &["the", "a", "to", "was", "is", "be", "could", "try", "distributed", "for"];
const SUCCESS: &[&str] = &["ok", "success", "successful", "successfully", "succeeded"];
pub(super) const FAILURE: &[&str] = &[
    "fail",
    "failed",
    "failure",
    "not",
    "cannot",
    "unable",
    "refused",
    "denied",
    "rejected",
    "busy",
    "contended",
];
/// Words for an indeterminate outcome: the operation may or may not have taken effect.
pub(super) const UNKNOWN: &[&str] = &["timeout", "error"];
/// Verbs that may report a change of hands, but are also common in other sentences.
pub(super) const VERBS: &[&str] = &[
    "got", "took", "taken", "taking", "dropped", "holding", "became", "gave", "won", "belongs", "mine",
    "ours",
];
/// Words that announce an operation, and state no outcome.
pub(super) const ATTEMPTS: &[&str] = &[
    "acquiring",
    "locking",
    "obtaining",
    "renewing",
    "extending",
    "attempt",
    "attempting",
    "trying",
    "wait",
    "waiting",
    "requested",
    "requesting",
    "retry",
    "retrying",
];

/// The meaning of a phrase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phrase {
    /// An operation, with its outcome if the words state it.
    Operation(F, Option<Kind>),
    /// The announcement of a release. The hold ends here, even if another line confirms it.
    Releasing,
    /// The announcement of any other operation, which changes nothing.
    Attempt,
}

impl Phrase {
    /// Returns `None` unless every word is understood: one more word can reverse the meaning.
    pub(super) fn of(text: &str) -> Option<Phrase> {
        // Most logs use these words, and have millions of them.
        match text {
            "acquired" => return Some(Phrase::Operation(F::Acquire, Some(Kind::Ok))),
            "released" => return Some(Phrase::Operation(F::Release, Some(Kind::Ok))),
            _ => {}
        }
        let words = (text.len() <= PHRASE_BYTES_MAX).then(|| words(text))?;
        let has = |list: &[&str]| words.iter().any(|word| list.contains(&&**word));
        let is_modifier = |word: &&String| {
            [NOUNS, FILLERS, SUCCESS, FAILURE, UNKNOWN, ATTEMPTS]
                .iter()
                .any(|list| list.contains(&word.as_str()))
        };
        let mut verbs = words.iter().filter(|word| !is_modifier(word));
        // A phrase has at most one other word, which is its verb. An everyday verb such as `got` counts only
        // beside a word for a lock. The past tense implies success.
        let (f, implied) = match (verbs.next().map(String::as_str), has(NOUNS)) {
            _ if verbs.next().is_some() => return None,
            (None, _) if has(ATTEMPTS) => return Some(Phrase::Attempt),
            (None, _) if has(&["lock"]) => (F::Acquire, None),
            (Some("acquire" | "trylock"), _) | (Some("obtain" | "get" | "acquisition"), true) => {
                (F::Acquire, None)
            }
            (Some("acquired" | "locked"), _) | (Some("obtained" | "granted" | "got"), true) => {
                (F::Acquire, Some(Kind::Ok))
            }
            (Some("renew" | "extend"), _) | (Some("refresh" | "renewal"), true) => (F::Renew, None),
            (Some("renewed" | "extended"), _) | (Some("refreshed"), true) => (F::Renew, Some(Kind::Ok)),
            (Some("release" | "unlock"), _) => (F::Release, None),
            (Some("released" | "unlocked"), _) | (Some("freed"), true) => (F::Release, Some(Kind::Ok)),
            (Some("releasing" | "unlocking"), _) if !has(FAILURE) && !has(UNKNOWN) => {
                return Some(Phrase::Releasing);
            }
            // The client stops believing, and does not know when the service freed the lock.
            (Some("lost"), _) if !has(FAILURE) => (F::Release, Some(Kind::Info)),
            _ => return None,
        };
        // The worst outcome wins, as in `acquire not successful`.
        let outcomes = [(FAILURE, Kind::Fail), (UNKNOWN, Kind::Info), (SUCCESS, Kind::Ok)];
        let stated = outcomes.into_iter().find(|(list, _)| has(list)).map(|(_, kind)| kind);
        Some(match f {
            F::Release if stated.is_none() && has(ATTEMPTS) => Phrase::Releasing,
            _ if stated.is_none() && has(ATTEMPTS) => Phrase::Attempt,
            f => Phrase::Operation(f, stated.or(implied)),
        })
    }
}

/// Reads a word for the outcome of an operation, in lower case.
pub(super) fn outcome(word: &str) -> Option<Kind> {
    match word {
        "invoke" => Some(Kind::Invoke),
        "ok" | "true" | "acquired" | "granted" | "renewed" | "released" => Some(Kind::Ok),
        "info" | "unknown" => Some(Kind::Info),
        _ if SUCCESS.contains(&word) => Some(Kind::Ok),
        _ if word == "false" || FAILURE.contains(&word) => Some(Kind::Fail),
        _ => UNKNOWN.contains(&word).then_some(Kind::Info),
    }
}

/// Returns `true` if a sentence may report that a lock changed hands. `names_lock` says that it mentions a
/// known lock.
pub(super) fn suggests_operation(text: &str, names_lock: impl Fn() -> bool) -> bool {
    /// The starts of the verbs that name an operation.
    const STEMS: &[&str] = &[
        "acquire",
        "releas",
        "unlock",
        "locked",
        "obtain",
        "grant",
        "lost",
        "freed",
        "reacquire",
        "stole",
        "steal",
        "takeover",
    ];
    // `got` and `gave` are missing, because a client may get an error or give up. Only `got the lock` is
    // clear.
    const SUCCESSES: &[&str] = &[
        "took", "stole", "obtained", "won", "became", "seized", "claimed", "broke", "forced", "ours", "mine",
    ];
    const REFUSALS: &[&str] =
        &["attempt", "attempting", "trying", "waiting", "failed", "not", "unable", "cannot", "error"];
    let words = words(text);
    let has = |list: &[&str]| words.iter().any(|word| list.contains(&&**word));
    let has_stem = |stems: &[&str]| words.iter().any(|word| stems.iter().any(|stem| word.starts_with(stem)));
    let first = |list: &[&str]| words.iter().position(|word| list.contains(&&**word));
    // In `took the lock after waiting` and `Got lock x after waiting 31s`, the refusal is over.
    let is_refusal = first(REFUSALS)
        .is_some_and(|refusal| first(SUCCESSES).is_none_or(|success| refusal < success))
        && !pattern!("(?i)got (?:the )?(?:lock|lease) [^ ]+ after ").is_match(text);
    // A refused acquire changes nothing, but even a failed release ends a hold.
    let is_harmless = is_refusal && !has_stem(&["releas", "unlock", "lost", "acquired", "locked"]);
    // In `Job orders took 35 ms`, the object of the verb is a quantity.
    let is_measured =
        |index: usize| words.get(index + 1).is_some_and(|next| next.starts_with(char::is_numeric));
    let has_verb = (0..words.len()).any(|index| VERBS.contains(&&*words[index]) && !is_measured(index));
    // Beside a word for a lock, even a verb with a quantity counts, as in `Got 1 lock: x`.
    let reports_change = has_stem(STEMS) || has_verb || has(NOUNS) && (has(VERBS) || takes_over(text));
    // `Released version 2` has the verb, but is about something else.
    let is_about_lock =
        || has(NOUNS) || has(&["locks", "locked", "leader", "holder", "unlock", "unlocked"]) || names_lock();
    reports_change && !is_harmless && is_about_lock()
}

/// Returns `true` if a text speaks of taking something by force, as in `Seized lock x` or
/// `Overwriting stale lock x`.
pub(super) fn takes_over(text: &str) -> bool {
    let stems = pattern!(
        "^(?:assum|break(?:ing|s)?$|broke$|claim.|forc|grab|hijack|inherited|overr|overw|preempt|promot|reclaim|seiz|steal|stole|takeover)"
    );
    words(text).iter().any(|word| stems.is_match(word))
}

/// Returns `true` if a record may report that a lock changed hands, as a whole or in any one value. A field
/// such as `attempt` would otherwise make the message beside it look like a refusal.
pub(super) fn record_suggests_operation(record: &Record<'_>, is_known: impl Fn(&str) -> bool) -> bool {
    let suggests = |text: &str| suggests_operation(text, || mentions(text, &is_known));
    suggests(&flattened(record)) || record.iter().any(|(_, value)| value.has_text(&suggests))
}

/// Returns `true` if the text directly before or after a verb denies it. The three expressions match
/// `not acquired`, `acquired=false` and `acquired by another process`.
pub(super) fn is_denied(before: &str, after: &str) -> bool {
    pattern!(r"(?i)(?:(?-u:\b)(?:not|never|cannot)|n't|(?:failed|unable) to)(?: be| been)?[ _]$")
        .is_match(before)
        || pattern!(r#"(?i)^"?[=:?] ?"?false"#).is_match(after)
        || pattern!(r"(?i)^ by (?:another|other|someone|a different) ").is_match(after)
}

/// Returns `true` if a sentence contains a known name.
pub(super) fn mentions(text: &str, is_known: impl Fn(&str) -> bool) -> bool {
    possible_names(text).any(is_known)
}

/// Replaces each known name with `_`, because its own words say nothing about what happened: a lock may be
/// called `queue`.
pub(super) fn without_names(text: &str, is_known: impl Fn(&str) -> bool) -> String {
    let mut rest = text;
    let mut kept = String::new();
    for name in possible_names(text).filter(|name| !name.is_empty()) {
        let (before, after) = rest.split_once(name).expect("the names are parts of the text, in order");
        kept.extend([before, if is_known(name) { "_" } else { name }]);
        rest = after;
    }
    kept + rest
}

/// Splits a text into the pieces that could be names. Unlike [`words`], it keeps `jobs:mail` and `job-1`
/// whole.
pub(super) fn possible_names(text: &str) -> impl Iterator<Item = &str> {
    let words = text
        .split([' ', '\t', '`', ';', '|', '<', '>', '"', '\'', '\\', '=', ',', '[', ']', '(', ')', '{', '}']);
    words.map(|word| word.trim_end_matches(['.', ':', '!']))
}

/// Splits `lock_acquired`, `Lock acquired!` or `LockAcquired` into words in lower case.
pub(super) fn words(text: &str) -> Vec<String> {
    let (mut words, mut previous) = (Vec::<String>::new(), ' ');
    for c in text.chars() {
        match words.last_mut() {
            _ if !c.is_alphanumeric() => {}
            Some(word) if previous.is_alphanumeric() && !(previous.is_lowercase() && c.is_uppercase()) => {
                word.push(c.to_ascii_lowercase());
            }
            _ => words.push(c.to_ascii_lowercase().into()),
        }
        previous = c;
    }
    words
}
