//! Finds the messages that a job sends with Redis's `PUBLISH` and PostgreSQL's `NOTIFY`.
//!
//! A message leaves no data behind and cannot be taken back, so one that is sent twice is damage that only
//! this record shows. `Servers::read` adds the publications to the state of a run. PostgreSQL delivers only
//! to sessions that listen to a channel by name, so [`notified_channels`] finds the names in SQL: `paid` in
//! `NOTIFY Paid`.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use fencepost_input::pattern::pattern;
use fencepost_servers::wire::connect;

/// The channel and payload of a message.
pub(crate) type Message = (String, String);

/// The longest wait for a line from Redis, after which the connection counts as failed. It only keeps the
/// audit from hanging.
const MONITOR_TIMEOUT: Duration = Duration::from_secs(30);

/// The messages that Redis has published, as `MONITOR` shows them. A subscriber would change the number of
/// receivers that `PUBLISH` returns to the job.
pub(crate) struct Publications {
    monitor: BufReader<TcpStream>,
    messages: Vec<Message>,
}

impl Publications {
    /// Starts to record. Returns `None` if Redis cannot be reached.
    pub(crate) fn start(port: u16) -> Option<Publications> {
        let mut stream = connect(port)?;
        stream.set_read_timeout(Some(MONITOR_TIMEOUT)).ok()?;
        stream.write_all(b"MONITOR\r\n").ok()?;
        let mut publications = Publications { monitor: BufReader::new(stream), messages: Vec::new() };
        // Once this returns, Redis has processed `MONITOR`.
        publications.read()?;
        Some(publications)
    }

    /// Returns all messages so far, or `None` if the connection has failed.
    pub(crate) fn read(&mut self) -> Option<Vec<Message>> {
        // The response to this comes after the lines of all earlier commands.
        self.monitor.get_mut().write_all(b"PING\r\n").ok()?;
        loop {
            match (&mut self.monitor).lines().next()?.ok()?.as_str() {
                "+PONG" => return Some(self.messages.clone()),
                line => self.messages.extend(publication(line)),
            }
        }
    }
}

/// Parses a line of `MONITOR` such as `+1.5 [0 lua] "publish" "orders" "7"`. Returns `None` for any other
/// command.
fn publication(line: &str) -> Option<Message> {
    let (_, words) = line.strip_suffix('"')?.split_once("] \"")?;
    let words: Vec<&str> = words.splitn(3, "\" \"").collect();
    let [command, channel, payload] = words[..] else { return None };
    let is_publish = ["publish", "spublish"].iter().any(|name| command.eq_ignore_ascii_case(name));
    is_publish.then(|| (channel.to_owned(), payload.replace("\\\"", "\"")))
}

/// Returns the channel of each notification in some SQL, or `None` for one that is computed.
pub(crate) fn notified_channels(sql: &str) -> Vec<Option<String>> {
    let notifications =
        pattern!(r#"(?i)\bnotify\s+(?:"([^"]+)"|(\w+))|\bpg_notify\s*\(\s*(?:'([^']+)'(?:::\w+)?\s*,)?"#);
    // The groups are `NOTIFY "quoted"`, `NOTIFY bare` and `pg_notify('literal', …)`. PostgreSQL folds only a
    // bare name to lower case.
    let channel = |found: regex::Captures<'_>| {
        let quoted = found.get(1).or(found.get(3)).map(|name| name.as_str().to_owned());
        quoted.or_else(|| Some(found.get(2)?.as_str().to_lowercase()))
    };
    notifications.captures_iter(sql).map(channel).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_found_in_scripts_and_in_sql() {
        let found = publication(r#"+1.5 [0 lua] "PUBLISH" "a" "{\"n\": 1}""#);
        assert_eq!(found, Some(("a".to_owned(), r#"{"n": 1}"#.to_owned())));
        assert_eq!(publication(r#"+1.5 [0 lua] "set" "publish" "1""#), None);
        let channels = notified_channels(
            r#"NOTIFY Paid; notify "B"; SELECT pg_notify('C', 'x'), pg_notify('d' || id, '')"#,
        );
        assert_eq!(
            channels.iter().map(Option::as_deref).collect::<Vec<_>>(),
            [Some("paid"), Some("B"), Some("C"), None]
        );
    }
}
