//! The result of a hunt, which is also its checkpoint. `docs/schemas/hunt.schema.json` describes the JSON form, in
//! which fields are added, never renamed or reused.

use std::collections::BTreeMap;

use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::fence_names::current_fence_name;
use fencepost_scenarios::output::build::Build;
use fencepost_scenarios::output::saved::MODEL_REVISION;
use fencepost_scenarios::verdict::Claim;
use fencepost_scenarios::verdict::nature::Nature;
use serde::{Deserialize, Serialize};

use super::{Counterexample, HuntError, Property};
use crate::hunt::verdict::SearchResult;
use crate::shard::Shard;

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.hunt/2";

/// The length of a search. Shrinking comes on top.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Budget {
    /// This many trials, over all shards together. A trial is one run, and a few variations after a near miss.
    Trials(u64),
    /// This much wall time, for each shard and each resumption.
    Milliseconds(u64),
}

/// The findings and coverage of a hunt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub(super) schema: String,
    pub(super) version: String,
    pub(super) model_revision: u32,
    #[serde(default, skip_serializing_if = "Build::is_absent")]
    pub(super) build: Build,
    /// The subject and fault model.
    pub settings: Settings,
    /// A digest of a sample of the runs, which differs if the generator or a custom model does.
    pub(super) fingerprint: String,
    /// The length of the search.
    pub budget: Budget,
    /// The part of the trials that this report covers.
    pub shard: Shard,
    /// Whether the budget was used up and every finding shrunk.
    pub complete: bool,
    /// Every trial of the shard below this number is included, and no other. `None` after merging timed shards.
    pub next_trial: Option<u64>,
    /// The runs and faults that were tried.
    pub coverage: Coverage,
    /// One finding per anomaly, cause and nature: first the client's defects, then other defects, each in order of
    /// discovery.
    pub findings: Vec<Finding>,
}

/// The subject and fault model of a hunt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The lock or library.
    pub lock: String,
    /// The fence mode.
    pub fence: String,
    /// The workload.
    pub workload: String,
    /// The property under test.
    pub property: Property,
    /// Whether inherent failures are left out.
    #[serde(default)]
    pub defects_only: bool,
    /// The allowed kinds of fault.
    pub faults: Vec<String>,
    /// The limit on the faults of one run.
    pub max_faults: usize,
    /// The values from the scenario and from `--set`. Those in `varied` are starting values.
    pub parameters: BTreeMap<String, String>,
    /// The parameters that the search varies.
    pub varied: Vec<String>,
    /// The scenario's faults on which the search builds, as drawn for seed 0.
    pub scripted_faults: Vec<String>,
    /// Descriptions of what the search leaves out.
    pub excluded: Vec<String>,
}

/// The extent of a search. A run is *judged* if a fault fired and the run could have shown a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// The number of trials.
    pub trials: u64,
    /// The number of runs, without those for shrinking.
    pub runs: u64,
    /// The number of judged runs.
    pub runs_judged: u64,
    /// The number of runs with an inherent failure that a hunt for defects left out.
    #[serde(default)]
    pub runs_inherent: u64,
    /// The size of the whole systematic pass.
    pub placements: u64,
    /// The number of placements with a fault at a request or a response.
    #[serde(default)]
    pub placements_at_messages: u64,
    /// The number of placements that were run.
    pub placements_tried: u64,
    /// The number of placements whose run was judged.
    pub placements_judged: u64,
    /// For each kind that has a target, the number of faults that fired in judged runs.
    pub faults_fired: BTreeMap<String, u64>,
}

/// The runs that share an anomaly, a root cause and a nature.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The anomaly, such as `lost debit`.
    pub anomaly: String,
    /// The blamed party and its error.
    pub cause: String,
    /// Whether a correct lock would avoid it. `None` for an internal error, and in the result of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nature: Option<Nature>,
    /// The number of such runs.
    pub runs: u64,
    /// The 0-based number of the first trial with such a run.
    pub first_trial: u64,
    /// The run from which the counterexample comes.
    pub(super) origin: Origin,
    /// A scenario that reproduces the finding.
    pub counterexample: Counterexample,
}

