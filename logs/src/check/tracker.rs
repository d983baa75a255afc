//! Builds the holds of a history, by matching each release and renewal with its grant in one pass.
//!
//! A log is an excerpt, so a release may have no grant, or come from another thread:
//!
//! ```text
//! [a] Dropped lock x       no grant, and no other holder so far: a has held x since before the log
//! [b] Obtained lock x
//! [pool] Dropped lock x    another thread of b's process: it ends b's hold
//! [a] Dropped lock x       no grant, after another holder: a stray, which is a gap
//! ```
//!
//! The tracker rewrites such operations, so that the check of the service does not take a gap in the log for
//! a violation. `evaluate` and `stream` push the events in order, and `gaps` concludes from the resulting
//! [`Tracks`].
//!
//! Each operation is first described as a [`Hold`] of no length, which is called `operation` below. Locks are
//! identified by their index in [`Tracker::locks`].

use std::collections::BTreeMap;

use fencepost_linear::event::{Event, F, Kind, Name, Process};
use fencepost_linear::models::Locks;
use fencepost_linear::operation::Moment;
use rustc_hash::FxHashMap;

use super::handovers::Handovers;
use super::holders::{Hold, Origin};
use crate::history::{amend, disregard, fields, is_lock, is_write};
use crate::options::{Gap, Options};
use crate::read::{Context, ReleaseStage};

/// The identity of an open hold. The order of the fields keeps the holds of one lock, and of one client,
/// together in [`Tracker::open`], with the latest last.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct HoldKey {
    lock: usize,
    client: Name,
    /// The process or the record, which separates several holds of one client: see [`own_slot`].
    slot: i64,
    /// The position of its grant in the history.
    grant_index: u64,
}

/// A collector of holds.
pub(super) struct Tracker {
    rules: Locks,
    /// Whether the user has declared that a holder may acquire its lock again.
    is_reentrant: bool,
    /// Whether all holds are kept. A stream keeps only those that may overlap another.
    keeps_all: bool,
    lock_indices: FxHashMap<Name, usize>,
    locks: Vec<LockState>,
    /// The holds that have begun and have not been released.
    open: BTreeMap<HoldKey, Hold>,
    /// The open holds of threads, by lock, by the process of the thread, and by age.
    threads: BTreeMap<(usize, Process, u64), HoldKey>,
    /// The outcome of each client's latest acquire or release, where it may explain a release without a
    /// grant.
    last_outcomes: FxHashMap<(usize, Name), (F, Kind)>,
    /// The operations in flight whose completion needs attention.
    pending: FxHashMap<Process, Pending>,
    /// The lock and the client name under which each process last acquired or renewed. Its writes extend that
    /// hold.
    last_locks: FxHashMap<Process, (usize, Name)>,
    /// Number of releases that each process has announced and not yet confirmed, by lock. Its threads count
    /// as one.
    announced: FxHashMap<(usize, Process), u32>,
    tracks: Tracks,
}

/// The result of a pass.
#[derive(Default)]
pub(super) struct Tracks {
    /// The holds that have ended, and after [`Tracker::finish`] all.
    pub(super) holds: Vec<Hold>,
    /// The locks that some client has held.
    pub(super) locks: Vec<Name>,
    /// Number of successful acquires.
    pub(super) grants: u64,
    /// Whether some lock was held by several clients.
    pub(super) is_shared: bool,
    /// Whether some hold lasted a measurable time. Otherwise no two could overlap.
    pub(super) has_extent: bool,
    /// Whether some process acquired a lock that it held.
    pub(super) has_repeats: bool,
    /// Number of releases by another thread than the one that acquired.
    pub(super) handovers: u64,
    /// The first renewal of a hold by another thread that also takes the lock itself.
    pub(super) rival_renewal: Option<Hold>,
    /// The evidence on whether a release that differs from its grant is another client's.
    pub(super) handover_evidence: Handovers,
    pub(super) inherited: Option<InheritedHolds>,
}

/// The holds that began before the log.
pub(super) struct InheritedHolds {
    pub(super) first: Hold,
    pub(super) count: u64,
}

