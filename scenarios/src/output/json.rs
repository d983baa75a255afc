//! Writes the results of a scenario as JSON, for `--json`.
//!
//! Fields are added, never renamed or reused. The output contains no wall time or machine details: the same
//! scenario and seeds give identical bytes at any thread count, except that `reproduce` names the program as it was
//! started. Only a measurement on real servers differs from run to run.
//! `docs/schemas/scenario.schema.json` describes the format.

use std::collections::BTreeMap;

use fencepost_checker::Digest;
use fencepost_checker::analysis::Contract;
use fencepost_checker::finding::Assumptions;
use fencepost_checker::history::{CheckDepth, RetryPolicy};
use fencepost_input::shell::Program;
use fencepost_models::catalogue::RETRIES;
use fencepost_reports::exit::Exit;
use fencepost_reports::interval::Interval;
use fencepost_reports::verdict::Verdict;
use fencepost_sim::EngineKind;
use serde::Serialize;

use crate::definition::expectation::{Count, Measure, Party};
use crate::definition::fault::Template;
use crate::definition::fault::strike::Strikes;
use crate::definition::fault::telling::in_words;
use crate::definition::fence_names::fence_name;
use crate::definition::measurement::Measurement;
use crate::definition::parameters::{Parameter, Parameters};
use crate::definition::scenario::Scenario;
use crate::execution::row::{Example, LinearizabilityTally, RowResult};
use crate::execution::runner::Results;
use crate::output::command_line;
use crate::verdict::judge::{ExpectationSource, Failure};
use crate::verdict::{Basis, Claim, Verdicts};

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.scenario/2";

/// The results of one scenario.
#[derive(Debug, Serialize)]
pub struct Document<'a> {
    schema: &'static str,
    version: &'static str,
    engine: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    live: Option<&'a Measurement>,
    scenario: ScenarioDocument<'a>,
    seeds: SeedRange,
    interrupted: bool,
    rows: Vec<RowDocument>,
    expectations: Expectations,
    exit_code: u8,
}

#[derive(Debug, Serialize)]
struct ScenarioDocument<'a> {
    name: &'a str,
    digest: Digest,
    parameters: &'a Parameters,
}

#[derive(Debug, Serialize)]
struct SeedRange {
    first: u64,
    count: u64,
}

/// A row of a scenario.
#[derive(Debug, Serialize)]
pub struct RowDocument {
    lock: &'static str,
    fence: &'static str,
    workload: &'static str,
    client: Client,
    seeds: u64,
    violating_seeds: u64,
    first_violating_seed: Option<u64>,
    grants: u64,
    operations: u64,
    jobs_planned: u64,
    faults: Vec<FaultDocument>,
    #[serde(flatten)]
    totals: BTreeMap<&'static str, u64>,
    double_holder_ms: u64,
    double_grant_ms: u64,
    acquiring_ms: u64,
    releasing_ms: u64,
    all_workers_ms: u64,
    max_holders: u32,
    cut_off: u64,
    acquire_ms: Quantiles,
    #[serde(flatten)]
    availability: BTreeMap<&'static str, u64>,
    lower_bounds: Vec<&'static str>,
    uncontended_runs: u64,
    seeds_with: BTreeMap<&'static str, u64>,
    ci95: BTreeMap<&'static str, Interval>,
    contract: Contract,
    verdicts: Properties,
    claim: Claim,
    basis: Basis,
    inconclusive: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault_too_small: Option<String>,
    control: bool,
    linearizability: LinearizabilityTally,
    /// The parameters in which the lock's setup differs from the scenario.
    parameters: BTreeMap<String, String>,
    blame: BTreeMap<&'static str, u64>,
    broken_assumptions: Assumptions,
    digest: Digest,
    reproduce: Option<String>,
}

#[derive(Debug, Serialize)]
struct FaultDocument {
    fault: String,
    applies: bool,
    runs_struck: u64,
}

#[derive(Debug, Serialize)]
struct Client {
    check: CheckDepth,
    renew: bool,
    retry: RetryPolicy,
}

#[derive(Debug, Serialize)]
struct Quantiles {
    p50: Option<f64>,
    p99: Option<f64>,
}

#[derive(Debug, Serialize)]
struct Properties {
    exclusion: Verdict,
    data: Verdict,
    liveness: Verdict,
}

#[derive(Debug, Serialize)]
struct Expectations {
    judged: bool,
    failed: Vec<FailedDocument>,
    undecided: Vec<FailedDocument>,
}

#[derive(Debug, Serialize)]
struct FailedDocument {
    lock: &'static str,
    fence: &'static str,
    workload: &'static str,
    count: String,
    expected: String,
    found: String,
    required: bool,
}

/// Builds the document for a scenario's results. `judged` is `true` if its expectations were evaluated.
pub fn document<'a>(
    scenario: &'a Scenario,
    results: &Results,
    judged: bool,
    failures: &[Failure],
    exit: Exit,
    program: &Program,
) -> Document<'a> {
    Document {
        schema: SCHEMA,
        version: env!("CARGO_PKG_VERSION"),
        engine: if scenario.measurement().is_some() { "live" } else { EngineKind::default().name() },
        live: scenario.measurement(),
        scenario: ScenarioDocument {
            name: &scenario.name,
            digest: Digest::of(scenario.source_with_overrides().as_bytes()),
            parameters: &scenario.parameters,
        },
        seeds: SeedRange { first: results.first_seed, count: results.seeds() },
        interrupted: results.interrupted,
        rows: row_documents(scenario, results, program),
        expectations: Expectations {
            judged,
            failed: failures.iter().filter(|failure| failure.is_broken).map(failed_document).collect(),
            undecided: failures.iter().filter(|failure| !failure.is_broken).map(failed_document).collect(),
        },
        exit_code: exit.code(),
    }
}

