//! Writes a parameter into the text of a scenario file, and keeps its comments and layout.

use toml::de::{DeTable, DeValue};

use crate::definition::parameters::Parameter;

/// Returns `text`, which must be a valid scenario, with a parameter set for all locks.
pub(super) fn with(text: &str, parameter: &Parameter) -> String {
    let (key, literal) = (&parameter.name, parameter.literal());
    with_parameter(&with_setup_parameters(text, key, &literal), key, &literal)
}

/// Replaces the value of a parameter in every setup that sets it.
fn with_setup_parameters(text: &str, key: &str, literal: &str) -> String {
    let document = DeTable::parse(text).expect("the text has already been parsed");
    let setups = document.get_ref().get("setups").and_then(|setups| setups.get_ref().as_array());
    let mut edited = text.to_owned();
    // Back to front, so that earlier spans stay valid.
    for setup in setups.iter().flat_map(|setups| setups.iter().rev()) {
        if let Some(value) =
            setup.get_ref().get("parameters").and_then(|parameters| parameters.get_ref().get(key))
        {
            edited.replace_range(value.span(), literal);
        }
    }
    edited
}

/// Returns `text`, which must be a valid scenario, with one parameter set.
fn with_parameter(text: &str, key: &str, literal: &str) -> String {
    let document = DeTable::parse(text).expect("the text has already been parsed");
    let Some(section) = document.get_ref().get("parameters") else {
        let separator = if text.is_empty() || text.ends_with('\n') { "\n" } else { "\n\n" };
        return format!("{text}{separator}[parameters]\n{key} = {literal}\n");
    };
    let DeValue::Table(table) = section.get_ref() else {
        unreachable!("the text has already been parsed, with its parameters in a table");
    };
    if let Some(value) = table.get(key) {
        let at = value.span();
        return format!("{}{literal}{}", &text[..at.start], &text[at.end..]);
    }
    let (offset, line) = match text[section.span().start..].chars().next() {
        // parameters = { clients = 3 }
        Some('{') => {
            let comma = if table.is_empty() { "" } else { "," };
            (section.span().start + 1, format!(" {key} = {literal}{comma}"))
        }
        // [parameters]: append a line after the last entry.
        Some('[') => {
            let last = table.values().map(|value| value.span().end).max().unwrap_or(section.span().end);
            match text[last..].find('\n') {
                Some(rest) => (last + rest + 1, format!("{key} = {literal}\n")),
                None => (text.len(), format!("\n{key} = {literal}\n")),
            }
        }
        // parameters.clients = 3: insert a line before the first entry.
        _ => {
            let first = table.keys().map(|key| key.span().start).min().unwrap_or(0);
            let start = text[..first].rfind('\n').map_or(0, |newline| newline + 1);
            (start, format!("parameters.{key} = {literal}\n"))
        }
    };
    format!("{}{line}{}", &text[..offset], &text[offset..])
}