#[derive(Default)]
struct LockState {
    first_client: Option<Name>,
    /// Whether a second client has held it.
    is_shared: bool,
    /// Number of its open holds.
    open_holds: usize,
    /// The index of the latest grant that exceeded the permits, or followed a hold that was abandoned. A hold
    /// that began after it overlaps no other so far.
    crowded_at: Option<u64>,
    /// Whether a client has just given up a hold by acquiring again.
    was_abandoned: bool,
    /// Whether a thread has released the hold of another.
    has_handover: bool,
    /// If any client may release the lock, the latest release that each client invoked without holding it.
    foreign_releases: FxHashMap<Name, Moment>,
}

/// An invocation whose completion must be treated like it.
enum Pending {
    /// The operation acts for this client, on a hold whose grant the log has or lacks.
    For(Name, Origin),
    /// The operation matches no hold.
    Stray(Hold),
}

impl Tracker {
    /// Unless `keeps_all`, the tracker drops each hold that overlaps no other, and ignores writes.
    pub(super) fn new(rules: Locks, options: &Options, keeps_all: bool) -> Self {
        let (lock_indices, locks, open, threads, last_outcomes, pending, last_locks, announced, tracks) =
            Default::default();
        let is_reentrant = options.allows(Gap::Reentry);
        Tracker {
            rules,
            is_reentrant,
            keeps_all,
            lock_indices,
            locks,
            open,
            threads,
            last_outcomes,
            pending,
            last_locks,
            announced,
            tracks,
        }
    }

    pub(super) fn has_repeats(&self) -> bool {
        self.tracks.has_repeats
    }

    /// Adds an event that has been [paired](crate::history::pairing), and rewrites it for the check of the
    /// service.
    #[inline]
    pub(super) fn push(&mut self, index: u64, event: &mut Event, context: &Context) {
        // A hold starts at the completion of an acquire, and ends at the invocation of a release. The
        // completion of a successful release therefore changes nothing, and is skipped unless some other
        // state depends on it.
        let is_relevant = match (&event.f, event.kind) {
            _ if event.process == Process::Nemesis => false,
            (F::Acquire, kind) => kind != Kind::Invoke,
            (F::Release, Kind::Ok) => {
                !self.pending.is_empty()
                    || !self.last_outcomes.is_empty()
                    || !self.rules.by_owner
                    || context.has_instants
            }
            (f, kind) => is_lock(f) || (self.keeps_all && kind == Kind::Invoke && is_write(f)),
        };
        if is_relevant {
            self.apply(Moment { index, line: event.line, time_ns: event.time_ns }, event, context);
        }
    }

    fn apply(&mut self, at: Moment, event: &mut Event, context: &Context) {
        let (Process::Client(number), process) = (event.process, context.labels.original(event.process))
        else {
            return;
        };
        if !is_lock(&event.f) {
            // A write shows that its process still believes in its hold.
            let held = self
                .last_locks
                .get(&process)
                .and_then(|(lock, client)| self.find(*lock, client, slot(process)));
            if let Some(key) = held {
                self.extend(&key, at);
            }
            return;
        }
        let name = fields(event).map_or(Name::Int(0), |fields| fields.lock.clone());
        let lock = event.key.as_ref().map_or(name.clone(), |key| name.under(key));
        let client = fields(event).and_then(|fields| fields.owner.clone()).unwrap_or(Name::Int(number));
        let (lock_index, token) = (self.lock_index(&lock), fields(event).and_then(|fields| fields.token));
        if let Some(stage) = context.release_stages.get(&at.line)
            && self.confirms_announcement(
                (lock_index, context.labels.family(process).unwrap_or(process)),
                *stage,
                event.kind,
            )
        {
            return disregard(event);
        }
        if self.keeps_all && event.kind == Kind::Ok && event.f != F::Release {
            self.last_locks.insert(process, (lock_index, client.clone()));
        }
        let origin = Origin::Granted;
        let lease_ns = fields(event)
            .and_then(|fields| fields.ttl_ns)
            .or_else(|| context.lease_ns.get(&at.line).copied());
        let (from, until, is_released, is_renewed) = (at, at, false, false);
        let hold =
            Hold { lock, client, token, from, until, is_released, process, origin, lease_ns, is_renewed };
        match (&event.f, event.kind) {
            (F::Acquire, Kind::Ok) => self.acquire(lock_index, hold, context),
            (_, Kind::Invoke) => self.invoke(lock_index, hold, event, context),
            _ => self.complete(lock_index, hold, event, context),
        }
    }

