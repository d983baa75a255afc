//! A job's audit as JSON.
//!
//! `docs/schemas/job-audit.schema.json` describes the fields, which are added, never renamed or reused.

use fencepost_reports::exit::Exit;
use serde_json::{Value, json};

use super::cause::anomaly_names;
use super::conclusion::Conclusion;
use super::fixes::{self, recipe};
use super::sections::actor;
use super::{JobCard, wording};
use crate::report::mistake::JobWording;
use crate::result::contact::{Access, Actor, Contact};
use crate::result::fix::{Cycle, Fix, FixStatus};
use crate::result::{ConditionResult, Difference, Event, Finding, Harm, Location, Obstacle, StaleValue};

impl JobCard<'_> {
    /// Renders JSON.
    pub fn json(&self) -> String {
        let audit = self.audit;
        let (requests, requests_sampled) = audit.requests;
        let document = json!({
            "schema": "fencepost.job-audit/1",
            "version": env!("CARGO_PKG_VERSION"),
            "exit_code": audit.exit().code(),
            "interrupted": audit.interrupted,
            "out_of_budget": audit.is_out_of_budget,
            "untried": audit.untried,
            "conclusion": Conclusion::of(audit).text(),
            "job": if audit.job.is_function() { self.name() } else { audit.job.command.clone() },
            "servers": audit.servers,
            "not_tested": audit.obstacle.as_ref().map(obstacle),
            "checks": Value::from_iter(audit.results.iter().map(|result| self.check(result))),
            "fixes": Value::from_iter(fixes::listed(audit).iter().map(fix)),
            "trace": steps(&audit.trace),
            "requests": requests,
            "requests_sampled": requests_sampled,
            "compared": audit.compared,
            "not_compared": audit.excluded,
            "masked": audit.masked,
            "notes": audit.notes,
            "connections_watched": audit.unwatched.is_none(),
            "other_addresses": Value::from_iter(audit.contacts.iter().map(contact)),
            "refused_writes": audit.refused_writes,
        });
        format!("{document:#}\n")
    }

    fn check(&self, result: &ConditionResult) -> Value {
        let (job, condition) = (&self.audit.job, result.condition);
        let severity = match self.audit.exit_of(result) {
            Exit::Liveness => "liveness",
            _ if self.is_caution(result) => "caution",
            _ => "safety",
        };
        json!({
            "name": condition.name(),
            "severity": severity,
            "status": self.outcome(result).status_name(),
            "allowed": job.allowed.contains(&condition),
            "explanation": wording::summary(result),
            "schedules": result.schedules,
            "finding": result.finding.as_ref().map(|finding| self.finding(finding)),
        })
    }

    fn finding(&self, finding: &Finding) -> Value {
        json!({
            "schedule": finding.schedule.to_string(),
            "rerun": self.rerun(finding),
            "harm": match finding.harm {
                Harm::Doubled => "doubled",
                Harm::Lost => "lost",
                Harm::Different => "different",
                Harm::Unrefused => "unrefused",
                Harm::Stuck => "stuck",
                Harm::FailedCheck => "failed-check",
                Harm::Error => "error",
            },
            "message": finding.message,
            "cycle": finding.cycle.as_ref().map(cycle),
            "mistake": finding.mistake.as_ref().map(|mistake| JobWording::of(mistake).name),
            "recipe": recipe(finding).map(|recipe| recipe.title),
            "skips_time": finding.skips_time,
            "differences": differences(&finding.differences),
            "evidence": steps(&finding.events),
        })
    }
}

fn obstacle(obstacle: &Obstacle) -> Value {
    json!({
        "problem": obstacle.problem,
        "advice": obstacle.advice,
        "differences": differences(&obstacle.differences),
        "output": obstacle.output,
    })
}

fn cycle(cycle: &Cycle) -> Value {
    let [name, _] = anomaly_names(cycle.anomaly);
    json!({ "anomaly": name, "data": cycle.data, "story": cycle.story })
}

fn fix(fix: &Fix) -> Value {
    json!({
        "status": match fix.status {
            FixStatus::Works => "works",
            FixStatus::Partial => "partial",
            // A reader may expect only the released values, so `conditional` is a field of its own.
            FixStatus::Conditional | FixStatus::Inconclusive | FixStatus::Untested => "untested",
            FixStatus::Fails => "fails",
        },
        "conditional": fix.status == FixStatus::Conditional,
        "change": fix.change,
        "sql": fix.sql,
        "locations": Value::from_iter(fix.locations.iter().map(location)),
        "evidence": fix.evidence,
        "consequence": fix.consequence,
    })
}

fn contact(contact: &Contact) -> Value {
    json!({
        "address": contact.address,
        "host": contact.host,
        "named_by": contact.sources,
        "udp": contact.is_udp,
        "opened_by": match contact.actor {
            Actor::Schema => "schema",
            Actor::Setup => "setup",
            Actor::Job => "job",
        },
        "refused": !contact.is_reached(),
        "unresolved": contact.access == Access::Unresolved,
    })
}

fn differences(differences: &[Difference]) -> Value {
    let difference = |difference: &Difference| {
        json!({
            "storage": difference.storage.name(),
            "place": difference.place,
            "name": difference.name,
            "row": difference.row,
            "is_count": difference.is_count,
            "actual": difference.actual,
            "expected": difference.expected,
        })
    };
    differences.iter().map(difference).collect()
}

fn location(Location { file, line, function, source, .. }: &Location) -> Value {
    json!({ "file": file, "line": line, "function": function, "source": source })
}

fn steps(events: &[Event]) -> Value {
    let stale_value =
        |stale: &StaleValue| json!({ "name": stale.name, "actual": stale.actual, "serial": stale.serial });
    let step = |event: &Event| {
        json!({
            "time_ns": event.time.as_nanos() as u64,
            "actor": actor(event),
            "action": event.action,
            "result": event.result,
            "cycle_step": event.cycle_step,
            "responsible": event.is_responsible,
            "stale_values": Value::from_iter(event.stale_values.iter().map(stale_value)),
            "location": event.location.as_ref().map(location),
        })
    };
    events.iter().map(step).collect()
}
