//! The sentences that state a job's damage, its differences from a serial run, and the audit's coverage.

use std::collections::BTreeSet;

use fencepost_input::escape::shorten;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_reports::status::Status;
use fencepost_reports::storage::Storage;
use fencepost_reports::wording::one_line;

use crate::result::fix::Anomaly;
use crate::result::{ConditionResult, Difference, Finding, Harm, JobAudit};
use crate::settings::{Allowance, Condition};

/// The characters shown of one value, and the names shown of one list.
const VALUE_WIDTH: usize = 160;
const NAMES_SHOWN: usize = 6;

/// Returns the result that decides the exit status, or the only one that was asked for.
pub(super) fn decisive(audit: &JobAudit) -> Option<&ConditionResult> {
    let with_exit = |exit| audit.results.iter().find(|result| audit.exit_of(result) == exit);
    let only = || {
        let schedule = audit.only?;
        let failed = audit.results.iter().find(|result| result.status == Status::Failed);
        failed.or_else(|| audit.results.iter().find(|result| result.condition == schedule.condition))
    };
    [Exit::Safety, Exit::Liveness, Exit::Inconclusive].into_iter().find_map(with_exit).or_else(only)
}

/// States the damage and its condition.
pub(super) fn headline(finding: &Finding) -> String {
    let is_call = finding.differences.first().is_some_and(|first| first.storage == Storage::Http);
    let is_message = finding.differences.first().is_some_and(|first| first.is_message);
    let anomaly = finding.cycle.as_ref().map(|cycle| cycle.anomaly);
    let outcome =
        finding.differences.first().map(|Difference { place, name, is_count, actual, expected, .. }| {
            match is_count.then(|| actual.parse::<i64>().ok() > expected.parse().ok()) {
                Some(true) => format!("leaves an extra record in {}", value(place)),
                Some(false) => format!("leaves a record out of {}", value(place)),
                None => format!("leaves a wrong value in {}", value(name)),
            }
        });
    // The server may have refused the second row, and the damage is then elsewhere.
    let is_in_raced_data = match (&finding.cycle, finding.differences.first()) {
        (Some(cycle), Some(first)) => cycle.data.contains(&first.place),
        _ => false,
    };
    let has_fault = finding.schedule.condition.has_fault();
    let damage = match finding.harm {
        Harm::Doubled if is_message => "repeats a message",
        Harm::Lost if is_message => "drops a message",
        Harm::Doubled if is_call => "repeats a call",
        Harm::Lost if is_call => "drops a call",
        // The direction in which a value is wrong does not show why. Only the cycle does, or a fault that cuts a run
        // short.
        Harm::Doubled | Harm::Lost | Harm::Different => match (anomaly, finding.harm) {
            (Some(Anomaly::LostUpdate), ..) => "loses an update",
            (Some(Anomaly::DuplicateInsert), ..) if is_in_raced_data => "inserts a duplicate",
            (None, Harm::Doubled) if has_fault => "does its work twice",
            (None, Harm::Lost) if has_fault => "loses part of its work",
            _ => outcome.as_deref().unwrap_or("leaves wrong data"),
        },
        Harm::Unrefused => "succeeds where it should be refused",
        Harm::Stuck => "leaves a stuck lock",
        Harm::FailedCheck => "fails your check",
        Harm::Error if finding.defect == Some(Allowance::Deadlock) => "dies of a deadlock",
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

pub(super) fn message(finding: &Finding) -> String {
    shorten(&one_line(&finding.message), 3 * VALUE_WIDTH)
}

fn value(text: &str) -> String {
    shorten(&one_line(text), VALUE_WIDTH)
}

/// States one difference. `other` names the run that it differs from, as in `in a serial run`.
pub(super) fn difference(difference: &Difference, other: &str) -> String {
    let Difference { place, name, row, actual, expected, is_count, is_message, storage, harm, .. } =
        difference;
    let [place, name, row, actual, expected] = [place, name, row, actual, expected].map(|text| value(text));
    let number = |noun| counted(actual.parse().unwrap_or_default(), noun);
    let with = if row.is_empty() { String::new() } else { format!(" with {row}") };
    match (is_count, storage) {
        _ if *harm == Harm::Unrefused => {
            format!(
                "{} succeeded after changing {name}, but only {expected} succeeded {other}.",
                number("instance")
            )
        }
        (true, _) if *is_message => {
            format!("{place} sent {}{with}, but {expected} {other}.", number("message"))
        }
        (false, _) if *is_message => format!("{place} sent {actual}, but {expected} {other}."),
        (true, Storage::Http) => {
            format!("{place} got {}{with}, but {expected} {other}.", number("call"))
        }
        (true, Storage::Redis) => {
            format!("The key {place} has {}{with}, but {expected} {other}.", number("item"))
        }
        // These counts leave out any prepared rows that look the same.
        (true, _) if matches!(harm, Harm::Doubled | Harm::Lost) => {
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

/// Names the places that differ besides the first, or returns nothing if there are none.
pub(super) fn other_places(differences: &[Difference]) -> String {
    let mut seen = BTreeSet::new();
    let places = differences.iter().filter(|difference| seen.insert(&difference.place)).skip(1);
    let names = Vec::from_iter(places.map(|difference| difference.place.clone()));
    if names.is_empty() { String::new() } else { format!("The data also differs in {}.", list(&names)) }
}

fn list(names: &[String]) -> String {
    let rest = names.len().saturating_sub(NAMES_SHOWN);
    let shown = names.iter().take(NAMES_SHOWN).map(|name| value(name));
    Vec::from_iter(shown.chain((rest > 0).then(|| format!("and {rest} more")))).join(", ")
}

/// States how much of the job was faulted, and which data was compared.
pub(super) fn coverage(audit: &JobAudit) -> String {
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
