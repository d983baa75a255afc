//! Error messages for invalid scenario files.

use std::path::Path;

use fencepost_scenarios::Scenario;

#[test]
fn each_error_shows_its_location_and_the_expected_input() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/broken");
    let mut files: Vec<String> = std::fs::read_dir(&directory)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.ends_with(".toml"))
        .collect();
    files.sort();
    assert!(files.len() >= 12, "some files are missing");
    for file in files {
        let text = std::fs::read_to_string(directory.join(&file)).unwrap();
        let stem = file.trim_end_matches(".toml");
        let error = Scenario::parse(stem, &file, &text).expect_err(&file);
        assert!(error.to_string().contains(&format!("{file}:{}:", error.line())), "{error}");
        insta::with_settings!({ omit_expression => true, snapshot_path => "../broken", prepend_module_to_snapshot => false }, {
            insta::assert_snapshot!(stem, error.to_string());
        });
    }
}

#[test]
fn colour_is_optional() {
    let error = Scenario::parse("x", "x.toml", "format = 7").unwrap_err();
    assert!(error.render(true).contains("\u{1b}["));
    assert!(!error.render(false).contains('\u{1b}'));
    assert_eq!(error.to_string(), error.render(false));
}
