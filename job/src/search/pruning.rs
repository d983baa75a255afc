//! Finds the schedules of `order` and `expiry` that need no run, because they must end as the one before them
//! did.
//!
//! Two adjacent stops differ only in whether one request of A comes before or after all that B, the rival,
//! does. If that request commutes with B's, the search skips the later stop. For example, A's `SELECT * FROM
//! settings` commutes with a B that changes only `accounts`.
//!
//! This is a partial-order reduction. A wrong `true` would hide a race, so a request whose effect is unknown
//! is assumed to matter. The tests in `recording` check that pruning changes no known verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::Search;
use super::leases::advances_of;
use crate::comparison::footprint::Footprint;
use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::exchange::{Exchange, transaction_before};
use crate::record::state::Rows;
use crate::record::{A, Record};
use crate::settings::{Condition, Schedule, Switches};

impl Search<'_> {
    /// Returns the footprint of the previous stop if this `order` schedule must end as that one did.
    pub(super) fn equivalent(&self, schedule: Schedule) -> Option<Footprint> {
        let footprint =
            self.footprint(preceding(schedule).filter(|earlier| !self.reordered.contains(earlier))?)?;
        self.commutes(schedule, &footprint).then_some(footprint)
    }

    /// Returns the footprints of the previous stop if this `expiry` schedule must end as that one did.
    ///
    /// That is so if A only reads a table in between, and neither the skipped time nor the rival changes that
    /// table.
    pub(super) fn equivalent_takeovers(&self, schedule: Schedule) -> Option<Vec<Footprint>> {
        let stop = schedule.stop.filter(|_| schedule.condition == Condition::Expiry && !schedule.overlaps)?;
        let earlier = Schedule { stop: Some(stop.checked_sub(1)?), ..schedule };
        let (_, footprints) = self.takeovers.iter().find(|(known, _)| *known == earlier)?;
        let trace = self.profile.trace(schedule);
        let (read, clock_advances) = (&trace.exchanges[stop - 1], advances_of(&trace.expiries(stop)));
        let mut aged_places = clock_advances.iter().flat_map(|clock_advance| &clock_advance.places);
        // The same leases are found only if the rival also behaves the same when no time passes.
        let plain = Schedule { condition: Condition::Order, ..schedule };
        let is_equivalent = read.server.is_database()
            && read.is_plain_read(&self.server_info.indirections)
            && !aged_places.any(|place| read.mentions(place))
            && clock_advances == advances_of(&trace.expiries(stop - 1))
            && self.equivalent(plain).is_some()
            && footprints.iter().all(|footprint| self.commutes(plain, footprint));
        is_equivalent.then(|| footprints.clone())
    }

    /// Returns `true` if the request before the stop of a schedule commutes with all that the rival does.
    pub(super) fn commutes(&self, schedule: Schedule, rival: &Footprint) -> bool {
        let Some(index) = preceding(schedule).and_then(|earlier| earlier.stop) else { return false };
        let (profile, indirections) = (&self.profile, &self.server_info.indirections);
        AdjacentStops { profile, indirections, trace: profile.trace(schedule), index, rival }.commute()
    }
}

/// Returns the schedule that stops one request earlier, if this is one of `order` with a single stop.
pub(super) fn preceding(schedule: Schedule) -> Option<Schedule> {
    let is_single_stop = schedule.condition == Condition::Order && schedule.switches == Switches::None;
    let stop = schedule.stop.filter(|_| is_single_stop)?.checked_sub(1)?;
    Some(Schedule { stop: Some(stop), ..schedule })
}

/// Returns `true` if a request of A has come on the other side of the stop than in the trace, as those of a
/// background thread do. The trial then says nothing about the next stop.
pub(super) fn is_reordered(profile: &Profile, schedule: Schedule, record: &Record) -> bool {
    let trace = &profile.trace(schedule).exchanges;
    schedule.stop.is_some_and(|stop| crosses(trace, &record.of(A), stop))
}

