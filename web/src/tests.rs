//! Tests of the playground's engine, mostly through the requests that the page sends.

use fencepost_checker::history::Entry;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::run::run_compact;
use fencepost_scenarios::execution::runner::run_seed;
use fencepost_scenarios::output::saved::SavedRun;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};

use crate::challenge::{CHALLENGES, Challenge};
use crate::play::Run;
use crate::setup::{FAULTS_MAX, Fault, Setup};
use crate::{menu, respond};

const MS: u64 = 1_000_000;

fn one_of_each_family() -> impl Iterator<Item = &'static LockInfo> {
    catalogue::families().flat_map(|family| catalogue::locks().into_iter().find(|lock| lock.family == family))
}

fn response(request: &Value) -> Value {
    serde_json::from_str(&respond(&request.to_string())).expect("a response is JSON")
}

fn play(lock: &str, fence: &str, faults: Value) -> Value {
    response(&json!({ "lock": lock, "fence": fence, "faults": faults }))
}

fn late_write(duration: i64) -> Value {
    late_write_of("client-1", duration)
}

fn late_write_of(node: &str, duration: i64) -> Value {
    json!({ "kind": "pause-before-write", "node": node, "write": 1, "duration": duration })
}

fn fault(kind: &str, node: &str, at: i64, duration: i64) -> Value {
    json!({ "kind": kind, "node": node, "at": at, "duration": duration })
}

fn clock_step(node: &str, at: i64) -> Value {
    json!({ "kind": "clock-step", "node": node, "at": at, "by": 16_000 })
}

#[test]
fn the_menu_opens_with_the_main_systems() {
    let menu = menu::catalogue();
    let main = menu["locks"].as_array().unwrap().iter().take_while(|lock| lock["group"] == "Main systems");
    let names = Vec::from_iter(main.map(|lock| lock["name"].as_str().unwrap()));
    assert_eq!((&names[..4], names.len()), (&["redis", "redis-sentinel", "redlock", "etcd"][..], 11));
}

#[test]
fn every_choice_is_accepted_and_each_family_fits_on_one_timeline() {
    for lock in menu::catalogue()["locks"].as_array().unwrap() {
        let name = lock["name"].as_str().unwrap();
        for fence in lock["fences"].as_array().unwrap() {
            let scenario = Setup::new(name, fence.as_str().unwrap()).scenario();
            assert!(scenario.is_ok(), "{name}, {fence}: {:?}", scenario.err());
        }
    }
    for lock in one_of_each_family() {
        let response = play(lock.name, "off", json!([]));
        assert!(
            response["end"].as_u64().is_some_and(|ms| ms <= 30_000),
            "{}: {}",
            lock.name,
            response["end"]
        );
    }
}

#[test]
fn the_guided_first_minute_loses_a_debit_and_the_fence_saves_it() {
    let first = response(&menu::catalogue()["setup"]);
    assert!(first["offers"].as_array().unwrap().contains(&late_write(16_000)));
    let broken = play("redis", "off", json!([late_write(16_000)]));
    assert_eq!(broken["verdict"]["signal"], "fail");
    assert!(
        broken["verdict"]["blame"].as_str().unwrap().ends_with("(blame: the holder)."),
        "{}",
        broken["verdict"]
    );
    let fix = &broken["fixes"][0];
    assert_eq!(fix["label"], "fence token");
    let fixed = response(&fix["setup"]);
    assert_eq!(fixed["verdict"]["signal"], "warn");
    assert!(fixed["verdict"]["headline"].as_str().unwrap().contains("a write was rejected"));
}

#[test]
fn a_run_without_an_anomaly_is_never_a_pass() {
    let dead = |at| fault("power-off", "ledger", at, 180_000);
    for (faults, headline, caveat) in [
        (json!([]), "Not tested: there is no fault yet", ""),
        (
            json!([fault("pause", "client-1", 200_000, 5)]),
            "Not tested: no fault fired",
            "Fault 1 did not fire",
        ),
        (json!([fault("pause", "client-1", 1_000, 5)]), "No anomaly in this run", ""),
        (
            json!([fault("pause", "client-1", 1_000, 5), fault("pause", "client-1", 20_000, 5)]),
            "No anomaly in this run",
            "Fault 2 did not fire",
        ),
        (json!([dead(0), dead(179_000)]), "Not tested: nothing was written", "the data was not tested"),
    ] {
        let verdict = play("redis", "off", faults)["verdict"].take();
        assert_eq!((&verdict["signal"], &verdict["headline"]), (&json!("unknown"), &json!(headline)));
        let caveats = verdict["caveats"].to_string();
        assert!(caveats.contains(caveat) && caveats.contains("cannot show that a lock is safe"), "{caveats}");
    }
}

/// Returns the verdict and the whole narrative of a run.
fn words(lock: &str, fence: &str, faults: Value) -> String {
    let response = play(lock, fence, faults);
    ["verdict", "steps", "ending"].map(|key| response[key].to_string()).concat().replace('\u{a0}', " ")
}

