//! Recognises histories in Fencepost's own format.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use fencepost_checker::history::SCHEMA;
use fencepost_checker::{Analysis, jsonl};

/// Whether this is the first line of one.
pub(super) fn is_header(line: &str) -> bool {
    line.contains(SCHEMA)
}

/// Whether a file is one.
pub(super) fn is_saved(path: &Path) -> bool {
    let first = || {
        let mut text = BufReader::new(File::open(path).ok()?);
        let line = text.fill_buf().ok()?.split(|byte| *byte == b'\n').next()?;
        Some(is_header(&String::from_utf8_lossy(line)))
    };
    first().unwrap_or(false)
}

/// All that can be said of one: nothing comes out if the file is none.
pub(super) fn analysis(path: &Path) -> Option<Result<Analysis, jsonl::HistoryError>> {
    is_saved(path).then(|| Some(jsonl::analyse(BufReader::new(File::open(path).ok()?)))).flatten()
}
