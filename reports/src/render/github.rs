//! Writes the annotations of GitHub Actions.

use fencepost_input::escape;

/// Returns the command that annotates one line of a file.
pub fn line_annotation(level: &str, file: &str, line: usize, message: &str) -> String {
    format!(
        "::{level} file={},line={line},title=fencepost::{}\n",
        escape_property(file),
        escape_message(message)
    )
}

pub fn escape_message(text: &str) -> String {
    escape::terminal(text, false).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes a value before the `::` of a workflow command, where a colon or a comma would end it.
pub fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}
