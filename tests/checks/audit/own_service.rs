//! `--server none`, with an adapter that keeps its lease in files.

use std::process::Command;

use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says, nonzero};
use crate::support::schema::{assert_described, scenario_schema};
use crate::support::{Ran, names_in};

const PAUSE: &str = "gc-pause --workload ledger --set jobs=2 --set work=1s --set pause=20s";

fn live(sandbox: &Sandbox, defect: &str, line: &str) -> Command {
    std::fs::write(sandbox.path("adapter.sh"), include_str!("../../live/file_lease.sh")).unwrap();
    let mut command = sandbox.command(&format!("live {line} --server none"));
    command.args(["--client", &format!("sh adapter.sh . {defect}")]);
    command
}

#[test]
fn blame_that_rests_on_an_estimate_is_only_probable() {
    let sandbox = Sandbox::new("estimates");
    let mut command = sandbox.command("replay");
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/7fe7864/live-gc-pause-redis-py"));
    let replay = sandbox.run(command, 0).stdout;
    assert_says(&replay, &["Probably the code of client-2", "This rests on the estimated end of the lease."]);
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_every_output_shows_the_recorded_runs_as_a_measurement() {
    let sandbox = Sandbox::new("outputs");
    let flags = "--fence off --fence token --fence version --seeds 1 --require lost_debits=0 \
                 --json out.json --junit out.xml --report out.html --save runs";
    let screen = sandbox.run(live(&sandbox, "", &format!("{PAUSE} {flags}")), 1).stdout;
    let saved = "runs/gc-pause-your-client-off-ledger-0";
    assert_says(
        &screen,
        &[
            "pauses for 2 s",
            "Overridden, then scaled",
            "NOT AS REQUIRED: your-client, fence off",
            &format!("replay {saved}"),
        ],
    );

    let document: Value = serde_json::from_str(&sandbox.read("out.json")).unwrap();
    assert_eq!(nonzero(&document, "/double_holders"), [true; 3]);
    assert_eq!(nonzero(&document, "/lost_debits"), [true, false, false]);
    assert_eq!(nonzero(&document, "/blame/holder"), [true; 3]);
    assert_eq!(document["rows"][2]["contract"]["exclusion"], "unknown");
    assert_described(&scenario_schema(), document, "/live");
    assert_says(&sandbox.read("out.xml"), &["tests=\"3\"", "failures=\"1\""]);

    sandbox.run(sandbox.command(&format!("check {saved}/history.jsonl")), 1);
    sandbox.run(sandbox.command(&format!("replay {saved} --trace -")), 2);
    sandbox.run(sandbox.command(&format!("report {saved}")), 0);
    let replay = sandbox.run(sandbox.command(&format!("replay {saved}")), 0).stdout;
    for text in [&replay, &sandbox.read("report.html"), &sandbox.read("out.html")] {
        assert_says(text, &["lease estimated to end at"]);
        // A busy machine can change the blame, but never makes it certain.
        assert!(!text.contains("No code is at fault"), "{text}");
        assert!(!text.contains("lease until") && !text.contains("its own clock"), "{text}");
    }
    let files = ["out.json", "out.xml", "out.html", "report.html"].map(|name| sandbox.read(name));
    for text in files.into_iter().chain([screen, replay]) {
        assert_says(&text, &["Measured on", "file-lease 1.0", "a lease of 10 s lasts 1 s"]);
        assert!(!text.contains("replay gc-pause"), "{text}");
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_lock_that_does_not_work_fails_the_control() {
    for (defect, code, reason) in [
        ("always-grants", 1, "a second client acquired"),
        ("private-lock", 1, "a second client acquired"),
        ("never-grants", 5, "could not acquire a free lock"),
        ("no-release", 5, "reported success, but a second client could not acquire the lock"),
        ("release-raises", 5, "`release` failed: <bad> script"),
        ("fixed-name", 5, "another name"),
        ("wrong-unit", 5, "check the units"),
    ] {
        let sandbox = Sandbox::new(defect);
        let ran = sandbox
            .run(live(&sandbox, defect, "gc-pause --lease 1s --fence version --require lost_debits=0"), code);
        assert_says(&ran.stderr, &[reason]);
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_slow_release_passes_the_control() {
    for defect in ["slow", "stalls-once"] {
        let sandbox = Sandbox::new(defect);
        sandbox.write_scenario("redis", "10ms", "");
        let ran = sandbox.run(live(&sandbox, defect, "own.toml --seeds 1"), 0);
        assert_says(&ran.stdout, &["Control without faults passed"]);
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_adapter_errors_are_counted_in_every_output() {
    let sandbox = Sandbox::new("noisy");
    sandbox.write_scenario("redis", "500ms", "");
    let screen =
        sandbox.run(live(&sandbox, "noisy", "own.toml --seeds 2 --json out.json --report out.html"), 0);
    let document: Value = serde_json::from_str(&sandbox.read("out.json")).unwrap();
    let [error] = &document["live"]["adapter_errors"].as_array().unwrap()[..] else { panic!("{document}") };
    let sentence = format!("`acquire` ended in an error {} times in 2 runs:", error["count"]);
    assert_says(&screen.stdout, &[&format!("{sentence} <busy> ./LOCK after")]);
    let page = sandbox.read("out.html");
    assert_says(&page, &[&sentence, "./LOCK after"]);
    assert!(!page.contains("<busy>"));
    assert_described(&scenario_schema(), document, "/live");
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_an_unseen_removal_is_not_blamed_on_the_service_as_a_fact() {
    let sandbox = Sandbox::new("releases-any");
    let line = "plain-del --fence off --set jobs=1 --set work=6s --set pause=7s --seeds 3 --save runs";
    let screen = sandbox.run(live(&sandbox, "releases-any", line), 0).stdout;
    assert_says(&screen, &["service?", "unless a client removed it unseen"]);
    let checked = names_in(&sandbox.path("runs")).into_iter().map(|run| {
        let text = Ran::of(sandbox.command(&format!("check runs/{run}")).output().unwrap()).stdout;
        (run, text.split_whitespace().collect::<Vec<_>>().join(" "))
    });
    let (run, text) =
        checked.into_iter().find(|(_, text)| text.contains("the lock service or a client")).unwrap();
    assert!(!text.contains("(blame: the lock service)"), "{text}");
    let line = text.split(" at ").position(|part| part.contains("the lock service or a client")).unwrap();
    let replay = sandbox.run(sandbox.command(&format!("replay runs/{run} --finding {line}")), 0).stdout;
    assert_says(&replay, &["Blame Unknown: a second client", "or a client removed it unseen"]);
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_only_a_lock_without_a_lease_passes_a_pause_beyond_it() {
    for (defect, pause, code, verdict) in [
        ("no-lease", "1100ms", 0, "no lease"),
        ("sleeps", "2s", 1, "NOT AS REQUIRED"),
        ("oversleeps", "1100ms", 5, "no waiter took over"),
    ] {
        let sandbox = Sandbox::new(defect);
        let fault =
            format!("{{ kind = 'pause', target = 'holder', at = 'first-grant', duration = '{pause}' }}");
        sandbox.write_scenario("redis", "10ms", &fault);
        let ran = sandbox.run(live(&sandbox, defect, "own.toml --seeds 1 --require double_holders=0"), code);
        assert_says(&ran.stdout, &[verdict]);
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_fault_that_misses_or_meets_no_contender_is_inconclusive() {
    let sandbox = Sandbox::new("missed");
    for at in ["'1min'", "{ point = 'before-write', occurrence = 2 }"] {
        sandbox.write_scenario(
            "redis",
            "300ms",
            &format!("{{ kind = 'pause', target = 'holder', at = {at}, duration = '10ms' }}"),
        );
        let ran = sandbox.run(live(&sandbox, "", "own.toml --seeds 1 --require lost_debits=0"), 5);
        assert_says(&ran.stdout, &["INCONCLUSIVE: the fault never fired"]);
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_delayed_charge_is_doubled_without_a_double_holder() {
    let sandbox = Sandbox::new("delayed");
    let line = "delayed-packet --workload invoice --fence off --fence idempotency --set work=1s --set delay=25s --seeds 1";
    let document = sandbox.json(live(&sandbox, "", line), 0);
    assert_eq!(nonzero(&document, "/double_holders"), [false; 2]);
    assert_eq!(nonzero(&document, "/double_debits"), [true, false]);
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_a_crashed_holder_finishes_its_job_only_if_it_restarts() {
    let sandbox = Sandbox::new("crashed");
    for (kind, finished) in [("'kill', duration = '100ms'", 2), ("'power-off'", 1)] {
        sandbox.write_scenario(
            "redis",
            "50ms",
            &format!("{{ kind = {kind}, target = 'holder', at = {{ point = 'work' }} }}"),
        );
        let document = sandbox.json(live(&sandbox, "", "own.toml --seeds 1 --require double_holders=0"), 0);
        assert_eq!(document["rows"][0]["jobs_finished"], finished, "{kind}");
    }
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_finished_runs_survive_a_crash_of_the_adapter() {
    let sandbox = Sandbox::new("crashes");
    let line = "calm --workload ledger --fence off --set jobs=1 --set work=100ms --seeds 7 --parallel 1 \
                --require lost_debits=0 --save runs --junit out.xml";
    let ran = sandbox.run(live(&sandbox, "crashes", line), 2);
    assert_says(&ran.stderr, &["stopped after 4 finished runs", "out of luck"]);
    assert!(ran.stdout.contains("INTERRUPTED") && !ran.stdout.contains("required holds"), "{}", ran.stdout);
    assert_eq!(names_in(&sandbox.path("runs")).len(), 4);
    assert_says(&sandbox.run(live(&sandbox, "", line), 2).stderr, &["already has runs of calm"]);
    let replay = sandbox.run(sandbox.command("replay runs/calm-your-client-off-ledger-0"), 0);
    assert_says(&replay.stdout, &["mutual exclusion held"]);
    assert_says(&sandbox.read("out.xml"), &["errors=\"1\""]);
}

#[test]
#[ignore = "depends on real time: .ci/full runs it"]
fn real_finished_runs_survive_a_signal_and_paused_clients_do_not() {
    let sandbox = Sandbox::new("signal");
    sandbox.write_scenario(
        "redis",
        "300ms",
        "{ kind = 'pause', target = 'holder', at = { point = 'work' }, duration = '500ms' }",
    );
    let document = sandbox.interrupt(live(&sandbox, "", "own.toml --seeds 50 --parallel 1"), "INT");
    assert_eq!(nonzero(&document, "/seeds"), [true]);
}
