//! Decides which faults can be injected for real.

use fencepost_models::base::fault_targets::CLIENTS;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::scene::{self, is_client};
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::fault::telling::in_words;
use fencepost_scenarios::definition::fault::{Template, kinds};
use fencepost_servers::server;
use fencepost_sim::fault::{Fault, FaultKind, Shape, Target, Trigger};

use super::plain_row;
use crate::error::Error;
use crate::subject::Subject;

/// The node of the protected resource.
pub(crate) const LEDGER: &str = "ledger";
/// The point at which a Redis primary has acknowledged a write, and has not replicated it.
pub(crate) const STREAM: &str = "stream";

const SERVER_ROLES: [&str; 6] = ["server", "primary", "leader", "replica", "sentinel", "shard"];
/// The reason for refusing a step of a client's clock, by which [`select`] recognises that case.
const CLIENT_CLOCK: &str = "only a server's clock can be stepped";

/// Returns the faults that apply to the subject, or fails if one cannot be injected.
///
/// The user cannot edit a built-in scenario. It therefore runs without a step of a client's clock, provided that
/// another fault precedes that step.
pub(super) fn select(
    scenario: &Scenario,
    subject: &Subject,
    omitted: &mut Vec<String>,
) -> Result<Vec<Template>, Error> {
    let mut faults = Vec::new();
    for fault in scenario.faults_of(subject.model()) {
        match check(fault, subject) {
            Ok(()) => faults.push(fault.clone()),
            Err(reason) if reason == CLIENT_CLOCK && scenario.is_builtin() && !faults.is_empty() => {
                omitted.push(format!("the step of a client's clock ({reason})"));
            }
            Err(reason) => {
                return Err(Error::Refused(format!(
                    "{}: this fault cannot be injected live: {}\n{reason}",
                    scenario.argument,
                    in_words(fault)
                )));
            }
        }
    }
    if faults.is_empty() && scenario.has_faults() {
        let problem = "none of its faults is meant for this server\nselect another with --server";
        return Err(Error::Refused(format!("{}: {problem}", scenario.argument)));
    }
    Ok(faults)
}

/// Returns the reason why a fault cannot be injected, if its kind, its targets or its trigger rule that out.
fn check(fault: &Template, subject: &Subject) -> Result<(), String> {
    check_kind(fault, subject)?;
    if subject.server.is_none() && !is_client_side(fault) {
        return Err(
            "with --server none, Fencepost controls neither the service nor the links to it".to_owned()
        );
    }
    // The ledger can be the far end of a link, but not the target of a fault.
    let far_end = fault.kind.other().filter(|other| !is_ledger(other));
    for target in far_end.into_iter().chain([&fault.target]) {
        let is_server = match target {
            Target::Node(name) => subject.server_names().contains(name),
            Target::Role(role) | Target::Some { role, .. } => SERVER_ROLES.contains(&role.as_str()),
        };
        if !is_server && !is_client(target) {
            return Err(format!(
                "`{}` is neither a client nor one of the started servers",
                scene::written(target)
            ));
        }
    }
    can_fire(fault, plain_row(subject.model())).map_err(|why| why + ": select another --server")?;
    match &fault.trigger {
        Trigger::Point { name, .. }
            if name != STREAM && CLIENTS.points.iter().all(|point| point.name != name) =>
        {
            Err(format!(
                "the point `{name}` is inside the library or server: use work, before-check or before-write"
            ))
        }
        Trigger::Event { name, .. } if name != "grant" && name != "release" => {
            Err(format!("the event `{name}` is inside the library or service: use grant or release"))
        }
        _ => Ok(()),
    }
}

fn check_kind(fault: &Template, subject: &Subject) -> Result<(), String> {
    use FaultKind::{ClockStep, Cut, HoldMessage, Isolate, Kill, Partition, Pause, PowerOff, SlowLink};
    match fault.kind {
        ClockStep { .. } if is_client(&fault.target) => Err(CLIENT_CLOCK.to_owned()),
        ClockStep { .. } => subject
            .server
            .map_or(Ok(()), |kind| kind.check(server::Fault::ClockStep))
            .map_err(|error| error.to_string()),
        HoldMessage { .. } if !is_client_side(fault) => {
            Err("the proxy sees bytes, not messages: hold a client's message to the ledger, or use `cut`"
                .to_owned())
        }
        Partition { shape: Shape::Ring } => {
            Err("a ring is simulated only: use another shape, or `cut`".to_owned())
        }
        HoldMessage { .. } => Ok(()),
        Pause { .. } | Kill | PowerOff | Cut { .. } | Isolate | Partition { .. } | SlowLink { .. } => Ok(()),
        _ => Err(format!(
            "`{}` needs control of the kernel, disk, servers or application, so it is simulated only\n\
             live faults: pause, kill, power-off, clock-step, cut, isolate, partition, slow-link, hold-message",
            kinds::of(&fault.kind).name
        )),
    }
}

/// Returns `true` if a fault involves only clients and the ledger.
pub(super) fn is_client_side(fault: &Template) -> bool {
    let is_of_process = matches!(fault.kind, FaultKind::Pause { .. } | FaultKind::Kill | FaultKind::PowerOff);
    is_client(&fault.target) && (is_of_process || fault.kind.other().is_some_and(is_ledger))
}

/// Returns `true` if the point [`STREAM`] triggers the fault.
pub(crate) fn is_at_stream<N>(fault: &Fault<N>) -> bool {
    matches!(&fault.trigger, Trigger::Point { name, .. } if name == STREAM)
}

fn is_ledger(target: &Target) -> bool {
    matches!(target, Target::Node(name) if name == LEDGER)
}
