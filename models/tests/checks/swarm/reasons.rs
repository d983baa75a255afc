//! Shows the physical reason for the exceptions that the properties make. Each test removes that reason from a stored case.

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ServiceFault};
use fencepost_checker::history::{EndCause, Event, F, FenceMode};
use fencepost_checker::linearizability::{self, Verdict};
use fencepost_checker::{Analysis, analyse};
use fencepost_models::harness::run::run;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::FaultKind;

use super::case::Case;
use super::regressions;

fn stored(name: &str) -> Case {
    regressions().find(|(stored, _)| *stored == name).unwrap().1
}

fn analysis(case: &Case) -> Analysis {
    let output = run(&case.config());
    analyse(&output.header, &output.entries).unwrap()
}

/// Returns the workers that give up a job.
fn quitters(case: &Case) -> Vec<u32> {
    let mut workers =
        Vec::from_iter(run(&case.config()).entries.iter().filter_map(|entry| match &entry.event {
            Event::GiveUp(give_up) => Some(give_up.worker.0),
            _ => None,
        }));
    workers.sort_unstable();
    workers.dedup();
    workers
}

fn with_lock(case: &Case, lock: &str) -> Case {
    Case { lock: lock.to_owned(), ..case.clone() }
}

fn without_setting(case: &Case, name: &str) -> Case {
    let mut case = case.clone();
    case.settings.remove(name).unwrap();
    case
}

#[test]
fn only_the_client_with_a_fixed_address_stays_with_a_dead_server() {
    let case = stored("a-stale-address-names-a-dead-server");
    assert_eq!(quitters(&case), [0]);
    assert_eq!(quitters(&with_lock(&case, "redis-sentinel")), [0; 0]);
}

#[test]
fn only_a_connection_that_outlasts_timeouts_stays_with_a_paused_server() {
    let case = stored("a-kept-connection-leads-to-a-paused-server");
    assert_eq!(quitters(&case), [0, 1, 2, 3]);
    assert_eq!(quitters(&with_lock(&case, "redis-cluster")), [0; 0]);
}

#[test]
fn an_abandoned_migration_blocks_the_lock_only_if_a_late_request_reopens_it() {
    let case = stored("a-late-request-reopens-an-abandoned-migration");
    assert_eq!(run(&case.config()).end, RunEnd::TimeLimit);
    assert_eq!(quitters(&Case { faults: Vec::new(), ..case }), [0; 0]);
}

#[test]
fn a_shard_without_a_replica_blocks_the_lock_only_if_redis_requires_one() {
    let case = stored("a-migrated-lock-needs-a-replica-that-is-gone");
    assert!(quitters(&case).contains(&case.clients));
    assert!(!quitters(&without_setting(&case, "redis_min_replicas")).contains(&case.clients));
}

#[test]
fn a_waiter_takes_over_early_only_if_its_clock_is_fast() {
    let mut case = stored("a-fast-waiter-takes-over-early");
    assert_eq!(analysis(&case).contract.tenure, Line::Broken);
    case.faults.retain(|fault| !matches!(fault.kind, FaultKind::ClockRate { .. }));
    assert_eq!(analysis(&case).contract.tenure, Line::Kept);
}

#[test]
fn a_late_renewal_shortens_a_lease_only_if_the_client_computed_its_end() {
    let case = stored("a-late-renewal-carries-an-earlier-expiry");
    assert_eq!(analysis(&case).contract.tenure, Line::Broken);
    assert_eq!(analysis(&with_lock(&case, "mysql-replicated-lease")).contract.tenure, Line::Kept);
}

#[test]
fn a_deposed_synchronous_primary_grants_the_lock_but_loses_no_debit() {
    let analysis = analysis(&stored("a-deposed-synchronous-primary-grants-the-lock"));
    assert_eq!([analysis.contract.exclusion, analysis.contract.resource], [Line::Broken; 2]);
    assert_eq!((analysis.counts.lost_debits, analysis.counts.double_debits), (0, 0));
}

#[test]
fn a_renewal_reaches_another_attempt_only_if_both_have_one_owner_value() {
    for name in
        ["a-renewal-extends-the-clients-earlier-attempt", "a-renewal-revives-the-clients-later-attempt"]
    {
        let case = stored(name);
        assert_eq!(analysis(&case).contract.truth, Line::Broken, "{name}");
        assert_eq!(analysis(&without_setting(&case, "owner_scope")).contract.truth, Line::Kept, "{name}");
    }
}

