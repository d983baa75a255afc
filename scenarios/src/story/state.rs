//! The state of grants, nodes and fences at the current point of the narration.
//!
//! Ownership and belief come from the checker's chronicle. This module tracks only what the narrative adds,
//! such as each holder's progress, waiting clients and paused nodes.
//!
//! The chronicle covers the whole run, so each query cuts it off at the entry that [`RunState::advance`] has reached.
//! A grant is *reissued* if the service makes it again after its tenure ended, as when a server reverts to an old
//! state. *Grant order* is the order in which grants were last issued.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::chronicle::{BeliefEnd, Chronicle, GrantFate, Moment};
use fencepost_checker::history::{
    CeaseReason, EndCause, Entry, F, Hold, LockId, NodeId, OpId, ResourceId, StopKind, Tenure, WorkerId,
};

/// A snapshot of one grant.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GrantState {
    pub(super) worker: Option<WorkerId>,
    pub(super) lock: Option<LockId>,
    pub(super) token: Option<u64>,
    /// Whether the worker believes that it holds the lock.
    pub(super) believes: bool,
    /// Whether the worker has learnt of the grant since the service last issued it.
    pub(super) is_known: bool,
    /// The time and cause of the end of the tenure, or `None` if it has not ended.
    pub(super) ended: Option<(u64, EndCause)>,
    /// The moment at which the worker learnt of the loss or stopped at its deadline.
    pub(super) learnt: Option<Moment>,
    pub(super) work: Work,
}

/// The deadlines of a grant and the progress made under it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Work {
    /// The expiry according to the worker.
    pub(super) deadline_ns: Option<u64>,
    /// The expiry that the service guarantees: the last grant or renewal plus the TTL.
    pub(super) expires_ns: Option<u64>,
    /// Whether the service granted it without a TTL.
    pub(super) is_endless: bool,
    /// The time of the last successful read.
    pub(super) read_ns: Option<u64>,
    /// The time of the last lease check, and whether it passed.
    pub(super) checked: Option<(u64, bool)>,
    /// Whether the renewal task detected the loss after that check, unknown to the writing task.
    pub(super) is_warned: bool,
    /// The send time of the last write or charge.
    pub(super) sent_ns: Option<u64>,
    /// The time at which the last write or charge was accepted.
    pub(super) wrote_ns: Option<u64>,
}

impl GrantState {
    /// Returns the time since the tenure ended, or `None` if it has not.
    pub(super) fn over_for_ns(&self, now_ns: u64) -> Option<u64> {
        self.ended.map(|(ended_ns, _)| now_ns.saturating_sub(ended_ns))
    }

    /// Names what has ended. A release ends only the grant, and not the `term` that would have limited it.
    pub(super) fn ended_term(&self, term: &'static str) -> &'static str {
        if matches!(self.ended, Some((_, EndCause::Released))) { "grant" } else { term }
    }

    /// Returns `true` if the worker and the service agree that it holds the lock.
    pub(super) fn is_held(&self) -> bool {
        self.believes && self.ended.is_none()
    }

    /// Returns the expiry at the service if known, otherwise the worker's deadline.
    pub(super) fn ends_ns(&self) -> Option<u64> {
        self.work.expires_ns.or(self.work.deadline_ns)
    }

    /// Returns `true` if a write or charge has been sent but not accepted.
    pub(super) fn is_in_flight(&self) -> bool {
        self.work.sent_ns.is_some() && self.work.wrote_ns.is_none()
    }

    /// Returns `true` if the worker knew of the loss before `entry`.
    pub(super) fn knew_before(&self, entry: &Entry) -> bool {
        self.learnt.is_some_and(|learnt| learnt.index < entry.index)
    }
}

/// The highest token that a resource has seen, and the request that carried it.
#[derive(Clone, Copy, Debug)]
pub(super) struct HighestToken {
    pub(super) token: u64,
    pub(super) op: OpId,
    pub(super) worker: WorkerId,
    /// The kind of that request.
    pub(super) f: F,
    pub(super) time_ns: u64,
}

/// The grants of one lock.
#[derive(Clone, Debug, Default)]
struct LockGrants<'a> {
    /// Oldest first.
    all: Vec<&'a GrantFate>,
    /// For each prefix of `all`, the highest token that it ever has, and the position of that grant.
    highest: Vec<(Option<u64>, usize)>,
}

