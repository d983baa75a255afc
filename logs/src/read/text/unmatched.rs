//! Classifies the lines that no `--pattern` matches, by what their writer does before and after them.
//!
//! A line that looks like an operation is a gap, which prevents a pass, because it may be a grant in other
//! words. Healthy logs have such lines too, so there are two exceptions:
//!
//! ```text
//! [a] Obtaining lock x    an attempt: its writer's grant or refusal follows
//! [a] Obtained lock x     (matched)
//! [a] Releasing lock x    enclosed: it lies within its writer's hold, so it cannot hide a holder
//! [b] Stole lock x        a gap
//! [a] Dropped lock x      (matched)
//! ```
//!
//! `pattern` passes on both the matched and the unmatched lines. Attempts are recognised per kind of line, so
//! this module only collects the evidence, and `Assumptions::report_unread` decides after the last file.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use fencepost_input::pattern::pattern;

use super::line::Line;
use super::rival::{Rival, defies_refusal, is_attempt};
use super::{Fields, Locks, Reading, UNRELATED};
use crate::assumptions::Assumptions;
use crate::options::Options;
use crate::read::datum::{Datum, lookup, summary};
use crate::read::meaning::is_level;
use crate::read::mention::{Mention, has_noun};
use crate::read::phrase::{mentions, possible_names, suggests_operation, takes_over, without_names};
use crate::skipped::Skipped;

/// Number of writers and of holds that are tracked. It bounds the memory.
const TRACKED_MAX: usize = 10_000;
/// Number of recent lines that may wait for their writer's grant. Each matched line scans all of them.
const PENDING_MAX: usize = 256;

/// The client of a matched line.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Client {
    /// Its container, process and thread, as far as no group has captured them.
    pub(super) writer: String,
    /// The whole words in which groups have captured its names.
    pub(super) names: Vec<String>,
}

/// A line that no pattern matches, but that may be an operation.
struct SuspectLine {
    /// The writer according to the line's header and framing.
    writer_by_header: String,
    /// The writer without what the header suggests, as a matched line has it if groups capture the client.
    writer_by_framing: String,
    content: String,
    /// The first known lock that it names. Empty if it names none, as is the name of the lock if patterns
    /// capture none.
    lock: String,
    /// The key of its kind: see `Mention::wording`.
    wording: String,
    /// Its time: see [`Line::seconds`].
    seconds: Option<f64>,
}

impl SuspectLine {
    /// Returns `true` if the client has written the line. Its captured names must be in `part` of the line.
    fn is_by(&self, client: &Client, part: &str) -> bool {
        let writer = if client.names.is_empty() { &self.writer_by_header } else { &self.writer_by_framing };
        *writer == client.writer && client.names.iter().all(|name| has_name(part, name))
    }

    /// Returns the words before any that is about the lock. A client that is named later may be the writer's
    /// rival, as `worker-a` is in `worker-b stole lock x from worker-a`.
    fn leading_words(&self) -> String {
        let is_neutral =
            |word: &&str| !(*word == self.lock && !word.is_empty() || suggests_operation(word, || true));
        possible_names(&self.content).take_while(is_neutral).collect::<Vec<_>>().join(" ")
    }
}

/// A grant whose release has not been read yet.
struct Hold {
    client: Client,
    /// The holder's lines that look like operations.
    suspects: Option<Skipped>,
    /// The time of the last of them.
    seconds: Option<f64>,
}

/// The holds and suspect lines that one file has shown so far.
#[derive(Default)]
pub(super) struct Unmatched {
    /// The writers that the headers of matched lines name.
    pub(super) writers: BTreeSet<String>,
    /// The latest grant of each lock, until its release.
    holds: BTreeMap<String, Hold>,
    /// The suspect lines whose writers have had no operation on their lock since.
    pending: VecDeque<SuspectLine>,
}

/// Returns `true` for a character that may continue the name of a client.
pub(super) fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || "-_".contains(c)
}

