//! What a system knows about its own settings: which values are safe, how to apply them, and when they have no effect.
//!
//! Advice refers to locks, faults and runs, which are all above [`Setting`]. Each system therefore has a table of
//! [`Advice`] beside its settings, in the order in which to propose them. A setting needs no entry.

use super::behaviour::{DEADLINE_CHECK, ON_SIGTERM, RENEW, RENEW_EVERY};
use super::mistake::MISTAKE;
use super::requests::{OWNER_SCOPE, REQUEST_TIMEOUT, USER_TIMEOUT};
use crate::base::setting::{Setting, SettingKind, Settings};
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;
use crate::harness::system_fault::SystemFault;
use crate::recording::notes::Note;

/// A way to fail that a setting can prevent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hazard {
    /// A crash loses an acknowledged write.
    Crash,
    /// A bug acknowledges a write before its fsync. It needs several settings together, so any safe one prevents it.
    EarlyAcknowledgement,
    /// A failover loses an acknowledged write, because commits do not wait for a replica.
    AsyncReplication,
    /// Commits wait for a replica, but not for its disk.
    UnsyncedReplica,
    /// A primary accepts writes while it has no replica.
    LonePrimary,
    /// A replaced primary goes on granting the lock.
    SplitBrain,
    /// No replica is left after a failover.
    LastReplica,
    /// The server cannot confirm an fsync, because it keeps no log.
    MissingLog,
    /// Other data fills the memory, so that the server evicts locks or rejects them.
    FullMemory,
    /// The server evicts keys that have no TTL, such as the protected data.
    EvictedData,
    /// The server evicts a token counter. Unlike for the data, another policy is enough.
    EvictedCounter,
    /// A failed health check ends a session within its TTL.
    FailedHealthCheck,
    /// The server's version has a known bug.
    ServerBug,
    /// A slot migration strands a key.
    StrandedKey,
    /// A pooler passes one session to several clients.
    SharedSession,
    /// The server retransmits to a dead client for a quarter of an hour, during which it sends no keepalive.
    Retransmission,
}

/// The value of an instruction that suits every value.
pub(crate) const ANY: &str = "";

