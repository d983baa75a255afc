//! Generates the editor schema for scenario files.
//!
//! It uses only features common to JSON Schema draft 4 and later drafts, because TOML editors support no more.

use fencepost_input::bound::Bound;
use fencepost_input::key::{Absent, Key, Names, Value as ValueType};
use fencepost_input::quantity::{INTEGER_MAX, Kind, Span};
use fencepost_linear::duration::UNITS;
use fencepost_models::base::fault_targets::NodeCount;
use fencepost_models::catalogue::{ALIASES, LOCKS, WORKLOADS, libraries};
use fencepost_scenarios::SEEDS_MAX;
use fencepost_scenarios::definition::expectation::{Contract, Party};
use fencepost_scenarios::definition::fault::keys::{
    AFTER, AT, DURATION, EVENT_KEYS, KIND, POINT_KEYS, PRESET, TARGET, TIME,
};
use fencepost_scenarios::definition::fault::kinds::{self, CAUSES, FaultKindInfo, SHAPES};
use fencepost_scenarios::definition::fault::presets;
use fencepost_scenarios::definition::fault::scene::Scene;
use fencepost_scenarios::definition::fence_names::fence_names;
use fencepost_scenarios::definition::keys::per_lock::{EXPLANATION, SETUP};
use fencepost_scenarios::definition::keys::{FIXED, HEAD, JUDGED, SEEDS_OF_OTHERS, SELECTING};
use fencepost_scenarios::definition::parameters::{KNOWN, KnownParameter};
use serde_json::{Map, Value, json};

pub fn schema() -> Value {
    let mut schema = section(HEAD);
    let own = json!({
        "$schema": "http://json-schema.org/draft-04/schema#",
        "title": "Fencepost scenario file",
        "description": "See docs/scenario-files.md.",
        "definitions": { "target": target(), "moment": moment(), "parameters": parameters(), "fault": fault(), "locks": one_or_more(&names(Names::LocksAndFamilies)) },
    });
    for (key, value) in fields(own) {
        schema.insert(key, value);
    }
    Value::Object(schema)
}

fn fields(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(fields) => fields,
        other => unreachable!("{other} is no object"),
    }
}

/// Returns the schema of a table that accepts only these keys, each in one spelling.
fn section(keys: &[Key]) -> Map<String, Value> {
    let properties = Map::from_iter(keys.iter().map(|key| (key.name.to_owned(), property(key))));
    let required =
        Vec::from_iter(keys.iter().filter(|key| key.absent == Absent::Required).map(|key| key.name));
    let mut section =
        fields(json!({ "type": "object", "properties": properties, "additionalProperties": false }));
    if !required.is_empty() {
        section.insert("required".to_owned(), json!(required));
    }
    section
}

/// Returns the schema and description of a key's value.
fn property(key: &Key) -> Value {
    let mut property = fields(match key.name {
        "setups" => json!({ "type": "array", "items": section(SETUP) }),
        "explain" => json!({ "type": "array", "items": section(EXPLANATION) }),
        _ => value(key.value),
    });
    let mut description = key.meaning.to_owned();
    match key.absent {
        Absent::Required => {}
        Absent::Means(meaning) => description += &format!(" (default: {meaning})"),
        Absent::Default(text) => {
            let read: Map<String, Value> =
                toml::from_str(&format!("value = {text}")).expect("a default is TOML");
            property.insert("default".to_owned(), read["value"].clone());
        }
    }
    property.insert("description".to_owned(), json!(description));
    Value::Object(property)
}

fn value(value: ValueType) -> Value {
    match value {
        ValueType::Exactly(number) => json!({ "enum": [number] }),
        ValueType::Line => json!({ "type": "string", "pattern": "^\\s*\\S[^\\n]*\\s*$" }),
        ValueType::Text => json!({ "type": "string", "pattern": "\\S" }),
        ValueType::Settings => {
            let one = json!({ "type": "string", "pattern": "=" });
            json!({ "anyOf": [one, { "type": "array", "items": one, "uniqueItems": true }] })
        }
        ValueType::Names(Names::LocksAndFamilies) => defined("locks"),
        ValueType::Names(known) => one_or_more(&names(known)),
        ValueType::Name(known) => one_of(&names(known)),
        ValueType::Seeds => seeds(),
        ValueType::SeedCount => seed_count(),
        ValueType::Number(bound) => number(bound),
        ValueType::Flag => json!({ "type": "boolean" }),
        ValueType::Target => defined("target"),
        ValueType::Trigger => defined("moment"),
        ValueType::Comparison => json!({ "anyOf": [
            { "type": "integer", "minimum": 0 },
            { "type": "string", "pattern": "^\\s*(=|>=?|<=?)?\\s*[0-9]+\\s*$" },
        ]}),
        ValueType::Parties => {
            one_or_none(&Party::ALL.iter().map(|party| party.name().to_owned()).collect::<Vec<_>>())
        }
        ValueType::Parameters => defined("parameters"),
        ValueType::Faults => json!({ "type": "array", "items": defined("fault") }),
        ValueType::Expectations => json!({ "type": "array", "items": expectation() }),
    }
}

