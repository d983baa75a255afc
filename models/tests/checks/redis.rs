//! A single Redis server in full runs, where ownership follows the server's clock.

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, Party, ServiceFault};
use fencepost_checker::history::{self, EndCause, Entry, Event, F, FenceMode};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{Fault, FaultKind};
use proptest::prelude::*;

use crate::support::cases;
use crate::support::faults::{
    GC_PAUSE, MS, SECOND, SIGSTOP, after_event, after_first_grant, at_point, at_time, cut_to, node, pause_at,
    permanent, role, temporary,
};
use crate::support::runs::{analysed, events, exactly_s, run_config, times_ns, unfenced_ledger};

fn config(lock: &str) -> RunConfig {
    unfenced_ledger(1, lock)
}

fn with(config: RunConfig, fault: Fault) -> (RunOutput, Analysis) {
    analysed(&RunConfig { faults: vec![fault], ..config })
}

/// Creates a fault that fires at the second grant, when the holder has started to work.
fn at_second_grant(kind: FaultKind, target: &str, duration_ns: Option<i64>) -> Fault {
    Fault { kind, target: node(target), trigger: after_event("grant", 2, SECOND / 4), duration_ns }
}

fn ends(entries: &[Entry]) -> Vec<(u64, EndCause)> {
    let end = |entry: &Entry| match &entry.event {
        Event::End(end) => Some((entry.time_ns, end.cause)),
        _ => None,
    };
    entries.iter().filter_map(end).collect()
}

#[test]
fn a_healthy_service_upholds_every_guarantee() {
    for lock in ["redis", "redis-unchecked", "redis-timer", "redis-no-renewal"] {
        let (output, analysis) = analysed(&config(lock));
        assert_eq!(output.end, RunEnd::Quiescent);
        let contract = analysis.contract;
        for line in [contract.exclusion, contract.tenure, contract.truth, contract.tokens] {
            assert_eq!(line, Line::Kept, "{lock}");
        }
        assert!(ends(&output.entries).iter().all(|(_, cause)| *cause == EndCause::Released));
    }
}

#[test]
fn an_untouched_tenure_expires_one_millisecond_after_its_deadline() {
    let mut config = config("redis-no-renewal");
    (config.clients, config.jobs) = (1, 1);
    let (output, _) = with(config, pause_at("holder", "before-write", 30 * SECOND));
    let granted = times_ns(&output, |event| matches!(event, Event::Grant(_)))[0];
    let (ended, cause) = ends(&output.entries)[0];
    assert_eq!(cause, EndCause::Expired);
    // The key is still valid during the millisecond of its deadline, but the active expire cycle may delete
    // it within that millisecond.
    let deadline = (granted / 1_000_000 + 10_000) * 1_000_000;
    assert!((deadline..=deadline + 1_000_000).contains(&ended), "{ended} against {deadline}");
}

#[test]
fn a_step_past_the_deadline_is_blamed_on_the_service() {
    let step = at_second_grant(FaultKind::ClockStep { by_ns: 31 * SECOND }, "redis", None);
    let (output, analysis) = with(config("redis"), step);
    assert!(ends(&output.entries).iter().any(|(_, cause)| *cause == EndCause::Clock));
    assert_eq!(analysis.contract.tenure, Line::Broken);
    assert!(analysis.counts.double_holders > 0);
    let overlap = &analysis.findings[0];
    assert_eq!(overlap.rule, 3);
    assert_eq!(overlap.blame, Blame::Service(ServiceFault::EarlyEnd(EndCause::Clock)));
}

#[test]
fn a_step_back_revives_a_key_that_is_still_in_memory() {
    let mut config = config("redis-no-renewal");
    (config.clients, config.jobs) = (1, 1);
    // Forward for 20 ms, before the active cycle can run, and back again.
    let step = FaultKind::ClockStep { by_ns: 31 * SECOND };
    let (output, _) = with(config, temporary(step, node("redis"), after_first_grant(SECOND / 4), 20 * MS));
    let kinds: Vec<&str> = events(&output)
        .filter_map(|event| match event {
            Event::Grant(_) => Some("grant"),
            Event::End(end) if end.cause == EndCause::Clock => Some("clock"),
            Event::End(end) if end.cause == EndCause::Released => Some("released"),
            Event::End(_) => Some("end"),
            Event::Revive(_) => Some("revive"),
            _ => None,
        })
        .collect();
    assert_eq!(kinds, ["grant", "clock", "revive", "released"]);
}

