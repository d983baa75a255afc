//! The effective configuration that `--print-config` shows: every value and its origin.

use fencepost_input::diagnostic::line_of;
use fencepost_input::distinct::distinct;
use fencepost_input::key::{Absent, Key, canonical_name};
use fencepost_models::client::lock::LockInfo;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::definition::fault::keys::{EVENT_KEYS, KIND, POINT_KEYS, PRESET};
use crate::definition::fault::{kinds, presets};
use crate::definition::fence_names::fence_name;
use crate::definition::parameters::{Origin, Parameter, Parameters, has_own_default, scales};
use crate::definition::scenario::{FORMAT, Row, Scenario};
use crate::definition::selection::{RowFilter, Selection, SelectionError};

/// A value and its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The value as a TOML line such as `lease = "10s"`, or a comment if a file cannot express it.
    pub line: String,
    /// `default`, `line 22` or a flag.
    pub origin: String,
}

/// The values of one TOML table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    /// The header, such as `[parameters]`. Empty for the top level.
    pub(crate) heading: &'static str,
    /// The values, in display order.
    pub settings: Vec<Setting>,
}

impl Scenario {
    /// Returns the effective configuration under these filters.
    ///
    /// # Errors
    /// Those of [`Selection::of`].
    pub fn settings(&self, wanted: &RowFilter) -> Result<Vec<Section>, SelectionError> {
        let selection = Selection::of(self, wanted)?;
        let file = DeTable::parse(&self.source).expect("the text has already been parsed");
        let file = File { text: &self.source, table: file.get_ref() };
        let locks = distinct(selection.rows.iter().map(|(row, _)| row.lock));
        let own = locks.iter().flat_map(|lock| own_defaults(self, lock));
        let general = |parameter: &Parameter| {
            let mut setting = parameter_setting(&file, parameter);
            // Pasted into a file, this line would override a lock's own default.
            if parameter.origin == Origin::Default
                && locks.iter().any(|lock| scales(&parameter.name) || has_own_default(lock, &parameter.name))
            {
                setting.line.insert_str(0, "# ");
            }
            setting
        };
        let parameters = self.parameters.iter().map(general).chain(own).collect();
        let mut sections = vec![
            Section { heading: "", settings: head(self, &file, wanted, &selection) },
            Section { heading: "[parameters]", settings: parameters },
        ];
        sections.extend(faults(file.text, file.table, "[[faults]]"));
        for (setup, table) in self.setups.iter().zip(tables(file.table, "setups")) {
            if locks.iter().any(|lock| self.setup_of(lock) == Some(setup)) {
                sections.extend(setup_sections(&File { text: file.text, table }, &setup.parameters));
            }
        }
        Ok(sections)
    }
}

/// Returns, as comments, the defaults that a lock or library replaces with its own.
fn own_defaults(scenario: &Scenario, lock: &'static LockInfo) -> Vec<Setting> {
    let setting = |parameter: &Parameter| {
        let [renewal, ..] = scenario.client_behaviour(lock);
        let value = if parameter.name == "renewals" {
            renewal
        } else {
            format!("{} = {}", parameter.name, parameter.literal())
        };
        Setting::new(format!("# {value}"), format!("default of {}", lock.name))
    };
    let is_own = |parameter: &&Parameter| {
        parameter.origin == Origin::Default && has_own_default(lock, &parameter.name)
    };
    scenario.parameters_of(lock).iter().filter(is_own).map(setting).collect()
}

/// Returns the tables of a `[[key]]`.
fn tables<'t>(parent: &'t DeTable<'t>, key: &str) -> impl Iterator<Item = &'t DeTable<'t>> + use<'t> {
    let array = parent.get(key).and_then(|value| value.get_ref().as_array());
    array.into_iter().flat_map(|array| array.iter()).filter_map(|element| element.get_ref().as_table())
}

/// Returns a section for each fault in `parent`, which is the file or one of its setups.
fn faults(text: &str, parent: &DeTable<'_>, heading: &'static str) -> Vec<Section> {
    tables(parent, "faults").map(|table| Section { heading, settings: fault(text, table) }).collect()
}

/// Returns the values that one setup changes.
fn setup_sections(setup: &File<'_>, parameters: &Parameters) -> Vec<Section> {
    let at = setup.table.get("lock").expect("every setup names its locks").span();
    let lock = Setting::new(format!("lock = {}", &setup.text[at.clone()]), at_line(setup.text, at.start));
    let mut sections = vec![Section { heading: "[[setups]]", settings: vec![lock] }];
    if let Some(written) = setup.table.get("parameters") {
        let own =
            parameters.iter().filter(|parameter| written.get_ref().get(parameter.name.as_str()).is_some());
        sections.push(Section {
            heading: "[setups.parameters]",
            settings: own.map(|parameter| parameter_setting(setup, parameter)).collect(),
        });
    }
    sections.extend(faults(setup.text, setup.table, "[[setups.faults]]"));
    sections
}

impl Setting {
    fn new(line: String, origin: impl Into<String>) -> Setting {
        Setting { line, origin: origin.into() }
    }
}

/// The original source and one of its tables.
struct File<'t> {
    text: &'t str,
    table: &'t DeTable<'t>,
}

impl File<'_> {
    /// Returns the line of a key, or `default` if it is absent.
    fn origin(&self, table: Option<&DeTable<'_>>, key: &str) -> String {
        let value = table.and_then(|table| table.get(key));
        value.map_or_else(|| "default".to_owned(), |value| at_line(self.text, value.span().start))
    }
}

fn at_line(text: &str, at: usize) -> String {
    format!("line {}", line_of(text, at))
}

