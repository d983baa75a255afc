//! Judges a hunt as a whole: its exit status and its claim about data safety.
//!
//! A hunt that finds nothing claims at most `NoneSeen`, because a search of some schedules rules nothing out.

use fencepost_reports::exit::Exit;
use fencepost_scenarios::verdict::Claim;

/// The facts from which the result of a hunt follows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchResult {
    /// Whether the budget was used up and every finding shrunk.
    pub is_complete: bool,
    /// The number of findings that are violations by the lock under test.
    pub violations: usize,
    /// The number of findings that are errors in a model.
    pub internal_errors: usize,
    /// The number of runs in which a fault fired, and which could have shown a violation.
    pub runs_judged: u64,
}

impl SearchResult {
    /// Returns the exit status. A hunt in which no run could have shown a violation is inconclusive.
    pub fn exit(self) -> Exit {
        match self {
            SearchResult { is_complete: false, .. } => Exit::Interrupted,
            SearchResult { internal_errors: 1.., .. } => Exit::InternalError,
            SearchResult { violations: 1.., .. } => Exit::Safety,
            SearchResult { runs_judged: 0, .. } => Exit::Inconclusive,
            _ => Exit::AsExpected,
        }
    }

    /// Returns the claim about data safety. After an internal error, a clean hunt counts as not tested.
    pub fn claim(self) -> Claim {
        Claim::of_search(self.violations, self.internal_errors == 0 && self.runs_judged > 0)
    }
}
