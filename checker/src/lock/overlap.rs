//! Detects overlapping beliefs in one lock, and reports them as double holders, pairs and windows.
//!
//! An overlap is *open* while both workers believe, and *ended* once either stops. It is *resolved* when the older
//! holder stops believing, because only then is it known whether that holder acted or stayed dormant.

use rustc_hash::FxHashMap;

use crate::analysis::Window;
use crate::evidence::grants::{GrantSnapshot, Grants};
use crate::evidence::moment::Moment;
use crate::history::{Hold, LockId};
use crate::lock::belief::{Believer, Believers};

/// The overlap tracker for one lock.
#[derive(Debug)]
pub(crate) struct Overlaps {
    lock: LockId,
    /// Grants whose belief began during another worker's and overlapped it for a non-zero time. Each is added
    /// here, and to the next two fields, once all its overlaps are resolved.
    pub(crate) double_holders: u64,
    /// Double holders whose overlaps were all dormant.
    pub(crate) dormant: u64,
    /// The longest overlap of each double holder.
    pub(crate) longest_ns: Vec<u64>,
    pub(crate) windows: Vec<Window>,
    /// Peak number of workers that believed concurrently for a non-zero time.
    pub(crate) max_holders: u32,
    /// Overlapping grants, as `(start, older, newer)`.
    pub(crate) pairs: Vec<(Moment, Hold, Hold)>,

    open: Vec<Open>,
    /// Ended overlaps that cannot be resolved until the older belief ends, keyed by the older believer.
    unresolved: FxHashMap<Believer, Unresolved>,
    /// The double holders that `Open` and `Ended` refer to by index.
    pending_holders: Vec<DoubleHolder>,
    /// The indices in `pending_holders` that can be reused.
    free_slots: Vec<usize>,
    /// The number of believing workers, which has been the same since `since_ns`.
    workers: u32,
    since_ns: u64,
}

/// An overlap in progress.
#[derive(Clone, Copy, Debug)]
struct Open {
    older: Believer,
    newer: Believer,
    since: Moment,
    /// The state of both grants when the overlap began.
    then: [GrantSnapshot; 2],
    /// The index of the double holder to credit, or `None` if that belief was already counted.
    double_holder: Option<usize>,
    /// Whether the older holder invoked a request during the overlap.
    is_acting: bool,
}

/// An overlap that has ended.
#[derive(Clone, Copy, Debug)]
struct Ended {
    overlap: Overlap,
    double_holder: Option<usize>,
    /// Whether this is the first overlap of non-zero duration between the two grants.
    is_finding: bool,
}

/// The ended overlaps of an older holder that still believes, in the order in which they ended.
#[derive(Clone, Debug, Default)]
struct Unresolved {
    all: Vec<Ended>,
    /// Number of overlaps that had ended by the older holder's last request. For these it is known whether
    /// the holder checked its lease before acting.
    decided: usize,
}

/// A double holder with unresolved overlaps.
#[derive(Clone, Copy, Debug)]
struct DoubleHolder {
    who: Believer,
    unresolved: u32,
    longest_ns: u64,
    is_acting: bool,
}

/// Two grants whose beliefs overlapped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Overlap {
    pub(crate) older: Believer,
    pub(crate) newer: Believer,
    pub(crate) since: Moment,
    pub(crate) until: Moment,
    /// The state of the older and the newer grant when the overlap began. If the older lease was still valid
    /// then, its state is taken at the end of the overlap instead.
    pub(crate) snapshots: [GrantSnapshot; 2],
    /// Whether the older holder invoked nothing during the overlap, and checked its lease before any later
    /// request.
    pub(crate) dormant: bool,
}

impl Overlaps {
    pub(crate) fn new(lock: LockId) -> Self {
        Overlaps {
            lock,
            double_holders: 0,
            dormant: 0,
            longest_ns: Vec::new(),
            windows: Vec::new(),
            max_holders: 0,
            pairs: Vec::new(),
            open: Vec::new(),
            unresolved: FxHashMap::default(),
            pending_holders: Vec::new(),
            free_slots: Vec::new(),
            workers: 0,
            since_ns: 0,
        }
    }

    /// Opens an overlap between a new believer and every other believing worker.
    pub(crate) fn begin(&mut self, grants: &mut Grants, believers: &Believers, new: Believer, at: Moment) {
        self.count_workers(believers.workers(), at.time_ns);
        let others = believers.current().iter().filter(|other| other.worker != new.worker);
        let open_before = self.open.len();
        for other in others {
            // If two workers share a grant, the one that requested it is the older holder.
            let start_order = |believer: Believer| {
                let grant = &grants[believer.slot];
                (grant.rank(), believer.slot, grant.worker != Some(believer.worker), believer.worker)
            };
            let (older, newer) =
                if start_order(*other) < start_order(new) { (*other, new) } else { (new, *other) };
            let then = [older, newer].map(|believer| grants[believer.slot].snapshot(believer.worker));
            self.open.push(Open { older, newer, since: at, then, double_holder: None, is_acting: false });
        }
        let overlaps = &mut self.open[open_before..];
        let is_double_holder = &mut grants[new.slot].holding_mut(new.worker).is_double_holder;
        if overlaps.is_empty() || std::mem::replace(is_double_holder, true) {
            return;
        }
        let unresolved = u32::try_from(overlaps.len()).unwrap_or(u32::MAX);
        let double_holder = DoubleHolder { who: new, unresolved, longest_ns: 0, is_acting: false };
        let place = self.free_slots.pop().unwrap_or(self.pending_holders.len());
        match self.pending_holders.get_mut(place) {
            Some(free) => *free = double_holder,
            None => self.pending_holders.push(double_holder),
        }
        for overlap in overlaps {
            overlap.double_holder = Some(place);
        }
    }

