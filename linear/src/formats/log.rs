//! Jepsen log lines, with fields separated by spaces or tabs: `INFO  jepsen.util - 3  :invoke  :cas  [2 4]`.
//! Other log lines are skipped.

use super::Problem;
use super::edn::value;
use crate::event::{Event, F, Kind, Process, Value};

pub(super) fn event(text: &[u8], line: u64) -> Result<Option<Event>, (usize, Problem)> {
    let Ok(text) = std::str::from_utf8(text) else {
        return Err((1, Problem::Unexpected("invalid UTF-8".to_owned())));
    };
    let Some((_, fields)) = text.rsplit_once("jepsen.util - ") else {
        let is_log = ["INFO", "WARN", "ERROR", "DEBUG"].iter().any(|level| text.contains(level));
        let message = "expected JSON, EDN or a Jepsen log line: `INFO jepsen.util - 3 :invoke :read nil`";
        return if is_log || line > 1 { Ok(None) } else { Err((1, Problem::Unexpected(message.to_owned()))) };
    };
    let column = text.len() - fields.len() + 1;
    let mut words = fields.split_ascii_whitespace();
    let (Some(process), Some(kind), Some(f)) = (words.next(), words.next(), words.next()) else {
        return Ok(None);
    };
    let process = match (process, process.parse()) {
        (_, Ok(number)) => Process::Client(number),
        (":nemesis", _) => Process::Nemesis,
        _ => return Ok(None),
    };
    let Some(kind) = kind.strip_prefix(':').and_then(Kind::from_name) else { return Ok(None) };
    let rest = fields.split_once(f).map_or("", |(_, rest)| rest).trim();
    let value = value(rest).map_err(|message| (column, Problem::Unexpected(message)))?;
    // A failed or indeterminate operation logs its error in place of the value.
    let is_error = kind != Kind::Invoke && kind != Kind::Ok && matches!(value, Value::Text(_));
    let (value, error) = if is_error { (Value::Nil, Some(Box::new(value))) } else { (value, None) };
    let f = F::from(f.trim_start_matches(':'));
    Ok(Some(Event { process, kind, f, key: None, value, error, time_ns: None, line }))
}
