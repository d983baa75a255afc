//! A review as JSON. `docs/schemas/review.schema.json` describes the fields, which are added, never renamed or reused.

use fencepost_reports::exit::Exit;
use serde_json::{Value, json};

use super::{Sizing, Summary};
use crate::review::{self, Exposure, LeaseRisk};

impl Summary<'_> {
    /// Renders the review as JSON, with the exit status of the command.
    pub fn json(&self, exit: Exit) -> String {
        let position =
            |ranked: &review::Review| self.reviews.iter().position(|other| std::ptr::eq(other, ranked));
        let document = json!({
            "schema": "fencepost.review/2",
            "exit_code": exit.code(),
            "recommended": review::recommended(self.reviews).map(|chosen| chosen.best().design.flags()),
            "ranking": Value::from_iter(review::ranked(self.reviews).into_iter().filter_map(position)),
            "reviews": self.reviews,
            "sizing": self.sizing.map(sizing),
        });
        format!("{document:#}\n")
    }
}

fn sizing(sizing: &Sizing) -> Value {
    let lease = |lock: &str, risk: &LeaseRisk| {
        json!({
            "lock": lock,
            "lease_ns": risk.lease_ns,
            "granted_ns": risk.granted_ns,
            "double_holders_per_day": sizing.per_day(risk),
            "fails_unpaused": risk.exposure == Exposure::WithoutPause,
            "outage": risk.outage,
        })
    };
    let leases = sizing
        .curves
        .iter()
        .flat_map(|(design, risks)| risks.iter().map(|risk| lease(design.row().lock.name, risk)));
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
