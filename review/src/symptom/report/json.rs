//! A diagnosis as JSON.
//!
//! `docs/schemas/diagnosis.schema.json` describes the fields, which are added, never renamed or reused.

use fencepost_scenarios::failure::question::{Answer, Question};
use fencepost_scenarios::failure::reproduction::{Effect, Fix, Reproduction};
use fencepost_scenarios::failure::sighting::Misfit;
use serde_json::{Value, json};

use super::IncidentReport;
use super::cause::CauseText;
use super::observation::{BLOCKED_HOLDER, Observation, PRECONDITION};
use crate::symptom::{Status, Suspect};

impl IncidentReport<'_> {
    /// Renders the report as JSON.
    pub fn json(&self) -> String {
        let (diagnosis, incident) = (self.diagnosis, self.diagnosis.incident);
        let names = |has_status: fn(&Status) -> bool| -> Value {
            let suspects = diagnosis.suspects.iter().filter(|suspect| has_status(&suspect.status));
            suspects.map(|suspect| suspect.failure.name).collect()
        };
        let ruled_out = diagnosis.suspects.iter().filter_map(|suspect| match suspect.status {
            Status::RuledOut(bound) => Some(misfit(suspect, bound)),
            _ => None,
        });
        let other_timing = diagnosis.suspects.iter().filter_map(|suspect| match suspect.status {
            Status::OtherTiming(nearest) => Some(misfit(suspect, nearest)),
            _ => None,
        });
        let unreproduced =
            diagnosis.suspects.iter().filter(|suspect| is_possible(suspect) && suspect.run().is_none());
        let observation = Observation::of(self);
        let shortlist = observation.shortlist();
        let fitting: Value = shortlist.causes().iter().map(|suspect| suspect.failure.name).collect();
        let document = json!({
            "schema": "fencepost.diagnosis/2",
            "exit_code": diagnosis.exit().code(),
            "flags": diagnosis.design.flags(),
            "symptom": incident.symptom.name(),
            "apart_ns": incident.apart_ns,
            "stuck_ns": incident.stuck_ns,
            "recovered": incident.has_recovered,
            "after_deployment": incident.follows_deployment,
            "observation": self.observation(&observation),
            "next_question": observation.question.map(|question| self.question(question, &observation)),
            "shortlist": fitting,
            "causes": diagnosis.reproduced().map(|(suspect, run)| self.reproduced(suspect, run)).collect::<Value>(),
            "other_causes": unreproduced.map(|suspect| self.cause(suspect)).collect::<Value>(),
            "ruled_out": ruled_out.collect::<Value>(),
            "other_timing": other_timing.collect::<Value>(),
            "no_effect": names(|status| matches!(status, Status::NoEffect)),
            "hidden": names(|status| matches!(status, Status::Masked)),
            "not_tested": names(|status| matches!(status, Status::Untested)),
            "not_simulated": names(|status| matches!(status, Status::NotSimulated)),
        });
        format!("{document:#}\n").replace('\u{a0}', " ")
    }

    fn question(&self, question: Question, observation: &Observation<'_>) -> Value {
        let shortlist = observation.shortlist();
        let answers = observation.choices(question).into_iter().map(|(answer, meaning)| {
            let fits = |suspect: &&Suspect| is_possible(suspect) && shortlist.allows(suspect, answer);
            let causes: Value =
                self.diagnosis.suspects.iter().filter(fits).map(|suspect| suspect.failure.name).collect();
            json!({ "answer": answer.name(), "means": meaning, "causes": causes })
        });
        json!({
            "question": question.name(),
            "text": question.text(self.diagnosis.incident.symptom),
            "answers": answers.collect::<Value>(),
        })
    }

    fn observation(&self, observation: &Observation<'_>) -> Value {
        let first = if self.diagnosis.incident.symptom.is_outage() { Question::Lock } else { Question::Runs };
        let inspection = observation.inspection.as_ref();
        let recoveries = inspection.iter().flat_map(|inspection| &inspection.recoveries).map(|recovery| {
            let answers: Value = recovery.states.iter().map(|state| Answer::Lock(*state).name()).collect();
            let conditions = [BLOCKED_HOLDER, PRECONDITION];
            json!({
                "answers": answers,
                "precondition": if recovery.spares_holder { BLOCKED_HOLDER.to_owned() } else { conditions.join(" ") },
                "command": recovery.command,
                "effect": recovery.effect,
                "legend": recovery.legend,
            })
        });
        json!({
            "commands": inspection.map_or(&[][..], |inspection| &inspection.commands),
            "legend": inspection.map_or("", |inspection| &inspection.legend),
            "measured": inspection.is_some_and(|inspection| inspection.is_measured),
            "answers": self.question(first, observation)["answers"],
            "recoveries": recoveries.collect::<Value>(),
        })
    }

    fn cause(&self, suspect: &Suspect) -> Value {
        let text = CauseText { suspect, diagnosis: self.diagnosis };
        json!({
            "cause": suspect.failure.name,
            "explanation": text.explanation(),
            "confirmation": text.confirmation(),
            "fix": text.fix(),
            "known_bugs": suspect.failure.known_bugs(self.diagnosis.design.row().lock),
        })
    }

    fn reproduced(&self, suspect: &Suspect, run: &Reproduction) -> Value {
        let mut cause = self.cause(suspect);
        cause["mechanism"] = json!(suspect.mechanism().map(|mechanism| mechanism.name));
        cause["tested_changes"] = run.fixes.iter().map(tested_change).collect();
        cause["runs"] = json!(self.diagnosis.seeds);
        cause["runs_that_fit"] = json!(run.runs);
        cause["from_ns"] = json!(run.sighting.from_ns);
        cause["to_ns"] = json!(run.sighting.to_ns);
        cause["scenario"] = json!(run.scenario.source_with_overrides());
        cause["seed"] = json!(run.seed);
        cause
    }
}

fn is_possible(suspect: &Suspect) -> bool {
    !matches!(suspect.status, Status::RuledOut(_))
}

fn tested_change(fix: &Fix) -> Value {
    let (effect, outage_ns) = match fix.effect {
        Effect::Prevents => ("prevents", None),
        Effect::Shortens(ns) => ("shortens", Some(ns)),
        Effect::Protects => ("protects", None),
    };
    let changes: Value = fix.change.parts().iter().map(ToString::to_string).collect();
    json!({ "changes": changes, "effect": effect, "outage_ns": outage_ns })
}

fn misfit(suspect: &Suspect, misfit: Misfit) -> Value {
    let (reason, ns) = match misfit {
        Misfit::NeedsLonger(ns) => ("needs-longer", Some(ns)),
        Misfit::EndsSooner(ns) => ("ends-sooner", Some(ns)),
        Misfit::NeverEnds => ("never-ends", None),
    };
    json!({ "cause": suspect.failure.name, "reason": reason, "ns": ns })
}
