//! `fencepost hunt` and `fencepost merge`.

mod defects;
mod saved_findings;

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{Ran, names_in, program, refused, scratch};

/// Runs a command line without quoted words in `dir`.
pub(crate) fn run(dir: &Path, line: &str) -> Ran {
    Ran::of(program(&line.split(' ').collect::<Vec<_>>()).current_dir(dir).output().unwrap())
}

pub(crate) fn json(flags: &str, code: i32) -> Value {
    let ran = run(Path::new("."), &format!("hunt --json - {flags}"));
    assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    serde_json::from_str(&ran.stdout).unwrap()
}

pub(crate) fn findings(document: &Value) -> &[Value] {
    document["findings"].as_array().unwrap()
}

#[test]
fn saved_findings_are_minimal_and_work_in_replay_and_suite() {
    let dir = scratch("hunt-saved");
    let ran =
        run(&dir, "hunt --lock redis --seeds 600 --save found --json a.json --junit a.xml --report a.html");
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    let read = |name| fs::read_to_string(dir.join(name)).unwrap();
    let document: Value = serde_json::from_str(&read("a.json")).unwrap();
    for cause in ["bounded pause", "its clock jumped", "lost a grant"] {
        let found =
            findings(&document).iter().find(|finding| finding["cause"].as_str().unwrap().contains(cause));
        let example = &found.expect(cause)["counterexample"];
        assert_eq!(example["faults"].as_array().unwrap().len(), 1, "{example}");
        assert_eq!(example["parameters"].as_array().unwrap()[..2], ["clients=2", "jobs=1"], "{example}");
    }
    let count = findings(&document).len();
    assert_eq!(names_in(&dir.join("found")).len(), count);
    assert_eq!(read("a.xml").matches("<failure").count(), count);
    assert_eq!(read("a.html").matches("class=\"pair\"").count(), count);
    let suite = run(&dir, "suite found");
    assert_eq!(suite.code, 0, "{}", suite.stdout);
    assert!(
        suite.stdout.ends_with(&format!("0 passed, {count} reproduce their failures, 0 failed\n")),
        "{}",
        suite.stdout
    );
    let commands: Vec<&str> =
        ran.stdout.lines().filter_map(|line| Some(&line[line.find("replay found/")?..])).collect();
    assert_eq!(commands.len(), count);
    for command in commands {
        let replay = run(&dir, command);
        assert!(replay.code == 0 && replay.stdout.contains("lost"), "{command}: {}", replay.stderr);
    }
}

#[test]
fn a_clean_result_states_its_coverage() {
    let ran = run(Path::new("."), "hunt --lock none --fence version --seeds 100 --set lease=5s");
    assert_eq!(ran.code, 0);
    insta::assert_snapshot!(ran.stdout);
}

#[test]
fn runs_without_a_fault_or_without_work_are_inconclusive() {
    for flags in ["--lock none --fence version --faults slow-disk", "--lock redis --set limit=20ms"] {
        let document = json(&format!("{flags} --seeds 64"), 5);
        assert_eq!(document["coverage"]["runs_judged"], 0, "{flags}");
    }
}

#[test]
fn each_property_separates_a_lock_that_has_it_from_one_that_does_not() {
    let dir = scratch("hunt-properties");
    for (property, failing, holding) in [
        ("exclusion", "redis --faults pause", "postgres-advisory-elsewhere --faults clock-step"),
        ("contract", "redis --faults kill", "redis --faults pause"),
        ("liveness", "redis-no-ttl --faults kill", "redis --faults kill"),
    ] {
        for (lock, code) in [(failing, 1), (holding, 0)] {
            let ran = run(&dir, &format!("hunt --property {property} --lock {lock} --seeds 96 --save found"));
            assert_eq!(ran.code, code, "{}", ran.stdout);
        }
    }
    let suite = run(&dir, "suite found");
    assert_eq!(suite.code, 0, "{}", suite.stdout);
}

