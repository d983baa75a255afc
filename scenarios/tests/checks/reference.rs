//! The editor schema agrees with the key tables, and the examples of `docs/scenario-files.md` meet their expectations.
//!
//! `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-scenarios reference` regenerates the schema.

mod schema;

use std::path::{Path, PathBuf};
use std::{env, fs};

use fencepost_reports::exit::Exit;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::verdict::judge;
use serde_json::Value;

fn docs(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(name)
}

/// Compares a file with its expected contents, or rewrites it.
fn check(name: &str, wanted: &str) {
    if env::var_os("FENCEPOST_WRITE_DOCS").is_some() {
        // Replace the file atomically, because other tests read it concurrently.
        let new = docs(&format!("{name}.new"));
        fs::write(&new, wanted).expect("the file can be written");
        fs::rename(&new, docs(name)).expect("the file can be replaced");
        return;
    }
    let found = fs::read_to_string(docs(name)).expect("the file is there");
    let differs = found.lines().zip(wanted.lines()).find(|(found, wanted)| found != wanted);
    assert_eq!(differs, None, "docs/{name}: set FENCEPOST_WRITE_DOCS=1 to regenerate it");
    assert!(found == wanted, "docs/{name}: set FENCEPOST_WRITE_DOCS=1 to regenerate it");
}

#[test]
fn the_schema_matches_the_tables() {
    let text = serde_json::to_string_pretty(&schema::schema()).unwrap();
    check("schemas/scenario-file.schema.json", &format!("{text}\n"));
}

/// Returns the example that the page quotes, and the one that it links.
fn examples() -> [String; 2] {
    let read = |name| fs::read_to_string(docs("../examples").join(name)).expect("the file is there");
    ["restart.toml", "repeated-charge.toml"].map(read)
}

#[test]
fn the_examples_meet_their_expectations() {
    for text in examples() {
        let scenario =
            Scenario::parse("example", "example.toml", &text).unwrap_or_else(|error| panic!("{error}"));
        let selection = Selection::all(&scenario);
        let results = run_scenario(&scenario, &selection, &Options::default(), &|| {}).unwrap();
        let failures = judge::expectations(&scenario, &results);
        let messages: Vec<String> = failures
            .iter()
            .map(|failure| format!("{}: {} is {}", failure.row_name(), failure.key, failure.found))
            .collect();
        assert_eq!(messages, [""; 0], "{}", scenario.title());
        assert_eq!(judge::exit(&results, &failures), Exit::AsExpected, "{}", scenario.title());
    }
}

/// Returns the schema violations of a file.
fn errors(validator: &jsonschema::Validator, text: &str) -> Vec<String> {
    let value: Value = toml::from_str(text).expect("it is TOML");
    validator.iter_errors(&value).map(|error| format!("{}: {error}", error.instance_path())).collect()
}

pub fn validator() -> jsonschema::Validator {
    let schema = schema::schema();
    jsonschema::meta::validate(&schema).unwrap_or_else(|error| panic!("{error}"));
    jsonschema::validator_for(&schema).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn the_schema_accepts_every_scenario() {
    let validator = validator();
    for builtin in builtin::all() {
        assert_eq!(errors(&validator, builtin.source), [""; 0], "{}", builtin.name);
    }
    for text in examples() {
        assert_eq!(errors(&validator, &text), [""; 0]);
    }
    let all = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = \"redis\"\nseeds = 3\n\
        faults = [{ kind = \"clock-rate\", target = \"redis\", at = \"$start\", wall_ppm = \"-5..5\" },\n\
        { kind = \"cut\", target = \"client-1\", to = \"redis\", at = \" first-release + 5ms..1s \" },\n\
        { kind = \"kill\", target = \"waiter\", at = { event = \"grant\", after = \"$start\" }, duration = \"1s\" }]\n\
        [parameters]\nstart = \"1.5s .. 2min\"\ndrift_ppm = -20\nrestart = \"ask\"\n\
        [[expect]]\nlock = [\"redis*\"]\nblame = []\nstuck_ms = \"<= 5\"\n";
    Scenario::parse("t", "t.toml", all).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(errors(&validator, all), [""; 0]);
}

/// The invalid files that the schema accepts, because it cannot check cross-references.
const ACCEPTED: &[&str] = &[
    "client-too-many",
    "expectation-without-row",
    "fence-without-row",
    "misspelt-parameter",
    "reference-of-other-kind",
    "unknown-reference",
];

#[test]
fn the_schema_rejects_invalid_files_except_for_cross_references() {
    let validator = validator();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/broken");
    let mut accepted = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "toml") {
            continue;
        }
        // Editors reject invalid TOML without a schema.
        let Ok(value) = toml::from_str::<Value>(&fs::read_to_string(&path).unwrap()) else { continue };
        if validator.is_valid(&value) {
            accepted.push(path.file_stem().and_then(|stem| stem.to_str()).unwrap().to_owned());
        }
    }
    accepted.sort();
    assert_eq!(accepted, ACCEPTED);
}
