//! Counts the verdicts of the linearizability checker over the runs of a row.
//!
//! That checker sees only the clients' operations, and cross-checks the contract checker. A disagreement between
//! the two is recorded here.

use fencepost_checker::linearizability::{Linearizability, Verdict, disagreement};
use serde::Serialize;

use super::seed::SeedResult;

/// The number of runs with each verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LinearizabilityCounts {
    /// Linearizable runs.
    pub ok: u64,
    /// Runs that are not linearizable.
    pub illegal: u64,
    /// Runs without a verdict.
    pub unknown: u64,
}

/// The linearizability results of one row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LinearizabilityTally {
    /// Lock and ledger together.
    #[serde(flatten)]
    pub overall: LinearizabilityCounts,
    /// The lock operations alone.
    pub lock: LinearizabilityCounts,
    /// The ledger operations alone.
    pub ledger: LinearizabilityCounts,
    /// The first seed on which the two checkers disagree, with the implication that it violates.
    #[serde(skip)]
    pub first_disagreement: Option<(u64, &'static str)>,
}

impl LinearizabilityCounts {
    fn add(&mut self, verdict: Verdict) {
        match verdict {
            Verdict::Ok => self.ok += 1,
            Verdict::Illegal => self.illegal += 1,
            _ => self.unknown += 1,
        }
    }
}

impl LinearizabilityTally {
    pub(super) fn add(&mut self, run: &SeedResult, result: Linearizability) {
        self.overall.add(result.overall());
        self.lock.add(result.lock);
        self.ledger.add(result.ledger);
        if let Some(implication) = disagreement(result, &run.analysis) {
            self.first_disagreement.get_or_insert((run.seed, implication));
        }
    }
}
