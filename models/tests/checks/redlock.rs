//! Redlock on five simulated servers, compared with the behaviour of real ones.

use std::time::Duration;

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug, ServiceFault};
use fencepost_checker::history::{EndCause, Entry, Event, F, Op};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{
    SECOND, after_first_grant, at_point, at_time, cut_to, node, pause_at, permanent, role, temporary,
};
use crate::support::runs::{choose, events, exactly_ms, judged, set, unfenced_ledger};

/// Two clients with one job each and no renewal, as in Martin Kleppmann's examples.
fn two_clients(lock: &str, lease_ms: u64, work_ms: u64) -> RunConfig {
    let mut config = unfenced_ledger(1, lock);
    (config.clients, config.jobs, config.renewals) = (2, 1, 1);
    config.lease = Duration::from_millis(lease_ms);
    config.work = exactly_ms(work_ms);
    config
}

/// Client 1 reaches only the servers 1 to 3, client 2 only 3 to 5.
fn only_the_third_is_shared() -> Vec<Fault> {
    let cut = |client: &str, server: &str| permanent(cut_to(server), node(client), at_time(0));
    vec![
        cut("client-1", "redis-4"),
        cut("client-1", "redis-5"),
        cut("client-2", "redis-1"),
        cut("client-2", "redis-2"),
    ]
}

fn granted(entries: &[Entry]) -> impl Iterator<Item = (u64, &Op)> {
    entries.iter().filter_map(|entry| match &entry.event {
        Event::Ok(op) if op.f == F::Acquire => Some((entry.time_ns, op)),
        _ => None,
    })
}

/// Measured with five nodes, contacted sequentially over loopback: a validity of 9,897 of 10,000 ms.
#[test]
fn the_validity_is_the_ttl_less_the_drift_and_the_time_that_it_took() {
    for lock in ["redlock", "redlock-rb"] {
        let (output, _) = judged(&two_clients(lock, 10_000, 100));
        let (_, first) = granted(&output.entries).next().unwrap();
        let validity_ms = first.ttl_ns.unwrap() as f64 / 1e6;
        assert!((9_893.0..9_898.0).contains(&validity_ms), "{lock}: {validity_ms}");
    }
}

/// Kleppmann's first example, measured on real servers: an 11 s clock step on the third server causes a
/// double holder. After a 9 s step, exclusion holds for the remaining second.
#[test]
fn a_clock_that_jumps_over_the_lease_lets_a_second_client_in() {
    let after_jump = |by_s: i64| {
        let mut config = two_clients("redlock", 10_000, 900);
        config.faults = only_the_third_is_shared();
        let step = FaultKind::ClockStep { by_ns: by_s * SECOND };
        config.faults.push(permanent(step, node("redis-3"), after_first_grant(0)));
        judged(&config).1
    };
    let (over, short) = (after_jump(11), after_jump(9));
    assert_eq!((over.counts.double_holders, short.counts.double_holders), (1, 0));
    assert_eq!(over.counts.double_grants, 0, "two majorities share a server");
    assert_eq!((over.contract.tenure, short.contract.tenure), (Line::Broken, Line::Kept));
    assert_eq!(over.findings[0].blame, Blame::Service(ServiceFault::EarlyEnd(EndCause::Clock)));
}

/// Kleppmann's second example, taken literally: the client is paused after sending its requests, and reads
/// five successes after all keys have expired. Its elapsed-time check detects this.
#[test]
fn a_pause_before_reading_the_responses_is_detected() {
    let mut config = two_clients("redlock", 1_000, 800);
    config.faults = vec![pause_at("waiter", "second-look", 1_500_000_000)];
    let (_, analysis) = judged(&config);
    assert_eq!((analysis.counts.double_holders, analysis.counts.lost_debits), (0, 0));
    assert_eq!(analysis.contract.truth, Line::Kept);
}

/// Kleppmann's second example with a library that omits the elapsed-time check.
#[test]
fn a_pause_goes_undetected_without_the_elapsed_time_check() {
    let mut config = two_clients("redlock-node", 1_000, 800);
    config.faults = vec![pause_at("waiter", "second-look", 1_500_000_000)];
    let (_, analysis) = judged(&config);
    assert_eq!(analysis.counts.double_holders, 1);
    assert_eq!(analysis.contract.truth, Line::Broken);
    let blame = analysis.findings[0].blame;
    assert!(matches!(blame, Blame::ClientBug { bug: ClientBug::WrongConclusion, .. }), "{blame:?}");
}

/// The real node-redlock has double holders while servers are unreachable, which waiting for them would hide.
#[test]
fn a_library_that_stops_at_a_quorum_does_not_wait_for_a_silent_server() {
    let first_grant_ms = |lock| {
        let mut config = two_clients(lock, 10_000, 100);
        config.faults = vec![permanent(FaultKind::Isolate, node("redis-5"), at_time(0))];
        judged(&config).1.acquire_ns[0] / 1_000_000
    };
    assert!(first_grant_ms("redlock-node-quorum") < 50 && first_grant_ms("redlock-node") >= 990);
}

/// The case that Kleppmann meant: the pause follows the elapsed-time check.
#[test]
fn a_pause_after_the_elapsed_time_check_admits_a_second_holder() {
    let mut config = two_clients("redlock", 1_000, 100);
    config.faults = vec![pause_at("holder", "before-write", 1_500_000_000)];
    let (_, analysis) = judged(&config);
    assert_eq!((analysis.counts.double_holders, analysis.counts.lost_debits), (1, 1));
    assert_eq!(analysis.findings[0].blame, Blame::Holder);
}

