//! Removes the framing that a log collector puts around a program's lines, and keeps its time and its writer.
//!
//! ```text
//! Docker          {"log":"Obtained lock x\n","stream":"stdout","time":"2025-03-04T09:00:00Z"}
//! CRI runtime     2025-03-04T09:00:00Z stdout F Obtained lock x
//! kubectl         [pod/web-1/app] Obtained lock x
//! stern           web-1 app 2025-03-04T09:00:00Z Obtained lock x
//! Skaffold        [web-1 app] 2025-03-04T09:00:00Z Obtained lock x
//! Docker Compose  web-1  | Obtained lock x
//! journald        Mar 04 09:00:00 host-a billing[4711]: Obtained lock x
//! a table         2025-03-04 09:00:00,Obtained lock x,host-a     (below the header time,message,host)
//! ```
//!
//! Every reader of text gets its lines from [`unwrap`]. The writer matters because containers share process
//! IDs and thread names, so without it two holders would look like one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{Cursor, Read};

use fencepost_input::pattern::pattern;
use fencepost_input::source::Input;
use fencepost_linear::formats::{MAX_RECORD_BYTES, Problem};
use regex::Captures;

use super::line::MESSAGE_KEYS;
use crate::assumptions::Assumptions;
use crate::error::Error;
use crate::options::Field;
use crate::read::datum::{Datum, leaves, lookup};
use crate::read::lines::lines;
use crate::read::meaning::{Meaning, Part, is_level};
use crate::read::phrase::suggests_operation;
use crate::read::{CONTINUE, Flow, HEADER_ROWS, STOP, json};

/// A line as its program wrote it, and what the framing says about it.
#[derive(Clone, Default)]
pub(super) struct Frame {
    /// The name of the framing, for the report. `None` if the line has none.
    pub(super) kind: Option<&'static str>,
    /// The collector's timestamp.
    pub(super) time: Option<String>,
    /// The container, or the host and the process.
    pub(super) writer: Option<String>,
    /// The other fields of the framing, by their paths.
    pub(super) fields: Vec<(String, String)>,
    pub(super) text: String,
    /// The line with a framing that a pattern may describe itself.
    pub(super) raw: Option<String>,
    /// The length of the timestamp at the start of `text`, if a collector may have added it.
    pub(super) stamp_bytes: usize,
    /// `stdout` or `stderr`, if the framing says.
    stream: String,
    /// Whether the line continues in the next frame of its stream.
    is_partial: bool,
}

/// The two values of [`Frame::kind`] that other modules test for.
pub(super) const COMPOSE: &str = "Docker Compose";
pub(super) const TABLE: &str = "a table";

/// Removes ANSI colour codes such as `ESC[32m`.
fn without_colours(text: &str) -> Cow<'_, str> {
    if text.contains('\x1b') {
        pattern!(r"\x1b\[[0-9;]*m").replace_all(text, "")
    } else {
        Cow::Borrowed(text)
    }
}

/// Finds the time (group 1), the host (2) and the process ID (3) in the `short` formats of `journalctl`, as
/// in `Mar 04 09:00:00 host-a billing[4711]: `.
fn journal_header(text: &str) -> Option<Captures<'_>> {
    text.contains("]: ").then(|| {
        // The time may also be `2025-03-04T09:00:00+01:00`, `Tue 2025-03-04 09:00:00 CET` or
        // `1741078800.000000`.
        pattern!(
            r"^(?:[A-Z][a-z]{2} )??([A-Z][a-z]{2} [ 0-9][0-9] [0-9:.]{8,}|[0-9-]{10}T[0-9:.]{8,}(?:Z|[+-][0-9:]+)",
            r"|[0-9-]{10} [0-9:]{8} [A-Z]+|[0-9]{10}\.[0-9]{6}) ([^ ]+) [^ \[]+\[([0-9]+)\]: "
        )
        .captures(text)
    })?
}

