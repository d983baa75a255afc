//! The measured settings of a client as parameters of its model. In doubt, the model gets the weaker behaviour.

use std::time::Duration;

use fencepost_input::quantity::written_duration;
use fencepost_models::catalogue::behaviour::{has_lease, has_own_retry_delay};
use fencepost_models::client::profile::Lifetime;
use fencepost_reports::status::Status;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::failure::checks::Check;

use super::{Model, status};
use crate::library::report::measured::time;
use crate::library::result::{Audit, Behaviour, LossDetection};

/// The checks that the parameters `tokens` and `deadline_check` account for.
pub(super) const COVERED: [Check; 3] = [Check::Fencing, Check::LossReported, Check::LocalDeadline];

/// The relative error up to which a measurement is taken for a round value.
const TOLERANCE: f64 = 0.1;

/// A design with the settings so far, and the comments that they need.
pub(super) struct Draft {
    pub(super) design: Design,
    /// The values that the user has to replace.
    pub(super) instructions: Vec<String>,
    /// The measurements that the model does not follow.
    pub(super) differences: Vec<String>,
}

/// Gives the design of `model` each setting that the audit has measured.
pub(super) fn apply(design: Design, model: &Model, audit: &Audit) -> Draft {
    let mut draft = Draft { design, instructions: Vec::new(), differences: Vec::new() };
    let behaviour = &audit.behaviour;
    let lock = draft.design.row().lock;
    match (behaviour.lease, has_lease(lock)) {
        (Some(lease), true) => draft.lease(lease, behaviour),
        (Some(lease), false) => draft.idle_timeout(lease, behaviour),
        (None, true) => draft.differ("The client's lock has no lease, but that of the model expires."),
        (None, false) => {}
    }
    // The model of a session lock blocks in the server, so it has no retry delay or request timeout.
    if lock.profile().lifetime != Lifetime::Connection {
        draft.retry(behaviour);
        draft.timeout(model.timeout, behaviour);
    }
    if behaviour.resends == Some(true) && !model.resends {
        draft.differ("The client resends a request after a connection fails, and this model does not.");
    }
    draft.tokens(model, audit);
    draft.loss_detection(audit);
    draft.instructions.push(
        "Set work to the length of your jobs, and describe your storage, fence and server settings. The audit \
         does not measure them."
            .to_owned(),
    );
    draft
}

impl Draft {
    /// Returns `false` if the model has no use for the parameter.
    fn try_set(&mut self, name: &str, value: &str) -> bool {
        let amended = self.design.amended(None, None, &[format!("{name}={value}")]);
        amended.map(|design| self.design = design).is_ok()
    }

    /// Like `try_set`, but records a difference if the model has no use for the parameter.
    fn set(&mut self, name: &str, value: &str) -> bool {
        let is_set = self.try_set(name, value);
        if !is_set {
            self.differ(&format!("The client has {name}={value}, which this model cannot follow."));
        }
        is_set
    }

    fn differ(&mut self, sentence: &str) {
        self.differences.push(sentence.to_owned());
    }

    fn lease(&mut self, lease: Duration, behaviour: &Behaviour) {
        let requested = behaviour.requested_lease;
        self.set("lease", &written(rounded(lease, requested)));
        self.instructions.push(format!(
            "The audit asked for a lease of {} and a retry delay of {}. Replace lease and retry with your \
             production values.",
            time(requested),
            time(behaviour.requested_retry)
        ));
        match behaviour.renewal_period {
            _ if !behaviour.renews => drop(self.set("renew", "off")),
            Some(period) => self.renewal(period, lease),
            None => self.differ("The renewal period was not measured, so the model uses its own."),
        }
    }

    /// Sets the idle timeout of a session lock, which the audit has measured as a lease.
    fn idle_timeout(&mut self, lease: Duration, behaviour: &Behaviour) {
        let name = self.design.row().lock.profile().expiry_setting.expect("a session has an idle timeout");
        self.set(name, &written(rounded(lease, behaviour.requested_lease)));
        self.instructions.push(format!(
            "The server ended an idle holder's session after {}, when the audit asked for a lease of {}. Replace \
             {name} with your production value, or remove it if you set none.",
            time(lease),
            time(behaviour.requested_lease)
        ));
        if behaviour.renews {
            self.differ("The client keeps its session from idling during a job, but the model does not.");
        }
    }