#[test]
fn a_deposed_synchronous_primary_serves_a_read_but_loses_no_debit() {
    let analysis = analysis(&stored("a-deposed-synchronous-primary-serves-a-read"));
    assert_eq!(analysis.contract.resource, Line::Broken);
    assert_eq!((analysis.counts.lost_debits, analysis.counts.destroyed_updates), (0, 0));
}

#[test]
fn a_refused_renewal_is_not_a_delayed_message() {
    let case = stored("a-server-without-replicas-refuses-renewals");
    let is_refusal = |event: &Event| matches!(event, Event::Info(op) if op.f == F::Renew && op.error.as_ref().is_some_and(|error| error.starts_with("NOREPLICAS")));
    assert!(run(&case.config()).entries.iter().any(|entry| is_refusal(&entry.event)));
    let findings = analysis(&case).findings;
    assert!(
        findings.iter().any(|finding| (finding.blame, finding.assumption) == (Blame::Holder, None)),
        "{findings:?}"
    );
}

#[test]
fn a_standby_that_was_not_running_is_promoted_onto_a_new_timeline() {
    assert_eq!(analysis(&stored("a-stopped-standby-becomes-the-primary")).counts.token_faults, 0);
}

#[test]
fn a_dead_primary_stops_a_cluster_only_if_its_replica_restarts() {
    let mut case = stored("a-restarted-replica-never-replaces-its-primary");
    assert!(quitters(&case).contains(&case.clients));
    case.faults.retain(|fault| fault.kind != FaultKind::PowerOff);
    assert!(!quitters(&case).contains(&case.clients));
}

#[test]
fn a_lease_expires_early_after_a_failover_only_if_the_old_primary_still_renews_it() {
    let case = stored("a-promoted-replica-misses-renewals");
    let expires_early = |case: &Case| {
        let early = Blame::Service(ServiceFault::EarlyEnd(EndCause::Expired));
        analysis(case).findings.iter().any(|finding| finding.also.iter().any(|(_, blame)| *blame == early))
    };
    assert!(expires_early(&case) && !expires_early(&without_setting(&case, "managed_old_primary")));
}

#[test]
fn a_stale_read_from_a_deposed_primary_loses_debits_only_without_a_proved_fence() {
    let case = stored("a-write-follows-a-read-from-a-deposed-primary");
    assert!(analysis(&case).counts.lost_debits > 0);
    for fence in [FenceMode::Token, FenceMode::Version] {
        assert_eq!(analysis(&Case { fence, ..case.clone() }).counts.lost_debits, 0, "{fence:?}");
    }
}

#[test]
fn a_renewal_succeeds_during_the_end_of_its_session_only_if_that_commits_slowly() {
    let mut case = stored("a-renewal-succeeds-while-its-session-ends");
    assert_eq!(analysis(&case).contract.tenure, Line::Broken);
    case.faults.retain(|fault| !matches!(fault.kind, FaultKind::SlowDisk { .. }));
    assert_eq!(analysis(&case).contract.tenure, Line::Kept);
}

#[test]
fn a_renewal_extends_an_abandoned_attempt_only_if_the_primary_is_replaced() {
    let mut case = stored("a-deposed-primary-renews-an-abandoned-attempt");
    assert_eq!(analysis(&case).findings[0].blame, Blame::Service(ServiceFault::EarlyEnd(EndCause::Expired)));
    case.settings.insert("sentinel_down_after".to_owned(), 60_000_000_000);
    assert_eq!(analysis(&case).contract.tenure, Line::Kept);
}

#[test]
fn a_token_arrives_out_of_order_only_if_its_library_overstates_the_lease() {
    let verdict = |case: &Case| {
        let output = run(&case.config());
        linearizability::check(&output.header, &output.entries).lock
    };
    let case = stored("a-short-lease-ends-before-its-response");
    assert_eq!((verdict(&case), analysis(&case).findings), (Verdict::Illegal, vec![]));
    assert_eq!(verdict(&with_lock(&case, "postgres-lease")), Verdict::Ok);
}
