//! The log of Java 8 and earlier (`-XX:+PrintGC`), in which a pause is a pair of brackets that ends with its duration.
//!
//! An entry may span lines, and enclose its phases and the output of concurrent threads:
//! `1.5: [GC [ParNew: 9K->1K(9K), 0.01 secs][CMS[CMS-concurrent-mark: 0.1/0.4 secs] …, 2.1 secs]`.

use fencepost_input::pattern::pattern;

use super::decimal_ns;
use super::jvm::{real_time, stamp_ns};
use super::log::{Event, Log};
use crate::options::Unit;

pub(super) const FORMAT: &str = "Java 8 log";

/// The meaning of an opening bracket, judged by the words after it.
#[derive(Clone, Copy, PartialEq)]
enum Bracket {
    Collection,
    /// A phase that stops the application, and is a pause if no collection encloses it.
    Stop,
    Concurrent,
    Other,
}

/// A pause whose closing bracket is still to come.
struct Entry {
    line: u64,
    time_ns: Option<i64>,
    /// The number of open brackets outside it.
    depth: usize,
    /// The longest duration inside it. The pause cannot be shorter, so a smaller duration at its end is garbled.
    longest_phase_ns: i64,
    /// Whether another collection has begun inside it, as happens if its closing bracket is missing.
    has_collections: bool,
    /// Whether it extends the last pause, as a histogram after a full collection does.
    is_sequel: bool,
}

#[derive(Default)]
pub(super) struct Java8 {
    /// The open brackets, outermost first.
    open: Vec<Bracket>,
    entry: Option<Entry>,
    /// The duration of the last pause.
    last_ns: i64,
    /// Whether the next `[Times: …]` belongs to the last pause.
    awaits_times: bool,
}

impl Java8 {
    /// Reads a line, and returns whether it is part of a pause.
    pub fn read(&mut self, line: &str, log: &mut Log) -> bool {
        // Each JVM begins its log with this banner.
        if pattern!(r"(?:Server|Client) VM \(.*\) for .* JRE ").is_match(line) {
            self.finish(log);
            log.start(FORMAT, None);
        }
        let (mut is_read, mut from) = (self.entry.is_some(), 0);
        // Colour codes, address ranges and the names of array classes have unpaired brackets.
        for token in
            pattern!(r"\x1b\[[0-9;]*m|\[0x[^\[\])]*[\])]|\[+(?:[BCDFIJSZ](?:[\s\\]|$)|L[\w.$/]+;)|[\[\]]")
                .find_iter(line)
        {
            let before = &line[std::mem::replace(&mut from, token.end())..token.start()];
            match token.as_str() {
                "[" => self.begin(before, &line[from..], log),
                "]" => is_read |= self.end(before, log),
                _ => {}
            }
        }
        if self.entry.is_none() {
            self.open.clear();
        }
        is_read || self.entry.is_some()
    }

    /// Opens the bracket between `before` and `text`.
    fn begin(&mut self, before: &str, text: &str, log: &Log) {
        let bracket = if pattern!(r"^(?:GC c|\w*CMS-c|C)oncurrent|^Preclean ").is_match(text) {
            self.awaits_times &= !pattern!(r"^\w*CMS-").is_match(text);
            Bracket::Concurrent
        } else if pattern!(r"^GC (?:Worker|ref-proc)").is_match(text) {
            Bracket::Other
        } else if pattern!(r"^(?:GC|Full GC|Pause )").is_match(text) {
            Bracket::Collection
        } else if pattern!(r"^(?:ParNew|Class Histogram|Heap Dump)").is_match(text) {
            Bracket::Stop
        } else {
            Bracket::Other
        };
        match (&mut self.entry, bracket) {
            (Some(entry), _) => entry.has_collections |= bracket == Bracket::Collection,
            (None, Bracket::Collection | Bracket::Stop) => {
                let (line, time_ns, depth) = (log.line, stamp_ns(before), self.open.len());
                let is_sequel = pattern!(r"^[\w ]+\(after full gc\)").is_match(text);
                self.entry = Some(Entry {
                    line,
                    time_ns,
                    depth,
                    longest_phase_ns: 0,
                    has_collections: false,
                    is_sequel,
                });
            }
            (None, _) => {}
        }
        self.open.push(bracket);
    }

    /// Closes the bracket that ends with `text`, and returns whether it was a pause.
    fn end(&mut self, text: &str, log: &mut Log) -> bool {
        let is_concurrent = self.open.pop() == Some(Bracket::Concurrent);
        let duration =
            pattern!(r", +([0-9]+[.,][0-9]+) (secs|ms) ?$").captures(text).filter(|_| !is_concurrent);
        let is_seconds = duration.as_ref().is_some_and(|captures| &captures[2] == "secs");
        let unit = if is_seconds { Unit::Seconds } else { Unit::Milliseconds };
        let duration_ns = duration.and_then(|captures| decimal_ns(&captures[1], unit));
        if let Some(entry) = self.entry.take_if(|entry| entry.depth == self.open.len()) {
            match duration_ns {
                Some(ns) if ns >= entry.longest_phase_ns => {
                    self.last_ns = if entry.is_sequel { self.last_ns.saturating_add(ns) } else { ns };
                    let event = if entry.is_sequel {
                        Event::Enclosing(self.last_ns)
                    } else {
                        Event::Pauses(vec![ns])
                    };
                    log.push_from(FORMAT, entry.time_ns, ns, event);
                    self.awaits_times = true;
                }
                None if text.ends_with(", start") => log.push(FORMAT, None, Event::Begin),
                // This may be the name of a thread in application output.
                None if entry.line == log.line && entry.longest_phase_ns == 0 && !text.contains("->") => {
                    return false;
                }
                _ => log.reject(entry.line, "cannot read the duration of the Java 8 entry that starts here"),
            }
            return true;
        }
        if let Some(entry) = &mut self.entry {
            entry.longest_phase_ns = entry.longest_phase_ns.max(duration_ns.unwrap_or(0));
        } else if is_seconds && self.open.is_empty() {
            log.reject(log.line, "this duration belongs to no known Java 8 entry");
        } else if text.starts_with("Times: ") && std::mem::take(&mut self.awaits_times) {
            log.push(FORMAT, None, real_time(text));
        }
        false
    }

    /// Ends the log of a process, which may have been killed during a pause.
    pub fn finish(&mut self, log: &mut Log) {
        match std::mem::take(self).entry {
            Some(entry) if entry.has_collections => {
                log.reject(
                    entry.line,
                    "the Java 8 entry that starts here has no end, so its pause is unknown",
                );
            }
            Some(entry) => {
                if entry.longest_phase_ns > 0 {
                    let ns = entry.longest_phase_ns;
                    log.push_from(FORMAT, entry.time_ns, ns, Event::Pauses(vec![ns]));
                }
                log.push(FORMAT, None, Event::Begin);
            }
            None => {}
        }
    }
}
