//! Tests two everyday events: a deployment that stops the holder, and a flush of Redis.

use fencepost_models::systems::redis::flush::FLUSH;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::failure::sighting::Sighting;

use super::{ReviewError, aimed};
use crate::hunt::Property;
use crate::hunt::trial::HuntTrial;
use crate::review::runs::hunt_of;
use crate::review::verdict::is_fenced;
use crate::symptom::deployment_outage;

/// The effects of those events on a design.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Events {
    /// The wait for the lock after a deployment has stopped its holder. `None` if that was not tested, and `Some(None)`
    /// if the lock passed on at once.
    pub deployment: Option<Option<Sighting>>,
    /// Whether a flush of Redis damaged the data. `None` if that was not tested, or if the data survived by chance.
    pub is_damaged_by_flush: Option<bool>,
}

impl Events {
    pub(super) fn of(design: &Design, options: &Options) -> Result<Events, ReviewError> {
        Ok(Events {
            deployment: deployment_outage(design, options)?,
            is_damaged_by_flush: flush(design, options)?,
        })
    }
}

/// Returns [`Events::is_damaged_by_flush`]. Clean runs count as safe only if the fence does not depend on Redis.
fn flush(design: &Design, options: &Options) -> Result<Option<bool>, ReviewError> {
    if !(FLUSH.is_of)(design.row().lock.family.fault_targets) {
        return Ok(None);
    }
    let hunt = hunt_of(design, Property::Data)?;
    let observe = |trial: &HuntTrial| {
        hunt.observe_alone(&hunt.config(trial), options.stop).ok_or(ReviewError::Interrupted)
    };
    let (mut is_tested, mut is_guarded) = (false, is_fenced(design.row()) && !design.holds_data());
    for trial in aimed::flushes(&hunt) {
        let run = observe(&trial)?;
        if run.result.is_none() {
            return Ok(None);
        }
        // A long job can outlast a lease by itself, and that is not the doing of the flush.
        if !run.violations.is_empty()
            && observe(&HuntTrial { faults: Vec::new(), ..trial })?.violations.is_empty()
        {
            return Ok(Some(true));
        }
        // Without a second holder, the fence had nothing to reject.
        is_tested |= run.is_judged && !run.overlaps.is_empty();
        is_guarded &= run.violations.is_empty() && !hunt.has_bad_tokens(&run);
    }
    Ok((is_tested && is_guarded).then_some(false))
}
