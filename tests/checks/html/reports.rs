//! The content of the HTML pages: conclusions, examples, saved runs and external histories.

use std::fs;

use crate::support::{fencepost, names_in, refused, scratch};

/// Returns the report of `fencepost scenario FLAGS`.
fn scenario_report(flags: &str) -> String {
    let page = scratch(&format!("report-{}", flags.replace(' ', "_"))).join("page.html");
    let arguments = ["scenario", "--quiet", "--seeds=4", "--report", page.to_str().unwrap()];
    let ran = fencepost(&arguments.into_iter().chain(flags.split(' ')).collect::<Vec<_>>());
    fs::read_to_string(page).expect(&ran.stderr)
}

/// Returns the text between each `start` and the next `end`, without tags.
fn texts(html: &str, start: &str, end: &str) -> Vec<String> {
    let plain = |html: &str| html.split(['<', '>']).step_by(2).collect::<String>().replace('\u{a0}', " ");
    html.split(start)
        .skip(1)
        .map(|rest| plain(rest.split_once(end).unwrap().0).replace("&#39;", "'"))
        .collect()
}

fn answer(html: &str) -> String {
    texts(html, "class=\"answer\">", "</p>").concat()
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_answer_recommends_what_was_tested_and_held() {
    for (flags, advice) in [
        ("gc-pause --library=redisson", "redisson needs a fence. Check the version on each write."),
        (
            "gc-pause --lock=redis --lock=consul",
            "redis needs a fence. Check the version on each write, or a token on each read and write.",
        ),
        (
            "gc-pause --lock=redis --workload=invoice",
            "redis needs a fence. Check an idempotency key for each invoice.",
        ),
        ("gc-pause --lock=postgres-for-update", "use postgres-for-update and accept outages"),
        (
            "lost-fsync --lock=redis --lock=postgres-for-update",
            "redis needs a fence. Check the version on each write. Tokens fail here",
        ),
    ] {
        let answer = answer(&scenario_report(flags));
        assert!(answer.starts_with(&format!("Against this fault, {advice}")), "{flags}: {answer}");
    }
}

#[test]
fn the_headline_states_the_conditions_of_a_pass_and_of_a_failure() {
    let html = scenario_report("lost-fsync --lock=redis --lock=etcd --lock=postgres-for-update");
    assert!(answer(&html).ends_with("; etcd still needs a fence against pauses."), "{}", answer(&html));
    let header = texts(&html, "<header>", "</header>").concat();
    assert!(
        header.contains("the ledger is on the server") && header.contains("synchronous_commit=off"),
        "{header}"
    );
}

#[test]
fn a_zero_without_evidence_is_neither_green_nor_recommended() {
    let nothing = "no recommendation";
    for (flags, expected, verdict) in [
        ("gc-pause --lock=consul", nothing, "? fails elsewhere, not here"),
        ("gc-pause --lock=redis --set=pause=1s", nothing, "? fails elsewhere, not here"),
        ("gc-pause --lock=postgres-for-update --set=clients=1", nothing, "? no anomaly in these runs"),
        ("gc-pause --lock=redis --set=limit=100ms", nothing, "? inconclusive"),
        ("calm --lock=redis", nothing, "? no fault injected"),
        ("setnx-expire-crash --lock=redis-setnx", "expect work to stall", "! stalls"),
        (
            "gc-pause --lock=zookeeper --fence=write --workload=ledger",
            "do not rely",
            "! lock failed; no loss seen",
        ),
        ("lost-fsync --lock=postgres-for-update", "do not rely", "✗ its server lost commits"),
    ] {
        let html = scenario_report(flags);
        let first_screen = html.split_once("<body>").unwrap().1.split_once("class=\"panels\"").unwrap().0;
        assert!(answer(first_screen).contains(expected), "{flags}: {}", answer(first_screen));
        assert_eq!(texts(first_screen, "<td class=\"standing\">", "</td>"), [verdict], "{flags}");
        assert!(!first_screen.contains('✓') && !first_screen.contains(" pass\""), "{flags}");
    }
}

#[test]
fn each_example_is_shrunk_and_its_command_replays_it() {
    let html = scenario_report("gc-pause --lock=consul --library=redisson --workload=ledger --set=work=2s");
    let (_, panels) = html.split_once("class=\"panels\"").unwrap();
    let (commands, runs) =
        (texts(panels, "class=\"command\">", "</code>"), texts(panels, "class=\"steps\">", "</ol>"));
    assert_eq!(runs.len(), 4, "a failing and a fixed run for each lock");
    for (command, steps) in commands.iter().zip(&runs) {
        assert!(command.contains("--set clients=2 --set jobs=1"), "{command}");
        let arguments: Vec<&str> = command.split(' ').skip_while(|word| *word != "replay").collect();
        let replay = fencepost(&arguments).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        for step in steps.trim().lines() {
            let time_actor_and_verb = step.split_whitespace().take(4).collect::<Vec<_>>().join(" ");
            assert!(replay.contains(&time_actor_and_verb), "{command}: {step}");
        }
    }
}

#[test]
fn saved_runs_of_any_version_are_compared() {
    let dir = scratch("reports");
    let saved = dir.join("saved runs");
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
        "version",
    ];
    let to = ["--seed", "0", "--quiet", "--save", saved.to_str().unwrap()];
    assert_eq!(fencepost(&[&run[..], &to].concat()).code, 0);
    let runs: Vec<String> =
        names_in(&saved).iter().map(|name| saved.join(name).display().to_string()).collect();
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
    assert!(texts(&text, "class=\"command\">", "</code>")[0].ends_with(&format!(" replay '{one}'")));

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
