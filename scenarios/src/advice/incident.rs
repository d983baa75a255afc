//! Proposes the changes to test on a cause that has reproduced an incident.

use std::time::Duration;

use fencepost_checker::Finding;

use super::remedy::{self, Cause, resets, untested};
use super::safeguards::no_mistake;
use crate::definition::design::Design;
use crate::definition::incident::{Suspect, Symptom};
use crate::file::change::Change;
use crate::syntax::distinct::distinct;
use crate::verdict::Case;
use crate::verdict::attribution::{Attribution, NeededSetting};

/// The diagnosis of one run of a cause, and the changes that may help.
pub(crate) struct Proposal {
    pub mechanism: Option<Cause>,
    /// The team's settings that the failure needs, if it needs nothing else.
    pub settings: Vec<NeededSetting>,
    pub changes: Vec<Change>,
}

/// Diagnoses `finding`, or the outage if there is none.
pub(crate) fn candidates(
    case: &Case<'_>,
    finding: Option<&Finding>,
    suspect: Suspect,
    symptom: Symptom,
    design: &Design,
) -> Proposal {
    let is_own = suspect == Suspect::AsGiven;
    let mut attribution = is_own.then(|| Attribution::of(case, finding)).flatten().unwrap_or_default();
    attribution.settings.retain(|it| design.sets(&it.given.name));
    let declared_work =
        design.sets("work").then(|| Duration::from_nanos(design.parameters().work().high.unsigned_abs()));
    let case = &Case { attribution: Some(&attribution), declared_work, ..*case };
    // A job can start twice without a finding. The changes that shorten that run's outage would not address this.
    let diagnosis =
        untested(case, finding).map(|it| it.0).filter(|_| finding.is_some() || symptom.is_outage());
    let mistake = design.mistake().filter(|_| is_own);
    let mechanism = mistake.map(Cause::Mistake).or(diagnosis.as_ref().map(|it| it.cause));

    let mut changes = Vec::from_iter(mistake.map(|_| no_mistake()));
    // The cure for a mistake is its correction, which the control has tested. Anything else would only hide it.
    let is_added_mistake = !is_own && case.mistake() != design.mistake();
    // The database's timeout only stands in for that of a proxy, so changing a setting would not help.
    if !is_added_mistake && suspect != Suspect::IdleConnection {
        changes.extend(
            diagnosis.into_iter().flat_map(|it| it.candidates).filter(|it| !matches!(it, Change::Fence(_))),
        );
        changes.extend(resets(case));
        changes.extend(match suspect {
            Suspect::LongJob | Suspect::AsGiven if !symptom.is_outage() => remedy::for_long_job(case),
            Suspect::Deployment if symptom.is_outage() => {
                vec![Change::Set("on_sigterm", "release".to_owned())]
            }
            _ => Vec::new(),
        });
    }
    if !is_added_mistake && !symptom.is_outage() {
        changes.extend(design.available_fences().into_iter().map(Change::Fence));
    }
    Proposal { mechanism, settings: attribution.settings.clone(), changes: distinct(changes) }
}