fn crosses(trace: &[Exchange], sent: &[&Exchange], stop: usize) -> bool {
    let Some(paused) = sent.iter().position(|own| own.id == trace[stop].id) else { return false };
    let shares = |sent: &[&Exchange], traced: &[Exchange]| {
        let ids: BTreeSet<_> = traced.iter().map(|usual| &usual.id).collect();
        sent.iter().any(|own| ids.contains(&own.id))
    };
    shares(&sent[..paused], &trace[stop..]) || shares(&sent[paused..], &trace[..stop])
}

/// One request of A, and what the rival did when A was paused before it.
struct AdjacentStops<'n> {
    profile: &'n Profile,
    /// The views and routines through which a query can reach tables that it does not name.
    indirections: &'n BTreeSet<String>,
    trace: &'n Trace,
    /// The index in `trace` of the request between the two stops.
    index: usize,
    rival: &'n Footprint,
}

impl AdjacentStops<'_> {
    /// Returns `true` if it makes no difference whether the request comes before or after all that the rival
    /// did.
    fn commute(&self) -> bool {
        let is_independent = self.rival_requests().next().is_none() || self.reads_other_data();
        (is_independent && !self.is_clock_read() || self.is_rival_shut_out()) && !self.may_disconnect()
    }

    /// Returns `true` if A may close a connection that holds a lock or a transaction before its next request.
    ///
    /// That frees locks without any request. A has certainly not closed a connection only if it uses it
    /// again.
    fn may_disconnect(&self) -> bool {
        let (sent, later) = self.trace.exchanges.split_at(self.index + 1);
        let latest_observation = self.trace.observations.range(..=self.index).next_back();
        let states = latest_observation.into_iter().flat_map(|(_, states)| states);
        let locking_ports: BTreeSet<u16> =
            states.flat_map(|state| &state.session_locks).map(|lock| lock.session).collect();
        abandons_connection(sent, later, &locking_ports)
    }

    fn request(&self) -> &Exchange {
        &self.trace.exchanges[self.index]
    }

    /// Returns the rival's requests to the same server.
    fn rival_requests(&self) -> impl Iterator<Item = &Exchange> {
        self.rival.exchanges.iter().filter(|sent| sent.server == self.request().server)
    }

    /// Returns the earlier requests of the transaction to which the request belongs.
    fn transaction(&self) -> impl Iterator<Item = &Exchange> {
        transaction_before(&self.trace.exchanges, self.index)
    }

    /// Returns the rows that the request changes, or `None` if they are unknown or it takes or frees a
    /// session's lock.
    fn changes(&self) -> Option<Rows> {
        let [before, after] = self.trace.observations.get(&self.index)?;
        (before.session_locks == after.session_locks).then(|| after.rows.minus(&before.rows))
    }

    /// Returns `true` if the response, or A's next request, contains a current time.
    ///
    /// A time that A reads before the rival runs is older than the rival's, although it is stored later. The
    /// order therefore matters even if the two share no data.
    fn is_clock_read(&self) -> bool {
        let next = self.trace.exchanges.get(self.index + 1).map(|sent| &sent.text);
        next.into_iter()
            .chain([&self.request().response])
            .any(|text| !self.profile.normaliser.mask.times_after(0.0, text).is_empty())
    }

    /// Returns `true` if the request only reads data that the rival left alone, such as a table of settings.
    ///
    /// The rival must not have been waiting, because the rest of its work is then unknown.
    fn reads_other_data(&self) -> bool {
        let (request, Some(changes)) = (self.request(), &self.rival.changes) else { return false };
        // The first read of a transaction can fix the snapshot that later ones see.
        let has_snapshot = !request.summary.is_in_transaction
            || self.transaction().any(|sent| sent.is_plain_read(self.indirections) && !sent.is_of_catalogue);
        request.is_plain_read(self.indirections)
            && !request.reads_lifetime()
            && has_snapshot
            && self.changes() == Some(Rows::default())
            && self.rival.wait.is_none()
            && !self.rival_requests().any(Exchange::is_ddl)
            && !changes.places().iter().any(|place| request.mentions(place))
    }

    /// Returns `true` if the rival has only read and then waited or been refused the lock, and the request
    /// changes neither what it read nor what keeps it out.
    fn is_rival_shut_out(&self) -> bool {
        let (request, Some(changes)) = (self.request(), self.changes()) else { return false };
        let is_refused = |sent: &Exchange| {
            self.profile.acquires.contains(sent) && !self.profile.acquires.has_succeeded(sent)
        };
        let is_passive = |sent: &Exchange| {
            sent.ended.is_none() || is_refused(sent) || sent.is_plain_read(self.indirections)
        };
        // The end of a transaction frees the row locks for which the rival may be waiting.
        let frees_rows = request.names.contains("rollback")
            || request.names.contains("commit")
            || !request.summary.is_in_transaction && self.transaction().next().is_some();
        // DDL does not show in `changes`, and takes effect at once outside a transaction. A message on a
        // channel may wake the rival.
        self.rival.changes == Some(Rows::default())
            && self.rival_requests().all(is_passive)
            && !frees_rows
            && (!request.is_ddl() || request.summary.is_in_transaction)
            && changes.places().into_iter().all(|place| {
                !place.server.is_channel()
                    && !self.rival_requests().any(|sent| sent.may_reach(place, self.indirections))
            })
    }
}

