//! A review as JSON. `docs/review.md` describes the fields, which are added, never renamed or reused.

use fencepost_scenarios::Exit;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::review::{Assessment, Candidate, Exposure, FaultTest, LeaseRisk, Outage, Outcome};
use serde_json::{Value, json};

use super::{Sizing, Summary, name};

impl Summary<'_> {
    /// Renders the review as JSON, with the exit status of the command.
    pub fn json(&self, exit: Exit) -> String {
        let reviews = self.reviews.iter().map(|it| {
            json!({
                "original": assessment(&it.original),
                "fix": it.fix.as_ref().map(candidate),
                "rejected": Value::from_iter(it.rejected.iter().map(candidate)),
            })
        });
        let document = json!({
            "schema": "fencepost.review/1",
            "exit_code": exit.code(),
            "recommended": self.ranked().first().map(|it| it.best().design.flags()),
            "reviews": Value::from_iter(reviews),
            "sizing": self.sizing.map(sizing),
        });
        format!("{document:#}\n")
    }
}

fn candidate(candidate: &Candidate) -> Value {
    let mut value = assessment(&candidate.assessment);
    value["changes"] = candidate.changes.iter().map(ToString::to_string).collect();
    value
}

fn assessment(it: &Assessment) -> Value {
    json!({
        "lock": name(it),
        "flags": it.design.flags(),
        "passed": it.exit() == Exit::AsExpected,
        "lease_ns": it.lease_ns,
        "outage": it.outage.map(outage),
        "faults": Value::from_iter(it.faults.iter().map(fault)),
        "bad_tokens": it.has_bad_tokens(),
        "hunt": it.hunt,
    })
}

fn fault(test: &FaultTest) -> Value {
    let (outcome, reason) = match &test.outcome {
        Outcome::Corrupted => ("fails", test.cause.as_ref()),
        Outcome::Overlapped => ("two-holders", None),
        Outcome::BadToken => ("bad-token", None),
        Outcome::NoneSeen => ("none-seen", None),
        Outcome::Held => ("holds", None),
        Outcome::Inconclusive(reason) | Outcome::Inapplicable(reason) => ("not-tested", Some(reason)),
        _ => ("not-tested", None),
    };
    let mut value = json!({ "name": test.scenario.name, "outcome": outcome, "reason": reason, "runs": test.result.seeds });
    for count in [Count::DoubleHolders, Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits] {
        value[count.name()] = test.result.tally(count).total.into();
    }
    value
}

fn outage(outage: Outage) -> Value {
    json!({ "ns": outage.ns, "lower_bound": outage.is_open })
}

fn sizing(sizing: &Sizing) -> Value {
    let lease = |lock: &str, it: &LeaseRisk| {
        json!({
            "lock": lock,
            "lease_ns": it.lease_ns,
            "granted_ns": it.granted_ns,
            "double_holders_per_day": sizing.per_day(it),
            "fails_unpaused": it.exposure == Exposure::WithoutPause,
            "outage": it.outage.map(outage),
        })
    };
    let leases = sizing
        .curves
        .iter()
        .flat_map(|(design, risks)| risks.iter().map(|it| lease(design.row().lock.name, it)));
    json!({
        "pauses": sizing.pauses.durations_ns.len(),
        "longest_ns": sizing.pauses.longest_ns(),
        "period_ns": sizing.usage.period_ns,
        "held": sizing.usage.held,
        "contention": sizing.usage.contention,
        "warnings": sizing.pauses.warnings,
        "leases": Value::from_iter(leases),
    })
}
