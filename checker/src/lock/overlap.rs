//! Detects overlapping beliefs in one lock, and reports them as double holders, pairs and windows.

use rustc_hash::FxHashMap;

use crate::analysis::Window;
use crate::evidence::grants::{Grants, Standing};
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
    unjudged: FxHashMap<Believer, Unjudged>,
    newcomers: Vec<Newcomer>,
    free_newcomers: Vec<usize>,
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
    then: [Standing; 2],
    /// The index of the double holder to credit, or `None` if that belief was already counted.
    newcomer: Option<usize>,
    /// Whether the older holder invoked a request during the overlap.
    is_acting: bool,
}

/// An overlap that has ended.
#[derive(Clone, Copy, Debug)]
struct Over {
    overlap: Overlap,
    newcomer: Option<usize>,
    /// Whether this is the first overlap of non-zero duration between the two grants.
    is_finding: bool,
}

/// The ended overlaps of an older holder that still believes, in the order in which they ended.
#[derive(Clone, Debug, Default)]
struct Unjudged {
    all: Vec<Over>,
    /// Number of overlaps that had ended by the older holder's last request. For these it is known whether
    /// the holder checked its lease before acting.
    decided: usize,
}

/// A double holder with unresolved overlaps.
#[derive(Clone, Copy, Debug)]
struct Newcomer {
    who: Believer,
    unjudged: u32,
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
    pub(crate) standings: [Standing; 2],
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
            unjudged: FxHashMap::default(),
            newcomers: Vec::new(),
            free_newcomers: Vec::new(),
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
            let age = |it: Believer| {
                let grant = &grants[it.slot];
                (grant.rank(), it.slot, grant.worker != Some(it.worker), it.worker)
            };
            let (older, newer) = if age(*other) < age(new) { (*other, new) } else { (new, *other) };
            let then = [older, newer].map(|it| grants[it.slot].standing(it.worker));
            self.open.push(Open { older, newer, since: at, then, newcomer: None, is_acting: false });
        }
        let overlaps = &mut self.open[open_before..];
        let is_double_holder = &mut grants[new.slot].holding_mut(new.worker).is_double_holder;
        if overlaps.is_empty() || std::mem::replace(is_double_holder, true) {
            return;
        }
        let unjudged = u32::try_from(overlaps.len()).unwrap_or(u32::MAX);
        let newcomer = Newcomer { who: new, unjudged, longest_ns: 0, is_acting: false };
        let place = self.free_newcomers.pop().unwrap_or(self.newcomers.len());
        match self.newcomers.get_mut(place) {
            Some(free) => *free = newcomer,
            None => self.newcomers.push(newcomer),
        }
        for overlap in overlaps {
            overlap.newcomer = Some(place);
        }
    }

    /// Records a read, write or charge by a holder whose last lease check was at `checked_at`.
    ///
    /// Where it is the older holder, this marks open overlaps as acting, as well as ended ones that no check
    /// has followed.
    pub(crate) fn acts(&mut self, who: Believer, looked: Option<Moment>) {
        for open in self.open.iter_mut().filter(|open| open.older == who) {
            open.is_acting = true;
        }
        let Some(Unjudged { all, decided }) = self.unjudged.get_mut(&who) else { return };
        for Over { overlap, .. } in &mut all[*decided..] {
            overlap.dormant &= looked.is_some_and(|looked| overlap.until < looked);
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
        let mut over = self.unjudged.remove(&who).unwrap_or_default().all;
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
                self.unjudged.entry(open.older).or_default().all.push(closed);
            } else {
                over.push(closed);
            }
        }
        over.into_iter().filter_map(|over| self.judge(grants, over)).collect()
    }

    fn close(&mut self, grants: &mut Grants, open: Open, at: Moment) -> Over {
        let Open { older, newer, since, then, newcomer, is_acting } = open;
        let (older_hold, newer_hold) = (grants[older.slot].hold, grants[newer.slot].hold);
        // A belief may begin before its grant, so the two can swap order. Check both directions.
        let knows = |one: Believer, hold: Hold, other: Believer| {
            grants[one.slot].overlapped.contains(&(one.worker, hold, other.worker))
        };
        let is_known = knows(older, newer_hold, newer) || knows(newer, older_hold, older);
        let is_finding = since.time_ns < at.time_ns && !is_known;
        if is_finding {
            grants[older.slot].overlapped.push((older.worker, newer_hold, newer.worker));
            grants[newer.slot].awaits_judgement += 1;
            self.pairs.push((since, older_hold, newer_hold));
        }
        let [older_then, newer_then] = then;
        // Later events cannot clear a holder that was already late when the overlap began.
        let was_late = older_then.is_over(since.time_ns);
        let older_then = if was_late { older_then } else { grants[older.slot].standing(older.worker) };
        let standings = [older_then, newer_then];
        let overlap = Overlap { older, newer, since, until: at, standings, dormant: !is_acting };
        Over { overlap, newcomer, is_finding }
    }

    /// Credits an overlap to its double holder once the older holder's behaviour is known. Returns the
    /// overlap if it is a finding.
    fn judge(&mut self, grants: &mut Grants, over: Over) -> Option<Overlap> {
        let Over { overlap, newcomer, is_finding } = over;
        if let Some(place) = newcomer {
            let newcomer = &mut self.newcomers[place];
            newcomer.unjudged -= 1;
            newcomer.longest_ns = newcomer.longest_ns.max(overlap.until.time_ns - overlap.since.time_ns);
            newcomer.is_acting |= !overlap.dormant;
            if newcomer.unjudged == 0 {
                let Newcomer { who, longest_ns, is_acting, .. } = *newcomer;
                self.free_newcomers.push(place);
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
