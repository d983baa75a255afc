//! Finds double holders: grants that reach a client while another client believes that it holds the lock.
//!
//! Belief runs from the completion of an acquire to the invocation of its release. Without a release, it is known only
//! up to the client's last renewal or write, because the client may have crashed.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_linear::event::{Event, F, Kind, Name, Process};
use fencepost_linear::models::Locks;
use fencepost_linear::operation::Moment;
use rustc_hash::FxHashMap;

use crate::assumptions::Assumptions;
use crate::history::{fields, is_write};
use crate::read::Context;

/// Number of lock names that the assumptions list.
const NAMES_MAX: usize = 6;

/// A period in which a client is known to have believed that it held a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hold {
    /// The lock.
    pub lock: Name,
    /// The holder.
    pub client: Name,
    /// The fencing token, if any.
    pub token: Option<i64>,
    /// The completion of the acquire.
    pub from: Moment,
    /// The invocation of the release, or else the last sign of the client's belief.
    pub until: Moment,
    /// Whether the hold ended with a release.
    pub is_released: bool,
    pub(super) process: Process,
}

/// A grant to a client while all permits were held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overlap {
    /// The earlier hold, as an index into [`Holders::holds`]. Of several, the one whose end freed a permit.
    pub older: usize,
    /// The hold that began during it.
    pub newer: usize,
    /// The recorded length in nanoseconds, if there are timestamps. Negative for a gap within the clock skew.
    pub duration_ns: Option<i64>,
    /// Whether the holds overlap however the clocks are skewed.
    pub is_definite: bool,
}

/// The clients' view of the locks of a history.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Holders {
    /// The holds, by lock and then by start. For a streamed history, only those that may overlap another.
    pub holds: Vec<Hold>,
    /// The double holders, in order of their grants.
    pub overlaps: Vec<Overlap>,
    /// Number of acknowledged grants.
    pub grants: u64,
    /// Number of locks granted.
    pub locks: usize,
    /// Whether some lock was granted to several clients, or twice at once. Otherwise no double holder could occur.
    pub is_shared: bool,
    /// Number of holds that were never released, and whose lock was granted to another client afterwards.
    pub silent: u64,
    /// Number of clients that may hold a lock at once.
    pub permits: usize,
    /// The declared clock skew, in nanoseconds.
    pub skew_ns: Option<i64>,
}

/// A collector of holds.
pub(super) struct Tracker {
    rules: Locks,
    keeps_all: bool,
    locks: FxHashMap<Name, LockState>,
    /// The lock and the client name under which each process last acquired or renewed.
    processes: FxHashMap<Process, (Name, Name)>,
    ended: Vec<Hold>,
    grants: u64,
    is_shared: bool,
}

#[derive(Default)]
struct LockState {
    first_client: Option<Name>,
    /// The unreleased holds of each client, oldest first.
    open: FxHashMap<Name, Vec<Hold>>,
    count: usize,
    /// The index of the latest grant that exceeded the permits.
    crowded_at: Option<u64>,
    /// If any client may release the lock, the latest release that each client invoked without holding it.
    foreign_releases: FxHashMap<Name, Moment>,
}

impl Tracker {
    /// Unless `keeps_all`, the tracker drops each hold that overlaps no other, and ignores writes.
    pub(super) fn new(rules: Locks, keeps_all: bool) -> Self {
        Tracker {
            rules,
            keeps_all,
            locks: FxHashMap::default(),
            processes: FxHashMap::default(),
            ended: Vec::new(),
            grants: 0,
            is_shared: false,
        }
    }

