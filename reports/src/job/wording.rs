//! The sentences of a job's report card.

use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{
    Anomaly, Condition, ConditionResult, Difference, Finding, Harm, JobAudit, Variety,
};
use fencepost_scenarios::internal::shorten;
use fencepost_scenarios::storage::Storage;

use super::addresses;
use super::cause::cause;
use crate::audit::one_line;
use crate::numbers::counted;
use crate::signal::Signal;
use crate::story::wording::enumeration;

/// The characters shown of one value, and the names shown of one list.
const VALUE_WIDTH: usize = 160;
const NAMES_SHOWN: usize = 6;

/// The first lines of a report: what is wrong, and why.
pub(super) struct Conclusion {
    pub(super) signal: Signal,
    pub(super) answer: String,
    /// The paragraphs about addresses outside the audit, which limit the answer.
    addresses: Vec<String>,
    reason: String,
    advice: String,
}

/// Returns the result that decides the exit status, or the only one that was asked for.
pub(super) fn decisive(audit: &JobAudit) -> Option<&ConditionResult> {
    let doubtful = || audit.results.iter().find(|it| audit.exit_of(it) == Exit::Inconclusive);
    let only = || {
        let schedule = audit.only?;
        let failed = audit.results.iter().find(|it| it.status == Status::Failed);
        failed.or_else(|| audit.results.iter().find(|it| it.condition == schedule.condition))
    };
    audit.failure().or_else(doubtful).or_else(only)
}

impl Conclusion {
    pub(super) fn of(audit: &JobAudit) -> Conclusion {
        let conclusion =
            Conclusion { addresses: addresses::paragraphs(audit), ..Conclusion::of_results(audit) };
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
                let signal = if audit.exit_of(result) == Exit::Safety { Signal::Fail } else { Signal::Warn };
                let damage = finding
                    .differences
                    .first()
                    .map(|it| difference(it, "in a serial run"))
                    .unwrap_or_default();
                new(
                    signal,
                    &headline(finding),
                    &format!("{} {damage} {}", message(finding), after_runs(finding)),
                    &format!("{} {}", cause(finding), at_least_once(finding)),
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
            Some(_) => new(
                Signal::Pass,
                "This schedule left the data as a serial run does.",
                "No other was tried.",
                "",
            ),
            None => Conclusion::without_defect(audit),
        }
    }