/// The expire cycle runs ten times per second, regardless of earlier deadlines.
#[test]
fn an_expired_key_is_deleted_within_a_tick_despite_an_earlier_backward_step() {
    let step = |occurrence, after_s: i64, by_s: i64| {
        let when = after_event("grant", occurrence, after_s * SECOND);
        permanent(FaultKind::ClockStep { by_ns: by_s * SECOND }, node("redis"), when)
    };
    let mut config = config("redis-no-renewal");
    config.clients = 1;
    config.work = exactly_s(2);
    // The second grant's deadline is a minute before the first's, and no client is left to release it.
    let kill = permanent(FaultKind::Kill, role("holder"), after_event("grant", 2, SECOND / 4));
    config.faults = vec![step(1, 1, -60), kill, step(2, 12, -5)];
    let output = run(&config);
    assert_eq!(ends(&output.entries).last().map(|(_, cause)| *cause), Some(EndCause::Expired));
    assert!(!events(&output).any(|event| matches!(event, Event::Revive(_))), "it was deleted");
}

#[test]
fn a_killed_server_loses_its_grants() {
    let kill = at_second_grant(FaultKind::Kill, "redis", Some(SECOND));
    let (output, analysis) = with(config("redis"), kill);
    assert_eq!(output.end, RunEnd::Quiescent, "clients find the server again");
    assert!(ends(&output.entries).iter().any(|(_, cause)| *cause == EndCause::Forgotten));
    assert_eq!(analysis.contract.tenure, Line::Broken);
    assert!(
        analysis.blame.iter().all(|party| matches!(party, Party::Service | Party::Token | Party::Client))
    );
    assert!(analysis.counts.token_faults > 0, "the counter is forgotten, too");
}

#[test]
fn a_permanently_dead_server_blocks_all_clients() {
    let mut config = config("redis");
    config.limit = std::time::Duration::from_secs(60);
    let kill = at_second_grant(FaultKind::Kill, "redis", None);
    let (output, analysis) = with(config, kill);
    assert_eq!(output.end, RunEnd::TimeLimit);
    assert!(analysis.waiting_at_end > 0);
}

/// Returns when the lock was unavailable, in milliseconds from the start.
fn blocks(output: &RunOutput) -> Vec<(u64, bool)> {
    let block = |entry: &Entry| match &entry.event {
        Event::Block(block) => Some((entry.time_ns / 1_000_000, block.blocked)),
        _ => None,
    };
    output.entries.iter().filter_map(block).collect()
}

fn at(what: FaultKind, target: &str, from_s: i64, to_s: i64) -> Fault {
    temporary(what, node(target), at_time(from_s * SECOND), (to_s - from_s) * SECOND)
}

#[test]
fn a_partitioned_server_is_as_unavailable_as_a_paused_one() {
    let stuck = |what: FaultKind| {
        let (output, analysis) = with(config("redis"), at(what, "redis", 0, 60));
        assert_eq!(blocks(&output), [(0, true), (60_000, false)]);
        analysis.times.longest_stuck_ns
    };
    let (cut_off, stopped) = (stuck(FaultKind::Isolate), stuck(SIGSTOP));
    assert!(cut_off > 59_000_000_000 && stopped > 59_000_000_000, "{cut_off} and {stopped}");
}

#[test]
fn a_paused_and_partitioned_server_is_available_once_both_faults_end() {
    let mut config = config("redis");
    let stop = at(SIGSTOP, "redis", 10, 40);
    config.faults = vec![stop, at(FaultKind::Isolate, "redis", 20, 60)];
    assert_eq!(blocks(&run(&config)), [(10_000, true), (60_000, false)]);
}

#[test]
fn one_partitioned_client_does_not_block_the_others() {
    let (output, _) = with(config("redis"), at(FaultKind::Isolate, "client-1", 5, 20));
    assert_eq!(blocks(&output), []);
}

