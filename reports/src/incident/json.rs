//! A diagnosis as JSON. `docs/diagnosis.schema.json` describes the fields, which are added, never renamed or reused.

use fencepost_scenarios::internal::incident::{Effect, Explanation, Fix, Misfit, Suspect};
use serde_json::{Value, json};

use super::{IncidentReport, wording};

impl IncidentReport<'_> {
    /// Renders the report as JSON.
    pub fn json(&self) -> String {
        let (it, incident) = (self.diagnosis, self.diagnosis.incident);
        let names = |all: &[Suspect]| Value::from_iter(all.iter().map(|it| it.name()));
        let document = json!({
            "schema": "fencepost.diagnosis/1",
            "exit_code": it.exit().code(),
            "flags": it.design.flags(),
            "symptom": incident.symptom.name(),
            "apart_ns": incident.apart_ns,
            "stuck_ns": incident.stuck_ns,
            "recovered": incident.has_recovered,
            "after_deployment": incident.follows_deployment,
            "causes": Value::from_iter(it.explanations.iter().map(|it| self.cause(it))),
            "ruled_out": Value::from_iter(it.ruled_out.iter().map(ruled_out)),
            "no_effect": names(&it.harmless),
            "hidden": names(&it.masked),
            "not_tested": names(&it.untested),
        });
        format!("{document:#}\n").replace('\u{a0}', " ")
    }

    fn cause(&self, it: &Explanation) -> Value {
        json!({
            "cause": it.suspect.name(),
            "explanation": wording::explanation(it, self.diagnosis),
            "confirmation": wording::confirmation(it, self.diagnosis),
            "fix": self.fix(it),
            "tested_changes": Value::from_iter(it.fixes.iter().map(fix)),
            "runs": self.diagnosis.seeds,
            "runs_that_fit": it.runs,
            "from_ns": it.sighting.from_ns,
            "to_ns": it.sighting.to_ns,
            "scenario": it.scenario.source_with_overrides(),
            "seed": it.seed,
        })
    }
}

fn fix(it: &Fix) -> Value {
    let (effect, outage_ns) = match it.effect {
        Effect::Prevents => ("prevents", None),
        Effect::Shortens(ns) => ("shortens", Some(ns)),
        Effect::Protects => ("protects", None),
    };
    let changes = Value::from_iter(it.change.parts().iter().map(ToString::to_string));
    json!({ "changes": changes, "effect": effect, "outage_ns": outage_ns })
}

fn ruled_out((suspect, misfit): &(Suspect, Misfit)) -> Value {
    let (reason, ns) = match *misfit {
        Misfit::NeedsLonger(ns) => ("needs-longer", Some(ns)),
        Misfit::EndsSooner(ns) => ("ends-sooner", Some(ns)),
        Misfit::NeverEnds => ("never-ends", None),
    };
    json!({ "cause": suspect.name(), "reason": reason, "ns": ns })
}
