//! The conclusion of an audit, and its limits.

use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::{Audit, CheckResult, Severity};

use super::known::{Classification, Kind, noun};
use super::{CheckOutcome, relevant};
use crate::numbers::counted;
use crate::signal::Signal;
use crate::story::wording::enumeration;

pub(crate) struct Conclusion {
    pub(crate) signal: Signal,
    /// One sentence.
    pub(crate) answer: String,
    /// The checks behind the answer. Can be empty.
    pub(crate) reason: String,
    /// The extent of the audit.
    pub(crate) scope: String,
}

impl Conclusion {
    pub(super) fn new(audit: &Audit) -> Conclusion {
        let results = |outcome, severities: &[Severity]| {
            let is_wanted = |it: &&CheckResult| {
                CheckOutcome::of(it, audit) == outcome && severities.contains(&it.check.severity())
            };
            Vec::from_iter(relevant(audit).filter(is_wanted))
        };
        let defects = [Severity::Safety, Severity::Availability];
        let [safety, availability] = defects.map(|it| results(CheckOutcome::Defect, &[it]));
        let allowed = results(CheckOutcome::Allowed, &defects);
        let undecided = names(results(CheckOutcome::Inconclusive, &defects));
        let untested = names(results(
            CheckOutcome::NotTested,
            &[Severity::Safety, Severity::Availability, Severity::Caution],
        ));

        let failed = |failures: &[&CheckResult], consequence: &str| {
            let subject = if audit.is_election { "election" } else { "client" };
            (Signal::Fail, format!("This {subject} has a {} that can {consequence}.", cause(failures, audit)))
        };
        let (signal, answer) = match audit.exit() {
            Exit::Interrupted => {
                let signal =
                    if safety.is_empty() && availability.is_empty() { Signal::Unknown } else { Signal::Fail };
                (signal, "Interrupted: the audit is incomplete, so no check counts as passed.".into())
            }
            Exit::Safety if audit.is_election => failed(&safety, "admit a second leader"),
            Exit::Liveness if audit.is_election => failed(&availability, "leave it without a leader"),
            Exit::Safety => failed(&safety, "admit a second holder or defeat a fence"),
            Exit::Liveness => failed(&availability, "leave the lock, or the client, unusable"),
            Exit::AsExpected if allowed.is_empty() => {
                (Signal::Pass, "No defect was found in this client.".into())
            }
            Exit::AsExpected => {
                let noun = if are_limits(&allowed, audit) { "documented limits" } else { "defects" };
                (Signal::Warn, format!("This client has only {noun} that --allow accepts."))
            }
            _ if undecided.is_empty() => {
                (Signal::Unknown, "Inconclusive: no check for a defect was tested.".into())
            }
            _ => (Signal::Unknown, "Inconclusive: the audit could not decide every check.".into()),
        };

        let mut reason = Vec::new();
        for (group, failures) in [("Safety", safety), ("Availability", availability), ("Allowed", allowed)] {
            for kind in [Some(Kind::Bug), None, Some(Kind::Limit)] {
                let names =
                    names(failures.iter().copied().filter(|it| Classification::kind_of(it, audit) == kind));
                if !names.is_empty() {
                    let plural = if names.len() == 1 { "" } else { "s" };
                    reason.push(format!("{group} {}{plural}: {}.", noun(kind), enumeration(&names)));
                }
            }
        }
        if !undecided.is_empty() && !audit.interrupted {
            let advice = if audit.adapter_crashed {
                "The client exited or broke the protocol. The library may have ended the process, or the adapter may not \
                 have handled an error."
            } else {
                "The reasons are below."
            };
            reason.push(format!("Undecided: {}. {advice}", enumeration(&undecided)));
        }
        let mut scope = vec![extent(audit)];
        if matches!(signal, Signal::Pass | Signal::Warn) {
            let limit = match audit.is_election {
                true => "That does not rule out two leaders: a paused one can still be replaced unnoticed.",
                false => "That does not make the lock safe: a holder can still lose it unnoticed.",
            };
            scope.push(limit.to_owned());
        }
        scope.extend((!untested.is_empty()).then(|| format!("Not tested: {}.", enumeration(&untested))));
        scope.extend(
            (!audit.not_tried.is_empty()).then(|| format!("Not tried: {}.", enumeration(&audit.not_tried))),
        );
        Conclusion { signal, answer, reason: reason.join(" "), scope: scope.join(" ") }
    }

    /// Returns the sentences after the answer.
    pub(crate) fn details(&self) -> String {
        format!("{} {}", self.reason, self.scope).trim_start().to_owned()
    }
}

fn names<'a>(results: impl IntoIterator<Item = &'a CheckResult>) -> Vec<String> {
    results.into_iter().map(|it| it.check.name().to_owned()).collect()
}

fn are_limits(failures: &[&CheckResult], audit: &Audit) -> bool {
    failures.iter().all(|it| Classification::kind_of(it, audit) == Some(Kind::Limit))
}

/// Names the worst cause of the failures. A documented limit must not excuse an unclassified failure beside it.
fn cause(failures: &[&CheckResult], audit: &Audit) -> &'static str {
    if failures.iter().any(|it| Classification::kind_of(it, audit) == Some(Kind::Bug)) {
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
