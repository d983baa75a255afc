//! Turns the lines of an application's log into records.
//!
//! ```text
//! input    [pod/a/app] 2025-03-04T09:00:00Z INFO [main] Obtained lock orders
//! frame    removes kubectl's prefix, and keeps the container a/app and the time
//! line     finds the thread main
//! pattern  matches (?<acquire>Obtained) lock (?<lock>\S+)
//! record   f=acquire lock=orders container=a/app thread=main time=2025-03-04T09:00:00Z type=ok
//! ```
//!
//! Without `--pattern`, `library` reads the messages of client-go and ShedLock, and `monitor` the output of
//! Redis's `MONITOR`. The records then take the same path as those of JSON or CSV.
//!
//! A file is read several times: to detect its dialect, to collect the names of its locks, and for its
//! records. Every line that yields no record is counted with its reason, and one that may be an operation
//! becomes a gap.

mod election;
mod frame;
mod library;
mod line;
mod monitor;
mod pattern;
mod request;
mod rival;
mod sieve;
mod suggest;
mod unmatched;
mod unused;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use fencepost_input::source::{Input, Source};

use super::datum::{Annotations, Datum, lookup};
use super::format::Sink;
use super::mention::Mention;
use super::zones::announced;
use super::{CONTINUE, Flow, STOP};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::options::Options;
use election::Ends;
pub(crate) use library::Library;
pub(super) use line::MESSAGE_KEYS;
use line::{Line, LocalClock};
use pattern::{FileState, Patterns};
use sieve::Sieve;
pub(crate) use unused::{REST_OF_NAME, is_header_word, is_positional};

/// The fields of a record.
type Fields<'t> = Vec<(Datum<'t>, Datum<'t>)>;

/// The names of the locks in all files of a history.
type Locks = BTreeSet<String>;
/// Number of lock names by which other lines are recognised. It bounds the memory if each job has its own
/// lock.
const LOCKS_MAX: usize = 10_000;

/// What a first pass has learnt from all files of a history.
#[derive(Default)]
pub(super) struct Overview {
    locks: Locks,
    /// The kinds of timestamp that the operations have. Two kinds cannot be compared.
    time_ranks: BTreeSet<usize>,
}

/// A record from a line of text.
#[derive(Clone)]
struct Annotated<'t> {
    fields: Fields<'t>,
    /// `None` if the fields have been inferred from other lines.
    annotations: Option<Annotations<'t>>,
}

