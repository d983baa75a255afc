//! The properties of every run. `flaws.rs` and `causes.rs` state which blames are possible.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{Blame, Finding, ResourceFault};
use fencepost_checker::history::{Entry, Event, F, Nemesis, Op, RestartPolicy, RetryPolicy, WorkerId};
use fencepost_checker::proof::Facts;
use fencepost_checker::{Analysis, analyse, linearizability};
use fencepost_models::base::policy::{Reconnect, Resends};
use fencepost_models::base::rpc::NoReply;
use fencepost_models::catalogue::facts::{ServerFaults, facts};
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{FaultKind, Target};

use super::case::{Case, RECOVERED};
use super::causes::{Causes, Place, choice};
use super::flaws::{Flaw, flaws};
use crate::proof::agrees_with;
use crate::support::Witness;

type PropertyResult = Result<(), String>;

macro_rules! ensure {
    ($holds:expr, $($message:tt)+) => {
        if !$holds {
            return Err(format!($($message)+));
        }
    };
}

/// Returns `false` if the lock or its settings can stop work for ever, even without a permanent fault.
fn can_recover(case: &Case, config: &RunConfig) -> bool {
    let fills_memory = match choice(config, "redis_maxmemory") {
        Some("full") => config.lock.family.name != "redis-managed",
        policy => policy == Some("noeviction"),
    };
    let count = |name| {
        let setting = config.lock.family.settings.iter().find(|setting| setting.name == name);
        setting.map(|setting| config.settings.count(setting))
    };
    let lacks_replicas = count("redis_replicas").is_some_and(|all| count("redis_min_replicas") > Some(all));
    let persistence = choice(config, "redis_persistence");
    let syncs = matches!(persistence, Some("always" | "everysec"));
    // Redis rejects writes until a background fsync succeeds, and starts none without a write.
    let stays_read_only = persistence == Some("everysec")
        && case.faults.iter().any(|fault| fault.kind == FaultKind::FailingFsync);
    !flaws(config.lock).contains(&Flaw::Blocks)
        && !fills_memory
        && !lacks_replicas
        && !stays_read_only
        && (syncs || !case.waits_for_fsync())
}

struct Run<'a> {
    case: &'a Case,
    config: &'a RunConfig,
    causes: Causes<'a>,
    output: RunOutput,
    analysis: Analysis,
}

pub fn check(case: &Case) -> PropertyResult {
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
    let causes = Causes::of(&config, &output, &case.latecomer());
    let run = Run { case, config: &config, causes, output, analysis };
    run.is_consistent()?;
    run.blames_only_the_guilty()?;
    run.guarantees_hold()?;
    if !run.causes.has_faulty_ledger() {
        let facts = facts(&config, ServerFaults::of(&config));
        // To a client that nothing else protects, a stale read looks like a rollback. A proof must withstand it.
        let data_can_roll_back =
            facts.data_can_roll_back || run.has_read_of_deposed_primary() && !facts.is_safe();
        agrees_with(Facts { data_can_roll_back, ..facts }, &run.output, &run.analysis)?;
    }
    run.work_resumes()
}

