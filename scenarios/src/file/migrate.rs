//! Keeps a file's custom parameter when a later version predefines one of the same name.
//!
//! A fault must refer to every custom parameter, which distinguishes it from the predefined one.

use std::borrow::Cow;

use fencepost_models::catalogue;
use toml::de::{DeTable, DeValue};

use crate::definition::keys;
use crate::definition::parameters::Parameters;

/// The predefined parameters whose names were free in a release.
const ADDED: &[&str] = &[
    "deadline_check",
    "driver_resends",
    "mistake",
    "on_sigterm",
    "pgbouncer_tcp_keepidle",
    "owner_scope",
    "renew",
    "renew_deadline",
    "renew_every",
    "request_timeout",
    "tokens",
];
const PREFIX: &str = "custom-";

/// Prefixes the name of each such custom parameter, in its definition and in all references.
pub(super) fn rename_collisions(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    // The setting of a custom lock had its name when the file was written.
    for &name in ADDED.iter().filter(|name| !catalogue::is_taken_over(name)) {
        let Some(defined_at) = custom_definition(&text, name) else { continue };
        let mut positions: Vec<usize> =
            ['$', '{'].iter().flat_map(|sigil| references(&text, *sigil, name)).collect();
        positions.push(defined_at);
        positions.sort_unstable();
        positions.dedup();
        positions.into_iter().rev().for_each(|at| text.to_mut().insert_str(at, PREFIX));
    }
    text
}

/// Returns the name of the parameter that `--set name=…` addresses.
pub(super) fn current_name<'a>(parameters: &Parameters, name: &'a str) -> Cow<'a, str> {
    let renamed = ADDED.contains(&name).then(|| format!("{PREFIX}{name}"));
    renamed.filter(|it| parameters.get(it).is_some()).map_or(name.into(), Cow::Owned)
}

/// Returns the position of `name` under `[parameters]`, if a fault refers to it.
fn custom_definition(text: &str, name: &str) -> Option<usize> {
    references(text, '$', name).first()?;
    let file = DeTable::parse(text).ok()?.into_inner();
    file.get(keys::FAULTS.name).filter(|faults| refers_to(faults.get_ref(), name))?;
    let (key, _) = file.get(keys::PARAMETERS.name)?.get_ref().as_table()?.get_key_value(name)?;
    Some(key.span().start + text[key.span()].find(name)?)
}

fn refers_to(value: &DeValue<'_>, name: &str) -> bool {
    match value {
        DeValue::String(text) => !references(text, '$', name).is_empty(),
        DeValue::Array(items) => items.iter().any(|it| refers_to(it.get_ref(), name)),
        DeValue::Table(table) => table.values().any(|it| refers_to(it.get_ref(), name)),
        _ => false,
    }
}

/// Returns the positions at which the whole word `name` follows `sigil`.
fn references(text: &str, sigil: char, name: &str) -> Vec<usize> {
    let continues =
        |at: usize| text[at + name.len()..].starts_with(|c: char| c.is_alphanumeric() || "_-".contains(c));
    text.match_indices(name)
        .map(|(at, _)| at)
        .filter(|at| text[..*at].ends_with(sigil) && !continues(*at))
        .collect()
}
