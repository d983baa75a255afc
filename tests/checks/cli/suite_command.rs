//! `fencepost suite`: error handling and machine-readable output.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use crate::support::{fencepost, refused, scratch};
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus};
use serde_json::Value;

/// Returns a scenario with four rows, five seeds, lost debits and the given expectation.
fn scenario(expectation: &str) -> String {
    let narrow = ["--lock", "redis", "--workload", "ledger", "--seeds", "5"];
    let printed = fencepost(&[&["scenario", "gc-pause", "--print"][..], &narrow].concat());
    let head = printed.stdout.split("[[expect]]").next().unwrap();
    format!("{head}\n[[expect]]\n{expectation}\n")
}

const RIGHT: &str = "double_holders = \">0\"\nphantom_debits = 0";
const WRONG: &str = "fence = \"off\"\nlost_debits = 0\ntoken_faults = 3";

/// Creates a directory with one passing, one failing and one invalid scenario.
fn mixed_suite(name: &str) -> PathBuf {
    let dir = scratch(name);
    fs::write(dir.join("b-right.toml"), scenario(RIGHT)).unwrap();
    fs::write(dir.join("c-wrong.toml"), scenario(WRONG)).unwrap();
    fs::write(dir.join("a-broken.toml"), scenario(RIGHT).replacen("locks", "lokcs", 1)).unwrap();
    dir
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
    let dir = mixed_suite("goes-on");
    let ran = fencepost(&["suite", text(&dir)]);
    assert_eq!(ran.code, 2);
    for expected in ["a-broken.toml:", "lokcs", "did you mean `locks`?", "^^^^^"] {
        assert!(ran.stderr.contains(expected), "{}", ran.stderr);
    }
    let broken = format!("ERROR {}", text(&dir.join("a-broken.toml")));
    for expected in [&*broken, "pass  b-right", "FAIL  c-wrong", "lost_debits 0 expected, "] {
        assert!(ran.stdout.contains(expected), "{expected:?} is missing in\n{}", ran.stdout);
    }
    assert!(ran.stdout.ends_with("\n1 passed, 1 failed, 1 error\n"), "{}", ran.stdout);
    fs::remove_file(dir.join("a-broken.toml")).unwrap();
    assert_eq!(fencepost(&["suite", text(&dir)]).code, 1);
    refused(&["suite", text(&dir), text(&dir.join("none.toml"))], &["none.toml", "no such file"]);
}

#[test]
fn the_document_holds_each_scenario_and_each_error() {
    let dir = mixed_suite("suite-document");
    let document = json(&[text(&dir)]);
    assert_eq!(counts(&document), [1, 1, 0, 2, 1]);
    assert_eq!(document["schema"], "fencepost.suite/2");
    assert!(document.get("seeds").is_none());
    let error = &document["errors"][0];
    assert_eq!(error["file"], text(&dir.join("a-broken.toml")));
    assert!(error["message"].as_str().unwrap().contains("did you mean `locks`?"));
    // Each entry equals the output of `scenario --json`.
    for (index, name) in ["b-right", "c-wrong"].into_iter().enumerate() {
        let file = dir.join(format!("{name}.toml"));
        let alone: Value =
            serde_json::from_str(&fencepost(&["scenario", text(&file), "--json", "-"]).stdout).unwrap();
        assert_eq!(document["scenarios"][index], alone, "{name}");
    }
    assert_eq!(json(&[text(&dir), "--threads", "1"]), json(&[text(&dir), "--threads", "2"]));

    let file = dir.join("out.json");
    let ran = fencepost(&["suite", text(&dir), "--json", text(&file)]);
    assert!(ran.stdout.ends_with("1 error\n"));
    assert_eq!(serde_json::from_str::<Value>(&fs::read_to_string(&file).unwrap()).unwrap(), document);
}