/// Returns `true` if no `later` request uses a connection that is in a transaction after those that were `sent`, or
/// one of the database's connections that hold a lock. Connections to different servers can have the same port.
fn abandons_connection(sent: &[Exchange], later: &[Exchange], locking_ports: &BTreeSet<u16>) -> bool {
    let connection = |exchange: &Exchange| (exchange.node, exchange.session);
    // The last request of each connection overwrites the earlier ones.
    let is_in_transaction: BTreeMap<_, _> =
        sent.iter().map(|exchange| (connection(exchange), exchange.summary.is_in_transaction)).collect();
    let abandons_transaction = is_in_transaction
        .into_iter()
        .any(|(used, is_open)| is_open && later.iter().all(|exchange| connection(exchange) != used));
    let is_used_later =
        |port: &u16| later.iter().any(|exchange| exchange.server.is_database() && exchange.session == *port);
    abandons_transaction || !locking_ports.iter().all(is_used_later)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::exchange::Server;

    #[test]
    fn a_connection_to_another_server_with_the_same_port_keeps_no_lock_alive() {
        const PORT: u16 = 40_000;
        let database = [Exchange::new(0, (Server::Postgres, 1, PORT), &[])];
        let redis = [Exchange::new(0, (Server::Redis, 0, PORT), &[])];
        let mut begin = database.clone();
        begin[0].summary.is_in_transaction = true;
        for (sent, locking_ports) in [(&begin, BTreeSet::new()), (&database, BTreeSet::from([PORT]))] {
            assert!(abandons_connection(sent, &redis, &locking_ports));
            assert!(!abandons_connection(sent, &database, &locking_ports));
        }
    }

    #[test]
    fn a_trial_is_reordered_only_if_a_request_crosses_its_stop() {
        let requests = |names: &str| -> Vec<Exchange> {
            let request = |name: char| {
                let mut sent = Exchange::new(0, (Server::Redis, 0, 0), &[]);
                sent.id.fingerprint = name.into();
                sent
            };
            names.chars().map(request).collect()
        };
        for (sent, expected) in
            [("abcd", false), ("bacx", false), ("bcd", false), ("acbd", true), ("abdc", true)]
        {
            assert_eq!(crosses(&requests("abcd"), &Vec::from_iter(&requests(sent)), 2), expected, "{sent}");
        }
    }
}
