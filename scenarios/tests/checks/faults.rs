//! Each kind of fault has a scenario that shows what it does to a lock, and a section in docs/faults.md.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost_models::catalogue::{LOCKS, WORKLOADS};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::fault::scene::Scene;
use fencepost_scenarios::fault::{kinds, presets};
use fencepost_scenarios::quantity::Span;

use crate::support::{failed_expectations, run_all};

const HEAD: &str =
    "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\nworkloads = [\"invoice\"]\n";

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/faults")
}

fn names() -> Vec<&'static str> {
    kinds::all().map(|kind| kind.name).collect()
}

fn scenario(kind: &str) -> Scenario {
    let path = directory().join(kind).with_extension("toml");
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    Scenario::parse(kind, &path.display().to_string(), &text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn each_kind_has_a_scenario_about_it() {
    for kind in names() {
        let first = &scenario(kind).faults[0];
        assert_eq!(kinds::of(&first.what).name, kind);
    }
    assert_eq!(fs::read_dir(directory()).unwrap().count(), names().len(), "and there are no others");
}

#[test]
fn each_scenario_meets_its_expectations() {
    let failures = |kind| {
        let scenario = scenario(kind);
        failed_expectations(kind, &scenario, &run_all(&scenario))
    };
    let found: Vec<String> = names().into_iter().flat_map(failures).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn each_preset_is_a_valid_fault() {
    for preset in presets::all() {
        let target = match preset.has("target") {
            true => "",
            false => "target = \"all nodes\"\n",
        };
        let text = format!("{HEAD}[[faults]]\npreset = \"{}\"\n{target}at = \"1s\"\n", preset.name);
        let scenario = Scenario::parse("t", "t.toml", &text);
        assert!(scenario.is_ok(), "{}", scenario.unwrap_err());
        assert!(
            !preset.meaning.is_empty() && preset.written().starts_with("kind = "),
            "{}",
            preset.written()
        );
    }
}

#[test]
fn the_fault_page_has_a_valid_example_for_each_kind() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/faults.md");
    let page = fs::read_to_string(page).unwrap();
    let sections: Vec<&str> = page.split("\n### `").skip(1).collect();
    let found: Vec<&str> = sections.iter().filter_map(|section| section.split('`').next()).collect();
    assert_eq!(found, names());
    for (kind, section) in names().into_iter().zip(sections) {
        let example = section.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next());
        let head = HEAD.replace("redis", scenario(kind).locks[0].name);
        let text = format!("{head}{}", example.unwrap_or_else(|| panic!("{kind} has no example")));
        let scenario =
            Scenario::parse("faults.md", "faults.md", &text).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(kinds::of(&scenario.faults[0].what).name, kind);
        for part in ["**Does**", "**Does not**", "**In real life**"] {
            assert!(section.contains(part), "{kind}: {part}");
        }
    }
}

#[test]
fn target_names_are_unique() {
    for lock in LOCKS.iter() {
        let scene = Scene::of([lock], WORKLOADS, Span::exactly(3));
        let mut names = scene.names();
        names.extend(scene.parts().into_iter().map(|(name, _)| name));
        names.sort();
        let twice: Vec<_> = names.windows(2).filter(|two| two[0] == two[1]).collect();
        assert_eq!(twice, [[""; 2]; 0], "{}", lock.name);
    }
}
