//! Audits a job again on the data that earlier runs leave, where those lead to another race.
//!
//! Once the prepared data has passed, [`audit_later_runs`] repeats the job serially, in turn with its rival
//! if it has one. Two things in that series start a further search: a second run that does more than the
//! first (`second_runs`), and a run at which the behaviour changes, as at a quota (`boundary`). The runs
//! before it then join the prepared data.

mod boundary;
mod second_runs;

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use fencepost_reports::status::Status;

use self::boundary::{RUNS_MAX, Series};
use self::second_runs::first_runs_to_try;
use super::comparison::profile::Profile;
use super::comparison::trace::Trace;
use super::execution::serial::run_repeatedly;
use super::execution::testbed::Testbed;
use super::explanation::untested::inconclusive;
use super::record::serial::{Order, SerialRun};
use super::record::{Ending, JOB, Program};
use super::runner::{Abort, Purpose, Runner};
use super::search::later_runs::has_later_path;
use super::search::{Scope, SearchResult};
use super::variants::{Variant, audit_variants, merge, search_on};
use crate::error::Error;
use crate::result::{ConditionResult, JobAudit, Obstacle};
use crate::settings::{Allowance, Condition, Job, Schedule};

/// The time beyond that of usual runs after which a waiting instance has hung, where a series has shown that one does.
const HANG_MARGIN: Duration = Duration::from_secs(3);

/// A search on the data of earlier runs.
struct Stage<'a> {
    variant: &'a Variant,
    /// A schedule whose `has_run` or `earlier_runs` names those runs.
    start: Schedule,
    /// Whether a pass needs it: both programs are known to run there, and the behaviour changes.
    is_required: bool,
    /// The time after which a waiting instance counts as refused, if the series has hung there.
    hangs_after: Option<Duration>,
}

/// Returns the job and the second instance in turn.
fn in_turn(testbed: &Testbed<'_>, count: usize) -> Vec<Program> {
    [JOB, testbed.rival()].into_iter().cycle().take(count).collect()
}

/// Returns the runs that are part of the prepared data in a schedule.
fn earlier_programs(schedule: Schedule, testbed: &Testbed<'_>) -> Vec<Program> {
    let named = in_turn(testbed, 2).into_iter().zip(schedule.has_run).filter(|(_, has_run)| *has_run);
    named.map(|(program, _)| program).chain(in_turn(testbed, schedule.earlier_runs.into())).collect()
}

/// The series that have been run ahead of time, by whether the instances had equal values.
pub(crate) type EarlySeries = BTreeMap<bool, Vec<SerialRun>>;

/// Returns the distance between two runs of a series that should be alike. `job` is the user's: the rival
/// that `variants` makes from placeholders is the job with other values.
pub(crate) fn period_of(job: &Job) -> usize {
    1 + usize::from(job.has_rival())
}

/// Repeats the selected variant until nothing new is to be expected.
pub(crate) fn run_series(
    testbed: &mut Testbed<'_>,
    profile: &Profile,
    period: usize,
) -> Result<Vec<SerialRun>, Abort> {
    // A process that starts early has a stale reading of its clock, and a worker would find the work of the
    // next.
    let bears_early_start = |trace: &Trace| {
        !trace.is_worker && trace.holds.iter().all(|hold| !hold.is_timed() || hold.is_deleted)
    };
    let starts_early = testbed.pace.starts_together && profile.traces.iter().all(bears_early_start);
    // `second_runs` needs two runs of each program.
    let runs_min = if testbed.job.has_rival() { 4 } else { 2 };
    let is_enough = |runs: &[SerialRun]| {
        // The changes of the last two runs take three states.
        let latest = &runs[runs.len().saturating_sub(3)..];
        runs.len() >= runs_min && Series::new(latest, period, &profile.normaliser).has_ended()
    };
    let programs = in_turn(testbed, RUNS_MAX);
    let runs = run_repeatedly(testbed, &programs, starts_early, is_enough)?;
    match testbed.servers.has_missed_changes() {
        true => run_repeatedly(testbed, &programs, starts_early, is_enough),
        false => Ok(runs),
    }
}

