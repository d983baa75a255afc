//! Helpers that run scenarios and judge their expectations.

use std::path::Path;

use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::{Results, Scenario};

/// Runs every row and seed of a scenario.
pub fn run_all(scenario: &Scenario) -> Results {
    run_scenario(scenario, &Selection::all(scenario), &Options::default(), &|| {}).unwrap()
}

/// Describes each failed expectation, or else an exit code other than success. Each message starts with `name`.
pub fn failed_expectations(name: &str, scenario: &Scenario, results: &Results) -> Vec<String> {
    let failures = judge::expectations(scenario, results);
    let exit = judge::exit(results, &failures);
    if failures.is_empty() && exit != Exit::AsExpected {
        return vec![format!("{name}: {exit:?}")];
    }
    failures
        .iter()
        .map(|failure| {
            format!(
                "{name}: {}: {} is {}, expected {}",
                failure.row_name(),
                failure.key,
                failure.found,
                failure.expected
            )
        })
        .collect()
}

/// Runs `tests/{file}.toml` and asserts that its expectations hold.
#[track_caller]
pub fn is_as_expected(file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/{file}.toml"));
    let scenario = builtin::load(path.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"));
    let results = run_all(&scenario);
    for row in &results.rows {
        assert_eq!(row.linearizability.first_disagreement, None, "{file}: {}", row.row.lock.name);
    }
    assert_eq!(failed_expectations(file, &scenario, &results), [""; 0]);
}
