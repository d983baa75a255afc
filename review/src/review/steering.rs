//! Steers runs along the model's counterexample, if the other searches have not reproduced it.
//!
//! Its steps must interleave within milliseconds, which random faults rarely achieve. But a run is deterministic, so
//! one run can measure when the next holder is about to write, and a second can resume the first holder at just that
//! time.

use fencepost_checker::history::RetryPolicy;
use fencepost_input::quantity::{MS, SECOND};
use fencepost_models::catalogue::targets::LEDGER;
use fencepost_models::harness::run::{run_compact, run_listing_messages};
use fencepost_scenarios::definition::fault::PAUSE;
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

use super::aimed::{before_write, write_of};
use crate::hunt::Hunt;
use crate::hunt::trial::{HuntTrial, Knob};

/// The writes whose sender is tried as the stale holder. A counter that restarts can skip the first tokens, because
/// failed attempts use them up, so only that of a later write then repeats.
const STALE_WRITES: [i64; 4] = [1, 2, 3, 16];
/// The time between two steps whose order matters. A ledger can restart, and a client reconnect, within it.
const STEP_NS: i64 = 300 * MS;
/// The time beyond a few leases in which a failover or a lock-delay ends.
pub(super) const TAKEOVER_NS: i64 = 120 * SECOND;

/// Returns variants of a trial in which a stale write lands between the next holder's read and its write.
pub(super) fn overlaps(hunt: &Hunt, base: &HuntTrial, restarts_ledger: bool) -> Vec<HuntTrial> {
    let mut trials = Vec::new();
    for write in STALE_WRITES {
        let base = hunt.with_jobs(base.clone(), base[Knob::Jobs].high.max(write / 2 + 1));
        trials.extend(overlap(hunt, &base, write, restarts_ledger));
        if base.faults.is_empty() {
            continue;
        }
        // A fault may have been aimed at the release, which a paused holder does not reach.
        let calm = HuntTrial { faults: Vec::new(), ..base.clone() };
        if let Some(ns) = write_sent_ns(hunt, &calm, write) {
            let faults =
                base.faults.iter().map(|fault| Fault { trigger: Trigger::Time { ns }, ..fault.clone() });
            trials.extend(overlap(
                hunt,
                &HuntTrial { faults: faults.collect(), ..calm },
                write,
                restarts_ledger,
            ));
        }
    }
    trials
}

/// Pauses the sender of the `write`-th write until the next holder is about to write, and that one for a step longer.
///
/// With `restarts_ledger`, the ledger also restarts between the next holder's read and the stale write, so that a fence
/// in memory forgets its highest token.
pub(super) fn overlap(hunt: &Hunt, base: &HuntTrial, write: i64, restarts_ledger: bool) -> Option<HuntTrial> {
    let pause = |write, ns| Fault {
        kind: PAUSE,
        target: holder(),
        trigger: before_write(write),
        duration_ns: Some(ns),
    };
    let with = |faults: &[Fault]| {
        hunt.if_valid(HuntTrial { faults: [&base.faults, faults].concat(), ..base.clone() })
    };
    let sent_ns = |trial: &HuntTrial| write_sent_ns(hunt, trial, write);
    // While the first holder is paused, the next one's write takes its place in the count.
    let longest_fault_ns = base.faults.iter().filter_map(|fault| fault.duration_ns).max().unwrap_or(0);
    let endless = pause(write, longest_fault_ns + 4 * base[Knob::Lease].high + TAKEOVER_NS);
    let next_write_ns = sent_ns(&with(&[endless])?)?;
    let wait_ns = next_write_ns - sent_ns(&with(&[])?)?;
    let mut faults = vec![pause(write, wait_ns.max(0) + STEP_NS), pause(write + 1, 2 * STEP_NS)];
    if restarts_ledger {
        let (target, trigger) = (Target::Node(LEDGER.to_owned()), Trigger::Time { ns: next_write_ns });
        faults.push(Fault { kind: FaultKind::Kill, target, trigger, duration_ns: Some(STEP_NS / 3) });
    }
    with(&faults)
}

/// Runs a trial, and returns the time at which its `write`-th write is sent.
pub(super) fn write_sent_ns(hunt: &Hunt, trial: &HuntTrial, write: i64) -> Option<i64> {
    let entries = run_compact(&hunt.config(trial)).entries;
    let mut writes = entries.iter().filter(|entry| write_of(entry).is_some());
    writes.nth(write as usize - 1).map(|entry| entry.time_ns as i64)
}

/// Returns a trial in which the request that commits a write outlasts its timeout, and so does that of the retry.
pub(super) fn late_commits(hunt: &Hunt) -> Option<HuntTrial> {
    let calm = hunt.lone_client(0);
    let config = Some(hunt.config(&calm)).filter(|config| config.retry_writes != RetryPolicy::Never)?;
    let (output, messages) = run_listing_messages(&config);
    let write = output.entries.iter().find_map(write_of)?;
    let requests =
        Vec::from_iter(messages.iter().filter(|message| message.op == write.op && message.is_request));
    let server = Target::Node(output.header.nodes[requests.last()?.server.0 as usize].clone());
    let hold = |attempt: i64| Fault {
        kind: FaultKind::HoldMessage { to: server.clone() },
        target: holder(),
        trigger: Trigger::Event {
            name: "write-request".to_owned(),
            occurrence: attempt * requests.len() as i64,
            after_ns: 0,
        },
        duration_ns: Some(calm[Knob::Timeout].high * 3 / 2),
    };
    hunt.if_valid(HuntTrial { faults: vec![hold(1), hold(2)], ..calm.clone() })
}

fn holder() -> Target {
    Target::Role("holder".to_owned())
}
