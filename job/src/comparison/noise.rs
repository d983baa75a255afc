//! Learns and masks the words that differ between identical serial runs, such as a short random code, a
//! process ID or a duration.
//!
//! The normaliser calls [`Noise::learn`] with pairs of runs that should be equal, and then applies the result
//! to every row that it compares:
//!
//! ```text
//! first run     {"n": 90, "ms": 3}
//! second run    {"n": 90, "ms": 4}
//! a trial       {"n": 70, "ms": 9}    becomes    {"n": 70, "ms": <varies>}
//! ```
//!
//! Masking the whole value would hide the wrong `n`. So a row with a masked word still counts, and so do its
//! other words. An encoded value, such as Base64 or a serialised object, is masked whole. Its lengths and
//! padding follow the random part, and may agree in the serial runs by chance.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;
use regex::Captures;

use crate::record::mask::pattern;
use crate::record::state::{Cell, Row, Rows};

/// The replacement for a masked word or text.
pub(crate) const VARIES: &str = "<varies>";

/// A part of a row. The parts are learnt in this order, because each identifies the next: the values of
/// `order:xk` and `order:q7` can be matched only once both are called `order:<varies>`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    /// The name of a Redis key, channel or HTTP path.
    Name,
    /// A cell that identifies the row.
    Key,
    /// Any other cell.
    Value,
}

/// A position at which similar rows have a text, such as one column of a table. Masks are learnt for each
/// slot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    layer: Layer,
    /// The name of the slot in a report.
    name: String,
    /// The pattern of the row's key, which keeps the rows of a key-value table apart.
    family: String,
}

/// The words of a slot under one label, such as the name of a JSON field.
#[derive(Clone)]
struct Vocabulary {
    /// The words that were seen when the first difference was found. Any other word is masked.
    seen: BTreeSet<String>,
    /// The forms of the words that have differed. A seen word of such a form is masked too, because a number
    /// that repeats beside one that does not is a coincidence.
    varying_forms: BTreeSet<String>,
}

/// The masks that have been learnt.
#[derive(Clone, Default)]
pub(crate) struct Noise {
    /// For each slot, the vocabulary of each label under which a word has differed. Words without a label
    /// have the empty one.
    words: BTreeMap<Slot, BTreeMap<String, Vocabulary>>,
    /// The slots that are masked whole, because they are encoded or even their number of words varies.
    opaque: BTreeSet<Slot>,
}

/// A text or a word in one pair of runs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Occurrence {
    /// The index of the pair. A surplus in one pair must not cancel a deficit in another.
    pair: usize,
    text: String,
}

/// The number of copies of each text in the first run of its pair, less the number in the second.
type Surpluses = BTreeMap<Occurrence, i64>;

