//! Proposes the changes to test on a cause that has reproduced an incident.
//!
//! If a 25 min job outlasted a 10 min lease, the candidates are a renewal, a longer lease and each fence that the design can
//! take. A diagnosis runs each candidate, and reports only those that help.

use std::time::Duration;

use fencepost_checker::Finding;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::nanos;

use crate::advice::remedy::{self, Cause, resets, untested, worthwhile_ns};
use crate::advice::safeguards::no_mistake;
use crate::definition::scenario::{Row, Scenario};
use crate::design::Design;
use crate::failure::entries::schedule;
use crate::failure::incident::Symptom;
use crate::failure::sighting::{Sighting, Timing};
use crate::file::change::Change;
use crate::verdict::Case;
use crate::verdict::attribution::{Attribution, NeededSetting};

/// The run in which a cause reproduces an incident.
#[derive(Clone, Debug)]
pub struct Reproduction {
    /// The timing of the run that is most like the incident.
    pub sighting: Sighting,
    /// The scenario of that run.
    pub scenario: Scenario,
    /// Its lock, fence and workload.
    pub row: Row,
    /// Its seed.
    pub seed: u64,
    /// The number of runs that reproduce the incident.
    pub runs: u64,
    /// Whether the fault had to fire in the middle of an operation on the lock.
    pub is_mid_operation: bool,
    /// Whether two clients held one lock at once in that run.
    pub has_overlap: bool,
    /// The diagnosis of that run, if there is one.
    pub mechanism: Option<Cause>,
    /// The team's settings that a failure without any fault needs.
    pub settings: Vec<NeededSetting>,
    /// The changes that help although the cause remains, the most effective first.
    pub fixes: Vec<Fix>,
}

impl Reproduction {
    /// Returns `true` if the second client came before the first one's job had ended.
    pub(crate) fn meets_first_job(&self) -> bool {
        self.sighting.from_ns < self.scenario.parameters_of(self.row.lock).work().low.unsigned_abs()
    }
}

/// A change that was tested on every run of a cause.
#[derive(Clone, Debug)]
pub struct Fix {
    /// The change.
    pub change: Change,
    /// Its effect.
    pub effect: Effect,
}

impl Fix {
    /// Returns `true` if this fix adds changes to `smaller`, and achieves little or nothing more.
    pub fn pads(&self, smaller: &Fix) -> bool {
        self.change.extends(&smaller.change)
            && match smaller.effect {
                Effect::Shortens(ns) => self.effect >= Effect::Shortens(worthwhile_ns(ns)),
                effect => self.effect >= effect,
            }
    }
}

/// The effect of a change, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The symptom is gone.
    Prevents,
    /// The outage ends after at most this many nanoseconds.
    Shortens(u64),
    /// The symptom remains, but the data stays correct.
    Protects,
}

/// The diagnosis of one run of a cause, and the changes that may help.
pub struct Proposal {
    /// The cause that the run itself shows, if one was diagnosed.
    pub mechanism: Option<Cause>,
    /// The team's settings that the failure needs, if it needs nothing else.
    pub settings: Vec<NeededSetting>,
    /// The changes to test.
    pub changes: Vec<Change>,
}

/// Diagnoses `finding`, or the outage if there is none, in a run of a cause with this `timing`.
pub fn candidates(
    case: &Case<'_>,
    finding: Option<&Finding>,
    timing: Timing,
    sighting: Sighting,
    design: &Design,
    symptom: Symptom,
) -> Proposal {
    let is_design = timing == Timing::Inherent;
    // Only a setting that the team gave can be blamed, and only if the design fails without an added fault or mistake.
    let mut attribution = is_design.then(|| Attribution::of(case, finding)).flatten().unwrap_or_default();
    attribution.settings.retain(|setting| design.sets(&setting.given.name));
    let longest_job_ns = design.sets("work").then(|| design.parameters().work().high);
    let declared_work = longest_job_ns.map(|ns| Duration::from_nanos(ns.unsigned_abs()));
    let case = &Case { attribution: Some(&attribution), declared_work, ..*case };
    // A job can start twice without a finding. The changes that shorten that run's outage would not address this.
    let mut diagnosis = untested(case, finding)
        .map(|(diagnosis, _)| diagnosis)
        .filter(|_| finding.is_some() || symptom.is_outage());
    // Where the team's schedule has no common instant, a late node only stands in for one phase. A hold that covers its delay
    // would fail at the phase that the next restart brings.
    if let Some(diagnosis) = diagnosis.as_mut().filter(|_| is_design && design.has_own_phases())
        && matches!(diagnosis.cause, Cause::RepeatedTick { .. })
    {
        diagnosis.cause = Cause::Entry(&schedule::UNALIGNED);
        diagnosis.candidates.clear();
    }
    let mistake = design.mistake().filter(|_| is_design);
    // The cure for a mistake is its correction, which the control has tested. Anything else would only hide it.
    let added_mistake = case.mistake().filter(|added| !is_design && Some(*added) != design.mistake());
    let is_added_mistake = added_mistake.is_some();
    let diagnosed = diagnosis.as_ref().map(|diagnosis| diagnosis.cause);
    let mechanism = mistake.or(added_mistake).map(Cause::Mistake).or(diagnosed);

    let mut changes: Vec<Change> = mistake.iter().map(|_| no_mistake()).collect();
    if !is_added_mistake {
        // The fences are added below, limited to those that the design's storage supports.
        let remedies = diagnosis.into_iter().flat_map(|diagnosis| diagnosis.candidates);
        changes.extend(remedies.filter(|change| !matches!(change, Change::Fence(_))));
        changes.extend(resets(case));
        changes.extend(match timing {
            Timing::Overrun | Timing::Inherent if !symptom.is_outage() => remedy::for_long_job(case),
            Timing::Shutdown if symptom.is_outage() => vec![Change::Set("on_sigterm", "release".to_owned())],
            _ => Vec::new(),
        });
    }
    // A release on SIGTERM removes one trigger. If nothing else ends the lock, SIGKILL still leaves it behind for ever.
    if symptom.is_outage() && sighting.to_ns.is_none() {
        changes.retain(|change| change.sets() != Some("on_sigterm"));
    }
    // A timer that outlasts a staged job says nothing about the team's, unless the team has given that length.
    let is_own_job =
        case.run.zip(longest_job_ns).is_some_and(|(run, ns)| nanos(*run.config.work.end()) <= ns);
    if !is_own_job {
        changes.retain(|change| !remedy::is_sized_for_job(case, change));
    }
    if !is_added_mistake && !symptom.is_outage() {
        changes.extend(design.available_fences().into_iter().map(Change::Fence));
    }
    Proposal { mechanism, settings: attribution.settings.clone(), changes: distinct(changes) }
}
