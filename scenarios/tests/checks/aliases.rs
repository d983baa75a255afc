//! Files and saved runs that use the older key spellings keep their meaning.

use std::path::Path;

use fencepost_checker::Digest;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::presets;
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::output::saved::SavedRun;

const SPELLINGS: [(&str, &str); 6] = [
    ("what", "kind"),
    ("lasts", "duration"),
    ("passing", "occurrence"),
    ("story", "description"),
    ("also_with", "variants"),
    ("both_ways", "bidirectional"),
];

/// Replaces the old spellings, except in `[parameters]`, where they are ordinary custom names.
fn respell(text: &str) -> String {
    let respell_table = |table: &str| {
        let mut table = table.to_owned();
        if !table.starts_with("parameters]") {
            for (old, new) in SPELLINGS {
                table = table.replace(&format!("{old} = "), &format!("{new} = "));
            }
        }
        table
    };
    text.split("\n[").map(respell_table).collect::<Vec<_>>().join("\n[")
}

/// Replaces the old spellings of fences.
fn respell_fences(text: &str) -> String {
    text.replace("\"read-write", "\"token").replace("\"cas\"", "\"version\"")
}

fn with_fault(keys: &str) -> String {
    format!("format = 1\ntitle = 't'\nstory = 's'\nlocks = 'redis'\nfaults = [{{ {keys} }}]\n")
}

/// Compares a file with its respelled form: meaning, `--print-config`, and the schedule of a saved run.
fn assert_equivalent(name: &str, text: &str) {
    let parse = |text: &str| Scenario::parse(name, name, text).unwrap_or_else(|error| panic!("{error}"));
    let (old, new) = (parse(text), parse(&respell(text)));
    assert_ne!(old.source, new.source, "{name}");
    assert!(old.says_the_same_as(&new), "{name}");
    assert_eq!(
        old.settings(&RowFilter::default()).unwrap(),
        new.settings(&RowFilter::default()).unwrap(),
        "{name}"
    );

    let row = old.rows()[0];
    let saved = SavedRun::new(&old, row, &old.run_config(row, 0), Digest::of(b""));
    let (restored, _, config) = saved.restore(Path::new(name)).unwrap_or_else(|error| panic!("{error}"));
    assert!(restored.says_the_same_as(&new), "{name}");
    assert_eq!(config.faults, new.run_config(row, 0).faults, "{name}");
}

#[test]
fn released_files_equal_their_respelled_forms() {
    let validator = crate::reference::validator();
    let files: Vec<&str> = include_str!("../aliases/0d65a3e.txt").split("\n==> ").skip(1).collect();
    assert_eq!(files.len(), 190);
    for file in files {
        let (name, text) = file.split_once('\n').unwrap();
        assert_equivalent(name, text);
        let current = respell_fences(&respell(text));
        assert!(validator.is_valid(&toml::from_str::<serde_json::Value>(&current).unwrap()), "{name}");
        let rows = |text| Scenario::parse(name, name, text).unwrap().rows();
        assert_eq!(rows(text), rows(&current), "{name}");
    }
}

#[test]
fn an_alias_overrides_a_preset_or_a_default() {
    let validator = crate::reference::validator();
    for keys in [
        "preset = 'kill-one', at = '1s', lasts = '77s'",
        "what = 'cut', target = 'holder', to = 'redis', at = '1s', both_ways = false",
    ] {
        assert_equivalent(keys, &with_fault(keys));
        assert!(
            validator.is_valid(&toml::from_str::<serde_json::Value>(&respell(&with_fault(keys))).unwrap()),
            "{keys}"
        );
    }
    assert!(presets::named("kill-one").unwrap().has("lasts"));
}

#[test]
fn a_mistake_with_old_spellings_is_reported_once() {
    for (keys, message) in [
        ("preset = 'kill-one', what = 'kill', at = '1s'", "takes no `what`"),
        ("what = 'kil', target = 'redis', at = '1s', lasts = '1s'", "unknown fault `kil`"),
        ("what = 'kill', target = 'redis', at = '1s', both_ways = true", "takes no `both_ways`"),
        ("what = 'failing-fsync', target = 'redis', at = '1s', lasts = '1s'", "takes no `lasts`"),
        ("what = 'kill', target = 'redis', at = { event = 'grant', passing = 2 }", "no key `passing`"),
    ] {
        let error = Scenario::parse("t", "t.toml", &with_fault(keys)).unwrap_err();
        assert!(matches!(error.problems(), [one] if one.message.contains(message)), "{error}");
    }
}
