//! Scenario files that once gave a wrong result. Each states the right one as an expectation.

use std::fs;
use std::path::Path;

use crate::support::{fencepost, names_in};

#[test]
fn every_input_meets_its_expectations() {
    let files = names_in(Path::new("tests/inputs")).into_iter().filter(|name| name.ends_with(".toml"));
    let files: Vec<String> = files
        .map(|name| format!("tests/inputs/{name}"))
        .filter(|path| fs::read_to_string(path).unwrap().contains("[[expect]]"))
        .collect();
    assert!(!files.is_empty());
    for file in files {
        let ran = fencepost(&["scenario", &file]);
        assert_eq!(ran.code, 0, "{file}:\n{}{}", ran.stdout, ran.stderr);
    }
}
