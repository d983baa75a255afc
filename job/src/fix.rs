//! Tests fixes on the unmodified job: it applies each one from outside, and audits the job again.
//!
//! Advice that is chosen from the damage alone often misses the bug, so the report says that a fix works only
//! if the job has passed with it. `candidates` derives the fixes from the failed run, each with a [`Patch`]
//! that has the same effect as the change to the job's code. The testbed applies the patch: a relay edits the
//! job's requests, a constraint is added, or the endpoints drop repeated calls.
//!
//! # Example
//!
//! ```text
//! Failure     A and B both run SELECT balance FROM accounts WHERE id = 1, and A's UPDATE overwrites B's.
//! Candidate   Add FOR UPDATE to the read, in one transaction with the write.
//! Patch       The relay sends BEGIN before that SELECT, appends FOR UPDATE, and commits at the end.
//! New audit   B waits for A's row lock. Every schedule passes, and the serial runs end as before.
//! Status      Works
//! ```
//!
//! A fix that passes is also tried with a `second_item` of work, and on the data of later runs. It is `Partial` if
//! the reported race is gone but another failure remains, and `Conditional` if it rests on something that the audit
//! cannot test. It `Fails` if the race remains or the job behaves differently without one, and is `Inconclusive` if
//! there is no verdict with it.

mod assessment;
pub(crate) mod candidates;
mod constraint;
mod second_item;
mod section;

use fencepost_input::secrets::Secrets;
use fencepost_reports::status::Status;

use self::assessment::Assessment;
use self::candidates::Candidate;
use self::second_item::{SecondItem, find_second_item};
use super::execution::testbed::Testbed;
use super::record::patch::Patch;
use super::record::serial::{Order, SerialRun};
use super::repetition::{EarlySeries, audit_later_runs};
use super::search::{Scope, SearchResult};
use super::servers::relay::Relays;
use super::variants::{Variant, audit_variants, effective, search_on};
use crate::error::Error;
use crate::result::fix::{Fix, FixStatus};
use crate::result::{Finding, JobAudit};
use crate::settings::{Condition, Job};

/// An audit that has failed, and the means to repeat it.
pub(crate) struct FixSearch<'s, 'a> {
    pub(crate) testbed: &'s mut Testbed<'a>,
    pub(crate) variants: &'a [Variant],
    /// The user's job.
    pub(crate) job: &'s Job,
    /// The condition under which it has failed.
    pub(crate) condition: Condition,
    pub(crate) finding: &'s Finding,
}

/// The results without any fix, in the order of the variants. Each fix is compared with their serial runs.
struct Baseline {
    on_failing_data: Vec<SearchResult>,
    second_item: SecondItem,
    with_second_item: Vec<SearchResult>,
}

/// An audit of the job with a fix.
struct Patched {
    audit: JobAudit,
    /// The search's result for each variant that was tested.
    search_results: Vec<SearchResult>,
    /// Whether the instances have passed the reported condition with different values for their placeholders.
    passes_with_different_values: bool,
}

