//! HTML pages for saved runs and external histories.

use std::fs;

use crate::support::{fencepost, names_in, refused, scratch};

#[test]
fn saved_runs_of_any_version_are_compared() {
    let dir = scratch("reports");
    let saved = dir.join("saved");
    let run = [
        "scenario",
        "gc-pause",
        "--lock",
        "redis",
        "--workload",
        "ledger",
        "--fence",
        "off",
        "--fence",
        "cas",
    ];
    let to = ["--seed", "0", "--quiet", "--save", saved.to_str().unwrap()];
    assert_eq!(fencepost(&[&run[..], &to].concat()).code, 0);
    let runs: Vec<String> = names_in(&saved).iter().map(|it| saved.join(it).display().to_string()).collect();
    let page = dir.join("page.html");
    let report = |runs: &[&str]| {
        let ran = fencepost(&[&["report", "--output", page.to_str().unwrap()], runs].concat());
        assert_eq!(ran.code, 0, "{}", ran.stderr);
        fs::read_to_string(&page).unwrap()
    };
    let [one, other] = &runs[..] else { panic!("{runs:?}") };
    let text = report(&[one, other]);
    assert!(text.contains("→ </th>") || text.contains("→ lost debits"), "what differs is marked");
    assert!(text == report(&[one, other]), "the same runs give the same page");
    assert!(!text.contains("was saved by version"));

    let file = saved.join(one).join("run.json");
    let old = fs::read_to_string(&file).unwrap().replace(env!("CARGO_PKG_VERSION"), "0.0.1");
    fs::write(&file, old).unwrap();
    assert!(report(&[one]).contains("This run was saved by version 0.0.1"));
    fs::remove_file(saved.join(one).join("history.jsonl")).unwrap();
    refused(&["report", one], &["history.jsonl"]);
}

#[test]
fn a_counterexample_is_drawn() {
    let dir = scratch("drawn");
    let (history, page) = (dir.join("history.edn"), dir.join("page.html"));
    let text = "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n\
                {:process 1, :type :invoke, :f :read, :value nil}\n{:process 1, :type :ok, :f :read, :value 2}\n";
    fs::write(&history, text).unwrap();
    let ran = fencepost(&["check", history.to_str().unwrap(), "--quiet", "--report", page.to_str().unwrap()]);
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    let text = fs::read_to_string(&page).unwrap();
    for expected in ["Violation found", "<svg class=\"operations\"", "read -&gt; 2", "line 4"] {
        assert!(text.contains(expected), "{expected}");
    }
}
