//! Summarises the faults of a counterexample in plain words, for a review's verdict. Its scenario file and its replay
//! have their exact targets and times.

use fencepost_reports::wording::listed;
use fencepost_scenarios::definition::fault::Template;
use fencepost_scenarios::definition::fault::scene::is_client;
use fencepost_scenarios::screen::grouping::group;
use fencepost_sim::fault::{FaultKind, Share, Target};
use fencepost_sim::system_fault::SystemKind;

use crate::hunt::Counterexample;

/// Returns a clause with a leading space, such as ` if a client crashes`, or nothing if the faults cannot be read.
pub(super) fn condition(example: &Counterexample) -> String {
    let Ok(scenario) = example.parse("counterexample") else { return String::new() };
    let events = group(scenario.faults.iter().map(|fault| (event(fault), ())));
    let clause = |(event, times): (String, Vec<()>)| {
        if times.len() > 1 { format!("{event} ({} times)", times.len()) } else { event }
    };
    format!(" if {}", listed(events.into_iter().map(clause)))
}

/// Returns a fault as a clause that can follow "if".
fn event(fault: &Template) -> String {
    use FaultKind as K;
    let predicate = match fault.kind {
        K::HoldMessage { .. } => return "the network delays a message".to_owned(),
        K::Cut { .. } | K::Isolate | K::Flap { .. } | K::Partition { .. } => {
            return "the network is partitioned".to_owned();
        }
        K::Pause { .. } => "pauses",
        K::Busy => "is blocked by a computation",
        K::Terminate => "shuts down",
        K::Kill => "crashes",
        K::PowerOff => "loses power",
        K::ClockStep { .. } | K::ClockStrobe { .. } => "has a clock that jumps",
        K::ClockRate { .. } | K::ClockRamp { .. } | K::ClockSlew { .. } => "has a clock that drifts",
        K::SlowLink { .. } => "has a slow network",
        K::LosePackets { .. } | K::DuplicatePackets { .. } | K::ReorderPackets { .. } => {
            "has an unreliable network"
        }
        K::SlowDisk { .. } => "has a slow disk",
        K::FullDisk => "has a full disk",
        K::LyingFsync | K::FailingFsync => "has a disk that does not sync",
        K::RestoreBackup => "is restored from a backup",
        K::System { name: SystemKind::Flush } => "is flushed",
        K::System { name: SystemKind::SlotMigration } => "migrates the lock's slot",
        K::System { name: SystemKind::AbandonedMigration } => "abandons a migration of the lock's slot",
    };
    let many = if matches!(fault.target, Target::Some { share: Share::Majority | Share::All, .. }) {
        "more than one"
    } else {
        "a"
    };
    format!("{many} {} {predicate}", if is_client(&fault.target) { "client" } else { "server" })
}