#[test]
fn a_paused_server_executes_buffered_commands_on_resume() {
    let pause = at_second_grant(SIGSTOP, "redis", Some(4 * SECOND));
    let (output, analysis) = with(config("redis"), pause);
    assert_eq!(output.end, RunEnd::Quiescent);
    assert_eq!(analysis.contract.exclusion, Line::Kept);
    assert_eq!(analysis.counts.lost_debits, 0);
    assert_eq!(analysis.waiting_at_end, 0);
}

#[test]
fn the_record_and_highest_token_survive_a_kill_and_a_power_loss() {
    for what in [FaultKind::Kill, FaultKind::PowerOff] {
        let mut config = config("redis");
        config.fence = FenceMode::Token;
        let fault = at_second_grant(what, "ledger", Some(SECOND / 2));
        let (output, analysis) = with(config, fault);
        assert_eq!(output.end, RunEnd::Quiescent);
        assert!(events(&output).any(|event| matches!(event, Event::Recover(_))));
        assert_eq!(analysis.counts.lost_debits, 0);
        assert_eq!(analysis.counts.phantom_debits, 0);
        assert_eq!(analysis.contract.resource, Line::Kept);
    }
}

#[test]
fn a_deadline_timer_stops_the_work_when_renewals_fail() {
    let mut config = config("redis-timer");
    config.work = exactly_s(20);
    // Partition the client once it holds the lock.
    let cut = temporary(cut_to("redis"), role("holder"), after_first_grant(SECOND), 60 * SECOND);
    let (output, analysis) = with(config, cut);
    let ceased_ns = times_ns(&output, |event| matches!(event, Event::Cease(_)))[0];
    let granted_ns = times_ns(&output, |event| matches!(event, Event::Ok(op) if op.f == F::Acquire))[0];
    let held_ns = ceased_ns - granted_ns;
    assert!(
        (9_000_000_000..=10_000_000_000).contains(&held_ns),
        "the timer goes off at the deadline: {held_ns}"
    );
    assert_eq!(analysis.counts.double_holders, 0);
}

#[test]
fn a_fault_at_a_release_targets_the_releasing_client() {
    for seed in 0..20 {
        let kill = permanent(FaultKind::Kill, role("holder"), after_event("release", 2, 0));
        let (output, _) = with(unfenced_ledger(seed, "redis"), kill);
        let mut releases = output.entries.iter().filter_map(|entry| match &entry.event {
            Event::Invoke(op) if op.f == F::Release => Some((op.worker, entry.time_ns)),
            _ => None,
        });
        let (worker, released_ns) = releases.nth(1).unwrap();
        let (node, killed_ns) = output
            .entries
            .iter()
            .find_map(|entry| match entry.event {
                Event::Nemesis(history::Nemesis::Kill { node }) => Some((node, entry.time_ns)),
                _ => None,
            })
            .unwrap();
        let releaser = output.header.workers[worker.0 as usize].node;
        assert_eq!((node, killed_ns), (releaser, released_ns));
    }
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn the_service_upholds_its_contract_under_any_client_fault(
        seed in 0u64..1_000_000,
        lock in prop::sample::select(vec!["redis", "redis-unchecked", "redis-timer", "redis-no-renewal"]),
        passing in 1i64..6,
        point in prop::sample::select(vec!["work", "before-check", "before-write"]),
        pause_s in 1i64..30,
        drift in 0i64..400,
    ) {
        let mut config = run_config(seed, lock, "ledger", FenceMode::Token);
        config.drift_ppm = -drift..=drift;
        let pause = temporary(GC_PAUSE, role("holder"), at_point(point, passing), pause_s * SECOND);
        let (output, analysis) = with(config, pause);
        prop_assert_eq!(output.end, RunEnd::Quiescent);
        let contract = analysis.contract;
        for line in [contract.exclusion, contract.tenure, contract.truth, contract.tokens, contract.resource] {
            prop_assert_eq!(line, Line::Kept);
        }
        prop_assert_eq!(analysis.counts.lost_debits, 0);
        prop_assert!(!analysis.blame.unexplained && !analysis.blame.service && !analysis.blame.resource);
    }
}
