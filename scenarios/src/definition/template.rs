//! Parameter placeholders such as `paused for {pause}`, which keep a text accurate when a parameter is overridden.

use std::ops::Range;

use crate::definition::parameters::Parameters;

/// Returns each placeholder's byte range, including the braces, and its name. Other braces are literal text.
pub(crate) fn names(text: &str) -> Vec<(Range<usize>, &str)> {
    let mut names = Vec::new();
    for (open, _) in text.match_indices('{') {
        let Some(length) = text[open..].find('}') else { continue };
        let name = &text[open + 1..open + length];
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
        if !name.is_empty() && name.bytes().all(is_name) {
            names.push((open..open + length + 1, name));
        }
    }
    names
}

/// Replaces each placeholder with the value of its parameter.
pub(crate) fn filled(text: &str, parameters: &Parameters) -> String {
    let mut output = String::with_capacity(text.len());
    let mut from = 0;
    for (range, name) in names(text) {
        let Some(parameter) = parameters.get(name) else { continue };
        output += &text[from..range.start];
        output += &parameter.span.in_prose(parameter.kind);
        from = range.end;
    }
    output + &text[from..]
}

#[cfg(test)]
mod tests {
    use super::names;

    #[test]
    fn only_names_in_braces_are_names() {
        let found =
            |text| names(text).into_iter().map(|(range, name)| (range.start, name)).collect::<Vec<_>>();
        assert_eq!(found("for {pause} and {lease}"), [(4, "pause"), (16, "lease")]);
        assert_eq!(found("for {long-pause}"), [(4, "long-pause")]);
        assert_eq!(found("{ } {} {a b} {a {b}"), [(16, "b")]);
        assert_eq!(found("{"), []);
    }
}
