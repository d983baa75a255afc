//! Operations as Jepsen prints them: `3  :invoke  :cas  [2 4]`, after a logger's prefix or, in `history.txt`, alone.

use super::edn::value;
use super::{Problem, ReadError};
use crate::event::{Event, F, Kind, Process, Value};

/// The namespaces from which Jepsen logs operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// A parser for the lines of a `jepsen.log`, of Jepsen's console output or of a `history.txt`.
#[derive(Debug, Default)]
pub struct LogParser {
    /// Whether operations have a logger's prefix. If so, those without one are quotations in the analysis.
    has_prefix: bool,
}

impl LogParser {
    /// Parses the next line, whose 1-based number is `line`. Returns `None` if it is not an operation.
    ///
    /// # Errors
    /// Fails if the line is a client's operation and is malformed.
    pub fn parse(&mut self, bytes: &[u8], line: u64) -> Result<Option<Event>, ReadError> {
        let text = String::from_utf8_lossy(bytes);
        let logged = LOGGERS.iter().find_map(|logger| text.split_once(logger));
        let logged = logged
            .and_then(|(_, rest)| head(rest.strip_prefix(" - ").or(rest.strip_prefix(": ")).unwrap_or(rest)));
        self.has_prefix |= logged.is_some();
        let Some((process, kind, rest)) = (if self.has_prefix { logged } else { head(&text) }) else {
            return Ok(None);
        };
        let (f, rest) = word(rest);
        let column = (text.len() - rest.len() + 1) as u64;
        let invalid = |problem| ReadError { line, column, problem };
        let (written, error) = rest.trim().split_once('\t').unwrap_or((rest.trim(), ""));
        let value = match process {
            Process::Nemesis => value(written).unwrap_or_else(|_| Value::text(written)),
            _ if f.is_empty() => return Err(invalid(Problem::CutOff)),
            _ if written.contains(char::REPLACEMENT_CHARACTER) && str::from_utf8(bytes).is_err() => {
                return Err(invalid(Problem::Unexpected("invalid UTF-8".to_owned())));
            }
            _ => value(written).map_err(|message| invalid(Problem::Unexpected(message)))?,
        };
        let (value, error) = match (kind, value) {
            (_, value) if !error.is_empty() => {
                (value, Some(Value::text(error.trim().trim_start_matches(':'))))
            }
            // Early versions of Jepsen log the error in place of the value.
            (Kind::Fail | Kind::Info, error @ Value::Text(_)) => (Value::Nil, Some(error)),
            (_, value) => (value, None),
        };
        let f = F::from(f.trim_start_matches(':'));
        Ok(Some(Event {
            process,
            kind,
            f,
            key: None,
            value,
            error: error.map(Box::new),
            time_ns: None,
            line,
        }))
    }
}

/// Splits the process and the event type off an operation.
fn head(text: &str) -> Option<(Process, Kind, &str)> {
    let (process, rest) = word(text);
    let (kind, rest) = word(rest);
    let process =
        if process == ":nemesis" { Process::Nemesis } else { Process::Client(process.parse().ok()?) };
    Some((process, Kind::from_name(kind.strip_prefix(':')?)?, rest))
}

fn word(text: &str) -> (&str, &str) {
    let text = text.trim_ascii_start();
    text.split_once(|c: char| c.is_ascii_whitespace()).unwrap_or((text, ""))
}

/// Checks that a first line that is not an operation at least belongs to a log.
pub(super) fn require_level(bytes: &[u8]) -> Result<(), Problem> {
    let text = String::from_utf8_lossy(bytes);
    let is_log = ["INFO", "WARN", "ERROR", "DEBUG"].iter().any(|level| text.contains(level));
    let message = "expected JSON, EDN or a Jepsen log line: `INFO jepsen.util - 3 :invoke :read nil`";
    if is_log { Ok(()) } else { Err(Problem::Unexpected(message.to_owned())) }
}
