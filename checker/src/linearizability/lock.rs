//! The lock as a mutex with expiry.
//!
//! Clients cannot observe when a lease ends. Each grant therefore gets an indeterminate release, invoked at the
//! earliest instant at which the grant may end: when the lease of its last acknowledged request expires, or when its
//! holder releases it, abandons it or crashes. A paused holder that outlives its lease is thus linearizable.

use std::collections::BTreeMap;

use fencepost_linear::event::{self, Kind, Name, Process, Value};
use fencepost_linear::models::Locks;
use fencepost_linear::monitor::{self, Monitor};

use super::Verdict;
use crate::history::{Entry, Event, F, Header, Hold, Lock, LockId, Nemesis, Op, WorkerId};

/// True time in nanoseconds, with the entry index to break ties.
type Instant = (u64, u64);

/// An acknowledged acquire.
struct Grant {
    lock: LockId,
    token: Option<u64>,
    acknowledged: Instant,
    expires_ns: u64,
    relinquished: Option<Instant>,
}

impl Grant {
    fn earliest_end(&self) -> Instant {
        let expiry = (self.expires_ns, 0);
        self.relinquished.map_or(expiry, |at| at.min(expiry))
    }
}

/// Checks mutual exclusion and, with `has_tokens`, that tokens increase.
pub(super) fn check(header: &Header, entries: &[Entry], has_tokens: bool) -> Verdict {
    let mut grants = grants(header, entries);
    // A lease that may have expired before its response arrived excludes no other client.
    grants.retain(|grant| grant.acknowledged < grant.earliest_end());
    if grants.is_empty() {
        return Verdict::Unknown;
    }
    let is_fenced = has_tokens && grants.iter().all(|grant| grant.token.is_some());
    // The best linearization point of an acquire is just before its response, so its invocation time is irrelevant.
    let mut steps = Vec::new();
    // Each grant is its own process, because a process cannot continue after an indeterminate operation.
    for (owner, grant) in (0..).zip(&grants) {
        steps.push((grant.acknowledged, event::F::Acquire, Kind::Ok, owner, grant));
        steps.push((grant.earliest_end(), event::F::Release, Kind::Info, owner, grant));
    }
    steps.sort_by_key(|(at, ..)| *at);
    let mut monitor = Monitor::new(if is_fenced { Locks::FENCED } else { Locks::OWNER });
    for (_, f, completion, owner, grant) in steps {
        let (lock, token) = (Name::Int(grant.lock.0.into()), grant.token.map(|token| token as i64));
        let value = Value::Lock(event::Lock { lock, token, owner: None, ttl_ns: None });
        let process = Process::Client(owner);
        let invocation = event::Event {
            process,
            kind: Kind::Invoke,
            f,
            key: None,
            value,
            error: None,
            time_ns: None,
            line: 0,
        };
        monitor.push(&invocation).expect("each process acquires once and then releases once");
        monitor.push(&event::Event { kind: completion, ..invocation }).expect("it was just invoked");
    }
    match monitor.finish() {
        monitor::Verdict::Linearizable => Verdict::Ok,
        monitor::Verdict::Illegal(_) => Verdict::Illegal,
        monitor::Verdict::Undecided(_) => Verdict::Unknown,
    }
}

