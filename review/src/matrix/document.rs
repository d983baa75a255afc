//! The matrix as JSON, schema 1. Fields are added, never renamed or reused. `docs/schemas/matrix.schema.json` describes
//! it.

use fencepost_input::shell::Program;
use fencepost_scenarios::definition::fault::families::{FAMILIES, Family};
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::output::json::{RowDocument, row_documents};
use fencepost_scenarios::verdict::{Basis, Claim};
use serde::Serialize;

use super::advice::ADVICE;
use super::{Cell, Cost, Evidence, Fit, Matrix, Search, best_fence};

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.matrix/2";

/// The JSON form of a matrix.
#[derive(Debug, Serialize)]
pub struct Document {
    schema: &'static str,
    version: &'static str,
    seeds: u64,
    interrupted: bool,
    locks: Vec<LockDocument>,
    advice: Vec<AdviceDocument>,
    rows: Vec<FaultRow>,
}

#[derive(Debug, Serialize)]
struct LockDocument {
    lock: &'static str,
    best_fence: &'static str,
    faults: Vec<CellDocument>,
    /// Empty if the client has no deadline check that can be turned off.
    faults_without_deadline_check: Vec<CellDocument>,
    inconclusive: bool,
    fails_without_fault: bool,
    fit_for_correctness: bool,
    fit_for_efficiency: bool,
    duplicates_per_fault: Option<f64>,
    acquire_p50_ms: Option<f64>,
    acquire_p99_ms: Option<f64>,
    round_trips: Option<u64>,
    fsyncs: Option<u64>,
    wait_after_death_ms: Option<u64>,
    wait_after_death_is_unbounded: bool,
}

#[derive(Debug, Serialize)]
struct CellDocument {
    fault: &'static str,
    result: &'static str,
    /// The sufficient fence, or `None` if no fence was needed or none helped.
    fence: Option<&'static str>,
    /// Whether the model has no anomaly with `fence`.
    proved: bool,
    /// Whether only the model shows that a weaker check fails or, if nothing is proved, that every check does.
    possible: bool,
    claim: Claim,
    basis: Basis,
    runs_searched: u64,
    evidence: Vec<Evidence>,
}

impl CellDocument {
    fn of(family: &Family, cell: Cell, search: Option<&Search>) -> CellDocument {
        let result = match cell {
            Cell::NotApplicable => "not-there",
            Cell::Held => "held",
            Cell::Fenced(_) => "fenced",
            Cell::Saved(_) => "saved",
            Cell::Failed => "failed",
            Cell::Unknown => "unknown",
        };
        let basis = search.map_or(Basis::Untested, |search| search.basis);
        CellDocument {
            fault: family.name,
            result,
            fence: cell.fence().map(fence_name),
            proved: matches!(cell, Cell::Held | Cell::Fenced(_) | Cell::Saved(_)),
            possible: search.is_some_and(Search::is_only_possible),
            claim: basis.claim(),
            basis,
            runs_searched: search.map_or(0, |search| search.runs),
            evidence: search.map(|search| search.evidence.clone()).unwrap_or_default(),
        }
    }
}

#[derive(Debug, Serialize)]
struct AdviceDocument {
    answer: &'static str,
    takes: &'static str,
    locks: &'static [&'static str],
    /// `None` if none of its locks was run.
    borne_out: Option<bool>,
}

#[derive(Debug, Serialize)]
struct FaultRow {
    fault: Option<&'static str>,
    scenario: String,
    #[serde(flatten)]
    row: RowDocument,
}

impl Document {
    /// Builds the document for a matrix.
    pub fn of(matrix: &Matrix, duplicates_max: u64, program: &Program) -> Self {
        let fits = matrix.fits();
        let lock = |(fit, cost): (&Fit, &Cost)| lock_document(matrix, fit, cost, duplicates_max);
        let advice = ADVICE.iter().map(|advice| {
            let evidence = advice.evidence(matrix);
            let is_borne_out = evidence.iter().all(|fit| advice.is_confirmed_by(fit, duplicates_max));
            AdviceDocument {
                answer: advice.use_case,
                takes: advice.recommendation,
                locks: advice.locks,
                borne_out: (!evidence.is_empty()).then_some(is_borne_out),
            }
        });
        let rows = matrix.parts.iter().flat_map(|finished| {
            row_documents(&finished.part.scenario, &finished.results, program).into_iter().map(|row| {
                FaultRow {
                    fault: finished.part.family.map(|family| family.name),
                    scenario: finished.part.scenario.name.clone(),
                    row,
                }
            })
        });
        Document {
            schema: SCHEMA,
            version: env!("CARGO_PKG_VERSION"),
            seeds: matrix.seeds,
            interrupted: matrix.interrupted,
            locks: fits.iter().zip(&matrix.costs).map(lock).collect(),
            advice: advice.collect(),
            rows: rows.collect(),
        }
    }

    /// Serializes the document, with a trailing newline.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("plain data with string keys") + "\n"
    }
}

fn lock_document(matrix: &Matrix, fit: &Fit, cost: &Cost, duplicates_max: u64) -> LockDocument {
    let ms = |ns: Option<u64>| ns.map(|ns| ns as f64 / 1e6);
    let cell = |(family, cell): (&Family, &Cell)| {
        CellDocument::of(family, *cell, matrix.search(fit.lock, family, false))
    };
    let unchecked = FAMILIES.iter().filter_map(|family| matrix.search(fit.lock, family, true));
    LockDocument {
        lock: fit.lock.name,
        best_fence: fence_name(best_fence(fit.lock)),
        faults: FAMILIES.iter().zip(&fit.cells).map(cell).collect(),
        faults_without_deadline_check: unchecked
            .map(|search| CellDocument::of(search.family, search.cell, Some(search)))
            .collect(),
        fails_without_fault: fit.fails_without_fault(),
        inconclusive: fit.is_inconclusive(),
        fit_for_correctness: fit.is_for_correctness(),
        fit_for_efficiency: fit.is_for_efficiency(duplicates_max),
        duplicates_per_fault: fit.duplicates.filter(|rate| rate.is_finite()),
        acquire_p50_ms: ms(cost.acquire_p50_ns),
        acquire_p99_ms: ms(cost.acquire_p99_ns),
        round_trips: cost.round_trips,
        fsyncs: cost.fsyncs,
        wait_after_death_ms: cost.after_death_ns.filter(|ns| *ns != Cost::UNBOUNDED).map(|ns| ns / 1_000_000),
        wait_after_death_is_unbounded: cost.after_death_ns == Some(Cost::UNBOUNDED),
    }
}
