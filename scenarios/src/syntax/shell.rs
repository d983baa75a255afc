//! Quotes the words of the commands that Fencepost prints for the user to paste into a shell.

use super::escape::{is_control, starts_with_inline_command};

/// The file argument that stands for standard input.
pub const STDIN: &str = "-";

/// Quotes a word for a POSIX shell, if it needs quoting.
pub fn quoted(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./=:,+".contains(&byte);
    if !word.is_empty() && word.bytes().all(plain) {
        word.to_owned()
    } else if word
        .char_indices()
        .any(|(at, character)| is_control(character) || starts_with_inline_command(&word[at..]))
    {
        // Only dollar-single-quotes can spell these characters without printing them.
        let spelled =
            |byte: u8| if plain(byte) { char::from(byte).to_string() } else { format!("\\{byte:03o}") };
        format!("$'{}'", word.bytes().map(spelled).collect::<String>())
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
