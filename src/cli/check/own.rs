//! Recognises histories in Fencepost's own format.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use fencepost_checker::history::SCHEMA;
use fencepost_checker::{Analysis, jsonl};

/// Returns `true` if `line` is the header of a Fencepost history.
pub(super) fn is_header(line: &str) -> bool {
    line.contains(SCHEMA)
}

/// Returns `true` if the file starts with such a header.
pub(super) fn is_saved(path: &Path) -> bool {
    let first = || {
        let mut text = BufReader::new(File::open(path).ok()?);
        let line = text.fill_buf().ok()?.split(|byte| *byte == b'\n').next()?;
        Some(is_header(&String::from_utf8_lossy(line)))
    };
    first().unwrap_or(false)
}

/// Analyses the file. Returns `None` if it is not a Fencepost history.
pub(super) fn analysis(path: &Path) -> Option<Result<Analysis, jsonl::HistoryError>> {
    is_saved(path).then(|| Some(jsonl::analyse(BufReader::new(File::open(path).ok()?)))).flatten()
}
