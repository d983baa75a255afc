//! Decides which parameters a real run can follow.

use fencepost_input::quantity::{self, Span};
use fencepost_models::catalogue::behaviour;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::parameters::{Origin, Parameter};

use super::sample;
use crate::error::Error;
use crate::subject::Subject;

/// Each client is a process, with a proxy for each server.
const CLIENTS_MAX: i64 = 32;

/// Returns the values that make the scenario describe what really runs. A file's settings of client behaviour are
/// omitted, because the real client decides them.
pub(super) fn adapt(
    scenario: &Scenario,
    subject: &Subject,
    omitted: &mut Vec<String>,
) -> Result<Vec<(&'static str, Span)>, Error> {
    let parameters = &scenario.parameters;
    if parameters.clients().low < 2 || parameters.clients().high > CLIENTS_MAX {
        return Err(Error::Refused(format!(
            "a live run needs 2 to {CLIENTS_MAX} clients that contend for the lock\nadd --set clients=3"
        )));
    }
    // The defaults of these two grow with the workload.
    let config = sample(scenario);
    let limits = [("limit", config.limit), ("give_up_after", config.give_up_after)];
    let mut values = limits.map(|(name, limit)| (name, Span::exactly(limit.as_nanos() as i64))).to_vec();
    for parameter in parameters.iter().filter(|parameter| parameter.origin != Origin::Default) {
        let Some(known) = parameter.known() else { continue };
        let default = quantity::parse(known.kind, known.default).expect("a default is valid");
        // A setting of one server family applies only if a server of that family is started.
        let applies = known.family.is_none()
            || subject.server.is_some()
                && subject.model().family.settings.iter().any(|setting| setting.name == known.name);
        let is_in_file = parameter.origin == Origin::File;
        // `premise` deals with a file's settings for other servers.
        let is_accepted = if applies { is_followed(parameter) } else { is_in_file };
        if parameter.span == default || is_accepted {
            continue;
        }
        let setting = format!("{}={}", known.name, parameter.written);
        let is_behaviour =
            known.name == "renewals" || behaviour::SETTINGS.iter().any(|setting| setting.name == known.name);
        let reason =
            if is_behaviour { "the real client decides that" } else { "it applies only to a simulation" };
        if !(is_behaviour && is_in_file) {
            let remedy = if is_in_file {
                format!("add --set {}={}", known.name, known.default)
            } else {
                "omit it".to_owned()
            };
            return Err(Error::Refused(format!("{setting} cannot be applied live: {reason}\n{remedy}")));
        }
        omitted.push(format!("{setting} ({reason})"));
        values.push((known.name, default));
    }
    // A session's lock has no lease. The server's idle timeout acts as one, so both get the same value.
    if let Some(idle) = subject.idle_timeout() {
        let timeout =
            parameters.get(idle).filter(|timeout| timeout.origin != Origin::Default && timeout.span.low > 0);
        let span = timeout.map_or(parameters.lease(), |timeout| timeout.span);
        values.extend([("lease", span), (idle, span)]);
    }
    Ok(values)
}

/// Returns `true` if a real run can apply the parameter with this value.
fn is_followed(parameter: &Parameter) -> bool {
    match parameter.name.as_str() {
        "clients"
        | "jobs"
        | "lease"
        | "work"
        | "retry"
        | "timeout"
        | "amount"
        | "balance"
        | "limit"
        | "attempts"
        | "give_up_after"
        | "postgres_idle_timeout"
        | "cluster_require_full_coverage" => true,
        // These have one value for all runs, so they cannot be drawn from a range.
        "sentinel_down_after" | "cluster_node_timeout" | "patroni_ttl" | "mysql_wait_timeout" => {
            parameter.span.is_single()
        }
        "redis_persistence" => matches!(parameter.written.as_str(), "everysec" | "always"),
        "postgres_synchronous_commit" => parameter.written == "off",
        _ => false,
    }
}
