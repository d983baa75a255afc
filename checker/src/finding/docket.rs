//! Collects the findings of a history.
//!
//! Every finding is counted and blamed, but only the first ones are stored. The first unexplained finding is
//! stored even if the limit has been reached.

use crate::finding::{Assumption, Assumptions, Blame, BlameSet, Finding};

/// Maximum number of findings stored in full.
const KEPT: usize = 1000;

/// The findings collected so far.
#[derive(Debug, Default)]
pub(crate) struct Docket {
    pub(crate) kept: Vec<Finding>,
    pub(crate) total: u64,
    pub(crate) blame: BlameSet,
    pub(crate) assumptions: Assumptions,
}

impl Docket {
    pub(crate) fn add(&mut self, finding: Finding) {
        self.total += 1;
        let is_news = finding.blame == Blame::Unexplained && !self.blame.unexplained;
        self.blame.insert(finding.blame);
        if let Some(assumption) = finding.assumption {
            self.assumptions.insert(assumption);
        }
        if self.kept.len() < KEPT || is_news {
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
    fn the_first_one_that_no_rule_explains_is_kept_however_many_came_before() {
        let mut findings = Docket::default();
        (0..2 * KEPT).for_each(|_| findings.add(finding(Blame::Holder)));
        assert_eq!(findings.kept.len(), KEPT);
        for n in 1..=2 {
            findings.add(finding(Blame::Unexplained));
            assert_eq!((findings.kept.len(), findings.total), (KEPT + 1, 2 * KEPT as u64 + n));
        }
        assert_eq!(findings.kept[KEPT].blame, Blame::Unexplained);
    }
}