    /// Notes an event of a release in a log that announces them. Returns `true` if it only repeats an
    /// announcement, as `released` does after `releasing`.
    fn confirms_announcement(&mut self, key: (usize, Process), stage: ReleaseStage, kind: Kind) -> bool {
        let (unconfirmed, is_completion) = (self.announced.entry(key).or_default(), kind != Kind::Invoke);
        let is_confirmation = stage == ReleaseStage::Confirmed && *unconfirmed > 0;
        if is_completion && is_confirmation {
            *unconfirmed -= 1;
        } else if is_completion && stage == ReleaseStage::Announced {
            *unconfirmed += 1;
        }
        is_confirmation
    }

    /// Returns the index of a lock, and adds the lock if it is new.
    fn lock_index(&mut self, lock: &Name) -> usize {
        self.lock_indices.get(lock).copied().unwrap_or_else(|| {
            self.lock_indices.insert(lock.clone(), self.locks.len());
            self.locks.push(LockState::default());
            self.locks.len() - 1
        })
    }

    /// Handles a grant.
    fn acquire(&mut self, lock: usize, hold: Hold, context: &Context) {
        self.tracks.grants += 1;
        if !self.last_outcomes.is_empty() {
            self.last_outcomes.remove(&(lock, hold.client.clone()));
        }
        let own = (self.locks[lock].open_holds > 0)
            .then(|| self.find(lock, &hold.client, slot(hold.process)))
            .flatten();
        // The process already holds the lock, and the model does not allow nested holds.
        if let Some(key) = own.filter(|key| self.rules.depth == 1 && self.open[key].process == hold.process) {
            self.tracks.has_repeats = true;
            // Most libraries renew the lease on re-entry.
            self.open.entry(key.clone()).and_modify(|hold| hold.is_renewed = true);
            // A test client that acquires again has given up its hold. An application may be re-entering it.
            if !context.has_holds && !context.has_instants && !self.is_reentrant {
                let abandoned = self.close(&key, context);
                self.locks[lock].was_abandoned = true;
                self.tracks.holds.extend(abandoned);
            }
        }
        self.tracks.handover_evidence.grant(lock, &hold, context);
        self.start(lock, hold, context);
    }

    /// Opens a hold.
    fn start(&mut self, lock: usize, hold: Hold, context: &Context) -> HoldKey {
        let (state, index) = (&mut self.locks[lock], hold.from.index);
        state.is_shared |= *state.first_client.get_or_insert_with(|| hold.client.clone()) != hold.client;
        state.open_holds += 1;
        if state.open_holds > self.rules.permits || std::mem::take(&mut state.was_abandoned) {
            state.crowded_at = Some(index);
        }
        let key =
            HoldKey { lock, client: hold.client.clone(), slot: own_slot(&hold, context), grant_index: index };
        if let Some(family) = context.labels.family(hold.process) {
            self.threads.insert((lock, family, index), key.clone());
        }
        self.open.insert(key.clone(), hold);
        key
    }

    /// Returns a client's latest open hold in this slot, or else in any other.
    fn find(&self, lock: usize, client: &Name, slot: i64) -> Option<HoldKey> {
        let key = |slot, grant_index| HoldKey { lock, client: client.clone(), slot, grant_index };
        let latest_in_slots = |low, high| self.open.range(key(low, 0)..=key(high, u64::MAX)).next_back();
        let (found, _) = latest_in_slots(slot, slot).or_else(|| latest_in_slots(i64::MIN, i64::MAX))?;
        Some(found.clone())
    }

    /// Notes that a hold has lasted until `at`.
    fn extend(&mut self, key: &HoldKey, at: Moment) {
        if let Some(hold) = self.open.get_mut(key) {
            hold.until = at;
            self.tracks.has_extent |= has_extent(hold);
        }
    }

    /// Removes an open hold, and returns it.
    fn close(&mut self, key: &HoldKey, context: &Context) -> Option<Hold> {
        let hold = self.open.remove(key)?;
        self.locks[key.lock].open_holds -= 1;
        if let Some(family) = context.labels.family(hold.process) {
            self.threads.remove(&(key.lock, family, key.grant_index));
        }
        Some(hold)
    }

