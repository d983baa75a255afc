//! What a verdict rests on: the choices made, the records used, and the gaps that may hide a violation.

use fencepost_input::pattern::pattern;
use fencepost_input::secrets::Secrets;

use crate::history::forced::ForcedUnlock;
use crate::options::Gap;
use crate::skipped::{Kinds, Skipped};

/// The reason for which a request for a lock is ignored.
pub(crate) const ATTEMPT: &str = "reporting an attempt";
/// The reason for which the records that the report quotes are ignored.
pub(crate) const MENTION: &str = "mentioning a lock";
/// The remedy for a line of text that was not understood.
pub(crate) const READ_IT: &str = "Read it with --pattern, or pass --allow unread-lines if it is none.";

/// One choice made in reading or checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assumption {
    /// The subject, such as `format`, `model`, `time`, `order`, `initial` or `ignored`.
    pub topic: &'static str,
    /// The choice, with the flag that changes it.
    pub text: String,
}

/// The account of a history's records: its lines, rows or objects, without blank ones and the header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// Number of records that were checked.
    pub used: u64,
    /// Each reason for which records were ignored, with their number.
    pub ignored: Vec<(&'static str, u64)>,
}

impl Records {
    /// Returns the number of records read.
    pub fn total(&self) -> u64 {
        self.used + self.ignored.iter().map(|(_, count)| count).sum::<u64>()
    }

    pub(crate) fn ignore(&mut self, reason: &'static str, count: u64) {
        match self.ignored.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, total)) => *total += count,
            None => self.ignored.extend((count > 0).then_some((reason, count))),
        }
    }
}

/// The conclusions that a blind spot puts in doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// Every conclusion, because operations are missing from the check.
    Verdict,
    /// Only the number of double holders.
    Holders,
}

/// A reason for which a check may have missed a violation.
#[derive(Clone, Debug)]
pub(crate) struct BlindSpot {
    /// The value of `--allow` that declares it harmless, if any can.
    pub(crate) gap: Option<Gap>,
    pub(crate) reach: Reach,
    /// One sentence, without its full stop.
    pub(crate) cause: String,
    /// The flags that settle it.
    pub(crate) advice: String,
}

/// Everything that a reading of the input rests on.
#[derive(Debug, Default)]
pub(crate) struct Assumptions {
    /// The distinct assumptions.
    pub(crate) list: Vec<Assumption>,
    pub(crate) records: Records,
    pub(crate) blind_spots: Vec<BlindSpot>,
    /// The first two time zones that ignored lines name, each with its line.
    pub(crate) zones: Vec<(u64, String)>,
    /// The lines, in order, at which a local time goes back as when daylight saving time ends.
    pub(crate) steps_back: Vec<u64>,
    /// The deletions that end no hold, but that an export must show.
    pub(crate) forced_unlocks: Vec<ForcedUnlock>,
    /// The ignored lines that mention a lock.
    pub(crate) kinds: Kinds,
    /// Number of ignored records in which a client asks for a lock or waits for it.
    pub(crate) attempts: u64,
    unread: Option<Skipped>,
    /// The lines that look like operations, but lie between the grant and the release of their writer.
    enclosed: Option<Skipped>,
    /// The fields that have put a grant in doubt.
    denials: Vec<String>,
}

impl Assumptions {
    pub(crate) fn add(&mut self, topic: &'static str, text: impl AsRef<str>) {
        let text = text.as_ref();
        if !self.list.iter().any(|known| known.topic == topic && known.text == text) {
            self.list.push(Assumption { topic, text: text.to_owned() });
        }
    }

    pub(crate) fn blind_spot(&mut self, gap: Gap, reach: Reach, cause: String, advice: &str) {
        self.blind_spots.push(BlindSpot { gap: Some(gap), reach, cause, advice: advice.to_owned() });
    }

    /// Ignores a record that looks like a lock operation, but was not understood.
    pub(crate) fn leave_unread(&mut self, line: u64, text: &str) {
        self.records.ignore("not understood", 1);
        Skipped::add(&mut self.unread, line, text);
    }

    /// Ignores records that look like lock operations, after later lines have failed to explain them.
    pub(crate) fn leave_all_unread(&mut self, lines: Option<Skipped>) {
        self.records.ignore("not understood", lines.as_ref().map_or(0, |lines| lines.count));
        Skipped::merge(&mut self.unread, lines, 0);
    }

    /// Ignores records that look like lock operations, but that a holder has written between its grant and its release.
    /// They cannot hide a double holder.
    pub(crate) fn enclose(&mut self, lines: Option<Skipped>) {
        self.records.ignore(MENTION, lines.as_ref().map_or(0, |lines| lines.count));
        Skipped::merge(&mut self.enclosed, lines, 0);
    }

    /// Ignores a record in which a client asks for a lock.
    pub(crate) fn note_attempt(&mut self) {
        self.records.ignore(ATTEMPT, 1);
        self.attempts += 1;
    }

