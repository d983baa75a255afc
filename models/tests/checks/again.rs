//! Retry policies for an indeterminate write or charge whose first attempt arrives late.

use fencepost_checker::history::{DebitId, Event, FenceMode, Record, RefuseReason, RetryPolicy, Value};
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{MS, SECOND, after_first_grant, at_point, node, temporary};
use crate::support::runs::{events, run_config, unfenced_ledger};

/// Configures one client with a 1 s timeout, whose first write or charge is delayed by 2 s.
fn run_with(retry_writes: RetryPolicy, workload: &str, fence: FenceMode) -> RunOutput {
    let mut config = run_config(1, "redis", workload, fence);
    (config.clients, config.jobs, config.retry_writes) = (1, 1, retry_writes);
    let delay = FaultKind::HoldMessage { to: node("ledger") };
    config.faults = vec![temporary(delay, node("client-1"), at_point("before-write", 1), 2 * SECOND)];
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
    events(output).filter_map(debit).collect()
}

fn refusals(output: &RunOutput) -> Vec<RefuseReason> {
    let reason = |event: &Event| match event {
        Event::Refuse(refuse) => Some(refuse.reason),
        _ => None,
    };
    events(output).filter_map(reason).collect()
}

#[test]
fn never_sends_only_once() {
    let output = run_with(RetryPolicy::Never, "ledger", FenceMode::Off);
    assert_eq!(booked(&output), [DebitId(1)]);
    assert!(events(&output).any(|event| matches!(event, Event::Cease(_))), "the lock runs out");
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
        for fence in [FenceMode::Off, FenceMode::TokenUnnumbered] {
            let output = run_with(RetryPolicy::Recompute, workload, fence);
            assert_eq!(booked(&output), [DebitId(2), DebitId(1)], "{workload}, {fence:?}");
        }
        let output = run_with(RetryPolicy::Recompute, workload, FenceMode::Token);
        assert_eq!(booked(&output), [DebitId(2)], "{workload}");
        assert_eq!(refusals(&output), [RefuseReason::Overtaken]);
    }
}

#[test]
fn recompute_observes_a_write_that_has_since_been_applied() {
    let mut config = unfenced_ledger(1, "redis");
    (config.clients, config.jobs, config.retry_writes) = (1, 1, RetryPolicy::Recompute);
    // The response is lost, not the write.
    let delay = FaultKind::HoldMessage { to: node("client-1") };
    config.faults = vec![temporary(delay, node("ledger"), after_first_grant(100 * MS), 20 * SECOND)];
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
