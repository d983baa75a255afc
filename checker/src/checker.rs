//! The single-pass checker, which dispatches each entry to the views it affects.

mod beliefs;
mod chronicler;
mod client;
mod nemesis;
mod resource;
mod service;
mod totals;

use crate::analysis::{Analysis, Counts};
use crate::contradiction::Consistency;
use crate::contradiction::Contradiction;
use crate::data::Data;
use crate::data::jobs::Jobs;
use crate::evidence::faults::Faults;
use crate::evidence::grants::{Grants, Slot};
use crate::evidence::guards::Guards;
use crate::evidence::holder::Holder;
use crate::evidence::moment::Moment;
use crate::evidence::operations::Operations;
use crate::evidence::reads::Reads;
use crate::finding::findings::Findings;
use crate::history::{Entry, Event, Header, Hold, Lock, LockId, NodeId, WorkerId};
use crate::lock::Views;
use crate::lock::overhead::LockOverhead;

/// A streaming checker that consumes a history entry by entry and produces an [`Analysis`].
///
/// It retains open operations, open grants and debits rather than entries, so the history need not fit in
/// memory.
///
/// ```
/// # use fencepost_checker::history::{Header, SCHEMA};
/// use fencepost_checker::Checker;
/// # let header = Header {
/// #     schema: SCHEMA.into(), nodes: vec![], workers: vec![], locks: vec![], resources: vec![],
/// # };
/// # let entries = vec![];
///
/// let mut checker = Checker::new(&header);
/// for entry in &entries {
///     checker.push(entry);
/// }
/// let analysis = checker.finish()?;
/// assert_eq!(analysis.counts.double_holders, 0);
/// # Ok::<(), fencepost_checker::Contradiction>(())
/// ```
#[derive(Debug)]
#[must_use = "call `finish` to obtain the analysis"]
pub struct Checker {
    header: Header,
    consistency: Consistency,
    /// The state of each lock, indexed by [`LockId`].
    locks: Vec<Views>,
    grants: Grants,
    operations: Operations,
    data: Data,
    faults: Faults,
    findings: Findings,
    counts: Counts,
    jobs: Jobs,
    /// The latency of each acknowledged acquire.
    acquire_ns: Vec<u64>,
    overhead: LockOverhead,
    /// The longest fault-free round trip so far, which sets the tolerance of the measured intervals.
    round_trip_ns: u64,
    /// The longest fault-free round trip of a read or renewal. Acquires are left out, because the send time of one
    /// can be that of an earlier keepalive.
    request_ns: u64,
    /// The time of the latest entry.
    last_ns: u64,
    reads: Reads,
    guards: Guards,
}

impl Checker {
    /// Creates a checker for the history that `header` describes.
    pub fn new(header: &Header) -> Self {
        let views = |(lock, granularity_ns)| Views::new(LockId(lock), granularity_ns);
        Checker {
            consistency: Consistency::new(header),
            locks: (0..).zip(header.locks.iter().map(|lock| lock.granularity_ns)).map(views).collect(),
            grants: Grants::default(),
            operations: Operations::default(),
            data: Data::new(header),
            faults: Faults::new(header.nodes.len()),
            findings: Findings::default(),
            counts: Counts::default(),
            jobs: Jobs::default(),
            acquire_ns: Vec::new(),
            overhead: LockOverhead::default(),
            round_trip_ns: 0,
            request_ns: 0,
            last_ns: 0,
            reads: Reads::default(),
            guards: Guards::default(),
            header: header.clone(),
        }
    }

    /// Processes the next entry.
    ///
    /// Entries must be ordered by time and index. References to IDs that the header does not declare are
    /// ignored.
    pub fn push(&mut self, entry: &Entry) {
        self.push_line(entry, None);
    }

    /// Processes the next entry, remembering its one-based source `line` for use in a [`Contradiction`].
    pub(crate) fn push_line(&mut self, entry: &Entry, line: Option<u64>) {
        let debits = self.data.lists.observe(&entry.event).unwrap_or_default();
        if self.consistency.push(entry, debits, line) {
            self.jobs.push(&entry.event, debits, &self.data.lists);
            self.dispatch(entry);
        }
    }