    /// Adds an event that has been [paired](crate::history::pairing).
    pub(super) fn push(&mut self, index: u64, event: &Event, context: &Context) {
        let Process::Client(number) = event.process else { return };
        let at = Moment { index, line: event.line, time_ns: event.time_ns };
        let (unnamed, numbered, process) =
            (Name::Int(0), Name::Int(number), context.labels.original(event.process));
        let lock = fields(event).map_or(&unnamed, |it| &it.lock);
        let keyed = event.key.as_ref().map(|key| lock.under(key));
        let lock = keyed.as_ref().unwrap_or(lock);
        let client = fields(event).and_then(|it| it.owner.as_ref()).unwrap_or(&numbered);
        let token = fields(event).and_then(|it| it.token);
        if self.keeps_all && event.kind == Kind::Ok && matches!(event.f, F::Acquire | F::Renew) {
            self.processes.insert(process, (lock.clone(), client.clone()));
        }
        match (&event.f, event.kind) {
            (F::Acquire, Kind::Ok) => self.acquire(
                Hold {
                    lock: lock.clone(),
                    client: client.clone(),
                    token,
                    from: at,
                    until: at,
                    is_released: false,
                    process,
                },
                context.has_holds,
            ),
            (F::Renew, Kind::Invoke) => self.extend(lock, client, at),
            (F::Release, Kind::Invoke) => self.release(lock, client, process, at),
            (F::Release, kind) if !self.rules.by_owner => self.complete_foreign_release(lock, client, kind),
            (f, Kind::Invoke) if self.keeps_all && is_write(f) => {
                if let Some((lock, client)) = self.processes.get(&process).cloned() {
                    self.extend(&lock, &client, at);
                }
            }
            _ => {}
        }
    }

    /// Opens a hold. If `has_holds`, each hold records its own end.
    fn acquire(&mut self, hold: Hold, has_holds: bool) {
        self.grants += 1;
        let state = self.locks.entry(hold.lock.clone()).or_default();
        self.is_shared =
            self.is_shared || *state.first_client.get_or_insert_with(|| hold.client.clone()) != hold.client;
        state.count += 1;
        if state.count > self.rules.permits {
            state.crowded_at = Some(hold.from.index);
        }
        let own = state.open.entry(hold.client.clone()).or_default();
        // A process that acquires again without a release has given up its hold. Another process may share its name.
        if self.rules.depth == 1
            && !has_holds
            && let Some(abandoned) = own.pop_if(|it| it.process == hold.process)
        {
            state.count -= 1;
            self.ended.push(abandoned);
        }
        own.push(hold);
    }

    fn extend(&mut self, lock: &Name, client: &Name, at: Moment) {
        if let Some(hold) = self.locks.get_mut(lock).and_then(|state| state.open.get_mut(client)?.last_mut())
        {
            hold.until = at;
        }
    }

    fn release(&mut self, lock: &Name, client: &Name, process: Process, at: Moment) {
        let Some(state) = self.locks.get_mut(lock) else { return };
        let Some((name, mut own)) = state.open.remove_entry(client) else {
            state.foreign_releases.extend((!self.rules.by_owner).then(|| (client.clone(), at)));
            return;
        };
        let same_record = own.iter().rposition(|it| it.from.line == at.line);
        let index = same_record.or_else(|| own.iter().rposition(|it| it.process == process));
        let hold = own.remove(index.unwrap_or(own.len() - 1));
        if !own.is_empty() {
            state.open.insert(name, own);
        }
        state.count -= 1;
        if self.keeps_all || state.crowded_at >= Some(hold.from.index) {
            self.ended.push(Hold { until: at, is_released: true, ..hold });
        }
    }

    /// Ends the holds that a release by another client may have ended, if the model allows such a release.
    fn complete_foreign_release(&mut self, lock: &Name, client: &Name, kind: Kind) {
        let Some(state) = self.locks.get_mut(lock) else { return };
        let Some(invoked) = state.foreign_releases.remove(client).filter(|_| kind != Kind::Fail) else {
            return;
        };
        for hold in state.open.extract_if(|_, own| own[0].from < invoked).flat_map(|(_, own)| own) {
            state.count -= 1;
            self.ended.push(Hold { is_released: true, ..hold });
        }
    }

