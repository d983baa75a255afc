//! The control and the blame, for Redis clients with and without a planted defect.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says, nonzero};
use crate::support::{Ran, names_in};

/// Pauses the first holder until the second is at work, while a third client waits.
const LATE_RELEASE: &str = "own.toml --set clients=3 --set attempts=1 --seeds 3 --save runs";

fn live(sandbox: &Sandbox, defect: &str, line: &str) -> Command {
    fs::write(sandbox.path("planted.py"), include_str!("../../audit/planted.py")).unwrap();
    let mut command = sandbox.command(&format!("live {line} --server redis"));
    command.args(["--client", &format!("python3 planted.py {defect}")]);
    command
}

fn pause_before_write(name: &str) -> Sandbox {
    let sandbox = Sandbox::new(name);
    let pause = "{ kind = 'pause', target = 'holder', at = { point = 'before-write' }, duration = '1500ms' }";
    sandbox.write_scenario("redis", "1200ms", pause);
    sandbox
}

/// Returns whether any run blames the service, and whether any blames a client.
fn blame(document: &Value) -> [bool; 2] {
    ["/blame/service", "/blame/client"].map(|party| nonzero(document, party)[0])
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_redis_release_that_does_not_work_fails_the_control() {
    for (defect, reason) in [("no-release", "reported success"), ("release-raises", "`release` failed: ")] {
        let sandbox = Sandbox::new(&format!("planted-{defect}"));
        let ran = sandbox.run(live(&sandbox, defect, "gc-pause"), 5);
        assert_says(&ran.stderr, &["the control failed", reason, "fencepost audit"]);
    }
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_redis_client_that_deletes_another_lock_is_blamed_in_the_saved_run_too() {
    let sandbox = pause_before_write("plain-del");
    let document = sandbox.json(live(&sandbox, "plain-del", LATE_RELEASE), 0);
    assert_eq!(blame(&document), [false, true], "{document}");
    assert_eq!(document["rows"][0]["contract"]["tenure"], "unknown");
    assert_says(&document["live"]["notes"].to_string(), &["removed another client's lock"]);

    let replay = |run: &str, finding: usize| {
        Ran::of(sandbox.command(&format!("replay runs/{run} --finding {finding}")).output().unwrap()).stdout
    };
    let runs = names_in(&sandbox.path("runs"));
    let stories = String::from_iter(runs.iter().flat_map(|run| (1..=4).map(|finding| replay(run, finding))));
    assert_says(&stories, &["redis deletes client-", "it ended another holder's tenure"]);
    assert!(!stories.contains("some blame falls"), "the victim is accused: {stories}");
    assert!(!stories.contains("Unknown:"), "{stories}");
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_redis_correct_client_is_not_accused_after_a_pause_or_a_partition() {
    let paused = pause_before_write("correct-paused");
    let partitioned = Sandbox::new("correct-partitioned");
    let cut = "{ kind = 'isolate', target = 'holder', at = { point = 'work' }, duration = '1500ms' }";
    partitioned.write_scenario("redis", "1800ms", cut);
    for sandbox in [paused, partitioned] {
        let document = sandbox.json(live(&sandbox, "correct", LATE_RELEASE), 0);
        assert_eq!(nonzero(&document, "/blame/holder"), [true], "{document}");
        assert_eq!(blame(&document), [false, false], "{document}");
        assert!(!document["live"]["notes"].to_string().contains("removed"), "{document}");
    }
}
