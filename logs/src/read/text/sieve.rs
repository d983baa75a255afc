//! Recognises the lines that have nothing to do with a lock, before they are parsed.
//!
//! Most lines of an application's log are of that kind, and taking one apart costs ten times as much as searching
//! it. The search errs towards keeping a line, because one that it skips is never looked at again.

use aho_corasick::AhoCorasick;
use fencepost_input::pattern::pattern;

use super::Locks;
use super::frame::Frame;

/// A search for the words by which a line that no pattern matches can still matter.
pub(super) struct Sieve {
    /// The names of the known locks, or `None` if there are too many to search for.
    names: Option<AhoCorasick>,
}

impl Sieve {
    pub(super) fn new(locks: &Locks) -> Sieve {
        Sieve { names: AhoCorasick::new(locks).ok() }
    }

    /// Returns `true` if a line may speak of a lock or of a time zone.
    pub(super) fn may_matter(&self, frame: &Frame) -> bool {
        // Every word that `phrase`, `mention` and `zones` look for has one of these parts.
        pattern!("(?i-u)lock|lea[sd]e|mutex|holder|zone|tz").is_match(&frame.text)
            || self.names.as_ref().is_none_or(|names| names.is_match(&frame.text))
    }
}
