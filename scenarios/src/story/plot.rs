//! An index of the whole run, for looking up the outcome of an operation, message or fault.
//!
//! A story is written in one pass, but a line often depends on what happens later: a request that is answered at
//! once needs no line of its own, and a delayed message is described with its time of arrival. [`Plot`] answers
//! such questions.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use fencepost_checker::Chronicle;
use fencepost_checker::history::{
    DebitId, EndCause, Entry, Event, F, Header, Hold, LockId, Nemesis, NodeId, Op, OpId, Value, WorkerId,
    compact,
};
use fencepost_models::recording::notes::Notes;
use fencepost_models::workload::{Words, WorkloadInfo};
use fencepost_reports::wording::debits;

use super::cast::Cast;
use super::servers::{Design, Servers};
use crate::story::cluster::Cluster;
use crate::verdict::{Case, Stall};

/// Events less than this far apart count as simultaneous. For example, such a response shares a line with its request.
pub(super) const AT_ONCE_NS: u64 = 50_000_000;

/// The facts about a run that are computed before narration starts.
pub(super) struct Plot<'a> {
    pub(super) cast: Cast<'a>,
    pub(super) workload: &'a WorkloadInfo,
    header: &'a Header,
    pub(super) chronicle: Chronicle,
    pub(super) entries: &'a [Entry],
    pub(super) case: Case<'a>,
    /// The outage that calls for an explanation.
    pub(super) stall: Option<Stall>,
    /// The reports of the servers, if there are several and they were observed.
    pub(super) servers: Option<Servers<'a>>,
    lifecycles: BTreeMap<OpId, Lifecycle<'a>>,
    notes: OnceCell<Notes>,
}

/// The lifecycle of one operation.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lifecycle<'a> {
    pub(super) op: Option<&'a Op>,
    pub(super) invoked_ns: Option<u64>,
    /// The time at which a resource or lock service first executed or rejected it.
    pub(super) handled_ns: Option<u64>,
    /// The server that first granted a lock for it.
    pub(super) granted_by: Option<NodeId>,
    /// Whether it is a read that saw an outdated snapshot of its own transaction.
    pub(super) is_from_snapshot: bool,
    pub(super) completed_ns: Option<u64>,
    pub(super) outcome: Option<OpOutcome>,
}

/// The result of an operation, as its client saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OpOutcome {
    Done,
    Failed,
    Unknown,
}

impl Lifecycle<'_> {
    /// Returns `true` if it was handled within [`AT_ONCE_NS`] of its invocation.
    pub(super) fn was_prompt(&self) -> bool {
        match (self.invoked_ns, self.handled_ns) {
            (Some(invoked_ns), Some(handled_ns)) => handled_ns.saturating_sub(invoked_ns) < AT_ONCE_NS,
            _ => false,
        }
    }

    /// Returns `true` if it succeeded, and its client knew so less than [`AT_ONCE_NS`] after `time_ns`.
    pub(super) fn is_acknowledged_at(&self, time_ns: u64) -> bool {
        self.outcome == Some(OpOutcome::Done)
            && self.completed_ns.is_some_and(|completed_ns| completed_ns.saturating_sub(time_ns) < AT_ONCE_NS)
    }

    /// Returns the nanoseconds from its invocation to `now_ns`, or `None` if the history has no invocation.
    pub(super) fn elapsed_ns(&self, now_ns: u64) -> Option<u64> {
        self.invoked_ns.map(|invoked_ns| now_ns.saturating_sub(invoked_ns))
    }

    /// Returns `true` if it completed within [`AT_ONCE_NS`] of being handled.
    pub(super) fn completed_promptly(&self) -> bool {
        match (self.handled_ns, self.completed_ns) {
            (Some(handled_ns), Some(completed_ns)) => completed_ns.saturating_sub(handled_ns) < AT_ONCE_NS,
            _ => false,
        }
    }
}