/// Returns `true` if a text has `name` as a whole word, so that `worker-1` is not found in `worker-12`.
fn has_name(text: &str, name: &str) -> bool {
    text.match_indices(name)
        .any(|(at, _)| !text[..at].ends_with(is_in_name) && !text[at + name.len()..].starts_with(is_in_name))
}

/// Splits a message into its header and its sentence, at the last separator or level before it speaks of a
/// lock. The words of a logger's name must not count as the writer's, as in
/// `INFO c.e.LockService - Waiting for lock x`.
fn split_header<'m>(message: &'m str, locks: &Locks) -> (&'m str, &'m str) {
    let names_lock = |text: &str| mentions(text, |name| locks.contains(name));
    let is_named = names_lock(message);
    let is_noun = |word: &str| word.chars().all(char::is_alphabetic) && has_noun(word);
    let is_header = |text: &str| if is_named { !names_lock(text) } else { !mentions(text, is_noun) };
    // `]`, ` - `, ` : `, ` | `, the end of a logger's name as in `app.locks: `, or a word in capitals that is
    // a level.
    let candidates = pattern!(r"\]| [-:|] |\.[A-Za-z_]+: |(?-u:\b)[A-Z]{3,}(?-u:\b)").find_iter(message);
    let separators = candidates
        .filter(|found| !found.as_str().starts_with(char::is_uppercase) || is_level(found.as_str()));
    let end =
        separators.map(|separator| separator.end()).take_while(|&end| is_header(&message[..end])).last();
    message.split_at(end.unwrap_or(0))
}

impl Unmatched {
    /// Tracks who holds a lock, from the fields of a matched line, and settles the suspect lines that this
    /// explains. `seconds` returns the time of the line.
    pub(super) fn observe_operation(
        &mut self,
        lock: &str,
        client: Client,
        fields: &Fields<'_>,
        seconds: impl Fn() -> Option<f64>,
        remarks: &mut Assumptions,
    ) {
        let value = |name| lookup(fields, name).and_then(Datum::text);
        let is_acquire = value("f") == Some("acquire");
        let is_grant = is_acquire && value("type") == Some("ok");
        if client.names.is_empty() && self.writers.len() < TRACKED_MAX {
            self.writers.insert(client.writer.clone());
        }
        remarks.kinds.grants += u64::from(is_grant);
        // A suspect line waits only for its writer's next operation. If that is an acquire, the line
        // announced it.
        let mut answered = BTreeSet::new();
        self.pending.retain(|suspect| {
            let is_own =
                (suspect.lock == lock || suspect.lock.is_empty()) && suspect.is_by(&client, &suspect.content);
            // The times are compared because log viewers export the newest line first.
            if is_own && is_acquire && suspect.seconds <= seconds() {
                answered.insert(suspect.wording.clone());
            }
            !is_own
        });
        for wording in answered {
            if let Some(kind) = remarks.kinds.get(&wording) {
                kind.is_answered = true;
                kind.grants += u64::from(is_grant);
            }
        }
        // A holder's suspect lines are harmless only if its own release follows them.
        let is_release = value("f") == Some("release");
        if (is_grant || is_release)
            && let Some(hold @ Hold { suspects: Some(_), .. }) = self.holds.remove(lock)
        {
            if is_release && hold.client == client && hold.seconds <= seconds() {
                remarks.enclose(hold.suspects);
            } else {
                remarks.leave_all_unread(hold.suspects);
            }
        }
        if is_grant && self.holds.len() < TRACKED_MAX {
            self.holds.insert(lock.to_owned(), Hold { client, suspects: None, seconds: None });
        }
    }

