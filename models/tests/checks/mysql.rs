//! MySQL's behaviour, the anomalies that follow from it, and their fixes. The expected behaviour comes from the MySQL
//! manual and from a 9.6 server.

use std::time::Duration;

use fencepost_checker::finding::{Blame, ClientBug, ResourceFault, ServiceFault};
use fencepost_checker::history::{EndCause, Event, FenceMode};
use fencepost_checker::{Analysis, linearizability};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run_compact_inspected};
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{MS, SECOND, after_first_grant, cut_to, node, pause_at, role, temporary};
use crate::support::runs::{choose, exactly_ms, judged, set, unfenced_ledger};

const FORGOTTEN: Blame = Blame::Service(ServiceFault::EarlyEnd(EndCause::Forgotten));
const LOST_WRITE: Blame = Blame::Resource(ResourceFault::LostWrite);

/// A run under construction: by default, three clients with two jobs of 2 s each.
#[derive(Clone)]
struct Setup(RunConfig);

fn setup(lock: &str) -> Setup {
    let (lease, limit) = (Duration::from_secs(10), Duration::from_secs(900));
    Setup(RunConfig { clients: 3, jobs: 2, lease, limit, ..unfenced_ledger(1, lock) }).work(2_000)
}

impl Setup {
    fn work(self, ms: u64) -> Self {
        Setup(RunConfig { work: exactly_ms(ms), ..self.0 })
    }

    /// Sets an option, or a duration in whole seconds.
    fn set(mut self, name: &str, value: &str) -> Self {
        match value.parse::<i64>() {
            Ok(seconds) => set(&mut self.0, name, seconds * SECOND),
            Err(_) => choose(&mut self.0, name, value),
        }
        self
    }

    /// Adds a fault on a node, or on the holder, at a time after the first grant.
    fn fault(mut self, what: FaultKind, target: &str, at_ms: i64, lasts_s: i64) -> Self {
        let target = if target == "holder" { role(target) } else { node(target) };
        self.0.faults.push(temporary(what, target, after_first_grant(at_ms * MS), lasts_s * SECOND));
        self
    }

    fn cut(self, from: &str, to: &str, at_ms: i64, lasts_s: i64) -> Self {
        self.fault(cut_to(to), from, at_ms, lasts_s)
    }

    fn pause_before_write(mut self, lasts_s: i64) -> Self {
        self.0.faults.push(pause_at("holder", "before-write", lasts_s * SECOND));
        self
    }

    fn run(&self) -> (RunOutput, Analysis) {
        let (output, analysis) = judged(&self.0);
        let verdicts = linearizability::check(&output.header, &output.entries);
        assert_eq!(linearizability::disagreement(verdicts, &analysis), None);
        assert!(analysis.counts.writes_applied > 0);
        (output, analysis)
    }

    /// Returns whether there are double holders, and whether debits are lost.
    fn harm(&self) -> (bool, bool) {
        let counts = self.run().1.counts;
        (counts.double_holders > 0, counts.lost_debits > 0)
    }

    fn blames(&self) -> Vec<Blame> {
        self.run().1.findings.iter().map(|finding| finding.blame).collect()
    }

    fn is_only_due_to(&self, expected: ClientBug) -> bool {
        let blames = self.blames();
        !blames.is_empty()
            && blames.iter().all(|blame| matches!(blame, Blame::ClientBug { bug, .. } if *bug == expected))
    }

    /// Returns the whole second and the server of each grant.
    fn grants(&self) -> Vec<(u64, String)> {
        let (output, _) = self.run();
        let grants = output.entries.iter().filter_map(|entry| match &entry.event {
            Event::Grant(grant) => {
                Some((entry.time_ns / 1_000_000_000, output.header.nodes[grant.server.0 as usize].clone()))
            }
            _ => None,
        });
        grants.collect()
    }
}

#[test]
fn every_sound_lock_finishes_its_work_without_a_fault() {
    let is_sound = |name: &&_| catalogue::lock(name).unwrap().profile().corrected.is_none();
    let names = catalogue::LOCKS.iter().map(|lock| lock.name).filter(|name| name.starts_with("mysql"));
    for lock in names.filter(is_sound) {
        let (_, analysis) = setup(lock).run();
        assert_eq!((analysis.counts.writes_applied, analysis.findings), (6, Vec::new()), "{lock}");
    }
}

