//! Sums up the outcomes of one condition's schedules into the result that the report shows.
//!
//! The search adds a [`ScheduleOutcome`] for each schedule until the [`Tally`] is settled. One failure makes the
//! condition fail. Otherwise one inconclusive schedule makes it inconclusive, and so does the lack of any
//! pass. A pass comes with remarks such as "In 3 of them, B failed without damage."

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_reports::status::Status;

use super::wording::symptom;
use crate::comparison::verdict::Caveat;
use crate::record::{B, Trial};
use crate::result::{ConditionResult, Finding};
use crate::settings::Condition;

/// The result of one schedule.
pub(crate) enum ScheduleOutcome {
    Passed(Box<Trial>, Option<Caveat>),
    Failed(Box<Finding>),
    /// The schedule is undecided for this reason, possibly with a run that shows why.
    Inconclusive(String, Option<Box<Finding>>),
    /// A did not send the request before which it was to stop.
    Unreached,
}

/// An inconclusive schedule.
struct Undecided {
    reason: String,
    finding: Option<Box<Finding>>,
}

/// The outcomes of one condition's schedules.
#[derive(Default)]
pub(crate) struct Tally {
    passes: u64,
    unreached: u64,
    /// Whether A has reached a stop at which the condition does not arise, such as one without a lease.
    has_moot_stop: bool,
    /// The number of passes with each caveat.
    caveats: BTreeMap<Caveat, u64>,
    /// The number of passes in which B did not succeed.
    failed_rivals: u64,
    /// The time for which B was left to wait, in the first pass in which it never gave up.
    waited: Option<Duration>,
    /// The number of inconclusive schedules that have no run to show, as after a timeout.
    inconclusive_count: u64,
    first_inconclusive: Option<Undecided>,
    failure: Option<Box<Finding>>,
}

impl Tally {
    /// The number of undecided schedules without a run after which a condition is given up. Each may take a
    /// timeout.
    const INCONCLUSIVE_MAX: u64 = 3;

    /// Returns `true` if further schedules would not change the result.
    pub(crate) fn is_settled(&self) -> bool {
        self.failure.is_some() || self.inconclusive_count >= Tally::INCONCLUSIVE_MAX
    }

    /// Notes a stop that was reached, and at which the condition does not arise.
    pub(crate) fn add_moot_stop(&mut self) {
        self.has_moot_stop = true;
    }

    /// Returns `true` if the condition has not arisen at any stop.
    ///
    /// Unreached stops are tolerated beside one that was reached, as they are beside a pass. A service sends some
    /// reads only once, to fill a cache, and they can be in the trace from which the stops were chosen.
    pub(crate) fn is_moot(&self) -> bool {
        let has_result = self.passes > 0 || self.failure.is_some() || self.first_inconclusive.is_some();
        !has_result && (self.unreached == 0 || self.has_moot_stop)
    }

    /// Adds the outcome of one schedule.
    ///
    /// `is_essential` says that the schedule stops at a write, or has no single stop. A run may lack another
    /// request, such as a renewal, but a write that is not reached remains untested, so the condition cannot
    /// pass.
    pub(crate) fn add(&mut self, outcome: ScheduleOutcome, is_essential: bool) {
        match outcome {
            ScheduleOutcome::Passed(trial, caveat) => {
                self.passes += 1;
                if let Some(caveat) = caveat {
                    *self.caveats.entry(caveat).or_default() += 1;
                }
                self.failed_rivals += u64::from(!trial.record.has_succeeded(B));
                self.waited = self.waited.or(trial.notes.waited);
            }
            ScheduleOutcome::Failed(finding) => self.failure = Some(finding),
            ScheduleOutcome::Inconclusive(reason, finding) => {
                self.inconclusive_count += u64::from(finding.is_none());
                self.first_inconclusive.get_or_insert(Undecided { reason, finding });
            }
            ScheduleOutcome::Unreached if is_essential => {
                let reason = "The job's requests vary, and one of its writes was not reached again.";
                self.first_inconclusive.get_or_insert(Undecided { reason: reason.to_owned(), finding: None });
            }
            ScheduleOutcome::Unreached => self.unreached += 1,
        }
    }

    pub(crate) fn result(self, condition: Condition) -> ConditionResult {
        let remarks = [
            self.waited.map(|waited| {
                format!(
                    "B was still waiting after {:.0} s; a longer timeout is not tested.",
                    waited.as_secs_f64()
                )
            }),
            (self.failed_rivals > 0)
                .then(|| format!("In {} of them, B failed without damage.", self.failed_rivals)),
            (self.unreached > 0).then(|| format!("Another {} could not be reached.", self.unreached)),
        ];
        let caveats =
            self.caveats.iter().map(|(caveat, count)| format!("In {count} of them, {}.", remark(caveat)));
        let schedules = self.passes + u64::from(self.failure.is_some());
        let (status, explanation, finding) = match (self.failure, self.first_inconclusive) {
            (Some(finding), _) => (Status::Failed, String::new(), Some(finding)),
            (None, Some(Undecided { reason, finding })) => (Status::Inconclusive, reason, finding),
            (None, None) if self.passes == 0 => {
                (Status::Inconclusive, "None of its schedules could be reached.".to_owned(), None)
            }
            (None, None) => {
                let sentences: Vec<_> = caveats.chain(remarks.into_iter().flatten()).collect();
                (Status::Passed, sentences.join(" "), None)
            }
        };
        ConditionResult {
            condition,
            status,
            explanation,
            schedules,
            finding: finding.map(|finding| *finding),
            is_moot: false,
            is_absent: false,
        }
    }
}

/// Returns a clause that completes "In 3 of them, ...".
fn remark(caveat: &Caveat) -> String {
    let clause = match caveat {
        Caveat::Skip => "an instance skipped its work and reported success",
        Caveat::Repeat => "the work was repeated with the same result",
        Caveat::Checked => "only your checks decided",
        Caveat::Repaired => "later runs finished the work",
        Caveat::Drained => "the data was right after one more run of the consumer",
        Caveat::Benign(rule, place) => return format!("{} ({place})", symptom(*rule)),
    };
    clause.to_owned()
}

#[test]
fn an_unreached_read_does_not_make_a_condition_arise() {
    let is_moot_with = |has_moot_stop: bool, is_write: bool| {
        let mut tally = Tally { has_moot_stop, ..Tally::default() };
        tally.add(ScheduleOutcome::Unreached, is_write);
        tally.is_moot()
    };
    assert!(is_moot_with(true, false));
    assert!(!is_moot_with(true, true));
    assert!(!is_moot_with(false, false));
}
