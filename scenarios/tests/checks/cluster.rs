//! Verifies the observed state of every lock's nodes against the checked history.

use std::collections::BTreeMap;

use fencepost_checker::Chronicle;
use fencepost_checker::history::{EndCause, Event, FenceMode};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run_compact};
use fencepost_scenarios::Row;
use fencepost_scenarios::execution::runner;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::story::Story;
use fencepost_scenarios::story::cluster::record;
use fencepost_scenarios::verdict::trial::Baseline;
use serde_json::Value;

fn config(scenario: &str, lock: &str, set: &[&str]) -> RunConfig {
    let mut scenario = builtin::load(scenario).unwrap();
    set.iter().for_each(|flag| scenario.set(flag).unwrap());
    let (lock, workload) = (catalogue::lock(lock).unwrap(), catalogue::workload("ledger").unwrap());
    let with = |fence| scenario.run_config(Row { lock, fence, workload }, 1);
    let fenced = lock.tokens.then(|| with(FenceMode::Token)).filter(|config| config.conflict().is_none());
    fenced.unwrap_or_else(|| with(FenceMode::Off))
}

/// A run and the JSON of its whole duration.
struct Seen {
    output: RunOutput,
    json: Value,
}

impl Seen {
    fn of(config: &RunConfig) -> Seen {
        let (output, cluster) = record(config);
        Seen { output, json: serde_json::from_str(&cluster.to_json(0, u64::MAX)).unwrap() }
    }

    fn all(&self, key: &str) -> &[Value] {
        self.json[key].as_array().unwrap()
    }

    fn state(&self, node: &str, time_ns: u64) -> &Value {
        let node = self.output.header.nodes.iter().position(|name| name == node).unwrap();
        let is_earlier =
            |state: &&Value| state["node"] == node && state["at"].as_u64().unwrap() <= time_ns / 1_000;
        self.all("states").iter().rfind(is_earlier).unwrap()
    }

    fn first_grant_ns(&self) -> u64 {
        self.output.entries.iter().find(|entry| matches!(entry.event, Event::Grant(_))).unwrap().time_ns
    }
}