/// Safety.
impl Run<'_> {
    fn is_consistent(&self) -> PropertyResult {
        if self.config.data() == DataPlacement::Separate && !self.causes.can_lose_data() {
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

    fn blames_only_the_guilty(&self) -> PropertyResult {
        ensure!(!self.analysis.blame.unexplained, "a finding is unexplained");
        for Finding { blame, assumption, also, index, .. } in &self.analysis.findings {
            // A holder without a violated assumption is one whose renewals were refused.
            let is_refused = (*blame, *assumption) == (Blame::Holder, None);
            let is_stale_read =
                *blame == Blame::Resource(ResourceFault::LostWrite) && self.has_read_of_deposed_primary();
            ensure!(
                if is_refused {
                    self.has_refused_renewal()
                } else {
                    is_stale_read || self.causes.allow(*blame, *assumption)
                },
                "wrong blame {blame:?} ({assumption:?}) at entry {index}"
            );
            for (_, blame) in also {
                ensure!(self.causes.allow(*blame, None), "wrong secondary blame {blame:?} at entry {index}");
            }
        }
        Ok(())
    }

    /// Returns `true` if a server responded to a renewal with an error.
    fn has_refused_renewal(&self) -> bool {
        let silences = [NoReply::TimedOut, NoReply::Disconnected, NoReply::NotSent].map(NoReply::message);
        self.events().any(|event| match event {
            Event::Info(Op { f: F::Renew, error: Some(error), .. }) => !silences.contains(&error.as_str()),
            _ => false,
        })
    }

    fn resends(&self) -> bool {
        (self.case.restart, self.case.retry_writes) != (RestartPolicy::Forget, RetryPolicy::Never)
    }

    /// A broken guarantee needs a cause even if it leads to no finding.
    fn guarantees_hold(&self) -> PropertyResult {
        let contract = &self.analysis.contract;
        let makes_tokens = flaws(self.config.lock).iter().any(|flaw| matches!(flaw, Flaw::ClientTokens(_)));
        ensure!(contract.exclusion != Line::Broken || self.causes.can_diverge(), "two owners");
        ensure!(contract.tenure != Line::Broken || self.causes.can_end_early(), "a grant ends early");
        ensure!(contract.truth != Line::Broken || self.causes.can_report_falsely(), "a success is false");
        ensure!(contract.delay != Line::Broken || self.causes.can_cut_delay(), "a lock-delay is cut short");
        ensure!(
            contract.tokens != Line::Broken || makes_tokens || self.causes.can_reuse_tokens(),
            "tokens do not increase"
        );
        ensure!(
            contract.resource != Line::Broken
                || self.causes.can_lose_data()
                || self.has_read_of_deposed_primary()
                // A deposed primary can grant the lock again, which its successor cannot know.
                || self.config.data() == DataPlacement::WithLock && contract.exclusion == Line::Broken,
            "the resource is faulty"
        );
        Ok(())
    }

    /// Returns `true` if a replaced primary served a read from its old data. Synchronous replication stops only its writes.
    fn has_read_of_deposed_primary(&self) -> bool {
        let is_detour = |entries: &[Entry]| match [&entries[0].event, &entries[1].event, &entries[2].event] {
            [Event::Recover(old), Event::Apply(read), Event::Recover(new)] => read.f == F::Read && old != new,
            _ => false,
        };
        self.causes.can_diverge() && self.output.entries.windows(3).any(is_detour)
    }

    fn events(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.output.entries.iter().map(|entry| &entry.event)
    }
}

/// Liveness.
impl Run<'_> {
    /// No healthy client waits for ever, and the latecomer finishes its last job.
    fn work_resumes(&self) -> PropertyResult {
        let impaired = self.impaired();
        // After tokens restart from a lower value, a fence is right to reject every holder.
        let is_fenced_out = self.analysis.counts.token_faults > 0 && self.case.fence.promise().has_bar();
        if !can_recover(self.case, self.config)
            || is_fenced_out
            || self.has_reopened_slot()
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
                open.is_empty() || impaired.contains_key(&*worker.name) || self.is_stranded(id, &impaired),
                "{} waits: {open:?}",
                worker.name
            );
        }
        ensure!(self.output.end == RunEnd::Quiescent || !impaired.is_empty(), "the run does not end");
        if self.may_lose_its_only_attempt(&impaired) {
            return Ok(());
        }
        let last = self.events().rfind(|event| match event {
            Event::GiveUp(give_up) => give_up.worker.0 == self.case.clients,
            Event::Ok(op) | Event::Info(op) => op.worker.0 == self.case.clients && op.resource.is_some(),
            _ => false,
        });
        ensure!(matches!(last, Some(Event::Ok(_))), "work does not resume: {last:?}");
        Ok(())
    }

    /// Returns `true` if the slot is still being migrated at the end, although the operator has abandoned that. A delayed
    /// `SETSLOT MIGRATING` opens it again after the operator has left.
    fn has_reopened_slot(&self) -> bool {
        let last_error = self.events().rev().find_map(|event| match event {
            Event::Fail(op) | Event::Info(op) if op.f == F::Acquire => op.error.as_ref(),
            _ => None,
        });
        choice(self.config, "cluster_migration") == Some("abandoned")
            && self.causes.fired.iter().any(|(place, _)| *place == Place::Server)
            && last_error
                .is_some_and(|error| error.starts_with("TRYAGAIN") || error.ends_with("cluster redirections"))
    }

    /// Returns `true` if a client cannot leave a server that has failed for good, although another has replaced it.
    fn is_stranded(&self, worker: u32, impaired: &BTreeMap<&str, bool>) -> bool {
        let has_fixed_address = worker == 0 && self.config.lock.has_stale_address();
        // These drivers keep their one connection after a timeout. The latecomer connects after the failover.
        let keeps_connection = worker < self.case.clients
            && matches!(self.config.request_policy().reconnect, Reconnect::Queues(_) | Reconnect::Replays(_));
        has_fixed_address && impaired.contains_key("redis-1")
            || keeps_connection
                && ["redis-", "shard-"]
                    .iter()
                    .any(|series| impaired.keys().any(|node| node.starts_with(series)))
    }

    /// Returns `true` if the latecomer is Jepsen's client, which is pinned to one server and does not retry, and that
    /// server is impaired or any server exits while the latecomer runs.
    fn may_lose_its_only_attempt(&self, impaired: &BTreeMap<&str, bool>) -> bool {
        if self.config.lock.family.name != "etcd-jepsen" {
            return false;
        }
        let servers =
            Vec::from_iter(self.output.header.nodes.iter().filter(|node| node.starts_with("etcd-")));
        let own = servers[self.case.clients as usize % servers.len()];
        let mut late =
            self.output.entries.iter().filter(|entry| u128::from(entry.time_ns) >= RECOVERED.as_nanos());
        impaired.contains_key(own.as_str())
            || late.any(|entry| matches!(entry.event, Event::Nemesis(Nemesis::FsyncFailed { .. })))
    }

    /// Returns `true` if a Redlock client waits too long for `silent` servers to finish its work. These clients wait
    /// for every server, with their driver's timeout.
    fn is_held_up_by(&self, silent: u32) -> bool {
        let timeout = self.config.request_timeout();
        let with_resends = match self.config.request_policy().resends {
            Resends::All(resends, _) => timeout * (1 + resends),
            _ => timeout,
        };
        // Redlock deducts 1 % of the lease, and 2 ms, for clock drift.
        let validity = self.config.lease * 99 / 100 - Duration::from_millis(2);
        match self.case.lock.as_str() {
            // The lease is over before the votes are counted.
            "redlock-rb" => with_resends * silent >= validity,
            "redlock-node" | "redsync" if timeout >= validity => true,
            // `Unlock` has no deadline, so the latecomer waits once per job.
            "redsync" | "redsync-context-timeout" => {
                (with_resends + timeout) * self.config.jobs >= self.config.limit - RECOVERED
            }
            // Only a failed attempt and its cleanup wait, so the client needs time for a few of each.
            "pottery" => 2 * with_resends > self.config.limit / 4,
            _ => false,
        }
    }

    /// Returns the nodes with a permanent fault that can stop work, each with whether it is entirely silent.
    fn impaired(&self) -> BTreeMap<&str, bool> {
        let mut impaired = BTreeMap::new();
        for (fault, has_fired) in self.case.faults.iter().zip(&self.output.faults_fired) {
            let (Target::Node(node), None, true) = (&fault.target, fault.duration_ns, has_fired) else {
                continue;
            };
            let is_silent = match fault.kind {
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

    /// Returns `true` if the other server of a node's shard has restarted.
    fn has_restarted_replica_of(&self, node: &str) -> bool {
        let partner = match node {
            "redis-1" => "redis-2".to_owned(),
            "redis-2" => "redis-1".to_owned(),
            _ => node.replace("shard-", "shard-replica-"),
        };
        let nodes = &self.output.header.nodes;
        self.events().any(
            |event| matches!(event, Event::Nemesis(Nemesis::Restart { node }) if nodes[node.0 as usize] == partner),
        )
    }

    /// Returns `true` if the other clients cannot work without an impaired node.
    fn needs(&self, node: &str, impaired: &BTreeMap<&str, bool>) -> bool {
        let series = node.trim_end_matches(char::is_numeric);
        match series {
            // A slow client can keep its session alive and yet never complete a release.
            "client-" if !impaired[node] => true,
            // A row lock has no lease, so its holder can block the others indefinitely.
            "client-" => {
                self.config.lock.family.fault_targets.points.iter().any(|point| point.name == "row-locked")
            }
            "downstream" => self.config.workload.calls_downstream,
            "ledger" => self.config.data() == DataPlacement::Separate,
            // No other server of Redlock has the data.
            "redis-"
                if node == "redis-1"
                    && self.config.lock.family.name == "redlock"
                    && self.config.data() != DataPlacement::Separate =>
            {
                true
            }
            // A managed service replaces one silent node.
            "redis-" | "replacement"
                if impaired.len() == 1
                    && (impaired[node] || series == "replacement")
                    && self.output.header.nodes.iter().any(|node| node == "replacement") =>
            {
                false
            }
            "redis-" if self.case.settings.get("redis_min_replicas") == Some(&2) => true,
            // The shard to which the lock moves has one replica, so it confirms no grant without both servers.
            _ if matches!(node, "shard-1" | "shard-replica-1")
                && choice(self.config, "cluster_migration") == Some("completed")
                && (self.config.lock.profile().waits_for_replica
                    || self.case.settings.get("redis_min_replicas") > Some(&0)) =>
            {
                true
            }
            // A replica that has not synchronised since it restarted never stands for election.
            "shard-" | "redis-"
                if self.config.lock.family.name == "redis-cluster" && self.has_restarted_replica_of(node) =>
            {
                true
            }
            // A majority can replace a silent server, but not one that still responds to some requests.
            _ => {
                let peers = || self.output.header.nodes.iter().filter(|node| node.starts_with(series));
                let failed = peers().filter(|peer| impaired.contains_key(peer.as_str())).count();
                !impaired[node] || 2 * failed >= peers().count() || self.is_held_up_by(failed as u32)
            }
        }
    }
}
