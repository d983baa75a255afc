//! Measures how many runs `hunt` needs to find the defect of each deliberately buggy lock, and writes
//! `docs/data/hunt.csv`. With lock names as arguments, it measures only those and writes nothing.
//!
//! Every lock gets the same hunts for defects, which see its sibling at most as a control. A reported counterexample shows the defect if its
//! anomaly and cause recur on the lock and never occur on the sibling.

use std::error::Error;
use std::fs;
use std::ops::Range;

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_review::hunt::{Budget, Finding, Hunt, Report, Request};
use fencepost_review::shard::Shard;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::experiment::defaults;
use fencepost_scenarios::{Row, Scenario};

/// Each sibling and its settings, with the locks that add a bug to it.
const VARIANTS: &[(&str, &str)] = &[
    (
        "redis",
        "redis-unchecked redis-naive redis-wall-clock redis-other-name redis-plain-del redis-del-retry \
         redis-shared-value redis-cancelled-release redis-pexpire redis-get-then-set redis-extend-creates \
         redis-extend-seconds redis-token-clock redis-token-expires redis-command-retry redis-no-cleanup \
         redis-orphan-renewal redis-first-try redis-provisional redis-setnx redis-setnx-repair \
         redis-reentrant",
    ),
    ("redis-unchecked", "redis-renews-until-error redis-renews-never-again redis-token-apart"),
    ("redis-no-renewal", "redis-getset"),
    ("redis-getset", "redis-getset-mine"),
    ("redis-script", "redis-evalsha"),
    ("redis-sentinel", "redis-sentinel-stale"),
    ("redis-naive", "redis-no-ttl"),
    ("redlock", "redlock-node"),
    ("redlock renew=off deadline_check=off", "redlock-rb redlock-py"),
    (
        "etcd",
        "etcd-unchecked etcd-no-keepalive etcd-3.4.3 etcd-waits-for-one etcd-counts-old-terms etcd-unlock-retry",
    ),
    ("etcd-unchecked", "etcd-jetcd"),
    ("etcd-jepsen", "etcd-jepsen-3.4.3"),
    (
        "zookeeper",
        "zookeeper-ignores-suspended zookeeper-sequence zookeeper-old-session zookeeper-no-cleanup",
    ),
    ("consul", "consul-lock-index consul-late-index consul-monitor-only consul-slow-stop"),
    ("kubernetes", "kubernetes-2017 kubernetes-slow-stop"),
    ("postgres-advisory", "postgres-advisory-early-unlock postgres-advisory-pgbouncer"),
    ("postgres-advisory-elsewhere", "postgres-advisory-unchecked"),
    (
        "postgres-lease",
        "postgres-lease-no-renewal postgres-lease-now postgres-lease-client-clock postgres-lease-renews-any \
         postgres-lease-releases-any postgres-lease-hostname postgres-lease-by-id postgres-lease-reads-first \
         postgres-flag",
    ),
    ("mysql-get-lock", "mysql-get-lock-early-snapshot mysql-get-lock-early-release"),
    ("mysql-for-update", "mysql-for-update-early-snapshot mysql-for-update-ignores-timeout"),
    ("mysql-lease", "mysql-lease-client-clock"),
    ("mysql-galera-one-node", "mysql-galera"),
    ("dynamodb-rvn", "dynamodb-hold-on-503 dynamodb-skip-1.2"),
];

/// The fence of each hunt for defects. Some defects of tokens show only as a loss behind a fence.
const FENCES: [&str; 2] = ["off", "token"];

/// All hunts get each budget in turn, and then their default one, until one finds the defect.
const TRIALS: [u64; 4] = [32, 128, 512, u64::MAX];

/// A counterexample must recur `RECURRENCES` times within `SEEDS_MAX` seeds, so that the sibling does not pass by chance.
const RECURRENCES: usize = 8;
const SEEDS_MAX: u64 = 1_024;
/// The sibling must pass all of those seeds, and at least this many.
const SEEDS_MIN: u64 = 64;

fn extend(hunt: &Hunt, report: &mut Report, trials: u64) {
    report.budget = if trials == u64::MAX { hunt.default_budget() } else { Budget::Trials(trials) };
    hunt.run(report, &Options::default(), &mut |_| {}).expect("the threads start");
}