#[test]
fn hand_placed_faults_are_blamed_only_for_what_they_did() {
    let cut = |node, to, at, duration| json!({ "kind": "cut", "node": node, "to": to, "at": at, "duration": duration });
    for (lock, fence, faults, said, unsaid) in [
        (
            "zookeeper",
            "off",
            json!([cut("zookeeper-2", "client-2", 3_500, 16_000)]),
            "the response was held up",
            "watchdog",
        ),
        (
            "redisson",
            "off",
            json!([cut("ledger", "client-2", 2_000, 5_000)]),
            "stopped without releasing",
            "cut off",
        ),
        (
            "zookeeper-sequence",
            "write",
            json!([late_write(90_000), fault("isolate", "ledger", 3_500, 40_000)]),
            "tokens are out of order",
            "rejected the stale request",
        ),
        (
            "redis-sentinel",
            "off",
            json!([fault("isolate", "redis-1", 1_000, 16_000)]),
            "expires its copy",
            "No anomaly",
        ),
        (
            "redis-sentinel",
            "off",
            json!([fault("isolate", "redis-1", 1_000, 16_000)]),
            "to or from redis-1",
            "down_after=5s",
        ),
        (
            "postgres-patroni-for-update",
            "off",
            json!([late_write(40_000), fault("pause", "patroni-1", 12_000, 90_000)]),
            "one server's copy",
            "in time",
        ),
        (
            "node-redlock",
            "off",
            json!([fault("isolate", "client-1", 4_000, 16_000), fault("power-off", "redis-5", 7_800, 200)]),
            "partitioned",
            "stayed blocked",
        ),
        (
            "redis",
            "off",
            json!([late_write(5_000), fault("power-off", "redis", 4_200, 200)]),
            "is no higher",
            "since been granted",
        ),
        (
            "redis",
            "token",
            json!([cut("client-1", "ledger", 3_500, 16_000)]),
            "rejected a stale request",
            "cut off",
        ),
    ] {
        let words = words(lock, fence, faults);
        assert!(words.contains(said) && !words.contains(unsaid), "{lock}, {said}, {unsaid}: {words}");
    }
}

#[test]
fn a_library_keeps_its_own_lease_and_names_the_limits_of_its_model() {
    let response = play("redisson", "off", json!([]));
    assert_eq!(response["lease"], 30_000);
    assert!(response["verdict"]["notes"].to_string().contains("ot modelled"), "{}", response["verdict"]);
}

#[test]
fn bad_requests_are_refused_with_a_cause() {
    let with = |faults: Value| json!({ "lock": "redis", "fence": "off", "faults": faults });
    let link = |to| json!([{ "kind": "cut", "node": "client-1", "to": to, "at": 0, "duration": 1 }]);
    for (request, cause) in [
        (json!([]), "not a playground setup"),
        (json!({ "lock": "redis", "fence": "off", "jobs": 100_000 }), "unknown field `jobs`"),
        (json!({ "lock": "x".repeat(5_000), "fence": "off" }), "longer than"),
        (json!({ "lock": "rediss", "fence": "off" }), "did you mean `redis`"),
        (json!({ "lock": "redis*", "fence": "off" }), "no lock"),
        (json!({ "lock": "redis", "fence": "off\"]\n" }), "no fence"),
        (json!({ "lock": "redlock", "fence": "write" }), "issues no tokens"),
        (
            json!({ "lock": "postgres-for-update", "fence": "off", "faults": [fault("power-off", "ledger", 0, 1)] }),
            "keeps the ledger in its own servers",
        ),
        (json!({ "lock": "redis", "fence": "off", "lease": 1 }), "allows 1 s to 120 s"),
        (json!({ "lock": "redis", "fence": "off", "seed": -1 }), "not a playground setup"),
        (json!({ "lock": "redis", "fence": "off", "challenge": "x" }), "no challenge"),
        (with(json!(vec![late_write(1); FAULTS_MAX + 1])), "allows 12 faults"),
        (with(json!([late_write(i64::MAX)])), "`duration` is"),
        (with(json!([fault("pause", "redis", -1, 1)])), "`at` is -0.001 s"),
        (with(json!([fault("pause", "all clients", 0, 1)])), "no node"),
        (with(json!([fault("pause", "client-3", 0, 1)])), "no node"),
        (with(json!([fault("pause", "client-1\"\nx = \"", 0, 1)])), "no node"),
        (with(link("ledger\"\n")), "no node"),
        (with(link("client-2")), "clients send nothing to each other"),
    ] {
        let error = response(&request)["error"].take();
        assert!(error.as_str().is_some_and(|text| text.contains(cause)), "{request}: {error}");
    }
}

#[test]
fn the_download_restores_the_same_run() {
    let faults = json!([late_write(12_000), clock_step("redis", 1_000)]);
    let response = response(
        &json!({ "lock": "redis", "fence": "version", "lease": 3_000, "seed": 7, "faults": faults }),
    );
    let saved: SavedRun = serde_json::from_str(response["saved"].as_str().unwrap()).unwrap();
    let (_, _, config) = saved.restore("playground.json".as_ref()).unwrap();
    let digest = run_seed(&config).unwrap().digest;
    assert_eq!((Some(digest), json!(digest.short())), (saved.digest, response["digest"].clone()));
    assert_eq!(response["toml"], saved.scenario.text);
}

