//! One run, and the facts about it from which a cause is diagnosed.
//!
//! A [`Case`] answers questions such as "which finding is the worst?" or "which faults came before it?" for
//! `advice` and for the reports. A simulated run also knows its settings, and can be run again. A recorded
//! history cannot, so questions about its settings return `None` or `false`.

use std::time::Duration;

use fencepost_checker::analysis::{Availability, Outage};
use fencepost_checker::finding::{Blame, ClientBug, FindingKind};
use fencepost_checker::history::{EndCause, Entry, Event, F, Header, Lock, LockId, Nemesis, NodeId, OpId};
use fencepost_checker::{Analysis, Chronicle, Finding};
use fencepost_models::catalogue;
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::lock::{ClientMisuse, LockInfo};
use fencepost_models::harness::advice::Hazard;
use fencepost_models::harness::run::{RunOutput, run_for_notes};
use fencepost_models::recording::notes::Notes;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::verdict::Verdict;
use fencepost_sim::fault::FaultKind;

use crate::definition::fault::kinds;
use crate::definition::fault::scene::Scene;
use crate::definition::scenario::Row;
use crate::execution::liveness::allowance::startup;
use crate::execution::nodes;
use crate::execution::row::{Liveness, Recovery};
use crate::verdict::attribution::Attribution;
use crate::verdict::safeguards::Safeguards;
use crate::verdict::trial::Baseline;

/// A checked history and, if it is known, the simulation that produced it.
#[derive(Clone, Copy, Debug)]
pub struct Case<'a> {
    /// The workload of the clients.
    pub workload: &'a WorkloadInfo,
    /// The header of the history.
    pub header: &'a Header,
    /// The entries of the history.
    pub entries: &'a [Entry],
    /// The checker's result.
    pub analysis: &'a Analysis,
    /// The simulation, or `None` if the history cannot be run again.
    pub run: Option<Baseline<'a>>,
    /// The availability of the lock.
    pub(crate) availability: Availability,
    /// The liveness of `run`.
    pub(crate) liveness: Option<Liveness>,
    /// The causes of the failure that is being explained, or `None` if no experiment has looked for them.
    pub(crate) attribution: Option<&'a Attribution>,
    /// The longest job that the team declared, which an experiment may have replaced with a shorter one.
    pub(crate) declared_work: Option<Duration>,
}

impl<'a> Case<'a> {
    /// The wait below which an outage is an ordinary handover, in nanoseconds.
    pub(crate) const HANDOVER_NS: u64 = 1_000_000_000;

    /// Creates the case of a history that cannot be run again.
    pub fn recorded(
        workload: &'a WorkloadInfo,
        header: &'a Header,
        entries: &'a [Entry],
        analysis: &'a Analysis,
    ) -> Self {
        let availability = Availability::of(header, entries, 0);
        Case {
            workload,
            header,
            entries,
            analysis,
            run: None,
            availability,
            liveness: None,
            attribution: None,
            declared_work: None,
        }
    }

    /// Creates the case of a simulated run.
    pub fn simulated(run: Baseline<'a>, output: &'a RunOutput) -> Self {
        let (analysis, RunOutput { workload, header, entries, .. }) = (&run.result.analysis, output);
        let liveness = Liveness::of(run.config, output, analysis);
        let availability = liveness.availability;
        let (run, liveness) = (Some(run), Some(liveness));
        Case {
            workload,
            header,
            entries,
            analysis,
            run,
            availability,
            liveness,
            attribution: None,
            declared_work: None,
        }
    }

    /// Returns the finding with this 1-based number, or else the most severe one, together with its number.
    /// Among equally severe findings it prefers the earliest. Returns `None` if the run has no finding.
    pub fn finding(&self, number: Option<usize>) -> Option<(usize, &'a Finding)> {
        let findings = &self.analysis.findings;
        if let Some(found) = number.and_then(|number| Some((number, findings.get(number.checked_sub(1)?)?))) {
            return Some(found);
        }
        // Without a lock, anomalies are everywhere: prefer the shortest example.
        let is_unlocked = |finding: &Finding| self.lock(finding.lock).is_some_and(|lock| !lock.service);
        let chronicle = findings.iter().any(is_unlocked).then(|| Chronicle::of(self.header, self.entries));
        let length_ns = |finding: &Finding| {
            let older = chronicle.as_ref()?.grant(finding.older?)?;
            Some(finding.time_ns.saturating_sub(older.began().time_ns))
        };
        (1..).zip(findings).min_by_key(|(_, finding)| {
            let length_ns = if is_unlocked(finding) { length_ns(finding).unwrap_or(u64::MAX) } else { 0 };
            (severity(finding.kind), length_ns, finding.time_ns, finding.index)
        })
    }

