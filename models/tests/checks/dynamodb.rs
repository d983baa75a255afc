//! The DynamoDB lock client. The expected times follow from its source and its defaults.

use std::time::Duration;

use fencepost_checker::history::{Event, F, FenceMode};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run_compact_inspected;
use fencepost_sim::Label;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{SECOND, after_event, after_first_grant, role, temporary};
use crate::support::runs::{analysed, exactly_s, judged, run_config, set, times_s};

const LIBRARY: &str = "dynamodb-lock-client";

/// Returns two clients with one job each, at the library's lease and polling interval. They start at 1 s.
fn config(lock: &str, workload: &str, work_s: u64, faults: Vec<Fault>) -> RunConfig {
    let [work, lease, retry] = [work_s, 20, 1].map(Duration::from_secs);
    let base = run_config(1, lock, workload, FenceMode::Off);
    RunConfig { clients: 2, jobs: 1, work: work..=work, lease, retry: retry..=retry, faults, ..base }
}

fn fault(kind: FaultKind, target: &str, at_s: i64, lasts_s: Option<i64>) -> Fault {
    let duration_ns = lasts_s.map(|seconds| seconds * SECOND);
    Fault { kind, target: role(target), trigger: after_first_grant(at_s * SECOND), duration_ns }
}

/// Holds back the first response to a heartbeat.
fn lost_response() -> Fault {
    let what = FaultKind::HoldMessage { to: role("holder") };
    temporary(what, role("server"), after_event("renew-response", 1, 0), 100 * SECOND)
}

fn grants(config: &RunConfig) -> Vec<u64> {
    times_s(&judged(config).0, |event| matches!(event, Event::Grant(_)))
}

#[test]
fn heartbeats_follow_one_schedule_for_the_whole_client() {
    let (output, analysis) = judged(&config(LIBRARY, "ledger", 12, Vec::new()));
    assert_eq!(times_s(&output, |event| matches!(event, Event::Renew(_))), [5, 10, 15, 20, 25]);
    assert!(analysis.findings.is_empty() && analysis.counts.jobs_finished == 2);
}

#[test]
fn a_waiter_takes_over_one_lease_after_it_first_read_the_item() {
    assert_eq!(
        grants(&config(LIBRARY, "ledger", 9, vec![fault(FaultKind::Kill, "holder", 1, None)])),
        [1, 22]
    );
}

#[test]
fn a_call_that_gives_up_forgets_what_it_has_seen() {
    // The last heartbeat is at 5 s. The first call ends at 22 s, and the second times a whole lease again.
    let mut config = config(LIBRARY, "ledger", 9, vec![fault(FaultKind::Kill, "holder", 6, None)]);
    assert_eq!(grants(&config), [1, 43]);
    set(&mut config, "dynamodb_additional_wait", 60 * SECOND);
    assert_eq!(grants(&config), [1, 25]);
}

#[test]
fn a_lost_response_ends_the_heartbeats_unless_they_compare_the_owner() {
    for (lock, double_holders) in [(LIBRARY, 1), ("dynamodb-rvn", 1), ("dynamodb", 0)] {
        let (_, analysis) = judged(&config(lock, "ledger", 70, vec![lost_response()]));
        assert_eq!(analysis.counts.double_holders, double_holders, "{lock}");
    }
}

#[test]
fn after_a_lost_response_the_release_fails_and_the_item_blocks_the_next_client() {
    let mut config = config(LIBRARY, "ledger", 8, vec![lost_response()]);
    config.choose_timeout(Duration::from_secs(1));
    let (output, analysis) = judged(&config);
    assert_eq!(times_s(&output, |event| matches!(event, Event::Fail(op) if op.f == F::Release)), [9]);
    assert!(analysis.findings.is_empty() && grants(&config)[1] >= 25);
}

#[test]
fn a_scheduled_task_runs_again_if_the_caller_waits() {
    let mut config = config(LIBRARY, "tick", 2, Vec::new());
    assert_eq!(judged(&config).1.counts.duplicate_runs, 0);
    set(&mut config, "dynamodb_skip_blocking_wait", 2);
    assert_eq!(judged(&config).1.counts.duplicate_runs, 1);

    // Behind a live holder, the call gives up after the lease and one second.
    config.work = exactly_s(60);
    assert_eq!(
        times_s(&judged(&config).0, |event| matches!(event, Event::Fail(op) if op.f == F::Acquire)),
        [31]
    );
}

#[test]
fn no_fault_of_the_service_loses_an_item() {
    let faults = vec![
        fault(FaultKind::LyingFsync, "server", 0, None),
        fault(FaultKind::ClockStep { by_ns: 3_600 * SECOND }, "server", 1, None),
        fault(FaultKind::PowerOff, "server", 6, Some(2)),
    ];
    let (output, analysis) = analysed(&config("dynamodb", "ledger", 30, faults));
    assert_eq!(output.faults_fired, [false, true, true], "the endpoint has no disk");
    assert_eq!(times_s(&output, |event| matches!(event, Event::Grant(_))), [1, 31]);
    assert!(analysis.findings.is_empty() && analysis.counts.jobs_finished == 2);
}

#[test]
fn an_outage_for_every_client_is_enough_to_defeat_hold_on_503() {
    // A waiter's timer runs on during the outage, so its next read can come before the holder's next heartbeat.
    let mut config =
        config("dynamodb-hold-on-503", "ledger", 60, vec![fault(FaultKind::Kill, "server", 2, Some(23))]);
    set(&mut config, "dynamodb_additional_wait", 60 * SECOND);
    assert_eq!(judged(&config).1.counts.double_holders, 1);
}

#[test]
fn the_cluster_view_gets_the_owner_and_the_api_calls() {
    let (_, observed) = run_compact_inspected(&config(LIBRARY, "ledger", 6, Vec::new()));
    let owners = observed.samples.iter().filter(|sample| sample.state.role == Some("table"));
    assert_eq!(
        Vec::from_iter(owners.map(|sample| sample.state.owner.is_some())),
        [false, true, false, true, false]
    );
    for call in ["GetItem", "PutItem", "UpdateItem", "DeleteItem"] {
        assert!(observed.messages.iter().any(|message| message.label == Some(Label::Named(call))), "{call}");
    }
}