/// Moves an offered fault to a playhead, as the page does. Returns `None` if it needs a write and none is left.
fn placed(offer: &Fault, run: &Run, at: u64, duration: i64) -> Option<Fault> {
    let mut fault = json!(offer);
    if let Fault::PauseBeforeWrite { node, .. } = offer {
        let (number, _) = run.writes(node).into_iter().find(|(_, ms)| *ms >= at)?;
        fault["write"] = json!(number);
    }
    for (key, value) in [("at", at as i64), ("duration", duration)] {
        if let Some(field) = fault.get_mut(key) {
            *field = json!(value);
        }
    }
    serde_json::from_value(fault).unwrap()
}

#[test]
fn a_new_fault_changes_nothing_before_its_time() {
    let clicks = prop::collection::vec((any::<Index>(), 0..12_000_u64, 1..15_000_i64), 4);
    for lock in one_of_each_family() {
        let mut runner = TestRunner::new(Config { cases: 6, failure_persistence: None, ..Config::default() });
        let outcome = runner.run(&(any::<u32>(), clicks.clone()), |(seed, clicks)| {
            let mut run = Run::of(Setup { seed, ..Setup::new(lock.name, "off") }).unwrap();
            prop_assert_eq!(
                &run.output.entries,
                &run_compact(&run.config).entries,
                "observing changed the run"
            );
            for (choice, at, duration) in clicks {
                let Some(fault) = placed(choice.get(&menu::offers(&run)), &run, at, duration) else {
                    continue;
                };
                let mut setup = run.setup.clone();
                setup.faults.push(fault);
                let next = Run::of(setup).unwrap();
                let past = |run: &Run| -> Vec<Entry> {
                    run.output.entries.iter().take_while(|entry| entry.time_ns < at * MS).cloned().collect()
                };
                prop_assert_eq!(past(&run), past(&next), "{:?}", &next.setup);
                run = next;
            }
            Ok(())
        });
        assert!(outcome.is_ok(), "{}: {}", lock.name, outcome.unwrap_err());
    }
}

fn solution(challenge: &Challenge) -> Value {
    match challenge.name {
        "two-holders" => json!([fault("pause", "client-1", 2_000, 16_000)]),
        "redis-server" => json!([clock_step("redis", 3_500)]),
        "etcd" => json!([late_write_of("client-2", 16_000)]),
        "etcd-write-fence" | "etcd-read-write-fence" => json!([late_write_of("client-2", 11_500)]),
        "redlock" => json!(["redis-1", "redis-2", "redis-3"].map(|node| clock_step(node, 2_000))),
        name => panic!("{name} has no known solution"),
    }
}

#[test]
fn each_challenge_has_a_solution_and_rejects_cheats() {
    for challenge in CHALLENGES {
        let unmet = |change: &dyn Fn(&mut Value)| -> Vec<String> {
            let mut setup = json!(challenge.start());
            setup["faults"] = solution(challenge);
            change(&mut setup);
            let progress = challenge.progress(&Run::of(serde_json::from_value(setup).unwrap()).unwrap());
            let unmet = progress.conditions.into_iter().filter(|(_, is_met)| !is_met);
            let unmet = Vec::from_iter(unmet.map(|(condition, _)| condition));
            assert_eq!(progress.solved.is_some(), unmet.is_empty());
            unmet
        };
        let breaks = |rule: &str, change: &dyn Fn(&mut Value)| {
            assert!(
                unmet(change).iter().any(|condition| condition.contains(rule)),
                "{}: {rule}",
                challenge.name
            );
        };
        assert_eq!(unmet(&|_| ()), [""; 0], "{}", challenge.name);
        assert_eq!(unmet(&|setup| setup["faults"] = json!([])).len(), 1, "{}: only the goal", challenge.name);
        let sibling = [("redis", "redis-naive"), ("etcd", "etcd-unchecked"), ("redlock", "redlock-rb")];
        breaks("Lock ", &|setup| {
            let (_, other) = sibling.iter().find(|(lock, _)| setup["lock"] == *lock).unwrap();
            setup["lock"] = json!(other);
        });
        breaks("Lock ", &|setup| {
            setup["fence"] = json!(if setup["fence"] == "off" { "version" } else { "off" })
        });
        breaks("Lock ", &|setup| setup["lease"] = json!(2_000));
        breaks("At most", &|setup| setup["faults"].as_array_mut().unwrap().push(late_write(1)));
        breaks("No fault", &|setup| setup["faults"] = json!([fault("power-off", "ledger", 4_000, 1_000)]));
        if challenge.title.contains("touching only") {
            breaks("No fault", &|setup| setup["faults"] = json!([late_write(16_000)]));
        }
    }
    let repeated = json!({ "lock": "etcd", "fence": "write", "challenge": "etcd-write-fence", "faults": [late_write_of("client-2", 16_000)] });
    assert_eq!(
        response(&repeated)["challenge"]["solved"],
        Value::Null,
        "the write fence needs better timing"
    );
}
