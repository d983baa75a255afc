//! Recognises a stall: clients waited for longer than the faults can explain, even if they got the lock in the end.

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::history::{EndCause, Entry, Event};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;

use super::allowance::{backoff_ns, idle_allowed_ns, nanos};
use crate::execution::events::{first_ns, is_acquired, is_fault};

/// Returns `true` if the longest outage outlasted the faults before it by more than a recovery takes.
pub(super) fn is_long_outage(
    config: &RunConfig,
    output: &RunOutput,
    availability: &Availability,
    allowance_ns: u64,
) -> bool {
    let Some(outage) = availability.longest.filter(|outage| outage.duration_ns() > allowance_ns) else {
        return false;
    };
    // A fault that begins after the outage cannot excuse it.
    let earlier = &output.entries[..output.entries.partition_point(|entry| entry.time_ns <= outage.to_ns)];
    Availability::of(&output.header, earlier, 0).healed_ns.is_some_and(|healed_ns| {
        let from_ns = outage.from_ns.max(healed_ns.saturating_add(backoff_ns(config)));
        outage.to_ns.saturating_sub(from_ns) > allowance_ns
    })
}

/// Returns `true` if clients waited for an unused lock when no fault could still be the reason. That is the mark of a
/// release that does not work, which leaves every handover to the lease.
pub(super) fn is_idle(
    config: &RunConfig,
    output: &RunOutput,
    analysis: &Analysis,
    healed_ns: u64,
    allowance_ns: u64,
) -> bool {
    let times = &analysis.times;
    let Some(wait_from_ns) = times.longest_stuck_from_ns else { return false };
    // A service may need an election before its first grant, so the time until then does not count.
    let Some(started_ns) = first_ns(&output.entries, is_acquired) else { return false };
    // A holder may notice a fault only at the end of its job.
    let settling_ns = allowance_ns.saturating_add(nanos(*config.work.end()));
    let settled_ns = match first_ns(&output.entries, is_fault) {
        Some(_) => healed_ns.saturating_add(backoff_ns(config)).saturating_add(settling_ns),
        None => 0,
    };
    let wait_to_ns = wait_from_ns + times.longest_stuck_ns;
    let unexcused_ns = wait_to_ns.saturating_sub(wait_from_ns.max(started_ns).max(settled_ns));
    let allowed_ns = idle_allowed_ns(config).saturating_add(times.tolerance_ns);
    if unexcused_ns > allowed_ns {
        return true;
    }
    // The longest wait may belong to a fault, and hide a later one. With a minimum hold, a release is an expiry, so
    // waiting for one shows nothing.
    times.longest_stuck_ns > allowed_ns
        && config.lock_at_least.is_zero()
        && wait_for_expiry_ns(output, settled_ns) > allowed_ns
}

/// Returns for how long the longest outage after `from_ns` waited for a lease to expire, in nanoseconds.
fn wait_for_expiry_ns(output: &RunOutput, from_ns: u64) -> u64 {
    // Starting at an acquire ensures that the holder is known.
    let is_start = |entry: &Entry| entry.time_ns >= from_ns && is_acquired(&entry.event);
    let rest = output.entries.iter().position(is_start).map_or(&[][..], |start| &output.entries[start..]);
    let is_expiry = |entry: &Entry| matches!(&entry.event, Event::End(end) if end.cause == EndCause::Expired);
    let Some(outage) = Availability::of(&output.header, rest, 0).longest else { return 0 };
    let expiry = rest.iter().rfind(|entry| entry.time_ns <= outage.to_ns && is_expiry(entry));
    expiry.map_or(0, |expiry| expiry.time_ns.saturating_sub(outage.from_ns))
}