fn names(names: Names) -> Vec<String> {
    let owned = |names: &mut dyn Iterator<Item = &'static str>| names.map(str::to_owned).collect();
    match names {
        Names::Locks => {
            let libraries =
                libraries().iter().map(|library| &library.lock).filter(|lock| !LOCKS.contains(lock));
            let aliases = ALIASES.iter().map(|(alias, _)| *alias);
            owned(&mut LOCKS.iter().chain(libraries).map(|lock| lock.name).chain(aliases))
        }
        Names::LocksAndFamilies => {
            let mut all = self::names(Names::Locks);
            for family in
                LOCKS.iter().flat_map(|lock| [lock.family.name.to_owned(), format!("{}*", lock.family.name)])
            {
                if !all.contains(&family) {
                    all.push(family);
                }
            }
            all.extend(ALIASES.iter().map(|(alias, _)| format!("{alias}*")));
            all
        }
        Names::Workloads => owned(&mut WORKLOADS.iter().map(|workload| workload.name)),
        Names::Fences => owned(&mut fence_names()),
        Names::FaultKinds => owned(&mut kinds::all().map(|kind| kind.name)),
        Names::Presets => owned(&mut presets::all().map(|preset| preset.name)),
        Names::Shapes => owned(&mut SHAPES.iter().map(|(name, ..)| *name)),
        Names::Causes => owned(&mut CAUSES.iter().map(|(name, ..)| *name)),
        Names::Points => owned(&mut Scene::everything().points().iter().map(|point| point.name)),
        Names::Events => owned(&mut Scene::everything().events().iter().map(|(name, ..)| *name)),
        Names::Contracts => owned(&mut Contract::ALL.iter().map(|contract| contract.name())),
    }
}

fn one_of(names: &[String]) -> Value {
    json!({ "type": "string", "enum": names })
}

fn one_or_none(names: &[String]) -> Value {
    let list = json!({ "type": "array", "items": one_of(names), "uniqueItems": true });
    json!({ "anyOf": [one_of(names), list] })
}

fn one_or_more(names: &[String]) -> Value {
    let list = json!({ "type": "array", "items": one_of(names), "uniqueItems": true, "minItems": 1 });
    json!({ "anyOf": [one_of(names), list] })
}

fn seed_count() -> Value {
    json!({ "type": "integer", "minimum": 1, "maximum": SEEDS_MAX })
}

fn seeds() -> Value {
    let mut table = section(&[SEEDS_OF_OTHERS]);
    let properties = fields(table["properties"].clone());
    let locks = names(Names::Locks).into_iter().map(|name| (name, seed_count()));
    table.insert("properties".to_owned(), properties.into_iter().chain(locks).collect());
    json!({ "anyOf": [seed_count(), table] })
}

/// Returns the regular expression for one value.
fn pattern(kind: Kind, allowed: Span) -> String {
    let sign = if allowed.low < 0 { "-?" } else { "" };
    match kind {
        Kind::Count | Kind::Integer => format!("{sign}[0-9]+"),
        Kind::Duration => {
            let units = UNITS.iter().map(|(unit, _)| *unit).collect::<Vec<_>>().join("|");
            format!("{sign}(([0-9]+(\\.[0-9]+)? *({units}) *)+|P(T?[0-9.]+[DHMS])+)")
        }
        Kind::Choice(words) => words.join("|"),
    }
}

/// Returns the regular expression for a value or a range.
fn span_pattern(kind: Kind, allowed: Span) -> String {
    let one = pattern(kind, allowed);
    match kind {
        Kind::Choice(_) => format!(" *({one}) *"),
        _ => format!(" *{one} *(\\.\\. *{one} *)?"),
    }
}

fn numbers(kind: Kind, allowed: Span, more: &str) -> Value {
    let text = json!({ "type": "string", "pattern": format!("^({}{more})$", span_pattern(kind, allowed)) });
    match kind {
        Kind::Count | Kind::Integer => {
            let whole = json!({ "type": "integer", "minimum": allowed.low, "maximum": allowed.high });
            json!({ "anyOf": [whole, text] })
        }
        Kind::Duration => text,
        Kind::Choice(words) => one_of(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()),
    }
}

