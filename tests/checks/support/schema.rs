//! Validates documents against the schemas in `docs/schemas/`.

use std::fs;
use std::path::Path;

use serde_json::{Map, Value, json};

/// Inlines references and forbids undeclared fields. The published schemas allow those, for later versions.
fn strict(schema: &Value, root: &Value) -> Value {
    if let Some(reference) = schema["$ref"].as_str() {
        let (file, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let root = if file.is_empty() { root } else { &published(file) };
        return strict(root.pointer(pointer).unwrap(), root);
    }
    match schema {
        Value::Object(fields) => {
            let mut fields: Map<_, _> =
                fields.iter().map(|(name, field)| (name.clone(), strict(field, root))).collect();
            if fields.contains_key("properties") || schema["type"] == "object" {
                fields.entry("additionalProperties").or_insert(json!(false));
            }
            Value::Object(fields)
        }
        Value::Array(items) => items.iter().map(|item| strict(item, root)).collect(),
        other => other.clone(),
    }
}

pub fn errors(schema: &Value, document: &Value) -> Vec<String> {
    jsonschema::meta::validate(schema).unwrap();
    let validator = jsonschema::validator_for(&strict(schema, schema)).unwrap();
    validator.iter_errors(document).map(|error| format!("{}: {error}", error.instance_path())).collect()
}

/// Asserts that the document is valid, and that it is not with an undeclared field at `pointer`.
#[track_caller]
pub fn assert_described(schema: &Value, mut document: Value, pointer: &str) {
    assert_eq!(errors(schema, &document), [""; 0]);
    document.pointer_mut(pointer).unwrap()["surprise"] = json!(1);
    let expected = format!("{pointer}: Additional properties are not allowed ('surprise' was unexpected)");
    assert_eq!(errors(schema, &document), [expected]);
}

/// Reads a schema from `docs/schemas/`.
pub fn published(file: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/schemas").join(file);
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

pub fn scenario_schema() -> Value {
    published("scenario.schema.json")
}