#[test]
fn a_read_before_the_lock_fixes_the_snapshot_and_is_blamed() {
    for lock in ["mysql-get-lock-early-snapshot", "mysql-for-update-early-snapshot"] {
        let early = setup(lock);
        assert_eq!(early.harm(), (false, true), "{lock}");
        assert!(early.is_only_due_to(ClientBug::ReadBeforeLock), "{lock}");
        assert_eq!(early.clone().set("mysql_isolation", "read-committed").blames(), [], "{lock}");

        let (_, fenced) = Setup(RunConfig { fence: FenceMode::Version, ..early.0.clone() }).run();
        assert!(fenced.counts.conflicts > 0 && fenced.findings.is_empty(), "{lock}");

        let invoices = Setup(RunConfig { workload: catalogue::workload("invoice").unwrap(), ..early.0 });
        assert!(invoices.run().1.counts.double_debits > 0, "{lock}");
        assert!(invoices.is_only_due_to(ClientBug::ReadBeforeLock), "{lock}");
    }
}

#[test]
fn a_release_before_the_commit_exposes_the_old_value_at_any_isolation_level() {
    for level in ["repeatable-read", "read-committed"] {
        let early = setup("mysql-get-lock-early-release").set("mysql_isolation", level);
        assert_eq!(early.harm(), (false, true));
        assert!(early.is_only_due_to(ClientBug::ReleasedWithOpenWrite));
    }
}

#[test]
fn a_transaction_survives_a_lock_wait_timeout() {
    let careless = |pause_s| setup("mysql-for-update-ignores-timeout").pause_before_write(pause_s);
    assert_eq!(careless(30).harm(), (false, false));
    assert_eq!(careless(60).harm(), (true, true));
    assert!(careless(60).is_only_due_to(ClientBug::WrongConclusion));
    assert_eq!(careless(30).set("mysql_lock_wait_timeout", "20").harm(), (true, true));
    assert_eq!(setup("mysql-for-update").pause_before_write(60).harm(), (false, false));
}

#[test]
fn wait_timeout_frees_the_lock_of_a_paused_holder() {
    for (lock, loses) in [
        ("mysql-get-lock", false),
        ("mysql-get-lock-elsewhere", true),
        ("mysql-for-update", false),
        ("mysql-for-update-elsewhere", true),
    ] {
        let paused = setup(lock).pause_before_write(20);
        assert_eq!(paused.harm(), (false, false), "{lock}");
        let limited = paused.set("mysql_wait_timeout", "5");
        assert_eq!((limited.harm(), limited.grants()[1].0), ((true, loses), 5), "{lock}");
        assert!(limited.blames().iter().all(|blame| *blame == Blame::Holder), "{lock}");
    }
    assert_eq!(setup("mysql-lease").pause_before_write(20).harm(), (true, true));
}

#[test]
fn only_a_waiter_for_a_named_lock_leaves_the_queue_with_its_client() {
    let grants = |lock| {
        let mut waiting = setup(lock).work(10_000);
        (waiting.0.clients, waiting.0.jobs) = (2, 1);
        waiting = waiting.fault(FaultKind::Kill, "holder", 1_000, 30);
        waiting.0.faults[0].target = role("waiter");
        Vec::from_iter(waiting.grants().into_iter().map(|(second, _)| second))
    };
    assert_eq!(grants("mysql-get-lock"), [0, 31]);
    assert_eq!(grants("mysql-for-update"), [0, 10, 31]);
}

#[test]
fn a_clock_step_ends_a_lease_on_the_servers_clock_but_no_session() {
    let stepped = |lock| {
        let step = FaultKind::ClockStep { by_ns: 60_000 * MS };
        setup(lock).set("mysql_wait_timeout", "5").fault(step, "mysql", 500, 600).harm().0
    };
    assert!(stepped("mysql-lease"));
    assert!(
        !stepped("mysql-lease-client-clock") && !stepped("mysql-get-lock") && !stepped("mysql-for-update")
    );
}

#[test]
fn relaxed_flushing_loses_commits_in_the_crashes_that_the_manual_names() {
    for (flush, by_kill, by_power) in [("sync", false, false), ("write", false, true), ("off", true, true)] {
        for (crash, loses) in [(FaultKind::Kill, by_kill), (FaultKind::PowerOff, by_power)] {
            let crashed =
                setup("mysql-for-update").set("mysql_flush_at_commit", flush).fault(crash, "mysql", 2_100, 1);
            // A power failure may keep some unsynced data.
            let is_lost =
                |seed| Setup(RunConfig { seed, ..crashed.0.clone() }).blames().contains(&LOST_WRITE);
            assert_eq!((0..5).any(is_lost), loses, "{flush}");
        }
    }
}