/// The state of the run at one point in its history.
#[derive(Clone, Debug)]
pub(super) struct RunState<'a> {
    chronicle: &'a Chronicle,
    /// Entries below this index have happened.
    now: u64,
    by_lock: BTreeMap<LockId, LockGrants<'a>>,
    /// The number of grants that have begun.
    begun: usize,
    /// The places in the chronicle of the grants that may still have a believer, or a token in flight.
    open: BTreeSet<usize>,
    /// The progress under each grant.
    works: BTreeMap<Hold, Work>,
    /// The entry index at which each reissued grant was last issued.
    reissued: BTreeMap<Hold, u64>,
    /// The servers that would acknowledge each grant.
    confirming: BTreeMap<Hold, BTreeSet<NodeId>>,
    /// The time at which each waiting worker requested the lock.
    pub(super) waiting: BTreeMap<WorkerId, u64>,
    /// The start time and cause of each ongoing pause.
    pub(super) paused: BTreeMap<NodeId, (u64, StopKind)>,
    /// The start time of each ongoing blocking computation.
    pub(super) busy: BTreeMap<NodeId, u64>,
    pub(super) highest_tokens: BTreeMap<ResourceId, HighestToken>,
    /// Whether the history records the service's grants, so that one which it never made is only a belief.
    has_owners: bool,
    /// The largest number of simultaneous holders so far.
    pub(super) most_believers: usize,
}

impl<'a> RunState<'a> {
    pub(super) fn new(chronicle: &'a Chronicle) -> Self {
        let mut by_lock = BTreeMap::<LockId, LockGrants<'a>>::new();
        for grant in &chronicle.grants {
            let LockGrants { all, highest } = by_lock.entry(grant.lock).or_default();
            let own = (grant.tokens.iter().map(|(_, token)| *token).max(), all.len());
            highest.push(highest.last().map_or(own, |before| own.max(*before)));
            all.push(grant);
        }
        RunState {
            chronicle,
            has_owners: chronicle.grants.iter().any(|grant| !grant.owned.is_empty()),
            now: 0,
            by_lock,
            begun: 0,
            open: BTreeSet::new(),
            works: BTreeMap::new(),
            reissued: BTreeMap::new(),
            confirming: BTreeMap::new(),
            waiting: BTreeMap::new(),
            paused: BTreeMap::new(),
            busy: BTreeMap::new(),
            highest_tokens: BTreeMap::new(),
            most_believers: 0,
        }
    }

    /// Moves forward to just before the entry with index `now`.
    pub(super) fn advance(&mut self, now: u64) {
        self.now = now;
        let grants = &self.chronicle.grants;
        let mut open = std::mem::take(&mut self.open);
        while grants.get(self.begun).is_some_and(|grant| grant.began().index < now) {
            open.insert(self.begun);
            self.begun += 1;
        }
        // Each line of a story looks at the open grants, so a long run must not keep the finished ones.
        open.retain(|&place| self.is_open(&grants[place]));
        self.open = open;
    }

    /// Returns `true` if a worker believes in the grant now or later, or if a write with its token may still arrive.
    fn is_open(&self, grant: &GrantFate) -> bool {
        let has_believer =
            grant.believed.iter().any(|belief| belief.to.is_none_or(|(end, _)| end.index >= self.now));
        has_believer || {
            let state = self.grant_state(grant);
            state.token.is_some() && state.is_in_flight() && state.learnt.is_none()
        }
    }

    /// Returns the progress under a grant, for an update. That may put a token in flight, so the grant is open again.
    pub(super) fn work(&mut self, hold: Hold) -> &mut Work {
        self.open.extend(self.chronicle.place(hold).filter(|place| *place < self.begun));
        self.works.entry(hold).or_default()
    }

    /// Records whether `server` would acknowledge `hold`. Returns `true` if another server would.
    pub(super) fn set_authority(&mut self, server: NodeId, hold: Hold, acknowledges: bool) -> bool {
        let servers = self.confirming.entry(hold).or_default();
        servers.remove(&server);
        let is_one_of_several = !servers.is_empty();
        if acknowledges {
            servers.insert(server);
        }
        is_one_of_several
    }

    /// Returns the current state of a grant. It is empty for `None`, and has only its `work` before the grant begins.
    pub(super) fn of(&self, hold: Option<Hold>) -> GrantState {
        let Some(hold) = hold else { return GrantState::default() };
        let begun = self.chronicle.grant(hold).filter(|grant| grant.began().index < self.now);
        let work = self.works.get(&hold).copied().unwrap_or_default();
        begun.map_or(GrantState { work, ..GrantState::default() }, |grant| self.grant_state(grant))
    }

