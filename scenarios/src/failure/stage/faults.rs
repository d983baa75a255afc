//! The faults of a staged cause, and the instants at which they fire.
//!
//! A crash has different effects at different instants. During a job it leaves a lease to expire, but between `SETNX` and
//! `EXPIRE` it leaves a lock that never does. A holder is therefore stopped in its job, and after each response.

use fencepost_input::quantity::{MS, SECOND, Span};
use fencepost_models::base::fault_targets::{PRIMARY, SERVERS};
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::{Form, Load, Stage};
use crate::experiment::messages::responses;

impl Stage {
    /// Stages one fault. It lasts for ever if `duration_ns` is `None`.
    pub fn fault(
        &self,
        load: Load,
        kind: FaultKind,
        target: Target,
        trigger: Trigger,
        duration_ns: Option<i64>,
    ) -> Option<Form> {
        self.form(load, &[Fault { kind, target, trigger, duration_ns }], "")
    }

    /// Stages a fault of the first holder, for each time at which a second client may then come.
    pub(crate) fn hitting_holder(
        &self,
        work: Span,
        what: &FaultKind,
        trigger: Trigger,
        lasts_ns: i64,
        settings: &str,
    ) -> Vec<Option<Form>> {
        // A scheduled client tries once, so only one that comes within the lease shows whether the lock is free by then.
        let early_ns = self.incident.apart_ns.filter(|ns| self.is_scheduled() && *ns < self.expiry_ns);
        // If that is too soon for a release, one that comes just late enough shows how long it takes.
        let released_ns =
            early_ns.filter(|ns| *ns <= self.least_hold_ns()).map(|_| self.least_hold_ns() + SECOND);
        let late = self.load_after_expiry(work);
        let early = early_ns.into_iter().chain(released_ns).map(|late_ns| late.late_by(late_ns));
        let faults =
            [Fault { kind: what.clone(), target: role("holder"), trigger, duration_ns: Some(lasts_ns) }];
        [late].into_iter().chain(early).map(|load| self.form(load, &faults, settings)).collect()
    }

    /// Stages a fault that stops the holder during its job.
    pub(crate) fn stopping_job(&self, what: &FaultKind, lasts_ns: Option<i64>) -> Option<Form> {
        self.fault(self.usual_load(), what.clone(), role("holder"), self.during_job(), lasts_ns)
    }

    /// Stages a fault that stops a client: first during its job, and then between any two of its requests, where it can leave
    /// more behind than a lease.
    pub(crate) fn stopping_holder(&self, what: &FaultKind, lasts_ns: Option<i64>) -> Vec<Option<Form>> {
        [self.stopping_job(what, lasts_ns)].into_iter().chain(self.at_each_response(what, lasts_ns)).collect()
    }

    /// Stages a fault of a client at each response of its acquire, its first renewal and its release.
    pub(crate) fn at_each_response(&self, what: &FaultKind, lasts_ns: Option<i64>) -> Vec<Option<Form>> {
        let load = self.light_load();
        let Some(calm) = self.plain(load) else { return Vec::new() };
        let (responses, _) = responses(&calm.scenario.run_config(calm.row, 0));
        let form = |(event, occurrence): (&str, i64)| {
            let when = Trigger::Event { name: event.to_owned(), occurrence, after_ns: 0 };
            Some(Form {
                is_mid_operation: true,
                ..self.fault(load, what.clone(), role("client"), when, lasts_ns)?
            })
        };
        responses.into_iter().map(form).collect()
    }

    /// Returns an instant in the first of the usual jobs, however short that is.
    pub(crate) fn during_job(&self) -> Trigger {
        after_grant((self.usual_load().work.low / 2).clamp(1, 100 * MS))
    }

    /// Returns an instant between the first grant and the arrival of the second client.
    pub(crate) fn soon_after_grant(&self) -> Trigger {
        after_grant((self.contended_load().late_ns / 3).clamp(MS, 100 * MS))
    }

    /// Returns the servers that must lose a grant for the lock to be free.
    pub fn servers(&self) -> Target {
        match &self.probe.lock_servers[..] {
            [only] => Target::Node(only.clone()),
            _ if self.design.row.lock.profile().failover_setting.is_some() => role(PRIMARY.name),
            _ => all(SERVERS.name),
        }
    }
}

pub(crate) fn after_grant(after_ns: i64) -> Trigger {
    Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns }
}

pub(crate) fn role(name: &str) -> Target {
    Target::Role(name.to_owned())
}

pub(crate) fn all(role: &str) -> Target {
    Target::Some { role: role.to_owned(), share: Share::All }
}

pub(crate) fn second_client() -> Target {
    Target::Node("client-2".to_owned())
}