/// Returns a run in which the source commits for 30 s without its replica, and then fails.
fn failover(lock: &str) -> Setup {
    let mut setup =
        setup(lock).cut("mysql-1", "mysql-2", 1_000, 40).fault(FaultKind::Kill, "mysql-1", 31_000, 60);
    (setup.0.jobs, setup.0.timeout) = (8, Duration::from_secs(12));
    setup
}

#[test]
fn a_failover_loses_commits_unless_they_wait_for_the_replica_without_limit() {
    let asynchronous = failover("mysql-replicated-for-update");
    assert!(asynchronous.blames().contains(&LOST_WRITE));
    let promoted_s = asynchronous.grants().into_iter().find(|(_, server)| server == "mysql-2").unwrap().0;
    assert!((41..55).contains(&promoted_s), "{promoted_s}");

    let semi_sync = asynchronous.set("mysql_semi_sync", "after-sync");
    assert!(semi_sync.blames().contains(&LOST_WRITE));
    let seconds = Vec::from_iter(semi_sync.grants().into_iter().map(|(second, _)| second));
    assert_eq!(seconds[..4], [0, 12, 14, 16], "only the first commit waits");

    assert!(!semi_sync.clone().set("mysql_semi_sync", "strict").harm().1);
    let unlimited = semi_sync.set("mysql_semi_sync_timeout", "86400");
    assert!(!unlimited.harm().1);
    assert!(
        unlimited.set("mysql_semi_sync", "after-commit").harm().1,
        "the next holder has read a lost commit"
    );
}

#[test]
fn commits_wait_again_once_the_replica_has_caught_up() {
    let mut twice = setup("mysql-replicated-for-update").set("mysql_semi_sync", "after-sync");
    (twice.0.jobs, twice.0.timeout) = (20, Duration::from_secs(12));
    let grants = twice.cut("mysql-1", "mysql-2", 1_000, 15).cut("mysql-1", "mysql-2", 61_000, 15).grants();
    assert_eq!(grants.windows(2).filter(|pair| pair[1].0 - pair[0].0 >= 10).count(), 2);
}

#[test]
fn a_failover_reuses_the_tokens_of_a_lease_row() {
    assert!(failover("mysql-replicated-lease").run().1.counts.token_faults > 0);
}

#[test]
fn a_demoted_source_grants_named_locks_but_no_row_locks() {
    // The controller reaches the source again after 20 s, and rebuilds it a minute later.
    let late_grants = |lock| {
        let mut demoted = setup(lock).cut("controller", "mysql-1", 0, 20);
        demoted.0.jobs = 20;
        Vec::from_iter(
            demoted.grants().into_iter().filter(|(second, server)| *second > 25 && server == "mysql-1"),
        )
    };
    let named = late_grants("mysql-replicated-get-lock-elsewhere");
    assert!((75..85).contains(&named.last().unwrap().0), "{named:?}");
    assert_eq!(late_grants("mysql-replicated-for-update"), []);
}

#[test]
fn galera_nodes_grant_the_same_lock_without_a_fault() {
    let double_grant = Blame::Service(ServiceFault::DoubleGrant);
    let blames =
        Vec::from_iter((0..5).flat_map(|seed| Setup(RunConfig { seed, ..setup("mysql-galera").0 }).blames()));
    assert!(!blames.is_empty() && blames.iter().all(|blame| *blame == double_grant));

    let one_node = setup("mysql-galera-one-node");
    assert!(one_node.grants().iter().all(|(_, server)| server == "mysql-1"));
    assert!(one_node.fault(FaultKind::Kill, "mysql-1", 100, 60).blames().contains(&FORGOTTEN));
}

#[test]
fn the_jdbc_libraries_run_on_both_deployments() {
    for library in ["shedlock-jdbc", "shedlock-jdbc-db-time", "spring-jdbc"] {
        for deployment in ["mysql", "mysql-replicated"] {
            let placed = catalogue::place(catalogue::lock(library).unwrap(), deployment).unwrap();
            let (_, analysis) = setup(placed.name).run();
            assert_eq!((placed.family.name, analysis.counts.writes_applied), (deployment, 6));
            assert_eq!(analysis.findings, []);
        }
    }
}

#[test]
fn servers_report_their_role_and_the_holder() {
    let (_, observations) = run_compact_inspected(&setup("mysql-replicated-get-lock").0);
    let has = |role, is_held| {
        observations
            .samples
            .iter()
            .any(|sample| (sample.state.role, sample.state.owner.is_some()) == (Some(role), is_held))
    };
    assert!(has("primary", true) && has("replica", false) && !has("replica", true));
}
