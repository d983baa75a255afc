//! Checks the requests that a resource accepted against its fence guarantees.

use rustc_hash::FxHashSet;

use crate::analysis::Line;
use crate::evidence::acts::base_version;
use crate::history::{Apply, F, FenceMode, FencePromise, OpId, Recover, Resource};

/// A reference model of one resource's fence.
#[derive(Debug)]
pub(crate) struct Fence {
    pub(crate) mode: FenceMode,
    pub(crate) promise: FencePromise,
    pub(crate) is_broken: bool,
    /// The highest accepted token, which the resource must remember while it is running.
    highest_accepted: Option<u64>,
    /// The idempotency keys that the resource must remember.
    keys: FxHashSet<u64>,
    /// The highest token of an acknowledged request, which the resource must remember across crashes.
    highest_acknowledged: Option<u64>,
    /// Accepted requests whose response has not arrived. A crash may legitimately lose them.
    unconfirmed: Vec<Unconfirmed>,
}

#[derive(Clone, Copy, Debug)]
struct Unconfirmed {
    op: OpId,
    token: Option<u64>,
    key: Option<u64>,
    /// Whether the resource has crashed since accepting the request.
    precedes_crash: bool,
}

impl Fence {
    pub(crate) fn new(resource: &Resource) -> Self {
        Fence {
            mode: resource.fence,
            promise: resource.promise(),
            is_broken: false,
            highest_accepted: None,
            keys: FxHashSet::default(),
            highest_acknowledged: None,
            unconfirmed: Vec::new(),
        }
    }

    /// Returns the status of guarantee 3, which applies only to a fenced resource.
    pub(crate) fn line(&self, is_recorded: bool) -> Line {
        match (self.promise, is_recorded, self.is_broken) {
            (FencePromise::NOTHING, _, _) => Line::NotApplicable,
            (_, false, _) => Line::Unknown,
            (_, true, true) => Line::Broken,
            (_, true, false) => Line::Kept,
        }
    }

    /// Records that a response arrived, after which the resource must not forget the request.
    pub(crate) fn confirm(&mut self, op: OpId) {
        let Some(place) = self.unconfirmed.iter().position(|request| request.op == op) else { return };
        let request = self.unconfirmed.swap_remove(place);
        self.highest_acknowledged = self.highest_acknowledged.max(request.token);
        let remembers_tokens = self.promise.has_bar();
        // A crash may lose the token of an unacknowledged request, but not if the response arrives after all.
        self.is_broken |= request.precedes_crash && remembers_tokens && self.highest_accepted < request.token;
    }

    /// Returns `true` if the resource accepts changes only from the lock's holder.
    pub(crate) fn checks_owner(&self) -> bool {
        self.promise.owner
    }

    /// Records an accepted request. Returns `true` if the fence should have rejected it.
    ///
    /// `is_stale` means that another worker had been granted the lock by then.
    pub(crate) fn accept(&mut self, apply: &Apply, version_before: u64, is_stale: bool) -> bool {
        let (is_read, promise) = (apply.f == F::Read, self.promise);
        let is_remembered = promise.compares_tokens(is_read) || (promise.keys && !is_read);
        if is_remembered {
            let (token, key) = (apply.token, apply.idempotency_key);
            self.unconfirmed.push(Unconfirmed { op: apply.op, token, key, precedes_crash: false });
        }
        let mut is_forbidden = promise.owner && !is_read && is_stale;
        if promise.compares_tokens(is_read) {
            is_forbidden |= apply.token < self.highest_accepted;
            self.highest_accepted = self.highest_accepted.max(apply.token);
        }
        if promise.versions && !is_read {
            let read = apply.version_read.or(apply.value.as_ref().and_then(base_version));
            is_forbidden |= match read {
                Some(read) => read != version_before,
                // A blind charge is allowed, but a blind write is not.
                None => apply.f == F::Write,
            };
        }
        if promise.keys && !is_read {
            is_forbidden |= apply.idempotency_key.is_some_and(|key| !self.keys.insert(key));
        }
        self.is_broken |= is_forbidden;
        is_forbidden
    }

    /// Checks that the highest token recovered after a crash covers every acknowledged request.
    pub(crate) fn recover(&mut self, recover: &Recover) {
        self.is_broken |= self.promise.has_bar() && recover.bar < self.highest_acknowledged;
        self.highest_accepted = recover.bar.max(self.highest_acknowledged);
        for request in &mut self.unconfirmed {
            request.precedes_crash = true;
            if let Some(key) = request.key {
                self.keys.remove(&key);
            }
        }
    }
}
