//! Splits the input into numbered lines, for every format that has one record or message per line.
//!
//! Blank lines are skipped but counted, so that messages name the line that an editor shows. A line longer
//! than [`MAX_RECORD_BYTES`] is an error, which bounds the memory for a file without line breaks.

use std::io::{BufRead, Read};

use fencepost_input::source::Input;
use fencepost_linear::formats::{MAX_RECORD_BYTES, Problem};

use super::{CONTINUE, Flow, STOP};
use crate::error::Error;

/// Consecutive lines that are in memory together. Yields those that are not blank, with their numbers.
pub(super) struct Block<'t, 'n> {
    rest: &'t [u8],
    /// The number of the last line that was yielded or skipped, which carries over to the next block.
    line: &'n mut u64,
}

impl<'t> Iterator for Block<'t, '_> {
    type Item = (u64, &'t [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        while !self.rest.is_empty() {
            let end = memchr::memchr(b'\n', self.rest).map_or(self.rest.len(), |at| at + 1);
            let (text, rest) = self.rest.split_at(end);
            (self.rest, *self.line) = (rest, *self.line + 1);
            // Each of several concatenated files may start with a byte order mark.
            let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text).trim_ascii_end();
            if !text.is_empty() {
                return Some((*self.line, text));
            }
        }
        None
    }
}

/// Passes the input to `sink`, which must exhaust each block unless it stops.
pub(super) fn blocks(mut input: Input<'_>, mut sink: impl FnMut(Block<'_, '_>) -> Flow) -> Flow {
    let (mut buffer, mut line) = (Vec::new(), 0);
    loop {
        // Most lines lie within the reader's buffer, and need no copy.
        let available = input.fill_buf()?;
        let end = memchr::memrchr(b'\n', available).map_or(0, |at| at + 1);
        if sink(Block { rest: &available[..end], line: &mut line })?.is_break() {
            return STOP;
        }
        input.consume(end);
        // The next line crosses the end of that buffer, so it is copied. One byte beyond the limit shows that
        // it is too long.
        buffer.clear();
        match input.by_ref().take(MAX_RECORD_BYTES as u64 + 1).read_until(b'\n', &mut buffer)? {
            0 => return CONTINUE,
            1..=MAX_RECORD_BYTES => {}
            _ => return Err(Error::at(line + 1, Problem::too_long())),
        }
        if sink(Block { rest: &buffer, line: &mut line })?.is_break() {
            return STOP;
        }
    }
}

/// Passes each line that is not blank to `sink`.
pub(super) fn lines(input: Input<'_>, mut sink: impl FnMut(u64, &[u8]) -> Flow) -> Flow {
    blocks(input, |block| {
        for (line, text) in block {
            if sink(line, text)?.is_break() {
                return STOP;
            }
        }
        CONTINUE
    })
}
