//! Matches each release and renewal with its grant, in one pass.
//!
//! A log is an excerpt, so a release may have no grant, or come from another thread. The tracker rewrites such
//! operations, so that the check of the service does not take a gap in the log for a violation.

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

/// An open hold: its lock, its client, its process or its record, and the index of its grant.
type Key = (usize, Name, i64, u64);

/// A collector of holds.
pub(super) struct Tracker {
    rules: Locks,
    /// Whether the user has declared that a holder may acquire its lock again.
    is_reentrant: bool,
    keeps_all: bool,
    ids: FxHashMap<Name, usize>,
    locks: Vec<LockState>,
    open: BTreeMap<Key, Hold>,
    /// The open holds of threads, by lock, by the process of the thread, and by age.
    threads: BTreeMap<(usize, Process, u64), Key>,
    /// The outcome of each client's latest acquire or release, where it may explain a release without a grant.
    latest: FxHashMap<(usize, Name), (F, Kind)>,
    /// The operations in flight whose completion needs attention.
    pending: FxHashMap<Process, Pending>,
    /// The lock and the client name under which each process last acquired or renewed.
    processes: FxHashMap<Process, (usize, Name)>,
    /// Number of releases that each process has announced and not yet confirmed, by lock. Its threads count as one.
    announced: FxHashMap<(usize, Process), u32>,
    tracks: Tracks,
}

/// Everything that a pass has found.
#[derive(Default)]
pub(super) struct Tracks {
    /// The holds that have ended, and after [`Tracker::finish`] all.
    pub(super) holds: Vec<Hold>,
    pub(super) locks: Vec<Name>,
    pub(super) grants: u64,
    pub(super) is_shared: bool,
    /// Whether some hold lasted a measurable time. Otherwise no two could overlap.
    pub(super) has_extent: bool,
    /// Whether some process acquired a lock that it held.
    pub(super) has_repeats: bool,
    /// Number of releases by another thread than the one that acquired.
    pub(super) handovers: u64,
    /// The first renewal of a hold by another thread that also takes the lock itself.
    pub(super) rival_renewal: Option<Hold>,
    pub(super) second_readings: Handovers,
    /// The first hold that the log begins in, and their number.
    pub(super) inherited: Option<(Hold, u64)>,
}

#[derive(Default)]
struct LockState {
    first_client: Option<Name>,
    is_shared: bool,
    count: usize,
    /// The index of the latest grant that exceeded the permits, or followed a hold that was abandoned.
    crowded_at: Option<u64>,
    was_abandoned: bool,
    /// Whether a thread has released the hold of another.
    has_handover: bool,
    /// If any client may release the lock, the latest release that each client invoked without holding it.
    foreign_releases: FxHashMap<Name, Moment>,
}

enum Pending {
    /// The operation acts for this client, on a hold whose grant the log has or lacks.
    For(Name, Origin),
    /// The operation matches no hold.
    Stray(Hold),
}

impl Tracker {
    /// Unless `keeps_all`, the tracker drops each hold that overlaps no other, and ignores writes.
    pub(super) fn new(rules: Locks, options: &Options, keeps_all: bool) -> Self {
        let (ids, locks, open, threads, latest, pending, processes, announced, tracks) = Default::default();
        let is_reentrant = options.allows(Gap::Reentry);
        Tracker {
            rules,
            is_reentrant,
            keeps_all,
            ids,
            locks,
            open,
            threads,
            latest,
            pending,
            processes,
            announced,
            tracks,
        }
    }

    pub(super) fn has_repeats(&self) -> bool {
        self.tracks.has_repeats
    }

