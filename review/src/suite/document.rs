//! The results of a suite as JSON, schema 1. Its rules are those of [`fencepost_scenarios::output::json`];
//! `docs/schemas/suite.schema.json` describes it.

use fencepost_models::catalogue;
use fencepost_scenarios::output::build::Build;
use fencepost_scenarios::output::json;
use fencepost_scenarios::output::saved::MODEL_REVISION;
use fencepost_sim::EngineKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{DesignOutcome, Outcome, Part, Report, Status, Whole};
use crate::shard::Shard;

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.suite/2";
/// The schemas whose shards merge. They differ only in the names of fences, which a merge copies.
pub const SHARD_SCHEMAS: [&str; 2] = ["fencepost.suite/1", SCHEMA];

/// The results of all scenarios.
#[derive(Debug, Serialize)]
pub struct Document<'a>(Fields<json::Document<'a>, Value>);

/// The fields of a document whose scenarios and designs have the representations `S` and `D`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "S: Deserialize<'de>, D: Deserialize<'de>"))]
pub(super) struct Fields<S, D = S> {
    pub schema: String,
    pub version: String,
    pub engine: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seeds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<ShardDocument>,
    pub scenarios: Vec<S>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub designs: Vec<D>,
    pub errors: Vec<ErrorDocument>,
    pub passed: usize,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reproduced: Vec<String>,
    pub failed: usize,
    pub inconclusive: usize,
    pub not_judged: usize,
    pub interrupted: bool,
    pub exit_code: u8,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ErrorDocument {
    file: String,
    message: String,
}

/// The place of a shard's results in the whole suite.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ShardDocument {
    pub part: Shard,
    pub model_revision: u32,
    #[serde(default, skip_serializing_if = "Build::is_absent")]
    pub build: Build,
    /// The digest of the whole suite's files.
    pub inputs: String,
    /// The position in the suite of each item of `scenarios`.
    pub scenarios: Vec<u64>,
    /// The position in the suite of each item of `designs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub designs: Vec<u64>,
    /// The position in the suite of each item of `errors`.
    pub errors: Vec<u64>,
    /// The files that did not pass.
    pub not_passed: Vec<String>,
}

impl<S: Serialize, D: Serialize> Fields<S, D> {
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("plain data with string keys") + "\n"
    }
}

impl<'a> Document<'a> {
    /// Builds the document for a suite.
    pub fn of(report: &'a Report) -> Document<'a> {
        Document::of_whole(report.with(&[]), None)
    }

    /// Builds the document for one shard of a suite.
    pub fn of_part(report: &'a Report, part: &Part) -> Document<'a> {
        Document::of_whole(report.with(&[]), Some(part))
    }

    /// Builds the document for a suite with designs, or for one shard of it.
    pub fn of_whole(whole: Whole<'a>, part: Option<&Part>) -> Document<'a> {
        let Whole { report, designs } = whole;
        let scenario = |outcome: &'a Outcome| {
            let verdict = outcome.verdict.as_ref().ok()?;
            let judged = verdict.not_judged.is_none();
            let (scenario, results) = (&verdict.scenario, &verdict.results);
            Some(json::document(scenario, results, judged, &verdict.failures, verdict.exit, &report.program))
        };
        let errors = |outcome: &'a Outcome| {
            outcome.errors().into_iter().map(|message| ErrorDocument { file: outcome.file.clone(), message })
        };
        let design = |outcome: &DesignOutcome| {
            let mut document = serde_json::to_value(outcome.review.as_ref().ok()?).expect("plain data");
            document["exit_code"] = outcome.exit.code().into();
            Some(document)
        };
        let design_error = |outcome: &DesignOutcome| {
            Some(ErrorDocument {
                file: outcome.file.clone(),
                message: outcome.review.as_ref().err()?.clone(),
            })
        };
        // `failed` has always included inconclusive scenarios, and a field never changes its meaning.
        let inconclusive = whole.count(Status::Inconclusive);
        Document(Fields {
            schema: SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            engine: EngineKind::default().name().to_owned(),
            seeds: report.seeds,
            shard: part.map(|part| shard_document(whole, part)),
            scenarios: report.outcomes.iter().filter_map(scenario).collect(),
            designs: designs.iter().filter_map(design).collect(),
            errors: report
                .outcomes
                .iter()
                .flat_map(errors)
                .chain(designs.iter().filter_map(design_error))
                .collect(),
            passed: whole.count(Status::Passed),
            reproduced: report.reproduced(),
            failed: whole.count(Status::Failed) + inconclusive,
            inconclusive,
            not_judged: whole.count(Status::NotJudged),
            interrupted: whole.count(Status::Unfinished) > 0,
            exit_code: whole.exit().code(),
        })
    }

    /// Serializes the document, with a trailing newline.
    pub fn text(&self) -> String {
        self.0.text()
    }
}

fn shard_document(Whole { report, designs }: Whole<'_>, part: &Part) -> ShardDocument {
    let scenarios = || part.positions.iter().copied().zip(&report.outcomes);
    let reviewed = |is_ok: bool| {
        let all = part.design_positions.iter().copied().zip(designs);
        all.filter(move |(_, outcome)| outcome.review.is_ok() == is_ok).map(|(position, _)| position)
    };
    let errors = scenarios().flat_map(|(position, outcome)| vec![position; outcome.errors().len()]);
    let statuses = report.outcomes.iter().map(|outcome| (&outcome.file, outcome.status()));
    let statuses = statuses.chain(designs.iter().map(|outcome| (&outcome.file, outcome.status())));
    ShardDocument {
        part: part.shard,
        model_revision: MODEL_REVISION,
        build: Build::of(catalogue::locks()),
        inputs: part.inputs.to_string(),
        scenarios: scenarios()
            .filter(|(_, outcome)| outcome.verdict.is_ok())
            .map(|(position, _)| position)
            .collect(),
        designs: reviewed(true).collect(),
        errors: errors.chain(reviewed(false)).collect(),
        not_passed: statuses
            .filter(|(_, status)| *status != Status::Passed)
            .map(|(file, _)| file.clone())
            .collect(),
    }
}