    /// Handles the invocation of a release or a renewal.
    fn invoke(&mut self, lock: usize, operation: Hold, event: &mut Event, context: &Context) {
        let (at, is_release) = (operation.from, event.f == F::Release);
        // A test harness records its whole run, but any other log with times may start during a hold.
        let may_start_late = at.time_ns.is_some() && (context.has_instants || !context.is_sequenced);
        let of_family = |family| self.threads.range((lock, family, 0)..=(lock, family, u64::MAX)).next_back();
        let of_thread = || of_family(context.labels.family(operation.process)?).map(|(_, key)| key.clone());
        let key = match self.find(lock, &operation.client, own_slot(&operation, context)).or_else(of_thread) {
            Some(key) => key,
            // Any client may release this lock. Whether it has done so shows at the completion.
            None if !self.rules.by_owner => {
                return self.locks[lock]
                    .foreign_releases
                    .extend(is_release.then_some((operation.client, at)));
            }
            None if !may_start_late => return,
            None if self.may_inherit(lock, &operation.client) => {
                let hold = Hold { origin: Origin::Inherited, ..operation.clone() };
                let none_yet = || InheritedHolds { first: hold.clone(), count: 0 };
                self.tracks.inherited.get_or_insert_with(none_yet).count += 1;
                self.start(lock, hold, context)
            }
            // The completion decides whether the client's earlier operations explain this one.
            None => {
                self.pending.insert(
                    event.process,
                    Pending::Stray(Hold { origin: Origin::Missing, is_released: is_release, ..operation }),
                );
                if context.has_instants {
                    disregard(event);
                }
                return;
            }
        };
        let is_for_other_client = key.client != operation.client;
        let origin = if is_release {
            let Some(hold) = self.close(&key, context) else { return };
            let hold = Hold { until: at, is_released: true, ..hold };
            let origin = hold.origin;
            self.tracks.has_extent |= has_extent(&hold);
            self.tracks.handovers += u64::from(is_for_other_client);
            self.locks[lock].has_handover |= is_for_other_client;
            match origin {
                Origin::Granted => self.tracks.handover_evidence.release(lock, &operation, &hold, context),
                Origin::Inherited => {
                    self.tracks.handover_evidence.inherited_release(lock, &operation, context)
                }
                Origin::Missing => {}
            }
            if self.keeps_all
                || origin == Origin::Missing
                || self.locks[lock].crowded_at >= Some(hold.from.index)
            {
                self.tracks.holds.push(hold);
            }
            origin
        } else {
            // A watchdog thread only renews. A thread that also acquires or releases may be a second holder.
            if is_for_other_client && self.last_outcomes.contains_key(&(lock, operation.client.clone())) {
                self.tracks.rival_renewal.get_or_insert_with(|| operation.clone());
            }
            self.extend(&key, at);
            self.open.entry(key.clone()).and_modify(|hold| hold.is_renewed = true);
            self.open[&key].origin
        };
        if is_for_other_client || origin != Origin::Granted {
            rewrite(event, &key.client, origin, context);
            self.pending.insert(event.process, Pending::For(key.client, origin));
        }
    }

    /// Returns `true` if a client can have held a lock since before the log, without anything in it
    /// disagreeing: no other client has held the lock, and this one's last acquire or release did not fail or
    /// time out.
    fn may_inherit(&self, lock: usize, client: &Name) -> bool {
        let state = &self.locks[lock];
        let is_first = !state.is_shared
            && !state.has_handover
            && state.first_client.as_ref().is_none_or(|first| first == client);
        is_first
            && !self.last_outcomes.get(&(lock, client.clone())).is_some_and(|(_, kind)| *kind != Kind::Ok)
    }

