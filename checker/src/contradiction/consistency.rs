//! The well-formedness check that runs alongside the analysis.
//!
//! It looks for two entries that cannot both be true, and ignores missing records, surprising behaviour and
//! ordinary violations. Closed operations and grants are evicted after a while, so memory is proportional to
//! what is open. Evicted items are no longer checked: eviction can hide a contradiction but never causes a
//! false one.

use super::holds::Holds;
use super::invocations::Invocations;
use super::versions::Versions;
use super::{Answer, Conflict, Contradiction, Found, Place};
use crate::history::debit_lists::ListId;
use crate::history::{By, Entry, Event, F, Header, Lock, LockId, Op, Tenure, TokenOrigin, Value};

/// The facts seen so far that a later entry could contradict.
#[derive(Debug)]
pub(crate) struct Consistency {
    /// The first contradiction. Entries after it are ignored.
    found: Option<Contradiction>,
    /// The time and place of the previous entry.
    last: Option<(u64, Place)>,
    locks: Vec<LockConfig>,
    invocations: Invocations,
    holds: Holds,
    versions: Versions,
}

/// The parts of a lock's declaration that validation needs.
#[derive(Clone, Copy, Debug)]
struct LockConfig {
    /// Whether a service grants the lock. If not, its grants are not validated.
    service: bool,
    /// Whether tokens are minted atomically with the grant.
    is_minted: bool,
}

impl LockConfig {
    fn of(lock: &Lock) -> Self {
        LockConfig { service: lock.service, is_minted: lock.tokens == TokenOrigin::WithGrant }
    }
}

impl Consistency {
    pub(crate) fn new(header: &Header) -> Self {
        // A lock without a service has no leases, so its TTL is irrelevant.
        let no_lease = header.locks.iter().any(|lock| lock.service && lock.ttl_ns == 0);
        Consistency {
            found: no_lease.then_some(Contradiction {
                earlier: None,
                later: None,
                conflict: Conflict::NoLease,
            }),
            last: None,
            locks: header.locks.iter().map(LockConfig::of).collect(),
            invocations: Invocations::default(),
            holds: Holds::default(),
            versions: Versions::new(header.resources.len()),
        }
    }

    /// Validates the next entry. Returns `false` if this or an earlier entry revealed a contradiction.
    ///
    /// `debits` is the list in its record or write, if it has one.
    pub(crate) fn push(&mut self, entry: &Entry, debits: ListId, line: Option<u64>) -> bool {
        if self.found.is_some() {
            return false;
        }
        let here = Place { index: entry.index, line };
        if let Err((conflict, earlier)) = self.check_entry(entry, debits, here) {
            self.found = Some(Contradiction { earlier, later: Some(here), conflict });
        }
        self.found.is_none()
    }

    /// Returns the first contradiction, if any, as an error.
    pub(crate) fn finish(&self) -> Result<(), Contradiction> {
        self.found.map_or(Ok(()), Err)
    }

    fn check_entry(&mut self, entry: &Entry, debits: ListId, here: Place) -> Result<(), Found> {
        let before = self.last.replace((entry.time_ns, here));
        if let Some((time_ns, before)) = before
            && (here.index <= before.index || entry.time_ns < time_ns)
        {
            return Err((Conflict::OutOfOrder, Some(before)));
        }
        match &entry.event {
            Event::Invoke(op) => {
                check_ttl(op.ttl_ns)?;
                self.invocations.invoke(op, here, self.versions.latest(op.resource))
            }
            Event::Ok(op) => self.acknowledge(op, debits, here),
            Event::Fail(op) => self.invocations.complete(op, Answer::Fail, here).map(drop),
            Event::Info(op) => self.invocations.complete(op, Answer::Info, here).map(drop),

            Event::Grant(tenure) => {
                let config = self.check_tenure(tenure, here)?;
                let token = tenure.token.filter(|_| config.is_minted);
                if config.service { self.holds.grant(tenure, token, here) } else { Ok(()) }
            }
            Event::Renew(tenure) => {
                let config = self.check_tenure(tenure, here)?;
                if config.service { self.holds.renew(tenure, here) } else { Ok(()) }
            }
            Event::Revive(tenure) => {
                let config = self.check_tenure(tenure, here)?;
                if config.service { self.holds.revive(tenure, here) } else { Ok(()) }
            }
            Event::End(end) => {
                self.record_cause(end.by, here);
                if self.config(end.lock).service { self.holds.end(end) } else { Ok(()) }
            }
            Event::Authority(authority) => {
                self.holds.set_authority(authority, here);
                Ok(())
            }

            Event::Apply(apply) => {
                self.invocations.check_execution(apply.op, (apply.worker, apply.f, apply.resource), here)?;
                self.versions.apply(apply, debits, here)
            }
            Event::Refuse(refuse) => {
                self.invocations.check_execution(
                    refuse.op,
                    (refuse.worker, refuse.f, refuse.resource),
                    here,
                )?;
                self.versions.observe(refuse.resource, refuse.version);
                Ok(())
            }
            Event::Recover(recover) => {
                self.versions.recover(recover, debits, here);
                Ok(())
            }

            // A worker may believe, check or cease under any hold. Starting an active fault, or ending an
            // inactive one, is merely redundant.
            Event::Block(_)
            | Event::Believe(_)
            | Event::Check(_)
            | Event::Lost(_)
            | Event::Cease(_)
            | Event::Begin(_)
            | Event::GiveUp(_)
            | Event::Nemesis(_) => Ok(()),
        }
    }

