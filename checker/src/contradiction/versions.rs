//! Validates resource versions: they increase, and each has one value.
//!
//! A resource may continue from an older version after a recovery or a stale response has revealed data loss.
//! That is blamed on the resource, but is not a contradiction.

use super::invocations::Invocation;
use super::{Conflict, Found, Place};
use crate::history::debit_lists::ListId;
use crate::history::{Apply, F, OpId, Record, Recover, ResourceId, Value};

/// The latest version of each resource, if known.
#[derive(Debug)]
pub(super) struct Versions(Vec<Option<Version>>);

#[derive(Clone, Copy, Debug)]
struct Version {
    number: u64,
    /// The entry that established the version or its value.
    since: Place,
    /// The operation that wrote this version, or `None` after a recovery.
    by: Option<OpId>,
    /// The balance and the debits, if known.
    value: Option<(i64, ListId)>,
}

impl Versions {
    pub(super) fn new(resources: usize) -> Self {
        Versions(vec![None; resources])
    }

    pub(super) fn latest(&self, resource: Option<ResourceId>) -> Option<u64> {
        let version = self.0.get(resource?.0 as usize).copied().flatten()?;
        Some(version.number)
    }

    /// Validates an applied request. Only writes and charges create a version.
    pub(super) fn apply(&mut self, apply: &Apply, debits: ListId, here: Place) -> Result<(), Found> {
        if apply.f == F::Read {
            self.observe(apply.resource, apply.version);
            return Ok(());
        }
        let Some(current) = self.0.get_mut(apply.resource.0 as usize) else { return Ok(()) };
        let value = match &apply.value {
            Some(Value::Write(write)) => Some((write.balance, debits)),
            _ => None,
        };
        let (resource, now) = (apply.resource, apply.version);
        if let Some(before) = *current {
            if now < before.number {
                let conflict = Conflict::VersionGoesBack { resource, before: before.number, now };
                return Err((conflict, Some(before.since)));
            }
            // A repeated record of the same operation or the same value is no contradiction.
            let is_repeat = before.by == Some(apply.op) || (value.is_some() && before.value == value);
            if now == before.number && !is_repeat {
                return Err((Conflict::TwoValues { resource, version: now }, Some(before.since)));
            }
        }
        *current = Some(Version { number: now, since: here, by: Some(apply.op), value });
        Ok(())
    }

    /// Records a version that the resource exposed. An older version than the latest means that it lost the
    /// newer ones.
    pub(super) fn observe(&mut self, resource: ResourceId, version: u64) {
        if let Some(current) = self.0.get_mut(resource.0 as usize) {
            *current = current.filter(|current| current.number <= version);
        }
    }

    /// Validates the record that a read returned. Responses can be delayed, so only a version that existed
    /// before the invocation is compared.
    pub(super) fn read(
        &mut self,
        resource: ResourceId,
        record: &Record,
        debits: ListId,
        invocation: &Invocation,
        here: Place,
    ) -> Result<(), Found> {
        if invocation.version.is_some_and(|version| record.version < version) {
            self.observe(resource, record.version);
            return Ok(());
        }
        let Some(current) = self.0.get_mut(resource.0 as usize) else { return Ok(()) };
        let value = Some((record.balance, debits));
        match current {
            Some(current) if current.number == record.version && current.since < invocation.place => {
                if current.value.is_some() && current.value != value {
                    let conflict = Conflict::TwoValues { resource, version: record.version };
                    return Err((conflict, Some(current.since)));
                }
                // A charge records only its delta, so the first read establishes the resulting value.
                if current.value.is_none() {
                    (current.value, current.since) = (value, here);
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn recover(&mut self, recover: &Recover, debits: ListId, here: Place) {
        if let Some(current) = self.0.get_mut(recover.resource.0 as usize) {
            let Record { version, balance, .. } = &*recover.record;
            let value = Some((*balance, debits));
            *current = Some(Version { number: *version, since: here, by: None, value });
        }
    }
}
