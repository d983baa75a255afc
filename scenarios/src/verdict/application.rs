//! Recognises the findings that an application causes with any lock, as by computing until its next check.
//!
//! The checker blames the *client*, which is both the lock library and the code that calls it. A holder that
//! computes for 20 s under a 10 s lease is late with any library, so that finding says nothing against one.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::CheckDepth;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::Pace;
use fencepost_sim::fault::FaultKind;

/// Returns what the application did, as a clause for the report, if the client is blamed for something that
/// no lock library can prevent. Returns `None` for any other finding.
pub fn application_cause(config: &RunConfig, finding: &Finding) -> Option<&'static str> {
    use ClientBug::{ActedAfterLoss, CheckedTooEarly, DidNotRead, NoCheck, Overstayed, StayedAfterLoss};
    let Blame::ClientBug { bug, .. } = finding.blame else { return None };
    let is_busy = config.faults.iter().any(|fault| fault.kind == FaultKind::Busy);
    // The application checks its lease, and has no deliberate misuse or mistake.
    let is_careful =
        config.check() != CheckDepth::None && config.misuse().is_none() && config.mistake().is_none();
    match bug {
        // News of the loss can always arrive between the last check and the write.
        ActedAfterLoss if is_careful => Some("learnt of the loss only after its last check"),
        // A timer cannot interrupt a computation that blocks it too.
        Overstayed | CheckedTooEarly | NoCheck if is_busy && (is_careful || bug != NoCheck) => {
            Some("a computation blocked it beyond its lease")
        }
        // An application that checks only before it writes cannot notice the loss sooner. A dormant holder
        // has not used the resource meanwhile.
        Overstayed | StayedAfterLoss if finding.dormant && config.check() == CheckDepth::BeforeWrite => {
            Some("worked on without the lock until its next check")
        }
        // A lock prevents overlap. It does not stop a late client from repeating a tick that has finished.
        DidNotRead if config.workload.pace == Pace::Scheduled => {
            Some("did not check whether the tick had already run")
        }
        _ => None,
    }
}
