//! etcd, ZooKeeper, Consul, Chubby and Kubernetes clients under pauses and missing responses.

use std::time::Duration;

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::Blame;
use fencepost_checker::history::{End, EndCause, Entry, Event, F, Nemesis};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target};

use crate::support::faults::{
    GC_PAUSE, SECOND, after_event, after_first_grant, every, pause_at, role, temporary,
};
use crate::support::runs::{events, exactly_s, judged, set, times_ns, times_s, unfenced_ledger};

/// Two clients with one job each.
fn two_clients(lock: &str, lease_s: u64, work_s: u64) -> RunConfig {
    let mut config = unfenced_ledger(1, lock);
    (config.clients, config.jobs, config.renewals) = (2, 1, 2);
    config.lease = Duration::from_secs(lease_s);
    config.work = exactly_s(work_s);
    config
}

fn after_grant(what: FaultKind, target: Target, after_s: i64, lasts_s: i64) -> Fault {
    temporary(what, target, after_first_grant(after_s * SECOND), lasts_s * SECOND)
}

fn grants(output: &RunOutput) -> usize {
    events(output).filter(|event| matches!(event, Event::Ok(op) if op.f == F::Acquire)).count()
}

fn refused(output: &RunOutput, f: F) -> usize {
    events(output).filter(|event| matches!(event, Event::Fail(op) if op.f == f)).count()
}

fn ends(output: &RunOutput) -> impl Iterator<Item = &End> {
    events(output).filter_map(|event| if let Event::End(end) = event { Some(end) } else { None })
}

/// The holder is paused for 8 s, with a TTL of 30 s.
#[test]
fn a_failed_health_check_ends_a_session_before_its_ttl() {
    let mut config = two_clients("consul-no-delay", 30, 5);
    config.faults = vec![pause_at("holder", "work", 8 * SECOND)];
    let (output, analysis) = judged(&config);
    assert!(ends(&output).all(|end| end.cause == EndCause::Released), "without one nothing happens");
    assert_eq!(analysis.findings, []);

    set(&mut config, "consul_check_fails_after", 3 * SECOND);
    let (output, analysis) = judged(&config);
    assert_eq!(ends(&output).next().unwrap().cause, EndCause::Evicted);
    assert_eq!(analysis.contract.tenure, Line::Broken);
    assert!(matches!(analysis.findings[0].blame, Blame::Service(_)), "{:?}", analysis.findings);
}

/// Curator alone would report LOST after 15 s: two thirds of the timeout to SUSPENDED, and then a full one.
#[test]
fn an_isolated_zookeeper_client_expires_its_session_after_four_thirds_of_the_timeout() {
    let mut config = two_clients("zookeeper-ignores-suspended", 9, 30);
    config.renewals = 3;
    config.faults = vec![after_grant(FaultKind::Isolate, role("holder"), 1, 40)];
    let (output, _) = judged(&config);
    let stopped_s = times_s(&output, |event| matches!(event, Event::Cease(_)))[0];
    // The client checks for expiry between two attempts to connect, each of which takes 3 s and a random delay.
    assert!((12..15).contains(&stopped_s), "{stopped_s} s");
}

/// Chubby has no master for 20 s, and the lease is 12 s.
#[test]
fn a_client_in_jeopardy_continues_when_a_master_responds() {
    for (outage_s, expected) in [(20, 2), (70, 3)] {
        let mut config = two_clients("chubby", 12, 14);
        let most = Target::Some { role: "server".to_owned(), share: Share::Majority };
        config.faults = vec![after_grant(FaultKind::Kill, most, 1, outage_s)];
        let (output, analysis) = judged(&config);
        assert_eq!(grants(&output), expected, "after {outage_s} s");
        assert_eq!(analysis.counts.double_holders, 0);
    }
}

/// The client mistakes the index of the next holder's change for its own.
#[test]
fn a_modify_index_that_is_read_late_is_the_next_holders() {
    for (lock, faults) in [("consul-late-index", 1), ("consul", 0)] {
        let mut config = two_clients(lock, 10, 4);
        set(&mut config, "consul_lock_delay", 0);
        config.faults = vec![pause_at("waiter", "after-acquire", 22 * SECOND)];
        let (_, analysis) = judged(&config);
        assert_eq!(analysis.counts.token_faults, faults, "{lock}");
    }
}

/// kubernetes/kubernetes#44887
#[test]
fn while_a_call_hangs_for_a_minute_there_are_two_leaders_for_45_seconds() {
    for (lock, expected_s) in [("kubernetes-2017", 42..=47), ("kubernetes", 0..=0)] {
        let mut config = two_clients(lock, 15, 100);
        config.renewals = 7;
        config.faults =
            vec![after_grant(FaultKind::HoldMessage { to: every("server") }, role("holder"), 1, 60)];
        let (_, analysis) = judged(&config);
        let both_s = analysis.times.double_holder_ns / SECOND.unsigned_abs();
        assert!(expected_s.contains(&both_s), "{lock}: {both_s} s");
    }
}

/// The leader is paused for 25 s between renewals, and resumes with a fresh `RenewDeadline` of 10 s.
#[test]
fn a_resumed_leader_keeps_leading_until_its_renew_deadline() {
    let mut config = two_clients("kubernetes", 15, 100);
    config.renewals = 7;
    config.faults = vec![after_grant(GC_PAUSE, role("holder"), 5, 25)];
    let (output, analysis) = judged(&config);
    let resumed_ns = times_ns(&output, |event| matches!(event, Event::Nemesis(Nemesis::Resume { .. })))[0];
    let stopped_ns = times_ns(&output, |event| matches!(event, Event::Cease(_)))[0];
    assert_eq!((stopped_ns - resumed_ns) / SECOND as u64, 10);
    assert_eq!(analysis.counts.double_holders, 1);
}

