//! A review as JSON. `docs/schemas/review.schema.json` describes the fields, which are added, never renamed or reused.

use fencepost_checker::internal::proof::{CLIENTS, RETRIES};
use fencepost_models::catalogue::behaviour::Mistake;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::{Assessment, Candidate, FaultTest, Outage, Outcome, Review, Witness};
use crate::batch::hunt::Report;
use crate::definition::expectation::Count;
use crate::definition::scenario::fence_name;
use crate::execution::exit::Exit;
use crate::syntax::fence_names::fence_label;
use crate::verdict::design::server_loss::Fate;
use crate::verdict::proof::Proof;
use crate::verdict::{Cause, Remedy};

impl Serialize for Review {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let candidate = |it| candidate(it, &self.original);
        let document = json!({
            "file": self.original.design.file(),
            "original": assessment(&self.original),
            "fix": self.fix.as_ref().map(candidate),
            "alternatives": Value::from_iter(self.alternatives.iter().map(candidate)),
            "rejected": Value::from_iter(self.rejected.iter().map(candidate)),
            "events": {
                "deployment_outage": self.events.deployment.map(|it| match it.map_or(Some(0), |it| it.to_ns) {
                    Some(ns) => Outage { is_open: false, ns },
                    None => Outage { is_open: true, ns: 0 },
                }),
                "flush_corrupts_data": self.events.is_damaged_by_flush,
            },
        });
        document.serialize(serializer)
    }
}

impl Serialize for Outage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        json!({ "ns": self.ns, "lower_bound": self.is_open }).serialize(serializer)
    }
}

fn candidate(candidate: &Candidate, original: &Assessment) -> Value {
    let mut value = assessment(&candidate.assessment);
    value["changes"] = candidate.changes.iter().map(ToString::to_string).collect();
    value["not_faced"] =
        candidate.assessment.not_faced(original).iter().map(|it| &*it.scenario.name).collect();
    value
}

fn assessment(it: &Assessment) -> Value {
    let (design, row) = (&it.design, it.design.row());
    let key = |fence: &str| format!("\nfence = \"{fence}\"");
    json!({
        "lock": row.lock.name,
        "fence": fence_name(row.fence),
        "workload": row.workload.name,
        "storage": design.storage().map(|it| it.name()),
        "flags": design.flags(),
        "ignored_settings": Value::from_iter(design.ignored_settings().into_iter().map(|(flag, _)| flag)),
        "design_file": design.text().replace(&key(fence_label(row.fence)), &key(fence_name(row.fence))),
        "passed": it.exit() == Exit::AsExpected,
        "claim": it.claim(),
        "proof": proof(it),
        "defects": it.defects(),
        "conditions": it.conditions(),
        "lease_ns": it.lease_ns,
        "outage": it.outage,
        "max_outage_ns": design.max_outage_ns(),
        "accepts_server_loss": design.accepts_server_loss,
        "server_dies_outage": server_outage(it, Fate::Dies),
        "server_restarts_outage": server_outage(it, Fate::Restarts),
        "baseline": fault(it, &it.baseline),
        "faults": Value::from_iter(it.faults.iter().map(|test| fault(it, test))),
        "bad_tokens": it.has_bad_tokens(),
        "witnesses": Value::from_iter(it.witnesses.iter().map(witness)),
        "hunt": it.hunt.as_ref().map(Report::document),
        "liveness_hunt": it.liveness_hunt.as_ref().map(Report::document),
        "outage_cause": it.outage_remedy.as_ref().map(|it| outage_cause(it.cause)),
        "outage_fixes": Value::from_iter(it.outage_remedy.iter().flat_map(outage_fixes)),
    })
}

