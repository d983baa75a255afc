//! The words of a failure, adapted to one design and incident.

use fencepost_models::client::profile::Profile;
use fencepost_models::workload::Pace;

use super::Failure;
use crate::design::Design;
use crate::failure::incident::{Incident, Symptom, earliest_expiry_ns};
use crate::failure::reproduction::Reproduction;

/// The words in which a diagnosis presents a cause. `{lease}` stands for the lease or the server's idle timeout, and `{timer}`
/// for the part of it after which a silent holder loses the lock.
#[derive(Clone, Copy, Debug)]
pub struct Wording {
    /// A noun phrase.
    pub title: &'static str,
    /// How the cause leads to the symptom.
    pub explanation: &'static str,
    /// What to look for in production.
    pub evidence: &'static str,
    /// The instruction that addresses it. `{item}` stands for the state that a server lost.
    pub fix: &'static str,
}

/// The facts on which the words depend.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The design, with the workload that was simulated.
    pub design: &'a Design,
    /// What the team saw.
    pub incident: &'a Incident,
    /// The lease that the service grants, in nanoseconds. Zero if the lock has none.
    pub lease_ns: u64,
    /// The run in which the cause reproduced the incident, if it did.
    pub run: Option<&'a Reproduction>,
}

impl Context<'_> {
    /// Returns `true` if the second client came well before the first one's lease could have ended.
    pub fn is_within_lease(&self) -> bool {
        !self.is_outage()
            && self.run.is_some_and(|run| run.sighting.from_ns < earliest_expiry_ns(self.lease_ns))
    }

    pub(super) fn is_outage(&self) -> bool {
        self.incident.symptom.is_outage()
    }

    pub(super) fn is_loss(&self) -> bool {
        self.incident.symptom == Symptom::LosesLock
    }

    pub(super) fn is_scheduled(&self) -> bool {
        self.design.row().workload.pace == Pace::Scheduled
    }

    pub(super) fn profile(&self) -> Profile {
        self.design.row().lock.profile()
    }
}

impl Failure {
    /// Returns the words for this failure as the cause of an incident, or `None` if no diagnosis tries it.
    pub fn wording(&self, context: &Context<'_>) -> Option<Wording> {
        let Failure { title, description: explanation, evidence, fix, .. } = *self;
        let mut wording = Wording { title, explanation, evidence, fix };
        (self.reword)(context, &mut wording);
        (!title.is_empty()).then_some(wording)
    }
}