pub(super) fn is_framed(line: &str) -> bool {
    Frame::of(line).kind.is_some()
}

/// Passes each line to `sink` without its framing. Container runtimes split long lines, so this joins the
/// pieces, under the number of the first.
pub(super) fn unwrap(
    input: Input<'_>,
    remarks: &mut Assumptions,
    sink: &mut dyn FnMut(u64, &Frame) -> Flow,
) -> Flow {
    // The unfinished line of each writer and stream, with its number. The pieces of different streams may
    // interleave.
    let mut partial: BTreeMap<(Option<String>, String), (u64, Frame)> = BTreeMap::new();
    let mut header = None;
    let flow = lines_or_objects(input, &mut |mut number, bytes| {
        // The strict conversion is several times faster.
        let line = str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed);
        if header.is_none() && number <= HEADER_ROWS as u64 {
            header = Header::of(&line);
        }
        let row = header.as_ref().and_then(|header| header.frame(&line));
        let mut frame = row.unwrap_or_else(|| Frame::of(&line));
        let stream = |frame: &Frame| (frame.writer.clone(), frame.stream.clone());
        if !partial.is_empty()
            && let Some((first_number, start)) = partial.remove(&stream(&frame))
        {
            remarks.records.ignore("continuing a split line", 1);
            number = first_number;
            frame = Frame { text: start.text + &frame.text, is_partial: frame.is_partial, ..start };
        }
        if frame.text.len() > MAX_RECORD_BYTES {
            return Err(Error::at(number, Problem::too_long()));
        }
        if frame.is_partial {
            partial.insert(stream(&frame), (number, frame));
            return CONTINUE;
        }
        sink(number, &frame)
    })?;
    // The file may end within a split line.
    for (number, frame) in partial.into_values().filter(|_| flow.is_continue()) {
        if sink(number, &frame)?.is_break() {
            return STOP;
        }
    }
    Ok(flow)
}