/// Repeats each variant serially. Returns the stages that this calls for, and the reason why they cannot add up to a
/// pass, if there is one.
fn plan<'a>(
    testbed: &mut Testbed<'a>,
    variants: &'a [Variant],
    search_results: &[SearchResult],
    mut early_series: EarlySeries,
    job: &Job,
) -> Result<(Vec<Stage<'a>>, Option<String>), Error> {
    let (mut stages, mut doubt, period) = (Vec::new(), None, period_of(job));
    for (index, (variant, search_result)) in variants.iter().zip(search_results).enumerate() {
        let SearchResult { profile, shared_reads, .. } = search_result;
        variant.select(testbed);
        let early = early_series.remove(&testbed.is_equal);
        let runs =
            early.map_or_else(|| run_series(testbed, profile, period), Ok).map_err(Abort::into_error)?;

        let mut starts = Vec::new();
        if index == 0 && variant.job.has_rival() {
            let first_runs =
                first_runs_to_try(&runs, !job.has_rival(), has_later_path(profile, JOB)).into_iter();
            starts
                .extend(first_runs.map(|has_run| (Schedule { has_run, ..Schedule::LOCKSTEP }, false, false)));
        }
        let series = Series::new(&runs, period, &profile.normaliser);
        let has_hung = |run: &SerialRun| run.ending == Some(Ending::Killed);
        for count in series.boundaries() {
            let (start, next) =
                (Schedule { earlier_runs: count as u8, ..Schedule::LOCKSTEP }, &runs[count + 1]);
            if has_hung(next) {
                starts.retain(|(other, ..)| earlier_programs(*other, testbed) != in_turn(testbed, count));
            }
            if starts.iter().all(|(other, ..)| earlier_programs(*other, testbed) != in_turn(testbed, count)) {
                // A rival that is refused may have used up a quota of its own, and be unable to run first.
                let is_required = !variant.job.has_rival() || next.has_succeeded() || has_hung(next);
                starts.push((start, is_required, has_hung(next)));
            }
        }
        if runs.iter().any(has_hung) && !starts.iter().any(|(.., hangs)| *hangs) {
            doubt = Some(format!(
                "Run {} of a series did not finish, and the instances could not be raced before it. If it is slow, raise \
                 --timeout. If it waits at a limit, prepare data that is close to that.",
                runs.len()
            ));
        }
        // Each stage can then continue from the data of the one before.
        starts.sort_by_key(|(start, ..)| earlier_programs(*start, testbed));
        stages.extend(starts.into_iter().map(|(start, is_required, hangs)| Stage {
            variant,
            start,
            is_required,
            hangs_after: hangs.then(|| time_to_hang(&runs)),
        }));

        if let Some(name) = series.moving_value(shared_reads).filter(|_| !job.allows(Allowance::StaleRead)) {
            doubt = Some(format!(
                "Both instances read the same value of {name}, and then committed. If the job compares that value with a \
                 limit, both can pass it, but {} serial runs reached none. Prepare data that is close to the limit. If \
                 there is none, add --allow {}.",
                runs.len(),
                Allowance::StaleRead.name()
            ));
        }
    }
    Ok((stages, doubt))
}

/// Returns a time that two instances need only if they wait, given the first two of some serial runs.
fn time_to_hang(runs: &[SerialRun]) -> Duration {
    runs.iter().take(2).map(|run| run.state.age).max().unwrap_or_default() * 2 + HANG_MARGIN
}

/// Makes `order` inconclusive if it has passed. Returns `false` if it has not.
fn doubt_order(audit: &mut JobAudit, reason: &str) -> bool {
    let has_passed = |result: &&mut ConditionResult| {
        (result.condition, result.status) == (Condition::Order, Status::Passed)
    };
    audit
        .results
        .iter_mut()
        .find(has_passed)
        .map(|order| *order = inconclusive(Condition::Order, reason))
        .is_some()
}

