//! Sums the outcomes of a condition's schedules up.

use std::time::Duration;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, ConditionResult, Finding};

use super::case::Caveat;
use super::trial::{B, Trial};

/// The result of one schedule.
pub(super) enum Outcome {
    Passed(Box<Trial>, Option<Caveat>),
    Failed(Box<Finding>),
    /// It is undecided for this reason, possibly with a run that shows why.
    Doubt(String, Option<Box<Finding>>),
    Unreached,
}

/// The outcomes of one condition's schedules.
#[derive(Default)]
pub(super) struct Tally {
    passes: u64,
    unreached: u64,
    /// The passes in which an instance skipped its work or repeated it, and those in which the rival failed.
    skips: u64,
    repeats: u64,
    failed_rivals: u64,
    waited: Option<Duration>,
    doubts: u64,
    doubt: Option<(String, Option<Box<Finding>>)>,
    failure: Option<Box<Finding>>,
}

impl Tally {
    /// The number of undecided schedules without a run after which a condition is given up. Each may take a timeout.
    const DOUBTS_MAX: u64 = 3;

    /// Returns `true` if further schedules would not change the result.
    pub(super) fn is_settled(&self) -> bool {
        self.failure.is_some() || self.doubts >= Tally::DOUBTS_MAX
    }

    pub(super) fn add(&mut self, outcome: Outcome, is_essential: bool) {
        match outcome {
            Outcome::Passed(trial, caveat) => {
                self.passes += 1;
                self.skips += u64::from(caveat == Some(Caveat::Skip));
                self.repeats += u64::from(caveat == Some(Caveat::Repeat));
                self.failed_rivals += u64::from(!trial.record.has_succeeded(B));
                self.waited = self.waited.or(trial.notes.waited);
            }
            Outcome::Failed(finding) => self.failure = Some(finding),
            Outcome::Doubt(reason, finding) => {
                self.doubts += u64::from(finding.is_none());
                self.doubt.get_or_insert((reason, finding));
            }
            Outcome::Unreached if is_essential => {
                let reason = "The job's requests vary, and one of its writes was not reached again.";
                self.doubt.get_or_insert((reason.to_owned(), None));
            }
            Outcome::Unreached => self.unreached += 1,
        }
    }

    pub(super) fn result(self, condition: Condition) -> ConditionResult {
        let remarks = [
            self.waited.map(|it| {
                format!(
                    "B was still waiting after {:.0} s; a longer timeout is not tested.",
                    it.as_secs_f64()
                )
            }),
            (self.skips > 0).then(|| {
                format!("In {} of them, an instance skipped its work and reported success.", self.skips)
            }),
            (self.repeats > 0)
                .then(|| format!("In {} of them, the work was repeated with the same result.", self.repeats)),
            (self.failed_rivals > 0)
                .then(|| format!("In {} of them, B failed without damage.", self.failed_rivals)),
            (self.unreached > 0).then(|| format!("Another {} could not be reached.", self.unreached)),
        ];
        let schedules = self.passes + u64::from(self.failure.is_some());
        let (status, explanation, finding) = match (self.failure, self.doubt) {
            (Some(finding), _) => (Status::Failed, String::new(), Some(finding)),
            (None, Some((reason, finding))) => (Status::Inconclusive, reason, finding),
            (None, None) if self.passes == 0 => {
                (Status::Inconclusive, "None of its schedules could be reached.".to_owned(), None)
            }
            (None, None) => (Status::Passed, Vec::from_iter(remarks.into_iter().flatten()).join(" "), None),
        };
        ConditionResult { condition, status, explanation, schedules, finding: finding.map(|it| *it) }
    }
}
