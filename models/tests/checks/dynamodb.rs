//! The DynamoDB lock client. The expected times follow from its source and its defaults.

use std::time::Duration;

use fencepost_checker::history::{Event, F, FenceMode};
use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run, run_compact_inspected};
use fencepost_sim::Label;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

const LIBRARY: &str = "dynamodb-lock-client";
const SECOND: i64 = 1_000_000_000;

/// Returns two clients with one job each, at the library's lease and polling interval. They start at 1 s.
fn config(lock: &str, workload: &str, work_s: u64, faults: Vec<Fault>) -> RunConfig {
    let (lock, workload) = (catalogue::lock(lock).unwrap(), catalogue::workload(workload).unwrap());
    let [work, lease, retry] = [work_s, 20, 1].map(Duration::from_secs);
    let base = RunConfig::new(1, lock, workload, FenceMode::Off);
    RunConfig { clients: 2, jobs: 1, work: work..=work, lease, retry: retry..=retry, faults, ..base }
}

fn set(config: &mut RunConfig, name: &str, value: i64) {
    let setting = config.lock.family.settings.iter().find(|it| it.name == name).unwrap();
    config.settings.set(setting, value, value);
}

fn fault(what: FaultKind, role: &str, at_s: i64, lasts_s: Option<i64>) -> Fault {
    let when = Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: at_s * SECOND };
    Fault { what, target: Target::Role(role.to_owned()), when, lasts_ns: lasts_s.map(|it| it * SECOND) }
}

/// Holds back the first response to a heartbeat.
fn lost_response() -> Fault {
    let when = Trigger::Event { name: "renew-response".to_owned(), occurrence: 1, after_ns: 0 };
    let what = FaultKind::HoldMessage { to: Target::Role("holder".to_owned()) };
    Fault { when, ..fault(what, "server", 0, Some(100)) }
}

fn checked(config: &RunConfig) -> (RunOutput, Analysis) {
    let output = run(config);
    let analysis = analyse(&output.header, &output.entries).unwrap();
    assert!(output.struck.iter().all(|fired| *fired));
    (output, analysis)
}

/// Returns the whole seconds at which the matching events occurred.
fn seconds(output: &RunOutput, matches: fn(&Event) -> bool) -> Vec<u64> {
    output.entries.iter().filter(|it| matches(&it.event)).map(|it| it.time_ns / SECOND as u64).collect()
}

fn grants(config: &RunConfig) -> Vec<u64> {
    seconds(&checked(config).0, |it| matches!(it, Event::Grant(_)))
}

#[test]
fn heartbeats_follow_one_schedule_for_the_whole_client() {
    let (output, analysis) = checked(&config(LIBRARY, "ledger", 12, Vec::new()));
    assert_eq!(seconds(&output, |it| matches!(it, Event::Renew(_))), [5, 10, 15, 20, 25]);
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
        let (_, analysis) = checked(&config(lock, "ledger", 70, vec![lost_response()]));
        assert_eq!(analysis.counts.double_holders, double_holders, "{lock}");
    }
}

#[test]
fn after_a_lost_response_the_release_fails_and_the_item_blocks_the_next_client() {
    let mut config = config(LIBRARY, "ledger", 8, vec![lost_response()]);
    config.choose_timeout(Duration::from_secs(1));
    let (output, analysis) = checked(&config);
    assert_eq!(seconds(&output, |it| matches!(it, Event::Fail(op) if op.f == F::Release)), [9]);
    assert!(analysis.findings.is_empty() && grants(&config)[1] >= 25);
}

#[test]
fn a_scheduled_task_runs_again_if_the_caller_waits() {
    let mut config = config(LIBRARY, "tick", 2, Vec::new());
    assert_eq!(checked(&config).1.counts.duplicate_runs, 0);
    set(&mut config, "dynamodb_skip_blocking_wait", 2);
    assert_eq!(checked(&config).1.counts.duplicate_runs, 1);

    // Behind a live holder, the call gives up after the lease and one second.
    config.work = Duration::from_secs(60)..=Duration::from_secs(60);
    assert_eq!(seconds(&checked(&config).0, |it| matches!(it, Event::Fail(op) if op.f == F::Acquire)), [31]);
}

#[test]
fn no_fault_of_the_service_loses_an_item() {
    let faults = vec![
        fault(FaultKind::LyingFsync, "server", 0, None),
        fault(FaultKind::ClockStep { by_ns: 3_600 * SECOND }, "server", 1, None),
        fault(FaultKind::PowerOff, "server", 6, Some(2)),
    ];
    let output = run(&config("dynamodb", "ledger", 30, faults));
    let analysis = analyse(&output.header, &output.entries).unwrap();
    assert_eq!(output.struck, [false, true, true], "the endpoint has no disk");
    assert_eq!(seconds(&output, |it| matches!(it, Event::Grant(_))), [1, 31]);
    assert!(analysis.findings.is_empty() && analysis.counts.jobs_finished == 2);
}

#[test]
fn an_outage_for_every_client_is_enough_to_defeat_hold_on_503() {
    // A waiter's timer runs on during the outage, so its next read can come before the holder's next heartbeat.
    let mut config =
        config("dynamodb-hold-on-503", "ledger", 60, vec![fault(FaultKind::Kill, "server", 2, Some(23))]);
    set(&mut config, "dynamodb_additional_wait", 60 * SECOND);
    assert_eq!(checked(&config).1.counts.double_holders, 1);
}

#[test]
fn the_cluster_view_gets_the_owner_and_the_api_calls() {
    let (_, observed) = run_compact_inspected(&config(LIBRARY, "ledger", 6, Vec::new()));
    let owners = observed.samples.iter().filter(|it| it.state.role == Some("table"));
    assert_eq!(Vec::from_iter(owners.map(|it| it.state.owner.is_some())), [false, true, false, true, false]);
    for call in ["GetItem", "PutItem", "UpdateItem", "DeleteItem"] {
        assert!(observed.messages.iter().any(|it| it.label == Some(Label::Named(call))), "{call}");
    }
}