/// Passes each line to `sink`, or each object of JSON that is laid out on several lines or in an array.
fn lines_or_objects(mut input: Input<'_>, sink: &mut dyn FnMut(u64, &[u8]) -> Flow) -> Flow {
    /// Enough to see the first key after any usual indentation.
    const HEAD_BYTES: u64 = 64;
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    // `[{"…`, or a `{` that ends its line and is followed by a key.
    let is_json = pattern!(r#"^\s*(?:\[\s*\{\s*"|\{[ \r]*\n\s*")"#).is_match(&String::from_utf8_lossy(&head));
    let input = Input::with_capacity(input.capacity(), Box::new(Cursor::new(head).chain(input)));
    if is_json { json::split(input, &mut Assumptions::default(), sink) } else { lines(input, sink) }
}

/// The header of a table with a column of messages, as log viewers export it.
struct Header {
    delimiter: u8,
    names: Vec<String>,
    /// The index of the column of messages.
    message: usize,
}

impl Header {
    /// Reads a line such as `time,message,host`. Returns `None` if it is no header with a column of messages.
    fn of(line: &str) -> Option<Header> {
        // JSON has braces, and a timestamp has colons.
        if line.contains(['{', ':']) {
            return None;
        }
        [b',', b';', b'\t'].into_iter().find_map(|delimiter| {
            let names = cells(line, delimiter).filter(|names| names.len() > 1)?;
            let message =
                names.iter().position(|name| MESSAGE_KEYS.contains(&name.trim_start_matches('@')))?;
            Some(Header { delimiter, names, message })
        })
    }

    /// Reads a row. Returns `None` if it does not have the header's number of cells.
    fn frame(&self, line: &str) -> Option<Frame> {
        let cells = cells(line, self.delimiter).filter(|cells| cells.len() == self.names.len())?;
        let mut fields: Vec<_> = self.names.iter().cloned().zip(cells).collect();
        let (_, text) = fields.remove(self.message);
        // Kibana writes a hyphen for a missing value.
        fields.retain(|(_, value)| !["", "-"].contains(&value.as_str()));
        let is_time = |name: &str| Meaning::of(name).is_some_and(|meaning| meaning.field == Field::Time);
        let time_column = fields.iter().position(|(name, _)| is_time(name));
        let time = time_column.map(|index| fields.remove(index)).map(|(_, time)| time);
        Some(Frame { kind: Some(TABLE), time, fields, text, raw: Some(line.to_owned()), ..Frame::default() })
    }
}

/// Splits one line of CSV into its cells.
fn cells(line: &str, delimiter: u8) -> Option<Vec<String>> {
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .buffer_capacity(line.len() + 1)
        .from_reader(line.as_bytes());
    Some(reader.headers().ok()?.iter().map(|cell| cell.trim().to_owned()).collect())
}

impl Frame {
    /// Recognises the framing of one line. A container's prefix may be followed by a second framing.
    fn of(line: &str) -> Frame {
        let line = without_colours(line);
        let (mut frame, mut text) = (Frame::default(), &*line);
        if let Some(frame) = text.starts_with('{').then(|| Frame::of_json(text)).flatten() {
            return frame;
        }
        if let Some((kind, writer, rest)) = prefix(text) {
            frame.raw = Some(text.to_owned());
            (frame.kind, frame.writer, text) = (Some(kind), Some(writer.to_owned()), rest);
        }
        if let Some(parts) = journal_header(text) {
            frame.kind = Some("journald");
            (frame.time, frame.writer) =
                (Some(parts[1].to_owned()), Some(format!("{}/{}", &parts[2], &parts[3])));
            text = &text[parts[0].len()..];
        } else if let Some((time, rest)) =
            text.split_once(' ').filter(|(first_word, _)| is_collector_time(first_word))
        {
            // A CRI runtime writes the stream next, and then `P` for a partial line or `F` for a full one.
            let mut words = rest.splitn(3, ' ');
            match (words.next(), words.next().and_then(|tags| tags.split(':').next())) {
                (Some(stream @ ("stdout" | "stderr")), Some(tag @ ("P" | "F"))) => {
                    (frame.kind, frame.stream, frame.is_partial) =
                        (Some("a CRI runtime"), stream.to_owned(), tag == "P");
                    text = words.next().unwrap_or_default();
                }
                // `kubectl logs --timestamps` or the program itself has written this time, so it stays in the
                // text.
                _ => frame.stamp_bytes = time.len() + 1,
            }
            frame.time = Some(time.to_owned());
            if frame.stamp_bytes > 0 && rest.starts_with('{') {
                frame.kind = frame.kind.or(Some("a collector that adds timestamps"));
            }
        }
        Frame { text: text.to_owned(), ..frame }
    }

    /// Reads a line of Docker's `json-file` driver or of `journalctl -o json`.
    fn of_json(line: &str) -> Option<Frame> {
        let is_journal = line.contains("\"__REALTIME_TIMESTAMP\"");
        let record =
            (is_journal || line.contains("\"stream\"")).then(|| json::record(line.as_bytes(), 1).ok())??;
        let get = |name| lookup(&record, name).map(|value| value.plain().into_owned());
        let text = match lookup(&record, if is_journal { "MESSAGE" } else { "log" })? {
            Datum::Text(text) => text.to_string(),
            // journald writes a message with control characters as its bytes.
            Datum::List(bytes) => {
                let bytes: Vec<u8> =
                    bytes.iter().filter_map(|byte| u8::try_from(byte.integer()?).ok()).collect();
                String::from_utf8_lossy(&bytes).into_owned()
            }
            _ => String::new(),
        };
        let mut frame = if is_journal {
            let writer = ["_HOSTNAME", "CONTAINER_NAME", "_PID"]
                .into_iter()
                .filter_map(get)
                .reduce(|joined, part| format!("{joined}/{part}"));
            Frame { kind: Some("journald"), time: get("__REALTIME_TIMESTAMP"), writer, ..Frame::default() }
        } else {
            let others = leaves(&record)
                .into_iter()
                .filter(|(name, _)| !["log", "stream", "time"].contains(&name.as_str()))
                .map(|(name, value)| (name, value.plain().into_owned()));
            let (places, fields): (Vec<_>, Vec<_>) =
                others.partition(|(name, _)| Part::of(name) == Some(Part::Place));
            let writer =
                places.into_iter().map(|(_, place)| place).reduce(|joined, part| format!("{joined}/{part}"));
            // Docker ends only the last piece of a line with a line feed. A collector that adds the pod to
            // Docker's fields has also joined the pieces.
            let is_partial = !text.ends_with('\n') && writer.is_none();
            Frame {
                kind: Some("Docker"),
                time: get("time"),
                writer,
                fields,
                stream: get("stream")?,
                is_partial,
                ..Frame::default()
            }
        };
        let text = if frame.is_partial { &text } else { text.trim_end() };
        frame.text = without_colours(text).into_owned();
        Some(frame)
    }
}

/// Splits off the container that `kubectl logs --prefix`, stern, Skaffold or `docker compose logs` names. Returns
/// the name of the framing, the container, and the rest of the line.
fn prefix(line: &str) -> Option<(&'static str, &str, &str)> {
    if let Some((name, rest)) = line.strip_prefix("[pod/").and_then(|rest| rest.split_once(']')) {
        return Some(("kubectl", name, rest.strip_prefix(' ').unwrap_or(rest)));
    }
    if let Some(found) = pod_prefix(line) {
        return Some(found);
    }
    let (name, rest) = line.split_once(' ')?;
    let rest = rest.trim_start_matches(' ').strip_prefix("| ")?;
    // Compose numbers its containers, as in `web-1` or `shop_web_1`.
    let is_replica = name.rsplit_once(['-', '_']).is_some_and(|(_, number)| number.parse::<u16>().is_ok());
    // A logger may also separate its fields with bars, as in `info | …`, but it starts with a time, a level
    // or a class.
    let is_name = pattern!(r"^[a-z][a-z0-9_.@-]*$").is_match(name) && !is_level(name);
    (is_name || (is_replica && name.starts_with(char::is_alphabetic))).then_some((COMPOSE, name, rest))
}

/// Splits off the `[pod container]` of Skaffold, or the `pod container` of stern, which may follow a namespace.
///
/// A program's own line can open with such words too, so they count only before the header of a logger or before JSON.
fn pod_prefix(line: &str) -> Option<(&'static str, &str, &str)> {
    if !line.strip_prefix('[').unwrap_or(line).starts_with(|c: char| c.is_ascii_lowercase()) {
        return None;
    }
    // A controller ends the name of each pod with five random characters, or with its number.
    let found = pattern!(
        r"^(\[?)((?:[a-z][a-z0-9-]* )?[a-z][a-z0-9.-]*-(?:[a-z0-9]{5}|[0-9]+) ([a-z][a-z0-9-]*))(\]?) ",
        r"([IWEF][0-9]{4} |\[?[0-9]{2,4}[-/:][0-9]{2}[-/:]|\{|(?:time|ts|level)=)"
    )
    .captures(line)?;
    let (is_bracketed, container) = (!found[1].is_empty(), &found[3]);
    if is_bracketed == found[4].is_empty() || is_level(container) || suggests_operation(container, || true) {
        return None;
    }
    let kind = if is_bracketed { "Skaffold" } else { "stern" };
    Some((kind, found.get(2)?.as_str(), &line[found.get(5)?.start()..]))
}

/// Returns `true` for a timestamp in RFC 3339, as container runtimes write it.
fn is_collector_time(word: &str) -> bool {
    // The test for the `T` after the date spares most words the parser.
    word.as_bytes().get(10) == Some(&b'T') && chrono::DateTime::parse_from_rfc3339(word).is_ok()
}
