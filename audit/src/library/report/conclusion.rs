//! The conclusion of an audit, and its limits.

use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::signal::Signal;
use fencepost_reports::wording::enumeration;
use fencepost_scenarios::failure::checks::Severity;

use super::known::{Classification, Kind, noun};
use super::relevant;
use crate::library::report::outcome::outcome_of;
use crate::library::result::{Audit, CheckResult};

pub(crate) struct Conclusion {
    pub(crate) signal: Signal,
    /// One sentence.
    pub(crate) answer: String,
    /// The checks behind the answer. Can be empty.
    pub(crate) reason: String,
    /// The extent of the audit.
    pub(crate) scope: String,
}

/// The severities whose checks can affect the exit status.
const DEFECTS: &[Severity] = &[Severity::Safety, Severity::Availability];

/// The checks that a conclusion names.
struct Checks<'a> {
    safety: Vec<&'a CheckResult>,
    availability: Vec<&'a CheckResult>,
    /// The failures that `--allow` accepts.
    allowed: Vec<&'a CheckResult>,
    undecided: Vec<&'a CheckResult>,
}

impl Conclusion {
    pub(super) fn new(audit: &Audit) -> Conclusion {
        let checks = Checks {
            safety: results(audit, CheckOutcome::Defect, &[Severity::Safety]),
            availability: results(audit, CheckOutcome::Defect, &[Severity::Availability]),
            allowed: results(audit, CheckOutcome::Allowed, DEFECTS),
            undecided: results(audit, CheckOutcome::Inconclusive, DEFECTS),
        };
        let (signal, answer) = checks.answer(audit);
        Conclusion { signal, answer, reason: checks.reason(audit), scope: scope(audit, signal) }
    }

    /// Returns the sentences after the answer.
    pub(crate) fn details(&self) -> String {
        format!("{} {}", self.reason, self.scope).trim_start().to_owned()
    }

    /// Returns the answer and the sentences after it.
    pub(crate) fn text(&self) -> String {
        format!("{} {}", self.answer, self.details())
    }
}

impl Checks<'_> {
    /// Words the audit's exit status.
    fn answer(&self, audit: &Audit) -> (Signal, String) {
        let Checks { safety, availability, allowed, undecided } = self;
        let failed = |failures: &[&CheckResult], consequence: &str| {
            let subject = if audit.is_election { "election" } else { "client" };
            (Signal::Fail, format!("This {subject} has a {} that can {consequence}.", cause(failures, audit)))
        };
        match audit.exit() {
            Exit::Interrupted => {
                let signal =
                    if safety.is_empty() && availability.is_empty() { Signal::Unknown } else { Signal::Fail };
                (signal, "Interrupted: the audit is incomplete, so no check counts as passed.".into())
            }
            Exit::Safety if audit.is_election => failed(safety, "admit a second leader"),
            Exit::Liveness if audit.is_election => failed(availability, "leave it without a leader"),
            Exit::Safety => failed(safety, "admit a second holder or defeat a fence"),
            Exit::Liveness => failed(availability, "leave the lock, or the client, unusable"),
            Exit::AsExpected if allowed.is_empty() => {
                (Signal::Pass, "No defect was found in this client.".into())
            }
            Exit::AsExpected => {
                let noun = if are_limits(allowed, audit) { "documented limits" } else { "defects" };
                (Signal::Warn, format!("This client has only {noun} that --allow accepts."))
            }
            _ if undecided.is_empty() => {
                (Signal::Unknown, "Inconclusive: no check for a defect was tested.".into())
            }
            _ => (Signal::Unknown, "Inconclusive: the audit could not decide every check.".into()),
        }
    }

    /// Names the failed checks, from known bugs to documented limits within each group, and then the undecided ones.
    fn reason(&self, audit: &Audit) -> String {
        let Checks { safety, availability, allowed, undecided } = self;
        let mut reason = Vec::new();
        for (group, failures) in [("Safety", safety), ("Availability", availability), ("Allowed", allowed)] {
            for kind in [Some(Kind::Bug), None, Some(Kind::Limit)] {
                let is_of_kind = |result: &&CheckResult| Classification::kind_of(result, audit) == kind;
                let names = names(failures.iter().copied().filter(is_of_kind));
                if !names.is_empty() {
                    let plural = if names.len() == 1 { "" } else { "s" };
                    reason.push(format!("{group} {}{plural}: {}.", noun(kind), enumeration(&names)));
                }
            }
        }
        // An interruption leaves every check that has not failed undecided, which the answer already says.
        if !undecided.is_empty() && !audit.interrupted {
            let advice = if audit.adapter_crashed {
                "The client exited or broke the protocol. The library may have ended the process, or the adapter may not \
                 have handled an error."
            } else {
                "The reasons are below."
            };
            reason.push(format!("Undecided: {}. {advice}", enumeration(&names(undecided.iter().copied()))));
        }
        reason.join(" ")
    }
}

/// States what the audit tried and what it did not, so that a pass is not read as a guarantee.
fn scope(audit: &Audit, signal: Signal) -> String {
    let mut scope = vec![extent(audit)];
    if matches!(signal, Signal::Pass | Signal::Warn) {
        let limit = match audit.is_election {
            true => "That does not rule out two leaders: a paused one can still be replaced unnoticed.",
            false => "That does not make the lock safe: a holder can still lose it unnoticed.",
        };
        scope.push(limit.to_owned());
    }
    let severities = [Severity::Safety, Severity::Availability, Severity::Caution];
    let untested = names(results(audit, CheckOutcome::NotTested, &severities));
    if !untested.is_empty() {
        scope.push(format!("Not tested: {}.", enumeration(&untested)));
    }
    if !audit.not_tried.is_empty() {
        scope.push(format!("Not tried: {}.", enumeration(&audit.not_tried)));
    }
    scope.join(" ")
}

fn results<'a>(audit: &'a Audit, outcome: CheckOutcome, severities: &[Severity]) -> Vec<&'a CheckResult> {
    let is_wanted = |result: &&CheckResult| {
        outcome_of(result, audit) == outcome && severities.contains(&result.check.severity())
    };
    relevant(audit).filter(is_wanted).collect()
}

fn names<'a>(results: impl IntoIterator<Item = &'a CheckResult>) -> Vec<String> {
    results.into_iter().map(|result| result.check.name().to_owned()).collect()
}

fn are_limits(failures: &[&CheckResult], audit: &Audit) -> bool {
    failures.iter().all(|failure| Classification::kind_of(failure, audit) == Some(Kind::Limit))
}

/// Names the worst cause of the failures. A documented limit must not excuse an unclassified failure beside it.
fn cause(failures: &[&CheckResult], audit: &Audit) -> &'static str {
    if failures.iter().any(|failure| Classification::kind_of(failure, audit) == Some(Kind::Bug)) {
        "known bug"
    } else if are_limits(failures, audit) {
        "documented limit"
    } else {
        "defect"
    }
}

fn extent(audit: &Audit) -> String {
    let experiments = counted(audit.experiments, "experiment");
    match audit.server {
        _ if audit.interrupted => format!("It stopped after {experiments}."),
        Some(_) if audit.is_election => {
            format!("The audit tried single faults on a leader and on a follower, in {experiments}.")
        }
        Some(_) => format!("The audit tried single faults at each request, in {experiments}."),
        None => format!("The audit ran {experiments} on the adapter alone, and faulted no request."),
    }
}
