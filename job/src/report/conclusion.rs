//! The first lines of a job's report: the verdict, its reason and the advice that follows from it.

use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_reports::signal::Signal;
use fencepost_reports::status::Status;
use fencepost_reports::wording::{enumeration, one_line};

use super::addresses;
use super::cause::cause;
use super::wording::{decisive, difference, headline, message, other_places};
use crate::result::{ConditionResult, Difference, Finding, Harm, JobAudit, Variety};
use crate::settings::{Allowance, Condition, Job};

/// A verdict in words. The reason and the advice can be empty.
pub(super) struct Conclusion {
    pub(super) signal: Signal,
    pub(super) answer: String,
    /// The paragraphs about addresses outside the audit, which limit the answer.
    addresses: Vec<String>,
    reason: String,
    advice: String,
}

impl Conclusion {
    pub(super) fn of(audit: &JobAudit) -> Conclusion {
        let conclusion =
            Conclusion { addresses: addresses::paragraphs(audit), ..Conclusion::of_results(audit) };
        // A pass says nothing about servers outside the audit.
        let is_partial = conclusion.signal == Signal::Pass && !conclusion.addresses.is_empty();
        Conclusion { signal: if is_partial { Signal::Warn } else { conclusion.signal }, ..conclusion }
    }

    fn of_results(audit: &JobAudit) -> Conclusion {
        let new = |signal, answer: &str, reason: &str, advice: &str| Conclusion {
            signal,
            answer: answer.to_owned(),
            addresses: Vec::new(),
            reason: one_line(reason),
            advice: one_line(advice),
        };
        if let Some(obstacle) = &audit.obstacle {
            return new(Signal::Unknown, "Not tested.", &obstacle.problem, &obstacle.advice);
        }
        match decisive(audit) {
            Some(result @ ConditionResult { status: Status::Failed, finding: Some(finding), .. }) => {
                let signal =
                    if audit.exit_of(result) == Exit::AsExpected { Signal::Warn } else { Signal::Fail };
                let first = finding.differences.first();
                let damage = first.map(|first| difference(first, "in a serial run")).unwrap_or_default();
                new(
                    signal,
                    &headline(finding),
                    &format!(
                        "{} {damage} {} {}",
                        message(finding),
                        after_runs(finding),
                        other_places(&finding.differences)
                    ),
                    &format!(
                        "{} {} {}",
                        cause(finding),
                        at_least_once(finding),
                        allowance(result, &audit.job)
                    ),
                )
            }
            _ if audit.is_out_of_budget && decisive(audit).is_none() => new(
                Signal::Unknown,
                "Inconclusive: the budget ended before the search did.",
                "No failure was found in that time.",
                &untried(audit),
            ),
            _ if audit.interrupted => {
                new(Signal::Unknown, "Interrupted.", "No failure was found before the interruption.", "")
            }
            Some(result) if result.status != Status::Passed => {
                let answer =
                    format!("Inconclusive: the job may be unsafe {}.", result.condition.circumstance());
                new(Signal::Unknown, &answer, &result.explanation, &untried(audit))
            }
            _ if audit.lacks_connection() => new(
                Signal::Unknown,
                "Inconclusive: a part of the job was not tested.",
                "No failure was found in the rest.",
                "",
            ),
            Some(_) => new(
                Signal::Pass,
                "This schedule left the data as a serial run does.",
                "No other was tried.",
                "",
            ),
            None => Conclusion::without_defect(audit),
        }
    }

