//! Presets: faults with a name of their own, and values for most of their keys.

use std::sync::LazyLock;

use toml::de::{DeTable, DeValue};

use super::keys::WHAT;
use super::kinds::{self, FaultKind};

/// A fault with a name of its own.
#[derive(Clone, Copy, Debug)]
pub struct Preset {
    /// What a file writes after `preset =`.
    pub name: &'static str,
    /// What it is, in one line.
    pub meaning: &'static str,
    keys: &'static DeTable<'static>,
}

static SOURCE: &str = include_str!("presets.toml");

/// As they stand in the file.
static PRESETS: LazyLock<Vec<Preset>> = LazyLock::new(|| {
    static FILE: LazyLock<DeTable<'static>> =
        LazyLock::new(|| DeTable::parse(SOURCE).expect("our own file is right").into_inner());
    let mut presets: Vec<(usize, Preset)> = Vec::new();
    for (name, value) in FILE.iter() {
        let DeValue::Table(keys) = value.get_ref() else { unreachable!("each preset is a table") };
        let meaning = keys.get("meaning").and_then(|it| it.get_ref().as_str()).expect("each has a meaning");
        presets.push((name.span().start, Preset { name: name.get_ref(), meaning, keys }));
    }
    presets.sort_by_key(|(place, _)| *place);
    presets.into_iter().map(|(_, preset)| preset).collect()
});

/// All presets, in the order in which they are shown.
pub fn all() -> impl Iterator<Item = &'static Preset> {
    PRESETS.iter()
}

/// The preset of this name.
pub fn named(name: &str) -> Option<&'static Preset> {
    all().find(|preset| preset.name == name)
}

impl Preset {
    /// The kind of the fault.
    pub fn kind(&self) -> &'static FaultKind {
        let (_, what) = self.values().find(|(key, _)| *key == WHAT.name).expect("a preset says what it does");
        what.as_str().and_then(kinds::named).expect("there is such a kind")
    }

    /// Its keys and their values.
    pub(crate) fn values(&self) -> impl Iterator<Item = (&'static str, &'static DeValue<'static>)> + use<> {
        let values = self.keys.iter().map(|(key, value)| (&**key.get_ref(), value.get_ref()));
        values.filter(|(key, _)| *key != "meaning")
    }

    /// Whether it has a value for a key.
    pub fn has(&self, key: &str) -> bool {
        self.keys.contains_key(key)
    }

    /// The value of a key, as a file writes it.
    pub(crate) fn text_of(&self, key: &str) -> Option<&'static str> {
        self.keys.get(key).map(|value| &SOURCE[value.span()])
    }

    /// What it is made of, as a file would write it: `what = "kill", target = "one server"`.
    pub fn written(&self) -> String {
        let lines = SOURCE.lines().skip_while(|line| *line != format!("[{}]", self.name)).skip(2);
        let lines = lines.take_while(|line| !line.is_empty()).map(str::trim);
        lines.collect::<Vec<_>>().join(" ").replace("= [ ", "= [").replace(", ]", "]")
    }
}