const REFERENCE: &str = " *\\$[a-z][a-z0-9_-]* *";

/// Returns the schema of a fault's number, which may also be a reference or a list.
fn number(bound: Bound) -> Value {
    let one = numbers(bound.kind, bound.allowed, "");
    let referring = numbers(bound.kind, bound.allowed, &format!("|{REFERENCE}"));
    json!({ "anyOf": [referring, { "type": "array", "items": one, "minItems": 1 }] })
}

fn parameters() -> Value {
    let property = |known: &KnownParameter| {
        let mut property = fields(numbers(known.kind, known.allowed, ""));
        property
            .insert("description".to_owned(), json!(format!("{}. {}", known.meaning, known.detail).trim()));
        let default =
            known.default.parse::<i64>().map_or_else(|_| json!(known.default), |whole| json!(whole));
        property.insert("default".to_owned(), default);
        (known.name.to_owned(), Value::Object(property))
    };
    let any = Span { low: -INTEGER_MAX, high: INTEGER_MAX };
    let own = format!("^({}|{})$", span_pattern(Kind::Integer, any), span_pattern(Kind::Duration, any));
    json!({
        "type": "object",
        "properties": KNOWN.iter().map(property).collect::<Map<String, Value>>(),
        // Any other name is a custom parameter.
        "additionalProperties": { "anyOf": [{ "type": "integer" }, { "type": "string", "pattern": own }] },
    })
}

/// Refers to a shared definition. Draft 4 ignores a description beside a bare `$ref`, hence the `allOf`.
fn defined(name: &str) -> Value {
    json!({ "allOf": [{ "$ref": format!("#/definitions/{name}") }] })
}

/// Returns the schema of a fault, with one alternative per kind.
fn fault() -> Value {
    let kind = |kind: &FaultKindInfo| {
        let mut section = section(&kind.keys());
        section["properties"][KIND.name]["enum"] = json!([kind.name]);
        section["properties"][KIND.name]["description"] = json!(kind.meaning);
        if kind.needs_one {
            section.insert("anyOf".to_owned(), require_any(&kind.own_keys()));
        }
        section
    };
    let all: Vec<Map<String, Value>> = kinds::all().map(kind).chain([preset()]).collect();
    json!({ "type": "object", "anyOf": all })
}

/// Returns the schema of a preset fault. It allows every kind-specific key, since the kind depends on the preset.
fn preset() -> Map<String, Value> {
    let optional = |key: &Key| Key { absent: Absent::Means("as in the preset"), ..*key };
    let mut section = section(&[PRESET, AT, optional(&TARGET), optional(&DURATION)]);
    for name in kinds::all().flat_map(FaultKindInfo::own_keys).map(|key| key.name) {
        if let Some(properties) = section["properties"].as_object_mut() {
            properties.entry(name).or_insert(json!({}));
        }
    }
    section["required"] = json!([PRESET.name, AT.name]);
    section
}

fn expectation() -> Value {
    let all: Vec<Key> = SELECTING.iter().chain(JUDGED).chain([&FIXED]).copied().collect();
    let mut section = section(&all);
    section.insert("anyOf".to_owned(), require_any(JUDGED));
    Value::Object(section)
}

fn require_any(keys: &[Key]) -> Value {
    keys.iter().map(|key| json!({ "required": [key.name] })).collect()
}

fn target() -> Value {
    let scene = Scene::everything();
    let (numbered, single): (Vec<_>, Vec<_>) =
        scene.nodes().into_iter().partition(|node| node.count != NodeCount::One);
    let roles = scene.roles().into_iter().map(|role| role.name.to_owned());
    let parts = scene.parts().into_iter().map(|(written, _)| written);
    let named: Vec<String> =
        roles.chain(single.iter().map(|node| node.name.to_owned())).chain(parts).collect();
    let numbered: Vec<&str> = numbered.iter().map(|node| node.name).collect();
    let pattern = format!("^({})-[1-9][0-9]*$", numbered.join("|"));
    json!({ "anyOf": [one_of(&named), { "type": "string", "pattern": pattern }] })
}

fn moment() -> Value {
    let ValueType::Number(after) = AFTER.value else { unreachable!("it is a number") };
    let after = span_pattern(after.kind, after.allowed);
    let events: Vec<String> = names(Names::Events);
    let event = format!("^\\s*first-({})\\s*(\\+({after}|{REFERENCE}))?$", events.join("|"));
    json!({ "anyOf": [
        number(TIME),
        { "type": "string", "pattern": event },
        section(POINT_KEYS),
        section(EVENT_KEYS),
    ]})
}
