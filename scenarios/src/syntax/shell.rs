//! Shell conventions.

/// The file argument that stands for standard input.
pub const STDIN: &str = "-";

/// Quotes a word for a POSIX shell, if it needs quoting.
pub(crate) fn quoted(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./=:,+".contains(&byte);
    if !word.is_empty() && word.bytes().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
