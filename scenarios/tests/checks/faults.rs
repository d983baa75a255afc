//! Each kind of fault has a scenario that shows what it does to a lock, and a row in docs/faults.md.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost_input::quantity::Span;
use fencepost_models::catalogue::{LOCKS, WORKLOADS};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::scene::Scene;
use fencepost_scenarios::definition::fault::{kinds, presets};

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
        assert_eq!(kinds::of(&first.kind).name, kind);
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

fn page() -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/faults.md")).unwrap()
}

#[test]
fn the_fault_page_describes_each_kind() {
    let page = page();
    let found: Vec<&str> =
        page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    assert_eq!(found, names());
}

#[test]
fn the_fault_page_has_valid_examples() {
    let page = page();
    let examples: Vec<&str> =
        page.split("```toml\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    assert!(!examples.is_empty());
    for example in examples {
        let text = format!("{HEAD}{example}");
        Scenario::parse("faults.md", "faults.md", &text).unwrap_or_else(|error| panic!("{error}"));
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
