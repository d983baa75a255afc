//! Audits that are built by hand, so that the tests of their reports need no server.

use std::time::Duration;

use fencepost_audit::library::result::{Audit, CheckResult, LossDetection, Step};
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::Check;

pub fn step(ms: u64, actor: &str, action: &str, result: &str) -> Step {
    let mut step = Step::default();
    (step.time, step.actor) = (Duration::from_millis(ms), actor.into());
    (step.action, step.result) = (action.into(), result.into());
    step
}

pub fn set(audit: &mut Audit, check: Check, status: Status, explanation: &str) {
    let result = audit.results.iter_mut().find(|result| result.check == check).unwrap();
    (result.status, result.explanation) = (status, explanation.into());
}

/// Returns an audit with a caution and no defect.
pub fn clean() -> Audit {
    let ms = Duration::from_millis;
    let mut audit = Audit::default();
    (audit.library, audit.experiments) = ("mylock 2.1".into(), 31);
    (audit.server_kind, audit.server) = ("redis".into(), Some("Redis 7.0.15".into()));
    audit.results =
        Check::ALL.iter().map(|check| CheckResult::new(*check, Status::Passed, String::new())).collect();
    set(&mut audit, Check::TokenOrder, Status::NotTested, "A grant has no token.");
    set(&mut audit, Check::Quorum, Status::NotTested, "There is only one server.");
    set(&mut audit, Check::Fencing, Status::Failed, "A paused holder overlaps with the next one.");
    audit.trace = vec![step(1, "A", "SET {lock} a1 NX PX 1000", "OK"), step(9, "A", "release", "")];
    audit.adapter_errors = vec![("Connection reset by peer".into(), 7)];
    let behaviour = &mut audit.behaviour;
    (behaviour.requested_lease, behaviour.requested_retry, behaviour.lease) =
        (ms(1_000), ms(25), Some(ms(998)));
    (behaviour.renews, behaviour.renewal_period, behaviour.retry_delay) = (true, Some(ms(335)), Some(ms(26)));
    (behaviour.resends, behaviour.request_timeout, behaviour.loss_detection) =
        (Some(false), Some(ms(250)), LossDetection::Deadline);
    audit
}

/// Returns an audit with every kind of result.
pub fn broken() -> Audit {
    let mut audit = clean();
    set(&mut audit, Check::ReleaseOwner, Status::Failed, "A's delayed release deleted B's lock.");
    set(&mut audit, Check::Recovery, Status::Failed, "After it lost a lease, A could not lock again.");
    set(&mut audit, Check::Expiry, Status::Failed, "The lock of a killed client had no expiry.");
    set(&mut audit, Check::Restart, Status::Inconclusive, "The failure did not recur.");
    audit.allow(&[Check::Expiry]);
    for result in &mut audit.results {
        result.evidence = match result.check {
            Check::ReleaseOwner => vec![
                step(2, "A", "SET {lock} a1 NX PX 1000", "OK; creates A's lock"),
                step(5, "fault", "holds A's next request for longer than the lease", ""),
                step(1_012, "B", "SET {lock} b1 NX PX 1000", "OK; creates B's lock"),
                step(1_030, "A", "DEL {lock}", "1; deletes B's lock"),
            ],
            Check::Fencing => vec![step(3, "fault", "pauses A", ""), step(1_020, "B", "acquire", "ok")],
            _ => Vec::new(),
        };
    }
    let errors = [
        "Timeout reading from socket",
        "RuntimeError: a message that is too long for one line of the card, and is cut",
    ];
    audit.adapter_errors.extend(errors.into_iter().chain(["LockError"]).map(|error| (error.into(), 2)));
    audit.notes = vec!["The library rounds its lease to whole seconds.".into()];
    audit
}
