//! Audits a job whose instances have placeholders twice: with different values for them, and with equal ones.
//!
//! With `Idempotency-Key: {{uuid}}`, for example, different values race two payments, and equal values race a
//! payment against its own retry. Either can be broken while the other is correct. `attempt` and `fix` run
//! the search once for each variant, and this module merges the results into one audit.

use std::collections::BTreeSet;

use fencepost_reports::status::Status;

use super::execution::parallel::SpareWork;
use super::execution::placeholder::has_placeholders;
use super::execution::testbed::Testbed;
use super::recording::{RECORD_TO, Recording};
use super::search::{Scope, SearchResult, run_search};
use crate::error::Error;
use crate::result::{ConditionResult, JobAudit, Variety};
use crate::settings::{Job, Schedule};

/// A job with one choice of values for its second instance.
pub(crate) struct Variant {
    pub(crate) job: Job,
    /// Whether the second instance gets the values of the first.
    is_equal: bool,
}

impl Variant {
    /// Makes the testbed run this variant from now on.
    pub(crate) fn select<'a>(&'a self, testbed: &mut Testbed<'a>) {
        (testbed.job, testbed.is_equal) = (&self.job, self.is_equal);
    }
}

/// Returns the variants that are worth running. A placeholder in the preparation need not reach the request,
/// and if the instances turn out to be equal anyway, the last variant is enough.
pub(crate) fn effective<'a>(variants: &'a [Variant], testbed: &Testbed<'_>) -> &'a [Variant] {
    let first = if testbed.has_distinct_instances() { 0 } else { variants.len() - 1 };
    &variants[first..]
}

/// Returns the variants that an audit runs, or the one that has the `only` schedule.
pub(crate) fn variants_of(job: &Job, only: Option<Schedule>) -> Vec<Variant> {
    if !has_placeholders(job) {
        return vec![Variant { job: job.clone(), is_equal: false }];
    }
    // An instance with other values does other work, as a rival does.
    let distinct = match job.has_rival() {
        true => job.clone(),
        false => Job { rival: Some(job.command.clone()), rival_request: job.request.clone(), ..job.clone() },
    };
    let both = [Variant { job: distinct, is_equal: false }, Variant { job: job.clone(), is_equal: true }];
    both.into_iter()
        .filter(|variant| only.is_none_or(|schedule| schedule.is_equal == variant.is_equal))
        .collect()
}

/// Runs the search for the selected variant, as the `stage` that the user's progress names.
pub(crate) fn search_on<'a>(
    testbed: &mut Testbed<'a>,
    audit: &mut JobAudit,
    scope: Scope,
    stage: &str,
    spare_work: SpareWork<'_, 'a>,
) -> Result<Option<SearchResult>, Error> {
    let (operator, blank) = (testbed.operator, audit.clone());
    (operator.stage)(&if testbed.is_equal { format!("{stage}, equal values") } else { stage.to_owned() });
    testbed.with_runner(audit.only.is_some() || scope == Scope::SerialOnly, spare_work, |runner| {
        *audit = blank.clone();
        let Some(path) = std::env::var_os(RECORD_TO).filter(|_| scope == Scope::Exhaustive) else {
            return run_search(runner, audit, scope, operator.progress);
        };
        let mut recording = Recording::of(runner);
        let search_result = run_search(&mut recording, audit, scope, operator.progress)?;
        recording.save(path.as_ref()).map(|()| search_result)
    })
}

/// Fills in an audit from each variant in turn, up to the first that fails or cannot be tested.
pub(crate) fn audit_variants<'a>(
    testbed: &mut Testbed<'a>,
    variants: &'a [Variant],
    audit: &mut JobAudit,
    mut search: impl FnMut(&mut Testbed<'a>, &mut JobAudit) -> Result<Option<SearchResult>, Error>,
) -> Result<Vec<SearchResult>, Error> {
    let (blank, mut search_results) = (audit.clone(), Vec::new());
    let is_distinct = testbed.has_distinct_instances();
    for variant @ Variant { job, is_equal } in effective(variants, testbed) {
        variant.select(testbed);
        let mut current = JobAudit { job: job.clone(), ..blank.clone() };
        let search_result = search(testbed, &mut current);
        for finding in current.results.iter_mut().flat_map(|result| &mut result.finding) {
            finding.schedule.is_equal = *is_equal;
        }
        if !search_results.is_empty() {
            merge(&mut current, audit);
        }
        let variety = if is_distinct { Variety::Both } else { current.variety };
        *audit = JobAudit { job: blank.job.clone(), variety, ..current };
        // An error is returned only here, so that an interrupted audit keeps its results.
        search_results.extend(search_result?);
        if audit.obstacle.is_some() || audit.failure().is_some() {
            break;
        }
    }
    Ok(search_results)
}

/// Merges an `earlier` audit of the same job into this one. Each condition keeps the worse result, and a note
/// stays only if both have it.
pub(crate) fn merge(audit: &mut JobAudit, earlier: &JobAudit) {
    if audit.obstacle.is_some() {
        return;
    }
    // A condition that was not tested has the rank `None`, which is the lowest.
    let rank = |result: &ConditionResult| {
        let statuses = [Status::Passed, Status::Inconclusive, Status::Failed];
        let has_defect = result.finding.as_ref().is_some_and(|finding| finding.defect.is_some());
        (statuses.iter().position(|status| *status == result.status), has_defect)
    };
    let has_failed = audit.failure().is_some();
    audit.has_deadlock |= earlier.has_deadlock;
    for (result, other) in audit.results.iter_mut().zip(&earlier.results) {
        let schedules = result.schedules + other.schedules;
        // A condition that was skipped because of a failure must not show the other audit's pass.
        if rank(other) > rank(result) && !(has_failed && other.status == Status::Passed) {
            *result = other.clone();
        }
        result.schedules = if result.status == Status::NotTested { 0 } else { schedules };
    }
    for (names, others) in [
        (&mut audit.compared, &earlier.compared),
        (&mut audit.excluded, &earlier.excluded),
        (&mut audit.masked, &earlier.masked),
    ] {
        let union: BTreeSet<String> = names.iter().chain(others).cloned().collect();
        *names = union.into_iter().collect();
    }
    audit.notes.retain(|note| earlier.notes.contains(note));
}
