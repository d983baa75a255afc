//! Reproduces publicly reported lock bugs, one scenario file each, and lists them in docs/data/bugs.csv.
//!
//! Each system has a directory. A file's name starts with the bug's number, its first line cites the reports, and its
//! title is the symptom.
//!
//! `FENCEPOST_WRITE_DOCS=1 cargo test -p fencepost-scenarios bugs` regenerates that list and the counts in docs/bugs.md.

#[path = "../bugs/consul/unreproduced.rs"]
mod consul;
#[path = "../bugs/dynamodb/unreproduced.rs"]
mod dynamodb;
#[path = "../bugs/etcd/unreproduced.rs"]
mod etcd;
#[path = "../bugs/kubernetes/unreproduced.rs"]
mod kubernetes;
#[path = "../bugs/postgres/unreproduced.rs"]
mod postgres;
#[path = "../bugs/redis/unreproduced.rs"]
mod redis;
#[path = "../bugs/redis-cluster/unreproduced.rs"]
mod redis_cluster;
#[path = "../bugs/redis-managed/unreproduced.rs"]
mod redis_managed;
#[path = "../bugs/zookeeper/unreproduced.rs"]
mod zookeeper;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use fencepost_scenarios::Scenario;
use fencepost_scenarios::verdict::Phase;

use crate::support::{failed_expectations, run_all};

/// A lock service, with its row of the page.
struct System {
    directory: &'static str,
    name: &'static str,
    unreproduced: &'static [Unreproduced],
}

/// A bug without a scenario: number, symptom, reports, and the reason why it is not reproduced.
type Unreproduced = (u32, &'static str, &'static str, &'static str);

const SYSTEMS: &[System] = &[
    System { directory: "redis", name: "Redis", unreproduced: redis::UNREPRODUCED },
    System { directory: "redis-cluster", name: "Redis Cluster", unreproduced: redis_cluster::UNREPRODUCED },
    System { directory: "redis-managed", name: "Managed Redis", unreproduced: redis_managed::UNREPRODUCED },
    System { directory: "zookeeper", name: "ZooKeeper", unreproduced: zookeeper::UNREPRODUCED },
    System { directory: "etcd", name: "etcd", unreproduced: etcd::UNREPRODUCED },
    System { directory: "consul", name: "Consul", unreproduced: consul::UNREPRODUCED },
    System { directory: "kubernetes", name: "Kubernetes", unreproduced: kubernetes::UNREPRODUCED },
    System { directory: "dynamodb", name: "DynamoDB", unreproduced: dynamodb::UNREPRODUCED },
    System { directory: "postgres", name: "PostgreSQL", unreproduced: postgres::UNREPRODUCED },
    System { directory: "mysql", name: "MySQL", unreproduced: &[] },
];

/// A bug that a scenario reproduces.
struct Bug {
    /// The path, relative to `tests/bugs`.
    file: String,
    /// References to the upstream reports.
    reports: String,
    scenario: Scenario,
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Loads the reproduced bugs of a system, keyed by number.
fn bugs(system: &System) -> BTreeMap<u32, Bug> {
    let directory = root().join("scenarios/tests/bugs").join(system.directory);
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let load = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        let number = name.split('-').next().unwrap().parse().expect("the file name starts with a number");
        let text = fs::read_to_string(&path).unwrap();
        let reports =
            text.lines().next().unwrap().strip_prefix("# ").expect("the first line cites the reports");
        let scenario = Scenario::parse(&name, &name, &text).unwrap_or_else(|error| panic!("{error}"));
        (number, Bug { file: format!("{}/{name}", system.directory), reports: reports.to_owned(), scenario })
    };
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "toml")).map(load).collect()
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_bug_reproduces_and_its_fix_works() {
    let all = SYSTEMS.iter().flat_map(|system| bugs(system).into_values());
    let messages: Vec<String> =
        all.flat_map(|bug| failed_expectations(&bug.file, &bug.scenario, &run_all(&bug.scenario))).collect();
    assert!(messages.is_empty(), "{}", messages.join("\n"));
}

#[test]
fn every_directory_of_bugs_is_listed() {
    for entry in fs::read_dir(root().join("scenarios/tests/bugs")).unwrap() {
        let name = entry.unwrap().file_name();
        assert!(SYSTEMS.iter().any(|system| name == system.directory), "add {name:?} to SYSTEMS");
    }
}

