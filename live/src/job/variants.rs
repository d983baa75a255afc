//! Audits a job whose instances have placeholders twice: with different values for them, and with equal ones.

use std::collections::BTreeSet;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Job, JobAudit, Schedule, Variety};

use super::execution::placeholder::has_placeholders;
use super::execution::testbed::Testbed;
use super::search::SearchResult;
use crate::Error;

pub(crate) struct Variant {
    pub(crate) job: Job,
    /// Whether the second instance gets the values of the first.
    is_equal: bool,
}

impl Variant {
    pub(crate) fn select<'a>(&'a self, testbed: &mut Testbed<'a>) {
        (testbed.job, testbed.is_equal) = (&self.job, self.is_equal);
    }
}

/// Returns the variants that differ. A placeholder in the preparation need not reach the request.
pub(crate) fn effective<'a>(variants: &'a [Variant], testbed: &Testbed<'_>) -> &'a [Variant] {
    &variants[if testbed.has_distinct_instances() { 0 } else { variants.len() - 1 }..]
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
        let mut own = JobAudit { job: job.clone(), ..blank.clone() };
        let search_result = search(testbed, &mut own);
        own.results
            .iter_mut()
            .flat_map(|result| &mut result.finding)
            .for_each(|finding| finding.schedule.is_equal = *is_equal);
        if !search_results.is_empty() {
            merge(&mut own, audit);
        }
        let variety = if is_distinct { Variety::Both } else { own.variety };
        *audit = JobAudit { job: blank.job.clone(), variety, ..own };
        search_results.extend(search_result?);
        if audit.obstacle.is_some() || audit.failure().is_some() {
            break;
        }
    }
    Ok(search_results)
}

/// Keeps the worse result of each condition.
pub(crate) fn merge(audit: &mut JobAudit, earlier: &JobAudit) {
    if audit.obstacle.is_some() {
        return;
    }
    let rank =
        |status| [Status::Passed, Status::Inconclusive, Status::Failed].iter().position(|own| *own == status);
    let has_failed = audit.failure().is_some();
    for (result, other) in audit.results.iter_mut().zip(&earlier.results) {
        let schedules = result.schedules + other.schedules;
        if rank(other.status) > rank(result.status) && !(has_failed && other.status == Status::Passed) {
            *result = other.clone();
        }
        result.schedules = if result.status == Status::NotTested { 0 } else { schedules };
    }
    for (names, others) in [
        (&mut audit.compared, &earlier.compared),
        (&mut audit.excluded, &earlier.excluded),
        (&mut audit.masked, &earlier.masked),
    ] {
        *names = BTreeSet::from_iter(names.iter().chain(others).cloned()).into_iter().collect();
    }
    audit.notes.retain(|note| earlier.notes.contains(note));
}
