//! The measured settings of a client, in sentences.

use std::time::Duration;

use fencepost_reports::status::Status;
use fencepost_reports::wording::enumeration;
use fencepost_scenarios::failure::checks::Check;

use crate::library::result::{Audit, LossDetection};

pub(super) fn sentences(audit: &Audit) -> String {
    if audit.is_election {
        return format!("The audit asked for a lease of {}.", time(audit.behaviour.requested_lease));
    }
    if !is_measured(audit) {
        return "The audit ended before it had measured the client's settings.".to_owned();
    }
    let behaviour = &audit.behaviour;
    let lease = match (behaviour.lease, behaviour.renews, behaviour.renewal_period) {
        (None, ..) => "The lock has no lease".to_owned(),
        (Some(lease), false, _) => format!("The lease is {} and is not renewed", time(lease)),
        (Some(lease), true, None) => format!("The lease is {} and is renewed", time(lease)),
        (Some(lease), true, Some(period)) => {
            format!("The lease is {} and is renewed every {}", time(lease), time(period))
        }
    };
    let token = if behaviour.has_tokens { "a" } else { "no" };
    let mut client = Vec::from_iter(behaviour.subscribes.then(|| "waits for a notification".to_owned()));
    client.extend(behaviour.retry_delay.map(|delay| format!("retries every {}", time(delay))));
    client.extend(behaviour.request_timeout.map(|timeout| format!("times out after {}", time(timeout))));
    client.extend(
        behaviour
            .resends
            .map(|resends| if resends { "resends requests" } else { "resends no request" }.to_owned()),
    );
    let is_undecided = audit
        .results
        .iter()
        .any(|result| (result.check, result.status) == (Check::LossReported, Status::Inconclusive));
    client.push(
        match behaviour.loss_detection {
            LossDetection::Renewal => "detects a loss when a renewal fails",
            LossDetection::Deadline => "detects a loss by a local deadline",
            LossDetection::Server => "detects a loss by a request to the server",
            _ if is_undecided => "may or may not detect a loss",
            _ => "has no check that reports a loss",
        }
        .to_owned(),
    );
    format!("{lease}; a grant has {token} fencing token. The client {}.", enumeration(&client))
}

/// Returns `false` if the behaviour may still have its default values, which would read as measurements.
pub(super) fn is_measured(audit: &Audit) -> bool {
    !audit.interrupted && audit.experiments > 0 && !audit.is_election
}

/// Formats a measured duration: `25 ms`, `1 s`, `1.25 s`.
pub(super) fn time(duration: Duration) -> String {
    match (duration.as_secs_f64() * 1e3).round() {
        ms if ms < 1e3 => format!("{ms}\u{a0}ms"),
        ms => format!("{}\u{a0}s", (ms / 10.0).round() / 100.0),
    }
}
