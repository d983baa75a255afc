//! Replays observed pauses against a design, to count those that would have admitted a second holder.
//!
//! Only durations that were observed are simulated. No distribution is fitted, so nothing is extrapolated.

use fencepost_input::quantity::{SECOND, nanos};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::execution::runner::{Options, RunError};
use fencepost_scenarios::experiment::probe::{INSTANTS, Probe};
use fencepost_sim::fault::FaultKind;

use super::ReviewError;
use crate::hunt::search::in_order;

/// Leases that a team would choose, in seconds.
const ROUND_LEASES: [i64; 17] = [1, 2, 3, 5, 10, 15, 20, 30, 45, 60, 90, 120, 180, 300, 600, 1_800, 3_600];
const LEASES_SHOWN: usize = 7;
/// A search ends once the pauses still in doubt differ by less than one part in this many. They count as overlaps.
const RESOLUTION: i64 = 100;

/// The effect of the observed pauses on a holder that has a waiter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Exposure {
    /// The lock is lost even without a pause, as when a job outlasts its lease.
    WithoutPause,
    /// Some pauses admit a second holder.
    Overlaps {
        /// The expected number of double holders, if every pause hit a holder at a random instant.
        expected: f64,
        /// The number of pauses that contribute.
        pauses: usize,
    },
    /// No observed pause was long enough, which says nothing about longer ones.
    NoData,
    /// The lock has no lease or timeout, so a paused holder keeps it.
    NeverExpires,
}

/// The two costs of one lease.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LeaseRisk {
    /// The requested lease, in nanoseconds. Zero if the lock has none.
    pub lease_ns: i64,
    /// The lease that the service grants for it, in nanoseconds.
    pub granted_ns: i64,
    /// The double holders.
    pub exposure: Exposure,
    /// The outage after the holder's host dies. `None` if no client ever held the lock.
    pub outage: Option<Outage>,
}

/// Returns round leases in nanoseconds, ascending to about twice the longest pause.
pub fn leases_for(longest_pause_ns: i64) -> Vec<i64> {
    let all = ROUND_LEASES.map(|seconds| seconds * SECOND);
    let end = (all.partition_point(|ns| ns / 2 < longest_pause_ns) + 1).clamp(LEASES_SHOWN, all.len());
    all[end - LEASES_SHOWN..end].to_vec()
}

/// Returns the risk of each lease, or a single result if the lock has none. `pauses_ns` must be ascending.
///
/// # Errors
/// [`ReviewError`].
pub fn size_lease(
    design: &Design,
    leases_ns: &[i64],
    pauses_ns: &[i64],
    options: &Options,
) -> Result<Vec<LeaseRisk>, ReviewError> {
    assert!(pauses_ns.is_sorted(), "the pauses must be ascending");
    if !has_lease(design.row().lock) {
        return Ok(vec![risk(design, 0, pauses_ns, options)?]);
    }
    leases_ns.iter().map(|&ns| risk(&design.with_lease(ns)?, ns, pauses_ns, options)).collect()
}

fn risk(
    design: &Design,
    lease_ns: i64,
    pauses_ns: &[i64],
    options: &Options,
) -> Result<LeaseRisk, ReviewError> {
    let probe = Probe::new(design, options.stop)?;
    let granted_ns = nanos(probe.lease);
    // Clients pace their renewals by the lease that they request.
    let probe = if granted_ns > lease_ns {
        Probe::new(&design.with_lease(granted_ns)?, options.stop)?
    } else {
        probe
    };
    let exposure = if probe.is_outlasted() || probe.overlaps(INSTANTS - 1, 0)? {
        Exposure::WithoutPause
    } else if granted_ns == 0 && probe.outage(&PAUSE)?.is_some_and(|outage| outage.is_open) {
        Exposure::NeverExpires
    } else {
        exposure(&probe, pauses_ns, options)?
    };
    Ok(LeaseRisk { lease_ns, granted_ns, exposure, outage: probe.outage(&FaultKind::PowerOff)? })
}

/// Replays the pauses at each of the [`INSTANTS`] of a job, and averages the number that admit a second holder.
fn exposure(probe: &Probe, pauses_ns: &[i64], options: &Options) -> Result<Exposure, ReviewError> {
    let pool = options.pool(INSTANTS.into()).map_err(RunError::from)?;
    let counts = in_order(&pool, &Vec::from_iter(0..INSTANTS), |instant| {
        Some(overlapping(probe, *instant, pauses_ns))
    });
    let counts: Vec<usize> = counts.into_iter().collect::<Result<_, _>>()?;
    let expected = counts.iter().sum::<usize>() as f64 / f64::from(INSTANTS);
    let most = counts.into_iter().max().filter(|count| *count > 0);
    Ok(most.map_or(Exposure::NoData, |pauses| Exposure::Overlaps { expected, pauses }))
}

/// Counts the pauses that admit a second holder if they begin at `instant`.
///
/// It bisects their durations, on the assumption that a pause admits one if a shorter pause does.
fn overlapping(probe: &Probe, instant: u32, pauses_ns: &[i64]) -> Result<usize, ReviewError> {
    let (mut doubtful, mut count) = (pauses_ns, 0);
    while let (Some(&shortest), Some(&longest)) = (doubtful.first(), doubtful.last()) {
        // Most leases outlast even the longest pause, which one run shows.
        let is_narrow = longest - shortest < longest / RESOLUTION;
        let target = if count == 0 || is_narrow { longest } else { shortest.midpoint(longest) };
        let (shorter, rest) = doubtful.split_at(doubtful.partition_point(|ns| *ns < target));
        if !probe.overlaps(instant, rest[0])? {
            doubtful = &rest[rest.partition_point(|ns| *ns == rest[0])..];
        } else if is_narrow {
            return Ok(count + doubtful.len());
        } else {
            (doubtful, count) = (shorter, count + rest.len());
        }
    }
    Ok(count)
}