    fn acknowledge(&mut self, op: &Op, debits: ListId, here: Place) -> Result<(), Found> {
        check_ttl(op.ttl_ns)?;
        let invocation = self.invocations.complete(op, Answer::Ok { token: op.token }, here)?;
        if op.f == F::Acquire
            && let (Some(hold), Some(token)) = (op.hold, op.token)
        {
            self.holds.check_token(hold, token)?;
        }
        match (op.resource.or(invocation.resource), &op.value) {
            (Some(resource), Some(Value::Record(record))) => {
                self.versions.read(resource, record, debits, &invocation, here)?;
            }
            (Some(resource), Some(Value::Charged(charged))) if Some(charged.version) < invocation.version => {
                self.versions.observe(resource, charged.version);
            }
            _ => {}
        }
        Ok(())
    }

    /// Runs the checks common to grants, renewals and revivals.
    fn check_tenure(&mut self, tenure: &Tenure, here: Place) -> Result<LockConfig, Found> {
        self.record_cause(tenure.by, here);
        check_ttl(tenure.ttl_ns)?;
        Ok(self.config(tenure.lock))
    }

    /// Records that an operation took effect at the service, so that a later invocation of it is rejected.
    fn record_cause(&mut self, by: By, here: Place) {
        if let Some(op) = by.op {
            self.invocations.record_effect(op, here);
        }
    }

    fn config(&self, lock: LockId) -> LockConfig {
        self.locks.get(lock.0 as usize).copied().unwrap_or(LockConfig { service: false, is_minted: false })
    }
}

fn check_ttl(ttl_ns: Option<u64>) -> Result<(), Found> {
    if ttl_ns == Some(0) { Err((Conflict::NoLease, None)) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{End, EndCause, Hold, NodeId, OpId, SCHEMA, WorkerId};

    #[test]
    fn memory_follows_what_is_open() {
        let header = Header {
            schema: SCHEMA.to_owned(),
            nodes: vec![],
            workers: vec![],
            locks: vec![Lock {
                name: "lock".to_owned(),
                service: true,
                ttl_ns: 1,
                clock_rate_bound_ppm: 0,
                granularity_ns: 0,
                lock_delay_ns: 0,
                by_session: false,
                tokens: TokenOrigin::None,
            }],
            resources: vec![],
        };
        let mut consistency = Consistency::new(&header);
        let (server, lock) = (NodeId(0), LockId(0));
        for n in 0..20_000 {
            let op = Op::new(OpId(n), WorkerId(0), F::Call);
            let by = By { op: Some(OpId(n + 100_000)), hold: None };
            let grant = Tenure { server, lock, hold: Hold(n), token: None, ttl_ns: None, by };
            let end = End { server, lock, hold: Hold(n), cause: EndCause::Expired, by };
            let events = [Event::Invoke(op.clone()), Event::Info(op), Event::Grant(grant), Event::End(end)];
            for (index, event) in (4 * n..).zip(events) {
                assert!(consistency.push(&Entry { index, time_ns: n, event }, ListId::default(), None));
            }
        }
        let (invocations, holds) = (consistency.invocations.retained(), consistency.holds.retained());
        assert!(invocations < 5_000 && holds < 5_000, "{invocations} invocations, {holds} holds");
    }
}
