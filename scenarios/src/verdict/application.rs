//! Recognises the findings that an application causes with any lock, as by computing until its next check.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::CheckDepth;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::Pace;
use fencepost_sim::fault::FaultKind;

/// Returns what the application did, if the client is blamed for something that no lock library can prevent.
pub(crate) fn application_cause(config: &RunConfig, finding: &Finding) -> Option<&'static str> {
    use ClientBug::{ActedAfterLoss, CheckedTooEarly, DidNotRead, NoCheck, Overstayed, StayedAfterLoss};
    let Blame::ClientBug { bug, .. } = finding.blame else { return None };
    let is_busy = config.faults.iter().any(|it| it.what == FaultKind::Busy);
    let is_careful =
        config.check() != CheckDepth::None && config.misuse().is_none() && config.mistake().is_none();
    match bug {
        ActedAfterLoss if is_careful => Some("learnt of the loss only after its last check"),
        // A timer cannot interrupt a computation that blocks it too.
        Overstayed | CheckedTooEarly | NoCheck if is_busy && (is_careful || bug != NoCheck) => {
            Some("a computation blocked it beyond its lease")
        }
        Overstayed | StayedAfterLoss if finding.dormant && config.check() == CheckDepth::BeforeWrite => {
            Some("worked on without the lock until its next check")
        }
        DidNotRead if config.workload.pace == Pace::AtEachTick => {
            Some("did not check whether the tick had already run")
        }
        _ => None,
    }
}
