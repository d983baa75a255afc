//! Quotes the words of the commands that Fencepost prints for the user to paste into a shell.

use std::fmt;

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

/// The shell command that started the program, used as the prefix of suggested commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program(String);

impl Program {
    /// Creates the prefix for a program started by name or path.
    pub fn named(name: &str) -> Program {
        // An empty name or a control character would make the command unusable.
        let is_name = !name.is_empty() && !name.contains(char::is_control);
        Program(if is_name { quoted(name) } else { "fencepost".to_owned() })
    }

    /// Creates the prefix for `cargo run` in the package directory.
    pub fn cargo_run() -> Program {
        Program("cargo run --".to_owned())
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
