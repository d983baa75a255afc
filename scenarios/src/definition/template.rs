//! Texts of a scenario that name its parameters: `stopped for {pause}`. They tell what runs, also when a
//! parameter was set to something else.

use std::ops::Range;

use crate::definition::parameters::Parameters;

/// The names in braces, with their places, braces included. Braces around anything but a name are text.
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

/// The text, with the value of each parameter in the place of its name.
pub(crate) fn filled(text: &str, parameters: &Parameters) -> String {
    let mut told = String::with_capacity(text.len());
    let mut from = 0;
    for (place, name) in names(text) {
        let Some(parameter) = parameters.get(name) else { continue };
        told += &text[from..place.start];
        told += &parameter.span.in_prose(parameter.kind);
        from = place.end;
    }
    told + &text[from..]
}

#[cfg(test)]
mod tests {
    use super::names;

    #[test]
    fn only_names_in_braces_are_names() {
        let found =
            |text| names(text).into_iter().map(|(place, name)| (place.start, name)).collect::<Vec<_>>();
        assert_eq!(found("for {pause} and {lease}"), [(4, "pause"), (16, "lease")]);
        assert_eq!(found("for {long-pause}"), [(4, "long-pause")]);
        assert_eq!(found("{ } {} {a b} {a {b}"), [(16, "b")]);
        assert_eq!(found("{"), []);
    }
}
