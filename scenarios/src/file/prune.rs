//! Removes from a built-in scenario every name that an installed lock has taken over or hidden.
//!
//! The custom lock then runs as it did before the built-in one existed, instead of inheriting its faults and expectations.

use fencepost_models::catalogue;
use toml_edit::{DocumentMut, Item, TableLike, Value};

use super::migrate::references;
use crate::definition::keys::per_lock::{CONTROLS, EXPLAIN, FOR_LOCK, SETUPS};
use crate::definition::keys::{self, LOCKS, PARAMETERS, SEEDS, SEEDS_OF_OTHERS, VARIANTS};
use crate::definition::lock_names::locks_named;
use crate::definition::parameters::KNOWN;

/// Returns the remaining text, or `None` if no lock remains.
pub(super) fn pruned(text: &str) -> Option<String> {
    let mut file: DocumentMut = text.parse().ok()?;
    if !retain(file.get_mut(LOCKS.name)?, is_built_in) {
        return None;
    }
    // A variant such as `lease=5s work=1s` stays only if none of its parameters is taken over.
    let is_offered = |variant: &str| !variant.split([' ', '=']).any(catalogue::is_taken_over);
    for (key, keeps) in [(CONTROLS.name, is_built_in as fn(&str) -> bool), (VARIANTS.name, is_offered)] {
        if file.get_mut(key).is_some_and(|list| !retain(list, keeps)) {
            file.remove(key);
        }
    }
    if let Some(seeds) = file.get_mut(SEEDS.name).and_then(Item::as_inline_table_mut) {
        seeds.retain(|name, _| name == SEEDS_OF_OTHERS.name || is_built_in(name));
    }
    for key in [SETUPS.name, EXPLAIN.name, keys::EXPECT.name] {
        let Some(tables) = file.get_mut(key).and_then(Item::as_array_of_tables_mut) else { continue };
        let keeps = |table: &mut toml_edit::Table| {
            if let Some(parameters) = table.get_mut(PARAMETERS.name).and_then(Item::as_inline_table_mut) {
                parameters.retain(|name, _| !catalogue::is_taken_over(name));
            }
            table.get_mut(FOR_LOCK.name).is_none_or(|locks| retain(locks, is_built_in))
        };
        // `retain` cannot edit a table, so all are edited first.
        let mut kept = tables.iter_mut().map(keeps).collect::<Vec<_>>().into_iter();
        tables.retain(|_| kept.next() == Some(true));
    }
    Some(without_stale_parameters(file))
}

/// Replaces with their values the parameters that are taken over, and the custom ones to which no fault refers any more.
fn without_stale_parameters(mut file: DocumentMut) -> String {
    let text = file.to_string();
    let is_stale = |name: &str| match KNOWN.iter().any(|known| known.name == name) {
        true => catalogue::is_taken_over(name),
        false => references(&text, '$', name).is_empty(),
    };
    let mut stale = Vec::new();
    if let Some(parameters) = file.get_mut(PARAMETERS.name).and_then(Item::as_table_like_mut) {
        let all = TableLike::iter(parameters).filter(|(name, _)| is_stale(name));
        stale.extend(all.map(|(name, value)| (name.to_owned(), written(value))));
        for (name, _) in &stale {
            parameters.remove(name);
        }
    }
    // The file's values come first, so a default replaces only the references that are left.
    let defaults = KNOWN.iter().filter(|known| is_stale(known.name));
    stale.extend(defaults.map(|known| (known.name.to_owned(), known.default.to_owned())));
    let mut text = file.to_string();
    for (name, value) in stale {
        text = text.replace(&format!("{{{name}}}"), &value);
        for at in references(&text, '$', &name).into_iter().rev() {
            // The `$` is just before `at`.
            text.replace_range(at - 1..at + name.len(), &value);
        }
    }
    text
}

fn written(value: &Item) -> String {
    value
        .as_integer()
        .map_or_else(|| value.as_str().unwrap_or_default().to_owned(), |number| number.to_string())
}

/// Returns `true` if the name of a lock or family still stands for a built-in one.
fn is_built_in(name: &str) -> bool {
    locks_named(name).first().is_some_and(|lock| catalogue::is_built_in(lock.family))
}

/// Filters a string or a list of them. Returns `false` if nothing remains.
fn retain(item: &mut Item, keeps: fn(&str) -> bool) -> bool {
    match item.as_value_mut() {
        Some(Value::Array(list)) => {
            list.retain(|element| element.as_str().is_none_or(keeps));
            !list.is_empty()
        }
        other => other.and_then(|value| value.as_str()).is_none_or(keeps),
    }
}