/// Returns the scenario of a bug in the application, with that bug corrected.
fn without_mistake(bug: &Bug) -> Option<Scenario> {
    let has_mistake = |row| bug.scenario.run_config(row, 0).mistake().is_some();
    bug.scenario.rows().into_iter().any(has_mistake).then(|| {
        let mut corrected = bug.scenario.clone();
        corrected.set("mistake=none").unwrap();
        corrected
    })
}

#[test]
fn correcting_a_mistake_removes_its_bug() {
    let all = SYSTEMS.iter().flat_map(|system| bugs(system).into_values());
    let corrected = Vec::from_iter(all.filter_map(|bug| without_mistake(&bug)));
    assert_eq!(corrected.len(), 4);
    for scenario in corrected {
        let results = run_all(&scenario);
        for row in &results.rows {
            assert_eq!(Phase::of(row), (Phase::NoAnomaly, 0), "{}", scenario.name);
        }
    }
}

#[test]
fn each_bug_is_compared_with_its_fix_if_it_has_one() {
    for bug in SYSTEMS.iter().flat_map(|system| bugs(system).into_values()) {
        let names: Vec<&str> = bug.scenario.locks.iter().map(|lock| lock.name).collect();
        // The fix may be a fence instead of a second client.
        let is_fenced = bug.scenario.fences.as_ref().is_some_and(|fences| fences.len() > 1);
        let has_no_fix = bug.scenario.description().contains("There is no fix");
        let is_corrected = without_mistake(&bug).is_some();
        assert!(names.len() > 1 || is_fenced || is_corrected || has_no_fix, "{}: {names:?}", bug.file);
    }
}

/// Renders every bug as a row of CSV.
fn list() -> String {
    let mut csv = "system,number,symptom,source,scenario,why_not_reproduced\n".to_owned();
    for system in SYSTEMS {
        let mut add = |number: u32, cells: [&str; 4]| {
            let quoted = cells.map(|cell| format!("\"{}\"", cell.replace('"', "\"\"")));
            csv += &format!("{},{number},{}\n", system.name, quoted.join(","));
        };
        for (number, Bug { file, reports, scenario }) in bugs(system) {
            add(number, [&scenario.title(), &reports, &format!("scenarios/tests/bugs/{file}"), ""]);
        }
        for &(number, symptom, reports, reason) in system.unreproduced {
            add(number, [symptom, reports, "", reason]);
        }
    }
    csv
}

/// Returns docs/bugs.md with the current counts.
fn page() -> String {
    const MARKER: &str = "<!-- counts -->\n";
    let mut table = "| System | Reproduced | Not reproduced |\n|---|--:|--:|\n".to_owned();
    let (mut all_reproduced, mut all) = (0, 0);
    for system in SYSTEMS {
        let (reproduced, others) = (bugs(system).len(), system.unreproduced.len());
        table += &format!("| {} | {reproduced} | {others} |\n", system.name);
        all_reproduced += reproduced;
        all += reproduced + others;
    }
    let page = fs::read_to_string(root().join("docs/bugs.md")).unwrap();
    assert!(page.contains(&bugs(&SYSTEMS[0])[&2].file), "the page's example must name an existing file");
    let [before, _, after] = page.split(MARKER).collect::<Vec<_>>()[..] else {
        panic!("{MARKER} must occur twice")
    };
    let counts = format!(
        "\nThe models reproduce {all_reproduced} of {all} collected bugs and design flaws.\n\n{table}\n"
    );
    [before, &counts, after].join(MARKER)
}

#[test]
fn page_lists_every_bug() {
    for system in SYSTEMS {
        let unreproduced = system.unreproduced.iter().map(|(number, ..)| *number);
        let mut numbers: Vec<u32> = bugs(system).into_keys().chain(unreproduced).collect();
        numbers.sort();
        assert!(numbers.iter().copied().eq(1..=numbers.len() as u32), "{}: {numbers:?}", system.name);
    }
    for (name, wanted) in [("docs/bugs.md", page()), ("docs/data/bugs.csv", list())] {
        let path = root().join(name);
        if env::var_os("FENCEPOST_WRITE_DOCS").is_some() {
            fs::write(&path, &wanted).unwrap();
        }
        assert!(fs::read_to_string(path).unwrap_or_default() == wanted, "{name}: set FENCEPOST_WRITE_DOCS=1");
    }
}