    /// Records a read, write or charge by a holder whose last lease check was at `checked_at`.
    ///
    /// Where it is the older holder, this marks open overlaps as acting, as well as ended ones that no check
    /// has followed.
    pub(crate) fn record_act(&mut self, who: Believer, checked_at: Option<Moment>) {
        for open in self.open.iter_mut().filter(|open| open.older == who) {
            open.is_acting = true;
        }
        let Some(Unresolved { all, decided }) = self.unresolved.get_mut(&who) else { return };
        for Ended { overlap, .. } in &mut all[*decided..] {
            overlap.dormant &= checked_at.is_some_and(|checked_at| overlap.until < checked_at);
        }
        *decided = all.len();
    }

    /// Closes the overlaps of a belief that has just ended, and returns those that are ready for blame.
    ///
    /// An overlap is ready once its older belief has ended, since only then is it known what that holder did
    /// on resuming.
    pub(crate) fn end(
        &mut self,
        grants: &mut Grants,
        believers: &Believers,
        who: Believer,
        at: Moment,
    ) -> Vec<Overlap> {
        self.count_workers(believers.workers(), at.time_ns);
        let mut ended = self.unresolved.remove(&who).unwrap_or_default().all;
        let mut position = 0;
        while let Some(&open) = self.open.get(position) {
            if open.older != who && open.newer != who {
                position += 1;
                continue;
            }
            // The order matters: pairs are reported in the order in which they began.
            self.open.remove(position);
            let closed = self.close(grants, open, at);
            if grants[open.older.slot].holding_mut(open.older.worker).believes {
                self.unresolved.entry(open.older).or_default().all.push(closed);
            } else {
                ended.push(closed);
            }
        }
        ended.into_iter().filter_map(|ended| self.resolve(grants, ended)).collect()
    }

    fn close(&mut self, grants: &mut Grants, open: Open, at: Moment) -> Ended {
        let Open { older, newer, since, then, double_holder, is_acting } = open;
        let (older_hold, newer_hold) = (grants[older.slot].hold, grants[newer.slot].hold);
        // A belief may begin before its grant, so the two can swap order. Check both directions.
        let has_recorded = |one: Believer, hold: Hold, other: Believer| {
            grants[one.slot].overlapped.contains(&(one.worker, hold, other.worker))
        };
        let is_known = has_recorded(older, newer_hold, newer) || has_recorded(newer, older_hold, older);
        let is_finding = since.time_ns < at.time_ns && !is_known;
        if is_finding {
            grants[older.slot].overlapped.push((older.worker, newer_hold, newer.worker));
            grants[newer.slot].unresolved_overlaps += 1;
            self.pairs.push((since, older_hold, newer_hold));
        }
        let [older_then, newer_then] = then;
        // Later events cannot clear a holder that was already late when the overlap began.
        let was_late = older_then.is_over(since.time_ns);
        let older_then = if was_late { older_then } else { grants[older.slot].snapshot(older.worker) };
        let snapshots = [older_then, newer_then];
        let overlap = Overlap { older, newer, since, until: at, snapshots, dormant: !is_acting };
        Ended { overlap, double_holder, is_finding }
    }

    /// Credits an overlap to its double holder once the older holder's behaviour is known. Returns the
    /// overlap if it is a finding.
    fn resolve(&mut self, grants: &mut Grants, ended: Ended) -> Option<Overlap> {
        let Ended { overlap, double_holder, is_finding } = ended;
        if let Some(place) = double_holder {
            let double_holder = &mut self.pending_holders[place];
            double_holder.unresolved -= 1;
            double_holder.longest_ns =
                double_holder.longest_ns.max(overlap.until.time_ns - overlap.since.time_ns);
            double_holder.is_acting |= !overlap.dormant;
            if double_holder.unresolved == 0 {
                let DoubleHolder { who, longest_ns, is_acting, .. } = *double_holder;
                self.free_slots.push(place);
                // Zero-length overlaps do not count.
                if longest_ns > 0 {
                    self.double_holders += 1;
                    self.dormant += u64::from(!is_acting);
                    self.longest_ns.push(longest_ns);
                } else {
                    grants[who.slot].holding_mut(who.worker).is_double_holder = false;
                }
            }
        }
        is_finding.then_some(overlap)
    }

    /// Sets the number of believing workers, and accounts for the period of the previous number if it was not empty.
    fn count_workers(&mut self, workers: u32, now_ns: u64) {
        if self.since_ns < now_ns {
            self.max_holders = self.max_holders.max(self.workers);
            if self.workers > 1 {
                self.add_window(now_ns);
            }
        }
        self.workers = workers;
        self.since_ns = now_ns;
    }

    fn add_window(&mut self, to_ns: u64) {
        let (lock, from_ns, holders) = (self.lock, self.since_ns, self.workers);
        match self.windows.last_mut() {
            Some(last) if last.to_ns == from_ns => {
                last.to_ns = to_ns;
                last.holders = last.holders.max(holders);
            }
            _ => self.windows.push(Window { lock, from_ns, to_ns, holders }),
        }
    }
}
