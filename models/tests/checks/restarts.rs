//! Restart policies for a job whose write was in flight when the client was killed.

use std::collections::BTreeMap;

use fencepost_checker::history::{
    Event, F, FenceMode, JobId, Op, OpId, Record, RestartPolicy, Value, WorkerId,
};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{SECOND, after_event, at_time, node, role, temporary};
use crate::support::runs::{analysis_of, events, exactly_ms, run_config};

const SEEDS: u64 = 40;

/// Writes take half a second, and somewhere in the first 15 s the holder is killed, for a second.
fn config(workload: &str, restart: RestartPolicy, seed: u64) -> RunConfig {
    let mut config = run_config(seed, "redis", workload, FenceMode::Off);
    config.fsync = exactly_ms(500);
    config.restart = restart;
    let when = at_time(SECOND + (seed * 14_000_000_000 / SEEDS) as i64);
    config.faults = vec![temporary(FaultKind::Kill, role("holder"), when, SECOND)];
    config
}

fn runs(workload: &'static str, restart: RestartPolicy) -> impl Iterator<Item = RunOutput> {
    (0..SEEDS).map(move |seed| run(&config(workload, restart, seed)))
}

/// Returns the writes and charges of a run by ID, and those that may have been applied.
fn changes(output: &RunOutput) -> (BTreeMap<OpId, &Op>, Vec<&Op>) {
    let (mut all, mut failed) = (BTreeMap::new(), Vec::new());
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) if matches!(op.f, F::Write | F::Charge) => {
                all.insert(op.op, op);
            }
            Event::Fail(op) => failed.push(op.op),
            _ => {}
        }
    }
    let possible = all.values().copied().filter(|op| !failed.contains(&op.op)).collect();
    (all, possible)
}

/// Counts the changes that were not rejected, per worker and job.
fn tries(output: &RunOutput) -> BTreeMap<(WorkerId, JobId), usize> {
    let mut tries = BTreeMap::new();
    for op in changes(output).1 {
        *tries.entry((op.worker, op.job.unwrap())).or_default() += 1;
    }
    tries
}

/// Returns the final contents of the ledger.
fn final_record(output: &RunOutput) -> Record {
    let mut record = Record { version: 0, balance: 0, debits: Vec::new() };
    for entry in &output.entries {
        if let Event::Apply(apply) = &entry.event {
            match &apply.value {
                Some(Value::Write(write)) => record.debits.clone_from(&write.debits),
                Some(Value::Charge(charge)) => record.debits.push(charge.debit.id),
                _ => {}
            }
        }
    }
    record
}

fn double_debits(output: &RunOutput) -> u64 {
    analysis_of(output).counts.double_debits
}

#[test]
fn forget_sends_nothing_twice() {
    let mut open = 0;
    for workload in ["ledger", "invoice"] {
        for output in runs(workload, RestartPolicy::Forget) {
            assert_eq!(output.end, RunEnd::Quiescent);
            assert!(tries(&output).values().all(|tries| *tries == 1));
            assert_eq!(double_debits(&output), 0);
            let possible = changes(&output).1.len();
            let acknowledged =
                |event: &Event| matches!(event, Event::Ok(op) if matches!(op.f, F::Write | F::Charge));
            let known = events(&output).filter(|event| acknowledged(event)).count();
            open += possible - known;
        }
    }
    assert!(open > 0, "no write was ever in flight");
}

#[test]
fn ask_does_each_job_once() {
    for workload in ["ledger", "invoice"] {
        for output in runs(workload, RestartPolicy::Ask) {
            let jobs = if workload == "ledger" { 12 } else { 4 };
            assert_eq!(final_record(&output).debits.len(), jobs, "every job is done");
            assert_eq!(double_debits(&output), 0, "and none of them twice");
        }
    }
}

#[test]
fn redo_records_its_retry_and_debits_twice() {
    let mut doubled = 0;
    for workload in ["ledger", "invoice"] {
        for output in runs(workload, RestartPolicy::Redo) {
            assert_eq!(output.end, RunEnd::Quiescent);
            assert!(output.header.workers.iter().all(|worker| worker.restart == RestartPolicy::Redo));
            let (all, possible) = changes(&output);
            for op in possible {
                let Some(earlier) = op.retry_of else { continue };
                assert_eq!((all[&earlier].job, all[&earlier].f), (op.job, op.f));
            }
            let retries = all.values().filter(|op| op.retry_of.is_some()).count() as u64;
            assert!(double_debits(&output) <= retries, "every double debit needs a retry");
            doubled += double_debits(&output);
        }
    }
    assert!(doubled > 0);
}

#[test]
fn cas_accepts_a_redone_write_that_read_the_new_version() {
    let with_cas =
        |seed| RunConfig { fence: FenceMode::Version, ..config("ledger", RestartPolicy::Redo, seed) };
    assert!((0..SEEDS).any(|seed| double_debits(&run(&with_cas(seed))) > 0));
}

#[test]
fn a_redone_charge_is_rejected_for_its_key_or_for_naming_no_version() {
    for fence in [FenceMode::Idempotency, FenceMode::Version] {
        for seed in 0..SEEDS {
            let mut config = config("invoice", RestartPolicy::Redo, seed);
            config.fence = fence;
            let output = run(&config);
            assert_eq!((output.end, double_debits(&output)), (RunEnd::Quiescent, 0));
            assert_eq!(final_record(&output).debits.len(), 4);
        }
    }
}

#[test]
fn a_crash_during_release_does_not_repeat_the_job() {
    for restart in [RestartPolicy::Forget, RestartPolicy::Ask, RestartPolicy::Redo] {
        let mut config = config("ledger", restart, 1);
        (config.clients, config.jobs) = (1, 1);
        config.faults =
            vec![temporary(FaultKind::Kill, node("client-1"), after_event("release", 1, 0), SECOND)];
        let output = run(&config);
        assert_eq!(tries(&output).into_values().collect::<Vec<_>>(), [1]);
    }
}

#[test]
fn without_a_restart_the_policy_changes_nothing() {
    let entries = |restart| {
        let mut config = config("invoice", restart, 7);
        config.faults.clear();
        run(&config).entries
    };
    assert_eq!(entries(RestartPolicy::Forget), entries(RestartPolicy::Redo));
    assert_eq!(entries(RestartPolicy::Forget), entries(RestartPolicy::Ask));
}