#[test]
fn too_few_seeds_are_not_judged_and_do_not_pass() {
    let dir = scratch("suite-seeds");
    fs::write(dir.join("right.toml"), scenario(RIGHT)).unwrap();
    fs::write(dir.join("wrong.toml"), scenario("token_faults = 3")).unwrap();
    let document = json(&[text(&dir), "--seeds", "3"]);
    assert_eq!(counts(&document), [0, 0, 2, 5, 0]);
    assert_eq!((&document["seeds"], &document["scenarios"][0]["seeds"]["count"]), (&3.into(), &3.into()));
    assert_eq!(document["scenarios"][1]["expectations"]["judged"], false);
    let ran = fencepost(&["suite", text(&dir), "--seeds", "3"]);
    assert_eq!(ran.code, 5);
    assert!(!ran.stdout.contains("pass  "), "{}", ran.stdout);
    assert!(ran.stdout.contains("not judged: 3 seeds of redis were run, but the expectations need 5"));
    assert!(ran.stdout.ends_with("\n0 passed, 0 failed, 2 not judged\n"), "{}", ran.stdout);
    let all = junit(&[text(&dir), "--seeds", "3"]);
    assert!(cases(&all).iter().all(|case| is_skipped(case, "not judged: 3 seeds of redis")));

    assert_eq!(counts(&json(&[text(&dir), "--seeds", "6"])), [1, 1, 0, 1, 0], "more seeds are judged");
    refused(&["suite", "--seeds", "0"], &["expected a seed count"]);
}

#[test]
fn too_few_seeds_fail_the_rows_that_exceed_a_limit_and_pass_no_other() {
    let dir = scratch("suite-exceeded");
    fs::write(dir.join("wrong.toml"), scenario(WRONG) + "[[expect]]\nphantom_debits = 0\n").unwrap();
    let arguments = [text(&dir), "--seeds", "3"];
    assert_eq!(counts(&json(&arguments)), [0, 1, 0, 1, 0]);
    let all = junit(&arguments);
    let skipped = cases(&all).iter().filter(|case| is_skipped(case, "not judged")).count();
    assert_eq!((cases(&all).len(), skipped), (4, 3));
}

/// Parses the suite's JUnit output and checks its totals against its test cases.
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
        assert!(names.iter().enumerate().all(|(index, name)| !names[..index].contains(name)), "{names:?}");
        assert!(suite.test_cases.iter().all(|case| case.classname.as_ref() == Some(&suite.name)));
    }
    let sum =
        |count: fn(&quick_junit::TestSuite) -> usize| report.test_suites.iter().map(count).sum::<usize>();
    assert_eq!(report.tests, sum(|suite| suite.tests));
    assert_eq!((report.failures, report.errors), (sum(|suite| suite.failures), sum(|suite| suite.errors)));
    report
}

fn cases(report: &Report) -> Vec<&TestCase> {
    report.test_suites.iter().flat_map(|suite| &suite.test_cases).collect()
}

fn is_skipped(case: &TestCase, why: &str) -> bool {
    match &case.status {
        TestCaseStatus::Skipped { message, .. } => {
            message.as_ref().is_some_and(|message| message.as_str().starts_with(why))
        }
        _ => false,
    }
}

#[test]
fn junit_has_a_case_for_each_row_and_a_command_for_each_failure() {
    let dir = mixed_suite("suite-junit");
    let report = junit(&[text(&dir)]);
    assert_eq!((report.tests, report.failures, report.errors), (1 + 4 + 4, 1, 1));
    let suites: Vec<&str> = report.test_suites.iter().map(|suite| suite.name.as_str()).collect();
    let paths = ["a-broken", "b-right", "c-wrong"].map(|name| text(&dir.join(name)).to_owned());
    assert_eq!(suites, paths);
    let failure_text = |case: &TestCase| match &case.status {
        TestCaseStatus::NonSuccess { message, description, .. } => {
            [message, description].map(|field| field.as_ref().unwrap().as_str().to_owned())
        }
        other => panic!("{other:?}"),
    };
    let [message, description] = failure_text(&report.test_suites[0].test_cases[0]);
    assert_eq!(message, "a scenario file has no key `lokcs`");
    assert!(description.contains("a-broken.toml:") && description.contains("^^^^^"), "{description}");

    let failed = &report.test_suites[2].test_cases[0];
    assert_eq!(failed.name.as_str(), "redis, fence off, ledger");
    let [message, description] = failure_text(failed);
    assert!(message.starts_with("lost_debits: 0 expected, "), "{message}");
    assert!(message.ends_with("; token_faults: 3 expected, 0 found"), "{message}");
    let command = description.lines().find(|line| line.contains(" replay ")).unwrap();
    let pasted: Vec<&str> = command.split(' ').skip_while(|word| *word != "replay").collect();
    let replayed = fencepost(&pasted);
    assert_eq!(replayed.code, 0, "{command}: {}", replayed.stderr);
    assert!(replayed.stdout.contains("is LOST"), "{}", replayed.stdout);
}