fn grants(header: &Header, entries: &[Entry]) -> Vec<Grant> {
    let mut invoked_ns = BTreeMap::new();
    let mut held: BTreeMap<(WorkerId, Hold), Grant> = BTreeMap::new();
    let mut ended = Vec::new();
    // The lowest rate that each slowed clock has had, in parts per million.
    let mut slowest_ppm = BTreeMap::new();
    for entry in entries {
        let now = (entry.time_ns, entry.index);
        // A grant at the very instant of a release is concurrent with it, whichever was recorded first.
        let relinquish = |grant| Grant { relinquished: Some((entry.time_ns, 0)), ..grant };
        match &entry.event {
            Event::Invoke(Op { op, f: F::Acquire | F::Renew, .. }) => {
                invoked_ns.insert(*op, entry.time_ns);
            }
            Event::Ok(op @ Op { f: F::Acquire | F::Renew, lock: Some(lock), hold: Some(hold), .. }) => {
                let invoked_ns = invoked_ns.remove(&op.op);
                let Some((declared, sent_ns)) =
                    header.locks.get(lock.0 as usize).zip(op.sent_ns.or(invoked_ns))
                else {
                    continue;
                };
                let worker = header.workers.get(op.worker.0 as usize);
                let ppm = worker.and_then(|worker| slowest_ppm.get(&worker.node)).copied().unwrap_or(0);
                // A client that waits in the server adds that wait to its invocation, so a slow clock dates the
                // start of the lease too late.
                let waited_ns = sent_ns.saturating_sub(invoked_ns.unwrap_or(sent_ns));
                let sent_ns = sent_ns - stretch_ns(waited_ns, ppm).min(waited_ns);
                // A library may report less than a full lease, such as the remainder of its session.
                let deadline_ns =
                    op.deadline_ns.filter(|_| declared.service && !declared.by_session).unwrap_or(u64::MAX);
                let expires_ns = sent_ns.saturating_add(guaranteed_lease_ns(declared)).min(deadline_ns);
                if let Some(grant) = held.get_mut(&(op.worker, *hold)) {
                    // A library that renews in the background reports a lease of unknown start. Only its deadline
                    // bounds that lease, and a slow clock puts the deadline too late. The client may also have
                    // counted the time for which the server held its request, which is less than another lease.
                    let deadline_ns =
                        deadline_ns.saturating_sub(stretch_ns(declared.ttl_ns.saturating_mul(2), ppm));
                    grant.expires_ns = grant.expires_ns.max(expires_ns.min(deadline_ns));
                } else if op.f == F::Acquire {
                    let grant = Grant {
                        lock: *lock,
                        token: op.token,
                        acknowledged: now,
                        expires_ns,
                        relinquished: None,
                    };
                    held.insert((op.worker, *hold), grant);
                }
            }
            Event::Invoke(Op { f: F::Release, worker, hold: Some(hold), .. }) => {
                ended.extend(held.remove(&(*worker, *hold)).map(relinquish));
            }
            Event::Nemesis(Nemesis::ClockRate { node, monotonic_ppm, .. }) => {
                let slowest = slowest_ppm.entry(*node).or_insert(0);
                *slowest = (*slowest).min(*monotonic_ppm);
            }
            // A driver closes its connection after a timeout, which releases a lock that lasts as long as that does.
            Event::Info(op @ Op { hold: Some(hold), .. }) if uses_the_locks_store(header, op) => {
                let key = (op.worker, *hold);
                if held.get(&key).is_some_and(|grant| header.locks[grant.lock.0 as usize].by_session) {
                    ended.extend(held.remove(&key).map(relinquish));
                }
            }
            Event::Cease(cease) => ended.extend(held.remove(&(cease.worker, cease.hold)).map(relinquish)),
            Event::Nemesis(Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node }) => {
                let runs_there = |id: WorkerId| {
                    header.workers.get(id.0 as usize).is_some_and(|worker| worker.node == *node)
                };
                let crashed: Vec<_> =
                    held.keys().copied().filter(|(worker, _)| runs_there(*worker)).collect();
                ended.extend(crashed.iter().filter_map(|key| held.remove(key)).map(relinquish));
            }
            _ => {}
        }
    }
    ended.extend(held.into_values());
    ended
}

/// Returns `true` if the service recorded a lease that is shorter than the one on which [`check`] relies.
pub(super) fn lease_shortened(header: &Header, entries: &[Entry]) -> bool {
    entries.iter().any(|entry| {
        let (Event::Grant(tenure) | Event::Renew(tenure)) = &entry.event else { return false };
        let declared = header.locks.get(tenure.lock.0 as usize);
        tenure.ttl_ns.zip(declared).is_some_and(|(ttl_ns, declared)| ttl_ns < guaranteed_lease_ns(declared))
    })
}

fn uses_the_locks_store(header: &Header, op: &Op) -> bool {
    let resource = op.resource.and_then(|id| header.resources.get(id.0 as usize));
    op.f == F::Renew || resource.is_some_and(|resource| resource.with_lock)
}

/// Returns the extra true time that a clock whose rate is off by `ppm` needs to count `duration_ns`.
fn stretch_ns(duration_ns: u64, ppm: i64) -> u64 {
    let rate = (1_000_000 + i128::from(ppm)).max(1);
    u64::try_from(i128::from(duration_ns) * 1_000_000 / rate).unwrap_or(u64::MAX).saturating_sub(duration_ns)
}

/// Returns the declared TTL less the declared clock tolerance. Without a service, nothing expires.
fn guaranteed_lease_ns(lock: &Lock) -> u64 {
    crate::lock::guarantees::guaranteed_until(lock, 0, lock.service.then_some(lock.ttl_ns))
}