impl Document<'_> {
    /// Serializes the document, with a trailing newline.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("plain data with string keys") + "\n"
    }
}

/// Returns the retry policy for unanswered writes.
fn retry(parameters: &Parameters) -> RetryPolicy {
    let written = parameters.get("retry_writes").expect("every known parameter has a value");
    // The value of a parameter with named choices is the index of the choice.
    let (_, policy) = RETRIES[written.span.low as usize];
    policy
}

/// Returns the JSON form of each row.
pub fn row_documents(scenario: &Scenario, results: &Results, program: &Program) -> Vec<RowDocument> {
    let verdicts = Verdicts::of(scenario, results);
    results.rows.iter().map(|row| row_document(scenario, row, verdicts.basis(row.row), program)).collect()
}

fn row_document(scenario: &Scenario, row: &RowResult, basis: Basis, program: &Program) -> RowDocument {
    let by_count = |value: &dyn Fn(Count) -> u64| {
        Count::ALL.iter().map(|count| (count.name(), value(*count))).collect::<BTreeMap<_, _>>()
    };
    let milliseconds = |quantile| row.acquire_quantile_ns(quantile).map(|ns| ns as f64 / 1e6);
    let parameters = scenario.parameters_of(row.row.lock);
    let differs =
        |own: &&Parameter| scenario.parameters.get(&own.name).is_none_or(|common| common.span != own.span);
    let readings =
        || Measure::ALL.iter().filter_map(|&measure| Some((measure.name(), row.measure(measure)?)));
    let config = scenario.run_config(row.row, 0);
    let [acquiring_ns, releasing_ns] = row.lock_ns;
    // A seed does not reproduce a run on real servers, so that can be replayed only if it was saved.
    let can_replay = scenario.measurement().is_none_or(|measurement| measurement.saved_in.is_some());
    RowDocument {
        lock: row.row.lock.name,
        fence: fence_name(row.row.fence),
        workload: row.row.workload.name,
        client: Client {
            check: config.check(),
            renew: config.renew_every().is_some(),
            retry: retry(parameters),
        },
        seeds: row.seeds,
        violating_seeds: row.violating_seeds,
        first_violating_seed: row.first_violating_seed,
        grants: row.grants,
        operations: row.operations,
        jobs_planned: row.planned_jobs,
        faults: scenario.faults_of(row.row.lock).iter().zip(&row.faults).map(fault_document).collect(),
        totals: by_count(&|count| row.tally(count).total),
        double_holder_ms: row.double_holder_ns / 1_000_000,
        double_grant_ms: row.double_grant_ns / 1_000_000,
        acquiring_ms: acquiring_ns / 1_000_000,
        releasing_ms: releasing_ns / 1_000_000,
        all_workers_ms: row.all_workers_ns / 1_000_000,
        max_holders: row.max_holders,
        cut_off: row.timed_out,
        acquire_ms: Quantiles { p50: milliseconds(0.50), p99: milliseconds(0.99) },
        availability: readings().map(|(name, reading)| (name, reading.value)).collect(),
        lower_bounds: readings()
            .filter(|(_, reading)| reading.is_lower_bound)
            .map(|(name, _)| name)
            .collect(),
        uncontended_runs: row.uncontended_runs(),
        seeds_with: by_count(&|count| row.tally(count).seeds),
        ci95: Count::ALL.iter().map(|count| (count.name(), row.interval(*count))).collect(),
        contract: row.contract,
        claim: basis.claim(),
        basis,
        verdicts: Properties { exclusion: row.exclusion(), data: row.data(), liveness: row.liveness() },
        inconclusive: row.inconclusive_reason(scenario),
        fault_too_small: row.small_fault_note().map(str::to_owned),
        control: scenario.is_control(row.row.lock),
        linearizability: row.linearizability,
        parameters: parameters
            .iter()
            .filter(differs)
            .map(|parameter| (parameter.name.clone(), parameter.written.clone()))
            .collect(),
        blame: Party::ALL.iter().map(|party| (party.name(), row.blamed_seeds(*party))).collect(),
        broken_assumptions: row.assumptions,
        digest: row.digest(),
        reproduce: row
            .first_violating_seed
            .filter(|_| can_replay)
            .map(|seed| command_line::replay(program, scenario, row.row, Example::of(seed))),
    }
}

fn fault_document((fault, strikes): (&Template, &Strikes)) -> FaultDocument {
    FaultDocument { fault: in_words(fault), applies: strikes.applies, runs_struck: strikes.runs }
}

fn failed_document(failure: &Failure) -> FailedDocument {
    FailedDocument {
        lock: failure.row.lock.name,
        fence: fence_name(failure.row.fence),
        workload: failure.row.workload.name,
        count: failure.key.clone(),
        expected: failure.expected.clone(),
        found: failure.found.clone(),
        required: failure.by == ExpectationSource::Requirement,
    }
}
