//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use fencepost_checker::history::{Nemesis, NodeId};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::internal::Notes;

use crate::batch::hunt::Finding;
use crate::batch::review::{Advisor, Assessment, Design, Failure, FaultTest, Outage, Review, ReviewError};
use crate::definition::storage::Storage;
use crate::execution::runner::Options;
use crate::verdict::{Case, Remedy};
use crate::{Row, Scenario};

pub use crate::advice::remedy::cure::cure;
pub use crate::batch::review::design::default_workload;
pub use crate::batch::review::diagnosis::{DataHarm, LockDefect, cause_of, data_harm, lock_defect};
pub use crate::definition::design::{Test, behind_pooler};
pub use crate::definition::server::AuditServer;
pub use crate::experiment::builder::Builder;
pub use crate::experiment::recurrence::{expectations_with_search, nearby_runs};
pub use crate::file::own_names::{own_name, settings_for, translate};
pub use crate::syntax::shell::quoted;
pub use crate::verdict::attribution::{Attribution, NeededSetting};
pub use crate::verdict::audit::checks::is_election_check;
pub use crate::verdict::design::server_loss::{Fate, ServerLoss, Victim, replicated};
pub use crate::verdict::run::{RunVerdict, exit_of_history, has_data};
pub use crate::verdict::stall::disabled_node;

/// The settings and results of `audit --job`.
pub mod job {
    pub use crate::definition::address::AddressPattern;
    pub use crate::definition::job::{Condition, Job, Schedule, Setting, Trigger};
    pub use crate::file::job::arguments;
    pub use crate::verdict::contact::{Access, Actor, Contact};
    pub use crate::verdict::job::{
        ConditionResult, Difference, Event, EventKind, Finding, Harm, JobAudit, Mistake, Obstacle,
    };
}

/// The diagnosis of an incident from its symptom.
pub mod incident {
    pub use crate::batch::incident::{Diagnosis, Effect, Events, Explanation, Fix};
    pub use crate::definition::incident::{Incident, Suspect, Symptom};
    pub use crate::verdict::incident::{Misfit, Sighting};
}

/// Returns a case whose explanations leave out the faults that `attribution` has cleared.
pub fn attributed<'a>(case: &Case<'a>, attribution: &'a Attribution) -> Case<'a> {
    Case { attribution: Some(attribution), ..*case }
}

/// Returns the faults up to `time_ns` that may have caused the case's failure, latest first.
pub fn suspects_until<'a>(case: &Case<'a>, time_ns: u64) -> impl Iterator<Item = &'a Nemesis> + use<'a> {
    case.suspects_until(time_ns)
}

/// Returns the number of faults that may have caused the case's failure.
pub fn needed_faults(case: &Case<'_>) -> usize {
    case.needed_faults().into_iter().filter(|it| *it).count()
}

/// Returns a run with the outage for which a design fails, unless a search has found it or it has no such outage.
pub fn scripted_outage(assessment: &Assessment) -> Option<Failure> {
    assessment.scripted_outage()
}

/// Returns the name and the text of a scenario file, whose first line is the command that replays one run.
pub fn replayable(stem: &str, scenario: &Scenario, row: Row, seed: u64) -> (String, String) {
    let name = format!("{stem}.toml");
    let text = crate::output::command_line::replayable(&name, scenario, row, seed);
    (name, text)
}

/// Returns the team's settings that a design's failure without a fault needs.
pub fn settings_at_rest(assessment: &Assessment) -> &[NeededSetting] {
    &assessment.settings_at_rest
}

/// Reviews a design. An interruption returns what is known, if that includes a defect.
///
/// # Errors
/// [`ReviewError`].
pub fn review_until_stopped(
    design: &Design,
    advisor: Advisor,
    options: &Options,
    progress: &dyn Fn(&Design),
) -> Result<Review, ReviewError> {
    let review = Review::until_stopped(design, advisor, options, progress)?;
    // Clean results mean little until the searches have tried to refute them.
    if review.is_interrupted && !review.original.needs_fix() {
        Err(ReviewError::Interrupted)
    } else {
        Ok(review)
    }
}

/// Returns `true` if a review was stopped during its searches.
pub fn is_interrupted(review: &Review) -> bool {
    review.is_interrupted
}

/// Returns the longest wait for the lock of a paused holder.
pub fn takeover(assessment: &Assessment) -> Option<Outage> {
    assessment.evidence().takeover
}

/// Returns the effects of everyday events on a review's design, with its fix if it has one.
pub fn events(review: &Review) -> incident::Events {
    review.events
}

/// Returns the settings at whose default a diagnosed failure stops.
pub fn needed_settings(remedy: &Remedy) -> &[NeededSetting] {
    &remedy.settings
}

/// Returns the notes of a case's models. This runs the simulation again.
pub fn notes(case: &Case<'_>) -> Notes {
    case.notes()
}

/// Returns `true` if the design's lock ignores this setting.
pub fn ignores(design: &Design, name: &str) -> bool {
    design.scenario.why_ignored(design.row.lock, name).is_some()
}

/// Returns the lock to review instead, if the design's settings describe a pooler that its lock does not simulate.
pub fn omitted_pooler(design: &Design) -> Option<&'static LockInfo> {
    design.omitted_pooler()
}

/// Returns `true` if the design's clients mark the lock with an owner value, which two of them could share.
pub fn can_share_identity(design: &Design) -> bool {
    design.can_share_identity()
}

/// States the settings of a design that have no effect, or that its library's users would take for others. For a design
/// from the command line, the flags have notes of their own.
pub fn design_notes(design: &Design) -> Vec<String> {
    let (scenario, lock) = (&design.scenario, design.row.lock);
    let mut notes = if design.file.is_some() { scenario.setting_notes(&[lock]) } else { Vec::new() };
    notes.extend(scenario.unused_in(&[design.row]));
    notes.extend(mistaken_timeout(design));
    notes
}

/// States that `timeout` is not what the library's users mean by it, if the design sets it and no lease.
pub fn mistaken_timeout(design: &Design) -> Option<String> {
    let lease = own_name(design.row.lock, "lease").filter(|it| it.ends_with(".timeout"))?;
    (design.sets("timeout") && !design.sets("lease")).then(|| {
        format!("timeout is the request timeout here. For the lock's own timeout, set {lease} or lease.")
    })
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