    pub(super) fn finish(self, skew_ns: Option<i64>, assumptions: &mut Assumptions) -> Holders {
        report_names(self.locks.keys(), assumptions);
        let (rules, grants, locks, mut holds) = (self.rules, self.grants, self.locks.len(), self.ended);
        holds.extend(self.locks.into_values().flat_map(|state| state.open.into_values().flatten()));
        holds.sort_by(|a, b| (&a.lock, a.from).cmp(&(&b.lock, b.from)));
        let mut holders = Holders { grants, locks, permits: rules.permits, skew_ns, ..Holders::default() };
        let mut first = 0;
        for lock in holds.chunk_by(|a, b| a.lock == b.lock) {
            holders.sweep(lock, first, rules);
            first += lock.len();
        }
        holders.overlaps.sort_by_key(|it| holds[it.newer].from);
        let is_shared = self.is_shared || !holders.overlaps.is_empty();
        Holders { holds, is_shared, ..holders }
    }
}

/// Lists the locks if there are several, because a misspelt name hides overlaps. Names that look alike come first.
fn report_names<'n>(locks: impl Iterator<Item = &'n Name>, assumptions: &mut Assumptions) {
    let mut similar: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for name in locks.map(Name::to_string) {
        let lower = name.to_lowercase();
        let words: Vec<&str> =
            lower.split(|c: char| !c.is_alphanumeric()).filter(|it| !it.is_empty()).collect();
        similar.entry(words.join(" ")).or_default().insert(name);
    }
    let (alike, other): (Vec<_>, Vec<_>) = similar.into_values().partition(|names| names.len() > 1);
    if let Some(names) = alike.first() {
        let names: Vec<String> = names.iter().take(2).map(|name| format!("{name:?}")).collect();
        assumptions.blind_spots.push(format!("{} were checked as separate locks.", names.join(" and ")));
    }
    let mut names = alike.into_iter().chain(other).flatten().map(|name| format!("{name:?}"));
    let listed: Vec<String> = names.by_ref().take(NAMES_MAX).collect();
    if listed.len() > 1 {
        let more = if names.next().is_some() { ", …" } else { "" };
        assumptions.add("locks", format!("each spelling is a separate lock: {}{more}", listed.join(", ")));
    }
}

impl Holders {
    /// Finds the overlaps among the holds of one lock, the first of which has the index `first`.
    fn sweep(&mut self, holds: &[Hold], first: usize, rules: Locks) {
        let skew_ns = self.skew_ns.unwrap_or(0);
        let between = |from: Moment, to: Moment| Some(to.time_ns?.saturating_sub(from.time_ns?));
        let mut by_end: BTreeSet<(Moment, usize)> = BTreeSet::new();
        for (newer, hold) in holds.iter().enumerate() {
            let is_concurrent = |until: Moment| until > hold.from && between(hold.from, until) != Some(0);
            let is_near = |until: Moment| skew_ns > 0 && between(hold.from, until) > Some(-skew_ns);
            let is_reentry = |older: &Hold| rules.depth > rules.permits && older.client == hold.client;
            // A process has one clock, so skew cannot make its own holds overlap.
            let competes = |older: &Hold| {
                !is_reentry(older) && (is_concurrent(older.until) || older.process != hold.process)
            };
            let latest =
                by_end.iter().rev().take_while(|(until, _)| is_concurrent(*until) || is_near(*until));
            if let Some(&(until, older)) =
                latest.filter(|(_, it)| competes(&holds[*it])).nth(rules.permits - 1)
            {
                // The shift between the two clocks that would separate the holds.
                let margin_ns = between(hold.from, until).min(between(holds[older].from, hold.until));
                self.overlaps.push(Overlap {
                    older: first + older,
                    newer: first + newer,
                    duration_ns: between(hold.from, until.min(hold.until)),
                    is_definite: skew_ns == 0 || margin_ns > Some(skew_ns),
                });
            }
            by_end.insert((hold.until, newer));
            let next = holds.get(holds.partition_point(|it| it.from <= hold.until));
            self.silent += u64::from(
                !hold.is_released && rules.permits == 1 && next.is_some_and(|it| it.client != hold.client),
            );
        }
    }
}
