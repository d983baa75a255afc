//! The properties of every run. A lock is presumed correct unless it declares a flaw or is listed here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::{CheckDepth, Event, F, Nemesis, RestartPolicy, RetryPolicy, WorkerId};
use fencepost_checker::{Analysis, analyse, linearizability};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{FaultKind, Target};

use super::case::Case;
use crate::support::Witness;

/// Locks that model a bug of the library or the server.
const FLAWED: &str = "
    redis-evalsha redis-plain-del redis-del-retry redis-shared-value redis-pexpire redis-get-then-set
    redis-extend-creates redis-extend-seconds redis-token-apart redis-token-clock redis-token-expires
    redis-orphan-renewal redis-first-try redis-provisional redis-no-ttl redis-setnx redis-setnx-repair
    redis-getset redis-getset-mine redis-sentinel-stale redlock-rb redlock-py redlock-node redlock-node-quorum
    etcd-3.4.3 etcd-waits-for-one etcd-counts-old-terms etcd-unlock-retry etcd-jepsen-3.4.3
    zookeeper-sequence zookeeper-old-session zookeeper-no-cleanup consul-lock-index consul-late-index
    postgres-advisory-early-unlock postgres-advisory-pgbouncer postgres-lease-now postgres-lease-client-clock
    postgres-lease-renews-any postgres-lease-releases-any postgres-lease-hostname postgres-lease-by-id postgres-flag";

/// Locks that model a bug that can block a client for ever.
const BLOCKING: &str = "
    redis-extend-seconds redis-orphan-renewal redis-no-ttl redis-setnx redlock-py zookeeper-no-cleanup
    redis-reentrant kubernetes-2017 postgres-advisory-pgbouncer postgres-flag";

type Outcome = Result<(), String>;

macro_rules! ensure {
    ($holds:expr, $($message:tt)+) => {
        if !$holds {
            return Err(format!($($message)+));
        }
    };
}

fn lists(names: &str, lock: &LockInfo) -> bool {
    names.split_whitespace().any(|name| name == lock.name)
}

pub fn is_correct(lock: &LockInfo) -> bool {
    lock.slip.is_none() && lock.check != CheckDepth::None && !lists(FLAWED, lock)
}

/// Returns `false` if the lock or its settings can stop work for ever, even without a permanent fault.
fn can_recover(case: &Case, config: &RunConfig) -> bool {
    let fills_memory = choice(config, "redis_maxmemory") == Some("noeviction");
    let persistence = choice(config, "redis_persistence");
    let syncs = matches!(persistence, Some("always" | "everysec"));
    // Redis rejects writes until a background fsync succeeds, and starts none without a write.
    let stays_read_only = persistence == Some("everysec")
        && case.faults.iter().any(|fault| fault.what == FaultKind::FailingFsync);
    !lists(BLOCKING, config.lock) && !fills_memory && !stays_read_only && (syncs || !case.waits_for_fsync())
}

fn choice(config: &RunConfig, name: &str) -> Option<&'static str> {
    let setting = config.lock.family.settings.iter().find(|it| it.name == name)?;
    Some(config.settings.choice(setting))
}

struct Run<'a> {
    case: &'a Case,
    config: RunConfig,
    output: RunOutput,
    analysis: Analysis,
}

pub fn check(case: &Case) -> Outcome {
    let mut config = case.config();
    if !can_recover(case, &config) {
        config.limit = Duration::from_secs(100);
    }
    let output = run(&config);
    if case.seed.is_multiple_of(4) {
        let again = run(&config);
        ensure!(
            output.entries == again.entries && output.engine_digest == again.engine_digest,
            "not deterministic"
        );
    }
    let analysis = analyse(&output.header, &output.entries).map_err(|error| format!("{error:?}"))?;
    let run = Run { case, config, output, analysis };
    run.is_consistent()?;
    run.blames_only_the_guilty()?;
    run.consensus_is_safe()?;
    run.work_resumes()
}

