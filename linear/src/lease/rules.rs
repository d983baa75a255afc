//! The ways in which an acquire or a renewal can take effect.
//!
//! For a given order, each takes effect as early as it can, which constrains later ones least. The other requests are
//! not ordered, because each is used only where it helps:
//!
//! - A release, or an indeterminate renewal, ends a lease just before a grant that cannot wait for its expiry.
//! - An indeterminate acquire comes just before a renewal that needs it.
//!
//! An acknowledged release that is not used still takes effect somewhere. That does harm only if the whole release
//! lies between a grant and a renewal of the lease that it refers to, so such a renewal is refused.

use super::LeaseStart;
use super::timeline::{Group, Timeline};
use crate::models::LockOp;

/// The lock after a partial linearization.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// The acquire of the latest lease.
    pub(super) holder: Option<u32>,
    /// Number of tokens granted.
    pub(super) tokens: u32,
    /// The first request that can still take effect at `now_ns`.
    pub(super) live: u32,
    /// The time of the latest grant or renewal.
    now_ns: i64,
    expires_ns: i64,
    /// The latest time to which the grant could be postponed, to let a release go first.
    granted_by_ns: i64,
}

/// A new state, and the requests that led to it besides the required one.
pub(super) type Successor = (State, [Option<u32>; 2]);

impl State {
    pub(super) const START: State =
        State { holder: None, tokens: 0, live: 0, now_ns: i64::MIN, expires_ns: i64::MIN, granted_by_ns: 0 };

    /// Returns each way in which a required request can take effect next, by `due_ns`.
    pub(super) fn successors(
        self,
        timeline: &Timeline<'_>,
        index: u32,
        due_ns: i64,
        start: LeaseStart,
    ) -> Vec<Successor> {
        let request = timeline.get(index);
        let is_fenced = request.token.is_some();
        if request.invoked_ns > due_ns || (is_fenced && timeline.by_token[self.tokens as usize] != index) {
            return Vec::new();
        }
        let is_renewal = request.op == LockOp::Renew;
        let updated = |state: State, now_ns: i64| {
            let start_ns = if is_renewal || start == LeaseStart::Grant { now_ns } else { request.invoked_ns };
            State {
                tokens: state.tokens + u32::from(is_fenced),
                live: timeline.first_live(state.live, now_ns),
                now_ns,
                expires_ns: start_ns.saturating_add(request.ttl_ns),
                granted_by_ns: state.granted_by_ns.min(request.completed_ns),
                ..state
            }
        };
        let (ready_ns, mut all) = (self.now_ns.max(request.invoked_ns), Vec::new());
        let mut acquire = Some(index);
        if is_renewal {
            if self.client(timeline) == Some(request.client) && !self.is_released_before(timeline, ready_ns) {
                all.push((updated(self, ready_ns), [None, None]));
            }
            // Indeterminate acquires are interchangeable here, so the earliest will do.
            acquire = timeline.unused(request.client, Group::INDETERMINATE_ACQUIRES, 0, due_ns).next();
        }
        if let Some(acquire) = acquire {
            let granted = State { holder: Some(acquire), granted_by_ns: request.completed_ns, ..self };
            let endings = self.endings(timeline, ready_ns.max(timeline.get(acquire).invoked_ns), due_ns);
            let used = is_renewal.then_some(acquire);
            all.extend(
                endings.into_iter().map(|(free_ns, ending)| (updated(granted, free_ns), [used, ending])),
            );
        }
        all
    }

    /// Returns the holder's client, if its lease cannot end by `due_ns`.
    pub(super) fn blocker(&self, timeline: &Timeline<'_>, due_ns: i64) -> Option<u32> {
        self.client(timeline).filter(|_| self.endings(timeline, due_ns, due_ns).is_empty())
    }

    fn client(&self, timeline: &Timeline<'_>) -> Option<u32> {
        self.holder.map(|acquire| timeline.get(acquire).client)
    }

    /// Returns the releases that name the holder's token and can still take effect.
    fn named_releases(&self, timeline: &Timeline<'_>, by_ns: i64) -> impl Iterator<Item = u32> {
        let grant = self.holder.map(|index| timeline.get(index)).filter(|grant| grant.token.is_some());
        let (tokens, live) = (self.tokens as usize, self.live);
        grant
            .into_iter()
            .flat_map(move |grant| timeline.unused(grant.client, Group::naming(tokens - 1), live, by_ns))
    }

    /// Returns `true` if a release must have taken effect between the grant and `now_ns`.
    fn is_released_before(&self, timeline: &Timeline<'_>, now_ns: i64) -> bool {
        let Some(client) = self.client(timeline) else { return false };
        let is_over = |index: &u32| timeline.get(*index).completed_ns < now_ns;
        let unnamed = timeline.unused(client, Group::RELEASES, self.live, now_ns).take_while(is_over);
        let mut releases = unnamed.chain(self.named_releases(timeline, now_ns).take_while(is_over));
        releases.any(|index| timeline.get(index).invoked_ns > self.granted_by_ns)
    }

    /// Returns each time from `ready_ns` to `due_ns` at which the lock can be free, and the request that this uses up.
    /// Omits a way that is no sooner than another and uses up a request that is no less useful.
    fn endings(&self, timeline: &Timeline<'_>, ready_ns: i64, due_ns: i64) -> Vec<(i64, Option<u32>)> {
        let invoked_ns = |index: u32| timeline.get(index).invoked_ns;
        // A release that names a token can end no other lease, so using it costs nothing.
        let free_ns = self.named_releases(timeline, due_ns).map(invoked_ns).fold(self.expires_ns, i64::min);
        let Some(client) = self.client(timeline).filter(|_| free_ns > ready_ns) else {
            return vec![(ready_ns, None)];
        };
        let useful_ns = due_ns.min(free_ns - 1);
        let (mut all, mut by_ns) = (Vec::new(), useful_ns);
        // A release that completes sooner is less useful later.
        for group in [Group::RELEASES, Group::INDETERMINATE_RELEASES] {
            let mut from = self.live;
            while by_ns >= ready_ns
                && let Some(index) =
                    timeline.unused(client, group, from, by_ns).find(|index| invoked_ns(*index) <= by_ns)
            {
                let ends_ns = ready_ns.max(invoked_ns(index));
                all.push((ends_ns, Some(index)));
                let Some(sooner_ns) = ends_ns.checked_sub(1) else { return all };
                (from, by_ns) = (index + 1, sooner_ns);
            }
            if group == Group::RELEASES && free_ns <= due_ns {
                all.push((free_ns, None));
            }
        }
        if self.now_ns.saturating_add(timeline.shortest_ns) <= useful_ns {
            let mut tried = Vec::new();
            for index in timeline.unused(client, Group::INDETERMINATE_RENEWALS, 0, useful_ns) {
                let ttl_ns = timeline.get(index).ttl_ns;
                let ends_ns = self.now_ns.max(invoked_ns(index)).saturating_add(ttl_ns);
                // Of several equal renewals, the earliest will do.
                if ends_ns <= useful_ns && !tried.contains(&ttl_ns) {
                    tried.push(ttl_ns);
                    all.push((ready_ns.max(ends_ns), Some(index)));
                }
            }
        }
        all
    }
}