/// The session ends at 20 s, and the lock-delay lasts another 15 s.
#[test]
fn a_step_of_the_leaders_clock_does_not_move_the_lock_delay() {
    for by_s in [20, -20] {
        let mut config = two_clients("consul", 10, 2);
        let step = after_grant(FaultKind::ClockStep { by_ns: by_s * SECOND }, role("leader"), 24, 60);
        config.faults = vec![pause_at("holder", "before-write", 45 * SECOND), step];
        let (_, analysis) = judged(&config);
        assert_eq!((analysis.contract.delay, analysis.contract.exclusion), (Line::Kept, Line::Kept));
        assert_eq!(analysis.counts.double_holders, 1, "the next grant precedes the end of the pause");
    }
}

/// The waiter is paused past its session TTL, and finds the lock free when it resumes.
#[test]
fn a_waiter_whose_session_has_ended_begins_a_new_one() {
    let mut config = two_clients("consul-no-delay", 10, 25);
    config.faults = vec![after_grant(GC_PAUSE, role("waiter"), 1, 35)];
    let (output, _) = judged(&config);
    assert_eq!(grants(&output), 2);
}

/// Each job finishes just as the lease is being renewed.
#[test]
fn a_release_that_races_with_a_renewal_succeeds() {
    for seed in 0..5 {
        let mut config = two_clients("kubernetes", 14, 2);
        (config.seed, config.jobs, config.renewals) = (seed, 20, 7);
        config.work = Duration::from_millis(1_995)..=Duration::from_millis(2_005);
        let (output, _) = judged(&config);
        assert_eq!((grants(&output), refused(&output, F::Release)), (40, 0), "seed {seed}");
    }
}

/// The candidate's identity is written to the object, but the response is lost.
#[test]
fn a_leader_unaware_of_its_election_does_not_wait_for_itself() {
    let mut config = two_clients("kubernetes", 15, 1);
    (config.clients, config.jobs, config.renewals) = (1, 2, 7);
    let stall = FaultKind::SlowDisk { by_ns: 6 * SECOND };
    config.faults =
        vec![temporary(stall, every("server"), after_event("release", 1, SECOND / 30), 4 * SECOND)];
    let (output, _) = judged(&config);
    let last_ns = output.entries.last().unwrap().time_ns;
    assert!(grants(&output) == 2 && last_ns < 15 * SECOND as u64, "{last_ns}");
}

/// The master granted the lock and has since ended the session.
#[test]
fn a_waiter_in_jeopardy_does_not_report_a_grant() {
    let mut config = two_clients("chubby-no-delay", 12, 9);
    config.faults = vec![after_grant(GC_PAUSE, role("waiter"), 8, 40)];
    let (output, _) = judged(&config);
    let is_over = |entry: &Entry| match &entry.event {
        Event::Ok(op) => {
            op.f == F::Acquire && op.deadline_ns.is_some_and(|deadline_ns| deadline_ns <= entry.time_ns)
        }
        _ => false,
    };
    assert!(!output.entries.iter().any(is_over));
    assert_eq!(grants(&output), 2);
}

/// The master crashes on receiving the release.
#[test]
fn a_release_survives_a_master_failover() {
    let mut config = two_clients("chubby-no-delay", 12, 4);
    config.faults =
        vec![temporary(FaultKind::Kill, role("leader"), after_event("release", 1, 0), 60 * SECOND)];
    let (output, _) = judged(&config);
    assert!(ends(&output).all(|end| end.cause == EndCause::Released));
    assert_eq!((grants(&output), refused(&output, F::Release)), (2, 0));
}

/// The library polls every 500 ms for a keepalive that is due after a third of the TTL.
#[test]
fn an_etcd_holder_sends_only_the_keepalives_of_its_library() {
    let mut config = two_clients("etcd", 2, 10);
    (config.clients, config.renewals) = (1, 3);
    let (output, _) = judged(&config);
    let renewals = output.entries.iter().filter(|entry| matches!(entry.event, Event::Renew(_)));
    let times_ms: Vec<u64> = renewals.map(|entry| entry.time_ns / 1_000_000).collect();
    let is_second = |pair: &[u64]| (990..1010).contains(&(pair[1] - pair[0]));
    assert!(times_ms.len() >= 9 && times_ms.windows(2).all(is_second), "{times_ms:?}");
}

/// A follower that cannot reach the leader returns an error, without waiting for the election.
#[test]
fn a_consul_monitor_gives_up_as_soon_as_the_leader_dies() {
    for seed in 0..10 {
        let mut config = RunConfig { seed, ..two_clients("consul-monitor-only", 15, 3) };
        config.faults = vec![after_grant(FaultKind::Kill, role("leader"), 1, 1)];
        let (output, _) = judged(&config);
        let stopped_s = times_s(&output, |event| matches!(event, Event::Cease(_)));
        assert_eq!(stopped_s.first(), Some(&3), "seed {seed}");
    }
}

/// The TTL is 10 s, and the servers keep a session for 20 s. The first renewal is due 5 s after the grant.
#[test]
fn a_consul_holder_retries_a_renewal_each_second_but_only_for_one_ttl() {
    for (cut_s, first_renewal_s) in [(4, Some(7)), (12, None)] {
        let mut config = RunConfig { clients: 1, ..two_clients("consul-monitor-only", 10, 18) };
        config.faults = vec![after_grant(FaultKind::Isolate, role("holder"), 2, cut_s)];
        let (output, _) = judged(&config);
        let renewed_s = times_s(&output, |event| matches!(event, Event::Ok(op) if op.f == F::Renew));
        assert_eq!(renewed_s.first().copied(), first_renewal_s, "cut for {cut_s} s");
    }
}
