//! Varies the fault schedule of a failure that a file marks with `fixed = true`.
//!
//! Any change of timing, such as a longer lease or a shorter job, can make one schedule miss the failure without
//! repairing it. So the fix must also survive nearby schedules, in which the faults are moved, longer or shorter.
//!
//! Two ranges of seeds stand for the varied schedules, so that `replay --seed` and saved runs reproduce them.

use std::ops::Range;
use std::time::Duration;

use fencepost_models::base::setting::{SettingKind, Settings};
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind, Trigger};
use fencepost_sim::{RngDomain, RngStream};

/// The number of seeds of each kind: with the file's schedule, shifted and stretched.
pub(crate) const SEEDS: u64 = 100;
/// The seeds whose faults start at other times and occurrences.
pub(crate) const SHIFTED: Range<u64> = 1_000_000_000..1_000_000_000 + SEEDS;
/// The seeds whose faults are larger, and sometimes shifted too.
pub(crate) const STRETCHED: Range<u64> = 2_000_000_000..2_000_000_000 + SEEDS;

/// The most messages or points by which a change of the client is assumed to move a fault.
const OCCURRENCES_MAX: i64 = 3;

/// Varies the faults of a run if its seed calls for that.
pub(super) fn vary(config: &mut RunConfig) {
    let is_stretched = STRETCHED.contains(&config.seed);
    if !is_stretched && !SHIFTED.contains(&config.seed) {
        return;
    }
    // Stream 0 draws the file's own schedule.
    let stream = &mut RngStream::new(config.seed, RngDomain::Faults, 1);
    let [job_ns, lease_ns, timer_ns] =
        [*config.work.end(), config.lease, longest_timer(config)].map(|time| time.as_nanos() as i64);
    // Faults that must coincide move together, and each may then move by itself.
    let common_ns = offset_ns(stream, job_ns);
    for fault in &mut config.faults {
        if !is_stretched || one_in(2, stream) {
            shift(&mut fault.trigger, common_ns, job_ns, stream);
        }
        if is_stretched {
            // A fault must be able to outlast the lease, and any timer that delays the takeover further.
            let takeover_ns = if one_in(2, stream) { lease_ns } else { lease_ns.saturating_add(timer_ns) };
            stretch(fault, stream.between_signed(0, takeover_ns.saturating_mul(2)));
        } else if one_in(4, stream) {
            compress(fault, stream.between_signed(2, 20));
        }
    }
}

/// Returns `true` with a probability of 1 / `cases`.
fn one_in(cases: i64, stream: &mut RngStream) -> bool {
    stream.between_signed(0, cases - 1) == 0
}

/// Returns the longest wait beside the lease that can postpone a takeover: a waiter's delay, or a timer that the file sets.
fn longest_timer(config: &RunConfig) -> Duration {
    let timers = config.lock.family.settings.iter().filter(|timer| timer.kind == SettingKind::Duration);
    let mut longest = *config.retry.end();
    for timer in timers {
        let duration = config.settings.duration(timer);
        if duration != Settings::default().duration(timer) {
            longest = longest.max(duration);
        }
    }
    longest
}

/// Divides the delay and the duration of a fault, which then also fits into a job that has become shorter.
fn compress(fault: &mut Fault, divisor: i64) {
    match &mut fault.trigger {
        Trigger::Time { ns } | Trigger::Event { after_ns: ns, .. } => *ns /= divisor,
        Trigger::Point { .. } => {}
    }
    fault.duration_ns = fault.duration_ns.map(|lasts_ns| lasts_ns / divisor);
}

/// Draws an offset of up to `most_ns` in either direction. Each of four orders of magnitude is equally likely.
fn offset_ns(stream: &mut RngStream, most_ns: i64) -> i64 {
    let most_ns = most_ns / 10_i64.pow(stream.between_signed(0, 3) as u32);
    stream.between_signed(-most_ns, most_ns)
}

/// Moves a trigger. Its time moves by `common_ns` and, in half of the cases, by up to `most_ns` more. Its occurrence
/// moves by up to [`OCCURRENCES_MAX`].
fn shift(trigger: &mut Trigger, common_ns: i64, most_ns: i64, stream: &mut RngStream) {
    let (time_ns, count) = match trigger {
        Trigger::Time { ns } => (Some(ns), None),
        Trigger::Point { passing, .. } => (None, Some(passing)),
        // Without a delay, the fault is aimed at the event itself.
        Trigger::Event { occurrence, after_ns, .. } => {
            (Some(after_ns).filter(|delay_ns| **delay_ns != 0), Some(occurrence))
        }
    };
    if let Some(time_ns) = time_ns {
        let own_ns = stream.between_signed(0, 1) * offset_ns(stream, most_ns);
        *time_ns = (*time_ns + common_ns + own_ns).max(0);
    }
    if let Some(count) = count {
        *count =
            stream.between_signed((*count - OCCURRENCES_MAX).max(1), count.saturating_add(OCCURRENCES_MAX));
    }
}

/// Adds `more_ns` to the duration of a fault, and to the size of a clock step in its own direction.
fn stretch(fault: &mut Fault, more_ns: i64) {
    if let FaultKind::ClockStep { by_ns } = &mut fault.kind {
        *by_ns += by_ns.signum() * more_ns;
    }
    fault.duration_ns = fault.duration_ns.map(|lasts_ns| lasts_ns.saturating_add(more_ns));
}