    fn dispatch(&mut self, entry: &Entry) {
        let at = Moment::of(entry);
        self.last_ns = self.last_ns.max(entry.time_ns);
        self.overhead.push(&entry.event, entry.time_ns);
        match &entry.event {
            Event::Invoke(op) => self.invoke(op, at),
            Event::Ok(op) => self.acknowledge(op, at),
            Event::Fail(op) => self.fail(op, at),
            Event::Info(op) => self.handle_indeterminate(op, at),

            Event::Grant(tenure) => self.grant(tenure, at),
            Event::Renew(tenure) => self.renew(tenure, at),
            Event::End(end) => self.end(end, at),
            Event::Revive(tenure) => self.set_authority(tenure.lock, tenure.hold, tenure.server, true, at),
            Event::Authority(authority) => {
                let acknowledges = authority.acknowledges;
                self.set_authority(authority.lock, authority.hold, authority.server, acknowledges, at);
            }
            Event::Block(block) => self.block(block, at),

            Event::Believe(belief) => self.handle_belief(belief, at),
            Event::Check(check) => self.check(check, at),
            Event::Lost(lost) => self.learn_of_loss(lost.hold, lost.worker, at),
            Event::Cease(cease) => self.cease(cease, at),
            // Already handled by `self.jobs`.
            Event::Begin(_) | Event::GiveUp(_) => {}

            Event::Apply(apply) => self.apply(apply, at),
            Event::Refuse(refuse) => self.refuse(refuse),
            Event::Recover(recover) => self.recover(recover, at),

            Event::Nemesis(fault) => self.handle_fault(fault, at),
        }
    }

    /// Ends the history at its last entry and returns the analysis.
    ///
    /// # Errors
    ///
    /// Returns the first [`Contradiction`] if the history is inconsistent.
    pub fn finish(self) -> Result<Analysis, Contradiction> {
        let end_ns = self.last_ns;
        self.finish_at(end_ns)
    }

    /// Ends the history at `end_ns`, or at its last entry if that is later, and returns the analysis.
    ///
    /// # Errors
    ///
    /// Returns the first [`Contradiction`] if the history is inconsistent.
    pub fn finish_at(self, end_ns: u64) -> Result<Analysis, Contradiction> {
        self.consistency.finish()?;
        let end_ns = end_ns.max(self.last_ns);
        Ok(self.conclude(Moment::end(end_ns)))
    }

    /// Returns the peak number of grants retained. Used to test the memory bound.
    pub fn most_grants_at_once(&self) -> usize {
        self.grants.most_at_once()
    }

    fn update_all_waiting(&mut self, at: Moment) {
        for lock in (0..).take(self.locks.len()).map(LockId) {
            self.update_waiting(lock, at);
        }
    }

    /// Re-evaluates whether `lock` is stuck or blocked. Both need an owner view, so the lock must have a service.
    fn update_waiting(&mut self, lock: LockId, at: Moment) {
        let Checker { locks, grants, header, faults, .. } = self;
        if !header.locks.get(lock.0 as usize).is_some_and(|lock| lock.service) {
            return;
        }
        let node = |worker: WorkerId| header.workers.get(worker.0 as usize).map(|worker| worker.node);
        let is_paused = |worker: WorkerId| node(worker).is_some_and(|node| faults.is_paused(node));
        let is_unreachable = |worker: WorkerId, server: NodeId| {
            node(worker).is_some_and(|node| faults.is_unreachable(node, server))
        };
        let Views { owners, waiting, .. } = &mut locks[lock.0 as usize];
        waiting.update(grants, owners.current(), is_paused, is_unreachable, at.time_ns);
    }

    /// Returns the slot for `hold`, creating it if needed. Returns `None` if `lock` is undeclared or `hold`
    /// belongs to another lock.
    fn grant_of(&mut self, lock: LockId, hold: Hold, at: Moment) -> Option<Slot> {
        self.locks.get(lock.0 as usize)?;
        let slot = self.grants.get_or_insert(hold, at);
        // A hold belongs to the lock with which it first appeared.
        let known = *self.grants[slot].lock.get_or_insert(lock);
        (known == lock).then_some(slot)
    }

    /// Updates the view and wait meters after a grant changed, and queues the grant for eviction if it is
    /// unused.
    fn settle(&mut self, slot: Slot, at: Moment) {
        if let Some(lock) = self.grants[slot].lock {
            let views = &mut self.locks[lock.0 as usize];
            if self.header.locks[lock.0 as usize].service {
                views.compare(&mut self.grants, slot, at.time_ns);
            }
            self.update_waiting(lock, at);
        }
        if let Some(old) = self.grants.close_if_unused(slot) {
            if let Some(lock) = self.grants[old].lock {
                self.locks[lock.0 as usize].close(&mut self.grants[old], at.time_ns);
            }
            self.grants.forget(old);
        }
    }

    fn holder(&self, worker: WorkerId) -> Holder<'_> {
        Holder::of(&self.header, &self.faults, worker)
    }

    fn lock(&self, lock: LockId) -> Option<&Lock> {
        self.header.locks.get(lock.0 as usize)
    }
}

/// Analyses a whole history that ends with its last entry.
///
/// # Errors
///
/// Returns the first [`Contradiction`] if the history is inconsistent.
pub fn analyse<'a>(
    header: &Header,
    entries: impl IntoIterator<Item = &'a Entry>,
) -> Result<Analysis, Contradiction> {
    let mut checker = Checker::new(header);
    for entry in entries {
        checker.push(entry);
    }
    checker.finish()
}
