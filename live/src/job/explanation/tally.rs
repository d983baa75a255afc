//! Sums the outcomes of a condition's schedules up.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, ConditionResult, Finding};

use super::wording::symptom;
use crate::job::comparison::verdict::Caveat;
use crate::job::record::{B, Trial};

/// The result of one schedule.
pub(crate) enum Outcome {
    Passed(Box<Trial>, Option<Caveat>),
    Failed(Box<Finding>),
    /// It is undecided for this reason, possibly with a run that shows why.
    Inconclusive(String, Option<Box<Finding>>),
    Unreached,
}

/// The outcomes of one condition's schedules.
#[derive(Default)]
pub(crate) struct Tally {
    passes: u64,
    unreached: u64,
    /// The number of passes with each caveat.
    caveats: BTreeMap<Caveat, u64>,
    failed_rivals: u64,
    waited: Option<Duration>,
    inconclusive_count: u64,
    first_inconclusive: Option<(String, Option<Box<Finding>>)>,
    failure: Option<Box<Finding>>,
}

impl Tally {
    /// The number of undecided schedules without a run after which a condition is given up. Each may take a timeout.
    const INCONCLUSIVE_MAX: u64 = 3;

    /// Returns `true` if further schedules would not change the result.
    pub(crate) fn is_settled(&self) -> bool {
        self.failure.is_some() || self.inconclusive_count >= Tally::INCONCLUSIVE_MAX
    }

    pub(crate) fn add(&mut self, outcome: Outcome, is_essential: bool) {
        match outcome {
            Outcome::Passed(trial, caveat) => {
                self.passes += 1;
                caveat.into_iter().for_each(|caveat| *self.caveats.entry(caveat).or_default() += 1);
                self.failed_rivals += u64::from(!trial.record.has_succeeded(B));
                self.waited = self.waited.or(trial.notes.waited);
            }
            Outcome::Failed(finding) => self.failure = Some(finding),
            Outcome::Inconclusive(reason, finding) => {
                self.inconclusive_count += u64::from(finding.is_none());
                self.first_inconclusive.get_or_insert((reason, finding));
            }
            Outcome::Unreached if is_essential => {
                let reason = "The job's requests vary, and one of its writes was not reached again.";
                self.first_inconclusive.get_or_insert((reason.to_owned(), None));
            }
            Outcome::Unreached => self.unreached += 1,
        }
    }

    pub(crate) fn result(self, condition: Condition) -> ConditionResult {
        let remarks = [
            self.waited.map(|it| {
                format!(
                    "B was still waiting after {:.0} s; a longer timeout is not tested.",
                    it.as_secs_f64()
                )
            }),
            (self.failed_rivals > 0)
                .then(|| format!("In {} of them, B failed without damage.", self.failed_rivals)),
            (self.unreached > 0).then(|| format!("Another {} could not be reached.", self.unreached)),
        ];
        let caveats =
            self.caveats.iter().map(|(caveat, count)| format!("In {count} of them, {}.", remark(*caveat)));
        let schedules = self.passes + u64::from(self.failure.is_some());
        let (status, explanation, finding) = match (self.failure, self.first_inconclusive) {
            (Some(finding), _) => (Status::Failed, String::new(), Some(finding)),
            (None, Some((reason, finding))) => (Status::Inconclusive, reason, finding),
            (None, None) if self.passes == 0 => {
                (Status::Inconclusive, "None of its schedules could be reached.".to_owned(), None)
            }
            (None, None) => {
                (Status::Passed, Vec::from_iter(caveats.chain(remarks.into_iter().flatten())).join(" "), None)
            }
        };
        ConditionResult { condition, status, explanation, schedules, finding: finding.map(|it| *it) }
    }
}

fn remark(caveat: Caveat) -> &'static str {
    match caveat {
        Caveat::Skip => "an instance skipped its work and reported success",
        Caveat::Repeat => "the work was repeated with the same result",
        Caveat::Checked => "only your checks decided",
        Caveat::Repaired => "later runs finished the work",
        Caveat::SplitBatch => "one program ran between two items of the other",
        Caveat::Benign(rule) => symptom(rule),
    }
}
