//! OpenJ9's `-verbose:gc`, line by line: the XML of a running JVM is incomplete, and may be mixed with other output.

use fencepost_input::pattern::pattern;

use super::decimal_ns;
use super::log::{Event, Log};
use crate::options::Unit;
use crate::read::stamp::date;

const FORMAT: &str = "OpenJ9 log";

#[derive(Default)]
pub(super) struct OpenJ9 {
    /// The time that the threads took to stop, which the duration of the pause omits.
    response_ns: i64,
}

impl OpenJ9 {
    /// Reads a line, and returns whether it is part of a pause.
    pub fn read(&mut self, line: &str, log: &mut Log) -> bool {
        // Docker escapes the angle brackets and the quotes.
        let elements =
            pattern!(r"(?:<|\\u003c)(initialized|exclusive-start|response-info|exclusive-end) ([^<>]*)");
        let mut is_read = false;
        for (_, [name, attributes]) in elements.captures_iter(line).map(|captures| captures.extract()) {
            let value = |key| attribute(attributes, key);
            let duration_ns = |key| decimal_ns(value(key)?, Unit::Milliseconds);
            is_read = true;
            match name {
                "initialized" => log.start(FORMAT, None),
                "exclusive-start" => log.push(FORMAT, None, Event::Begin),
                "response-info" => self.response_ns = duration_ns("timems").unwrap_or(0),
                _ => {
                    let response_ns = std::mem::take(&mut self.response_ns);
                    // An element without its closing `/` is cut off, perhaps within the number.
                    let pause = duration_ns("durationms").filter(|_| attributes.contains('/'));
                    let event = pause
                        .map_or(Event::Unreadable, |ns| Event::Pauses(vec![ns.saturating_add(response_ns)]));
                    let time_ns = value("timestamp").and_then(date).map(|(ns, _)| ns);
                    log.push(FORMAT, time_ns, event);
                }
            }
        }
        is_read
    }
}

/// Returns the quoted value after `key`, without the backslash of an escaped closing quote.
fn attribute<'a>(attributes: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = attributes.split_once(key)?;
    Some(rest.split('"').nth(1)?.trim_end_matches('\\'))
}
