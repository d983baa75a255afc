//! Masks the words that differ between identical serial runs, such as a short random code, a process ID or a duration.
//!
//! A row with a masked word still counts, and so do its other words.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_logs::internal::pattern;
use regex::Captures;

use crate::job::record::mask::pattern;
use crate::job::record::state::{Cell, Row, Rows};

pub(crate) const VARIES: &str = "<varies>";

/// The parts of a row, in the order in which they are learnt. Each identifies the next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    Name,
    Key,
    Value,
}

/// The same text in a family of rows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    layer: Layer,
    /// Its name in a report.
    name: String,
    /// The pattern of the row's key, which keeps the rows of a key-value table apart.
    family: String,
}

/// The words of a slot under one label, such as the name of a JSON field.
struct Vocabulary {
    /// Those that have been in every run.
    stable: BTreeSet<String>,
    /// The forms of the others. A number that repeats beside one that does not is a coincidence.
    varying: BTreeSet<String>,
}

#[derive(Default)]
pub(crate) struct Noise {
    words: BTreeMap<Slot, BTreeMap<String, Vocabulary>>,
    /// The slots in which even the number of words varies, as in an encoded payload.
    opaque: BTreeSet<Slot>,
}

/// Returns a word with each number replaced.
fn form(word: &str) -> String {
    pattern!("[0-9]+").replace_all(word, "#").into_owned()
}

/// Replaces each word of a text. `replace` also gets the last label before it, as in `"label": word` or `label=word`.
fn map_words(layer: Layer, text: &str, mut replace: impl FnMut(&str, &str) -> String) -> String {
    let word = match layer {
        Layer::Name => pattern!(r"<[^>]*>|[^\s:/?&=<]+"),
        _ => pattern!(r#""(\w+)"\s*:|(?:^|[&\s])(\w+)=\b|<[^>]*>|[^\s,;:|&"'{}\[\]()]+"#),
    };
    let mut label = String::new();
    let replaced = word.replace_all(text, |found: &Captures<'_>| match found.get(1).or(found.get(2)) {
        Some(name) => {
            name.as_str().clone_into(&mut label);
            found[0].to_owned()
        }
        None => replace(&label, &found[0]),
    });
    replaced.into_owned()
}

/// Visits each text of a row with its slot, which depends on the texts before it.
fn visit(row: &mut Row, mut visitor: impl FnMut(Slot, &mut String)) {
    let Row { place, key, cells } = row;
    if !place.server.is_database() {
        let start = place.name.split_inclusive([':', '/', ' ']).next().filter(|start| *start != place.name);
        let name = format!("the names {}*", pattern(start.unwrap_or_default()));
        visitor(Slot { layer: Layer::Name, name, family: String::new() }, &mut place.name);
    }
    let name = |column: &str| {
        if place.server.is_database() { format!("{}.{column}", place.name) } else { pattern(&place.name) }
    };
    for Cell { column, value } in key.iter_mut() {
        visitor(Slot { layer: Layer::Key, name: name(column), family: String::new() }, value);
    }
    let family = Vec::from_iter(key.iter().map(|cell| pattern(&cell.value))).join(" ");
    for Cell { column, value } in cells {
        let name = if place.server.is_database() || family.is_empty() {
            name(column)
        } else {
            format!("{} {family}", name(column))
        };
        visitor(Slot { layer: Layer::Value, name, family: family.clone() }, value);
    }
}