    /// Adds an event that has been [paired](crate::history::pairing), and rewrites it for the check of the service.
    #[inline]
    pub(super) fn push(&mut self, index: u64, event: &mut Event, context: &Context) {
        let is_relevant = match (&event.f, event.kind) {
            _ if event.process == Process::Nemesis => false,
            (F::Acquire, kind) => kind != Kind::Invoke,
            (F::Release, Kind::Ok) => {
                !self.pending.is_empty()
                    || !self.latest.is_empty()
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
            let held = self
                .processes
                .get(&process)
                .and_then(|(lock, client)| self.find(*lock, client, slot(process)));
            return held.into_iter().for_each(|key| self.extend(&key, at));
        }
        let name = fields(event).map_or(Name::Int(0), |it| it.lock.clone());
        let lock = event.key.as_ref().map_or(name.clone(), |key| name.under(key));
        let client = fields(event).and_then(|it| it.owner.clone()).unwrap_or(Name::Int(number));
        let (id, token) = (self.id(&lock), fields(event).and_then(|it| it.token));
        if let Some(stage) = context.release_stages.get(&at.line)
            && self.confirms_announcement(
                (id, context.labels.family(process).unwrap_or(process)),
                *stage,
                event.kind,
            )
        {
            return disregard(event);
        }
        if self.keeps_all && event.kind == Kind::Ok && event.f != F::Release {
            self.processes.insert(process, (id, client.clone()));
        }
        let origin = Origin::Granted;
        let lease_ns =
            fields(event).and_then(|it| it.ttl_ns).or_else(|| context.lease_ns.get(&at.line).copied());
        let (from, until, is_released, is_renewed) = (at, at, false, false);
        let hold =
            Hold { lock, client, token, from, until, is_released, process, origin, lease_ns, is_renewed };
        match (&event.f, event.kind) {
            (F::Acquire, Kind::Ok) => self.acquire(id, hold, context),
            (_, Kind::Invoke) => self.invoke(id, hold, event, context),
            _ => self.complete(id, hold, event, context),
        }
    }

    /// Notes an event of a release in a log that announces them. Returns `true` if it only repeats an announcement.
    fn confirms_announcement(&mut self, key: (usize, Process), stage: ReleaseStage, kind: Kind) -> bool {
        let (open, is_completion) = (self.announced.entry(key).or_default(), kind != Kind::Invoke);
        let is_confirmation = stage == ReleaseStage::Confirmed && *open > 0;
        if is_completion && is_confirmation {
            *open -= 1;
        } else if is_completion && stage == ReleaseStage::Announced {
            *open += 1;
        }
        is_confirmation
    }

    fn id(&mut self, lock: &Name) -> usize {
        self.ids.get(lock).copied().unwrap_or_else(|| {
            self.ids.insert(lock.clone(), self.locks.len());
            self.locks.push(LockState::default());
            self.locks.len() - 1
        })
    }

    fn acquire(&mut self, lock: usize, hold: Hold, context: &Context) {
        self.tracks.grants += 1;
        if !self.latest.is_empty() {
            self.latest.remove(&(lock, hold.client.clone()));
        }
        let own =
            (self.locks[lock].count > 0).then(|| self.find(lock, &hold.client, slot(hold.process))).flatten();
        if let Some(key) = own.filter(|it| self.rules.depth == 1 && self.open[it].process == hold.process) {
            self.tracks.has_repeats = true;
            // Most libraries renew the lease on re-entry.
            self.open.entry(key.clone()).and_modify(|it| it.is_renewed = true);
            // A test client that acquires again has given up its hold. An application may be re-entering it.
            if !context.has_holds && !context.has_instants && !self.is_reentrant {
                let abandoned = self.close(&key, context);
                self.locks[lock].was_abandoned = true;
                self.tracks.holds.extend(abandoned);
            }
        }
        self.tracks.second_readings.grant(lock, &hold, context);
        self.start(lock, hold, context);
    }

    fn start(&mut self, lock: usize, hold: Hold, context: &Context) -> Key {
        let (state, index) = (&mut self.locks[lock], hold.from.index);
        state.is_shared |= *state.first_client.get_or_insert_with(|| hold.client.clone()) != hold.client;
        state.count += 1;
        if state.count > self.rules.permits || std::mem::take(&mut state.was_abandoned) {
            state.crowded_at = Some(index);
        }
        let key = (lock, hold.client.clone(), own_slot(&hold, context), index);
        if let Some(family) = context.labels.family(hold.process) {
            self.threads.insert((lock, family, index), key.clone());
        }
        self.open.insert(key.clone(), hold);
        key
    }

    /// Returns a client's latest open hold in this slot, or else in any other.
    fn find(&self, lock: usize, client: &Name, slot: i64) -> Option<Key> {
        let within = |low, high| {
            self.open.range((lock, client.clone(), low, 0)..=(lock, client.clone(), high, u64::MAX))
        };
        within(slot, slot)
            .next_back()
            .or_else(|| within(i64::MIN, i64::MAX).next_back())
            .map(|it| it.0.clone())
    }

    fn extend(&mut self, key: &Key, at: Moment) {
        if let Some(hold) = self.open.get_mut(key) {
            hold.until = at;
            self.tracks.has_extent |= has_extent(hold);
        }
    }

    fn close(&mut self, key: &Key, context: &Context) -> Option<Hold> {
        let hold = self.open.remove(key)?;
        self.locks[key.0].count -= 1;
        if let Some(family) = context.labels.family(hold.process) {
            self.threads.remove(&(key.0, family, key.3));
        }
        Some(hold)
    }

    /// Handles the invocation of a release or a renewal, which `sign` describes.
    fn invoke(&mut self, lock: usize, sign: Hold, event: &mut Event, context: &Context) {
        let (at, is_release) = (sign.from, event.f == F::Release);
        let may_start_late = at.time_ns.is_some() && (context.has_instants || !context.is_sequenced);
        let of_family = |family| self.threads.range((lock, family, 0)..=(lock, family, u64::MAX)).next_back();
        let of_thread = || of_family(context.labels.family(sign.process)?).map(|it| it.1.clone());
        let key = match self.find(lock, &sign.client, own_slot(&sign, context)).or_else(of_thread) {
            Some(key) => key,
            None if !self.rules.by_owner => {
                return self.locks[lock].foreign_releases.extend(is_release.then_some((sign.client, at)));
            }
            None if !may_start_late => return,
            None if self.may_inherit(lock, &sign.client) => {
                let hold = Hold { origin: Origin::Inherited, ..sign.clone() };
                self.tracks.inherited.get_or_insert_with(|| (hold.clone(), 0)).1 += 1;
                self.start(lock, hold, context)
            }
            None => {
                self.pending.insert(
                    event.process,
                    Pending::Stray(Hold { origin: Origin::Missing, is_released: is_release, ..sign }),
                );
                if context.has_instants {
                    disregard(event);
                }
                return;
            }
        };
        let origin = if is_release {
            let Some(hold) = self.close(&key, context) else { return };
            let (hold, origin) =
                (Hold { until: at, is_released: true, origin: hold.origin, ..hold }, hold.origin);
            self.tracks.has_extent |= has_extent(&hold);
            self.tracks.handovers += u64::from(key.1 != sign.client);
            self.locks[lock].has_handover |= key.1 != sign.client;
            match origin {
                Origin::Granted => self.tracks.second_readings.release(lock, &sign, &hold, context),
                Origin::Inherited => self.tracks.second_readings.inherited_release(lock, &sign, context),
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
            if key.1 != sign.client && self.latest.contains_key(&(lock, sign.client.clone())) {
                self.tracks.rival_renewal.get_or_insert_with(|| sign.clone());
            }
            self.extend(&key, at);
            self.open.entry(key.clone()).and_modify(|it| it.is_renewed = true);
            self.open[&key].origin
        };
        if key.1 != sign.client || origin != Origin::Granted {
            rewrite(event, &key.1, origin, context);
            self.pending.insert(event.process, Pending::For(key.1, origin));
        }
    }

    /// Returns `true` if a client can have held a lock since before the log, without anything in it disagreeing.
    fn may_inherit(&self, lock: usize, client: &Name) -> bool {
        let state = &self.locks[lock];
        let is_first = !state.is_shared
            && !state.has_handover
            && state.first_client.as_ref().is_none_or(|it| it == client);
        is_first && !self.latest.get(&(lock, client.clone())).is_some_and(|it| it.1 != Kind::Ok)
    }

    /// Handles a completion other than a grant.
    fn complete(&mut self, lock: usize, sign: Hold, event: &mut Event, context: &Context) {
        let (f, kind, mut client) = (event.f.clone(), event.kind, sign.client);
        if f == F::Release && !self.rules.by_owner {
            return self.complete_foreign_release(lock, &client, kind, context);
        }
        match self.pending.remove(&event.process) {
            Some(Pending::For(owner, origin)) => {
                rewrite(event, &owner, origin, context);
                client = owner;
            }
            Some(Pending::Stray(hold)) => {
                let is_explained = match (self.latest.get(&(lock, client.clone())), &f) {
                    // A client may release in any case after it has tried to acquire, and may retry a release.
                    (Some((F::Acquire, Kind::Fail)), _) => kind != Kind::Ok,
                    // An application that renews believes in its hold, whatever became of it before.
                    (_, F::Renew) if kind == Kind::Ok && context.has_instants => false,
                    (Some((_, Kind::Fail | Kind::Info)), _) => true,
                    (latest, F::Renew) => kind != Kind::Ok && (latest.is_some() || !context.has_instants),
                    _ => false,
                };
                match (is_explained, hold.is_released) {
                    (true, _) => {}
                    (false, true) => self.keep_stray(lock, hold),
                    (false, false) => drop(self.start(lock, hold, context)),
                }
                if context.has_instants {
                    disregard(event);
                }
            }
            None => {}
        }
        match (f, kind) {
            (F::Renew, _) => {}
            (_, Kind::Ok) if !context.has_instants => drop(self.latest.remove(&(lock, client))),
            _ if sign.from.time_ns.is_none() => {}
            outcome => drop(self.latest.insert((lock, client), outcome)),
        }
    }

    fn keep_stray(&mut self, lock: usize, hold: Hold) {
        let state = &mut self.locks[lock];
        state.crowded_at = state.crowded_at.max((state.count > 0).then_some(hold.from.index));
        self.tracks.holds.push(hold);
    }

    /// Ends the holds that a release by another client may have ended, if the model allows such a release.
    fn complete_foreign_release(&mut self, lock: usize, client: &Name, kind: Kind, context: &Context) {
        let Some(invoked) = self.locks[lock].foreign_releases.remove(client).filter(|_| kind != Kind::Fail)
        else {
            return;
        };
        let of_lock =
            self.open.range((lock, Name::Int(i64::MIN), i64::MIN, 0)..).take_while(|it| it.0.0 == lock);
        let ended: Vec<Key> =
            of_lock.filter(|(_, hold)| hold.from < invoked).map(|it| it.0.clone()).collect();
        for key in ended {
            let hold = self.close(&key, context);
            self.tracks.has_extent = true;
            self.tracks.holds.extend(hold.map(|hold| Hold { is_released: true, ..hold }));
        }
    }

    /// Returns the holds by lock and then by start.
    pub(super) fn finish(mut self) -> Tracks {
        self.tracks.holds.extend(self.open.into_values());
        self.tracks.holds.sort_unstable_by(|a, b| (&a.lock, a.from).cmp(&(&b.lock, b.from)));
        let held = self.ids.into_iter().filter(|(_, id)| self.locks[*id].first_client.is_some());
        Tracks {
            locks: held.map(|it| it.0).collect(),
            is_shared: self.locks.iter().any(|it| it.is_shared),
            ..self.tracks
        }
    }
}

fn slot(process: Process) -> i64 {
    if let Process::Client(number) = process { number } else { 0 }
}

/// Returns what pairs a release with one of its client's holds: the record, if that is a whole hold, else the process.
fn own_slot(hold: &Hold, context: &Context) -> i64 {
    if context.has_holds && !context.has_instants { hold.from.line as i64 } else { slot(hold.process) }
}

fn has_extent(hold: &Hold) -> bool {
    hold.from.time_ns.is_none() || hold.until.time_ns > hold.from.time_ns
}

/// Attributes an operation to the holder for which it acts. The service cannot be judged by a hold that it lacks.
fn rewrite(event: &mut Event, owner: &Name, origin: Origin, context: &Context) {
    match origin {
        Origin::Granted => amend(event, |lock| lock.owner = Some(owner.clone())),
        Origin::Missing if !context.has_instants => {}
        _ => disregard(event),
    }
}