impl<'a> Plot<'a> {
    /// Indexes a run. `stalled` is the same run, with the causes of its outage in place of those of its finding.
    pub(super) fn new(case: Case<'a>, stalled: &Case<'a>, cluster: Option<&'a Cluster>) -> Self {
        let Case { header, entries, workload, .. } = case;
        let lifecycles = lifecycles(entries);
        let servers = cluster.and_then(Servers::of);
        let cast = Cast::new(header, entries, servers.is_some());
        let mut chronicle = Chronicle::of(header, entries);
        // A grant that no client learnt of belongs to the client whose request caused it.
        for grant in chronicle.grants.iter_mut().filter(|grant| grant.worker.is_none()) {
            let began = entries.get(entries.partition_point(|entry| entry.index < grant.began().index));
            let request = began.and_then(|entry| handled_by(&entry.event));
            let invocation = request.and_then(|op| lifecycles.get(&op)?.op);
            grant.worker = invocation.map(|op| op.worker);
        }
        let stall = Stall::of(stalled, &chronicle);
        Plot {
            servers,
            cast,
            workload,
            header,
            chronicle,
            entries,
            case,
            stall,
            lifecycles,
            notes: OnceCell::new(),
        }
    }

    /// Returns `true` if a fault began or ended at the instant of an entry.
    pub(super) fn follows_fault(&self, entry: &Entry) -> bool {
        let mut simultaneous =
            self.entries_before(entry).iter().rev().take_while(|other| other.time_ns == entry.time_ns);
        simultaneous.any(|other| matches!(other.event, Event::Nemesis(_)))
    }

    /// Returns the notes of the run's models. Collecting them costs a simulation, which most stories do not need.
    pub(super) fn notes(&self) -> &Notes {
        self.notes.get_or_init(|| self.case.notes())
    }

    /// Returns `true` if the lock's library reports a suspended connection before a lost one.
    pub(super) fn reports_suspension(&self) -> bool {
        self.case.run.is_some_and(|run| run.config.lock.reports_suspension())
    }

    /// Returns how the servers share the lock, if there are several and they were observed.
    pub(super) fn design(&self) -> Option<Design> {
        self.servers.as_ref().map(|servers| servers.design)
    }

    /// Returns `true` if `op` is an acquire.
    pub(super) fn is_acquire(&self, op: Option<OpId>) -> bool {
        op.and_then(|op| self.lifecycle(op).op).is_some_and(|op| op.f == F::Acquire)
    }

