//! Distinguishes a grant that the server never made from one that reached the client late.
//!
//! In both cases, A's acquire succeeds while B holds the lock. A late response only raises `late-grant`. But
//! suppose that A waits in an etcd queue, its key expires during a pause, and it then enters because no key
//! precedes its own. The lock was never A's, so `Judge::two_holders` counts this as a failure of `exclusion`.

use fencepost_servers::tap::{Effect, Exchange, RecordChange};
use fencepost_servers::wire::{Access, Request, Role};

use super::Judge;
use crate::library::log::{Phase, Tenure};

impl Judge<'_> {
    /// Returns `true` if the lock was another client's at every request of an acquire, including one after
    /// the grant to `holder`. The last request alone proves nothing, because an earlier one may have decided
    /// the grant.
    pub(super) fn never_had_turn(&self, waiter: &Tenure, holder: &Tenure) -> bool {
        let own = || self.log.traffic.exchanges.iter().filter(|exchange| exchange.client == waiter.client);
        let is_in_call = |exchange: &&Exchange| {
            exchange.is_significant()
                && exchange.delivered.is_some_and(|time| (waiter.invoked..waiter.granted).contains(&time))
        };
        let requests: Vec<_> = own().filter(is_in_call).collect();
        let met_rival = |exchange: &&Exchange| {
            let end = exchange.ended.map_or(waiter.granted, |ended| ended.min(waiter.granted));
            self.rivals(waiter)
                .any(|rival| exchange.delivered >= Some(rival.granted) && self.is_intact(rival, end))
        };
        let is_fresh = |exchange: &&Exchange| {
            exchange.delivered > Some(holder.granted)
                && self.profile.phase(self.log, exchange) == Some(Phase::Acquire)
        };
        // A waiter that listens may have been granted the lock by an event, between two of its requests.
        let listens = own().flat_map(|exchange| &exchange.requests).any(invites_events);
        requests.iter().all(met_rival)
            && requests.iter().any(is_fresh)
            && (!listens || self.has_lost_place(waiter))
    }

    fn rivals(&self, tenure: &Tenure) -> impl Iterator<Item = &Tenure> {
        self.tenures.iter().filter(move |other| other.client != tenure.client)
    }

    /// Returns `true` if a waiter's records were gone before the lock that it waited for, so no event can
    /// have granted it.
    fn has_lost_place(&self, waiter: &Tenure) -> bool {
        let Some(rival) = self.rivals(waiter).find(|tenure| tenure.covers(waiter.invoked)) else {
            return false;
        };
        let changes =
            || self.lock_changes().filter(|change| (waiter.invoked..waiter.granted).contains(&change.seen));
        let is_gone = |change: &RecordChange| matches!(change.effect, Effect::Expired | Effect::Deleted);
        let Some(freed) = changes().find(|change| is_gone(change) && change.owner == Some(rival.client))
        else {
            return false;
        };
        let is_own = |change: &&RecordChange| {
            self.exchange(change).is_some_and(|exchange| exchange.client == waiter.client)
        };
        // The records that the waiter has created are its place in the queue.
        let mut places =
            changes().filter(|change| change.effect == Effect::Created).filter(is_own).peekable();
        places.peek().is_some()
            && places.all(|place| {
                changes().any(|change| {
                    is_gone(change)
                        && (change.node, &change.name) == (place.node, &place.name)
                        && (place.seen..freed.seen).contains(&change.seen)
                        && rival.covers(change.seen)
                })
            })
    }
}

/// Returns `true` if the server can notify the client of its turn later, without another request.
fn invites_events(request: &Request) -> bool {
    request.role == Role::MayBlock || request.access == Access::Subscribe
}
