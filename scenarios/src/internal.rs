//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use fencepost_checker::history::{Nemesis, NodeId};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::Notes;

use crate::batch::hunt::Finding;
use crate::batch::review::{Assessment, Design, FaultTest, Outage};
use crate::definition::storage::Storage;
use crate::verdict::Case;
use crate::{Row, Scenario};

pub use crate::advice::remedy::cure::cure;
pub use crate::batch::review::diagnosis::{DataHarm, LockDefect, data_harm, lock_defect};
pub use crate::definition::design::Test;
pub use crate::definition::server::AuditServer;
pub use crate::experiment::builder::Builder;
pub use crate::experiment::recurrence::{expectations_with_search, nearby_runs};
pub use crate::verdict::design::server_loss::{Fate, ServerLoss, Victim, replicated};
pub use crate::verdict::run::{RunVerdict, exit_of_history, has_data};

/// The settings and results of `audit --job`.
pub mod job {
    pub use crate::definition::job::{Condition, Job, Schedule, Setting, Trigger};
    pub use crate::file::job::arguments;
    pub use crate::verdict::job::{
        ConditionResult, Difference, Event, EventKind, Finding, Harm, JobAudit, Mistake, Obstacle,
    };
}

/// Returns the notes of a case's models. This runs the simulation again.
pub fn notes(case: &Case<'_>) -> Notes {
    case.notes()
}

/// Returns `true` if the design's lock ignores this setting.
pub fn ignores(design: &Design, name: &str) -> bool {
    design.scenario.why_ignored(design.row.lock, name).is_some()
}

/// Returns `true` if the design's client works on, whatever happens to its lease.
pub fn lacks_check(design: &Design) -> bool {
    crate::definition::client::lacks_check(&design.scenario.run_config(design.row, 0))
}

/// Returns the storage system on which a lock runs, if it is one.
pub fn server_of(lock: &LockInfo) -> Option<Storage> {
    crate::definition::design::server_of(lock)
}

/// Returns the node that a fault hits, if that node takes no part in the run.
pub fn idle_target(case: &Case<'_>, fault: &Nemesis) -> Option<NodeId> {
    case.idle_target(fault)
}

/// Returns `true` if a fault hits an idle node, or something that its node does not use.
pub fn has_no_effect(case: &Case<'_>, fault: &Nemesis) -> bool {
    case.has_no_effect(fault)
}

/// Returns the test to which these runs belong.
pub fn test_of(runs: &FaultTest) -> Test {
    runs.test
}

/// Returns the server that a form of the failover test loses, if it has no other fault.
pub fn lost_server(test: &FaultTest) -> Option<ServerLoss> {
    test.loss()
}

/// Returns the longest outage after one server meets this fate, with its test. `None` if that was not tested.
pub fn server_outage(assessment: &Assessment, fate: Fate) -> Option<(&FaultTest, Outage)> {
    assessment.evidence().server_outage(fate)
}

/// Returns the tests that `original` failed, and that do not apply to the `changed` design.
pub fn not_faced<'a>(changed: &'a Assessment, original: &Assessment) -> Vec<&'a FaultTest> {
    changed.not_faced(original)
}

/// Returns `true` if a hunt's finding is a lock that no client obtains again.
pub fn is_stuck_lock(finding: &Finding) -> bool {
    finding.is_stuck_lock()
}

/// Names the event that a setting, and not a fault, schedules for a lock.
pub fn scheduled_event(scenario: &Scenario, lock: &'static LockInfo) -> Option<&'static str> {
    scenario.scheduled_event(lock).map(|it| it.description)
}

/// States each server setting that changes none of `locks`.
pub fn unused_settings(scenario: &Scenario, locks: &[&'static LockInfo]) -> Vec<String> {
    scenario.unused_settings(locks)
}

/// States each general parameter that none of the rows uses, and each fault that a sweep has reduced to nothing.
pub fn unused_in(scenario: &Scenario, rows: impl IntoIterator<Item = Row>) -> Vec<String> {
    scenario.unused_in(&Vec::from_iter(rows))
}

/// Returns at most `width` characters, of which the last is an ellipsis if any are missing.
pub fn shorten(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}