    fn grant_state(&self, grant: &GrantFate) -> GrantState {
        let tenure = grant.owned_before(self.now);
        let belief = grant.believed_before(self.now).last();
        // A belief that ended before the service issued the grant again says nothing about the new tenure.
        let is_known = belief.is_some_and(|belief| {
            belief.to.is_none_or(|(end, _)| tenure.is_none_or(|tenure| end >= tenure.from))
        });
        // A release also ends a belief, but teaches the worker nothing about a loss.
        let stopped = belief.and_then(|belief| match belief.to? {
            (moment, BeliefEnd::Ceases(CeaseReason::DeadlinePassed | CeaseReason::Lost)) => Some(moment),
            _ => None,
        });
        GrantState {
            worker: grant.worker,
            lock: Some(grant.lock),
            token: grant.token_before(self.now),
            believes: grant.believed_before(self.now).any(|believed| believed.to.is_none()),
            is_known,
            ended: tenure.and_then(|tenure| tenure.to).map(|(end, cause)| (end.time_ns, cause)),
            learnt: belief.and_then(|belief| belief.learnt).or(stopped),
            work: self.works.get(&grant.hold).copied().unwrap_or_default(),
        }
    }

    /// Returns the grants so far, oldest first.
    fn grants(&self) -> &'a [GrantFate] {
        &self.chronicle.grants[..self.begun]
    }

    /// Returns the grants of `lock` that began before entry `index`, oldest first.
    fn grants_of(&self, lock: LockId, index: u64) -> &[&'a GrantFate] {
        let all = self.by_lock.get(&lock).map_or(&[][..], |grants| &grants.all);
        &all[..all.partition_point(|grant| grant.began().index < index)]
    }

    /// Returns the state of at least each grant that has a believer or a token in flight, oldest first.
    pub(super) fn open_grants(&self) -> impl Iterator<Item = GrantState> {
        self.open.iter().map(|&place| self.grant_state(&self.chronicle.grants[place]))
    }

    /// Returns the highest token among the earlier grants of the same lock.
    pub(super) fn highest_token_before(&self, hold: Option<Hold>) -> Option<u64> {
        let grant = self.chronicle.grant(hold?)?;
        let last = self.grants_of(grant.lock, self.rank(grant)).len().checked_sub(1)?;
        let LockGrants { all, highest } = &self.by_lock[&grant.lock];
        let (token, position) = highest[last];
        // `highest` saves a scan of all grants, but is built from the whole run. It is wrong if that token is yet to
        // come, or its grant has been reissued since.
        let is_current =
            all[position].token_before(self.now) == token && self.rank(all[position]) < self.rank(grant);
        if is_current {
            return token;
        }
        self.others(hold, Ordering::Less).filter_map(|other| other.token).max()
    }

    /// Returns the grants of the same lock that come after `hold` in grant order.
    pub(super) fn later_grants(&self, hold: Option<Hold>) -> impl Iterator<Item = GrantState> {
        self.others(hold, Ordering::Greater)
    }

    /// Returns the grants of the same lock that come before `hold` (`Less`) or after it (`Greater`) in grant order.
    fn others(&self, hold: Option<Hold>, side: Ordering) -> impl Iterator<Item = GrantState> {
        let subject =
            hold.and_then(|hold| self.chronicle.grant(hold)).map(|grant| (grant.lock, self.rank(grant)));
        let is_on_that_side = move |other: &&GrantFate| {
            subject.is_some_and(|(lock, rank)| other.lock == lock && self.rank(other).cmp(&rank) == side)
        };
        self.grants().iter().filter(is_on_that_side).map(|grant| self.grant_state(grant))
    }

    /// Records a grant. Returns `true` if it reissues an earlier `hold`, which moves it to the end of the
    /// grant order. The same grant from an additional server keeps its position.
    pub(super) fn record_grant(&mut self, hold: Hold, entry: &Entry) -> bool {
        let mut later_tenures =
            self.chronicle.grant(hold).into_iter().flat_map(|grant| grant.owned.iter().skip(1));
        let is_reissued = later_tenures.any(|tenure| tenure.from.index == entry.index);
        if is_reissued {
            self.reissued.insert(hold, entry.index);
        }
        is_reissued
    }

    /// Returns the sort key for grant order.
    fn rank(&self, grant: &GrantFate) -> u64 {
        self.reissued.get(&grant.hold).copied().unwrap_or_else(|| grant.began().index)
    }

    /// Returns the latest grant of `lock`, ignoring `besides`.
    fn latest(&self, lock: LockId, besides: Option<Hold>) -> Option<&'a GrantFate> {
        let is_granted = |grant: &GrantFate| !grant.owned.is_empty() || !self.has_owners;
        let is_eligible =
            |grant: &&GrantFate| grant.lock == lock && Some(grant.hold) != besides && is_granted(grant);
        let last_begun = self.grants_of(lock, self.now).iter().copied().rfind(is_eligible);
        // A reissued grant may have begun earlier than that one, and yet come after it.
        let reissued =
            self.reissued.keys().filter_map(|&hold| self.chronicle.grant(hold)).filter(is_eligible);
        last_begun.into_iter().chain(reissued).max_by_key(|grant| self.rank(grant))
    }

    /// Returns the grant that `worker` owns but for which it has not yet received a response.
    pub(super) fn unacknowledged(&self, worker: WorkerId) -> Option<Hold> {
        let latest = self.grants().iter().rfind(|grant| grant.worker == Some(worker));
        let latest = latest.filter(|grant| grant.owned_before(self.now).is_some())?;
        let status = self.grant_state(latest);
        let is_unacknowledged =
            status.ended.is_none() && !status.is_known && self.waiting.contains_key(&worker);
        is_unacknowledged.then_some(latest.hold)
    }

    /// Records the expiry of a granted or renewed lease.
    pub(super) fn record_expiry(&mut self, now_ns: u64, tenure: &Tenure) {
        let work = self.work(tenure.hold);
        work.expires_ns = tenure.ttl_ns.map(|ttl_ns| now_ns.saturating_add(ttl_ns));
        work.is_endless = tenure.ttl_ns.is_none();
    }

    /// Returns the latest grant of the same lock, or `None` if that is `hold` itself.
    pub(super) fn successor(&self, hold: Option<Hold>) -> Option<Hold> {
        let grant = self.chronicle.grant(hold?).filter(|grant| grant.began().index < self.now)?;
        let latest = self.latest(grant.lock, None)?;
        (latest.hold != grant.hold).then_some(latest.hold)
    }

    /// Returns the grant that currently owns `lock` at the service.
    pub(super) fn owner(&self, lock: LockId) -> Option<Hold> {
        self.owner_besides(lock, None)
    }

    /// Returns the grant that currently owns `lock`, ignoring `hold`.
    pub(super) fn owner_besides(&self, lock: LockId, hold: Option<Hold>) -> Option<Hold> {
        let latest = self.latest(lock, hold)?;
        self.grant_state(latest).ended.is_none().then_some(latest.hold)
    }

    /// Returns the other workers that believe that they hold `lock`, in grant order.
    pub(super) fn other_believers(&self, worker: WorkerId, lock: LockId) -> Vec<WorkerId> {
        let believing = self.open_grants().filter(|status| status.believes && status.lock == Some(lock));
        let mut others: Vec<WorkerId> = Vec::new();
        for other in believing.filter_map(|status| status.worker) {
            if other != worker && !others.contains(&other) {
                others.push(other);
            }
        }
        others
    }

    /// Returns the grants that `worker` believes that it holds.
    pub(super) fn beliefs(&self, worker: WorkerId) -> Vec<Hold> {
        let believes = |grant: &&GrantFate| {
            grant.worker == Some(worker)
                && grant.believed_before(self.now).any(|believed| believed.to.is_none())
        };
        self.grants().iter().filter(believes).map(|grant| grant.hold).collect()
    }

    /// Returns the locks that have been granted at least once.
    pub(super) fn locks(&self) -> Vec<LockId> {
        let mut locks: Vec<LockId> = self.grants().iter().map(|grant| grant.lock).collect();
        locks.sort_unstable();
        locks.dedup();
        locks
    }

    /// Returns the waiting workers, longest wait first.
    pub(super) fn queue(&self) -> Vec<WorkerId> {
        let mut queue: Vec<(u64, WorkerId)> =
            self.waiting.iter().map(|(&worker, &since)| (since, worker)).collect();
        queue.sort_unstable();
        queue.into_iter().map(|(_, worker)| worker).collect()
    }
}