fn shows_defect(hunt: &Hunt, finding: &Finding, sibling: &str) -> bool {
    let scenario = finding.counterexample.parse("finding.toml").expect("the scenario is valid");
    let group = (finding.anomaly.as_str(), finding.cause.clone());
    let fails =
        |candidate: &Scenario, row, seed| hunt.violations(&candidate.run_config(row, seed)).contains(&group);
    let (mut words, mut corrected) = (sibling.split(' '), scenario.clone());
    let sibling =
        Row { lock: words.next().and_then(catalogue::lock).expect("the sibling exists"), ..hunt.row() };
    words.for_each(|setting| corrected.set(setting).expect("the setting is valid"));
    let is_spared = |mut seeds: Range<u64>| !seeds.any(|seed| fails(&corrected, sibling, seed));
    let mut recurrences = (0..SEEDS_MAX).filter(|seed| fails(&scenario, hunt.row(), *seed));
    is_spared(0..SEEDS_MIN)
        && recurrences.nth(RECURRENCES - 1).is_some_and(|last| is_spared(SEEDS_MIN..last + 1))
}

/// Returns the table cells for a lock's defect, or `None` for a miss.
fn find_defect(hunts: &mut [(Hunt, Report)], sibling: &str) -> Option<String> {
    for trials in TRIALS {
        for (hunt, report) in &mut *hunts {
            extend(hunt, report, trials);
            let Some(finding) = report.findings.iter().find(|finding| shows_defect(hunt, finding, sibling))
            else {
                continue;
            };
            let mut until_found = hunt.start(report.budget, Shard::WHOLE);
            extend(hunt, &mut until_found, finding.source_trial() + 1);
            let fence = &report.settings.fence;
            let (runs, faults) = (until_found.coverage.runs, finding.counterexample.faults.len());
            return Some(format!("true,{fence},{runs},{faults},\"{}; {}\"", finding.anomaly, finding.cause));
        }
    }
    None
}

fn hunts(name: &str) -> Vec<(Hunt, Report)> {
    let (lock, workload) = (catalogue::lock(name).expect("the lock exists"), &catalogue::WORKLOADS[0]);
    let can_fence =
        lock.tokens && defaults().conflict(Row { lock, fence: FenceMode::Token, workload }).is_none();
    let prepare = |fence: &str| {
        let mut request = Request::for_defects(name);
        request.fence = Some(fence.to_owned());
        let hunt = Hunt::new(&defaults(), &request).expect("the request is valid");
        let report = hunt.start(Budget::Trials(0), Shard::WHOLE);
        (hunt, report)
    };
    FENCES.into_iter().filter(|fence| can_fence || *fence == "off").map(prepare).collect()
}

fn main() -> Result<(), Box<dyn Error>> {
    let only: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let all = VARIANTS.iter().flat_map(|(sibling, locks)| locks.split(' ').map(move |lock| (lock, *sibling)));
    let (mut rows, mut found, mut sizes) = (Vec::new(), 0, Vec::new());
    for (lock, sibling) in all.filter(|(lock, _)| only.is_empty() || only.iter().any(|name| name == lock)) {
        let mut hunts = hunts(lock);
        let cells = find_defect(&mut hunts, sibling);
        found += usize::from(cells.is_some());
        let findings = hunts.iter().flat_map(|(_, report)| &report.findings);
        sizes.extend(findings.map(|finding| finding.counterexample.faults.len()));
        let row = format!("{lock},{sibling},{}", cells.as_deref().unwrap_or("false,,,,"));
        println!("{row}");
        rows.push(row);
    }
    let small = sizes.iter().filter(|faults| **faults <= 3).count();
    println!(
        "The defect was found in {found} of {} locks. Of all {} findings, {small} shrank to three faults or fewer.",
        rows.len(),
        sizes.len()
    );
    if only.is_empty() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/data/hunt.csv");
        fs::write(path, format!("lock,sibling,found,fence,runs,faults,finding\n{}\n", rows.join("\n")))?;
    }
    Ok(())
}
