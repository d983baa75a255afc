//! Guesses the order of the holds of one lock from their timestamps. This guides the search, but decides no verdict.

use rustc_hash::FxHashMap;

use super::request::Request;
use crate::models::LockOp;

/// Whether a hold outlasts the instant of its grant. Of the holds that begin together, only the last can.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Length {
    Instant,
    Unreleased,
    RenewedLater,
}

/// The order of the fields is the likely order of holds.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Hold {
    granted_ns: i64,
    token: i64,
    length: Length,
    operation: u64,
    number: u32,
}

#[derive(Default)]
struct Client {
    latest: u32,
    /// The first hold that covers the instant of the latest grant.
    covering: u32,
    unreleased: u32,
    expires_ns: i64,
}

/// Sets [`Request::hold`] for each acquire and renewal. Reorders the requests.
pub(super) fn rank(requests: &mut [Request]) {
    // A hold certainly lasts from the completion of its acquire to the invocation of its release.
    let time = |request: &Request| {
        if request.is_required() && request.op == LockOp::Acquire {
            request.completed_ns
        } else {
            request.invoked_ns
        }
    };
    requests
        .sort_unstable_by_key(|request| (time(request), request.op as u8, request.token, request.operation));
    let mut holds =
        vec![Hold { granted_ns: i64::MIN, token: 0, length: Length::Instant, operation: 0, number: 0 }];
    let mut clients: FxHashMap<u32, Client> = FxHashMap::default();
    for request in requests.iter_mut() {
        let (client, now_ns, number) =
            (clients.entry(request.client).or_default(), time(request), holds.len() as u32);
        let latest = &mut holds[client.latest as usize];
        let is_same_instant = latest.granted_ns == now_ns;
        match request.op {
            LockOp::Release => {
                client.unreleased = client.unreleased.saturating_sub(1);
                if is_same_instant && client.unreleased == 0 {
                    latest.length = Length::Instant;
                }
                continue;
            }
            _ if !request.is_acknowledged() => continue,
            LockOp::Renew if is_same_instant => request.hold = client.covering,
            LockOp::Renew => (request.hold, latest.length) = (client.latest, Length::RenewedLater),
            LockOp::Acquire => {
                if is_same_instant {
                    latest.length = Length::Instant;
                } else if client.unreleased > 0 && client.expires_ns > now_ns {
                    (client.unreleased, client.covering) = (1, client.latest);
                } else {
                    (client.unreleased, client.covering) = (0, number);
                }
                (request.hold, client.latest, client.unreleased) = (number, number, client.unreleased + 1);
                let (token, operation) = (request.token.unwrap_or(0), request.operation);
                holds.push(Hold { granted_ns: now_ns, token, length: Length::Unreleased, operation, number });
            }
        }
        client.expires_ns = request.invoked_ns.saturating_add(request.ttl_ns);
    }
    holds.sort_unstable();
    let mut ranks = vec![0; holds.len()];
    (0..).zip(holds).for_each(|(rank, hold)| ranks[hold.number as usize] = rank);
    requests.iter_mut().for_each(|request| request.hold = ranks[request.hold as usize]);
}
