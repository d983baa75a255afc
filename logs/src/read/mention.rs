//! Finds the lines that mention a lock, and reduces each to the wording that it shares with others of its
//! kind.
//!
//! No rule can tell every takeover from a harmless remark, so the report quotes one skipped line of each kind
//! for the user to read. `[worker-1] Waited 30 s for lock orders` and `[worker-2] Waited 4 s for lock mail`
//! are of one kind, with the wording `Waited s for lock`.

use fencepost_input::pattern::pattern;

use super::phrase::{NOUNS, mentions, possible_names, words};
use crate::assumptions::{Assumptions, MENTION};
use crate::skipped::Skipped;

/// A text that has the name of a lock, or a word for one.
pub(super) struct Mention<'t> {
    text: &'t str,
    /// The plain words, without the times, numbers, threads and names that differ from line to line.
    pub(super) wording: String,
    /// Whether it has both the name of a lock and a word for one, so that it is no coincidence.
    pub(super) is_explicit: bool,
}

/// Returns `true` if a text has a word for a lock, such as `lease` or `locks`, but not `block`.
pub(super) fn has_noun(text: &str) -> bool {
    // Most lines have none, and need not be split.
    pattern!("(?i-u)lock|lea[sd]e|mutex").is_match(text)
        && words(text).iter().any(|word| NOUNS.contains(&word.strip_suffix('s').unwrap_or(word)))
}

impl<'t> Mention<'t> {
    /// Returns `None` if a text neither names a known lock nor has a word for one.
    pub(super) fn find(text: &'t str, is_lock: impl Fn(&str) -> bool) -> Option<Self> {
        (mentions(text, &is_lock) || has_noun(text)).then(|| Mention::of(text, is_lock))
    }

    /// Describes a text as a mention, even if it has neither a name nor a word for a lock.
    pub(super) fn of(text: &'t str, is_lock: impl Fn(&str) -> bool) -> Self {
        // A word in square brackets, such as `[main]`, is usually the thread.
        let unthreaded = pattern!(r"\[[^\] ]*\]").replace_all(text, " ");
        let is_plain = |word: &&str| word.chars().all(|c| c.is_alphabetic() || c == '_') && !is_lock(word);
        let plain = possible_names(&unthreaded).filter(|word| !word.is_empty()).filter(is_plain);
        let wording = plain.collect::<Vec<_>>().join(" ");
        Mention { text, wording, is_explicit: mentions(text, &is_lock) && has_noun(text) }
    }

    /// Keeps the line for the report, without counting it as a record.
    pub(super) fn quote(&self, line: u64, remarks: &mut Assumptions) {
        if let Some(kind) = remarks.kinds.get(&self.wording) {
            Skipped::add(&mut kind.lines, line, self.text);
            kind.is_explicit |= self.is_explicit;
        }
    }

    /// Ignores the line, and keeps it for the report.
    pub(super) fn skip(&self, line: u64, remarks: &mut Assumptions) {
        remarks.records.ignore(MENTION, 1);
        self.quote(line, remarks);
    }

    /// Reports the line as a gap, because it may be an operation, and keeps it for the report.
    pub(super) fn leave_unread(&self, line: u64, remarks: &mut Assumptions) {
        remarks.leave_unread(line, self.text);
        self.quote(line, remarks);
    }
}