    /// Returns the history up to, but without, `entry`.
    pub(super) fn entries_before(&self, entry: &Entry) -> &'a [Entry] {
        &self.entries[..self.entries.partition_point(|other| other.index < entry.index)]
    }

    fn entries_after(&self, entry: &Entry) -> impl Iterator<Item = &Entry> {
        self.entries[self.entries.partition_point(|other| other.index <= entry.index)..].iter()
    }

    /// Returns the time of the first successful acquire after `entry`.
    pub(super) fn next_acquire_ns(&self, entry: &Entry) -> Option<u64> {
        self.entries_after(entry)
            .find(|later| matches!(&later.event, Event::Ok(op) if op.f == F::Acquire))
            .map(|later| later.time_ns)
    }

    /// Returns `true` if `worker` releases or abandons `lock` later in the same instant as `entry`.
    pub(super) fn stops_holding_at(&self, entry: &Entry, worker: WorkerId, lock: LockId) -> bool {
        let mut simultaneous = self.entries_after(entry).take_while(|later| later.time_ns == entry.time_ns);
        simultaneous.any(|later| match &later.event {
            Event::Invoke(op) => (op.f, op.worker, op.lock) == (F::Release, worker, Some(lock)),
            Event::Cease(cease) => (cease.worker, cease.lock) == (worker, lock),
            _ => false,
        })
    }

    /// Returns the time at which the service finally ended a grant.
    pub(super) fn end_ns(&self, hold: Hold) -> Option<u64> {
        let last_tenure = self.chronicle.grant(hold)?.owned.last()?;
        let (end, _) = last_tenure.to?;
        Some(end.time_ns)
    }

    /// Formats the debits of a record or write. A long list shows only its end.
    pub(super) fn listed(&self, ids: &[DebitId]) -> String {
        match compact::tail(ids).filter(|_| self.header.schema == compact::SCHEMA) {
            Some(tail) => format!("ending with {}", debits(tail)),
            None => debits(ids),
        }
    }

    /// Returns the workload's vocabulary.
    pub(super) fn words(&self) -> &'a Words {
        &self.workload.words
    }

    /// Returns the lifecycle of `op`, which is empty if the history does not mention it.
    pub(super) fn lifecycle(&self, op: OpId) -> Lifecycle<'a> {
        self.lifecycles.get(&op).copied().unwrap_or_default()
    }

    /// Returns the delivery time of the message that the entry at `position` holds back, or `None` if it never arrives.
    pub(super) fn arrival_ns(
        &self,
        position: usize,
        from: NodeId,
        to: NodeId,
        op: Option<OpId>,
    ) -> Option<u64> {
        let arrives = Nemesis::DeliverMessage { from, to, op };
        let later = self.entries.get(position..).unwrap_or_default();
        let arrival =
            later.iter().find(|entry| matches!(&entry.event, Event::Nemesis(fault) if *fault == arrives));
        arrival.map(|entry| entry.time_ns)
    }

    /// Returns the links of one partition, or of its healing, which the history records as one fault per link.
    ///
    /// These are the consecutive, simultaneous faults from `position` on for which `link_of` returns a link. The
    /// result is empty if `position` is not the first of its group.
    pub(super) fn simultaneous_links(
        &self,
        position: usize,
        link_of: fn(&Nemesis) -> Option<(NodeId, NodeId)>,
    ) -> Vec<(NodeId, NodeId)> {
        let link_at = |entry: &Entry, time_ns: u64| match &entry.event {
            Event::Nemesis(fault) if entry.time_ns == time_ns => link_of(fault),
            _ => None,
        };
        let Some(first) = self.entries.get(position) else { return Vec::new() };
        // The service may become unavailable between two cuts of one partition.
        let is_not_block = |entry: &&Entry| !matches!(entry.event, Event::Block(_));
        let before = self.entries[..position].iter().rfind(is_not_block);
        if before.is_some_and(|before| link_at(before, first.time_ns).is_some()) {
            return Vec::new();
        }
        let later = self.entries.get(position..).unwrap_or_default();
        later.iter().filter(is_not_block).map_while(|entry| link_at(entry, first.time_ns)).collect()
    }

    /// Finds the successor of `server`: the next other server to grant the lock, or else the last one that
    /// did.
    pub(super) fn replacement(&self, server: NodeId, lock: LockId, entry: &Entry) -> Option<NodeId> {
        let other_granter = |other: &Entry| match &other.event {
            Event::Grant(tenure) if tenure.lock == lock && tenure.server != server => Some(tenure.server),
            _ => None,
        };
        let (before, after) = self.entries.split_at(self.entries_before(entry).len());
        after.iter().find_map(other_granter).or_else(|| before.iter().rev().find_map(other_granter))
    }

    fn entries_at(&self, time_ns: u64) -> impl Iterator<Item = &Entry> {
        let first = self.entries.partition_point(|entry| entry.time_ns < time_ns);
        self.entries[first..].iter().take_while(move |entry| entry.time_ns == time_ns)
    }

    /// Returns `true` if a machine dies at this instant, or restarts and finds out what it has lost.
    pub(super) fn loses_memory_at(&self, machine: NodeId, time_ns: u64) -> bool {
        use Nemesis::{Kill, PowerOff, Restart};
        self.entries_at(time_ns).any(|entry| match entry.event {
            Event::Nemesis(Kill { node } | PowerOff { node } | Restart { node }) => node == machine,
            _ => false,
        })
    }

    /// Returns `true` if a write under `hold` and its release both take effect at `time_ns`, as in a commit.
    pub(super) fn commits_at(&self, hold: Option<Hold>, time_ns: u64) -> bool {
        let writes = |entry: &Entry| match &entry.event {
            Event::Apply(apply) => apply.f != F::Read && apply.hold == hold,
            _ => false,
        };
        let ends = |entry: &Entry| match &entry.event {
            Event::End(end) => end.cause == EndCause::Released && Some(end.hold) == hold,
            _ => false,
        };
        self.entries_at(time_ns).any(writes) && self.entries_at(time_ns).any(ends)
    }

    /// Returns `true` if a lock-delay starts at `time_ns` because a tenure ended without a release.
    pub(super) fn begins_delay_at(&self, lock: LockId, time_ns: u64) -> bool {
        let has_delay = self.cast.lock(Some(lock)).is_some_and(|lock| lock.lock_delay_ns > 0);
        let first = self.entries.partition_point(|entry| entry.time_ns < time_ns.saturating_sub(AT_ONCE_NS));
        let mut recent = self.entries[first..].iter().take_while(|entry| entry.time_ns <= time_ns);
        let ends_without_release = |entry: &Entry| match &entry.event {
            Event::End(end) => end.lock == lock && end.cause != EndCause::Released,
            _ => false,
        };
        has_delay && recent.any(ends_without_release)
    }

    /// Returns the debit that `op` writes or charges.
    pub(super) fn debit(&self, op: OpId) -> Option<DebitId> {
        let value = self.lifecycle(op).op?.value.as_ref()?;
        match value {
            Value::Write(write) => Some(write.debit.id),
            Value::Charge(charge) => Some(charge.debit.id),
            Value::Record(_) | Value::Charged(_) => None,
        }
    }

    /// Returns `true` if the debit is acknowledged or read at any point in the run.
    pub(super) fn is_observed(&self, debit: DebitId) -> bool {
        self.chronicle.debits.get(&debit).is_some_and(|fate| fate.is_confirmed || fate.was_read)
    }

    /// Returns the worker that received a grant.
    pub(super) fn worker_of(&self, hold: Hold) -> Option<WorkerId> {
        self.chronicle.grant(hold)?.worker
    }
}

