//! Turns the output of Redis's `MONITOR` into lock operations.
//!
//! The output has one line per command, and shows no replies. The commands that a script calls follow it,
//! with `lua` for their client. A client's command and those calls are one *request*:
//!
//! ```text
//! 1773219720.200000 [0 10.0.0.1:4000] "SET" "orders" "f11e9ecf" "NX" "PX" "30000"     acquired, if free
//! 1773219721.200000 [0 10.0.0.1:4000] "EVALSHA" "51ab" "1" "orders" "f11e9ecf"        released
//! 1773219721.200001 [0 lua] "get" "orders"
//! 1773219721.200002 [0 lua] "del" "orders"
//! ```
//!
//! Every request goes to three readers. `keys` replays locks that use `SET NX`, and `hashes` reads locks such
//! as Redisson's. `suspects` finds the keys that may be locks of another kind, which become gaps.

mod hashes;
mod keys;
mod suspects;

use fencepost_input::source::Input;

use super::frame::unwrap;
use super::{Fields, Locks, UNRELATED};
use crate::assumptions::Assumptions;
use crate::error::Error;
use crate::options::Options;
use crate::read::datum::{Annotations, Datum};
use crate::read::format::Sink;
use crate::read::mention::Mention;
use crate::read::phrase::mentions;
use crate::read::{CONTINUE, Flow, STOP};
use hashes::Hashes;
use keys::Keys;
use suspects::{Suspects, is_named_like_a_lock};

/// An estimate of the memory that one key, attempt, operation or call of a script takes until the whole
/// output is read, in bytes. It enforces `--memory`.
const ITEM_BYTES: usize = 512;

/// A lock operation, in the words of an application's log.
struct Operation {
    line: u64,
    time_us: i64,
    client: String,
    /// `acquired`, `renewed` or `released`.
    f: &'static str,
    key: String,
    /// The lease of a grant, if it has one.
    lease_us: Option<i64>,
}

/// A line that yields no operation, with the text by which the report quotes it. Ordered by line.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct QuotedLine {
    line: u64,
    text: String,
}

/// One line of the output.
struct Command {
    line: u64,
    /// Microseconds since 1970.
    time_us: i64,
    database: String,
    /// The address of the connection, or `lua`.
    client: String,
    /// The name of the command, in lower case, and its arguments. They keep their escapes.
    words: Vec<String>,
}

impl Command {
    /// Parses a line such as `1773219720.200000 [0 10.0.0.1:4000] "DEL" "orders"`. Returns `None` for any
    /// other text.
    fn parse(line: u64, text: &str) -> Option<Command> {
        // The protocol starts each line with `+`, which a client other than redis-cli may keep.
        let (time, rest) = text.trim_start().trim_start_matches('+').split_once(" [")?;
        let (seconds, micros) =
            time.split_once('.').filter(|(seconds, micros)| seconds.len() == 10 && micros.len() == 6)?;
        let time_us =
            i64::from(seconds.parse::<u32>().ok()?) * 1_000_000 + i64::from(micros.parse::<u32>().ok()?);
        let (origin, rest) = rest.split_once("] \"")?;
        let (database, client) = origin.split_once(' ')?;
        // `start` is the offset of the word that is open, and `None` between words.
        let (mut words, mut start, mut is_escaped) = (Vec::new(), Some(0), false);
        for (at, byte) in rest.bytes().enumerate() {
            match (byte, start) {
                (b'"', Some(from)) if !is_escaped => {
                    words.push(rest[from..at].to_owned());
                    start = None;
                }
                (b'"', None) => start = Some(at + 1),
                _ => {}
            }
            is_escaped = byte == b'\\' && !is_escaped;
        }
        words.first_mut()?.make_ascii_lowercase();
        // With one key, `MSETNX` is `SETNX` and `MGET` is `GET`.
        if matches!((&*words[0], words.len()), ("msetnx", 3) | ("mget", 2)) {
            words[0].remove(0);
        }
        Some(Command { line, time_us, database: database.to_owned(), client: client.to_owned(), words })
    }

    /// Returns a word of the command, or an empty text if it has too few.
    fn word(&self, index: usize) -> &str {
        self.words.get(index).map_or("", |word| word)
    }

    /// Returns the keys that the command acts on, or the target of a rename.
    fn keys(&self) -> impl Iterator<Item = String> {
        // The indices of the words that are keys. `MSET` alternates keys and values.
        let (first, last, step) = match self.word(0) {
            "del" | "unlink" | "mget" | "exists" | "watch" => (1, usize::MAX, 1),
            "mset" | "msetnx" => (1, usize::MAX, 2),
            "rename" | "renamenx" => (2, 2, 1),
            _ => (1, 1, 1),
        };
        (first..=last.min(self.words.len() - 1)).step_by(step).map(|index| self.key(index))
    }

    /// Returns the name of the key at `index`, which is unique among all databases.
    fn key(&self, index: usize) -> String {
        if self.database == "0" {
            self.word(index).to_owned()
        } else {
            format!("{} (db {})", self.word(index), self.database)
        }
    }
}

pub(super) fn is_command(text: &str) -> bool {
    Command::parse(0, text).is_some()
}

/// The state of the three readers, and the lines that they have not turned into operations.
#[derive(Default)]
struct Server {
    keys: Keys,
    hashes: Hashes,
    suspects: Suspects,
    /// The lines of the requests that name a lock, in order.
    lock_lines: Vec<u64>,
    /// Those requests that could not have been an operation, such as a `GET` or a `TTL`.
    skipped: Vec<QuotedLine>,
}

