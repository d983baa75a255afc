//! The output of Redis's `MONITOR`: one line per command, followed by the commands that its script has called.

mod keys;
mod suspects;

use super::frame::unwrap;
use super::{Fields, UNRELATED};
use crate::assumptions::Assumptions;
use crate::error::Error;
use crate::options::Options;
use crate::read::datum::Datum;
use crate::read::format::Sink;
use crate::read::source::Input;
use crate::read::{CONTINUE, Flow, STOP};
use keys::Keys;
use suspects::Suspects;

/// The memory that one key, attempt, operation or call of a script takes until the whole output is read, in bytes.
const ITEM_BYTES: usize = 512;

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
    fn parse(line: u64, text: &str) -> Option<Command> {
        let (time, rest) = text.trim_start().trim_start_matches('+').split_once(" [")?;
        let (seconds, micros) = time.split_once('.').filter(|it| it.0.len() == 10 && it.1.len() == 6)?;
        let time_us =
            i64::from(seconds.parse::<u32>().ok()?) * 1_000_000 + i64::from(micros.parse::<u32>().ok()?);
        let (origin, rest) = rest.split_once("] \"")?;
        let (database, client) = origin.split_once(' ')?;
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
        // With one key, these are the plain commands.
        if matches!((&*words[0], words.len()), ("msetnx", 3) | ("mget", 2)) {
            words[0].remove(0);
        }
        Some(Command { line, time_us, database: database.to_owned(), client: client.to_owned(), words })
    }

    fn word(&self, index: usize) -> &str {
        self.words.get(index).map_or("", |it| it)
    }

    /// Returns the keys that the command acts on, or the target of a rename.
    fn keys(&self) -> impl Iterator<Item = String> {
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

/// Reads the whole output before it passes on a record, because a later command can show that a `SET NX` was refused.
pub(super) fn records(
    input: Input<'_>,
    options: &Options,
    remarks: &mut Assumptions,
    sink: &mut Sink<'_>,
) -> Flow {
    let (mut keys, mut suspects) = (Keys::default(), Suspects::default());
    let (mut request, mut lines) = (Vec::<Command>::new(), 0);
    let _ = unwrap(input, remarks, &mut |line, frame| {
        lines += 1;
        match Command::parse(line, &frame.text[frame.stamp_bytes..]) {
            Some(command) if command.client == "lua" && !request.is_empty() => request.push(command),
            Some(command) => {
                let request = std::mem::replace(&mut request, vec![command]);
                keys.apply(&request);
                suspects.observe(&request);
            }
            None if frame.text.contains("] \"") => keys.unread.push((line, frame.text.clone())),
            None => {}
        }
        let items = keys.len() + suspects.len() + request.len();
        if items.saturating_mul(ITEM_BYTES) > options.budget.memory {
            Err(Error::TooLarge(items - 1))
        } else {
            CONTINUE
        }
    })?;
    keys.apply(&request);
    suspects.observe(&request);
    remarks
        .add("replies", "not shown by MONITOR, so a SET NX succeeded if its key was deleted or had expired");
    let mut unread = suspects.finish(|name| keys.is_lock(name));
    unread.append(&mut keys.unread);
    unread.sort_unstable();
    unread.dedup_by_key(|it| it.0);
    unread.iter().for_each(|(line, text)| remarks.leave_unread(*line, text));
    let unread = unread.len();
    let (operations, refused) = keys.finish();
    remarks.records.ignore("refused", refused);
    remarks
        .records
        .ignore(UNRELATED, u64::saturating_sub(lines, (operations.len() + unread) as u64 + refused));
    for operation in &operations {
        let record: Fields<'_> = vec![
            ("time_us".into(), Datum::Int(operation.time_us)),
            ("process".into(), operation.client.as_str().into()),
            ("f".into(), operation.f.into()),
            ("lock".into(), operation.key.as_str().into()),
        ];
        if sink(operation.line, &record, None)?.is_break() {
            return STOP;
        }
    }
    CONTINUE
}