/// The client measures elapsed time on its wall clock, which is set back by 2 s during the pause.
#[test]
fn a_wall_clock_that_is_set_back_hides_the_pause() {
    let holders = |lock| {
        let mut config = two_clients(lock, 1_000, 800);
        config.settings.choose(&fencepost_models::catalogue::behaviour::DEADLINE_CHECK, "before-write");
        let step = FaultKind::ClockStep { by_ns: -2 * SECOND };
        let set_back = permanent(step, role("waiter"), at_point("second-look", 1));
        config.faults = vec![set_back, pause_at("waiter", "second-look", 1_500_000_000)];
        let (_, analysis) = judged(&config);
        assert!(!analysis.blame.unexplained && !analysis.blame.client);
        analysis.counts.double_holders
    };
    assert_eq!((holders("redlock-rb"), holders("redlock")), (1, 0));
}

/// The server that both clients need is killed half a second after the first grant, and starts again.
fn restart_of_the_shared_server(persistence: &str, down_ns: i64) -> Analysis {
    let mut config = two_clients("redlock", 10_000, 5_000);
    choose(&mut config, "redis_persistence", persistence);
    config.faults = only_the_third_is_shared();
    config.faults.push(temporary(FaultKind::Kill, node("redis-3"), after_first_grant(SECOND / 2), down_ns));
    judged(&config).1
}

/// Measured on real servers: there are two holders without persistence, but not with an AOF, because the page
/// cache survives a kill.
#[test]
fn a_server_that_restarts_empty_lets_a_second_client_in() {
    let empty = restart_of_the_shared_server("none", SECOND);
    assert_eq!(empty.counts.double_holders, 1);
    assert_eq!(empty.findings[0].blame, Blame::Service(ServiceFault::EarlyEnd(EndCause::Forgotten)));
    for log in ["everysec", "always"] {
        let analysis = restart_of_the_shared_server(log, SECOND);
        assert_eq!((analysis.counts.double_holders, analysis.contract.tenure), (0, Line::Kept), "{log}");
    }
}

/// Delayed restart, the other remedy in the Redis documentation.
#[test]
fn a_restart_delayed_by_one_lease_needs_no_persistence() {
    assert_eq!(restart_of_the_shared_server("none", 10 * SECOND).counts.double_holders, 0);
}

/// Three of five servers have forgotten the key: the other two cannot extend the lock.
#[test]
fn an_extension_on_two_of_five_servers_fails() {
    let mut config = two_clients("redlock", 10_000, 9_000);
    (config.clients, config.renewals) = (1, 3);
    config.faults = ["redis-1", "redis-2", "redis-3"]
        .map(|server| temporary(FaultKind::Kill, node(server), after_first_grant(SECOND), SECOND / 10))
        .into();
    let output = run(&config);
    let renewals: Vec<&Event> = events(&output)
        .filter(|event| matches!(event, Event::Ok(op) | Event::Fail(op) if op.f == F::Renew))
        .collect();
    assert!(matches!(renewals.first(), Some(Event::Fail(_))), "{renewals:?}");
}

/// redlock-py raises an exception if any server does not respond, and leaves its keys on the others.
#[test]
fn one_dead_server_of_five_stops_only_redlock_py() {
    let finished = |lock| {
        let mut config = two_clients(lock, 10_000, 100);
        config.limit = Duration::from_secs(60);
        config.faults = vec![permanent(FaultKind::Kill, node("redis-1"), at_time(0))];
        judged(&config).1.counts.jobs_finished
    };
    assert_eq!((finished("redlock-py"), finished("redlock-rb"), finished("redlock")), (0, 2, 2));
}

/// A server that starts again loads its data for 100 s.
fn restarts_slowly(config: &mut RunConfig) {
    choose(config, "redis_persistence", "always");
    set(config, "redis_loading", 100 * SECOND);
}

/// redlock-py also raises if a server rejects commands because it is loading its data.
#[test]
fn one_loading_server_of_five_stops_redlock_py_too() {
    let finished = |lock| {
        let mut config = two_clients(lock, 10_000, 100);
        (config.clients, config.jobs) = (1, 2);
        restarts_slowly(&mut config);
        config.limit = Duration::from_secs(60);
        config.faults =
            vec![temporary(FaultKind::Kill, node("redis-1"), after_first_grant(SECOND / 20), SECOND / 1_000)];
        judged(&config).1.counts.jobs_finished
    };
    assert_eq!((finished("redlock-py"), finished("redlock")), (1, 2));
}

/// Three loading errors do not imply that another client holds the lock.
#[test]
fn loading_errors_say_nothing_about_ownership() {
    let mut config = two_clients("redlock", 10_000, 9_000);
    (config.clients, config.renewals) = (1, 3);
    restarts_slowly(&mut config);
    config.faults = ["redis-1", "redis-2", "redis-3"]
        .map(|server| temporary(FaultKind::Kill, node(server), after_first_grant(SECOND), SECOND / 1_000))
        .into();
    let output = run(&config);
    assert!(!events(&output).any(|event| matches!(event, Event::Fail(op) if op.f == F::Renew)));
}

/// Three simultaneous clients sometimes split the vote. A client that releases its keys immediately recovers
/// quickly, whereas node-redlock is blocked by its own keys for 2 s.
#[test]
fn a_client_that_keeps_the_keys_of_a_failed_try_waits_for_itself() {
    let longest_wait_ms = |lock| {
        let wait_ns = (0..20).map(|seed| {
            let mut config = two_clients(lock, 10_000, 1);
            (config.seed, config.clients) = (seed, 3);
            config.retry = exactly_ms(100);
            judged(&config).1.times.longest_stuck_ns
        });
        wait_ns.max().unwrap() / 1_000_000
    };
    let (redlock, node) = (longest_wait_ms("redlock"), longest_wait_ms("redlock-node"));
    assert!(redlock < 5 && (1_000..4_000).contains(&node), "{redlock} ms and {node} ms");
}
