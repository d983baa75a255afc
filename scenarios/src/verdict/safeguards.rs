//! Compares the settings of a lock with the values that its system declares safe.

use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::advice::{self, Hazard};

use crate::definition::parameters::{Parameter, Parameters};
use crate::execution::trial::Change;
use crate::syntax::quantity::written_duration;

/// The settings of one lock, as a defence against hazards.
#[derive(Clone, Copy, Debug)]
pub struct Safeguards<'a> {
    pub(crate) lock: &'static LockInfo,
    pub(crate) parameters: &'a Parameters,
}

impl<'a> Safeguards<'a> {
    /// Returns each of the lock's settings that bears on a hazard, with its safe values.
    fn guards(
        self,
        hazard: Hazard,
    ) -> impl Iterator<Item = (&'static str, &'a Parameter, &'static [&'static str])> {
        advice::of(self.lock).filter_map(move |it| {
            Some((it.setting.name, self.parameters.get(it.setting.name)?, it.safe_values(hazard)?))
        })
    }

    /// Returns a change for each setting that does not prevent the hazard, but could.
    pub(crate) fn against(self, hazard: Hazard) -> Vec<Change> {
        let is_safe = |given: &Parameter, safe: &[&str]| safe.contains(&&*given.span.written(given.kind));
        let unsafe_ones = self.guards(hazard).filter(|(_, given, safe)| !is_safe(given, safe));
        unsafe_ones.map(|(name, _, safe)| Change::Set(name, safe[0].to_owned())).collect()
    }

    /// Returns `true` if a setting could prevent the hazard, and does not.
    pub fn is_exposed_to(self, hazard: Hazard) -> bool {
        !self.against(hazard).is_empty()
    }

    /// Returns `true` if the lock has settings against the hazard, and all of them are safe.
    pub(crate) fn prevents(self, hazard: Hazard) -> bool {
        self.guards(hazard).next().is_some() && !self.is_exposed_to(hazard)
    }

    /// Returns `true` if a setting against the hazard has been changed from its default.
    pub(crate) fn addresses(self, hazard: Hazard) -> bool {
        self.guards(hazard).any(|(_, given, _)| given.known().is_some_and(|it| it.default != given.written))
    }
}

/// Returns the change that lets an idle session last, which a server's default does.
pub(crate) fn no_idle_limit(lock: &LockInfo) -> Option<Change> {
    lock.profile().idle_setting.map(|it| Change::Set(it.name, written_duration(it.default.1)))
}
