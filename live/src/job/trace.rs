//! The requests of an instance that runs alone, and the locks that their effects reveal.
//!
//! No statement or script is interpreted. A lock is a record that the job writes and later takes back, and a lease is
//! one that has a lifetime or holds a time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::bench::Program;
use super::exchange::{Exchange, Server, commits};
use super::mask::Mask;
use super::servers::Gap;
use super::state::{Cell, Place, Row, State};
use crate::wire::Answer;

/// The time that passes for a lease whose length is in the job's code, as with `locked_at < now() - interval '1 hour'`.
const UNKNOWN_LEASE: Duration = Duration::from_secs(8 * 86_400);
/// The same if the job has keys that expire. A marker of one day must survive, or serial runs would repeat the work too.
const UNKNOWN_LEASE_BESIDE_KEYS: Duration = Duration::from_secs(5 * 3_600);

pub(super) struct Trace {
    pub(super) program: Program,
    pub(super) exchanges: Vec<Exchange>,
    /// The state before and after each exchange that was observed, by its index.
    pub(super) observations: BTreeMap<usize, [State; 2]>,
    pub(super) holds: Vec<Hold>,
}

/// A record or a session's lock that may keep other instances out.
pub(super) struct Hold {
    pub(super) name: String,
    /// The index of the exchange with which it appears, and of the last one that changes it after that.
    pub(super) from: usize,
    pub(super) to: Option<usize>,
    /// Whether the job takes it back, so that it is certainly a lock.
    pub(super) is_released: bool,
    pub(super) lifetime: Lifetime,
    /// The record as the job first writes it. A session's lock has none.
    pub(super) row: Option<Row>,
    /// Whether the job creates the record, and whether it also deletes it.
    pub(super) is_created: bool,
    pub(super) is_deleted: bool,
    /// The columns that the first write sets.
    pub(super) claimed: Vec<String>,
    /// Those among them that hold a time, or that get their old value back.
    pub(super) volatile: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lifetime {
    Session,
    /// It expires after this time.
    Lease(Duration),
    /// It holds the time of its writing, so a rival may take it over after some time.
    Stamped,
    Unlimited,
}

/// The index of an exchange, and a record before and after it.
type Version = (usize, Option<Row>, Option<Row>);

impl Hold {
    pub(super) fn covers(&self, stop: usize) -> bool {
        self.from < stop && self.to.is_none_or(|to| stop <= to)
    }

    pub(super) fn is_lock(&self) -> bool {
        self.is_released || self.lifetime == Lifetime::Session
    }

    fn length(&self) -> Option<Duration> {
        if let Lifetime::Lease(length) = self.lifetime { Some(length) } else { None }
    }

    /// Ranks the holds by the evidence that they are leases, from the strongest.
    fn rank(&self) -> Option<u8> {
        match self.lifetime {
            Lifetime::Lease(_) if self.is_released => Some(0),
            Lifetime::Lease(_) if self.to.is_some() => Some(1),
            Lifetime::Stamped if self.to.is_some() => Some(2),
            // This is a marker, a cache, or a lock that is left to expire.
            Lifetime::Lease(_) => Some(3),
            Lifetime::Stamped => Some(4),
            Lifetime::Session | Lifetime::Unlimited => None,
        }
    }
}

/// The leases that a pause outlasts.
pub(super) struct Expiry {
    pub(super) name: String,
    /// The length of the longest, if it is known.
    pub(super) length: Option<Duration>,
    /// Whether they are only records that the job leaves behind.
    pub(super) is_marker: bool,
    pub(super) gap: Gap,
}

impl Trace {
    pub(super) fn new(
        program: Program,
        exchanges: Vec<Exchange>,
        observations: BTreeMap<usize, [State; 2]>,
        mask: &Mask,
    ) -> Trace {
        let mut trace = Trace { program, exchanges, observations, holds: Vec::new() };
        let mut records = BTreeMap::<(Place, Vec<Cell>), Vec<Version>>::new();
        for (&index, [before, after]) in &trace.observations {
            for (row, count) in
                after.rows.minus(&before.rows).0.into_iter().filter(|it| it.0.place.server != Server::Http)
            {
                let versions = records.entry((row.place.clone(), row.key.clone())).or_default();
                if versions.last().is_none_or(|it| it.0 != index) {
                    versions.push((index, None, None));
                }
                if let Some((_, old, new)) = versions.last_mut() {
                    *if count > 0 { new } else { old } = Some(row);
                }
            }
        }
        trace.holds =
            records.values().filter_map(|it| trace.hold_of(it, mask)).chain(trace.session_holds()).collect();
        trace.holds.sort_by_key(|it| it.from);
        trace
    }

