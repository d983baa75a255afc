//! Joins the reports of a sharded hunt.

use std::cmp::Reverse;

use fencepost_models::catalogue;
use fencepost_scenarios::output::build::Build;
use serde_json::{Value, json};

use super::{Budget, HuntError, Report};
use crate::shard::{Shard, one_of_each};

/// Merges reports, each with the name of its file, in any order. Of a repeated shard, the furthest is used.
///
/// # Errors
/// Fails if the reports come from different hunts, or if a shard is missing or unfinished.
pub fn merge(mut reports: Vec<(String, Report)>) -> Result<Report, HuntError> {
    for pair in reports.windows(2) {
        let ((name, one), (other_name, other)) = (&pair[0], &pair[1]);
        let budgets = || {
            let [own, others] = [one.budget, other.budget].map(flag);
            (own != others).then(|| format!("one has {own} and the other {others}"))
        };
        if let Some(difference) = one.difference(other).or_else(budgets) {
            return Err(HuntError::Invalid(format!(
                "{name} and {other_name} come from different hunts: {difference}\n\
                 run every shard with the same build and flags"
            )));
        }
    }
    // Of a repeated shard, `one_of_each` keeps the first report.
    reports.sort_by_key(|(_, report)| Reverse((report.coverage.runs, report.complete)));
    let reports = one_of_each(reports, |(_, report)| report.shard)?;
    if let Some((name, report)) = reports.iter().find(|(_, report)| !report.complete) {
        let hint = "run its command again with --resume";
        return Err(HuntError::Invalid(format!("{name}: shard {} is unfinished\n{hint}", report.shard)));
    }
    let reports = reports.into_iter().map(|(_, report)| report);
    Ok(reports.reduce(Report::joined).expect("a complete set has a shard"))
}

/// Returns the command-line flag that sets a budget.
fn flag(budget: Budget) -> String {
    match budget {
        Budget::Trials(trials) => format!("--seeds {trials}"),
        Budget::Milliseconds(ms) => format!("--for {ms}ms"),
    }
}

/// Describes the first difference between two values. Of a list or table, it names one item.
fn differ(key: &str, one: &Value, other: &Value) -> Option<String> {
    match (one, other) {
        _ if one == other => None,
        (Value::Object(own), Value::Object(others)) => {
            own.keys().chain(others.keys()).find_map(|key| differ(key, &one[key], &other[key]))
        }
        (Value::Array(own), Value::Array(others)) => {
            let unshared =
                own.iter().chain(others).find(|item| !own.contains(item) || !others.contains(item));
            Some(match unshared {
                Some(item) => format!("only one has {item} in `{key}`"),
                None => format!("their `{key}` differ"),
            })
        }
        (Value::Null, value) | (value, Value::Null) => Some(format!("only one sets `{key}`, to {value}")),
        _ => Some(format!("`{key}` is {one} in one and {other} in the other")),
    }
}

impl Report {
    /// Returns `true` if the lock is a custom one whose code may differ from that in this program.
    pub fn is_from_other_build(&self) -> bool {
        Build::of(catalogue::lock(&self.settings.lock)).conflict(&self.build).is_some()
    }

    /// Describes a difference that keeps the runs of two reports from being combined, if there is one.
    pub(super) fn difference(&self, other: &Report) -> Option<String> {
        let (own, others) = (json!(self.settings), json!(other.settings));
        // `excluded` follows from most other settings, which name a difference more clearly.
        let mut keys =
            own.as_object()?.keys().map(String::as_str).filter(|key| *key != "excluded").chain(["excluded"]);
        // The version may differ: the revision and the fingerprint decide whether two builds search alike.
        differ("model_revision", &json!(self.model_revision), &json!(other.model_revision))
            .or_else(|| keys.find_map(|key| differ(key, &own[key], &others[key])))
            .or_else(|| self.build.conflict(&other.build).map(str::to_owned))
            .or_else(|| differ("fingerprint", &json!(self.fingerprint), &json!(other.fingerprint)))
    }

    /// Adds the coverage and findings of another shard.
    fn joined(mut self, other: Report) -> Report {
        let add = |sum: &mut u64, more: u64| *sum = sum.saturating_add(more);
        add(&mut self.coverage.trials, other.coverage.trials);
        add(&mut self.coverage.runs, other.coverage.runs);
        add(&mut self.coverage.runs_judged, other.coverage.runs_judged);
        add(&mut self.coverage.runs_inherent, other.coverage.runs_inherent);
        add(&mut self.coverage.placements_tried, other.coverage.placements_tried);
        add(&mut self.coverage.placements_judged, other.coverage.placements_judged);
        for (kind, fired) in other.coverage.faults_fired {
            add(self.coverage.faults_fired.entry(kind).or_default(), fired);
        }
        for finding in other.findings {
            let Some(own) = self.findings.iter_mut().find(|own| own.group() == finding.group()) else {
                self.findings.push(finding);
                continue;
            };
            add(&mut own.runs, finding.runs);
            own.first_trial = own.first_trial.min(finding.first_trial);
            // An unsharded hunt also keeps the least origin, so both end with the same counterexample.
            if finding.origin < own.origin {
                (own.origin, own.counterexample) = (finding.origin, finding.counterexample);
            }
        }
        self.sort_findings();
        // Timed shards stop at different trials, so their union has gaps and no single point to resume from.
        let next_trial = self.next_trial.filter(|_| matches!(self.budget, Budget::Trials(_)));
        Report { shard: Shard::WHOLE, next_trial, ..self }
    }
}