#[test]
fn an_inconclusive_row_is_skipped_with_the_reason() {
    let dir = scratch("suite-inconclusive");
    let calm =
        fencepost(&["scenario", "calm", "--print", "--lock", "redis", "--set", "limit=1ms", "--seeds", "3"]);
    let head = calm.stdout.split("[[expect]]").next().unwrap();
    fs::write(dir.join("idle.toml"), format!("{head}[[expect]]\ntoken_faults = 0\n")).unwrap();
    let report = junit(&[text(&dir)]);
    assert!(cases(&report).iter().all(|case| is_skipped(case, "inconclusive: no write was accepted")));
    let ran = fencepost(&["suite", text(&dir)]);
    assert_eq!(ran.code, 5);
    assert!(
        ran.stdout.contains("redis, fence off, ledger: inconclusive: no write was accepted"),
        "{}",
        ran.stdout
    );
    assert!(ran.stdout.contains("… and 6 more rows"), "{}", ran.stdout);
    assert!(ran.stdout.starts_with("----  idle ") && !ran.stdout.contains("FAIL"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("\n0 passed, 0 failed, 1 inconclusive\n"), "{}", ran.stdout);
    let document = json(&[text(&dir)]);
    assert_eq!(counts(&document), [0, 1, 0, 5, 0], "what `failed` counts stays as it was");
    assert_eq!(document["inconclusive"], 1);
}

#[test]
fn a_row_without_expectations_does_not_pass() {
    let dir = scratch("suite-unexpected");
    let of_one = scenario(&format!("workload = \"ledger\"\nfence = \"off\"\n{RIGHT}"));
    fs::write(dir.join("one-row.toml"), &of_one).unwrap();
    let report = junit(&[text(&dir)]);
    let is_open = |case: &&TestCase| is_skipped(case, "nothing is expected of this row");
    assert_eq!((report.tests, cases(&report).into_iter().filter(|case| is_open(case)).count()), (4, 3));
    assert_eq!(fencepost(&["suite", text(&dir)]).code, 0);

    fs::write(dir.join("none.toml"), of_one.split("[[expect]]").next().unwrap()).unwrap();
    let ran = fencepost(&["suite", text(&dir)]);
    assert_eq!(ran.code, 5);
    assert!(ran.stdout.contains("not judged: nothing is expected"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("\n1 passed, 0 failed, 1 not judged\n"), "{}", ran.stdout);
    assert_eq!(counts(&json(&[text(&dir)])), [1, 0, 1, 5, 0]);
}

#[test]
fn directories_are_searched_recursively() {
    let dir = scratch("suite-folders");
    for (name, expectation) in
        [("payments/a.toml", RIGHT), ("stock/deeper/a.TOML", WRONG), (".old/a.toml", WRONG)]
    {
        let file = dir.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, scenario(expectation)).unwrap();
    }
    let report = junit(&[text(&dir)]);
    let suites: Vec<&str> = report.test_suites.iter().map(|suite| suite.name.as_str()).collect();
    assert_eq!(suites, ["payments/a", "stock/deeper/a"].map(|name| text(&dir.join(name)).to_owned()));
}

#[test]
fn a_built_in_scenario_is_run_by_its_name() {
    let ran = fencepost(&["suite", "calm", "--seeds", "1"]);
    assert!(ran.stdout.starts_with("----  calm "), "{}{}", ran.stdout, ran.stderr);
    refused(&["suite", "clam"], &["there is no scenario `clam`", "calm", "./clam.toml"]);
}

/// File names may contain markup and control characters.
#[cfg(unix)]
#[test]
fn unusual_file_names_produce_valid_xml() {
    let dir = scratch("suite-strange");
    fs::write(dir.join("\u{1b}[31m<&\"'\u{1}]]>.toml"), scenario(WRONG)).unwrap();
    fs::write(dir.join("\u{1b}[0m<broken>&.toml"), "format = \"\u{1b}\"").unwrap();
    let report = junit(&[text(&dir)]);
    assert_eq!((report.tests, report.failures, report.errors), (5, 1, 1));
    let names: Vec<&str> = report.test_suites.iter().map(|suite| suite.name.as_str()).collect();
    assert!(names[0].ends_with("/<broken>&"), "{names:?}");
    assert!(names[1].ends_with("/<&\"']]>"), "{names:?}");
}

#[test]
fn each_output_has_its_own_file() {
    let dir = mixed_suite("suite-outputs");
    let (json, xml) = (dir.join("out.json"), dir.join("out.xml"));
    let ran = fencepost(&["suite", text(&dir), "--json", text(&json), "--junit", text(&xml)]);
    assert_eq!(ran.code, 2);
    assert!(ran.stdout.ends_with("1 error\n"));
    let document: Value = serde_json::from_str(&fs::read_to_string(json).unwrap()).unwrap();
    assert_eq!(counts(&document), [1, 1, 0, 2, 1]);
    Report::deserialize_from_str(&fs::read_to_string(&xml).unwrap()).unwrap();
    for file in ["-", text(&xml)] {
        refused(&["suite", "--json", file, "--junit", file], &["--json and --junit name the same file"]);
    }
    refused(&["suite", "--junit", text(&dir)], &["--junit", "found a directory"]);
}

/// Completed scenarios are reported, and interrupted ones do not pass.
#[cfg(unix)]
#[test]
fn an_interrupted_suite_reports_unfinished_scenarios() {
    let dir = mixed_suite("suite-interrupted");
    let [json, xml] = ["out.json", "out.xml"].map(|name| dir.join(name));
    let arguments = ["suite", text(&dir), "--json", text(&json), "--junit", text(&xml)];
    fs::write(dir.join("d-endless.toml"), scenario(RIGHT).replace("\nseeds = 5\n", "\nseeds = 9000000\n"))
        .unwrap();
    let mut child =
        crate::support::program(&arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut printed = String::new();
    while !printed.contains("c-wrong") {
        assert!(stdout.read_line(&mut printed).unwrap() > 0, "{printed}");
    }
    crate::support::send("TERM", &child);
    stdout.read_to_string(&mut printed).unwrap();
    let ran =
        crate::support::Ran { stdout: printed, ..crate::support::Ran::of(child.wait_with_output().unwrap()) };
    assert_eq!(ran.code, 130, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.ends_with("\n1 passed, 1 failed, 1 error, 1 not finished\n"), "{}", ran.stdout);
    assert!(ran.stderr.ends_with("interrupted: 3 of 4 scenarios were finished\n"), "{}", ran.stderr);
    let document: Value = serde_json::from_str(&fs::read_to_string(json).unwrap()).unwrap();
    assert_eq!(counts(&document), [1, 1, 0, 130, 2]);
    assert_eq!(document["interrupted"], true);
    assert_eq!(document["errors"][1]["message"], "interrupted before it finished");
    let report = Report::deserialize_from_str(&fs::read_to_string(&xml).unwrap()).unwrap();
    assert_eq!((report.test_suites.len(), report.errors), (4, 2));
    assert_eq!(report.test_suites[3].errors, 1, "an unfinished scenario is no pass");
}

#[test]
fn github_gets_a_summary_and_few_annotations() {
    let dir = mixed_suite("suite-github");
    let summary = dir.join("summary.md");
    fs::write(&summary, "of another step\n").unwrap();
    let mut command = crate::support::program(&["suite", text(&dir), "--github"]);
    let ran = crate::support::Ran::of(command.env("GITHUB_STEP_SUMMARY", &summary).output().unwrap());
    assert_eq!(ran.code, 2);
    let annotations: Vec<&str> = ran.stdout.lines().filter(|line| line.starts_with("::error ")).collect();
    assert!((2..=10).contains(&annotations.len()), "{}", ran.stdout);
    assert!(annotations.iter().all(|line| line.contains(",title=fencepost::")));
    let summary = fs::read_to_string(summary).unwrap();
    assert!(summary.starts_with("of another step\n### Locks: 1 passed, 1 failed, 1 error\n"), "{summary}");
}

#[test]
fn merged_shards_equal_the_whole_suite() {
    let dir = mixed_suite("suite-shards");
    let shard = |name: &str, flags: &[&str]| {
        let file = text(&dir.join(name)).to_owned();
        let ran = fencepost(&[&["suite", text(&dir), "--json", &file, "--shard"], flags].concat());
        assert!(ran.stdout.contains(" of 3 files."), "{}", ran.stdout);
        file
    };
    let (first, second) = (shard("1.json", &["1/2"]), shard("2.json", &["2/2"]));
    let whole = fencepost(&["suite", text(&dir), "--json", "-"]);
    let merged = fencepost(&["merge", &second, &first, &second, "--json", "-"]);
    assert_eq!((merged.code, merged.stdout), (whole.code, whole.stdout));
    let summary = fencepost(&["merge", &first, &second]).stdout;
    assert!(summary.starts_with("1 passed, 2 did not") && summary.contains("c-wrong.toml"), "{summary}");

    refused(&["merge", &second], &["missing shard 1/2"]);
    refused(&["merge", &first, &second, "--junit", "-"], &["only to --json"]);
    refused(&["merge", &first, &shard("seeds.json", &["2/2", "--seeds", "1"])], &["differ in --seeds"]);
    let edited = dir.join("edited.json");
    for (old, new, cause) in [
        ("\"model_revision\": ", "\"model_revision\": 9", "differ in model revision"),
        ("\"interrupted\": false", "\"interrupted\": true", "was interrupted"),
    ] {
        fs::write(&edited, fs::read_to_string(&second).unwrap().replace(old, new)).unwrap();
        refused(&["merge", &first, text(&edited)], &[cause]);
    }
    assert_eq!(
        fencepost(&["merge", text(&edited), &first, &second]).stdout,
        summary,
        "the finished copy wins"
    );
    fs::write(dir.join("c-wrong.toml"), scenario(RIGHT)).unwrap();
    refused(&["merge", &first, &shard("changed.json", &["2/2"])], &["differ in their scenario files"]);
}

#[test]
fn the_expectation_of_a_family_covers_its_libraries() {
    let path = scratch("suite-family").join("family.toml");
    // Only redis-py fails, because it does not renew.
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis', 'redis-py']\nworkloads = ['ledger']\n\
                fences = ['off']\nseeds = 2\nparameters = { lease = '3s', work = '5s' }\n";
    for (lock, code) in [("redis", 0), ("redis*", 1)] {
        fs::write(&path, format!("{text}expect = [{{ lock = '{lock}', lost_debits = 0 }}]\n")).unwrap();
        let ran = fencepost(&["suite", path.to_str().unwrap()]);
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_directory_that_is_not_searched_gets_a_warning_if_it_holds_other_scenarios() {
    let dir = scratch("suite-skipped");
    for (folder, content) in [
        ("locks/own", scenario(RIGHT)),
        ("locks/.old", scenario(RIGHT)),
        ("common", scenario(WRONG)),
        ("locks/.cargo", "[alias]".to_owned()),
    ] {
        fs::create_dir_all(dir.join(folder)).unwrap();
        fs::write(dir.join(folder).join("a.toml"), content).unwrap();
    }
    for (link, target) in [("linked", "../common"), ("latest", "own"), ("cycle", ".")] {
        std::os::unix::fs::symlink(target, dir.join("locks").join(link)).unwrap();
    }
    let run = |folders: &[&str]| {
        let paths = Vec::from_iter(folders.iter().map(|folder| dir.join(folder)));
        let ran =
            fencepost(&Vec::from_iter(["suite"].into_iter().chain(paths.iter().map(|path| text(path)))));
        let all = [".old", "linked", ".cargo", "latest", "cycle"].into_iter();
        (ran.code, Vec::from_iter(all.filter(|name| ran.stderr.contains(&format!("locks/{name}, a hidden")))))
    };
    assert_eq!(run(&["locks"]), (0, vec![".old", "linked"]));
    assert_eq!(run(&["locks", "locks/linked"]), (1, vec![".old"]));

    let locks = dir.join("locks");
    let listed = ["cycle", "latest", "linked", "own/a.toml"].map(|name| locks.join(name));
    assert_eq!(fencepost_scenarios::file::folder::files_below(&locks).unwrap(), listed);
    assert!(fencepost(&["check", text(&locks)]).stderr.contains("locks/linked, a hidden"));
}