/// Returns the top-level values. The origin of one that a filter has changed is its flag.
fn head(scenario: &Scenario, file: &File<'_>, wanted: &RowFilter, selection: &Selection) -> Vec<Setting> {
    let rows = || selection.rows.iter().map(|(row, _)| *row);
    let setting = |key: &str, value: String, flag: Option<&str>| {
        let origin = flag.map_or_else(|| file.origin(Some(file.table), key), str::to_owned);
        Setting::new(format!("{key} = {value}"), origin)
    };
    let names = |key: &str, name: fn(Row) -> &'static str, wanted: &[String], flag| {
        let names = distinct(rows().map(|row| format!("\"{}\"", name(row))));
        setting(key, format!("[{}]", names.join(", ")), (!wanted.is_empty()).then_some(flag))
    };
    let seeds = match wanted.seed {
        // A file always starts at seed 0.
        Some(seed) => Setting::new(format!("# seed = {seed}"), "--seed"),
        None => setting("seeds", seeds(scenario, selection), wanted.seeds.map(|_| "--seeds")),
    };
    vec![
        setting("format", FORMAT.to_string(), None),
        names("locks", |row| row.lock.name, &wanted.locks, "--lock"),
        names("workloads", |row| row.workload.name, &wanted.workloads, "--workload"),
        names("fences", |row| fence_name(row.fence), &wanted.fences, "--fence"),
        seeds,
    ]
}

/// Formats the seeds as `300` or `{ default = 60, redis = 300 }`.
fn seeds(scenario: &Scenario, selection: &Selection) -> String {
    let first = selection.rows.first().map_or(0, |(_, seeds)| *seeds);
    if selection.rows.iter().all(|(_, seeds)| *seeds == first) {
        return first.to_string();
    }
    let counts = distinct(selection.rows.iter().map(|(row, seeds)| (row.lock, *seeds)));
    let listed = counts.iter().filter(|(_, seeds)| *seeds != scenario.seeds.default);
    let listed: String = listed.map(|(lock, seeds)| format!(", {} = {seeds}", lock.name)).collect();
    format!("{{ default = {}{listed} }}", scenario.seeds.default)
}

/// Returns a parameter with its origin: `--set`, its line in the table of `file`, or the default.
fn parameter_setting(file: &File<'_>, parameter: &Parameter) -> Setting {
    let written = file.table.get("parameters").and_then(|parameters| parameters.get_ref().as_table());
    let origin = match parameter.origin {
        Origin::Override => "--set".to_owned(),
        Origin::File | Origin::Default => file.origin(written, &parameter.name),
    };
    Setting::new(format!("{} = {}", parameter.name, parameter.literal()), origin)
}

/// Looks up a key in either spelling.
fn lookup<'a, 't>(table: &'a DeTable<'t>, key: &Key) -> Option<&'a Spanned<DeValue<'t>>> {
    key.spellings().find_map(|name| table.get(name))
}

/// Returns the keys of a fault in file order, followed by those that it gets from its preset or by default.
fn fault(text: &str, table: &DeTable<'_>) -> Vec<Setting> {
    let mut settings: Vec<(usize, Setting)> = Vec::new();
    for (key, value) in table {
        let at = key.span().start;
        let (value, defaults) = literal(text, value.get_ref(), value.span());
        let defaults: String = defaults.iter().map(|key| format!(", {key}: default")).collect();
        let line = format!("{} = {value}", canonical_name(key.get_ref()));
        settings.push((at, Setting::new(line, at_line(text, at) + &defaults)));
    }
    settings.sort_by_key(|(at, _)| *at);
    settings.into_iter().map(|(_, setting)| setting).chain(omitted_keys(table)).collect()
}

/// Returns the values of the keys that a fault's table omits.
fn omitted_keys(table: &DeTable<'_>) -> Vec<Setting> {
    let name = |key: &Key| lookup(table, key).and_then(|value| value.get_ref().as_str());
    let preset = name(&PRESET).and_then(presets::named);
    let kind = name(&KIND).or_else(|| preset.map(|preset| preset.kind().name)).and_then(kinds::named);
    let keys = kind.map(|kind| kind.keys()).unwrap_or_default();
    let absent = keys.iter().filter(|key| lookup(table, key).is_none()).filter_map(|key| {
        if let Some(value) = preset.and_then(|preset| preset.text_of(key.name)) {
            // A file has `kind` or `preset`, not both.
            let comment = if key.name == KIND.name { "# " } else { "" };
            return Some(Setting::new(format!("{comment}{} = {value}", key.name), "preset"));
        }
        let line = match key.absent {
            Absent::Required => return None,
            Absent::Default(value) => format!("{} = {value}", key.name),
            Absent::Means(meaning) => format!("# {}: {meaning}", key.name),
        };
        Some(Setting::new(line, "default"))
    });
    absent.collect()
}

/// Formats a value with defaults filled in, and returns the names of the defaulted keys.
fn literal(text: &str, value: &DeValue<'_>, at: std::ops::Range<usize>) -> (String, Vec<&'static str>) {
    let DeValue::Table(trigger) = value else { return (text[at].to_owned(), Vec::new()) };
    // The only table in a fault is `at`. It may use dotted keys: `at.point = "before-write"`.
    let keys = if trigger.contains_key("point") { POINT_KEYS } else { EVENT_KEYS };
    let mut added = Vec::new();
    let parts = keys.iter().filter_map(|key: &Key| {
        let value = match (lookup(trigger, key), key.absent) {
            (Some(value), _) => &text[value.span()],
            (None, Absent::Default(value)) => {
                added.push(key.name);
                value
            }
            (None, _) => return None,
        };
        Some(format!("{} = {value}", key.name))
    });
    let parts: Vec<String> = parts.collect();
    (format!("{{ {} }}", parts.join(", ")), added)
}