    /// Returns the longest job that a proposed timer must outlast, or `None` if only the history is known.
    pub(crate) fn longest_job(&self) -> Option<Duration> {
        Some(self.declared_work.unwrap_or_default().max(*self.run?.config.work.end()))
    }

    /// Returns `true` if the run is known to be a liveness failure.
    pub(crate) fn fails_liveness(&self) -> bool {
        self.liveness.is_some_and(|liveness| liveness.verdict() == Verdict::Fail)
    }

    /// Returns the outage that calls for an explanation: the one in which a stuck run ended, or else the
    /// longest. That must last at least [`HANDOVER_NS`](Self::HANDOVER_NS), unless the run has stalled.
    pub(crate) fn long_outage(&self) -> Option<Outage> {
        // A recorded history has no verdict on liveness, so a client that waits at its end stands in for one.
        let is_stuck = self
            .liveness
            .map_or(self.analysis.waiting_at_end > 0, |liveness| liveness.recovery == Recovery::Stuck);
        let is_stalled = self.liveness.is_some_and(|liveness| liveness.recovery == Recovery::Stalled);
        let is_long = |outage: &Outage| is_stalled || outage.duration_ns() >= Case::HANDOVER_NS;
        let longest = self.availability.longest.filter(is_long);
        self.availability.open.filter(|_| is_stuck).or(longest)
    }

    /// Returns `true` if a server restarts at `time_ns`, and needs time to load its data.
    pub(crate) fn starts_loading_at(&self, time_ns: u64) -> bool {
        self.run
            .and_then(|run| startup(run.config, self.header, self.until(time_ns)))
            .is_some_and(|loading| loading.start == time_ns)
    }

    /// Returns the application's misuse of its library, if it is known.
    pub(crate) fn misuse(&self) -> Option<ClientMisuse> {
        self.run?.config.misuse()
    }

    /// Returns the application's mistake, if it is known.
    pub fn mistake(&self) -> Option<Mistake> {
        self.run?.config.mistake()
    }

    /// Returns `true` if the application causes this finding with any lock, as by computing until its next
    /// check.
    pub(crate) fn is_due_to_application(&self, finding: &Finding) -> bool {
        self.run.is_some_and(|run| super::application_cause(run.config, finding).is_some())
    }

    /// Returns the node that a fault hits if that node takes no part in the run, so that the fault has no
    /// effect.
    pub(crate) fn idle_target(&self, fault: &Nemesis) -> Option<NodeId> {
        let idle = nodes::idle(self.header, self.workload, self.run.map(|run| run.config.data()));
        nodes::idle_target(self.header, fault, &idle)
    }

    /// Returns `true` if a fault hits an idle node, or a disk or datagrams that its node does not use.
    pub(crate) fn has_no_effect(&self, fault: &Nemesis) -> bool {
        let is_diskless = |node: NodeId| {
            let config = self.run?.config;
            let scene =
                Scene::of_row(Row { lock: config.lock, fence: config.fence, workload: config.workload });
            let (_, info) = scene.node(self.header.nodes.get(node.0 as usize)?)?;
            Some(!info.has_disk)
        };
        // The history does not say which scheduled fault an event belongs to. An event is therefore known to
        // have had no effect only if no scheduled fault of its kind counts as fired.
        let none_fired = |is_of_kind: fn(&FaultKind) -> bool| {
            self.run.is_some_and(|run| {
                let mut faults = run.config.faults.iter().zip(&run.result.fired);
                !faults.any(|(fault, fired)| *fired && is_of_kind(&fault.kind))
            })
        };
        let is_unused = match *fault {
            Nemesis::Disk { node, .. } => is_diskless(node) == Some(true) || none_fired(kinds::is_of_disk),
            Nemesis::Restore { node, .. } => is_diskless(node) == Some(true),
            Nemesis::Links { .. } => none_fired(|kind| {
                use FaultKind::{DuplicatePackets, LosePackets, ReorderPackets, SlowLink};
                matches!(
                    kind,
                    SlowLink { .. } | LosePackets { .. } | DuplicatePackets { .. } | ReorderPackets { .. }
                )
            }),
            _ => false,
        };
        is_unused || self.idle_target(fault).is_some()
    }

