//! A helper for tests that are written as scenario files.

use std::path::Path;

use fencepost_scenarios::builtin;
use fencepost_scenarios::runner::{Options, run_scenario};
use fencepost_scenarios::selection::Selection;
use fencepost_scenarios::{Exit, judge};

/// Runs `tests/{file}.toml` and asserts that its expectations hold.
#[track_caller]
pub fn is_as_expected(file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/{file}.toml"));
    let scenario = builtin::load(path.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"));
    let results = run_scenario(&scenario, &Selection::all(&scenario), &Options::default(), &|| {}).unwrap();
    for row in &results.rows {
        assert_eq!(row.linearizability.first_disagreement, None, "{file}: {}", row.row.lock.name);
    }
    let failures = judge::expectations(&scenario, &results);
    let messages = failures
        .iter()
        .map(|it| format!("{}: {} is {}, expected {}", it.row_name(), it.key, it.found, it.expected));
    assert_eq!(messages.collect::<Vec<_>>(), [""; 0]);
    assert_eq!(judge::exit(&results, &failures), Exit::AsExpected);
}
