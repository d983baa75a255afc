//! Finds the locks on which a scenario would run without the fault that it is about.

use fencepost_input::quantity::Kind;
use fencepost_models::catalogue::advice;
use fencepost_models::client::lock::LockInfo;

use super::strike::can_fire;
use crate::definition::parameters::{KnownParameter, Origin, Parameter};
use crate::definition::scenario::{Row, Scenario};

impl Scenario {
    /// Returns why a lock lacks the setting that takes the place of the scenario's faults, or `None` if nothing is
    /// missing.
    ///
    /// A system declares which of its settings inject a fault. For a lock that the file does not list, a choice that
    /// the file's `injects` sentence names counts too.
    pub(crate) fn missing_premise(&self, lock: &'static LockInfo) -> Option<String> {
        if !self.faults_of(lock).is_empty() || self.is_control(lock) {
            return None;
        }
        let sentence = self.setup_of(lock).map_or(&self.injects, |setup| &setup.injects).as_ref();
        let is_premise = |(given, known): &(&Parameter, &KnownParameter)| {
            let injects_fault = given.origin == Origin::File
                && given.span != Parameter::default_of(known).span
                && advice::named(known.name).is_some_and(|advice| advice.injects_fault);
            // A count, such as that of the servers, only sizes the experiment.
            let is_named = matches!(given.kind, Kind::Choice(_))
                && sentence.is_some_and(|text| text.contains(&format!("{{{}}}", given.name)));
            injects_fault || is_named && known.family.is_some() && !self.locks.contains(&lock)
        };
        let settings =
            self.original_parameters_of(lock).iter().filter_map(|given| Some((given, given.known()?)));
        let premises = Vec::from_iter(settings.filter(is_premise).map(|(_, known)| known));
        let first =
            premises.first().filter(|_| !premises.iter().any(|known| known.is_set_by(lock.family)))?;
        Some(format!("the scenario only sets {} ({})", first.name, first.belongs_to()?))
    }

    /// Returns why a lock that the file does not list would escape a scheduled fault, or `None` if it would not.
    ///
    /// A file can have faults for several systems, so it is enough to face those that one listed lock faces.
    pub(crate) fn escaped_fault(&self, row: Row) -> Option<String> {
        let (listed, faults) = (self.placed_locks(), self.faults_of(row.lock));
        if listed.contains(&row.lock) || !self.has_faults() {
            return None;
        }
        if faults.iter().all(|fault| can_fire(fault, row).is_err()) {
            let why = faults.first().and_then(|fault| can_fire(fault, row).err());
            return Some(why.unwrap_or_else(|| "the scenario has no fault for this lock".to_owned()));
        }
        // The unlocked baseline has no server, so only the clients' faults can be expected of it.
        if row.lock.is_unlocked() {
            return None;
        }
        let is_peer = |lock: &&'static LockInfo| {
            self.faults_of(lock) == faults && !lock.is_unlocked() && !self.is_control(lock)
        };
        let escaped_beside = |lock| {
            let mut faced = faults.iter().filter(|fault| can_fire(fault, Row { lock, ..row }).is_ok());
            faced.find_map(|fault| can_fire(fault, row).err())
        };
        let reasons: Vec<String> =
            listed.into_iter().filter(is_peer).map(escaped_beside).collect::<Option<_>>()?;
        reasons.into_iter().next()
    }
}