    /// Returns the faults up to and including `time_ns`, latest first.
    pub(crate) fn faults_until(&self, time_ns: u64) -> impl Iterator<Item = &'a Nemesis> + use<'a> {
        self.until(time_ns).iter().rev().filter_map(|entry| match &entry.event {
            Event::Nemesis(fault) => Some(fault),
            _ => None,
        })
    }

    /// Returns those of the [`faults_until`](Self::faults_until) `time_ns` that no experiment has shown to be
    /// harmless.
    pub(crate) fn suspects_until(&self, time_ns: u64) -> impl Iterator<Item = &'a Nemesis> + use<'a> {
        let case = *self;
        self.until(time_ns).iter().rev().filter_map(move |entry| match &entry.event {
            Event::Nemesis(fault) if !case.is_cleared(entry) => Some(fault),
            _ => None,
        })
    }

    /// Returns, for each fault of the run's schedule, whether it fired and no experiment has shown it to be
    /// harmless.
    pub(crate) fn needed_faults(&self) -> Vec<bool> {
        let is_harmless =
            |fault| self.attribution.is_some_and(|attribution| attribution.harmless.contains(fault));
        let faults = self.run.iter().flat_map(|run| run.config.faults.iter().zip(&run.result.fired));
        faults.map(|(fault, has_fired)| *has_fired && !is_harmless(fault)).collect()
    }

    /// Returns `true` if experiments have shown that the entry is the effect of a harmless fault.
    pub(crate) fn is_cleared(&self, entry: &Entry) -> bool {
        self.attribution.is_some_and(|attribution| attribution.clears(entry))
    }

    /// Runs the simulation again to collect the notes of its models. A history alone has none.
    pub(crate) fn notes(&self) -> Notes {
        self.run.map(|run| run_for_notes(run.config)).unwrap_or_default()
    }

    /// Returns `true` if another acquire overwrote the finding's older grant before that had ended.
    pub(crate) fn is_takeover(&self, finding: &Finding) -> bool {
        let is_acquire = |op| operation_kind(self.entries, op) == Some(F::Acquire);
        self.has(|event| {
            matches!(event, Event::End(end)
                if Some(end.hold) == finding.older && end.cause == EndCause::Extended && end.by.op.is_some_and(is_acquire))
        })
    }

    /// Returns `true` if the client's read is outdated because its renewal acquired the lock again.
    ///
    /// The client reads, its lease expires, and a renewal then creates a new grant. The checker sees a read
    /// before that grant, although the application did read under the lock.
    pub fn is_retaken(&self, finding: &Finding) -> bool {
        is_retaken(self.entries, finding)
    }

    /// Returns `true` if the blamed client accepted a grant whose lease had ended by the time of the
    /// response.
    pub fn is_late_grant(&self, finding: &Finding) -> bool {
        is_late_grant(self.entries, finding)
    }

