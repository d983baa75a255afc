//! Tells a grant that the server never made from one that reached the client late.

use super::Judge;
use crate::audit::log::{Phase, Tenure};
use crate::tap::{Change, Effect, Exchange};
use crate::wire::{Access, Request, Role};

impl Judge<'_> {
    /// Returns `true` if the lock was another client's at every request of an acquire, including one after the grant
    /// to `holder`. The last request alone proves nothing, because an earlier one may have decided the grant.
    pub(super) fn never_had_turn(&self, waiter: &Tenure, holder: &Tenure) -> bool {
        let own = || self.log.traffic.exchanges.iter().filter(|it| it.client == waiter.client);
        let is_in_call = |it: &&Exchange| {
            it.is_significant()
                && it.delivered.is_some_and(|time| (waiter.invoked..waiter.granted).contains(&time))
        };
        let requests: Vec<_> = own().filter(is_in_call).collect();
        let met_rival = |it: &&Exchange| {
            let end = it.ended.map_or(waiter.granted, |ended| ended.min(waiter.granted));
            self.rivals(waiter).any(|rival| it.delivered >= Some(rival.granted) && self.is_intact(rival, end))
        };
        let is_fresh = |it: &&Exchange| {
            it.delivered > Some(holder.granted) && self.profile.phase(self.log, it) == Some(Phase::Acquire)
        };
        let listens = own().flat_map(|it| &it.requests).any(invites_events);
        requests.iter().all(met_rival)
            && requests.iter().any(is_fresh)
            && (!listens || self.has_lost_place(waiter))
    }

    fn rivals(&self, tenure: &Tenure) -> impl Iterator<Item = &Tenure> {
        self.tenures.iter().filter(move |it| it.client != tenure.client)
    }

    /// Returns `true` if a waiter's records were gone before the lock that it waited for, so no event can have granted it.
    fn has_lost_place(&self, waiter: &Tenure) -> bool {
        let Some(rival) = self.rivals(waiter).find(|it| it.covers(waiter.invoked)) else { return false };
        let changes = || self.lock_changes().filter(|it| (waiter.invoked..waiter.granted).contains(&it.seen));
        let is_gone = |it: &Change| matches!(it.effect, Effect::Expired | Effect::Deleted);
        let Some(freed) = changes().find(|it| is_gone(it) && it.owner == Some(rival.client)) else {
            return false;
        };
        let is_own = |it: &&Change| self.exchange(it).is_some_and(|it| it.client == waiter.client);
        let mut places = changes().filter(|it| it.effect == Effect::Created).filter(is_own).peekable();
        places.peek().is_some()
            && places.all(|place| {
                changes().any(|it| {
                    is_gone(it)
                        && (it.node, &it.name) == (place.node, &place.name)
                        && (place.seen..freed.seen).contains(&it.seen)
                        && rival.covers(it.seen)
                })
            })
    }
}

/// Returns `true` if the server can tell the client of its turn later, without another request.
fn invites_events(request: &Request) -> bool {
    request.role == Role::MayBlock || request.access == Access::Subscribe
}
