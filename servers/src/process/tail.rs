//! The end of a child's log, in bounded memory.

use std::collections::VecDeque;
use std::io::{self, PipeReader, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fencepost_input::secrets::Secrets;

use super::{background, lock, poll};

const KEPT_BYTES: usize = 64 << 10;
const SHOWN_LINES: usize = 12;
const SHOWN_COLUMNS: usize = 200;

#[derive(Clone, Default)]
pub struct Tail(Arc<Mutex<Buffer>>);

#[derive(Default)]
struct Buffer {
    bytes: VecDeque<u8>,
    total: u64,
    /// The number of bytes to keep, if it exceeds [`KEPT_BYTES`].
    capacity: usize,
    has_ended: bool,
}

impl Tail {
    pub(super) fn follow(mut pipe: PipeReader) -> io::Result<Self> {
        let tail = Self::default();
        let mut sink = tail.clone();
        background(move || {
            let _ = io::copy(&mut pipe, &mut sink);
            lock(&sink.0).has_ended = true;
        })?;
        Ok(tail)
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(lock(&self.0).bytes.make_contiguous()).into_owned()
    }

    /// Returns the number of bytes written so far, including discarded ones.
    pub fn total(&self) -> u64 {
        lock(&self.0).total
    }

    /// Keeps more of the output from here on, and returns the current [`Tail::total`].
    pub fn keep(&self, bytes: usize) -> u64 {
        let mut buffer = lock(&self.0);
        buffer.capacity = bytes;
        buffer.total
    }

    /// Returns the output that has followed an earlier total, as far as it is kept.
    pub fn since(&self, total: u64) -> String {
        let mut buffer = lock(&self.0);
        let start = buffer.bytes.len().saturating_sub((buffer.total - total) as usize);
        String::from_utf8_lossy(&buffer.bytes.make_contiguous()[start..]).into_owned()
    }

    /// Waits briefly for the last output of a process that has exited.
    pub fn wait_for_end(&self) {
        poll(Duration::from_secs(2), || lock(&self.0).has_ended);
    }

    /// Returns the end of the output for an error message, with its secrets masked.
    pub fn last_lines(&self) -> Vec<String> {
        self.last_lines_since(0)
    }

    /// Like [`Tail::last_lines`], for the output that has followed an earlier total.
    pub fn last_lines_since(&self, total: u64) -> Vec<String> {
        // Colours would show as stray characters, and separate a secret from its name.
        let text = anstream::adapter::strip_str(&self.since(total)).to_string();
        // Masked before the lines are selected, because a secret's label can precede them.
        let text = Secrets::redact_multiline(&text);
        let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        lines[lines.len().saturating_sub(SHOWN_LINES)..].iter().copied().map(printable).collect()
    }
}

impl Write for Tail {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut buffer = lock(&self.0);
        buffer.total += bytes.len() as u64;
        buffer.bytes.extend(bytes);
        let excess = buffer.bytes.len().saturating_sub(KEPT_BYTES.max(buffer.capacity));
        buffer.bytes.drain(..excess);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Shortens a child's text to one line without control characters.
pub fn printable(text: &str) -> String {
    let mut characters = text.trim_end().chars().map(|c| if c.is_control() { ' ' } else { c });
    let mut line: String = characters.by_ref().take(SHOWN_COLUMNS).collect();
    line.extend(characters.next().map(|_| '…'));
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_even_if_its_label_precedes_the_last_lines() {
        for (start, end) in [("Failing row contains (", ")."), ("\"api_keys\": [", "]")] {
            let mut tail = Tail::default();
            write!(tail, "{start}{}{end}\ngiving up", "\"Zq7x9Lm2\",\n".repeat(SHOWN_LINES)).unwrap();
            assert_eq!(tail.last_lines(), [&format!("{start}***{end}"), "giving up"]);
        }
    }
}