fn proof(assessment: &Assessment) -> Value {
    let proof = assessment.proof();
    let (result, reason) = match proof {
        Proof::Proved(_) => ("proved", None),
        Proof::Fails => ("fails", None),
        Proof::Possible => ("possible", None),
        Proof::Withdrawn(reason) => ("withdrawn", Some(reason)),
        Proof::NotApplicable(reason) => ("not-applicable", Some(reason)),
    };
    let counterexample = assessment
        .shortest_failure()
        .map(|narration| json!({ "steps": narration.steps, "outcome": narration.outcome }));
    json!({
        "result": result,
        "reason": reason,
        "clients": CLIENTS,
        "retries": RETRIES,
        "facts": assessment.design.facts().ok(),
        "states": proof.theorem().map(|theorem| theorem.states),
        "premises": proof.theorem().map(|theorem| &theorem.premises),
        "counterexample": counterexample,
    })
}

fn server_outage(it: &Assessment, fate: Fate) -> Option<Outage> {
    let (test, outage) = it.evidence().server_outage(fate)?;
    Some(as_reported(test, outage))
}

/// JSON has one flag for an outage that never ends and one that outlasted its run.
fn as_reported(test: &FaultTest, outage: Outage) -> Outage {
    Outage { is_open: outage.is_open || test.cut_off_outage_ns().is_some(), ..outage }
}

fn outage_cause(cause: Cause) -> &'static str {
    match cause {
        Cause::AwaitedExpiry => "lease",
        Cause::NoExpiry | Cause::Known(_) => "no-expiry",
        Cause::OrphanRenewal | Cause::Mistake(Mistake::UnbalancedReentry) => "unused-renewal",
        Cause::BrokenRelease => "broken-release",
        Cause::PooledSession | Cause::OtherConnection | Cause::Mistake(Mistake::ReleaseOnOtherConnection) => {
            "other-connection"
        }
        Cause::IdleSession | Cause::OpenTransaction => "idle-session",
        Cause::SilentPeer => "dead-connection",
        Cause::NotRenewed { .. } => "job-outlasts-lease",
        Cause::FencedOut => "fenced-out",
        Cause::ClockBehind => "clock-behind",
        Cause::BlockedWaiters => "blocked-waiters",
        Cause::SlowStartup => "slow-startup",
        Cause::FullMemory => "full-memory",
        _ => "service-unavailable",
    }
}

fn outage_fixes(remedy: &Remedy) -> impl Iterator<Item = Value> {
    remedy.fixes.iter().zip(&remedy.outages_ns).map(|(fix, ns)| {
        json!({ "changes": Value::from_iter(fix.parts().iter().map(ToString::to_string)), "outage_ns": ns })
    })
}

fn fault(of: &Assessment, test: &FaultTest) -> Value {
    let (outcome, reason) = match &test.outcome {
        Outcome::Corrupted => ("fails", test.cause.as_ref()),
        Outcome::Overlapped => ("two-holders", None),
        Outcome::BadToken => ("bad-token", None),
        Outcome::NoneSeen => ("none-seen", None),
        Outcome::Held => ("holds", None),
        Outcome::Stalled => ("stalls", None),
        Outcome::Inconclusive(reason) | Outcome::Inapplicable(reason) => ("not-tested", Some(reason)),
    };
    let name = &test.scenario.name;
    let outage = of.outages().into_iter().find(|(it, _)| it.is_some_and(|it| it.test == test.test));
    let mut value = json!({
        "name": name,
        "outcome": outcome,
        "claim": of.claim_of(test),
        "reason": reason,
        "runs": test.result.seeds,
        "outage": outage.and_then(|(form, it)| Some(as_reported(form?, it))),
        "restart_only": test.lacks_replica(),
    });
    let counts = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits];
    for count in counts.into_iter().chain([Count::DoubleHolders, Count::DuplicateRuns]) {
        value[count.name()] = test.result.tally(count).total.into();
    }
    value
}

fn witness(it: &Witness) -> Value {
    json!({
        "test": it.test,
        "known_from": it.known_from,
        "outcome": if it.is_loss { "fails" } else { "bad-token" },
        "cause": it.cause,
        "file": it.file,
        "counterexample": it.counterexample,
    })
}