    /// Classifies a line in which a known client speaks of a lock that another holds. Returns `None` for any
    /// other line. `writer_fields` are the container, process and thread of the line.
    fn of_rival(&self, writer_fields: &Fields<'_>, sentence: &str) -> Option<Rival> {
        let writer = summary(writer_fields);
        let is_held_by_other =
            |name: &str| self.holds.get(name).is_some_and(|hold| hold.client.writer != writer);
        if !(self.writers.contains(&writer) && mentions(sentence, is_held_by_other)) {
            return None;
        }
        // `[b] Lock x is held by b` has a waiter's words, but names its own writer as the holder.
        let named_holder = sentence.rsplit_once(" by ").map_or("", |(_, name)| name);
        if mentions(named_holder, |word| writer_fields.iter().any(|(_, part)| part.text() == Some(word))) {
            return Some(Rival::MayTakeOver);
        }
        Rival::of(&without_names(sentence, |name| self.holds.contains_key(name)))
    }

    /// Classifies the line of this number, which no pattern matches, and accounts for it in `remarks` if it
    /// concerns a lock.
    pub(super) fn read(
        &mut self,
        number: u64,
        line: &Line<'_>,
        locks: &Locks,
        options: &Options,
        remarks: &mut Assumptions,
    ) -> Reading<'static> {
        let (is_lock, content) = (|name: &str| locks.contains(name), line.content());
        let is_suggestive = line.suggests_operation(is_lock);
        if !is_suggestive && Mention::find(&content, is_lock).is_none() {
            return Reading::Ignored(UNRELATED);
        }
        let mention = Mention::of(&content, is_lock);
        let (header, sentence) = split_header(&line.message, locks);
        let writer_fields = line.writer(header);
        let nameless = without_names(sentence, is_lock);
        // `Could not get lock x, running the job` is suspect from any client. The holder may be in another
        // file, and a client that defies it may never have had a grant.
        let defies = mention.is_explicit && defies_refusal(&nameless);
        let rival = if defies { Some(Rival::MayTakeOver) } else { self.of_rival(&writer_fields, sentence) };
        let is_attempt = is_attempt(&nameless);
        // `Waiting for lock x` shows that a file without operations is a standby's.
        let is_waiter = is_attempt && has_noun(sentence) && Rival::of(&nameless) == Some(Rival::Waits);
        remarks.attempts += u64::from(is_waiter && (mention.is_explicit || locks.is_empty()));
        if !is_suggestive && rival.is_none_or(|rival| rival == Rival::Waits) {
            mention.skip(number, remarks);
            return Reading::Counted;
        }
        mention.quote(number, remarks);
        let named_locks: BTreeSet<_> = possible_names(&content).filter(|name| is_lock(name)).collect();
        let suspect = SuspectLine {
            writer_by_header: summary(&writer_fields),
            writer_by_framing: summary(&line.writer("")),
            content: content.to_string(),
            lock: named_locks.first().copied().unwrap_or_default().to_owned(),
            wording: mention.wording,
            seconds: line.seconds(options),
        };
        // A hold of one lock does not excuse a line about a second. Nor does it excuse a takeover, because
        // the threads of a process may share one name, and one of them may take the lock from another.
        let may_be_enclosed = named_locks.len() <= 1 && !takes_over(&nameless);
        let is_own =
            |hold: &&mut Hold| may_be_enclosed && suspect.is_by(&hold.client, &suspect.leading_words());
        if let Some(hold) = self.holds.get_mut(&suspect.lock).filter(is_own) {
            Skipped::add(&mut hold.suspects, number, &content);
            hold.seconds = suspect.seconds;
        } else if let Some(kind) = remarks.kinds.get(&suspect.wording) {
            // The line stays suspect unless its kind turns out to announce attempts.
            Skipped::add(&mut kind.suspects, number, &content);
            kind.claims_more |= !is_attempt || rival == Some(Rival::MayTakeOver);
            self.pending.push_front(suspect);
            self.pending.truncate(PENDING_MAX);
        } else {
            // There are too many kinds to collect evidence on another.
            remarks.leave_unread(number, &content);
        }
        Reading::Counted
    }

    /// Ends the file. A line of a holder that never releases is a gap, because it may show that the hold
    /// lasted longer.
    pub(super) fn finish(self, remarks: &mut Assumptions) {
        for hold in self.holds.into_values() {
            remarks.leave_all_unread(hold.suspects);
        }
    }
}
