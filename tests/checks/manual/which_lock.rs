//! Checks the lock names, parameters and commands in `docs/which-lock.md`.

use std::process::Command;

use fencepost_models::catalogue;
use fencepost_scenarios::definition::parameters;
use fencepost_scenarios::file::builtin;

const PAGE: &str = include_str!("../../../docs/which-lock.md");

fn code_spans() -> impl Iterator<Item = &'static str> {
    let prose = PAGE.split("```").step_by(2);
    prose.flat_map(|text| text.split('`').skip(1).step_by(2))
}

#[test]
fn locks_exist_and_parameter_values_are_valid() {
    let (mut locks, mut values) = (0, 0);
    for span in code_spans() {
        let is_name = !span.contains(|c: char| c.is_whitespace() || c == '=');
        if is_name && (span.starts_with("redis") || span.starts_with("redlock")) {
            assert!(catalogue::lock(span).is_some(), "{span}");
            locks += 1;
        }
        if let Some((name, value)) = span.split_once('=').filter(|(name, _)| !name.contains(' ')) {
            assert!(parameters::known(name).is_some(), "{span}");
            if !value.is_empty() {
                let mut scenario = builtin::find("calm").unwrap().scenario().unwrap();
                scenario.set(span).unwrap_or_else(|error| panic!("{error}"));
                values += 1;
            }
        }
    }
    // The checks above would pass if the spans were no longer found.
    assert!(locks >= 10 && values >= 10, "{locks} {values}");
}

#[test]
fn commands_succeed() {
    let mut blocks = PAGE.split("```").filter_map(|part| part.strip_prefix("sh\n"));
    let block = blocks.find(|block| block.starts_with("fencepost scenario ")).unwrap();
    for line in block.lines() {
        let command = line.split(['>', '#']).next().unwrap();
        let arguments: Vec<&str> = command.split_whitespace().skip(1).collect();
        let output = Command::new(env!("CARGO_BIN_EXE_fencepost"))
            .args(&arguments)
            .args(["--seeds", "3"])
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
}
