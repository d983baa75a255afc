use fencepost_models::catalogue::{self, WORKLOADS};
use fencepost_models::harness::config::RunConfig;

use super::Premise::*;
use super::*;
use crate::definition::selection::RowFilter;
use crate::design::Design;
use crate::design::proof::Proof;

/// Proves a design, given as its lock, fence, workload and settings.
fn proof(words: &str) -> Proof {
    let words = Vec::from_iter(words.split_whitespace());
    let mut scenario = Design::defaults();
    words[3..].iter().for_each(|setting| scenario.set(setting).unwrap());
    let design = Design::select(&scenario, &RowFilter::one(words[0], words[1], words[2])).unwrap().remove(0);
    Proof::of(&design, false, false)
}

fn statement(design: &str) -> String {
    proof(design).theorem().expect(design).statement("N", None)
}

#[test]
fn each_assumption_whose_removal_gives_a_counterexample_is_a_premise() {
    for (design, expected) in [
        ("etcd version ledger", &[NoRedelivery][..]),
        ("etcd version ledger retry_writes=identical", &[RetryCheck, NoRedelivery]),
        ("etcd token ledger", &[UniqueTokens, ReadUnderLock, DurableToken, NoRedelivery]),
        (
            "etcd token ledger retry_writes=recompute",
            &[UniqueTokens, ReadUnderLock, DurableToken, RetryCheck, NumberedAttempts, NoRedelivery],
        ),
        ("etcd token invoice", &[UniqueTokens, ReadUnderLock, DurableToken, DoneCheck, NoRetry]),
        ("etcd version invoice", &[DoneCheck]),
        ("etcd idempotency tick", &[SameKey]),
        ("postgres-for-update off ledger", &[SharedTransaction, ReadUnderLock, NoRedelivery]),
        ("postgres-for-update off ledger restart=ask", &[SharedTransaction, ReadUnderLock, RetryCheck]),
        // A redelivered job waits for ever for the lock that its first attempt has kept.
        ("postgres-flag off ledger", &[GrantKept, ReadUnderLock, NoRetry]),
    ] {
        assert_eq!(proof(design).theorem().expect(design).premises, expected, "{design}");
    }
}

#[test]
fn a_proof_states_the_conditions_of_its_lock() {
    for (design, condition) in [
        ("redis version ledger", "no job with an unknown outcome to be retried or redelivered"),
        ("redis version invoice", "A charge here is a row in the storage"),
        ("postgres-lease-here off ledger", "locks the lease row FOR SHARE"),
        ("postgres-advisory-xact off invoice", "lock before it reads (at READ COMMITTED)"),
        ("mysql-for-update off ledger", "sync_binlog=1"),
        ("mysql-lease token ledger", "sync_binlog=1"),
        ("mysql-replicated-for-update off ledger mysql_semi_sync=strict", "no shutdown of the source"),
        ("mysql-replicated-lease token ledger mysql_semi_sync=strict", "no shutdown of the source"),
        ("postgres-patroni-lease token ledger patroni_synchronous_mode=strict", "no commit to be cancelled"),
        ("postgres-patroni-for-update off ledger patroni_synchronous_mode=on", "no commit to be cancelled"),
        (
            "shedlock-jdbc@mysql-replicated version ledger mysql_semi_sync=strict data=shared",
            "no shutdown of the source",
        ),
        ("kubernetes token ledger", "The token must be the resourceVersion"),
    ] {
        assert!(statement(design).contains(condition), "{design}: {}", statement(design));
    }
}

#[test]
fn a_proof_that_does_not_rest_on_the_lock_has_none_of_its_conditions() {
    for lock in ["kubernetes", "mysql-replicated-lease", "postgres-patroni-advisory"] {
        assert_eq!(statement(&format!("{lock} version ledger")), statement("none version ledger"), "{lock}");
    }
}

#[test]
fn every_lock_with_tokens_says_which_number_they_are() {
    let libraries = catalogue::placed_libraries().map(|library| &library.lock);
    for lock in catalogue::LOCKS.iter().chain(libraries).filter(|lock| lock.tokens) {
        let config = RunConfig::new(0, lock, &WORKLOADS[0], FenceMode::Token);
        assert!(LockTerms::of(&config).token.is_some(), "{}", lock.name);
    }
}

#[test]
fn only_a_sync_of_each_write_keeps_the_tokens_of_a_redis() {
    assert_eq!(proof("redis-waitaof token ledger redis_persistence=everysec"), Proof::Possible);
    assert!(proof("redis-waitaof token ledger redis_persistence=always").theorem().is_some());
}
