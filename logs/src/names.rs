//! The comparison of names: which spellings are the same, and which only look alike.

use std::sync::Arc;

use unicode_normalization::UnicodeNormalization;

/// Returns a name in its canonical Unicode form. A name is printed, so it must not be able to control the terminal.
pub(crate) fn canonical(text: &str) -> Arc<str> {
    if text.chars().any(char::is_control) {
        text.nfc().collect::<String>().escape_debug().to_string().into()
    } else if text.is_ascii() {
        text.into()
    } else {
        text.nfc().collect::<String>().into()
    }
}

/// Returns what names that look alike have in common: their letters and digits, in lower case.
pub(crate) fn skeleton(name: &str) -> String {
    let (mut skeleton, mut follows_separator) = (String::new(), false);
    for c in name.nfkc().flat_map(char::to_lowercase) {
        // `1-23` is not `12-3`.
        if follows_separator && c.is_numeric() && skeleton.ends_with(char::is_numeric) {
            skeleton.push(' ');
        }
        follows_separator = !c.is_alphanumeric();
        skeleton.extend((!follows_separator).then_some(c));
    }
    skeleton
}

/// Spells the name of a column or a file for a flag, quoted for a POSIX shell. Such names are compared without their
/// punctuation, so a space can stand for any character that the quotes or the flag could not hold.
pub(crate) fn argument(name: &str) -> String {
    if name.chars().all(|character| character.is_alphanumeric() || "-_./@".contains(character)) {
        return name.to_owned();
    }
    format!(
        "'{}'",
        name.replace(|character: char| character.is_control() || "',+=:#".contains(character), " ")
    )
}

/// Quotes the value of a `--field` for the shell, keeping the `+` that joins its columns.
pub(crate) fn columns_argument(columns: &str) -> String {
    if columns.is_empty() {
        String::new()
    } else {
        Vec::from_iter(columns.split('+').map(argument)).join("+")
    }
}
