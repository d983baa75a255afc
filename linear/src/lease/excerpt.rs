//! Small excerpts of a history, each of which is legal if the whole is. One that is not proves a violation, without a
//! search through every order of the other clients and of everything that came before.

use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};

use super::request::{NEVER, Request};
use crate::models::LockOp;

/// Returns what is left of `requests`, which complete at `from_ns` or later, if the history starts at that time.
///
/// The caller may leave out whole clients, because removing a client keeps a legal history legal.
pub(super) fn starting_at(from_ns: i64, mut requests: Vec<Request>) -> Vec<Request> {
    requests.sort_unstable_by_key(|request| request.invoked_ns);
    // For each client, the time by which its omitted acquires have taken effect, and the time by which a later one
    // has. Until then, a renewal may belong to a lease that the excerpt lacks.
    let mut clients: FxHashMap<u32, [i64; 2]> = FxHashMap::default();
    requests.retain_mut(|request| {
        let [omitted_ns, granted_ns] = clients.entry(request.client).or_insert([i64::MIN, NEVER]);
        match request.op {
            _ if !request.is_required() || from_ns == i64::MIN => {}
            LockOp::Acquire if request.invoked_ns < from_ns => {
                *omitted_ns = request.completed_ns.max(*omitted_ns);
                return false;
            }
            LockOp::Acquire if request.invoked_ns > *omitted_ns => {
                *granted_ns = request.completed_ns.min(*granted_ns);
            }
            LockOp::Renew if request.invoked_ns <= *granted_ns => request.completed_ns = NEVER,
            _ => {}
        }
        true
    });
    // A renewal without a TTL could end a lease at once, which `without_repeats` rules out.
    let has_ttls = requests.iter().all(|request| request.op != LockOp::Renew || request.ttl_ns > 0);
    if has_ttls { without_repeats(requests) } else { requests }
}

/// Reduces the turns that a client takes within one instant to two, and its renewals in that instant to one.
///
/// Only the last turn can outlast the instant. It has the highest token or else, at best, the shortest TTL. Each of the
/// others needs a release that covers the instant, and one of them can stand in for all as the place for renewals.
fn without_repeats(requests: Vec<Request>) -> Vec<Request> {
    let releases = requests.iter().filter(|request| request.op == LockOp::Release);
    let named: FxHashSet<i64> = releases.filter_map(|release| release.token).collect();
    let (mut instant, mut kept): (Vec<_>, Vec<_>) = requests.into_iter().partition(|request| {
        request.invoked_ns == request.completed_ns
            && (request.op != LockOp::Release || request.token.is_none())
    });
    let class =
        |request: &Request| (request.client, request.invoked_ns, request.op as u8, request.token.is_some());
    instant.sort_unstable_by_key(|request| {
        (class(request), request.token, Reverse(request.ttl_ns), request.hold, request.operation)
    });
    for own in instant.chunk_by(|a, b| (a.client, a.invoked_ns) == (b.client, b.invoked_ns)) {
        let mut spent_releases = 0;
        for equal in own.chunk_by(|a, b| class(a) == class(b)) {
            let (omitted, rest) = equal.split_at(match equal[0].op {
                LockOp::Acquire => equal.len().saturating_sub(2),
                LockOp::Renew => equal.len() - 1,
                LockOp::Release => equal.len().min(spent_releases),
            });
            let spends = |request: &&Request| {
                request.op == LockOp::Acquire && request.token.is_none_or(|token| !named.contains(&token))
            };
            spent_releases += omitted.iter().filter(spends).count();
            kept.extend(rest);
        }
    }
    kept
}