/// A failing run. The least one of a group is shrunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Origin {
    /// Whether the lock's corrected version fails too, so that the run does not show the lock's own defect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared: bool,
    pub faults: usize,
    pub trial: u64,
}

impl Finding {
    /// Returns the 0-based number of the trial from which the counterexample comes.
    pub fn source_trial(&self) -> u64 {
        self.origin.trial
    }

    pub(super) fn group(&self) -> (&str, &str, Option<Nature>) {
        (&self.anomaly, &self.cause, self.nature)
    }
}

impl Report {
    /// Reads the JSON form.
    ///
    /// # Errors
    /// Fails if the text is not the result of a hunt.
    pub fn parse(text: &str) -> Result<Report, HuntError> {
        let invalid =
            |why: String| HuntError::Invalid(format!("this is not the output of `hunt --json`: {why}"));
        let report: Report = serde_json::from_str(text).map_err(|error| invalid(error.to_string()))?;
        match report.schema.as_str() {
            // The first version differs only in the names of fences.
            SCHEMA | "fencepost.hunt/1" => {
                let fence = current_fence_name(&report.settings.fence).to_owned();
                Ok(Report {
                    schema: SCHEMA.to_owned(),
                    settings: Settings { fence, ..report.settings },
                    ..report
                })
            }
            other => Err(invalid(format!("its schema is {other:?}, not {SCHEMA:?}"))),
        }
    }

    /// Returns the JSON form, with a trailing newline.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(&self.document()).expect("plain data with string keys") + "\n"
    }

    /// Adds the claim. It follows from the other fields, so reading a report ignores it.
    pub(crate) fn document(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct Document<'a> {
            #[serde(flatten)]
            report: &'a Report,
            claim: &'static str,
        }
        Document { report: self, claim: self.claim().name() }
    }

    /// Returns the revision of the models that ran the hunt, or `None` if it is the current one.
    pub fn other_revision(&self) -> Option<u32> {
        Some(self.model_revision).filter(|revision| *revision != MODEL_REVISION)
    }

    /// Returns the exit status.
    pub fn exit(&self) -> Exit {
        self.result().exit()
    }

    fn result(&self) -> SearchResult {
        let internal_errors =
            self.findings.iter().filter(|finding| finding.counterexample.error.is_some()).count();
        SearchResult {
            is_complete: self.complete,
            violations: self.findings.len() - internal_errors,
            internal_errors,
            runs_judged: self.coverage.runs_judged,
        }
    }

    /// Returns `true` if the search has completed its systematic pass.
    pub fn is_thorough(&self) -> bool {
        self.coverage.placements_tried >= self.coverage.placements
    }

    /// Returns the claim that the search supports. A search alone never shows that a design withstands a fault.
    pub fn claim(&self) -> Claim {
        self.result().claim()
    }

    /// Returns the name under which a finding is saved. It stays the same in a longer search.
    pub fn file_name(&self, finding: &Finding) -> String {
        let Settings { lock, fence, workload, .. } = &self.settings;
        // A cause that lies outside the client can occur with either nature.
        let is_marked = finding.nature == Some(Nature::Defect) && !finding.blames_client();
        let cause = format!("{workload} {}{}", finding.cause, if is_marked { " defect" } else { "" });
        let cause = fencepost_checker::Digest::of(cause.as_bytes()).to_string();
        let stem = format!("{lock}-{fence}-{}-{}", finding.anomaly, &cause[..6]);
        stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-") + ".toml"
    }

    pub(super) fn sort_findings(&mut self) {
        // A defect that names its culprit says more than the guarantee that it breaks.
        let rank = |finding: &Finding| {
            let is_unblamed = finding.nature == Some(Nature::Defect) && !finding.blames_client();
            (finding.nature == Some(Nature::Inherent), is_unblamed, finding.first_trial)
        };
        self.findings.sort_by(|a, b| (rank(a), a.group()).cmp(&(rank(b), b.group())));
    }
}