/// Adds the races of later runs to an audit that has not failed. `search_results` are those of the
/// `variants`.
///
/// Returns the variant and the search results if one of those races fails. A stage that cannot be tested makes
/// the audit inconclusive if it is required, and otherwise adds a note.
pub(crate) fn audit_later_runs<'a>(
    testbed: &mut Testbed<'a>,
    variants: &'a [Variant],
    search_results: &[SearchResult],
    early_series: EarlySeries,
    audit: &mut JobAudit,
) -> Result<Option<(&'a Variant, Vec<SearchResult>)>, Error> {
    (testbed.operator.stage)("repeating the job to find a limit");
    let mut untested = None;
    let (stages, doubt) = plan(testbed, variants, search_results, early_series, &audit.job)?;
    for Stage { variant, start, is_required, hangs_after } in stages {
        testbed.pace.hangs_after = hangs_after;
        let mut stage_audit = JobAudit::untested(&audit.job, None);
        let result = audit_after_runs(start, Scope::Decisive, testbed, variant, &mut stage_audit);

        // The programs cannot be repeated, as when one is refused as a duplicate. Another stage may still
        // work.
        if let Some(Obstacle { problem, .. }) = &stage_audit.obstacle {
            let runs = runs_in_words(earlier_programs(start, testbed).len());
            let reason = format!("The instances were not raced after {runs}: {problem}");
            let at_quota = format!("The job's behaviour changes in later runs, as at a quota. {reason}");
            if !(is_required && doubt_order(audit, &at_quota)) {
                untested = untested.or(Some(reason));
            }
        } else if stage_audit.failure().is_some() {
            merge(&mut stage_audit, audit);
            *audit = stage_audit;
            return Ok(Some((variant, result?)));
        } else {
            let notes = audit.notes.clone();
            merge(audit, &stage_audit);
            (audit.notes, audit.untried) = (notes, stage_audit.untried);
        }
        result?;
    }
    testbed.pace.hangs_after = None;
    if let Some(reason) = doubt {
        doubt_order(audit, &reason);
    }
    audit.notes.extend(untested);
    Ok(None)
}

fn runs_in_words(count: usize) -> String {
    if count == 1 { "one run".to_owned() } else { format!("{count} runs") }
}

/// Fills in an audit that starts from the data of the earlier runs that the schedule `start` names.
pub(crate) fn audit_after_runs<'a>(
    start: Schedule,
    scope: Scope,
    testbed: &mut Testbed<'a>,
    variant: &'a Variant,
    audit: &mut JobAudit,
) -> Result<Vec<SearchResult>, Error> {
    variant.select(testbed);
    let first_runs = Order::of(&earlier_programs(start, testbed));
    let stage = format!("racing after {}", runs_in_words(first_runs.programs.len()));
    if audit.only.is_some() {
        // A single schedule is being replayed, so no calibration has shown yet when an instance has finished.
        let runs =
            testbed.serial(&Order::of(&in_turn(testbed, 2)), Purpose::WarmUp).map_err(Abort::into_error)?;
        testbed.pace.hangs_after = (start.earlier_runs > 0).then(|| time_to_hang(&runs));
    }
    match testbed.start_from(first_runs) {
        Ok(()) => {}
        Err(Error::Interrupted) => return Err(Error::Interrupted),
        // A setup need not be repeatable, as when it creates a role.
        Err(error) => {
            let cause = error.to_string().lines().next().unwrap_or_default().to_owned();
            let problem = format!("The data could not be prepared again: {cause}.");
            audit.obstacle = Some(Obstacle { problem, ..Obstacle::default() });
            return Ok(Vec::new());
        }
    }

    let search_results = audit_variants(testbed, slice::from_ref(variant), audit, |testbed, audit| {
        search_on(testbed, audit, scope, &stage, &mut |_, _| {})
    });
    // A replay of the finding must start from the same data.
    for finding in audit.results.iter_mut().flat_map(|result| &mut result.finding) {
        (finding.schedule.has_run, finding.schedule.earlier_runs) = (start.has_run, start.earlier_runs);
    }
    search_results
}
