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
    use FaultKind as A;
    let predicate = match fault.kind.clone() {
        A::HoldMessage { .. } => return "the network delays a message".to_owned(),
        A::Cut { .. } | A::Isolate | A::Flap { .. } | A::Partition { .. } => {
            return "the network is partitioned".to_owned();
        }
        A::Pause { .. } => "pauses",
        A::Busy => "is blocked by a computation",
        A::Terminate => "shuts down",
        A::Kill => "crashes",
        A::PowerOff => "loses power",
        A::ClockStep { .. } | A::ClockStrobe { .. } => "has a clock that jumps",
        A::ClockRate { .. } | A::ClockRamp { .. } | A::ClockSlew { .. } => "has a clock that drifts",
        A::SlowLink { .. } => "has a slow network",
        A::LosePackets { .. } | A::DuplicatePackets { .. } | A::ReorderPackets { .. } => {
            "has an unreliable network"
        }
        A::SlowDisk { .. } => "has a slow disk",
        A::FullDisk => "has a full disk",
        A::LyingFsync | A::FailingFsync => "has a disk that does not sync",
        A::RestoreBackup => "is restored from a backup",
        A::System { name: SystemKind::Flush } => "is flushed",
        A::System { name: SystemKind::SlotMigration } => "migrates the lock's slot",
        A::System { name: SystemKind::AbandonedMigration } => "abandons a migration of the lock's slot",
    };
    let many = if matches!(fault.target, Target::Some { share: Share::Majority | Share::All, .. }) {
        "more than one"
    } else {
        "a"
    };
    format!("{many} {} {predicate}", if is_client(&fault.target) { "client" } else { "server" })
}
