//! The predefined faults of `presets.toml`. A file selects one with `preset`, and can override any of its keys.

use std::sync::LazyLock;

use fencepost_input::key::canonical_name;
use toml::de::{DeTable, DeValue};

use super::keys::KIND;
use super::kinds::{self, FaultKindInfo};

/// A predefined fault.
#[derive(Clone, Copy, Debug)]
pub struct Preset {
    /// The value of the `preset` key.
    pub name: &'static str,
    /// A one-line description.
    pub meaning: &'static str,
    keys: &'static DeTable<'static>,
}

static SOURCE: &str = include_str!("presets.toml");

/// The presets, in file order.
static PRESETS: LazyLock<Vec<Preset>> = LazyLock::new(|| {
    static FILE: LazyLock<DeTable<'static>> =
        LazyLock::new(|| DeTable::parse(SOURCE).expect("presets.toml is valid").into_inner());
    let mut presets: Vec<(usize, Preset)> = Vec::new();
    for (name, value) in FILE.iter() {
        let DeValue::Table(keys) = value.get_ref() else { unreachable!("each preset is a table") };
        let meaning =
            keys.get("meaning").and_then(|meaning| meaning.get_ref().as_str()).expect("each has a meaning");
        presets.push((name.span().start, Preset { name: name.get_ref(), meaning, keys }));
    }
    presets.sort_by_key(|(offset, _)| *offset);
    presets.into_iter().map(|(_, preset)| preset).collect()
});

/// Returns all presets, in display order.
pub fn all() -> impl Iterator<Item = &'static Preset> {
    PRESETS.iter()
}

/// Looks up a preset by name.
pub fn named(name: &str) -> Option<&'static Preset> {
    all().find(|preset| preset.name == name)
}

impl Preset {
    /// Returns the kind of fault.
    pub fn kind(&self) -> &'static FaultKindInfo {
        let (_, kind) = self.values().find(|(key, _)| *key == KIND.name).expect("every preset has a kind");
        kind.as_str().and_then(kinds::named).expect("there is such a kind")
    }

    /// Returns the keys that the preset sets, with their values.
    pub(crate) fn values(&self) -> impl Iterator<Item = (&'static str, &'static DeValue<'static>)> + use<> {
        let values = self.keys.iter().map(|(key, value)| (&**key.get_ref(), value.get_ref()));
        values.filter(|(key, _)| *key != "meaning")
    }

    /// Returns `true` if the preset sets a key, given by its current name or an older alias.
    pub fn has(&self, key: &str) -> bool {
        self.keys.contains_key(canonical_name(key))
    }

    /// Returns the TOML source of a key's value.
    pub(crate) fn text_of(&self, key: &str) -> Option<&'static str> {
        self.keys.get(key).map(|value| &SOURCE[value.span()])
    }

    /// Formats the keys and values on one line: `kind = "kill" target = "one server"`.
    pub fn written(&self) -> String {
        // Each preset is a paragraph whose first two lines are its header and its `meaning`.
        let lines = SOURCE.lines().skip_while(|line| *line != format!("[{}]", self.name)).skip(2);
        let lines = lines.take_while(|line| !line.is_empty()).map(str::trim);
        // The replacements tidy an array that had one item per line.
        lines.collect::<Vec<_>>().join(" ").replace("= [ ", "= [").replace(", ]", "]")
    }
}
