//! Aims faults at the writes of a design. A short hunt rarely hits those instants.

use fencepost_checker::history::{Entry, Event, F, Op};
use fencepost_input::quantity::{MS, SECOND};
use fencepost_models::base::fault_targets::SERVERS;
use fencepost_models::catalogue::targets::GRANT;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::harness::run::{run_compact, run_listing_messages};
use fencepost_scenarios::verdict::safeguards::BlindRetry;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};
use fencepost_sim::system_fault::SystemKind;

use crate::hunt::Hunt;
use crate::hunt::trial::{HuntTrial, Knob};

/// The number of seeds of each schedule.
const SEEDS: u64 = 3;

/// Returns deployments that stop the holder before, during and after its write.
pub(super) fn deployments(hunt: &Hunt) -> Vec<HuntTrial> {
    stop_holder(hunt, &FaultKind::Terminate, Hunt::calm)
}

/// Returns trials that leave the outcome of a write unknown, so that the client retries it.
pub(super) fn retries(hunt: &Hunt, retry: BlindRetry) -> Vec<HuntTrial> {
    match retry {
        BlindRetry::Job => stop_holder(hunt, &FaultKind::Kill, Hunt::lone_client),
        BlindRetry::Write => (0..SEEDS).filter_map(|seed| delay_last_write(hunt, seed)).collect(),
    }
}

/// Returns `true` if a trial puts a retry to the test.
pub(super) fn provokes(hunt: &Hunt, trial: &HuntTrial, retry: BlindRetry) -> bool {
    let entries = run_compact(&hunt.config(trial)).entries;
    let is_applied =
        |op| entries.iter().any(|entry| matches!(&entry.event, Event::Apply(apply) if apply.op == op));
    entries.iter().any(|entry| match (&entry.event, retry) {
        (Event::Invoke(op), BlindRetry::Job) => op.retry_of.is_some_and(is_applied),
        (Event::Invoke(op), BlindRetry::Write) => op.retry_of.is_some() && write_of(entry).is_some(),
        // A write through the lock shares its session. If the timeout ends that, there is no way to send the write
        // again.
        (Event::Info(op), BlindRetry::Write) => {
            op.f == F::Write && hunt.row().lock.data == DataPlacement::WithLock
        }
        _ => false,
    })
}

/// Returns trials in which the server that has just acknowledged a write loses power, which shows whether the write was
/// durable. The server restarts or, if it has replicas, is replaced by one that it could not reach.
pub(super) fn server_losses(hunt: &Hunt) -> Vec<HuntTrial> {
    let mut trials = Vec::new();
    for calm in (0..SEEDS).map(|seed| hunt.calm(seed)) {
        let Some((_, server)) = writes(hunt, &calm) else { continue };
        let fault = |kind, trigger, duration_ns| Fault { kind, target: server.clone(), trigger, duration_ns };
        let acknowledged = first("write-response", calm[Knob::Latency].high);
        let power_off = |duration_ns| fault(FaultKind::PowerOff, acknowledged.clone(), duration_ns);
        trials.push(HuntTrial { faults: vec![power_off(Some(300 * MS))], ..calm.clone() });
        if hunt.row().lock.profile().failover_setting.is_some() {
            let cut = fault(
                FaultKind::Cut { to: all_servers(), both_ways: true },
                first("write-request", 0),
                Some(2 * SECOND),
            );
            trials.push(HuntTrial { faults: vec![cut, power_off(None)], ..calm });
        }
    }
    trials.into_iter().filter_map(|trial| hunt.if_valid(trial)).collect()
}

/// Returns trials in which every Redis server is flushed while the holder works, or once it has written.
pub(super) fn flushes(hunt: &Hunt) -> Vec<HuntTrial> {
    let events = [GRANT, GRANT, "write-response"].into_iter().cycle();
    let mut trials = Vec::new();
    for (seed, event) in (0..4 * SEEDS).zip(events) {
        let kind = FaultKind::System { name: SystemKind::Flush };
        let flush = Fault { kind, target: all_servers(), trigger: first(event, 0), duration_ns: None };
        trials.push(HuntTrial { faults: vec![flush], ..hunt.calm(seed) });
    }
    trials
}

/// Returns trials in which `what` stops the first writer before its write, as it commits, and at its release. `load`
/// gives the trial without faults for a seed.
fn stop_holder(hunt: &Hunt, what: &FaultKind, load: fn(&Hunt, u64) -> HuntTrial) -> Vec<HuntTrial> {
    let mut trials = Vec::new();
    for calm in (0..SEEDS).map(|seed| load(hunt, seed)) {
        let (output, messages) = run_listing_messages(&hunt.config(&calm));
        let Some(write) = output.entries.iter().find_map(write_of) else { continue };
        let target = Target::Node(output.header.workers[write.worker.0 as usize].name.clone());
        // A write can take several requests, of which the last commits. In the lock's transaction, the release does.
        let requests = messages.iter().filter(|message| message.op == write.op && message.is_request).count();
        let sent =
            Trigger::Event { name: "write-request".to_owned(), occurrence: requests as i64, after_ns: 0 };
        for trigger in [before_write(1), sent, first("release-request", 0)] {
            let fault =
                Fault { kind: what.clone(), target: target.clone(), trigger, duration_ns: Some(SECOND) };
            trials.extend(hunt.if_valid(HuntTrial { faults: vec![fault], ..calm.clone() }));
        }
    }
    trials
}

/// Delays a write beyond its timeout. It is the last one, because the next holder's token would fence it off.
fn delay_last_write(hunt: &Hunt, seed: u64) -> Option<HuntTrial> {
    let calm = hunt.lone_client(seed);
    let (count, to) = writes(hunt, &calm)?;
    let (kind, target) = (FaultKind::HoldMessage { to }, Target::Role("holder".to_owned()));
    let duration_ns = Some(calm[Knob::Timeout].high * (2 + seed as i64));
    hunt.if_valid(HuntTrial {
        faults: vec![Fault { kind, target, trigger: before_write(count), duration_ns }],
        ..calm
    })
}

/// Returns the number of writes in a trial, and the node that receives the last one.
fn writes(hunt: &Hunt, trial: &HuntTrial) -> Option<(i64, Target)> {
    let (output, messages) = run_listing_messages(&hunt.config(trial));
    let server = messages.iter().rfind(|message| message.event == "write-request")?.server;
    let count = output.entries.iter().filter_map(write_of).count();
    Some((count as i64, Target::Node(output.header.nodes[server.0 as usize].clone())))
}

/// Returns the operation of an entry that invokes a write or a charge.
pub(super) fn write_of(entry: &Entry) -> Option<&Op> {
    match &entry.event {
        Event::Invoke(op) if matches!(op.f, F::Write | F::Charge) => Some(op),
        _ => None,
    }
}

pub(super) fn before_write(passing: i64) -> Trigger {
    Trigger::Point { name: "before-write".to_owned(), passing }
}

/// Returns a trigger that fires `after_ns` after the first occurrence of an event.
fn first(event: &str, after_ns: i64) -> Trigger {
    Trigger::Event { name: event.to_owned(), occurrence: 1, after_ns }
}

pub(super) fn all_servers() -> Target {
    Target::Some { role: SERVERS.name.to_owned(), share: Share::All }
}
