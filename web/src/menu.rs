//! The choices that the page offers: locks and fences from the catalogue, and the faults that suit a run.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::{self, FENCES, Library};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_scenarios::definition::fault::fit::fits;
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::verdict::sound_fences;
use fencepost_scenarios::{Row, Scenario, applies};
use fencepost_sim::fault::{self, FaultKind, Target, Trigger};
use serde_json::{Value, json};

use crate::challenge::CHALLENGES;
use crate::play::Run;
use crate::setup::{self, AT_MS, DURATION_MS, Fault, LEASE_MS, STEP_MS, Setup, WRITE};

/// The lock that stands for each of the main systems at the top of the menu.
const MAIN: [&str; 11] = [
    "redis",
    "redis-sentinel",
    "redlock",
    "etcd",
    "zookeeper",
    "consul",
    "kubernetes",
    "postgres-lease",
    "postgres-for-update",
    "mysql-get-lock",
    "dynamodb",
];

/// Returns the main locks, then the libraries, and then the other variants of each family.
pub(crate) fn locks() -> impl Iterator<Item = &'static LockInfo> {
    let (main, variants): (Vec<_>, Vec<_>) =
        catalogue::locks().into_iter().partition(|lock| MAIN.contains(&lock.name));
    main.into_iter().chain(catalogue::libraries().iter().map(|library| &library.lock)).chain(variants)
}

/// Returns all that the page needs to build its controls, and the setup that it starts with.
pub(crate) fn catalogue() -> Value {
    let first = Setup::new("redis", "off");
    let (scenario, row) = first.scenario().expect("it is built in");
    let locks = locks().map(|lock| {
        json!({
            "name": lock.name,
            "group": group(lock),
            "family": lock.family.name,
            "summary": lock.summary,
            "fences": fences(&scenario, Row { lock, ..row }),
            "keeps_ledger": lock.data != DataPlacement::Separate,
        })
    });
    let challenges =
        CHALLENGES.iter().map(|challenge| json!({ "title": challenge.title, "setup": challenge.start() }));
    let ranges =
        [("lease", LEASE_MS), ("at", AT_MS), ("duration", DURATION_MS), ("by", STEP_MS), ("write", WRITE)];
    json!({
        "setup": first,
        "locks": Value::from_iter(locks),
        "fences": Value::from_iter(FENCES.iter().map(|fence| (fence.name, fence.summary))),
        "challenges": Value::from_iter(challenges),
        "ranges": Value::from_iter(ranges.map(|(key, range)| (key, vec![*range.start(), *range.end()]))),
    })
}

/// Returns the heading under which the menu lists a lock.
fn group(lock: &LockInfo) -> String {
    match Library::of(lock) {
        Some(_) => "Libraries".to_owned(),
        None if MAIN.contains(&lock.name) => "Main systems".to_owned(),
        None => format!("Variants: {}", lock.family.name),
    }
}

/// Returns the fences other than `off` that suit a lock, the sound ones first.
fn fences(scenario: &Scenario, row: Row) -> Vec<&'static str> {
    let can_run = |fence| scenario.run_config(Row { fence, ..row }, 0).conflict().is_none();
    let suits = |fence: &FenceMode| *fence != FenceMode::Off && applies(row.lock, *fence) && can_run(*fence);
    let mut all: Vec<FenceMode> = row.workload.fences().filter(suits).collect();
    all.sort_by_key(|fence| !sound_fences(row.workload).contains(fence));
    all.into_iter().map(fence_name).collect()
}

/// Returns the faults that the nodes and links of a run can suffer, each at time 0.
pub(crate) fn offers(run: &Run) -> Vec<Fault> {
    // Long enough for the lease to expire and for another client to finish a job.
    let duration = (run.config.lease.as_millis() as i64 + 6_000).min(*DURATION_MS.end());
    let scene = setup::scene(run.row);
    let nodes = Vec::from_iter(run.output.header.nodes.iter().filter(|name| scene.node(name).is_some()));
    let mut offers = Vec::new();
    for (index, &name) in nodes.iter().enumerate() {
        let (node, target) = (|| name.clone(), Target::Node(name.clone()));
        if is_client(&target) {
            offers.push(Fault::PauseBeforeWrite { node: node(), write: 1, duration });
        }
        offers.extend([
            Fault::Pause { node: node(), at: 0, duration },
            Fault::PowerOff { node: node(), at: 0, duration: 1_000 },
            Fault::ClockStep { node: node(), at: 0, by: duration },
            Fault::Isolate { node: node(), at: 0, duration },
        ]);
        // Each link is offered once, and only if its ends communicate.
        for &to in &nodes[..index] {
            let kind = FaultKind::Cut { to: Target::Node(to.clone()), both_ways: true };
            let cut = fault::Fault {
                kind,
                target: target.clone(),
                trigger: Trigger::Time { ns: 0 },
                duration_ns: None,
            };
            if fits(&cut, &scene).is_ok() {
                offers.push(Fault::Cut { node: node(), to: to.clone(), at: 0, duration });
            }
        }
    }
    offers.retain(|fault| !fault.misses_ledger(run.row.lock));
    offers
}
