//! The conclusion of an audit, and its limits.

use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::{Audit, CheckResult, Severity};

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
        let names = |outcome, severities: &[Severity]| {
            let is_wanted = |it: &&CheckResult| {
                CheckOutcome::of(it, audit) == outcome && severities.contains(&it.check.severity())
            };
            Vec::from_iter(relevant(audit).filter(is_wanted).map(|it| it.check.name().to_owned()))
        };
        let defects = [Severity::Safety, Severity::Availability];
        let [safety, availability] = defects.map(|it| names(CheckOutcome::Defect, &[it]));
        let [allowed, undecided] =
            [CheckOutcome::Allowed, CheckOutcome::Inconclusive].map(|it| names(it, &defects));
        let untested =
            names(CheckOutcome::NotTested, &[Severity::Safety, Severity::Availability, Severity::Caution]);

        let (signal, answer) = match audit.exit() {
            Exit::Interrupted => {
                let signal =
                    if safety.is_empty() && availability.is_empty() { Signal::Unknown } else { Signal::Fail };
                (signal, "Interrupted: the audit is incomplete, so no check counts as passed.")
            }
            Exit::Safety if audit.is_election => {
                (Signal::Fail, "This election has a defect that can admit a second leader.")
            }
            Exit::Liveness if audit.is_election => {
                (Signal::Fail, "This election has a defect that can leave it without a leader.")
            }
            Exit::Safety => {
                (Signal::Fail, "This client has a defect that can admit a second holder or defeat a fence.")
            }
            Exit::Liveness => {
                (Signal::Fail, "This client has a defect that can leave the lock, or the client, unusable.")
            }
            Exit::AsExpected if allowed.is_empty() => (Signal::Pass, "No defect was found in this client."),
            Exit::AsExpected => (Signal::Warn, "This client has only defects that --allow accepts."),
            _ if undecided.is_empty() => (Signal::Unknown, "Inconclusive: no check for a defect was tested."),
            _ => (Signal::Unknown, "Inconclusive: the audit could not decide every check."),
        };

        let mut reason = Vec::from_iter(
            [(safety, "Safety defect"), (availability, "Availability defect"), (allowed, "Allowed defect")]
                .iter()
                .filter(|(names, _)| !names.is_empty())
                .map(|(names, noun)| {
                    format!("{noun}{}: {}.", if names.len() == 1 { "" } else { "s" }, enumeration(names))
                }),
        );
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
        Conclusion { signal, answer: answer.to_owned(), reason: reason.join(" "), scope: scope.join(" ") }
    }

    /// Returns the sentences after the answer.
    pub(crate) fn details(&self) -> String {
        format!("{} {}", self.reason, self.scope).trim_start().to_owned()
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