    fn without_defect(audit: &JobAudit) -> Conclusion {
        let with = |status, is_caution: bool| {
            let all = audit
                .results
                .iter()
                .filter(move |it| it.status == status && it.condition.is_caution() == is_caution);
            Vec::from_iter(all)
        };
        let schedules = counted(with(Status::Passed, false).iter().map(|it| it.schedules).sum(), "schedule");
        let first =
            |results: Vec<&ConditionResult>| results.first().and_then(|it| it.finding.as_ref()).map(headline);
        let result = match (audit.job.checks.is_empty(), audit.job.selected.is_empty()) {
            (false, _) => "your checks held, and no other data was certainly wrong",
            (true, false) => "two instances left the data of --only as if they had run one after the other",
            (true, true) => "two instances left the data as if they had run one after the other",
        };
        let variety = match audit.variety {
            Variety::AsGiven => "",
            Variety::Duplicate => {
                " The second request only repeated the first, and the service refused it or did less for it. Two different \
                                   requests were not tried. To try them, put {{instance}} in the reference, key or user."
            }
            Variety::Both => {
                " The instances' placeholders had different values in some schedules, and equal ones in the others."
            }
        };
        let reason = format!("In {schedules}, {result}.{variety}");
        let doubt = with(Status::Inconclusive, false)
            .first()
            .map(|it| format!("The job may be unsafe {}.", it.condition.circumstance()));
        let cautions = with(Status::Failed, true);
        let error = cautions
            .iter()
            .filter(|result| result.condition == Condition::Errors)
            .find_map(|result| result.finding.as_ref());
        let caution =
            first(cautions.iter().copied().filter(|result| result.condition != Condition::Errors).collect())
                .map(|headline| format!("Caution: {}", lower(&headline)))
                .unwrap_or_default();
        // An error that only concurrent runs have is a race too, even if it leaves the data correct.
        let (signal, answer, advice) = match (first(with(Status::Failed, false)).or(doubt), error) {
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
            (None, None) if !audit.overwritten.is_empty() => {
                (Signal::Warn, "No race was found in the data that could be compared.", caution)
            }
            (None, None) => (Signal::Pass, "No race was found in the job.", caution),
        };
        let advice = one_line(&format!("{} {advice}", overwritten(audit)));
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

/// Names the encoded values in which an update may have been lost, or returns nothing if there are none.
fn overwritten(audit: &JobAudit) -> String {
    if audit.overwritten.is_empty() {
        return String::new();
    }
    format!(
        "An update may be lost in {}: an instance read it, and overwrote it after the other had changed it. The value \
         is encoded and differs between serial runs, so it was not compared. If it matters, decode it in a --check.",
        enumeration(&audit.overwritten)
    )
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

fn lower(sentence: &str) -> String {
    format!("{}{}", sentence[..1].to_lowercase(), &sentence[1..])
}

/// States the damage and its condition.
pub(super) fn headline(finding: &Finding) -> String {
    let is_call = finding.differences.first().is_some_and(|it| it.storage == Storage::Http);
    let is_message = finding.differences.first().is_some_and(|first| first.is_message);
    let anomaly = finding.cycle.as_ref().map(|cycle| cycle.anomaly);
    let stale_read =
        finding.cycle.as_ref().map(|cycle| format!("acts on a stale read of {}", value(&cycle.data)));
    // The server may have refused the second row, and the damage is then elsewhere.
    let is_in_raced_data = finding
        .cycle
        .as_ref()
        .zip(finding.differences.first())
        .is_some_and(|(cycle, first)| cycle.data.contains(&first.place));
    let has_fault = !matches!(finding.schedule.condition, Condition::Order | Condition::Wait);
    let damage = match finding.harm {
        Harm::Doubled if is_message => "repeats a message",
        Harm::Lost if is_message => "drops a message",
        Harm::Doubled if is_call => "repeats a call",
        Harm::Lost if is_call => "drops a call",
        // The direction in which a value is wrong does not show why. Only the cycle does, or a fault that cuts a run short.
        Harm::Doubled | Harm::Lost | Harm::Different => match (anomaly, &stale_read, finding.harm) {
            (Some(Anomaly::LostUpdate), ..) => "loses an update",
            (Some(Anomaly::DuplicateInsert), ..) if is_in_raced_data => "inserts a duplicate",
            (_, Some(stale_read), _) => stale_read,
            (.., Harm::Doubled) if has_fault => "does its work twice",
            (.., Harm::Lost) if has_fault => "loses part of its work",
            _ => "leaves wrong data",
        },
        Harm::Unrefused => "succeeds where it should be refused",
        Harm::Stuck => "leaves a stuck lock",
        Harm::FailedCheck => "fails your check",
        Harm::Error => "ends with an error",
    };
    format!("The job {damage} {}.", finding.schedule.condition.circumstance())
}

/// Returns the text beside the name of a condition.
pub(super) fn summary(result: &ConditionResult) -> String {
    match (result.status, &result.finding) {
        (Status::Failed, Some(finding)) => one_line(&format!("{} {}", headline(finding), message(finding))),
        (Status::Passed, _) => {
            let fault = match result.condition {
                Condition::Order => "The requests interleave",
                Condition::Wait => "A keeps the lock while B waits",
                Condition::Expiry => "A is paused until its lease expires",
                Condition::Session => "A loses the session of its lock",
                Condition::Kill => "A is killed",
                Condition::LostResponse => "A loses a response",
                Condition::Errors => "No deadlock, crash or other new error",
            };
            one_line(&format!("{fault}: {}. {}", counted(result.schedules, "schedule"), result.explanation))
        }
        _ => one_line(&result.explanation),
    }
}

fn message(finding: &Finding) -> String {
    shorten(&one_line(&finding.message), 3 * VALUE_WIDTH)
}

fn value(text: &str) -> String {
    shorten(&one_line(text), VALUE_WIDTH)
}

/// States one difference from the `other` run.
pub(super) fn difference(it: &Difference, other: &str) -> String {
    let [place, name, row, actual, expected] =
        [&it.place, &it.name, &it.row, &it.actual, &it.expected].map(|it| value(it));
    let number = |noun| counted(actual.parse().unwrap_or_default(), noun);
    let with = if row.is_empty() { String::new() } else { format!(" with {row}") };
    match (it.is_count, it.storage) {
        _ if it.harm == Harm::Unrefused => {
            format!(
                "{} succeeded after changing {name}, but only {expected} succeeded {other}.",
                number("instance")
            )
        }
        (true, _) if it.is_message => {
            format!("{place} sent {}{with}, but {expected} {other}.", number("message"))
        }
        (false, _) if it.is_message => format!("{place} sent {actual}, but {expected} {other}."),
        (true, Storage::Http) => {
            format!("{place} got {}{with}, but {expected} {other}.", number("call"))
        }
        (true, Storage::Redis) => {
            format!("The key {place} has {}{with}, but {expected} {other}.", number("item"))
        }
        // These counts leave out any prepared rows that look the same.
        (true, _) if it.harm <= Harm::Lost => {
            format!("The table {place} gets {}{with}, but {expected} {other}.", number("new row"))
        }
        (true, _) => format!("The table {place} has {}{with}, but {expected} {other}.", number("row")),
        (false, Storage::Http) => format!("{place} got {actual}, but {expected} {other}."),
        (false, Storage::Redis) if name == place => {
            format!("The key {place} is {actual}, but {expected} {other}.")
        }
        (false, Storage::Redis) if name == actual => {
            format!("The key {place} has {actual}, but {expected} {other}.")
        }
        (false, Storage::Redis) => format!("In the key {place}, {name} is {actual}, but {expected} {other}."),
        (false, _) if row.is_empty() => {
            format!("In at least one row, {name} is {actual}, but {expected} {other}.")
        }
        (false, _) => format!("In the row with {row}, {name} is {actual}, but {expected} {other}."),
    }
}

/// States how much of the job was faulted, and which data was compared.
pub(super) fn coverage(audit: &JobAudit) -> String {
    let list = |names: &[String]| {
        let rest = names.len().saturating_sub(NAMES_SHOWN);
        let shown = names.iter().take(NAMES_SHOWN).map(|it| value(it));
        Vec::from_iter(shown.chain((rest > 0).then(|| format!("and {rest} more")))).join(", ")
    };
    let requests = match audit.requests {
        (0, _) => return String::new(),
        (all, sampled) if sampled < all => {
            format!(
                "Of {}, {sampled} were candidates for a fault: loops are sampled.",
                counted(all as u64, "request")
            )
        }
        (all, _) => format!(
            "The audit saw {}, and only the races that the prepared data allows.",
            counted(all as u64, "request")
        ),
    };
    let excluded = (!audit.excluded.is_empty())
        .then(|| format!(" Left out as a lock, short-lived or ignored: {}.", list(&audit.excluded)));
    let masked = (!audit.masked.is_empty()).then(|| {
        format!(
            " Compared only by their number and links, because they are new IDs or differ between serial runs: {}.",
            list(&audit.masked)
        )
    });
    let compared = if audit.compared.is_empty() { "nothing".to_owned() } else { list(&audit.compared) };
    let api = match audit.job.endpoints.is_empty() {
        true => "",
        false => " Your API is assumed to ignore a call that repeats an Idempotency-Key.",
    };
    format!(
        "{requests} Compared: {compared}.{}{}{api}",
        masked.unwrap_or_default(),
        excluded.unwrap_or_default()
    )
}