    /// Returns the entries up to and including `time_ns`.
    pub(crate) fn until(&self, time_ns: u64) -> &'a [Entry] {
        &self.entries[..self.entries.partition_point(|entry| entry.time_ns <= time_ns)]
    }

    /// Returns `true` if a node is part of the lock service.
    pub(crate) fn is_server(&self, node: NodeId) -> bool {
        nodes::is_server(self.header, node)
    }

    /// Returns `true` for the ledger and the downstream service, which take no part in obtaining the lock.
    pub(crate) fn is_resource(&self, node: NodeId) -> bool {
        nodes::is_resource(self.header, node)
    }

    /// Returns `true` if any event of the history passes `test`.
    pub(crate) fn has(&self, test: impl Fn(&Event) -> bool) -> bool {
        self.entries.iter().any(|entry| test(&entry.event))
    }

    /// Returns the modelled lock. For a library, that is the lock on which it runs.
    pub(crate) fn model(&self) -> Option<&'static LockInfo> {
        self.run.map(|run| catalogue::base_lock(run.config.lock))
    }

    /// Returns the value of a parameter as written, or `None` if it is unknown or belongs to another lock.
    pub(crate) fn parameter(&self, name: &str) -> Option<&'a str> {
        self.run?.parameter(name)
    }

    /// Returns the header's description of a lock. `None` selects the first lock.
    pub(crate) fn lock(&self, lock: Option<LockId>) -> Option<&'a Lock> {
        self.header.locks.get(lock.unwrap_or_default().0 as usize)
    }

    /// Returns `true` if the lock expires a fixed time after each grant or renewal, and `false` if it lasts
    /// as long as a session or has no expiry. A lock that the header does not describe counts as a lease.
    pub(crate) fn is_lease(&self, lock: Option<LockId>) -> bool {
        self.lock(lock).is_none_or(|lock| lock.ttl_ns > 0 && !lock.by_session)
    }

    /// Returns the name of the setting that ends an idle session, if the lock has one.
    pub(crate) fn idle_setting(&self) -> Option<&'static str> {
        self.run?.config.lock.profile().idle_setting.map(|setting| setting.name)
    }

    /// Returns the lock with its settings, or `None` if only the history is known.
    pub(crate) fn safeguards(&self) -> Option<Safeguards<'a>> {
        self.run.map(|run| Safeguards {
            lock: run.config.lock,
            parameters: run.scenario.parameters_of(run.config.lock),
        })
    }

    /// Returns `true` if one of the run's settings could prevent the hazard, and does not.
    pub(crate) fn is_exposed_to(&self, hazard: Hazard) -> bool {
        self.safeguards().is_some_and(|safeguards| safeguards.is_exposed_to(hazard))
    }

    /// Returns `true` if a grant counts only once a replica has it.
    pub(crate) fn waits_for_replica(&self) -> bool {
        self.safeguards().is_some_and(|safeguards| {
            safeguards.lock.profile().waits_for_replica || safeguards.prevents(Hazard::AsyncReplication)
        })
    }

    /// Returns a case whose explanations leave out the faults that `attribution` has cleared.
    pub(crate) fn attributed(&self, attribution: &'a Attribution) -> Case<'a> {
        Case { attribution: Some(attribution), ..*self }
    }
}

/// See [`Case::is_retaken`].
pub fn is_retaken(entries: &[Entry], finding: &Finding) -> bool {
    let is_renewal = |op| operation_kind(entries, op) == Some(F::Renew);
    let is_retaking = |entry: &Entry| {
        matches!(&entry.event, Event::Grant(tenure)
            if [finding.older, finding.newer].contains(&Some(tenure.hold)) && tenure.by.op.is_some_and(is_renewal))
    };
    matches!(finding.blame, Blame::ClientBug { bug: ClientBug::ReadBeforeLock, .. })
        && entries.iter().any(is_retaking)
}

/// See [`Case::is_late_grant`].
pub fn is_late_grant(entries: &[Entry], finding: &Finding) -> bool {
    let Blame::ClientBug { of, bug: ClientBug::WrongConclusion } = finding.blame else { return false };
    entries.iter().any(|entry| {
        matches!(&entry.event, Event::Ok(op)
            if (op.f, op.worker) == (F::Acquire, of)
                && [finding.older, finding.newer].contains(&op.hold)
                && op.deadline_ns.is_some_and(|ns| ns <= entry.time_ns))
    })
}

/// Returns the kind of an operation, such as an acquire, or `None` if the history lacks its invocation.
pub fn operation_kind(entries: &[Entry], op: OpId) -> Option<F> {
    entries.iter().find_map(|entry| match &entry.event {
        Event::Invoke(invocation) if invocation.op == op => Some(invocation.f),
        _ => None,
    })
}

/// Ranks a kind of finding. 0 is the most severe: wrong final data comes before an overwritten update, which
/// may have been restored, and that before an overlap, which may have harmed nothing.
fn severity(kind: FindingKind) -> u8 {
    match kind {
        FindingKind::LostDebit | FindingKind::DoubleDebit => 0,
        FindingKind::PhantomDebit | FindingKind::SumMismatch => 1,
        FindingKind::DestroyedUpdate => 2,
        FindingKind::Overlap => 3,
    }
}