    /// Notes a grant that may have been refused. Each field is named once, because one flag dismisses them all.
    pub(crate) fn doubt_grant(&mut self, line: u64, field: &str) {
        if self.denials.iter().any(|known| known == field) {
            return;
        }
        self.denials.push(field.to_owned());
        let cause =
            format!("The grant on line {line} may have been refused, judging by its field {}", quoted(field));
        let advice =
            "Pass --allow refused-grants if such attempts failed, or --field type= if they succeeded.";
        self.blind_spot(Gap::RefusedGrants, Reach::Verdict, cause, advice);
    }

    /// Notes the time zone that an ignored line names. Two different ones are enough to show that the writers disagree.
    pub(crate) fn note_zone(&mut self, line: u64, zone: &str) {
        let is_utc = |zone: &str| ["UTC", "GMT", "Etc/UTC", "Etc/GMT", "+00:00"].contains(&zone);
        let is_known = self.zones.iter().any(|(_, known)| known == zone || (is_utc(known) && is_utc(zone)));
        if !is_known && self.zones.len() < 2 {
            self.zones.push((line, zone.to_owned()));
        }
    }

    /// Adds what a reader has noted about one file, whose lines are numbered from `offset`.
    pub(crate) fn absorb(&mut self, remarks: Assumptions, offset: u64) {
        remarks.list.iter().for_each(|assumption| self.add(assumption.topic, &assumption.text));
        self.records.used += remarks.records.used;
        remarks.records.ignored.iter().for_each(|(reason, count)| self.records.ignore(reason, *count));
        self.steps_back.extend(remarks.steps_back.iter().map(|line| line + offset));
        self.forced_unlocks.extend(remarks.forced_unlocks.into_iter().map(|unlock| ForcedUnlock {
            line: unlock.line + offset,
            grant_line: unlock.grant_line + offset,
            ..unlock
        }));
        remarks.zones.iter().for_each(|(line, zone)| self.note_zone(line + offset, zone));
        self.kinds.absorb(remarks.kinds, offset);
        self.attempts += remarks.attempts;
        Skipped::merge(&mut self.unread, remarks.unread, offset);
        Skipped::merge(&mut self.enclosed, remarks.enclosed, offset);
    }

    /// Turns the unread records into a blind spot, except for the kinds that have proved to announce an attempt.
    pub(crate) fn report_unread(&mut self, advice: &str) {
        let grants = self.kinds.grants;
        let kinds = self.kinds.all.values_mut();
        let unread =
            Vec::from_iter(kinds.filter_map(|kind| Some((kind.is_attempt(grants), kind.suspects.take()?))));
        for (is_attempt, suspects) in unread {
            if is_attempt {
                self.records.ignore(ATTEMPT, suspects.count);
            } else {
                self.leave_all_unread(Some(suspects));
            }
        }
        if let Some(lines) = self.unread.take() {
            self.doubt_lines(lines, advice);
        }
    }

    /// Turns the holders' unread records into a blind spot, because one may be a release that explains an overlap.
    pub(crate) fn report_enclosed(&mut self) {
        let is_reported = self.blind_spots.iter().any(|spot| spot.gap == Some(Gap::UnreadLines));
        if let Some(lines) = self.enclosed.take().filter(|_| !is_reported) {
            self.doubt_lines(lines, READ_IT);
        }
    }

    fn doubt_lines(&mut self, Skipped { line, quote, count }: Skipped, advice: &str) {
        self.blind_spot(
            Gap::UnreadLines,
            Reach::Verdict,
            format!(
                "The record on line {line}{} may be a lock operation, but was not understood: {quote}",
                others(count)
            ),
            advice,
        );
    }
}

/// Mentions the other cases, after the first of `count` has been named.
pub(crate) fn others(count: u64) -> String {
    if count > 1 { format!(" (and {} more)", count - 1) } else { String::new() }
}

/// Quotes text from the input for a message. Of a long line, the end says more than the timestamp and the logger, unless
/// much follows its last word for a lock.
pub(crate) fn quoted(text: &str) -> String {
    const CHARS_MAX: usize = 160;
    // Redact before the cut, which could separate a secret from its name.
    let whole = Secrets::inherited().redact(text);
    let mut text: &str = &whole;
    let noun = pattern!(r"(?i-u)\b(?:lock|lease|mutex)\b").find_iter(text).last();
    // The quote ends half its length after that word, but not so early that it would be shorter than its limit.
    let end = noun.and_then(|noun| {
        let (after_noun, _) = text[noun.end()..].char_indices().nth(CHARS_MAX / 2)?;
        let (full_length, _) = text.char_indices().nth(CHARS_MAX)?;
        Some((noun.end() + after_noun).max(full_length))
    });
    text = &text[..end.unwrap_or(text.len())];
    let start = text.char_indices().rev().nth(CHARS_MAX - 1).map_or(0, |(at, _)| at);
    let shown: String = text[start..].chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let cut = |is_cut| if is_cut { "…" } else { "" };
    format!("`{}{shown}{}`", cut(start > 0), cut(end.is_some()))
}