impl Server {
    /// Returns the number of items that are kept in memory.
    fn len(&self) -> usize {
        self.keys.len() + self.hashes.len() + self.suspects.len() + self.skipped.len()
    }

    /// Applies a client's command, which is followed by those of its script.
    fn apply(&mut self, request: &[Command], locks: &Locks) {
        let items_before = self.keys.len();
        self.keys.apply(request);
        let hashes = self.hashes.apply(request);
        self.suspects.observe(request, &hashes);
        // Returns the verb and the key of the first call on an accepted key. The first argument of `EVAL` is
        // no key.
        let find_call = |accepts: &dyn Fn(&str) -> bool| {
            let mut calls =
                request.iter().filter(|call| !call.word(0).starts_with("eval") && call.words.len() > 1);
            calls.find_map(|call| Some((call.word(0), call.keys().find(|key| accepts(key))?)))
        };
        let known = find_call(&|key| locks.contains(key));
        let may_concern_lock =
            |key: &str| is_named_like_a_lock(key) || mentions(key, |name| locks.contains(name));
        // The request has been read if `keys` or `hashes` has kept something of it.
        let is_read = known.is_some() && (self.keys.len() > items_before || !hashes.is_empty());
        let Some((verb, key)) = known.or_else(|| find_call(&may_concern_lock)) else { return };
        self.lock_lines.extend(request.iter().map(|call| call.line));
        // A value may be the application's data, so only the key is quoted.
        self.skipped
            .extend((!is_read).then(|| QuotedLine { line: request[0].line, text: format!("{verb} {key}") }));
    }
}

/// Passes a record of each lock operation to `sink`.
///
/// Reads the whole output first, because a later command can show that a `SET NX` was refused.
pub(super) fn records(
    input: Input<'_>,
    locks: &Locks,
    options: &Options,
    remarks: &mut Assumptions,
    sink: &mut Sink<'_>,
) -> Flow {
    let (mut server, mut request, mut lines) = (Server::default(), Vec::<Command>::new(), 0_u64);
    let _ = unwrap(input, remarks, &mut |line, frame| {
        lines += 1;
        match Command::parse(line, &frame.text[frame.stamp_bytes..]) {
            Some(command) if command.client == "lua" && !request.is_empty() => request.push(command),
            // A client's command completes the request before it.
            Some(command) => server.apply(&std::mem::replace(&mut request, vec![command]), locks),
            // A damaged command may have been an operation.
            None if frame.text.contains("] \"") => {
                server.keys.unread.push(QuotedLine { line, text: frame.text.clone() });
            }
            None => {}
        }
        let items = server.len() + request.len();
        if items.saturating_mul(ITEM_BYTES) > options.budget.memory {
            Err(Error::TooLarge(items - 1))
        } else {
            CONTINUE
        }
    })?;
    server.apply(&request, locks);
    let Server { mut keys, hashes, suspects, lock_lines, skipped } = server;
    let mut hashes = hashes.finish();
    let mut unread =
        suspects.finish(|name| keys.is_lock(name) || hashes.names.contains(name), &hashes.companions);
    unread.append(&mut keys.unread);
    unread.sort_unstable();
    unread.dedup_by_key(|quoted| quoted.line);
    let (mut operations, refused) = keys.finish();
    if !operations.is_empty() {
        remarks.add(
            "replies",
            "not shown by MONITOR, so a SET NX succeeded if its key was deleted or had expired",
        );
    }
    operations.append(&mut hashes.operations);
    remarks.forced_unlocks.append(&mut hashes.forced_unlocks);
    operations.sort_by(|a, b| (a.line, &a.key).cmp(&(b.line, &b.key)));

    // Every line must be counted exactly once: as an operation, or with the reason for which it is ignored.
    let is_lock = |name: &str| locks.contains(name);
    let counted_before = remarks.records.total();
    for QuotedLine { line, text } in &unread {
        Mention::of(text, is_lock).leave_unread(*line, remarks);
    }
    let is_unread = |line: &u64| unread.binary_search_by_key(line, |quoted| quoted.line).is_ok();
    for QuotedLine { line, text } in skipped.iter().filter(|quoted| !is_unread(&quoted.line)) {
        Mention::of(text, is_lock).skip(*line, remarks);
    }
    remarks.records.ignore("refused", refused + hashes.refused);
    // The remaining lines are either the other calls of a request on a lock, or unrelated.
    let remaining = lines.saturating_sub(operations.len() as u64 + remarks.records.total() - counted_before);
    let noted =
        operations.iter().map(|operation| operation.line).chain(unread.iter().map(|quoted| quoted.line));
    let noted_elsewhere = noted.filter(|line| lock_lines.binary_search(line).is_err()).count();
    let unrelated = lines.saturating_sub((lock_lines.len() + noted_elsewhere) as u64).min(remaining);
    remarks.records.ignore("within lock requests", remaining - unrelated);
    remarks.records.ignore(UNRELATED, unrelated);

    for operation in &operations {
        let record: Fields<'_> = vec![
            ("time_us".into(), Datum::Int(operation.time_us)),
            ("process".into(), operation.client.as_str().into()),
            ("f".into(), operation.f.into()),
            ("lock".into(), operation.key.as_str().into()),
        ];
        let lease =
            |us: i64| Annotations { lease_ns: Some(us.saturating_mul(1_000)), ..Annotations::default() };
        if sink(operation.line, &record, operation.lease_us.map(lease).as_ref())?.is_break() {
            return STOP;
        }
    }
    CONTINUE
}
