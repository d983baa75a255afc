//! Termination: every call and every retry loop is bounded.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_checker::history::{Event, F, FenceMode, GiveUpReason, JobId, WorkerId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{MS, SECOND, after_first_grant, node};
use crate::support::runs::{events, exactly_s, run_config};

fn config(lock: &str, workload: &str) -> RunConfig {
    run_config(1, lock, workload, FenceMode::Off)
}

/// Takes a node down shortly after the first grant.
fn without(config: RunConfig, name: &str, kind: FaultKind, duration_ns: Option<i64>) -> RunConfig {
    let fault = Fault { kind, target: node(name), trigger: after_first_grant(SECOND / 10), duration_ns };
    RunConfig { faults: vec![fault], ..config }
}

fn given_up(output: &RunOutput) -> Vec<(WorkerId, JobId, GiveUpReason)> {
    let given_up = |event: &Event| match event {
        Event::GiveUp(give_up) => Some((give_up.worker, give_up.job, give_up.reason)),
        _ => None,
    };
    events(output).filter_map(given_up).collect()
}

/// Invocations of a kind that have no completion.
fn open(output: &RunOutput, f: F) -> usize {
    let mut open = BTreeSet::new();
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) if op.f == f => {
                open.insert(op.op);
            }
            Event::Ok(op) | Event::Fail(op) | Event::Info(op) => {
                open.remove(&op.op);
            }
            _ => {}
        }
    }
    open.len()
}

#[test]
fn without_its_ledger_a_run_ends_when_every_job_was_given_up() {
    for what in [FaultKind::Kill, FaultKind::PowerOff] {
        for workload in ["ledger", "invoice"] {
            let output = run(&without(config("redis", workload), "ledger", what.clone(), None));
            assert_eq!(output.end, RunEnd::Quiescent);
            assert!(output.entries.len() < 10_000, "{} entries", output.entries.len());
            let given_up = given_up(&output);
            assert!(given_up.iter().all(|(.., reason)| *reason == GiveUpReason::NoAnswer));
            // One job each may have a write of unknown outcome.
            assert!((9..=12).contains(&given_up.len()), "{given_up:?}");
        }
    }
}

#[test]
fn a_call_to_a_dead_service_ends_and_so_do_its_renewals() {
    let config = without(config("redis", "invoice"), "downstream", FaultKind::PowerOff, None);
    let longest_ns = (*config.work.end() + config.timeout).as_nanos() as u64;
    let output = run(&config);
    assert_eq!((output.end, given_up(&output).len()), (RunEnd::Quiescent, 12));
    let mut called_ns = 0;
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) if op.f == F::Call => called_ns = entry.time_ns,
            Event::Info(op) | Event::Fail(op) if op.f == F::Call => {
                assert!(entry.time_ns - called_ns <= longest_ns + MS as u64);
            }
            _ => {}
        }
    }
    assert_eq!(open(&output, F::Call) + open(&output, F::Renew), 0);
}

#[test]
fn without_its_lock_server_a_run_ends_when_all_waiters_give_up() {
    for what in [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Isolate] {
        let output = run(&without(config("redis", "ledger"), "redis", what, None));
        assert_eq!((output.end, open(&output, F::Acquire)), (RunEnd::Quiescent, 0));
        assert!(given_up(&output).len() >= 9);
    }
}

#[test]
fn retries_are_bounded_when_the_lease_is_shorter_than_the_work() {
    let mut config = config("redis-no-renewal", "invoice");
    config.lease = Duration::from_secs(1);
    config.work = exactly_s(3);
    (config.clients, config.jobs, config.attempts) = (1, 2, 5);
    let output = run(&config);
    let given_up = given_up(&output);
    let begun = events(&output).filter(|event| matches!(event, Event::Begin(_))).count();
    assert_eq!((output.end, given_up.len(), begun), (RunEnd::Quiescent, 2, 10));
    assert!(given_up.iter().all(|(.., reason)| *reason == GiveUpReason::Attempts));
}

#[test]
fn an_outage_within_the_retry_budget_loses_no_job() {
    for (node, workload) in [("ledger", "ledger"), ("redis", "ledger"), ("downstream", "invoice")] {
        for what in [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Isolate] {
            let output = run(&without(config("redis", workload), node, what, Some(60_000_000_000)));
            assert_eq!((output.end, given_up(&output)), (RunEnd::Quiescent, Vec::new()), "{node}");
        }
    }
}