/// Checks the states that correspond to grants, expiries and the ledger's contents. Returns the number of grants.
fn verify(seen: &Seen, context: &str) -> usize {
    let RunOutput { header, entries, .. } = &seen.output;
    let (chronicle, mut grants) = (Chronicle::of(header, entries), 0);
    for entry in entries {
        let state = |node: u32, time_ns| seen.state(&header.nodes[node as usize], time_ns);
        match &entry.event {
            Event::Grant(grant) => {
                let Some(worker) = chronicle.grant(grant.hold).and_then(|recorded| recorded.worker) else {
                    continue;
                };
                let state = state(grant.server.0, entry.time_ns);
                // A fault may be triggered by the grant itself.
                if state["status"] == "down" {
                    continue;
                }
                assert_eq!(state["owner"], header.workers[worker.0 as usize].name, "{context}: {entry:?}");
                assert!(grant.token.is_none_or(|token| state["token"] == token), "{context}: {entry:?}");
                grants += 1;
            }
            Event::End(end) if end.cause == EndCause::Expired => {
                let expires = state(end.server.0, entry.time_ns - 1_000)["expires"].as_u64();
                // Redis' active expiry may delete a key during its last millisecond.
                let latest = entry.time_ns / 1_000 + 1_000;
                assert!(expires.is_none_or(|us| us <= latest), "{context}: {expires:?} {entry:?}");
            }
            Event::Apply(apply) => {
                let highest = seen.state("ledger", entry.time_ns)["highest_token"].as_u64();
                assert_eq!(highest, apply.bar_after, "{context}: {entry:?}");
            }
            _ => {}
        }
    }
    let (ledger, account) = (seen.state("ledger", u64::MAX), &chronicle.accounts[0]);
    assert_eq!(ledger["balance"].as_i64().map(i128::from), Some(account.balance), "{context}");
    assert_eq!(ledger["debits"], account.debits.len(), "{context}");
    let mut leaders = BTreeMap::new();
    for state in seen.all("states").iter().filter(|state| state["role"] == "leader") {
        let leader = leaders.entry(state["term"].as_u64().unwrap()).or_insert(&state["node"]);
        assert_eq!(*leader, &state["node"], "{context}");
    }
    grants
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_observation_changes_no_run_and_agrees_with_its_history() {
    for lock in catalogue::locks() {
        let mut grants = 0;
        for scenario in ["gc-pause", "failover", "lost-fsync"] {
            let (config, context) =
                (config(scenario, lock.name, &["jobs=1"]), format!("{scenario} {}", lock.name));
            let (plain, seen) = (run_compact(&config), Seen::of(&config));
            assert!(plain.entries == seen.output.entries, "{context}");
            assert_eq!(plain.engine_digest, seen.output.engine_digest, "{context}");
            grants += verify(&seen, &context);
            assert!(seen.all("messages").iter().all(|message| message["label"] != "message"), "{context}");
        }
        assert_eq!(grants > 0, lock.name != "none", "{}", lock.name);
    }
}

#[test]
fn a_grant_is_replicated_and_synced_only_when_it_is() {
    let flags = |scenario, lock, set, node, after_ms: u64| {
        let seen = Seen::of(&config(scenario, lock, set));
        let state = seen.state(node, seen.first_grant_ns() + after_ms * 1_000_000);
        assert!(state["owner"].is_string(), "{lock}: {state}");
        (state["replicated"].as_bool(), state["synced"].as_bool())
    };
    let (yes, no) = (Some(true), Some(false));
    let (slow, everysec) = (&["work=5s"][..], &["work=5s", "redis_persistence=everysec"][..]);
    assert_eq!(flags("calm", "redis", everysec, "redis", 10), (None, no));
    assert_eq!(flags("calm", "redis", everysec, "redis", 2_000), (None, yes));
    assert_eq!(flags("calm", "redis-sentinel", slow, "redis-1", 0), (no, no));
    assert_eq!(flags("calm", "redis-sentinel", slow, "redis-1", 10), (yes, no));
    assert_eq!(flags("calm", "redis-sentinel", slow, "redis-3", 10), (yes, no));
    assert_eq!(flags("calm", "etcd", slow, "etcd-3", 200), (yes, yes));
    assert_eq!(flags("calm", "postgres-for-update", slow, "postgres", 10), (None, None));
    assert_eq!(flags("calm", "postgres-patroni-lease", slow, "postgres-2", 100), (yes, yes));
}

#[test]
fn a_minority_shows_its_owner_and_a_session_shows_no_lease() {
    let seen = Seen::of(&config("redlock-restart", "redlock", &["jobs=1", "down=10s"]));
    assert!(seen.all("states").iter().all(|state| state["owner"] != "unknown"));
    let is_minority = |state: &Value| state["owner"] == "client-1" && state["at"].as_u64() < Some(10_000_000);
    assert!(seen.all("states").iter().any(is_minority), "client-1 has no majority before 10 s");
    let seen = Seen::of(&config("database-pause", "postgres-for-update", &["jobs=1"]));
    assert!(seen.all("states").iter().all(|state| state["expires"].is_null()));
    assert!(seen.all("states").iter().any(|state| state["role"] == "holder"));
}

#[test]
fn a_client_shows_its_belief_after_the_server_has_moved_on() {
    let seen = Seen::of(&config("gc-pause", "redis", &["pause=15s"]));
    let paused = seen.all("states").iter().find(|state| state["status"] == "paused").unwrap();
    let name = &seen.output.header.nodes[paused["node"].as_u64().unwrap() as usize];
    let late_ns = (paused["expires"].as_u64().unwrap() + 1_000_000) * 1_000;
    assert_eq!(seen.state(name, late_ns)["role"], "holder");
    assert!(seen.state("redis", late_ns)["token"].as_u64() > paused["token"].as_u64());
}

#[test]
fn messages_to_a_dead_server_never_arrive_and_polls_are_flagged() {
    let seen = Seen::of(&config("failover", "etcd", &[]));
    let down = seen.all("states").iter().find(|state| state["status"] == "down").unwrap();
    let is_late =
        |message: &&Value| message["to"] == down["node"] && message["sent"].as_u64() > down["at"].as_u64();
    let arrived: Vec<_> =
        seen.all("messages").iter().filter(is_late).map(|message| &message["arrived"]).collect();
    assert!(!arrived.is_empty() && arrived.iter().all(|time| time.is_null()));
    let count = |seen: &Seen, label: &str, is_flagged: bool| {
        let matches =
            |message: &&Value| message["label"] == label && (message["heartbeat"] == true) == is_flagged;
        seen.all("messages").iter().filter(matches).count()
    };
    assert!(count(&seen, "vote", false) >= 2 && count(&seen, "heartbeat", false) == 0);
    assert_eq!(count(&seen, "granted", false), 3);

    // Each client's first request and the one that succeeds remain.
    let seen = Seen::of(&config("calm", "redis", &["jobs=1", "work=2s"]));
    assert_eq!((count(&seen, "acquire", false), count(&seen, "granted", false)), (5, 3));
    assert!(count(&seen, "acquire", true) > 10);
}

#[test]
fn narratives_agree_with_the_observed_leaders() {
    let text = |scenario, lock, seed| {
        let (scenario, workload) = (builtin::load(scenario).unwrap(), catalogue::workload("ledger").unwrap());
        let row = scenario.rows().into_iter().find(|row| row.lock.name == lock);
        let lock = catalogue::lock(lock).unwrap();
        let config = scenario.run_config(row.unwrap_or(Row { lock, fence: FenceMode::Off, workload }), seed);
        let (output, cluster) = record(&config);
        let result = runner::judge(&config, &output).unwrap();
        let story = Story::observed(Baseline::new(&scenario, &config, &result), &output, &cluster, None);
        let steps = story.steps().iter().map(|step| format!("{} {}", step.actor, step.text));
        let ending = story.ending();
        let paragraphs = ending.iter().flat_map(|ending| ending.paragraphs.clone());
        steps.chain(paragraphs).collect::<Vec<_>>().join("\n")
    };
    let lost = text("lost-quorum", "etcd", 0);
    assert!(lost.contains("now leads, and does not know") && !lost.contains("is replaced by"), "{lost}");
    // The longest wait is the clients' retry interval, which is as long without the power loss.
    let slow = text("failover", "kubernetes", 0);
    assert!(slow.contains("No fault is needed") && !slow.contains("lock because"), "{slow}");
}

#[test]
fn a_window_starts_with_every_node_and_is_bounded() {
    let (output, cluster) = record(&config("redlock-restart", "redlock", &["jobs=150", "work=1ms"]));
    let json = |from_ns, to_ns| serde_json::from_str::<Value>(&cluster.to_json(from_ns, to_ns)).unwrap();
    let instant = json(500_000_000, 500_000_000);
    let states = instant["states"].as_array().unwrap();
    assert!(states.len() == output.header.nodes.len() && states.iter().all(|state| state["at"] == 500_000));
    assert_eq!(instant["cuts"].as_array().unwrap().len(), 8);
    let whole = json(0, u64::MAX);
    assert!(whole["messages"].as_array().unwrap().len() == 1_500 && whole["omitted"].as_u64() > Some(0));
    // The history abbreviates lists of this length.
    let end_ns = output.entries.last().unwrap().time_ns;
    let ledger = output.header.nodes.iter().position(|name| name == "ledger").unwrap();
    let debits = Chronicle::of(&output.header, &output.entries).accounts[0].debits.len();
    assert!(debits > 256 && json(end_ns, end_ns)["states"][ledger]["debits"] == debits);
}