    /// Concludes an audit that exits with 0. It can still have allowed failures, cautions and deadlocks.
    fn without_defect(audit: &JobAudit) -> Conclusion {
        let with_status = |status| audit.results.iter().filter(move |result| result.status == status);
        let non_cautions = |status| with_status(status).filter(|result| !result.condition.is_caution());
        let headline_of = |result: &ConditionResult| result.finding.as_ref().map(headline);
        let schedules =
            counted(non_cautions(Status::Passed).map(|result| result.schedules).sum(), "schedule");
        let result = match (audit.job.checks.is_empty(), audit.job.selected.is_empty()) {
            (false, _) => "your checks held, and no other data was certainly wrong",
            (true, false) => "two instances left the data of --only as if they had run one after the other",
            (true, true) => "two instances left the data as if they had run one after the other",
        };
        let variety = match audit.variety {
            Variety::AsGiven => "",
            Variety::Duplicate => {
                " The second request only repeated the first, and the service refused it or did less for it. Two \
                 different requests were not tried. To try them, put {{instance}} in the reference, key or user."
            }
            Variety::Both => {
                " The instances' placeholders had different values in some schedules, and equal ones in the others."
            }
        };
        let reason = format!("In {schedules}, {result}.{variety}");
        // A failure or a doubt that has not decided the audit is one that `--allow` accepts.
        let allowed_failure = non_cautions(Status::Failed).next().and_then(headline_of);
        let allowed_doubt = non_cautions(Status::Inconclusive)
            .next()
            .map(|result| format!("The job may be unsafe {}.", result.condition.circumstance()));
        let (errors, other_cautions): (Vec<&ConditionResult>, Vec<&ConditionResult>) =
            with_status(Status::Failed)
                .filter(|result| result.condition.is_caution())
                .partition(|result| result.condition == Condition::Errors);
        let error = errors.iter().find_map(|result| result.finding.as_ref());
        let caution = match other_cautions.into_iter().next().and_then(headline_of) {
            Some(headline) => format!("Caution: {}", uncapitalised(&headline)),
            None => String::new(),
        };
        // An error that only concurrent runs have is a race too, even if it leaves the data correct.
        let (signal, answer, advice) = match (allowed_failure.or(allowed_doubt), error) {
            (Some(allowed), _) => (Signal::Warn, "The job has only failures that you allow.", allowed),
            (None, Some(error)) => (
                Signal::Warn,
                match audit.has_deadlock {
                    true => "The data stays correct, but two instances can deadlock.",
                    false => "The data stays correct, but a race makes an instance fail.",
                },
                one_line(&format!(
                    "{} To count that as a failure, add --require errors. {caution}",
                    message(error)
                )),
            ),
            (None, None) if audit.has_deadlock => (
                Signal::Warn,
                "The data stays correct, but two instances can deadlock.",
                one_line(&format!(
                    "The database ended one transaction, and the job handled that error. {caution}"
                )),
            ),
            (None, None) => (Signal::Pass, "No race was found in the job.", caution),
        };
        Conclusion { signal, answer: answer.to_owned(), addresses: Vec::new(), reason, advice }
    }

    /// Returns the paragraphs that follow the answer.
    pub(super) fn details(&self) -> Vec<&str> {
        let all = self.addresses.iter().chain([&self.reason, &self.advice]);
        all.map(String::as_str).filter(|paragraph| !paragraph.is_empty()).collect()
    }

    pub(super) fn text(&self) -> String {
        one_line(&format!("{} {}", self.answer, self.details().join(" ")))
    }
}

/// States what the end of the budget has left out, or returns nothing if the audit was complete.
fn untried(audit: &JobAudit) -> String {
    match audit.is_out_of_budget {
        true => format!("Not tried: {}. Raise --budget to go on.", enumeration(&audit.untried)),
        false => String::new(),
    }
}

/// Names the flag that accepts a deadlock or a stuck lock, or returns nothing if that would not change the result.
fn allowance(result: &ConditionResult, job: &Job) -> &'static str {
    let defect = result.finding.as_ref().and_then(|finding| finding.defect);
    match defect.filter(|defect| !job.allows(*defect) && !job.is_decisive(result.condition)) {
        Some(Allowance::Deadlock) => "If the job's caller tries again, add --allow deadlock.",
        Some(Allowance::StuckLock) => {
            "Give the lock a lifetime in the request that takes it. If something else frees it, add --allow stuck-lock."
        }
        _ => "",
    }
}

/// Says that a race needs the data of earlier runs, or returns nothing if the prepared data is enough.
fn after_runs(finding: &Finding) -> String {
    let runs = match finding.schedule.earlier_runs {
        0 => return String::new(),
        count => counted(count.into(), "earlier run"),
    };
    match finding.differences.first().is_some_and(|first| first.is_count && first.harm != Harm::Unrefused) {
        true => format!("That is in addition to what {runs} left."),
        false => format!("That is after {runs}."),
    }
}

/// Explains a call or a message that is repeated after its sender has lost the lock, or returns nothing for
/// any other damage.
fn at_least_once(finding: &Finding) -> String {
    let is_repeat = |difference: &Difference| !difference.is_stored() && difference.harm == Harm::Doubled;
    let condition = finding.schedule.condition;
    // The flag accepts every failure of its condition, so it is not offered if stored data is wrong too.
    if !matches!(condition, Condition::Expiry | Condition::Session)
        || finding.harm != Harm::Doubled
        || !finding.differences.iter().all(is_repeat)
    {
        return String::new();
    }
    format!(
        "This is at-least-once delivery. No lock can prevent it, because an instance can lose the lock after its last \
         check. If the receiver tolerates duplicates, add --allow {}, which accepts any failure under that condition.",
        condition.name()
    )
}

fn uncapitalised(sentence: &str) -> String {
    format!("{}{}", sentence[..1].to_lowercase(), &sentence[1..])
}