    /// Handles a completion other than a grant.
    fn complete(&mut self, lock: usize, operation: Hold, event: &mut Event, context: &Context) {
        let (f, kind, mut client) = (event.f.clone(), event.kind, operation.client);
        if f == F::Release && !self.rules.by_owner {
            return self.complete_foreign_release(lock, &client, kind, context);
        }
        match self.pending.remove(&event.process) {
            Some(Pending::For(owner, origin)) => {
                rewrite(event, &owner, origin, context);
                client = owner;
            }
            Some(Pending::Stray(hold)) => {
                let is_explained = match (self.last_outcomes.get(&(lock, client.clone())), &f) {
                    // A client may release in any case after it has tried to acquire, and may retry a
                    // release.
                    (Some((F::Acquire, Kind::Fail)), _) => kind != Kind::Ok,
                    // An application that renews believes in its hold, whatever became of it before.
                    (_, F::Renew) if kind == Kind::Ok && context.has_instants => false,
                    (Some((_, Kind::Fail | Kind::Info)), _) => true,
                    // A failed renewal may be a late one of a hold that has ended.
                    (last_outcome, F::Renew) => {
                        kind != Kind::Ok && (last_outcome.is_some() || !context.has_instants)
                    }
                    _ => false,
                };
                match (is_explained, hold.is_released) {
                    (true, _) => {}
                    (false, true) => self.keep_stray(lock, hold),
                    // An unexplained renewal shows a hold whose grant is missing.
                    (false, false) => {
                        self.start(lock, hold, context);
                    }
                }
                if context.has_instants {
                    disregard(event);
                }
            }
            None => {}
        }
        // Remember the outcome, which may explain the client's next operation without a grant.
        match (f, kind) {
            (F::Renew, _) => {}
            (_, Kind::Ok) if !context.has_instants => {
                self.last_outcomes.remove(&(lock, client));
            }
            // Without times, no operation becomes a stray.
            _ if operation.from.time_ns.is_none() => {}
            outcome => {
                self.last_outcomes.insert((lock, client), outcome);
            }
        }
    }

    /// Keeps a release without a grant as a hold of no length. It may overlap any hold that is open.
    fn keep_stray(&mut self, lock: usize, hold: Hold) {
        let state = &mut self.locks[lock];
        state.crowded_at = state.crowded_at.max((state.open_holds > 0).then_some(hold.from.index));
        self.tracks.holds.push(hold);
    }

    /// Ends the holds that a release by another client may have ended, if the model allows such a release.
    fn complete_foreign_release(&mut self, lock: usize, client: &Name, kind: Kind, context: &Context) {
        let Some(invoked) = self.locks[lock].foreign_releases.remove(client).filter(|_| kind != Kind::Fail)
        else {
            return;
        };
        let first_key = HoldKey { lock, client: Name::Int(i64::MIN), slot: i64::MIN, grant_index: 0 };
        let of_lock = self.open.range(first_key..).take_while(|(key, _)| key.lock == lock);
        let ended: Vec<HoldKey> =
            of_lock.filter(|(_, hold)| hold.from < invoked).map(|(key, _)| key.clone()).collect();
        for key in ended {
            let hold = self.close(&key, context);
            self.tracks.has_extent = true;
            self.tracks.holds.extend(hold.map(|hold| Hold { is_released: true, ..hold }));
        }
    }

    /// Ends the pass. The holds are sorted by lock and then by start.
    pub(super) fn finish(mut self) -> Tracks {
        self.tracks.holds.extend(self.open.into_values());
        self.tracks.holds.sort_unstable_by(|a, b| (&a.lock, a.from).cmp(&(&b.lock, b.from)));
        let held = self
            .lock_indices
            .into_iter()
            .filter(|(_, lock_index)| self.locks[*lock_index].first_client.is_some());
        Tracks {
            locks: held.map(|(name, _)| name).collect(),
            is_shared: self.locks.iter().any(|state| state.is_shared),
            ..self.tracks
        }
    }
}

/// Returns the number of a process.
fn slot(process: Process) -> i64 {
    if let Process::Client(number) = process { number } else { 0 }
}

/// Returns what pairs a release with one of its client's holds: the record, if that is a whole hold, else the
/// process.
fn own_slot(hold: &Hold, context: &Context) -> i64 {
    if context.has_holds && !context.has_instants { hold.from.line as i64 } else { slot(hold.process) }
}

/// Returns `true` if a hold has lasted a measurable time. Without timestamps, the order of the events
/// measures it.
fn has_extent(hold: &Hold) -> bool {
    hold.from.time_ns.is_none() || hold.until.time_ns > hold.from.time_ns
}

/// Attributes an operation to the holder for which it acts. The service cannot be judged by a hold that it
/// lacks.
fn rewrite(event: &mut Event, owner: &Name, origin: Origin, context: &Context) {
    match origin {
        Origin::Granted => amend(event, |lock| lock.owner = Some(owner.clone())),
        Origin::Missing if !context.has_instants => {}
        _ => disregard(event),
    }
}
