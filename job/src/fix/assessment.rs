//! Turns the audits of a patched job into the status of its fix, and the sentences that support that.

use fencepost_reports::exit::Exit;
use fencepost_reports::status::Status;

use super::candidates::repeats_only;
use super::second_item::SecondItem;
use crate::error::Error;
use crate::record::Ending;
use crate::result::fix::FixStatus;
use crate::result::{ConditionResult, JobAudit};
use crate::settings::{Allowance, Condition};

/// The outcome of testing one fix.
#[derive(Clone)]
pub(super) struct Assessment {
    pub(super) status: FixStatus,
    /// The sentences with which the report supports the status.
    pub(super) evidence: String,
    /// Whether the failure that remains is one that no other lock at this read would prevent: another race, or a
    /// call that is repeated after a fault.
    pub(super) leaves_other_work: bool,
}

impl Assessment {
    pub(super) fn new(status: FixStatus, evidence: &str) -> Assessment {
        Assessment { status, evidence: evidence.to_owned(), leaves_other_work: false }
    }

    pub(super) fn of_error(error: Error) -> Assessment {
        let cause = error.to_string().lines().next().unwrap_or_default().to_owned();
        match error {
            Error::Interrupted => Assessment::new(FixStatus::Untested, "The search was stopped."),
            _ => Assessment::new(FixStatus::Untested, &format!("It could not be applied: {cause}.")),
        }
    }

    /// Assesses a fix for a failure under `condition`. `has_other_race` says that the audit's failure under that
    /// condition is not the reported one. `waiter` is the ending of an instance that had to wait.
    pub(super) fn of(
        audit: &JobAudit,
        condition: Condition,
        has_other_race: bool,
        waiter: Option<&Ending>,
    ) -> Assessment {
        let result_of = |condition| audit.results.iter().find(|result| result.condition == condition);
        let reported = result_of(condition);
        match audit.failure() {
            Some(failure) if has_other_race => {
                return Assessment { leaves_other_work: true, ..Assessment::remaining(failure) };
            }
            Some(failure) if reported.is_some_and(|result| result.status == Status::Passed) => {
                return Assessment::remaining(failure);
            }
            Some(failure) => {
                return Assessment::new(
                    FixStatus::Fails,
                    &format!("The job still fails {}.", failure.condition.circumstance()),
                );
            }
            None => {}
        }
        if let Some(doubt) = Assessment::undecided(audit) {
            let has_passed = reported.is_some_and(|result| result.status == Status::Passed);
            let race = if has_passed { "The reported race was gone. " } else { "" };
            return Assessment { evidence: format!("{race}{}", doubt.evidence), ..doubt };
        }
        // The evidence must still say what becomes of the loser, and if the condition that failed did not arise.
        let error = result_of(Condition::Errors).and_then(|result| result.finding.as_ref());
        let loser = match (&error, waiter) {
            (Some(finding), _) => format!(" In a race, {}", finding.message),
            (None, Some(ending)) => {
                format!(" In a race, the second caller waits, and then {}.", ending.describe())
            }
            (None, None) => String::new(),
        };
        let absent = reported.filter(|result| result.status == Status::NotTested);
        let caveat = absent.map(|result| {
            format!(" The condition `{}` no longer arose. {}", condition.name(), result.explanation)
        });
        let evidence = format!("With it, the job passed the audit.{}{loser}", caveat.unwrap_or_default());
        Assessment::new(FixStatus::Works, &evidence)
    }

    /// Assesses a fix that ends the reported race, and leaves another failure.
    fn remaining(ConditionResult { condition, finding, .. }: &ConditionResult) -> Assessment {
        let differences = finding.as_ref().map_or(&[][..], |finding| &finding.differences);
        let damage = match differences.first() {
            Some(first) if repeats_only(differences) => format!("{} is sent twice", first.place),
            Some(first) => format!("{} is wrong", first.name),
            None if finding.as_ref().is_some_and(|finding| finding.defect == Some(Allowance::Deadlock)) => {
                "an instance dies of a deadlock".to_owned()
            }
            None => "the job fails".to_owned(),
        };
        let is_equal = finding.as_ref().is_some_and(|finding| finding.schedule.is_equal);
        let values = if is_equal { " That is with equal values for the placeholders." } else { "" };
        let evidence = format!("Another failure remains: {damage} {}.{values}", condition.circumstance());
        let leaves_other_work = repeats_only(differences) && *condition != Condition::Order;
        Assessment { leaves_other_work, ..Assessment::new(FixStatus::Partial, &evidence) }
    }

    /// Returns the assessment for an audit that has no failure and yet no pass.
    fn undecided(audit: &JobAudit) -> Option<Assessment> {
        let evidence = match &audit.obstacle {
            Some(obstacle) => format!("With it, the audit could not run. {}", obstacle.problem),
            None if audit.exit() == Exit::AsExpected => return None,
            None => {
                let inconclusive =
                    audit.results.iter().find(|result| audit.exit_of(result) == Exit::Inconclusive);
                format!(
                    "With it, the audit was inconclusive. {}",
                    inconclusive.map_or("", |result| &result.explanation)
                )
            }
        };
        Some(Assessment::new(FixStatus::Inconclusive, &evidence))
    }

    /// Adds what is known of a job's list: that this audit had a second item, or that none could be made.
    pub(super) fn on(self, item: &SecondItem) -> Assessment {
        let (status, remark) = match (item, self.status) {
            (SecondItem::Found(copy), FixStatus::Works) => {
                (self.status, format!("That holds with two rows of {} too.", copy.table))
            }
            (SecondItem::Found(copy), _) => (
                self.status,
                format!("That is with two rows of {}, of which the audit added one.", copy.table),
            ),
            (SecondItem::Impossible(table), FixStatus::Works) => (
                FixStatus::Conditional,
                format!("Only one row of {table} was tried. Prepare a second, and audit again."),
            ),
            (SecondItem::Unknown, FixStatus::Works) => (
                FixStatus::Conditional,
                "It could not be tried with a second item. If the job has a list, prepare one, and audit again."
                    .to_owned(),
            ),
            _ => return self,
        };
        Assessment { status, evidence: format!("{} {remark}", self.evidence), ..self }
    }

    /// Revises a pass, given the audit that has gone on to the data of later runs.
    pub(super) fn after_later_runs(self, audit: &JobAudit) -> Assessment {
        match audit.failure() {
            Some(failure) => {
                let remaining = Assessment::remaining(failure);
                Assessment {
                    evidence: format!("{} That needs the data of earlier runs.", remaining.evidence),
                    ..remaining
                }
            }
            None => Assessment::undecided(audit).unwrap_or(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fix_that_was_not_tried_on_a_possible_list_is_conditional() {
        let status_on = |item| Assessment::new(FixStatus::Works, "").on(&item).status;
        assert_eq!(status_on(SecondItem::Needless), FixStatus::Works);
        assert_eq!(status_on(SecondItem::Impossible("invoices".to_owned())), FixStatus::Conditional);
        assert_eq!(status_on(SecondItem::Unknown), FixStatus::Conditional);
    }
}