#[test]
fn faults_are_sized_to_the_lease_that_the_servers_grant() {
    let hunt = |design| json(&format!("--lock {design} --property exclusion --faults pause --seeds 64"), 1);
    assert_eq!(hunt("consul --set lease=1s")["coverage"], hunt("consul --set lease=10s")["coverage"]);
    let document = hunt("zookeeper --set lease=1h");
    let scenario = findings(&document)[0]["counterexample"]["scenario"].as_str().unwrap();
    assert!(scenario.contains("lease = \"40s\""), "{scenario}");
}

#[test]
fn a_job_can_outlast_an_outage_and_the_recovery_from_it() {
    json("--lock etcd-unchecked --faults kill --max-faults 1 --seeds 320", 1);
}

#[test]
fn a_pause_exposes_a_deadline_on_the_wall_clock() {
    let blames_the_clock = |lock| {
        let document = json(&format!("--lock {lock} --faults pause,clock-step --seeds 400"), 1);
        findings(&document).iter().any(|finding| {
            finding["counterexample"]["faults"][0].to_string().contains("clock-step of the holder")
        })
    };
    assert!(blames_the_clock("redis-wall-clock") && !blames_the_clock("redis"));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_fault_outlasts_a_long_timer_that_the_configuration_turns_on() {
    let flags = "--lock redis --fence token --faults pause --seeds 64";
    assert!(json(flags, 0)["settings"]["excluded"].to_string().contains("redis_turnover"));
    json(&format!("{flags} --set redis_maxmemory=allkeys-lru"), 1);
}

#[test]
fn the_resource_fails_only_if_allowed() {
    let flags = "--lock none --fence version --faults kill --seeds 100 --allow backups";
    json(flags, 0);
    let document = json(&format!("{flags},resource-faults"), 1);
    assert!(findings(&document)[0]["cause"].as_str().unwrap().starts_with("resource"));
}

#[test]
fn set_values_survive_search_and_shrinking() {
    let document = json(
        "gc-pause --lock redis --faults pause --max-faults 1 --seeds 128 --set clients=4 --set lease=7300ms",
        1,
    );
    assert_eq!(document["settings"]["scripted_faults"].as_array().unwrap().len(), 1);
    for finding in findings(&document) {
        let text = finding["counterexample"]["scenario"].as_str().unwrap();
        assert!(text.contains("clients = 4\n") && text.contains("lease = \"7.3s\"\n"), "{text}");
    }
}

#[test]
fn shards_threads_and_resumption_give_the_same_bytes() {
    let dir = scratch("hunt-shards");
    let hunt = |flags: &str| run(&dir, &format!("hunt --lock redis --faults pause,kill {flags}"));
    let read = |name| fs::read_to_string(dir.join(name)).unwrap();
    let whole = hunt("--seeds 200 --threads 1 --json whole.json");
    for shard in 1..=3 {
        hunt(&format!("--seeds 200 --shard {shard}/3 --json {shard}.json --resume"));
    }
    let merged = run(&dir, "merge 3.json 1.json 2.json 1.json --json merged.json");
    assert_eq!((merged.code, merged.stdout), (1, whole.stdout));
    assert_eq!(read("merged.json"), read("whole.json"));

    hunt("--seeds 70 --json resumed.json");
    assert!(hunt("--seeds 200 --json resumed.json --resume").stderr.contains("resuming after 70 trials"));
    assert_eq!(read("resumed.json"), read("whole.json"));

    // An upgrade that keeps the models must not cost a user the hunt so far.
    let as_first_release = |name| read(name).replace(env!("CARGO_PKG_VERSION"), "0.1.0");
    hunt("--seeds 70 --json earlier.json");
    fs::write(dir.join("earlier.json"), as_first_release("earlier.json")).unwrap();
    assert!(hunt("--seeds 200 --json earlier.json --resume").stderr.contains("resuming after 70 trials"));
    assert_eq!(read("earlier.json"), as_first_release("whole.json"));

    let rejected =
        |ran: Ran, why: &str| assert!(ran.code == 2 && ran.stderr.contains(why), "{why}: {}", ran.stderr);
    rejected(run(&dir, "merge 1.json 3.json"), "missing shard 2/3");
    rejected(run(&dir, "merge 1.json whole.json"), "divide the work differently");
    rejected(hunt("--seeds 200 --fence version --json whole.json --resume"), "`fence` is \"off\"");
    rejected(hunt("--seeds 200 --shard 2/3 --json 1.json --resume"), "holds shard 1/3");
    rejected(hunt("--seeds 200 --shard 2/3 --json 1.json"), "give each shard its own file");
    rejected(hunt("--faults cut --json whole.json --resume"), "only one has \"cut\" in `faults`");
    rejected(hunt("--set lease=5s --json whole.json --resume"), "only one sets `lease`");
    rejected(hunt("--seeds 20 --json whole.json --resume"), "already covers 200");
    for (old, new, why) in [
        ("\"model_revision\": ", "\"model_revision\": 9", "`model_revision`"),
        ("\"max_faults\": 4", "\"max_faults\": 2", "`max_faults`"),
        ("\"trials\": 200", "\"trials\": 300", "--seeds 200 and the other --seeds 300"),
        ("\"complete\": true", "\"complete\": false", "shard 2/3 is unfinished"),
        ("\"shard\": \"2/3\"", "\"shard\": \"4/3\"", "edited.json"),
    ] {
        fs::write(dir.join("edited.json"), read("2.json").replace(old, new)).unwrap();
        rejected(run(&dir, "merge 1.json edited.json 3.json"), why);
    }
}

#[test]
fn an_interrupted_hunt_keeps_its_findings_and_resumes() {
    use std::sync::atomic::{AtomicBool, Ordering};

    use fencepost_review::hunt::{Budget, Hunt, Report, Request};
    use fencepost_review::shard::Shard;
    use fencepost_scenarios::execution::runner::Options;
    use fencepost_scenarios::experiment::defaults;

    static STOP: AtomicBool = AtomicBool::new(false);
    let (hunt, budget) = (Hunt::new(&defaults(), &Request::new("redis-naive")).unwrap(), Budget::Trials(100));
    let [mut whole, mut partial] = [(); 2].map(|()| hunt.start(budget, Shard::WHOLE));
    let options = Options { threads: 1, stop: Some(&STOP), ..Options::default() };
    hunt.run(&mut whole, &options, &mut |_| {}).unwrap();
    hunt.run(&mut partial, &options, &mut |report| {
        STOP.store(!report.findings.is_empty(), Ordering::Relaxed)
    })
    .unwrap();
    assert!(partial.exit().code() == 130 && partial.coverage.trials < 100);
    partial.findings[0].counterexample.parse("partial.toml").unwrap();
    let mut resumed = hunt.resume(Report::parse(&partial.text()).unwrap(), budget, Shard::WHOLE).unwrap();
    hunt.run(&mut resumed, &Options::default(), &mut |_| {}).unwrap();
    assert_eq!(resumed.text(), whole.text());
}

#[test]
fn bad_input_is_refused() {
    refused(&["hunt"], &["--lock"]);
    refused(&["hunt", "gc-pause"], &["a hunt tests one lock"]);
    for (flags, message) in [
        ("--faults pasue", "did you mean `pause`"),
        ("--fence write", "does not apply"),
        ("--set etcd_servers=5", "no effect on redlock"),
        ("--set lease=1000h", "at most 24h"),
        ("--set tokens=on", "does not apply to redlock"),
        ("--shard 0/2", "K from 1 to N"),
        ("--shard 1/2", "--json"),
        ("--seeds 5 --for 1s", "cannot be used with"),
        ("--resume --json -", "regular file"),
    ] {
        refused(&format!("hunt --lock redlock {flags}").split(' ').collect::<Vec<_>>(), &[message]);
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn it_breaks_the_known_locks_given_only_lock_and_fence() {
    for (row, causes) in [
        ("redlock", 3),
        ("consul", 1),
        ("chubby", 1),
        ("redis-sentinel --fence token", 1),
        ("postgres-patroni-lease --fence token", 1),
        ("etcd --fence write", 1),
    ] {
        assert!(findings(&json(&format!("--seeds 1000 --lock {row}"), 1)).len() >= causes, "{row}");
    }
}
