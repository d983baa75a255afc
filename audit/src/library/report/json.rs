//! An audit as JSON. `docs/schemas/audit.schema.json` describes the fields, which are added, never renamed or reused.

use std::time::Duration;

use fencepost_reports::wording::one_line;
use fencepost_scenarios::failure::checks::Severity;
use serde_json::{Value, json};

use super::{Classification, Conclusion, measured, outcome};
use crate::library::report::outcome::outcome_of;
use crate::library::result::{Audit, Behaviour, CheckResult, LossDetection, Step};

/// Renders an audit as JSON.
pub fn json(audit: &Audit) -> String {
    let conclusion = Conclusion::new(audit);
    let errors =
        audit.adapter_errors.iter().map(|(message, count)| json!({ "message": message, "count": count }));
    let document = json!({
        "schema": "fencepost.audit/1",
        "version": env!("CARGO_PKG_VERSION"),
        "exit_code": audit.exit().code(),
        "interrupted": audit.interrupted,
        "conclusion": conclusion.text(),
        "library": audit.library,
        "adapter": audit.adapter,
        "server_kind": audit.server_kind,
        "server": audit.server,
        "election": audit.is_election,
        "not_tried": audit.not_tried,
        "experiments": audit.experiments,
        "checks": Value::from_iter(audit.results.iter().map(|result| check(result, audit))),
        "trace": steps(&audit.trace),
        "behaviour": measured::is_measured(audit).then(|| behaviour(&audit.behaviour)),
        "adapter_errors": Value::from_iter(errors),
        "notes": audit.notes,
    });
    format!("{document:#}\n")
}

fn check(result: &CheckResult, audit: &Audit) -> Value {
    json!({
        "name": result.check.name(),
        "severity": match result.check.severity() {
            Severity::Safety => "safety",
            Severity::Availability => "availability",
            _ => "caution",
        },
        "claim": result.check.claim(),
        "status": outcome_of(result, audit).status_name(),
        "allowed": result.is_allowed,
        "explanation": outcome::explanation(result, audit),
        "evidence": steps(&result.evidence),
        "repair": result.check.repair(),
        "experiments": result.experiments,
        "known_failure": Classification::of(result, audit).map(known_failure),
    })
}

fn known_failure(Classification { known, is_same_version }: Classification) -> Value {
    json!({
        "kind": known.kind,
        "library_version": known.version,
        "same_version": is_same_version,
        "title": known.title,
        "basis": one_line(&known.basis),
        "sources": known.sources,
        "fixed_in": known.fixed_in,
        "unfixed_in": known.unfixed_in,
    })
}

fn steps(steps: &[Step]) -> Value {
    let step = |step: &Step| json!({ "time_ns": ns(step.time), "actor": step.actor, "action": step.action, "result": step.result });
    steps.iter().map(step).collect()
}

fn behaviour(measured: &Behaviour) -> Value {
    json!({
        "requested_lease_ns": ns(measured.requested_lease),
        "requested_retry_ns": ns(measured.requested_retry),
        "lease_ns": measured.lease.map(ns),
        "renews": measured.renews,
        "renewal_period_ns": measured.renewal_period.map(ns),
        "retry_delay_ns": measured.retry_delay.map(ns),
        "subscribes": measured.subscribes,
        "resends": measured.resends,
        "request_timeout_ns": measured.request_timeout.map(ns),
        "has_tokens": measured.has_tokens,
        "loss_detection": match measured.loss_detection {
            LossDetection::Renewal => "renewal",
            LossDetection::Deadline => "deadline",
            LossDetection::Server => "server",
            _ => "none",
        },
    })
}

fn ns(duration: Duration) -> u64 {
    duration.as_nanos().try_into().unwrap_or(u64::MAX)
}