/// Safety.
impl Run<'_> {
    fn is_consistent(&self) -> Outcome {
        if self.config.lock.data == DataPlacement::Elsewhere && self.is_resource_honest() {
            Witness::default().follow(&self.output);
        }
        let verdicts = linearizability::check(&self.output.header, &self.output.entries);
        let disagreement = linearizability::disagreement(verdicts, &self.analysis);
        ensure!(disagreement.is_none(), "{disagreement:?}");
        let (mut open, mut sent) = (BTreeSet::new(), BTreeSet::new());
        for event in self.events() {
            let (Event::Invoke(op) | Event::Ok(op) | Event::Fail(op) | Event::Info(op)) = event else {
                continue;
            };
            let is_change = matches!(op.f, F::Write | F::Charge);
            if let Event::Invoke(_) = event {
                open.insert(op.op);
                ensure!(
                    !is_change || self.resends() || sent.insert((op.worker, op.job)),
                    "sent twice: {op:?}"
                );
            } else {
                ensure!(open.remove(&op.op), "completed twice: {op:?}");
            }
            if is_change && matches!(event, Event::Fail(_)) {
                sent.remove(&(op.worker, op.job));
            }
        }
        Ok(())
    }

    fn blames_only_the_guilty(&self) -> Outcome {
        ensure!(!self.analysis.blame.unexplained, "a finding is unexplained");
        for finding in &self.analysis.findings {
            let is_possible = match finding.blame {
                Blame::ClientBug { bug, .. } => !is_correct(self.config.lock) || self.is_configured(bug),
                Blame::Resource(_) => !self.is_resource_honest(),
                _ => true,
            };
            ensure!(is_possible, "wrong blame {:?} at entry {}", finding.blame, finding.index);
        }
        Ok(())
    }

    /// Returns `true` if the case itself asks a correct client for this behaviour.
    fn is_configured(&self, bug: ClientBug) -> bool {
        let retries = self.case.retry_writes != RetryPolicy::Never;
        match bug {
            ClientBug::RetriedWithoutIdempotence => self.resends(),
            ClientBug::ReleasedWithOpenWrite | ClientBug::OldRead => retries,
            // Without renewal, work can outlast a lease. Only a series of retries can outlast a session.
            ClientBug::Overstayed => {
                self.config.renew_every().is_none() && (retries || !self.output.header.locks[0].by_session)
            }
            // Such a client does not interrupt its work when a renewal is refused.
            ClientBug::StayedAfterLoss => self.config.check() == CheckDepth::BeforeWrite,
            ClientBug::WrongConclusion => choice(&self.config, "etcd_version") == Some("3.4.3"),
            ClientBug::DidNotRead => self.case.restart == RestartPolicy::Redo,
            _ => false,
        }
    }

    fn resends(&self) -> bool {
        (self.case.restart, self.case.retry_writes) != (RestartPolicy::Forget, RetryPolicy::Never)
    }

    /// Returns `true` if the ledger's storage acknowledges only durable changes.
    fn is_resource_honest(&self) -> bool {
        if self.config.lock.data == DataPlacement::Elsewhere {
            return self.case.faults.iter().all(|fault| fault.what != FaultKind::LyingFsync);
        }
        let commit = choice(&self.config, "postgres_synchronous_commit");
        let is_replicated = choice(&self.config, "patroni_synchronous_mode")
            .is_none_or(|mode| mode != "off" && matches!(commit, Some("on" | "remote_apply")));
        self.is_storage_sound() && commit != Some("off") && is_replicated
    }

    fn is_storage_sound(&self) -> bool {
        self.config.trusts_disks() && choice(&self.config, "etcd_version") != Some("3.4.3")
    }

    fn consensus_is_safe(&self) -> Outcome {
        let has_consensus = self.config.lock.family.aims.roles.iter().any(|role| role.name == "leader");
        if has_consensus && self.is_storage_sound() {
            let contract = &self.analysis.contract;
            ensure!(contract.exclusion != Line::Broken, "two owners");
            ensure!(
                contract.tokens != Line::Broken || lists(FLAWED, self.config.lock),
                "tokens do not increase"
            );
        }
        Ok(())
    }

    fn events(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.output.entries.iter().map(|entry| &entry.event)
    }
}