/// One entry of a system's table. Values are written as in `--set`.
#[derive(Clone, Copy, Debug)]
pub struct Advice {
    /// The setting.
    pub setting: &'static Setting,
    safe: &'static [(Hazard, &'static [&'static str])],
    instructions: &'static [(&'static str, &'static str)],
    needs: Option<(&'static Setting, &'static [&'static str])>,
    /// The faults that use the setting even if what it needs is missing.
    faults: &'static [&'static SystemFault],
    /// The locks that do so.
    users: Option<Locks>,
    /// The locks that always ignore it.
    exemption: Option<Locks>,
    /// If the setting is the time of an event that the system injects, a noun phrase for that event, and its note.
    pub event: Option<(&'static str, Note)>,
    /// Whether any value but the default injects a fault, so that a scenario needs no other.
    pub injects_fault: bool,
}

/// Some of the locks: a plural noun phrase, and the test for one. For a library, it is given the lock that models it.
type Locks = (&'static str, fn(&LockInfo) -> bool);

impl Advice {
    pub(crate) const fn on(setting: &'static Setting) -> Advice {
        let (needs, users, exemption, event) = (None, None, None, None);
        let injects_fault = false;
        Advice {
            setting,
            safe: &[],
            instructions: &[],
            needs,
            faults: &[],
            users,
            exemption,
            event,
            injects_fault,
        }
    }

    /// Declares the values that prevent each hazard. The first is the one to propose.
    pub(crate) const fn safe(self, safe: &'static [(Hazard, &'static [&'static str])]) -> Advice {
        Advice { safe, ..self }
    }

    /// Declares how to apply each value, or [`ANY`], as a verb phrase in which `{}` stands for the value.
    pub(crate) const fn apply(self, instructions: &'static [(&'static str, &'static str)]) -> Advice {
        Advice { instructions, ..self }
    }

    /// Declares that the setting takes effect only while `other` has one of these values.
    pub(crate) const fn needs(self, other: &'static Setting, values: &'static [&'static str]) -> Advice {
        Advice { needs: Some((other, values)), ..self }
    }

    /// Declares that each of these faults also gives the setting an effect.
    pub(crate) const fn or_any_of(self, faults: &'static [&'static SystemFault]) -> Advice {
        Advice { faults, ..self }
    }

    /// Declares that the setting has an effect on these locks in any case.
    pub(crate) const fn or_on(self, locks: &'static str, test: fn(&LockInfo) -> bool) -> Advice {
        Advice { users: Some((locks, test)), ..self }
    }

    /// Declares that the setting is the time of an event. A run has tested it only if it makes this note in time.
    pub(crate) const fn schedules(self, event: &'static str, note: Note) -> Advice {
        Advice { event: Some((event, note)), ..self }
    }

    /// Declares that any value but the default injects a fault.
    pub(crate) const fn injects(self) -> Advice {
        Advice { injects_fault: true, ..self }
    }

    /// Declares the locks that ignore the setting.
    pub(crate) const fn except(self, locks: &'static str, test: fn(&LockInfo) -> bool) -> Advice {
        Advice { exemption: Some((locks, test)), ..self }
    }

    /// Returns the values that prevent a hazard, starting with the one to propose, or `None` if the setting has no bearing on it.
    pub fn safe_values(&self, hazard: Hazard) -> Option<&'static [&'static str]> {
        self.safe.iter().find(|(prevented, _)| *prevented == hazard).map(|(_, values)| *values)
    }

    /// Returns whether the value of a choice or a count prevents a hazard, or `None` if it has no bearing on it.
    pub(crate) fn prevents(&self, hazard: Hazard, settings: &Settings) -> Option<bool> {
        Some(self.safe_values(hazard)?.contains(&&*written(self.setting, settings)))
    }

    /// Returns `true` if this schedules an event, and the setting `name` decides its time or whether it happens.
    pub fn controls_event(&self, name: &str) -> bool {
        self.event.is_some() && (self.setting.name == name || self.switch() == Some(name))
    }

    /// Returns the name of the setting on which this one's effect depends.
    pub fn switch(&self) -> Option<&'static str> {
        self.needs.map(|(other, _)| other.name)
    }

    /// Returns the verb phrase that applies `value` to the real system, with the value spelled as `shown`.
    pub fn instruction(&self, value: &str, shown: &str) -> Option<String> {
        let (_, phrase) =
            self.instructions.iter().find(|(applies_to, _)| *applies_to == value || *applies_to == ANY)?;
        Some(phrase.replace("{}", shown))
    }

    /// Returns a clause on why a run ignores the setting, or `None` if it does not.
    pub(crate) fn why_ignored(&self, config: &RunConfig) -> Option<String> {
        let RunConfig { lock, settings, faults, .. } = config;
        let includes_lock = |(_, test): &Locks| test(lock.profile().base.unwrap_or(lock));
        if let Some((locks, _)) = self.exemption.filter(includes_lock) {
            return Some(format!("it does not apply to {locks}"));
        }
        let is_used_anyway = self.users.as_ref().is_some_and(includes_lock)
            || self.faults.iter().any(|fault| fault.is_in(faults));
        let (other, values) = self.needs.filter(|_| !is_used_anyway)?;
        (!values.contains(&&*written(other, settings)))
            .then(|| format!("it needs {}={}", other.name, either(values)))
    }

    /// Returns the sentences that the reference adds to the setting's own description.
    pub fn sentences(&self) -> Vec<String> {
        let faults = Vec::from_iter(self.faults.iter().map(|fault| fault.kind.name()));
        let or = match self.users {
            Some((locks, _)) => format!(", except on {locks}"),
            None if faults.is_empty() => String::new(),
            None => format!(", or the fault {}", as_code(&faults)),
        };
        let needs = self
            .needs
            .map(|(other, values)| format!("Needs `{}` to be {}{or}.", other.name, as_code(values)));
        let exempt = self.exemption.map(|(locks, _)| format!("Has no effect on {locks}."));
        let survives = |hazard, event| {
            let values = self.safe_values(hazard)?;
            Some(format!("Acknowledged writes survive {event} with {}.", as_code(values)))
        };
        let all = [
            needs,
            exempt,
            survives(Hazard::Crash, "a crash"),
            survives(Hazard::AsyncReplication, "a failover"),
        ];
        all.into_iter().flatten().collect()
    }
}

/// Returns the value of a setting as the tables write it.
fn written(setting: &Setting, settings: &Settings) -> String {
    match setting.kind {
        SettingKind::Choice(_) => settings.choice(setting).to_owned(),
        SettingKind::Count | SettingKind::Duration => settings.count(setting).to_string(),
    }
}

fn as_code(values: &[&str]) -> String {
    let quoted = Vec::from_iter(values.iter().map(|value| format!("`{value}`")));
    either(&Vec::from_iter(quoted.iter().map(String::as_str)))
}

fn either(values: &[&str]) -> String {
    match values {
        [first @ .., last] if !first.is_empty() => format!("{} or {last}", first.join(", ")),
        _ => values.concat(),
    }
}

/// Returns `true` for a lock that waits in its server, and has neither an owner value nor requests that can be repeated.
fn is_held_by_session(lock: &LockInfo) -> bool {
    lock.profile().lifetime.is_database_session()
}

/// The settings of clients and their drivers.
pub(crate) const CLIENTS: &[Advice] = &[
    Advice::on(&RENEW).apply(&[("on", "renew the lease while the job runs")]),
    Advice::on(&RENEW_EVERY).apply(&[(ANY, "renew the lease every {}")]),
    Advice::on(&DEADLINE_CHECK).apply(&[
        ("before-write", "check the lease just before each write"),
        ("timer", "stop the job with a timer when the lease ends"),
    ]),
    Advice::on(&ON_SIGTERM).apply(&[
        ("release", "release the lock on SIGTERM"),
        ("exit", "do not release the lock when stopping (ReleaseOnCancel off)"),
    ]),
    Advice::on(&MISTAKE).apply(&[("none", "correct the way in which the application uses the lock")]),
    Advice::on(&REQUEST_TIMEOUT)
        .apply(&[(ANY, "have the client give up a request after {}")])
        .except("row, advisory and named locks", is_held_by_session),
    Advice::on(&USER_TIMEOUT)
        .apply(&[(ANY, "set TCP_USER_TIMEOUT to {} in the driver, so that it leaves a dead connection")]),
    Advice::on(&OWNER_SCOPE)
        .apply(&[("default", "stop sharing one identity between the holders of the lock")])
        .except("locks without an owner value, such as row, advisory and named locks", |lock| {
            is_held_by_session(lock) || lock.profile().omits_owner
        }),
];
