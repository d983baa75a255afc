//! Verifies a saved `history.jsonl` against a new simulation of its run.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use fencepost_checker::Contradiction;
use fencepost_checker::jsonl::{self, HistoryError};
use fencepost_models::harness::run::RunOutput;
use thiserror::Error;

/// Returns the path of the history for a `run.json` or its directory.
pub fn history_of(run: &Path) -> PathBuf {
    if run.is_dir() { run.join("history.jsonl") } else { run.with_file_name("history.jsonl") }
}

/// An error from verifying a saved history.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, Error)]
pub enum HistoryMismatch {
    /// The file cannot be read.
    #[error("{path}: this history cannot be read: {error}", path = path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    /// The file differs from the simulated history.
    #[error(
        "{path}:{line}:{column}: this is not the history of the run: it was changed after it was saved\n\
         in the file: {found}\nin the run:  {expected}{}\n\
         remove history.jsonl: the run can be replayed without it, and `fencepost scenario NAME --seed S --save DIR` saves it again",
        fault.as_ref().map(|fault| format!("\n{fault}")).unwrap_or_default(),
        path = path.display()
    )]
    Differs {
        path: PathBuf,
        /// The first line that differs, from 1.
        line: usize,
        /// The first byte in it that differs, from 1.
        column: usize,
        found: String,
        /// An excerpt of the simulated history.
        expected: String,
        /// The parse error or contradiction in the file, if any.
        fault: Option<String>,
    },
}

/// Returns `true` if the file holds exactly this run's history, and `false` if it does not exist.
///
/// # Errors
/// [`HistoryMismatch`] if the file is unreadable or differs.
pub fn is_history_of(path: &Path, run: &RunOutput) -> Result<bool, HistoryMismatch> {
    let unreadable = |error| HistoryMismatch::Unreadable { path: path.to_owned(), error };
    match fs::metadata(path) {
        Ok(found) if found.is_file() => {}
        Ok(_) => {
            return Err(unreadable(io::Error::new(ErrorKind::InvalidInput, "this is not a regular file")));
        }
        // A dangling symlink counts as unreadable, not as missing.
        Err(error) if error.kind() == ErrorKind::NotFound && fs::symlink_metadata(path).is_err() => {
            return Ok(false);
        }
        Err(error) => return Err(unreadable(error)),
    }
    // The usual case, an equal file, is compared as a stream. Only a difference needs both texts in memory.
    let mut writer = ComparingWriter { file: File::open(path).map_err(unreadable)? };
    let starts_with_history = jsonl::write(&run.header, &run.entries, &mut writer).is_ok();
    if starts_with_history && matches!(writer.file.read(&mut [0]), Ok(0)) {
        return Ok(true);
    }
    let mut expected = Vec::new();
    jsonl::write(&run.header, &run.entries, &mut expected).map_err(unreadable)?;
    let mut found = Vec::new();
    // Read slightly past the expected length, to detect and quote trailing data.
    let file = File::open(path).map_err(unreadable)?;
    file.take(expected.len() as u64 + EXCERPT_BYTES).read_to_end(&mut found).map_err(unreadable)?;
    let at = expected.iter().zip(&found).take_while(|(a, b)| a == b).count();
    let line_start = expected[..at].iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    Err(HistoryMismatch::Differs {
        path: path.to_owned(),
        line: 1 + expected[..at].iter().filter(|byte| **byte == b'\n').count(),
        column: 1 + at - line_start,
        found: excerpt(&found, line_start, at),
        expected: excerpt(&expected, line_start, at),
        fault: invalidity(path).map_err(unreadable)?,
    })
}

/// A writer that fails unless its input equals the next bytes of a file.
struct ComparingWriter {
    file: File,
}

impl Write for ComparingWriter {
    fn write(&mut self, expected: &[u8]) -> io::Result<usize> {
        let mut found = vec![0; expected.len()];
        self.file.read_exact(&mut found)?;
        if found == expected { Ok(found.len()) } else { Err(ErrorKind::InvalidData.into()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The greatest length of an excerpt, in bytes.
const EXCERPT_BYTES: u64 = 100;
/// The part of an excerpt that precedes the first difference, in bytes.
const CONTEXT_BYTES: usize = 40;

/// Returns an excerpt around byte `at` of the line that begins at `line_start`.
fn excerpt(text: &[u8], line_start: usize, at: usize) -> String {
    if line_start >= text.len() {
        return "nothing, it ends before this line".to_owned();
    }
    let end =
        text[line_start..].iter().position(|byte| *byte == b'\n').map_or(text.len(), |end| line_start + end);
    let from = at.saturating_sub(CONTEXT_BYTES).max(line_start);
    let to = end.min(from + EXCERPT_BYTES as usize);
    let shown = String::from_utf8_lossy(&text[from.min(to)..to]);
    let shown: String = shown.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    let (left, right) = (if from > line_start { "…" } else { "" }, if to < end { "…" } else { "" });
    let cut = if end == text.len() { " (end of file)" } else { "" };
    format!("{left}{shown}{right}{cut}")
}

/// Returns the parse error or contradiction in a history file, if any.
fn invalidity(path: &Path) -> io::Result<Option<String>> {
    let lines = |Contradiction { earlier, later, .. }: &Contradiction| {
        let places = [earlier, later].into_iter().flatten().filter_map(|place| place.line);
        places.map(|line| quoted_line(path, line)).collect::<io::Result<String>>()
    };
    Ok(match jsonl::analyse(BufReader::new(File::open(path)?)) {
        Ok(_) => None,
        Err(HistoryError::Read(error)) => Some(format!("invalid history: {error}")),
        Err(HistoryError::Contradiction(contradiction)) => {
            Some(format!("it contradicts itself: {contradiction}{}", lines(&contradiction)?))
        }
    })
}

/// Returns the beginning of the line with this 1-based number, as a further line of an error message.
fn quoted_line(path: &Path, line: u64) -> io::Result<String> {
    use std::io::BufRead;
    let index = usize::try_from(line).unwrap_or(usize::MAX).saturating_sub(1);
    let text = BufReader::new(File::open(path)?).split(b'\n').nth(index).transpose()?.unwrap_or_default();
    let shown: String = String::from_utf8_lossy(&text).chars().take(EXCERPT_BYTES as usize).collect();
    let cut = if shown.len() < text.len() { "…" } else { "" };
    Ok(format!("\n  line {line}: {shown}{cut}"))
}