impl Noise {
    /// Returns the names of what is masked.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let partial = self.words.iter().filter(|(slot, _)| !self.opaque.contains(slot));
        let labelled = partial.flat_map(|(Slot { name, .. }, labels)| {
            labels
                .keys()
                .map(move |label| if label.is_empty() { name.clone() } else { format!("{label} in {name}") })
        });
        labelled.chain(self.opaque.iter().map(|slot| slot.name.clone())).collect()
    }

    pub(crate) fn apply(&self, row: &mut Row) {
        if self.words.is_empty() && self.opaque.is_empty() {
            return;
        }
        visit(row, |slot, text| {
            if self.opaque.contains(&slot) {
                VARIES.clone_into(text);
            } else if let Some(labels) = self.words.get(&slot) {
                *text = map_words(slot.layer, text, |label, word| {
                    let is_known =
                        |words: &Vocabulary| words.stable.contains(word) || word.eq_ignore_ascii_case("null");
                    let varies = labels
                        .get(label)
                        .is_some_and(|words| !is_known(words) || words.varying.contains(&form(word)));
                    if varies { VARIES } else { word }.to_owned()
                });
            }
        });
    }

    /// Masks more, given pairs of identical runs that are already masked. Returns `false` if nothing more would help.
    pub(crate) fn learn(&mut self, pairs: &[[Rows; 2]]) -> bool {
        if pairs.iter().any(|[first, second]| first.growth() != second.growth()) {
            return false;
        }
        // For each text, the surplus of the first run of each pair.
        let mut slots = BTreeMap::<Slot, BTreeMap<(usize, String), i64>>::new();
        for (index, pair) in pairs.iter().enumerate() {
            for (rows, sign) in pair.iter().zip([1, -1]) {
                for (row, count) in rows.iter() {
                    visit(&mut row.clone(), |slot, text| {
                        *slots.entry(slot).or_default().entry((index, text.clone())).or_default() +=
                            sign * count;
                    });
                }
            }
        }
        slots
            .retain(|slot, texts| texts.values().any(|surplus| *surplus != 0) && !self.opaque.contains(slot));
        let Some(layer) = slots.keys().next().map(|slot| slot.layer) else { return false };
        for (slot, texts) in slots.into_iter().filter(|(slot, _)| slot.layer == layer) {
            if !self.learn_words(&slot, &texts) {
                self.opaque.insert(slot);
            }
        }
        true
    }

    /// Returns `false` if no single word explains the difference.
    fn learn_words(&mut self, slot: &Slot, texts: &BTreeMap<(usize, String), i64>) -> bool {
        let mut labels = BTreeMap::<String, BTreeMap<(usize, String), i64>>::new();
        for ((index, text), surplus) in texts {
            map_words(slot.layer, text, |label, word| {
                *labels.entry(label.to_owned()).or_default().entry((*index, word.to_owned())).or_default() +=
                    surplus;
                String::new()
            });
        }
        let mut has_learnt = false;
        for (label, words) in labels {
            for ((_, word), _) in words.iter().filter(|((_, word), surplus)| **surplus != 0 && word != VARIES)
            {
                let all = || Vocabulary {
                    stable: words.keys().map(|(_, word)| word.clone()).collect(),
                    varying: BTreeSet::new(),
                };
                has_learnt |= self
                    .words
                    .entry(slot.clone())
                    .or_default()
                    .entry(label.clone())
                    .or_insert_with(all)
                    .varying
                    .insert(form(word));
            }
        }
        has_learnt
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::record::exchange::Server;
    use crate::job::record::state::Place;

    /// Takes a key and its value.
    fn masked(noise: &Noise, text: &str) -> Row {
        let (name, value) = text.split_once(' ').unwrap();
        let place = Place { server: Server::Redis, name: name.to_owned() };
        let mut row = Row { place, key: Vec::new(), cells: vec![Cell::new("value", value)] };
        noise.apply(&mut row);
        row
    }

    #[test]
    fn only_what_differs_between_two_runs_is_masked() {
        for (runs, other, expected) in [
            (
                [r#"a {"n": 90, "ms": 3}"#, r#"a {"n": 90, "ms": 4}"#],
                r#"a {"n": 70, "ms": 9}"#,
                r#"a {"n": 70, "ms": <varies>}"#,
            ),
            (["a n=9&ref=xk", "a n=9&ref=qz"], "a n=8&ref=bb", "a n=8&ref=<varies>"),
            (["a xk,pw", "a qz,ru"], "a mm", "a <varies>"),
            (["a xk,pw", "a qz,ru"], "b mm", "b mm"),
            (["order:xk 5", "order:q7 5"], "order:zz 6", "order:<varies> 6"),
            (["a x(k", "a qz"], "a 1,2,3", "a <varies>"),
            (["a xk", "a qz"], "a NULL", "a NULL"),
        ] {
            let mut noise = Noise::default();
            while noise.learn(&[runs.map(|text| vec![(masked(&noise, text), 1)].into())]) {}
            assert_eq!(masked(&noise, other), masked(&Noise::default(), expected));
        }
    }

    #[test]
    fn a_number_of_rows_is_never_masked() {
        let rows = |count| Rows::from(vec![(masked(&Noise::default(), "a 1"), count)]);
        assert!(!Noise::default().learn(&[[rows(1), rows(2)]]));
    }
}
