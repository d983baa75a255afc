//! The requests of one lock in completion order, indexed by what has not taken effect yet.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::request::{NEVER, Request};
use crate::models::LockOp;

/// An upper bound of the memory that a timeline takes for each request, besides the request itself.
pub(super) const INDEX_BYTES: usize = 64;

/// A class of one client's requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Group(u32);

impl Group {
    pub(super) const RENEWALS: Group = Group(0);
    pub(super) const RELEASES: Group = Group(1);
    pub(super) const INDETERMINATE_ACQUIRES: Group = Group(2);
    pub(super) const INDETERMINATE_RENEWALS: Group = Group(3);
    pub(super) const INDETERMINATE_RELEASES: Group = Group(4);

    /// The releases that name the token at this position of [`Timeline::by_token`].
    pub(super) fn naming(position: usize) -> Group {
        Group(5 + position as u32)
    }
}

/// Requests are identified by their index in `requests`.
pub(super) struct Timeline<'r> {
    /// The acknowledged requests in completion order, then the indeterminate ones in invocation order.
    pub(super) requests: &'r [Request],
    pub(super) acknowledged: usize,
    /// The grants that have a token, in token order.
    pub(super) by_token: Vec<u32>,
    /// For each acquire or renewal, the next renewal of its hold, or 0.
    pub(super) next_renewal: Vec<u32>,
    /// The shortest TTL of an indeterminate renewal.
    pub(super) shortest_ns: i64,
    /// The requests that have taken effect.
    pub(super) done: BTreeSet<u32>,
    /// The required requests that have not.
    required: BTreeSet<u32>,
    /// All the requests that have not, except acknowledged acquires, by client and group.
    unused: BTreeSet<(u32, Group, u32)>,
    /// For each acknowledged request, the earliest invocation among it and the later ones. This ends a scan.
    earliest_ns: Vec<i64>,
    /// The same within each client's group.
    earliest_in_group_ns: Vec<i64>,
}

impl<'r> Timeline<'r> {
    pub(super) fn new(requests: &'r mut [Request]) -> Self {
        requests.sort_unstable_by_key(|request| {
            let tie_breaker =
                if request.is_acknowledged() { request.hold.into() } else { request.invoked_ns };
            (request.completed_ns, tie_breaker, request.operation)
        });
        let acknowledged = requests.partition_point(Request::is_acknowledged);
        let indexed = || (0..requests.len() as u32).zip(&*requests);
        let grants =
            indexed().filter(|(_, request)| request.op == LockOp::Acquire && request.token.is_some());
        let mut by_token: Vec<u32> = grants.map(|(index, _)| index).collect();
        by_token.sort_by_key(|index| requests[*index as usize].token);
        let (mut next_renewal, mut renewals) = (vec![0; acknowledged], FxHashMap::default());
        let mut earliest_ns = vec![NEVER; acknowledged + 1];
        for (index, request) in indexed().take(acknowledged).rev() {
            earliest_ns[index as usize] = request.invoked_ns.min(earliest_ns[index as usize + 1]);
            let next = match request.op {
                LockOp::Acquire => renewals.remove(&request.hold),
                LockOp::Renew => renewals.insert(request.hold, index),
                LockOp::Release => None,
            };
            next_renewal[index as usize] = next.unwrap_or(0);
        }
        let renewals = requests[acknowledged..].iter().filter(|request| request.op == LockOp::Renew);
        let mut timeline = Timeline {
            requests,
            acknowledged,
            by_token,
            next_renewal,
            shortest_ns: renewals.map(|renewal| renewal.ttl_ns).min().unwrap_or(NEVER),
            done: BTreeSet::new(),
            required: indexed()
                .filter(|(_, request)| request.is_required())
                .map(|(index, _)| index)
                .collect(),
            unused: BTreeSet::new(),
            earliest_ns,
            earliest_in_group_ns: vec![NEVER; requests.len()],
        };
        timeline.unused = indexed().filter_map(|(index, _)| timeline.key(index)).collect();
        let mut later = None;
        for &(client, group, index) in timeline.unused.iter().rev() {
            let later_ns = later.filter(|(key, _)| *key == (client, group)).map_or(NEVER, |(_, ns)| ns);
            let earliest_ns = later_ns.min(requests[index as usize].invoked_ns);
            timeline.earliest_in_group_ns[index as usize] = earliest_ns;
            later = Some(((client, group), earliest_ns));
        }
        timeline
    }

    pub(super) fn get(&self, index: u32) -> &'r Request {
        &self.requests[index as usize]
    }

    fn key(&self, index: u32) -> Option<(u32, Group, u32)> {
        let request = self.get(index);
        let group = match (request.op, request.is_acknowledged()) {
            (LockOp::Release, _) if request.token.is_some() => Group::naming(
                self.by_token.binary_search_by_key(&request.token, |index| self.get(*index).token).ok()?,
            ),
            (LockOp::Acquire, true) => return None,
            (LockOp::Renew, true) => Group::RENEWALS,
            (LockOp::Release, true) => Group::RELEASES,
            (LockOp::Acquire, false) => Group::INDETERMINATE_ACQUIRES,
            (LockOp::Renew, false) => Group::INDETERMINATE_RENEWALS,
            (LockOp::Release, false) => Group::INDETERMINATE_RELEASES,
        };
        Some((request.client, group, index))
    }

    /// Records that a request has taken effect.
    pub(super) fn take(&mut self, index: u32) {
        self.done.insert(index);
        self.required.remove(&index);
        self.key(index).map(|key| self.unused.remove(&key));
    }

    /// Reverts [`Timeline::take`].
    pub(super) fn put_back(&mut self, index: u32) {
        self.done.remove(&index);
        self.required.extend(self.get(index).is_required().then_some(index));
        self.unused.extend(self.key(index));
    }

    /// Returns the first required request that has not taken effect. Nothing can take effect after its completion.
    pub(super) fn due(&self) -> Option<u32> {
        self.required.first().copied()
    }

    /// Returns the first such request from index `from` on, unless all of those were invoked after `by_ns`.
    pub(super) fn next_required(&self, from: u32, by_ns: i64) -> Option<u32> {
        self.required.range(from..).next().copied().filter(|index| self.earliest_ns[*index as usize] <= by_ns)
    }

    /// Returns the unused requests of a group from index `from` on, until the rest were invoked after `by_ns`.
    pub(super) fn unused(
        &self,
        client: u32,
        group: Group,
        from: u32,
        by_ns: i64,
    ) -> impl Iterator<Item = u32> {
        let members = self
            .unused
            .range((client, group, from)..)
            .take_while(move |key| (key.0, key.1) == (client, group));
        members
            .map(|(.., index)| *index)
            .take_while(move |index| self.earliest_in_group_ns[*index as usize] <= by_ns)
    }

    /// Returns the first index, from `from` on, of a request that completes at `now_ns` or later.
    pub(super) fn first_live(&self, from: u32, now_ns: i64) -> u32 {
        let later = &self.requests[from as usize..];
        let mut end = 1;
        while end < later.len() && later[end].completed_ns < now_ns {
            end *= 2;
        }
        from + later[..end.min(later.len())].partition_point(|request| request.completed_ns < now_ns) as u32
    }

    /// Returns the number of acknowledged requests up to the last one that was invoked by `by_ns`.
    pub(super) fn invoked_by(&self, by_ns: i64) -> usize {
        self.earliest_ns.partition_point(|ns| *ns <= by_ns)
    }
}