    fn hold_of(&self, versions: &[Version], mask: &Mask) -> Option<Hold> {
        let ((from, old, Some(row)), (last, _, end)) = (versions.first()?, versions.last()?) else {
            return None;
        };
        let to = (last > from).then_some(*last);
        fn value<'r>(row: &'r Option<Row>, column: &str) -> Option<&'r str> {
            row.as_ref()?.value(column)
        }
        let claimed = Vec::from_iter(row.all_cells().filter(|it| value(old, &it.0) != Some(&it.1)));
        // The seconds by which a time lay ahead when this exchange stored it.
        let ahead = |text: &str, index: usize| {
            Some(mask.latest_time(text)? + self.exchanges[index].granted?.elapsed().as_secs_f64())
        };
        let times = Vec::from_iter(claimed.iter().filter_map(|it| Some((&it.0, ahead(&it.1, *from)?))));
        let deadline = times.iter().filter(|it| it.1 > 1.0).max_by(|a, b| a.1.total_cmp(&b.1));
        let is_pulled_back = deadline.is_some_and(|it| {
            value(end, it.0).and_then(|text| ahead(text, *last)).is_none_or(|it| it <= 1.0)
        });
        // An amount that is reserved and then freed is data, unlike an owner or a flag.
        let is_restored = |(column, held): &&&Cell| {
            old.is_some()
                && value(old, column) == value(end, column)
                && (held == "1" || held.parse::<f64>().is_err())
        };
        let restored = Vec::from_iter(claimed.iter().filter(is_restored).map(|it| &it.0));
        let states =
            self.observations.values().map(|it| &it[1]).filter(|_| row.place.server == Server::Redis);
        let ttl = states.filter_map(|it| it.lifetimes.get(&row.place.name)).max().map(Duration::as_secs_f64);
        let lifetime = match ttl.or(deadline.map(|it| it.1)) {
            // The first reading is a little late.
            Some(seconds) if seconds > 3.0 => {
                Lifetime::Lease(Duration::from_secs_f64((seconds + 0.3).round()))
            }
            Some(seconds) => Lifetime::Lease(Duration::from_secs_f64((seconds * 10.0).ceil() / 10.0)),
            None if !times.is_empty() => Lifetime::Stamped,
            None => Lifetime::Unlimited,
        };
        let is_deleted = old.is_none() && end.is_none();
        let is_released = to.is_some() && (is_deleted || is_pulled_back || !restored.is_empty());
        let key = Vec::from_iter(row.key.iter().map(|it| it.1.as_str())).join(", ");
        (is_released || lifetime != Lifetime::Unlimited).then(|| Hold {
            name: if row.place.server == Server::Redis {
                row.place.name.clone()
            } else {
                format!("{} row {key}", row.place.name)
            },
            from: *from,
            to,
            is_released,
            lifetime,
            row: Some(row.clone()),
            is_created: old.is_none(),
            is_deleted,
            claimed: claimed.iter().map(|it| it.0.clone()).collect(),
            volatile: times.iter().map(|it| it.0).chain(restored).cloned().collect(),
        })
    }

    fn session_holds(&self) -> Vec<Hold> {
        let mut holds = Vec::<Hold>::new();
        for (&index, [_, after]) in &self.observations {
            let is_held = |name: &str| after.session_locks.iter().any(|it| it.0 == name);
            holds
                .iter_mut()
                .filter(|it| it.to.is_none() && !is_held(&it.name))
                .for_each(|it| it.to = Some(index));
            for (name, _) in &after.session_locks {
                if !holds.iter().any(|it| it.to.is_none() && it.name == *name) {
                    holds.push(Hold {
                        name: name.clone(),
                        from: index,
                        to: None,
                        is_released: false,
                        lifetime: Lifetime::Session,
                        row: None,
                        is_created: false,
                        is_deleted: false,
                        claimed: Vec::new(),
                        volatile: Vec::new(),
                    });
                }
            }
        }
        holds
    }

    /// Drops the times that are written once and only say when, such as `created_at`. Such a time is a lease only
    /// if work comes after it, and if the `follower`, which ran next, did not write one too.
    pub(super) fn drop_plain_times(&mut self, follower: Option<&Trace>) {
        let effects = |trace: &Trace| {
            let indices = (0..trace.exchanges.len()).filter(|it| trace.has_effect(*it));
            Vec::from_iter(indices.map(|it| (it, trace.exchanges[it].stop.shape.clone())))
        };
        let (last, repeated) = (effects(self).last().map(|it| it.0), follower.map(effects));
        self.holds.retain(|hold| {
            let shape = &self.exchanges[hold.from].stop.shape;
            let excludes = repeated.as_ref().is_some_and(|all| all.iter().all(|it| it.1 != *shape));
            hold.lifetime != Lifetime::Stamped || hold.to.is_some() || excludes && last > Some(hold.from)
        });
    }

    pub(super) fn locks(&self) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(|it| it.is_lock())
    }

    pub(super) fn commits(&self) -> Vec<Option<usize>> {
        commits(&Vec::from_iter(&self.exchanges))
    }

    /// Returns the exchanges whose effects appear with this one: the writes of the transaction that it commits.
    pub(super) fn authors(&self, index: usize, commits: &[Option<usize>]) -> Vec<usize> {
        let committed = Vec::from_iter((0..index).filter(|it| commits[*it] == Some(index)));
        let has_written = |it: &usize| {
            let summary = self.exchanges[*it].summary;
            summary.is_row_count
                && summary.answer == Answer::Yes
                && !self.exchanges[*it].stop.shape.starts_with("commit")
        };
        let writes = Vec::from_iter(committed.iter().copied().chain([index]).filter(has_written));
        // Without a row count, a function or a procedure has written.
        if writes.is_empty() { vec![committed.last().copied().unwrap_or(index)] } else { writes }
    }

    /// Returns `true` if an exchange has changed a record or a session's locks.
    pub(super) fn has_effect(&self, index: usize) -> bool {
        self.observations
            .get(&index)
            .is_some_and(|[old, new]| old.rows != new.rows || old.session_locks != new.session_locks)
    }

    /// Returns the leases that an instance holds before a request, or at any time.
    pub(super) fn expiry(&self, stop: Option<usize>) -> Option<Expiry> {
        let held = Vec::from_iter(
            self.holds.iter().filter(|it| it.rank().is_some() && stop.is_none_or(|stop| it.covers(stop))),
        );
        let rank = held.iter().filter_map(|it| it.rank()).min()?;
        let leases = held.iter().filter(|it| it.rank() == Some(rank));
        let is_marker = rank >= 3;
        let lease = if is_marker {
            leases.min_by_key(|it| it.length())
        } else {
            leases.max_by_key(|it| it.length())
        }?;
        let timed = held.iter().filter(|it| !it.volatile.is_empty()).filter_map(|it| it.row.as_ref());
        let places = BTreeSet::from_iter(timed.map(|row| row.place.general()));
        let has_keys = self.observations.values().any(|it| !it[1].lifetimes.is_empty());
        let unknown = if has_keys { UNKNOWN_LEASE_BESIDE_KEYS } else { UNKNOWN_LEASE };
        // A lease that is renewed, or stored in whole seconds, must be outlasted too.
        let length =
            lease.length().map_or(unknown, |it| Duration::from_secs(it.as_secs() + it.as_secs() / 20 + 3));
        Some(Expiry {
            name: lease.name.clone(),
            length: lease.length(),
            is_marker,
            gap: Gap { length, places },
        })
    }

    /// Returns the length of the shortest lease that the job releases.
    pub(super) fn shortest_lease(&self) -> Option<Duration> {
        self.locks().filter_map(Hold::length).min()
    }
}
