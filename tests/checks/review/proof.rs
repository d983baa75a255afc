//! The exhaustive search in a review, and its agreement with the runs.

use fencepost_models::catalogue;
use fencepost_review::review::Review;
use fencepost_review::review::report::advice;
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::proof::Proof;
use fencepost_scenarios::execution::runner::Options;

use super::words;
use crate::support::review::Stage;

/// Returns `None` if the lock does not allow this combination.
fn select(lock: &str, fence: &str, workload: &str, settings: &str) -> Option<Design> {
    let mut scenario = Design::defaults();
    words(settings).iter().for_each(|setting| scenario.set(setting).unwrap());
    let [locks, fences, workloads] = [lock, fence, workload].map(|name| vec![name.to_owned()]);
    Design::select(&scenario, &RowFilter { locks, fences, workloads, ..RowFilter::default() }).ok()?.pop()
}

/// Returns the flags of each design in which the model finds a failure that a review does not reproduce.
fn unreproduced(designs: impl Iterator<Item = Design>) -> Vec<String> {
    let is_possible = |review: Review| review.original.proof() == Proof::Possible;
    let options = Options::default();
    designs
        .filter(|design| design.has_counterexample())
        // Most fail in the scripted tests, which take a small part of the time.
        .filter(|design| is_possible(Review::scripted(design, &options).unwrap()))
        .filter(|design| is_possible(Review::up_to(Stage::Original, design, advice, &options).unwrap()))
        .map(|design| design.flags())
        .collect()
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_review_reproduces_the_counterexample_of_every_lock_and_library() {
    let locks = catalogue::LOCKS.iter().chain(catalogue::libraries().iter().map(|library| &library.lock));
    let designs = locks.flat_map(|lock| {
        // Without a log, such a client never obtains the lock.
        let settings = if lock.profile().waits_for_fsync { "redis_persistence=always" } else { "" };
        ["off", "token", "version"].map(|fence| select(lock.name, fence, "ledger", settings))
    });
    // The planted bug needs more uncommitted entries than one message holds, which a few clients do not produce.
    let too_rare = ["--lock etcd-counts-old-terms --fence token"];
    assert_eq!(unreproduced(designs.flatten()), too_rare);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_review_reproduces_the_counterexample_of_every_fence_workload_and_retry_policy() {
    let policies = ["", "retry_writes=identical", "retry_writes=recompute", "restart=ask", "restart=redo"];
    let mut designs = Vec::new();
    // One lock for each way of keeping clients apart: a lease, a lease beside the data, a transaction and a flag.
    for lock in ["postgres-lease", "postgres-lease-here", "postgres-for-update", "postgres-flag"] {
        let fences = catalogue::FENCES.iter().map(|fence| fence.name);
        for fence in fences.filter(|fence| lock == "postgres-lease" || *fence == "off") {
            for workload in ["ledger", "invoice"] {
                designs.extend(policies.iter().filter_map(|policy| select(lock, fence, workload, policy)));
            }
            designs.extend(
                ["tick", "batch", "leader"].iter().filter_map(|workload| select(lock, fence, workload, "")),
            );
        }
    }
    assert_eq!(unreproduced(designs.into_iter()), Vec::<String>::new());
}