/// The result of reading one line.
enum Reading<'t> {
    /// The records of its operations. One line may end several holds.
    Records(Vec<Annotated<'t>>),
    /// One operation that is not the whole story, as when two writes have shared a line.
    Partial(Annotated<'t>),
    /// It is no operation, for the reason given.
    Ignored(&'static str),
    /// A request for a lock, or its refusal.
    Attempt,
    /// It is no operation, and the reader has accounted for it.
    Counted,
    /// It may be a lock operation, but is not understood.
    Unread,
}

/// The reason for which a line or a record that has nothing to do with locks is ignored.
pub(super) const UNRELATED: &str = "not about a lock";

/// The format of a log that consists of lines.
pub(super) struct Text {
    dialect: Dialect,
    /// The collectors whose framing was found, such as `Docker`.
    framings: BTreeSet<&'static str>,
    /// Whether the framing names a container or a host.
    names_writers: bool,
    /// The lines at which leaders stop. Empty unless this is a log of client-go.
    ends: Ends,
    pub(super) overview: Arc<Overview>,
}

/// The way in which the messages are read.
enum Dialect {
    Patterns(Patterns),
    Library(Library),
    /// JSON records inside a framing, or after lines of text.
    Records,
    /// No reader applies, so the lines can only be skipped or reported.
    Unknown,
}

impl Text {
    /// Returns `true` if a file that starts like JSON or CSV may be a log of messages instead.
    pub(super) fn may_apply(head: &[u8], options: &Options) -> bool {
        let head = String::from_utf8_lossy(head);
        let has_key = |key: &str| head.contains(&format!("\"{key}\""));
        // A history with invocations is a test's, even if it has a field such as `message`.
        let has_messages = MESSAGE_KEYS.iter().any(|key| has_key(key)) && !has_key("invoke");
        let is_text = || head.lines().any(|line| Library::of(line).is_some() || frame::is_framed(line));
        !options.patterns.is_empty() || has_messages || (!head.trim_start().starts_with('{') && is_text())
    }

    /// Detects the dialect and the framings. Reads up to the first line that settles them, or else the whole
    /// file.
    pub(super) fn detect(source: &Source<'_>, options: &Options) -> Result<Text> {
        let mut text = Text {
            dialect: Dialect::Unknown,
            framings: BTreeSet::new(),
            names_writers: false,
            ends: Ends::default(),
            overview: Arc::default(),
        };
        let (has_patterns, mut has_banner) = (!options.patterns.is_empty(), None);
        let _ = frame::unwrap(source.open()?, &mut Assumptions::default(), &mut |_, frame| {
            text.framings.extend(frame.kind);
            text.names_writers |= frame.writer.is_some();
            if has_patterns {
                return if frame.kind.is_some() { STOP } else { CONTINUE };
            }
            let line = Line::of(frame);
            if let Some(library) = Library::of(&line.message) {
                text.dialect = Dialect::Library(library);
                return STOP;
            }
            // Programs often print a few lines of text before their JSON log.
            let has_banner = *has_banner.get_or_insert(!frame.text.trim_start().starts_with(['{', '[']));
            if (frame.kind.is_some() || has_banner)
                && !line.json.is_empty()
                && frame.kind != Some(frame::TABLE)
            {
                text.dialect = Dialect::Records;
            }
            CONTINUE
        })?;
        if has_patterns {
            text.dialect = Dialect::Patterns(Patterns::new(options)?);
        }
        if text.library() == Some(Library::ClientGo) {
            text.ends = library::ends(source, options)?;
        }
        Ok(text)
    }

    /// Adds a file to the overview. Errors are dropped here, because the pass that reads its records reports them.
    pub(super) fn survey(&self, source: &Source<'_>, options: &Options, overview: &mut Overview) {
        let Overview { locks, time_ranks } = overview;
        let (Ok(input), remarks) = (source.open(), &mut Assumptions::default()) else { return };
        let mut add = |lock: Option<String>| {
            locks.extend(lock.filter(|name| !name.is_empty()));
            if locks.len() < LOCKS_MAX { CONTINUE } else { STOP }
        };
        let _ = match &self.dialect {
            Dialect::Patterns(patterns) => frame::unwrap(input, remarks, &mut |_, frame| {
                if !patterns.may_match(frame) {
                    return CONTINUE;
                }
                let line = Line::of(frame);
                if frame.time.is_some() && patterns.matches(&line) {
                    time_ranks.extend(line.time_rank(options));
                }
                add(patterns.lock(&line))
            }),
            Dialect::Library(Library::Redis) => self.records(input, options, remarks, &mut |_, record, _| {
                add(lookup(record, "lock").map(|lock| lock.plain().into_owned()))
            }),
            Dialect::Library(_) => frame::unwrap(input, remarks, &mut |_, frame| {
                add(library::lock(&Line::of(frame)).map(str::to_owned))
            }),
            Dialect::Records | Dialect::Unknown => CONTINUE,
        };
    }

    /// Returns `false` if nothing speaks against reading the file as plain JSON or CSV.
    pub(super) fn is_certain(&self) -> bool {
        // A row of a table with vertical bars may look like a line of Docker Compose.
        !matches!(self.dialect, Dialect::Unknown)
            || self.framings.iter().any(|framing| ![frame::COMPOSE, frame::TABLE].contains(framing))
    }

    pub(super) fn library(&self) -> Option<Library> {
        if let Dialect::Library(library) = self.dialect { Some(library) } else { None }
    }

    /// Returns `true` if the lines may come from several writers, each in its own order.
    pub(super) fn has_writers(&self) -> bool {
        self.names_writers || self.library().is_some()
    }

    /// Explains why no line of a source was read as an operation.
    pub(super) fn explain_emptiness(&self, source: &Source<'_>) -> Error {
        let is_redis = self.library() == Some(Library::Redis);
        let hint = if is_redis {
            "; only locks that use SET NX, or a hash as Redisson's RLock does, are read"
        } else {
            ""
        };
        match self.dialect {
            Dialect::Library(library) => {
                Error::new(format!("this {library} shows no grant and no release{hint}"))
            }
            Dialect::Patterns(_) => suggest::error("no line matches --pattern as a lock operation", source),
            Dialect::Records | Dialect::Unknown => explain_unknown(source),
        }
    }

    /// Passes the record of each operation to `sink`, and accounts for all other lines in `remarks`.
    pub(super) fn records(
        &self,
        input: Input<'_>,
        options: &Options,
        remarks: &mut Assumptions,
        sink: &mut Sink<'_>,
    ) -> Flow {
        let Overview { locks, time_ranks } = &*self.overview;
        if self.library() == Some(Library::Redis) {
            return monitor::records(input, locks, options, remarks, sink);
        }
        // `frame::unwrap` borrows `remarks`, so the lines are accounted for separately and added at the end.
        let (mut pattern_state, mut line_remarks) = (FileState::new(locks), Assumptions::default());
        let is_lock = |name: &str| locks.contains(name);
        let (mut clock, sieve) = (LocalClock::default(), Sieve::new(locks));
        let flow = frame::unwrap(input, remarks, &mut |number, frame| {
            if let Dialect::Patterns(patterns) = &self.dialect
                && !(sieve.may_matter(frame)
                    || patterns.may_match(frame)
                    || clock.may_have_moved(frame, options))
            {
                line_remarks.records.ignore(UNRELATED, 1);
                return CONTINUE;
            }
            // If only some messages have a time of their own, the collector's is the one that all lines share.
            let line = Line { prefers_collector: time_ranks.len() > 1, ..Line::of(frame) };
            line_remarks.steps_back.extend(clock.goes_back(&line, options).then_some(number));
            let reading = match &self.dialect {
                Dialect::Patterns(patterns) => patterns
                    .read(number, &line, options, &mut pattern_state, &mut line_remarks)
                    .map_err(|cause| Error::at(number, cause))?,
                Dialect::Library(library) => library::read(*library, number, &line, &self.ends, options),
                Dialect::Records if !line.json.is_empty() => Reading::Records(vec![line.to_record()]),
                Dialect::Records | Dialect::Unknown if line.suggests_operation(is_lock) => Reading::Unread,
                Dialect::Records | Dialect::Unknown => Reading::Ignored(UNRELATED),
            };
            // A start-up line such as `user.timezone=Europe/Berlin` may be the only sign of the writer's
            // zone.
            if matches!(reading, Reading::Ignored(_) | Reading::Counted)
                && let Some(zone) = announced(&frame.text)
            {
                line_remarks.note_zone(number, zone);
            }
            match reading {
                Reading::Ignored(UNRELATED) => match Mention::find(&line.content(), is_lock) {
                    Some(mention) => mention.skip(number, &mut line_remarks),
                    None => line_remarks.records.ignore(UNRELATED, 1),
                },
                Reading::Ignored(reason) => line_remarks.records.ignore(reason, 1),
                Reading::Attempt => line_remarks.note_attempt(),
                Reading::Counted => {}
                Reading::Unread => {
                    Mention::of(&line.content(), is_lock).leave_unread(number, &mut line_remarks)
                }
                Reading::Partial(record) => {
                    line_remarks.leave_unread(number, &line.content());
                    return sink(number, &record.fields, record.annotations.as_ref());
                }
                Reading::Records(records) => {
                    for record in records {
                        if sink(number, &record.fields, record.annotations.as_ref())?.is_break() {
                            return STOP;
                        }
                    }
                }
            }
            CONTINUE
        });
        pattern_state.unmatched.finish(&mut line_remarks);
        remarks.absorb(line_remarks, 0);
        flow
    }
}

/// Explains that a source has no lock operation in a known form.
pub(super) fn explain_unknown(source: &Source<'_>) -> Error {
    let problem = "found no lock operations: not as fields of JSON or CSV, and not as messages of\n\
                   client-go, ShedLock or redis-cli monitor";
    suggest::error(problem, source)
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.dialect {
            Dialect::Library(library) => library.fmt(f)?,
            Dialect::Patterns(_) => f.write_str("text, read with --pattern")?,
            Dialect::Records => f.write_str("JSON Lines")?,
            Dialect::Unknown => f.write_str("text")?,
        }
        self.framings.iter().try_for_each(|framing| write!(f, ", from {framing}"))
    }
}