/// Liveness.
impl Run<'_> {
    /// No healthy client waits for ever, and the latecomer finishes its last job.
    fn work_resumes(&self) -> Outcome {
        let impaired = self.impaired();
        // After tokens restart from a lower value, a fence is right to reject every holder.
        let is_fenced_out = self.analysis.counts.token_faults > 0 && self.case.fence.promise().has_bar();
        if !can_recover(self.case, &self.config)
            || is_fenced_out
            || impaired.keys().any(|node| self.needs(node, &impaired))
        {
            return Ok(());
        }
        for (worker, id) in self.output.header.workers.iter().zip(0..) {
            let mut open = BTreeMap::new();
            for event in self.events() {
                match event {
                    // A deadline cancels a call or renewal, which then never completes.
                    Event::Invoke(op) if op.worker == WorkerId(id) && !matches!(op.f, F::Call | F::Renew) => {
                        open.insert(op.op, op.f);
                    }
                    Event::Ok(op) | Event::Fail(op) | Event::Info(op) => {
                        open.remove(&op.op);
                    }
                    Event::Nemesis(Nemesis::Restart { node }) if *node == worker.node => open.clear(),
                    _ => {}
                }
            }
            ensure!(
                open.is_empty() || impaired.contains_key(&*worker.name),
                "{} waits: {open:?}",
                worker.name
            );
        }
        ensure!(self.output.end == RunEnd::Quiescent || !impaired.is_empty(), "the run does not end");
        let last = self.events().rfind(|event| match event {
            Event::GiveUp(it) => it.worker.0 == self.case.clients,
            Event::Ok(op) | Event::Info(op) => op.worker.0 == self.case.clients && op.resource.is_some(),
            _ => false,
        });
        ensure!(matches!(last, Some(Event::Ok(_))), "work does not resume: {last:?}");
        Ok(())
    }

    /// Returns the nodes with a permanent fault that can stop work, each with whether it is entirely silent.
    fn impaired(&self) -> BTreeMap<&str, bool> {
        let mut impaired = BTreeMap::new();
        for (fault, has_fired) in self.case.faults.iter().zip(&self.output.struck) {
            let (Target::Node(node), None, true) = (&fault.target, fault.lasts_ns, has_fired) else {
                continue;
            };
            let is_silent = match fault.what {
                FaultKind::ClockStep { .. }
                | FaultKind::ClockRate { .. }
                | FaultKind::DuplicatePackets { .. }
                | FaultKind::LyingFsync
                | FaultKind::FailingFsync
                | FaultKind::Partition { .. } => continue,
                FaultKind::Pause { .. }
                | FaultKind::Terminate
                | FaultKind::Kill
                | FaultKind::PowerOff
                | FaultKind::Isolate => true,
                _ => false,
            };
            *impaired.entry(node.as_str()).or_default() |= is_silent;
        }
        impaired
    }

    /// Returns `true` if the other clients cannot work without an impaired node.
    fn needs(&self, node: &str, impaired: &BTreeMap<&str, bool>) -> bool {
        let series = node.trim_end_matches(char::is_numeric);
        match series {
            // A slow client can keep its session alive and yet never complete a release.
            "client-" if !impaired[node] => true,
            // A row lock has no lease, so its holder can block the others indefinitely.
            "client-" => self.config.lock.family.aims.points.iter().any(|point| point.name == "row-locked"),
            "downstream" => self.config.workload.calls_downstream,
            "ledger" => self.config.lock.data == DataPlacement::Elsewhere,
            "redis-" if self.case.settings.get("redis_min_replicas") == Some(&2) => true,
            // Each client is pinned to one server.
            _ if self.config.lock.family.name == "etcd-jepsen" => true,
            // A majority can replace a silent server, but not one that still responds to some requests.
            _ => {
                let peers = || self.output.header.nodes.iter().filter(|it| it.starts_with(series));
                !impaired[node]
                    || 2 * peers().filter(|it| impaired.contains_key(it.as_str())).count() >= peers().count()
            }
        }
    }
}
