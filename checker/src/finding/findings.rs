//! Collects the findings of a history.
//!
//! Every finding is counted and blamed, but only the first ones are stored. The first unexplained finding is
//! stored even if the limit has been reached.

use crate::finding::{Assumption, Assumptions, Blame, BlameSet, Finding};

/// Maximum number of findings stored in full.
const MAX_STORED: usize = 1000;

/// The findings collected so far.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) kept: Vec<Finding>,
    pub(crate) total: u64,
    pub(crate) blame: BlameSet,
    pub(crate) assumptions: Assumptions,
}

impl Findings {
    pub(crate) fn add(&mut self, finding: Finding) {
        self.total += 1;
        let is_first_unexplained = finding.blame == Blame::Unexplained && !self.blame.unexplained;
        self.blame.insert(finding.blame);
        if let Some(assumption) = finding.assumption {
            self.assumptions.insert(assumption);
        }
        if self.kept.len() < MAX_STORED || is_first_unexplained {
            self.kept.push(finding);
        }
    }

    /// Records a violated assumption that is not tied to a finding.
    pub(crate) fn assume(&mut self, assumption: Assumption) {
        self.assumptions.insert(assumption);
    }

    /// Sorts the stored findings by time.
    pub(crate) fn sort(&mut self) {
        self.kept.sort_by_key(|finding| (finding.time_ns, finding.index, finding.kind, finding.debit));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::FindingKind;

    fn finding(blame: Blame) -> Finding {
        Finding {
            kind: FindingKind::Overlap,
            time_ns: 0,
            index: 0,
            lock: None,
            resource: None,
            older: None,
            newer: None,
            debit: None,
            rule: 8,
            blame,
            also: Vec::new(),
            assumption: None,
            dormant: false,
        }
    }

    #[test]
    fn the_first_unexplained_finding_is_always_stored() {
        let mut findings = Findings::default();
        (0..2 * MAX_STORED).for_each(|_| findings.add(finding(Blame::Holder)));
        assert_eq!(findings.kept.len(), MAX_STORED);
        for n in 1..=2 {
            findings.add(finding(Blame::Unexplained));
            assert_eq!((findings.kept.len(), findings.total), (MAX_STORED + 1, 2 * MAX_STORED as u64 + n));
        }
        assert_eq!(findings.kept[MAX_STORED].blame, Blame::Unexplained);
    }
}