    /// Sets a number of renewals per lease if the period divides the lease, and otherwise a fixed period. The user will
    /// replace the audit's lease, and a number scales with it.
    fn renewal(&mut self, period: Duration, lease: Duration) {
        let per_lease = lease.as_secs_f64() / period.as_secs_f64();
        let is_whole = per_lease > 1.5 && (per_lease / per_lease.round() - 1.0).abs() <= TOLERANCE;
        let (is_set, advice) = match is_whole {
            true => (self.set("renewals", &per_lease.round().to_string()), "renewals keeps that share"),
            false => (self.set("renew_every", &written(period)), "Scale renew_every with the lease"),
        };
        self.instructions.extend(is_set.then(|| {
            format!(
                "The client renewed after {:.0}\u{a0}% of the lease. {advice}; if the library has a fixed period, \
                 set renew_every to that.",
                100.0 / per_lease
            )
        }));
    }

    fn retry(&mut self, behaviour: &Behaviour) {
        let lock = self.design.row().lock;
        match behaviour.retry_delay {
            _ if has_own_retry_delay(lock) => self.differ("This model has its own retry delay."),
            Some(delay) => drop(self.set("retry", &written(rounded(delay, behaviour.requested_retry)))),
            // Waiters for etcd watch a key, as in the model.
            None if lock.profile().renews_session => {}
            None => self.differ("The client was not seen to poll for the lock, but the model polls."),
        }
    }

    fn timeout(&mut self, name: &str, behaviour: &Behaviour) {
        let lease = behaviour.lease.unwrap_or(behaviour.requested_lease);
        let timeout = behaviour.request_timeout.unwrap_or(2 * rounded(lease, behaviour.requested_lease));
        match (self.try_set(name, &written(timeout)), behaviour.request_timeout) {
            (true, Some(_)) => {}
            (true, None) => self.instructions.push(format!(
                "The client waited for a response for longer than a lease, so {name} is a placeholder of two \
                 leases. Replace it with your driver's timeout, or with a long time if it has none."
            )),
            (false, Some(_)) => {
                self.differ(&format!(
                    "The client times out after {}, but the model has its own timeout.",
                    time(timeout)
                ));
            }
            (false, None) => {
                self.differ("The client waits for longer than a lease, but the model times out.")
            }
        }
    }

    /// Enables tokens only if they are known to increase, or the model reproduces their disorder.
    fn tokens(&mut self, model: &Model, audit: &Audit) {
        let are_sound = status(audit, Check::TokenOrder) == Some(Status::Passed);
        let has_tokens = audit.behaviour.has_tokens;
        if has_tokens && (are_sound || model.covers.contains(&Check::TokenOrder)) {
            self.set("tokens", "on");
            return;
        }
        self.set("tokens", "off");
        if has_tokens {
            self.differ(
                "The client's tokens did not pass token-order, so tokens=off keeps a fence from using them.",
            );
        }
    }

    /// Gives the model a deadline check only if the client has a check that the audit found no fault with.
    fn loss_detection(&mut self, audit: &Audit) {
        let is_reliable = [Check::LossReported, Check::LocalDeadline]
            .iter()
            .all(|check| matches!(status(audit, *check), Some(Status::Passed | Status::NotTested)));
        let has_lease = has_lease(self.design.row().lock);
        let check = match audit.behaviour.loss_detection {
            LossDetection::None => "off",
            LossDetection::Deadline if is_reliable => "before-write",
            LossDetection::Server if is_reliable => {
                if has_lease {
                    self.differ(
                        "The client checks its lock on the server, but the model checks a local deadline.",
                    );
                }
                "before-write"
            }
            _ => {
                self.differ("The client detects only some losses of its lock, so the model checks for none.");
                "off"
            }
        };
        self.set("deadline_check", check);
    }
}

/// Returns `expected` if the measurement is close to it.
fn rounded(measured: Duration, expected: Duration) -> Duration {
    if measured.abs_diff(expected) <= expected.mul_f64(TOLERANCE) { expected } else { measured }
}

/// Formats a parameter in whole milliseconds. Zero would mean that it is not set.
fn written(duration: Duration) -> String {
    written_duration((duration.as_secs_f64() * 1e3).round().max(1.0) as i64 * 1_000_000)
}
