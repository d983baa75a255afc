//! Finds double holders: grants that reach a client while another client believes that it holds the lock.
//!
//! Belief runs from the completion of an acquire to the invocation of its release. Without a release, it is
//! known only up to the client's last renewal or write, because the client may have crashed.
//!
//! If `a` holds a lock from 1 s to 9 s and `b` from 3 s to 6 s, they overlap for 3 s. That is *definite*
//! unless clock skew or a release that was logged late could explain it, and otherwise *possible*. `tracker`
//! supplies the holds, and `gaps` runs [`Holders::sweep`] on those of each lock.

use std::collections::BTreeSet;

use fencepost_linear::event::{Name, Process};
use fencepost_linear::models::Locks;
use fencepost_linear::operation::Moment;

/// A period in which a client is known to have believed that it held a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The lock.
    pub lock: Name,
    /// The holder.
    pub client: Name,
    /// The fencing token, if any.
    pub token: Option<i64>,
    /// The completion of the acquire, or else the first sign of a hold whose grant the log lacks.
    pub from: Moment,
    /// The invocation of the release, or else the last sign of the client's belief.
    pub until: Moment,
    /// Whether the hold ended with a release.
    pub(crate) is_released: bool,
    pub(super) process: Process,
    pub(super) origin: Origin,
    /// The lease of the grant in nanoseconds, if the history or a flag states it.
    pub(super) lease_ns: Option<i64>,
    /// Whether the history shows a renewal.
    pub(super) is_renewed: bool,
}

/// The evidence for the start of a hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The history has its grant.
    Granted,
    /// The client held the lock when the log began. The hold starts with its first sign.
    Inherited,
    /// The grant is missing for no known reason. The hold starts with its first sign, and may not be one at
    /// all.
    Missing,
}

/// A grant to a client while all permits were held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// A grant that followed a hold which was never released. Both are indices into [`Holders::holds`].
pub(super) struct Takeover {
    pub(super) older: usize,
    pub(super) newer: usize,
}

/// The clients' view of the locks of a history.
#[derive(Clone, Debug, Default)]
pub struct Holders {
    /// The holds, by lock and then by start. For a streamed history, only those that may overlap another.
    pub holds: Vec<Hold>,
    /// The double holders, in order of their grants.
    pub overlaps: Vec<Overlap>,
    /// Number of acknowledged grants.
    pub grants: u64,
    /// Number of locks granted.
    pub locks: usize,
    /// The names of those locks.
    pub(super) names: Vec<Name>,
    /// Whether some lock was granted to several clients, or twice at once. Otherwise no double holder could
    /// occur.
    pub is_shared: bool,
    /// Number of holds that were never released, and whose lock was granted to another client afterwards.
    pub silent: u64,
    /// Number of clients that may hold a lock at once.
    pub(crate) permits: usize,
    /// The declared clock skew, in nanoseconds.
    pub(crate) skew_ns: Option<i64>,
}

impl Holders {
    /// Finds the overlaps among the holds of one lock, which are sorted by start. The first of them has the
    /// index `first`. `lag_ns` returns how late the end of a hold may have been logged, which can explain an
    /// overlap of that length.
    ///
    /// Returns each unreleased hold that, had it lasted, would have made a later grant a double holder, with
    /// that grant.
    pub(super) fn sweep(
        &mut self,
        holds: &[Hold],
        first: usize,
        rules: Locks,
        lag_ns: impl Fn(&Hold) -> i64,
    ) -> Vec<Takeover> {
        let skew_ns = self.skew_ns.unwrap_or(0);
        let between = |from: Moment, to: Moment| Some(to.time_ns?.saturating_sub(from.time_ns?));
        // The earlier holds that may still be open at the current grant, by their end.
        let mut by_end: BTreeSet<(Moment, usize)> = BTreeSet::new();
        // The holds without a release whose last sign lies before the current grant.
        let mut lapsed = Vec::new();
        let mut takeovers = Vec::new();
        for (newer, hold) in holds.iter().enumerate() {
            let is_concurrent = |until: Moment| until > hold.from;
            // A hold that ends less than the skew before this grant may overlap it on the true clock.
            let is_near = |until: Moment| skew_ns > 0 && between(hold.from, until) > Some(-skew_ns);
            while let Some(&(_, ended)) =
                by_end.first().filter(|(until, _)| !is_concurrent(*until) && !is_near(*until))
            {
                by_end.pop_first();
                lapsed.extend((!holds[ended].is_released).then_some(ended));
            }
            let is_reentry = |older: &Hold| rules.depth > rules.permits && older.client == hold.client;
            // A process has one clock, so skew cannot make its own holds overlap.
            let competes = |older: &Hold| {
                !is_reentry(older) && (is_concurrent(older.until) || older.process != hold.process)
            };
            let mut rivals = by_end.iter().rev().filter(|(_, older)| competes(&holds[*older]));
            // The grant is one too many if as many rivals as there are permits are still open.
            if let Some(&(until, older)) = rivals.nth(rules.permits - 1) {
                // The shift between the two clocks that would separate the holds.
                let margin_ns = between(hold.from, until).min(between(holds[older].from, hold.until));
                self.overlaps.push(Overlap {
                    older: first + older,
                    newer: first + newer,
                    duration_ns: between(hold.from, until.min(hold.until)),
                    is_definite: margin_ns.is_none_or(|ns| ns > skew_ns.max(lag_ns(&holds[older])))
                        && [hold, &holds[older]].iter().all(|hold| hold.origin != Origin::Missing),
                });
            } else if hold.origin != Origin::Missing
                && lapsed.len() + by_end.len() >= rules.permits
                && lapsed.last().is_some_and(|older| !is_reentry(&holds[*older]))
            {
                takeovers.extend(
                    lapsed.drain(..).map(|older| Takeover { older: first + older, newer: first + newer }),
                );
            }
            by_end.insert((hold.until, newer));
            let next = holds.get(holds.partition_point(|later| later.from <= hold.until));
            self.silent += u64::from(
                !hold.is_released
                    && rules.permits == 1
                    && next.is_some_and(|next| next.client != hold.client),
            );
        }
        takeovers
    }
}
