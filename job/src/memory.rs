//! Finds out whether a service's memory is the reason why identical serial runs leave different data.
//!
//! A service keeps running while its data is reset. If it writes a balance that it has cached, that balance differs
//! in each run. It is then masked like a random value, and a lost update in it would pass. A random value still
//! differs if each run has a new service, and a cached one does not.

use std::collections::BTreeSet;

use super::comparison::noise::Noise;
use super::comparison::normaliser::Normaliser;
use super::execution::testbed::Testbed;
use super::record::JOB;
use super::record::serial::{Order, SerialRuns};
use super::runner::{Abort, Purpose, Runner};
use crate::error::Error;

/// Returns the names of the values that `normaliser` masks, although they repeat if each run of the selected variant
/// has a new service. Encoded values are not examined, because nearly every framework has one in its sessions.
pub(crate) fn remembered_values(
    testbed: &mut Testbed<'_>,
    normaliser: &Normaliser,
) -> Result<BTreeSet<String>, Error> {
    let (masked, rival) = (normaliser.noise.readable_names(), testbed.rival());
    let has_lasting_service =
        !testbed.pace.restarts_services && (testbed.is_service(JOB) || testbed.is_service(rival));
    if masked.is_empty() || !has_lasting_service {
        return Ok(BTreeSet::new());
    }
    testbed.pace.restarts_services = true;
    // As in the calibration, a warm-up skips IDs, so that a value that is made from one still differs.
    let runs = serial_runs(testbed, Purpose::WarmUp)
        .and_then(|first| Ok([first, serial_runs(testbed, Purpose::Compare)?]));
    testbed.pace.restarts_services = false;
    let [first, second] = runs.map_err(Abort::into_error)?;

    let mut after_restarts = normaliser.clone();
    after_restarts.noise = Noise::default();
    // Runs that no mask makes equal say nothing about single values.
    let is_comparable = after_restarts.reconcile([&first, &second]).is_empty();
    Ok(if is_comparable { &masked - &after_restarts.noise.names() } else { BTreeSet::new() })
}

fn serial_runs(testbed: &mut Testbed<'_>, purpose: Purpose) -> Result<SerialRuns, Abort> {
    let (mut runs, rival) = (SerialRuns::new(), testbed.rival());
    for programs in BTreeSet::from([[JOB, rival], [rival, JOB]]) {
        testbed.run_into(&mut runs, &Order::of(&programs), purpose)?;
    }
    Ok(runs)
}
