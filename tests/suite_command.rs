//! `fencepost suite` in CI: nothing stops it half-way, and what it found is there for machines.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::support::{fencepost, refused, scratch};
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus};
use serde_json::Value;

/// A scenario of four rows and five seeds in which debits are lost; it expects this.
fn scenario(expectation: &str) -> String {
    let narrow = ["--lock", "redis", "--workload", "ledger", "--seeds", "5"];
    let printed = fencepost(&[&["scenario", "gc-pause", "--print"][..], &narrow].concat());
    let head = printed.stdout.split("# Nobody broke a promise").next().unwrap();
    format!("{head}\n[[expect]]\n{expectation}\n")
}

const RIGHT: &str = "double_holders = \">0\"";
const WRONG: &str = "fence = \"off\"\nlost_debits = 0\ntoken_faults = 3";

/// One that passes, one that fails, and one that is none.
fn three(name: &str) -> PathBuf {
    let folder = scratch(name);
    fs::write(folder.join("b-right.toml"), scenario(RIGHT)).unwrap();
    fs::write(folder.join("c-wrong.toml"), scenario(WRONG)).unwrap();
    fs::write(folder.join("a-broken.toml"), scenario(RIGHT).replacen("locks", "lokcs", 1)).unwrap();
    folder
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn json(arguments: &[&str]) -> Value {
    let ran = fencepost(&[&["suite", "--json", "-"], arguments].concat());
    serde_json::from_str(&ran.stdout).unwrap_or_else(|error| panic!("{error}: {}{}", ran.stdout, ran.stderr))
}

fn counts(document: &Value) -> [u64; 5] {
    ["passed", "failed", "not_judged", "exit_code"]
        .map(|name| document[name].as_u64().unwrap())
        .into_iter()
        .chain([document["errors"].as_array().unwrap().len() as u64])
        .collect::<Vec<_>>()
        .try_into()
        .unwrap()
}

#[test]
fn a_bad_file_is_reported_and_the_others_still_run() {
    let folder = three("goes-on");
    let ran = fencepost(&["suite", text(&folder)]);
    assert_eq!(ran.code, 2);
    for expected in ["a-broken.toml:", "lokcs", "did you mean `locks`?", "^^^^^"] {
        assert!(ran.stderr.contains(expected), "{}", ran.stderr);
    }
    let broken = format!("ERROR {}", text(&folder.join("a-broken.toml")));
    for expected in [&*broken, "pass  b-right", "FAIL  c-wrong", "lost_debits 0 expected, "] {
        assert!(ran.stdout.contains(expected), "{expected:?} is missing in\n{}", ran.stdout);
    }
    assert!(ran.stdout.ends_with("\n1 passed, 1 failed, 1 error\n"), "{}", ran.stdout);
    fs::remove_file(folder.join("a-broken.toml")).unwrap();
    assert_eq!(fencepost(&["suite", text(&folder)]).code, 1);
    refused(&["suite", text(&folder), text(&folder.join("none.toml"))], &["none.toml", "no such file"]);
}

#[test]
fn the_document_holds_each_scenario_and_each_error() {
    let folder = three("suite-document");
    let document = json(&[text(&folder)]);
    assert_eq!(counts(&document), [1, 1, 0, 2, 1]);
    assert_eq!(document["schema"], "fencepost.suite/1");
    assert!(document.get("seeds").is_none());
    let error = &document["errors"][0];
    assert_eq!(error["file"], text(&folder.join("a-broken.toml")));
    assert!(error["message"].as_str().unwrap().contains("did you mean `locks`?"));
    // Each is the very document that the scenario has alone.
    for (place, name) in ["b-right", "c-wrong"].into_iter().enumerate() {
        let file = folder.join(format!("{name}.toml"));
        let alone: Value =
            serde_json::from_str(&fencepost(&["scenario", text(&file), "--json", "-"]).stdout).unwrap();
        assert_eq!(document["scenarios"][place], alone, "{name}");
    }
    assert_eq!(json(&[text(&folder), "--threads", "1"]), json(&[text(&folder), "--threads", "2"]));

    let file = folder.join("out.json");
    let ran = fencepost(&["suite", text(&folder), "--json", text(&file)]);
    assert!(ran.stdout.ends_with("1 error\n"));
    assert_eq!(serde_json::from_str::<Value>(&fs::read_to_string(&file).unwrap()).unwrap(), document);
}

#[test]
fn with_fewer_seeds_nothing_is_judged_and_that_is_no_pass() {
    let folder = scratch("suite-seeds");
    fs::write(folder.join("right.toml"), scenario(RIGHT)).unwrap();
    fs::write(folder.join("wrong.toml"), scenario(WRONG)).unwrap();
    let document = json(&[text(&folder), "--seeds", "3"]);
    assert_eq!(counts(&document), [0, 0, 2, 5, 0]);
    assert_eq!((&document["seeds"], &document["scenarios"][0]["seeds"]["count"]), (&3.into(), &3.into()));
    assert_eq!(document["scenarios"][1]["expectations"]["judged"], false);
    let ran = fencepost(&["suite", text(&folder), "--seeds", "3"]);
    assert_eq!(ran.code, 5);
    assert!(!ran.stdout.contains("pass  "), "{}", ran.stdout);
    assert!(ran.stdout.contains("not judged: 3 seeds of redis were run, and what is expected is for 5"));
    assert!(ran.stdout.ends_with("\n0 passed, 0 failed, 2 not judged\n"), "{}", ran.stdout);
    let all = junit(&[text(&folder), "--seeds", "3"]);
    assert!(cases(&all).iter().all(|case| is_skipped(case, "not judged: 3 seeds of redis")));

    assert_eq!(counts(&json(&[text(&folder), "--seeds", "6"])), [1, 1, 0, 1, 0], "more seeds are judged");
    refused(&["suite", "--seeds", "0"], &["this is how many seeds to run"]);
}

/// The document, read back by a reader of JUnit XML; its counts must be those of its cases.
#[track_caller]
fn junit(arguments: &[&str]) -> Report {
    let ran = fencepost(&[&["suite", "--junit", "-"], arguments].concat());
    let is_allowed = |c: char| !c.is_control() || c == '\n';
    assert!(ran.stdout.chars().all(is_allowed), "XML 1.0 holds no control characters:\n{}", ran.stdout);
    let report =
        Report::deserialize_from_str(&ran.stdout).unwrap_or_else(|error| panic!("{error}\n{}", ran.stdout));
    let of_kind = |cases: &[TestCase], wanted: NonSuccessKind| {
        let is = |case: &&TestCase| matches!(case.status, TestCaseStatus::NonSuccess { kind, .. } if kind == wanted);
        cases.iter().filter(is).count()
    };
    for suite in &report.test_suites {
        assert!(!suite.name.as_str().is_empty() && suite.time.is_some());
        assert_eq!(suite.tests, suite.test_cases.len());
        assert_eq!(suite.failures, of_kind(&suite.test_cases, NonSuccessKind::Failure));
        assert_eq!(suite.errors, of_kind(&suite.test_cases, NonSuccessKind::Error));
        let names: Vec<&str> = suite.test_cases.iter().map(|case| case.name.as_str()).collect();
        assert!(names.iter().enumerate().all(|(place, name)| !names[..place].contains(name)), "{names:?}");
        assert!(suite.test_cases.iter().all(|case| case.classname.as_ref() == Some(&suite.name)));
    }
    let sum =
        |count: fn(&quick_junit::TestSuite) -> usize| report.test_suites.iter().map(count).sum::<usize>();
    assert_eq!(report.tests, sum(|it| it.tests));
    assert_eq!((report.failures, report.errors), (sum(|it| it.failures), sum(|it| it.errors)));
    report
}

fn cases(report: &Report) -> Vec<&TestCase> {
    report.test_suites.iter().flat_map(|suite| &suite.test_cases).collect()
}

fn is_skipped(case: &TestCase, why: &str) -> bool {
    match &case.status {
        TestCaseStatus::Skipped { message, .. } => {
            message.as_ref().is_some_and(|it| it.as_str().starts_with(why))
        }
        _ => false,
    }
}

#[test]
fn junit_has_a_case_for_each_row_and_a_command_for_each_failure() {
    let folder = three("suite-junit");
    let report = junit(&[text(&folder)]);
    assert_eq!((report.tests, report.failures, report.errors), (1 + 4 + 4, 1, 1));
    let suites: Vec<&str> = report.test_suites.iter().map(|it| it.name.as_str()).collect();
    let paths = ["a-broken", "b-right", "c-wrong"].map(|name| text(&folder.join(name)).to_owned());
    assert_eq!(suites, paths);
    let said = |case: &TestCase| match &case.status {
        TestCaseStatus::NonSuccess { message, description, .. } => {
            [message, description].map(|it| it.as_ref().unwrap().as_str().to_owned())
        }
        other => panic!("{other:?}"),
    };
    let [message, description] = said(&report.test_suites[0].test_cases[0]);
    assert_eq!(message, "a scenario file has no key `lokcs`");
    assert!(description.contains("a-broken.toml:") && description.contains("^^^^^"), "{description}");

    let failed = &report.test_suites[2].test_cases[0];
    assert_eq!(failed.name.as_str(), "redis, fence off, ledger");
    let [message, description] = said(failed);
    assert!(message.starts_with("lost_debits: 0 expected, "), "{message}");
    assert!(message.ends_with("; token_faults: 3 expected, 0 found"), "{message}");
    let command = description.lines().find(|line| line.contains(" replay ")).unwrap();
    let pasted: Vec<&str> = command.split(' ').skip_while(|word| *word != "replay").collect();
    let replayed = fencepost(&pasted);
    assert_eq!(replayed.code, 0, "{command}: {}", replayed.stderr);
    assert!(replayed.stdout.contains("is LOST"), "{}", replayed.stdout);
}

#[test]
fn a_row_of_which_nothing_is_known_is_skipped_with_the_reason() {
    let folder = scratch("suite-inconclusive");
    let calm =
        fencepost(&["scenario", "calm", "--print", "--lock", "redis", "--set", "limit=1ms", "--seeds", "3"]);
    let head = calm.stdout.split("[[expect]]").next().unwrap();
    fs::write(folder.join("idle.toml"), format!("{head}[[expect]]\ntoken_faults = 0\n")).unwrap();
    let report = junit(&[text(&folder)]);
    assert!(cases(&report).iter().all(|case| is_skipped(case, "inconclusive: no write was accepted")));
    let ran = fencepost(&["suite", text(&folder)]);
    assert_eq!(ran.code, 5);
    assert!(
        ran.stdout.contains("redis, fence off, ledger: inconclusive: no write was accepted"),
        "{}",
        ran.stdout
    );
    assert!(ran.stdout.contains("… and 6 more rows"), "{}", ran.stdout);
    assert!(ran.stdout.starts_with("----  idle ") && !ran.stdout.contains("FAIL"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("\n0 passed, 0 failed, 1 inconclusive\n"), "{}", ran.stdout);
    let document = json(&[text(&folder)]);
    assert_eq!(counts(&document), [0, 1, 0, 5, 0], "what `failed` counts stays as it was");
    assert_eq!(document["inconclusive"], 1);
}

#[test]
fn what_nobody_expects_anything_of_has_not_passed() {
    let folder = scratch("suite-unexpected");
    let of_one = scenario("workload = \"ledger\"\nfence = \"off\"\ndouble_holders = \">0\"");
    fs::write(folder.join("one-row.toml"), &of_one).unwrap();
    let report = junit(&[text(&folder)]);
    let is_open = |case: &&TestCase| is_skipped(case, "nothing is expected of this row");
    assert_eq!((report.tests, cases(&report).into_iter().filter(|it| is_open(it)).count()), (4, 3));
    assert_eq!(fencepost(&["suite", text(&folder)]).code, 0);

    fs::write(folder.join("none.toml"), of_one.split("[[expect]]").next().unwrap()).unwrap();
    let ran = fencepost(&["suite", text(&folder)]);
    assert_eq!(ran.code, 5);
    assert!(ran.stdout.contains("not judged: nothing is expected"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("\n1 passed, 0 failed, 1 not judged\n"), "{}", ran.stdout);
    assert_eq!(counts(&json(&[text(&folder)])), [1, 0, 1, 5, 0]);
}

#[test]
fn folders_in_a_folder_are_run_too() {
    let folder = scratch("suite-folders");
    for (name, expectation) in
        [("payments/a.toml", RIGHT), ("stock/deeper/a.TOML", WRONG), (".old/a.toml", WRONG)]
    {
        let file = folder.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, scenario(expectation)).unwrap();
    }
    let report = junit(&[text(&folder)]);
    let suites: Vec<&str> = report.test_suites.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(suites, ["payments/a", "stock/deeper/a"].map(|name| text(&folder.join(name)).to_owned()));
}

#[test]
fn a_built_in_scenario_is_run_by_its_name() {
    let ran = fencepost(&["suite", "calm", "--seeds", "1"]);
    assert!(ran.stdout.starts_with("----  calm "), "{}{}", ran.stdout, ran.stderr);
    refused(&["suite", "clam"], &["there is no scenario `clam`", "calm", "./clam.toml"]);
}

/// A name of a file may hold anything but a slash.
#[cfg(unix)]
#[test]
fn strange_names_make_no_broken_xml() {
    let folder = scratch("suite-strange");
    fs::write(folder.join("\u{1b}[31m<&\"'\u{1}]]>.toml"), scenario(WRONG)).unwrap();
    fs::write(folder.join("\u{1b}[0m<broken>&.toml"), "format = \"\u{1b}\"").unwrap();
    let report = junit(&[text(&folder)]);
    assert_eq!((report.tests, report.failures, report.errors), (5, 1, 1));
    let names: Vec<&str> = report.test_suites.iter().map(|it| it.name.as_str()).collect();
    assert!(names[0].ends_with("/<broken>&"), "{names:?}");
    assert!(names[1].ends_with("/<&\"']]>"), "{names:?}");
}

#[test]
fn each_output_has_its_own_file() {
    let folder = three("suite-outputs");
    let (json, xml) = (folder.join("out.json"), folder.join("out.xml"));
    let ran = fencepost(&["suite", text(&folder), "--json", text(&json), "--junit", text(&xml)]);
    assert_eq!(ran.code, 2);
    assert!(ran.stdout.ends_with("1 error\n"));
    let document: Value = serde_json::from_str(&fs::read_to_string(json).unwrap()).unwrap();
    assert_eq!(counts(&document), [1, 1, 0, 2, 1]);
    Report::deserialize_from_str(&fs::read_to_string(&xml).unwrap()).unwrap();
    for file in ["-", text(&xml)] {
        refused(&["suite", "--json", file, "--junit", file], &["--json and --junit name the same file"]);
    }
    refused(&["suite", "--junit", text(&folder)], &["--junit", "this is a folder"]);
}

/// What was stopped has not passed, and what was finished is there.
#[cfg(unix)]
#[test]
fn an_interrupted_suite_says_what_is_missing() {
    let folder = three("suite-interrupted");
    let [json, xml] = ["out.json", "out.xml"].map(|name| folder.join(name));
    let arguments = ["suite", text(&folder), "--json", text(&json), "--junit", text(&xml)];
    fs::write(folder.join("d-endless.toml"), scenario(RIGHT).replace("\nseeds = 5\n", "\nseeds = 9000000\n"))
        .unwrap();
    let mut child =
        crate::support::program(&arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut printed = String::new();
    while !printed.contains("c-wrong") {
        assert!(stdout.read_line(&mut printed).unwrap() > 0, "{printed}");
    }
    assert!(Command::new("kill").arg(child.id().to_string()).status().unwrap().success());
    stdout.read_to_string(&mut printed).unwrap();
    let ran =
        crate::support::Ran { stdout: printed, ..crate::support::Ran::of(child.wait_with_output().unwrap()) };
    assert_eq!(ran.code, 130, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.ends_with("\n1 passed, 1 failed, 1 error, 1 not finished\n"), "{}", ran.stdout);
    assert!(ran.stderr.ends_with("interrupted: 3 of 4 scenarios were finished\n"), "{}", ran.stderr);
    let document: Value = serde_json::from_str(&fs::read_to_string(json).unwrap()).unwrap();
    assert_eq!(counts(&document), [1, 1, 0, 130, 2]);
    assert_eq!(document["interrupted"], true);
    assert_eq!(document["errors"][1]["message"], "interrupted before it was finished");
    let report = Report::deserialize_from_str(&fs::read_to_string(&xml).unwrap()).unwrap();
    assert_eq!((report.test_suites.len(), report.errors), (4, 1));
    assert!(is_skipped(&report.test_suites[3].test_cases[0], "interrupted"), "its file is fine");
}

#[test]
fn github_gets_a_summary_and_few_annotations() {
    let folder = three("suite-github");
    let summary = folder.join("summary.md");
    fs::write(&summary, "of another step\n").unwrap();
    let mut command = crate::support::program(&["suite", text(&folder), "--github"]);
    let ran = crate::support::Ran::of(command.env("GITHUB_STEP_SUMMARY", &summary).output().unwrap());
    assert_eq!(ran.code, 2);
    let annotations: Vec<&str> = ran.stdout.lines().filter(|line| line.starts_with("::error ")).collect();
    assert!((2..=10).contains(&annotations.len()), "{}", ran.stdout);
    assert!(annotations.iter().all(|line| line.contains(",title=fencepost::")));
    let summary = fs::read_to_string(summary).unwrap();
    assert!(summary.starts_with("of another step\n### Locks: 1 passed, 1 failed, 1 error\n"), "{summary}");
}
