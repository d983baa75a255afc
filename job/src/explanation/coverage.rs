//! Records in an audit what it has compared, masked and left out, so that the user can see how far a pass
//! reaches.
//!
//! The search calls this once, with the final profile. It also adds notes on anything in the set-up that
//! could make a pass misleading, such as an `--ignore` that matches nothing.

use std::collections::BTreeSet;

use fencepost_reports::status::Status;

use super::latent::latent_defects;
use super::timeline::solo_timeline;
use crate::comparison::participation::writes;
use crate::comparison::profile::Profile;
use crate::record::Ending;
use crate::record::serial::SerialRuns;
use crate::result::{JobAudit, Variety};

/// Fills in the trace, the lists of compared, excluded and masked data, and the notes of an audit.
pub(crate) fn describe_coverage(audit: &mut JobAudit, profile: &Profile, serial_runs: &SerialRuns) {
    let JobAudit { job, results, trace, compared, excluded, masked, notes, variety, .. } = audit;
    let normaliser = &profile.normaliser;
    *trace = solo_timeline(&profile.traces[0].exchanges, profile);
    compared.extend(profile.touched.iter().map(|(place, _)| place.clone()).collect::<BTreeSet<_>>());
    masked.extend(normaliser.noise.names());
    let (ignored, unused): (Vec<_>, Vec<_>) =
        job.ignored.iter().cloned().partition(|name| normaliser.selection.has_matched(name));
    // A key that was left out only of the runs with skipped time was compared in all others, so it is not
    // listed.
    excluded.extend(
        normaliser.excluded.take().into_iter().chain(ignored).filter(|name| !compared.contains(name)),
    );
    if serial_runs.values().any(|serial| matches!(serial.ending, Some(Ending::Responded(Some(300..400))))) {
        notes.push("The service responds with a redirect. If that leads to a login page, pass credentials with --header.".to_owned());
    }
    if profile.traces.iter().any(|trace| trace.is_worker) {
        notes.push("The job never exits, so each run ended once the data had stopped changing.".to_owned());
    }
    notes.extend(latent_defects(profile, serial_runs));
    notes.extend(unused.iter().map(|name| format!("--ignore {name} matches nothing that the job changes.")));
    // If a second, identical request makes fewer kinds of write, the service treats it as a duplicate. The
    // audit has then not raced two distinct requests.
    let [first_writes, second_writes] = [0, 1].map(|turn| {
        let exchanges: Vec<_> = profile.traces[turn].exchanges.iter().collect();
        writes(&exchanges, profile)
    });
    if job.is_web_service() && !job.has_rival() && !first_writes.is_subset(&second_writes) {
        *variety = Variety::Duplicate;
    }
    // A stale allowance would hide the return of a defect.
    let passed = results
        .iter()
        .filter(|result| result.status == Status::Passed && job.allowed.contains(&result.condition));
    notes.extend(
        passed.map(|result| {
            format!("--allow {} is not needed: that condition passed.", result.condition.name())
        }),
    );
}