impl<'a> FixSearch<'_, 'a> {
    /// Tries the candidates in order, up to the first that works, and passes those so far to `announce` after each.
    /// `search_results` are those of the audit. An error or a signal only leaves some fixes untested.
    pub(crate) fn run(
        &mut self,
        search_results: Vec<SearchResult>,
        candidates: Vec<Candidate>,
        announce: impl Fn(&[Fix], &Secrets),
    ) -> Vec<Fix> {
        (self.testbed.operator.stage)("preparing to try fixes");
        let (baseline, count) = (self.baseline(search_results), candidates.len());
        // Once a patch has ended the race, only a key is tried, and together with that patch.
        let (mut fixes, mut ending_patch) = (Vec::new(), None::<Patch>);
        for (Candidate { mut fix, patch, is_conditional }, number) in candidates.into_iter().zip(1..) {
            let is_key = matches!(patch, Patch::IdempotencyKey);
            match ending_patch {
                Some(_) if is_key => fix.change += " Do so in addition to the fix that ends the race.",
                Some(_) => continue,
                None => {}
            }
            let applied = ending_patch.as_ref().unwrap_or(&patch);
            let assessment =
                self.attempt(applied, is_key, &baseline, &format!("trying fix {number} of up to {count}"));
            let Assessment { status, evidence, leaves_other_work } =
                assessment.unwrap_or_else(Assessment::of_error);
            fixes.push(match status {
                // The right key may be one that only the job's code can derive.
                FixStatus::Fails if is_key => Fix {
                    evidence: "A key that the audit derived from the body was not enough.".to_owned(),
                    consequence: String::new(),
                    ..fix
                },
                FixStatus::Works if is_conditional => Fix { status: FixStatus::Conditional, evidence, ..fix },
                _ => Fix { status, evidence, ..fix },
            });
            announce(&fixes, self.testbed.secrets);
            let is_enough = !is_conditional && !self.job.tries_all_fixes;
            if is_enough && status == FixStatus::Works || self.testbed.is_stopped() {
                break;
            }
            ending_patch = ending_patch.or((is_enough && leaves_other_work).then_some(patch));
        }
        fixes
    }

    /// Completes the runs without a fix. If some fail, there is nothing to compare with, and a fix stays untested.
    fn baseline(&mut self, mut on_failing_data: Vec<SearchResult>) -> Baseline {
        // The audit stops at the first variant that fails, but a fix must keep the serial runs of each.
        let variants = effective(self.variants, self.testbed);
        let failed = on_failing_data.len() - 1;
        on_failing_data.extend(self.serial_runs_of(&variants[failed + 1..]).unwrap_or_default());

        variants[0].select(self.testbed);
        let differences = &self.finding.differences;
        let second_item =
            find_second_item(self.testbed, &on_failing_data[failed], &on_failing_data[0], differences);
        let second_item = second_item.unwrap_or(SecondItem::Unknown);
        let with_second_item = self.with(&second_item, |search| search.serial_runs_of(variants));
        Baseline {
            on_failing_data,
            second_item,
            with_second_item: with_second_item.and_then(Result::ok).unwrap_or_default(),
        }
    }

    /// Calls `run` while the prepared data has a second item. Returns `None` if there is none.
    fn with<T>(
        &mut self,
        item: &SecondItem,
        run: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Option<Result<T, Error>> {
        let SecondItem::Found(copy) = item else { return None };
        let result = self.testbed.change_prepared_data(&copy.add).and_then(|()| run(self));
        Some(self.testbed.change_prepared_data(&copy.remove).and(result))
    }

    /// Applies a patch, and audits the job on all the data for which a pass is claimed.
    fn attempt(
        &mut self,
        patch: &Patch,
        has_key: bool,
        baseline: &Baseline,
        stage: &str,
    ) -> Result<Assessment, Error> {
        if self.testbed.is_stopped() {
            return Err(Error::Interrupted);
        }
        self.testbed.apply(patch, has_key)?;
        // A fix is likelier to fail on a list, and a failure takes less time than a pass. The copy of a row may be
        // one that a constraint rightly refuses.
        let item = if matches!(patch, Patch::Constraint { .. }) {
            &SecondItem::Needless
        } else {
            &baseline.second_item
        };
        let on_list = self.with(item, |search| {
            let stage = &format!("{stage}, with a second item");
            let patched = search.audit(&baseline.on_failing_data, stage, &[])?;
            search.assess(&patched, &baseline.with_second_item, stage)
        });
        let on_list = on_list.transpose()?.map(|assessment| assessment.on(item));
        if let Some(failed) = on_list.as_ref().filter(|assessment| assessment.status == FixStatus::Fails) {
            return Ok(failed.clone());
        }
        let patched = self.audit(&baseline.on_failing_data, stage, &[])?;
        let plain = self.assess(&patched, &baseline.on_failing_data, stage)?;
        let mut assessment = match on_list {
            Some(on_list) if on_list.status >= plain.status => on_list,
            Some(_) => plain,
            None => plain.on(item),
        };

        // The user's next audit would go on to later runs. If the failure needed some, the fix is already at that limit.
        let schedule = self.finding.schedule;
        if assessment.status == FixStatus::Works
            && schedule.earlier_runs == 0
            && schedule.has_run == [false; 2]
        {
            let Patched { mut audit, search_results, .. } = patched;
            let variants = effective(self.variants, self.testbed);
            let result =
                audit_later_runs(self.testbed, variants, &search_results, EarlySeries::new(), &mut audit);
            self.testbed.forget_earlier_runs().and(result)?;
            assessment = assessment.after_later_runs(&audit);
        }
        Ok(assessment)
    }

    /// Repeats the conditions that decide the exit code. If any names are `selected`, only that data is compared.
    fn audit(
        &mut self,
        unpatched: &[SearchResult],
        stage: &str,
        selected: &[String],
    ) -> Result<Patched, Error> {
        // A job can give up only on a lock of its own, and each such wait takes seconds.
        let has_lock = unpatched
            .iter()
            .flat_map(|result| &result.profile.traces)
            .any(|trace| trace.locks().next().is_some());
        let scope =
            Scope::Fix { skips_wait: !has_lock && self.condition != Condition::Wait, failed: self.condition };
        let (mut audit, condition) = (JobAudit::untested(self.job, None), self.condition);
        let mut passes_with_different_values = false;
        let search_results = audit_variants(self.testbed, self.variants, &mut audit, |testbed, audit| {
            if !selected.is_empty() {
                audit.job.selected = selected.to_vec();
            }
            let search_result = search_on(testbed, audit, scope, stage, &mut |_, _| {});
            passes_with_different_values |= !testbed.is_equal && has_passed(audit, condition);
            search_result
        })?;
        match self.testbed.relays.as_ref().and_then(Relays::error) {
            Some(message) => Err(Error::Refused(message)),
            None => Ok(Patched { audit, search_results, passes_with_different_values }),
        }
    }

    /// Turns an audit with a fix into the status of that fix. `before` has the search's results without it.
    fn assess(
        &mut self,
        patched: &Patched,
        before: &[SearchResult],
        stage: &str,
    ) -> Result<Assessment, Error> {
        let Patched { audit, search_results: after, .. } = patched;
        if before.iter().zip(after).any(|(before, after)| !before.has_serial_runs_of(after)) {
            return Ok(Assessment::new(
                FixStatus::Fails,
                "It changes what the job does even without a race.",
            ));
        }
        if after.len() > before.len() {
            return Ok(Assessment::new(
                FixStatus::Untested,
                "The job could not be run without it, for comparison.",
            ));
        }
        let failure = audit.failure().filter(|failure| failure.condition == self.condition);
        let failure = failure.and_then(|failure| failure.finding.as_ref());
        let other_race = match (failure, self.finding.differences.first()) {
            (Some(other), _) if other.schedule.is_equal && !self.finding.schedule.is_equal => {
                patched.passes_with_different_values
            }
            // The search ends at its first failure. If that is in other data, only a search that leaves this out
            // can show whether the reported race is gone.
            (Some(other), Some(reported))
                if !other.differences.is_empty()
                    && other.differences.iter().all(|difference| difference.place != reported.place) =>
            {
                let narrowed = self.audit(before, stage, std::slice::from_ref(&reported.place))?;
                has_passed(&narrowed.audit, self.condition)
            }
            _ => false,
        };
        let waiter = after.iter().find_map(|result| result.waiter.as_ref());
        Ok(Assessment::of(audit, self.condition, other_race, waiter))
    }

    fn serial_runs_of(&mut self, variants: &'a [Variant]) -> Result<Vec<SearchResult>, Error> {
        if variants.is_empty() {
            return Ok(Vec::new());
        }
        audit_variants(self.testbed, variants, &mut JobAudit::untested(self.job, None), |testbed, audit| {
            search_on(testbed, audit, Scope::SerialOnly, "running the job alone", &mut |_, _| {})
        })
    }
}

fn has_passed(audit: &JobAudit, condition: Condition) -> bool {
    audit.results.iter().any(|result| (result.condition, result.status) == (condition, Status::Passed))
}

impl SearchResult {
    /// Returns `true` if the serial runs of both results end in the same way and leave the same data.
    ///
    /// A change that refuses the second of two serial runs would pass any audit, and fix nothing.
    fn has_serial_runs_of(&self, other: &SearchResult) -> bool {
        let ends_alike = |(order, serial): (&Order, &SerialRun)| {
            other.serial_runs.get(order).is_none_or(|other_run| other_run.ending == serial.ending)
        };
        self.serial_runs.iter().all(ends_alike)
            && self.profile.normaliser.disagreement([&self.serial_runs, &other.serial_runs]).is_empty()
    }
}
