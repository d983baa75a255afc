//! Escapes user text, so that terminals and CI runners display it instead of interpreting it.
//!
//! Escapes have the form `\u001b`. Inside a JSON string, that denotes the original character.

/// The start of a command to GitHub Actions, at the start of a line.
const LINE_COMMAND: &str = "::";
/// The starts of commands to GitHub Actions, Azure Pipelines and TeamCity, anywhere in a line.
const INLINE_COMMANDS: [&str; 3] = ["##[", "##vso[", "##teamcity["];
/// The SGR attribute that hides text.
const CONCEAL: u8 = 8;

/// Escapes every control character of a name, including line breaks.
pub fn name(text: &str) -> String {
    escape_where(text, |_, character| is_control(character))
}

/// Escapes the control characters of a document, except for tabs and line breaks.
pub fn document(text: &str) -> String {
    escape_where(text, |at, character| is_control(character) && !starts_with_spacing(&text[at..]))
}

/// Escapes the control characters and CI commands in terminal output. With `colour`, text styles are kept.
pub fn terminal(text: &str, colour: bool) -> String {
    escape_where(text, |at, character| {
        let (before, rest) = text.split_at(at);
        if is_control(character) {
            !(starts_with_spacing(rest) || colour && starts_with_style(rest))
        } else {
            starts_with_inline_command(rest) || rest.starts_with(LINE_COMMAND) && ends_at_line_start(before)
        }
    })
}

/// Returns `true` for control characters, including those that reorder text or break a line.
pub(crate) fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

pub(crate) fn starts_with_inline_command(text: &str) -> bool {
    text.starts_with('#') && INLINE_COMMANDS.iter().any(|command| text.starts_with(command))
}

fn starts_with_spacing(text: &str) -> bool {
    text.starts_with(['\t', '\n']) || text.starts_with("\r\n")
}

/// Returns `true` if `text` starts with an SGR sequence, which sets colours and styles, that does not hide text.
fn starts_with_style(text: &str) -> bool {
    let Some(sequence) = text.strip_prefix("\u{1b}[") else { return false };
    let Some((attributes, _)) = sequence.split_once('m') else { return false };
    attributes.split(';').all(|attribute| attribute.parse().is_ok_and(|code: u8| code != CONCEAL))
}

/// Runners trim a line before they parse it, so indentation does not count.
fn ends_at_line_start(text: &str) -> bool {
    text.chars().rev().take_while(|character| *character != '\n').all(char::is_whitespace)
}

fn escape_where(text: &str, needs_escape: impl Fn(usize, char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        if needs_escape(at, character) {
            escaped += &format!("\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Returns at most `width` characters, of which the last is an ellipsis if any are missing.
pub fn shorten(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_text_is_unchanged() {
        let text = "## é\ta::b\r\n  fe80::1\n";
        assert_eq!((terminal(text, false), document(text)), (text.to_owned(), text.to_owned()));
    }

    #[test]
    fn only_visible_styles_survive_and_only_with_colour() {
        let text = "\u{1b}[1;31ma\u{1b}[2Jm\u{1b}[08m\r";
        assert_eq!(terminal(text, true), "\u{1b}[1;31ma\\u001b[2Jm\\u001b[08m\\u000d");
        assert!(!terminal(text, false).contains('\u{1b}'));
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = "##[error] \u{9b} \u{202e} \\##vso[x]";
        let escaped = terminal(&serde_json::to_string(value).unwrap(), false);
        assert!(escaped.is_ascii() && !escaped.contains("##"), "{escaped}");
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), value);
    }
}