/// Returns `true` for JSON, a form or plain text, in which a random word does not affect any other.
pub(super) fn is_readable(text: &str) -> bool {
    // A mask in place of a number makes JSON invalid, so its start has to do.
    let is_json = pattern!(r#"^\s*(?:\{\s*"|\[)"#).is_match(text);
    // Escapes stand for binary data. Quotes and braces outside JSON belong to some other serialisation.
    let is_encoded = pattern!(r#"\\[u0x]|["{]|[\w+/-]{60}"#).is_match(text);
    is_json || !is_encoded
}

/// Returns a word with each number replaced: `pid42` becomes `pid#`.
fn form(word: &str) -> String {
    pattern!("[0-9]+").replace_all(word, "#").into_owned()
}

/// Replaces each word of a text. `replace` also gets the last label before it, as in `"label": word` or
/// `label=word`.
fn map_words(layer: Layer, text: &str, mut replace: impl FnMut(&str, &str) -> String) -> String {
    // An existing mask, such as `<time +5 min>`, is one word. In a cell, the two groups capture the labels.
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

/// Calls `visitor` with each text of a row and its slot, layer by layer. The visitor may mask a text, and the
/// later slots are then named after the masked one.
fn visit(row: &mut Row, mut visitor: impl FnMut(Slot, &mut String)) {
    let Row { place, key, cells } = row;
    if !place.server.is_database() {
        // Names with the same first segment, such as `order:`, share a slot.
        let prefix =
            place.name.split_inclusive([':', '/', ' ']).next().filter(|prefix| *prefix != place.name);
        let name = format!("the names {}*", pattern(prefix.unwrap_or_default()));
        visitor(Slot { layer: Layer::Name, name, family: String::new() }, &mut place.name);
    }
    let name = |column: &str| {
        if place.server.is_database() { format!("{}.{column}", place.name) } else { pattern(&place.name) }
    };
    for Cell { column, value } in key.iter_mut() {
        visitor(Slot { layer: Layer::Key, name: name(column), family: String::new() }, value);
    }
    let family = key.iter().map(|cell| pattern(&cell.value)).collect::<Vec<_>>().join(" ");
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
    /// Returns the names of the masked slots and labels, for the report.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        self.opaque.iter().map(|slot| slot.name.clone()).chain(self.readable_names()).collect()
    }

    /// Returns the names of the slots and labels in which only single words are masked.
    pub(crate) fn readable_names(&self) -> BTreeSet<String> {
        let partial = self.words.iter().filter(|(slot, _)| !self.opaque.contains(slot));
        let labelled = partial.flat_map(|(Slot { name, .. }, labels)| {
            labels
                .keys()
                .map(move |label| if label.is_empty() { name.clone() } else { format!("{label} in {name}") })
        });
        labelled.collect()
    }

    /// Replaces the varying words of a row with [`VARIES`].
    pub(crate) fn apply(&self, row: &mut Row) {
        if self.words.is_empty() && self.opaque.is_empty() {
            return;
        }
        visit(row, |slot, text| {
            if self.opaque.contains(&slot) {
                VARIES.clone_into(text);
            } else if let Some(labels) = self.words.get(&slot) {
                *text = map_words(slot.layer, text, |label, word| {
                    // A null where there should be a random value is a real difference, so it stays visible.
                    let is_known = |vocabulary: &Vocabulary| {
                        vocabulary.seen.contains(word) || word.eq_ignore_ascii_case("null")
                    };
                    let varies = labels.get(label).is_some_and(|vocabulary| {
                        !is_known(vocabulary) || vocabulary.varying_forms.contains(&form(word))
                    });
                    if varies { VARIES } else { word }.to_owned()
                });
            }
        });
    }

    /// Learns more masks for the first layer that still differs, from pairs of identical runs with the
    /// present masks.
    ///
    /// Returns `true` if it has learnt any. The caller then masks the runs again, and repeats the call.
    pub(crate) fn learn(&mut self, pairs: &[[Rows; 2]]) -> bool {
        // No mask can make different numbers of rows equal.
        if pairs.iter().any(|[first, second]| first.growth() != second.growth()) {
            return false;
        }
        let mut slots = BTreeMap::<Slot, Surpluses>::new();
        for (pair, runs) in pairs.iter().enumerate() {
            for (rows, sign) in runs.iter().zip([1, -1]) {
                for (row, count) in rows.iter() {
                    visit(&mut row.clone(), |slot, text| {
                        let occurrence = Occurrence { pair, text: text.clone() };
                        *slots.entry(slot).or_default().entry(occurrence).or_default() += sign * count;
                    });
                }
            }
        }
        // Binary data gives the length of a time before its digits, and that length varies.
        let is_binary = |letter: char| letter == '\\' || letter.is_control() && !letter.is_ascii_whitespace();
        let has_binary_time =
            |text: &str| !is_readable(text) && text.contains(is_binary) && text.contains("<time");
        let varies = |texts: &Surpluses| {
            texts.iter().any(|(occurrence, surplus)| *surplus != 0 || has_binary_time(&occurrence.text))
        };
        slots.retain(|slot, texts| varies(texts) && !self.opaque.contains(slot));
        // Slots are sorted by their layer.
        let Some(layer) = slots.keys().next().map(|slot| slot.layer) else { return false };
        for (slot, texts) in slots.into_iter().filter(|(slot, _)| slot.layer == layer) {
            if !texts.keys().all(|occurrence| is_readable(&occurrence.text))
                || !self.learn_words(&slot, &texts)
            {
                self.opaque.insert(slot);
            }
        }
        true
    }

    /// Learns the words in which the texts of a slot differ. Returns `false` if that adds no mask, so that no
    /// single word explains the difference.
    fn learn_words(&mut self, slot: &Slot, texts: &Surpluses) -> bool {
        let mut labels = BTreeMap::<String, Surpluses>::new();
        for (Occurrence { pair, text }, surplus) in texts {
            map_words(slot.layer, text, |label, word| {
                let occurrence = Occurrence { pair: *pair, text: word.to_owned() };
                *labels.entry(label.to_owned()).or_default().entry(occurrence).or_default() += surplus;
                String::new()
            });
        }
        let mut has_learnt = false;
        for (label, words) in labels {
            for (word, _) in words.iter().filter(|(word, surplus)| **surplus != 0 && word.text != VARIES) {
                let vocabularies = self.words.entry(slot.clone()).or_default();
                let vocabulary = vocabularies.entry(label.clone()).or_insert_with(|| Vocabulary {
                    seen: words.keys().map(|seen| seen.text.clone()).collect(),
                    varying_forms: BTreeSet::new(),
                });
                has_learnt |= vocabulary.varying_forms.insert(form(&word.text));
            }
        }
        has_learnt
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::exchange::Server;
    use crate::record::state::Place;

    /// Returns the masked row of a Redis string, given as its key, a space and its value.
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
            (["a paid 10, ref xk", "a paid 10, ref qz"], "a paid 10, ref mm", "a paid 10, ref <varies>"),
            ([r#"a s:2:"xk";"#, r#"a s:2:"qz";"#], r#"a s:3:"mmm";"#, "a <varies>"),
            (["a \"at\u{16}<time>"; 2], "a \"at\u{17}<time>", "a <varies>"),
            ([r"a at\u0016<time>"; 2], r"a at\u0017<time>", "a <varies>"),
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
