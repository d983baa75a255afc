//! Judges a hunt as a whole.

use super::Claim;
use crate::execution::exit::Exit;

/// The facts from which the result of a hunt follows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchResult {
    /// Whether the budget was used up and every finding shrunk.
    pub is_complete: bool,
    /// The findings that are violations by the subject.
    pub violations: usize,
    /// The findings that are errors in a model.
    pub internal_errors: usize,
    /// The runs in which a fault fired, and which could have shown a violation.
    pub runs_judged: u64,
}

impl SearchResult {
    pub fn exit(self) -> Exit {
        match self {
            SearchResult { is_complete: false, .. } => Exit::Interrupted,
            SearchResult { internal_errors: 1.., .. } => Exit::OurFault,
            SearchResult { violations: 1.., .. } => Exit::Safety,
            SearchResult { runs_judged: 0, .. } => Exit::Inconclusive,
            _ => Exit::AsExpected,
        }
    }

    pub fn claim(self) -> Claim {
        Claim::of_search(self.violations, self.internal_errors == 0 && self.runs_judged > 0)
    }
}