/// Collects the lifecycle of each operation. If a stage is recorded several times, the first counts.
fn lifecycles(entries: &[Entry]) -> BTreeMap<OpId, Lifecycle<'_>> {
    let mut lifecycles: BTreeMap<OpId, Lifecycle<'_>> = BTreeMap::new();
    for entry in entries {
        let time_ns = entry.time_ns;
        let mut complete = |op: &Op, outcome| {
            let lifecycle = lifecycles.entry(op.op).or_default();
            lifecycle.completed_ns.get_or_insert(time_ns);
            lifecycle.outcome.get_or_insert(outcome);
        };
        match &entry.event {
            Event::Ok(op) => complete(op, OpOutcome::Done),
            Event::Fail(op) => complete(op, OpOutcome::Failed),
            Event::Info(op) => complete(op, OpOutcome::Unknown),
            Event::Invoke(op) => {
                let lifecycle = lifecycles.entry(op.op).or_default();
                lifecycle.op.get_or_insert(op);
                lifecycle.invoked_ns.get_or_insert(time_ns);
            }
            event => {
                let Some(op) = handled_by(event) else { continue };
                let lifecycle = lifecycles.entry(op).or_default();
                lifecycle.handled_ns.get_or_insert(time_ns);
                lifecycle.is_from_snapshot |=
                    matches!(event, Event::Apply(apply) if apply.snapshot_version().is_some());
                if let Event::Grant(tenure) = event {
                    lifecycle.granted_by.get_or_insert(tenure.server);
                }
            }
        }
    }
    lifecycles
}

/// Returns the display name of an operation type.
pub(super) fn noun(f: F) -> &'static str {
    match f {
        F::Acquire => "acquire request",
        F::Renew => "renewal",
        F::Release => "release",
        F::Read => "read",
        F::Write => "write",
        F::Charge => "charge",
        F::Call => "call",
    }
}

/// Returns the operation that a server or resource executed or rejected in `event`.
fn handled_by(event: &Event) -> Option<OpId> {
    match event {
        Event::Apply(apply) => Some(apply.op),
        Event::Refuse(refuse) => Some(refuse.op),
        Event::Grant(tenure) | Event::Renew(tenure) => tenure.by.op,
        Event::End(end) => end.by.op,
        _ => None,
    }
}
