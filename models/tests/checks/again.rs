//! Retry policies for an indeterminate write or charge whose first attempt arrives late.

use std::time::Duration;

use fencepost_checker::history::{DebitId, Event, FenceMode, Record, RefuseReason, RetryPolicy, Value};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

/// Configures one client with a 1 s timeout, whose first write or charge is delayed by 2 s.
fn run_with(retry_writes: RetryPolicy, workload: &str, fence: FenceMode) -> RunOutput {
    let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload(workload).unwrap());
    let mut config = RunConfig::new(1, lock, workload, fence);
    (config.clients, config.jobs, config.retry_writes) = (1, 1, retry_writes);
    config.faults = vec![Fault {
        what: FaultKind::HoldMessage { to: Target::Node("ledger".to_owned()) },
        target: Target::Node("client-1".to_owned()),
        when: Trigger::Point { name: "before-write".to_owned(), passing: 1 },
        lasts_ns: Some(Duration::from_secs(2).as_nanos() as i64),
    }];
    run(&config)
}

/// Returns the debits that the ledger applied, in order.
fn booked(output: &RunOutput) -> Vec<DebitId> {
    let debit = |event: &Event| match event {
        Event::Apply(apply) => match apply.value.as_ref()? {
            Value::Write(write) => Some(write.debit.id),
            Value::Charge(charge) => Some(charge.debit.id),
            _ => None,
        },
        _ => None,
    };
    output.entries.iter().filter_map(|entry| debit(&entry.event)).collect()
}

fn refusals(output: &RunOutput) -> Vec<RefuseReason> {
    let reason = |event: &Event| match event {
        Event::Refuse(refuse) => Some(refuse.reason),
        _ => None,
    };
    output.entries.iter().filter_map(|entry| reason(&entry.event)).collect()
}

#[test]
fn never_sends_only_once() {
    let output = run_with(RetryPolicy::Never, "ledger", FenceMode::Off);
    assert_eq!(booked(&output), [DebitId(1)]);
    assert!(output.entries.iter().any(|entry| matches!(entry.event, Event::Cease(_))), "the lock runs out");
}

#[test]
fn identical_sends_the_same_debit_again() {
    for (workload, fence) in [("ledger", FenceMode::Off), ("invoice", FenceMode::Off)] {
        let output = run_with(RetryPolicy::Identical, workload, fence);
        assert_eq!(booked(&output), [DebitId(1), DebitId(1)], "{workload}");
        assert_eq!(output.header.workers[0].retry, RetryPolicy::Identical);
    }
    let output = run_with(RetryPolicy::Identical, "invoice", FenceMode::Idempotency);
    assert_eq!((booked(&output), refusals(&output)), (vec![DebitId(1)], vec![RefuseReason::DuplicateKey]));
}

#[test]
fn recompute_sends_a_new_debit_and_only_an_ordering_fence_rejects_the_first() {
    for workload in ["ledger", "invoice"] {
        for fence in [FenceMode::Off, FenceMode::ReadWriteUnnumbered] {
            let output = run_with(RetryPolicy::Recompute, workload, fence);
            assert_eq!(booked(&output), [DebitId(2), DebitId(1)], "{workload}, {fence:?}");
        }
        let output = run_with(RetryPolicy::Recompute, workload, FenceMode::ReadWrite);
        assert_eq!(booked(&output), [DebitId(2)], "{workload}");
        assert_eq!(refusals(&output), [RefuseReason::Overtaken]);
    }
}

#[test]
fn recompute_observes_a_write_that_has_since_been_applied() {
    let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload("ledger").unwrap());
    let mut config = RunConfig::new(1, lock, workload, FenceMode::Off);
    (config.clients, config.jobs, config.retry_writes) = (1, 1, RetryPolicy::Recompute);
    // The response is lost, not the write.
    config.faults = vec![Fault {
        what: FaultKind::HoldMessage { to: Target::Node("client-1".to_owned()) },
        target: Target::Node("ledger".to_owned()),
        when: Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: 100_000_000 },
        lasts_ns: Some(Duration::from_secs(20).as_nanos() as i64),
    }];
    let output = run(&config);
    assert_eq!(booked(&output), [DebitId(1)]);
    let last_read = output.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Ok(op) => match op.value.as_ref()? {
            Value::Record(record) => Some(record.clone()),
            _ => None,
        },
        _ => None,
    });
    assert!(matches!(last_read.as_deref(), Some(Record { debits, .. }) if *debits == [DebitId(1)]));
}
