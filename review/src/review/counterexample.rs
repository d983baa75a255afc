//! Explains a review's data corruption by a shortest counterexample of the untimed model (`docs/proof.md`).

use fencepost_checker::finding::Party;
use fencepost_checker::history::{Event, RestartPolicy, RetryPolicy};
use fencepost_checker::proof::Facts;
use fencepost_scenarios::design::proof::{Narration, Proof};
use fencepost_scenarios::execution::row::Example;

use super::{Assessment, Failure, Outcome};
use crate::hunt::Counterexample;

impl Assessment {
    /// Returns what the exhaustive search of the model shows, given the runs.
    pub fn proof(&self) -> Proof {
        self.evidence().proof()
    }

    /// Returns a shortest way to corrupt the data, or `None` if the model has none or does not apply.
    pub(crate) fn shortest_failure(&self) -> Option<Narration> {
        self.explanation().or_else(|| Narration::of(self.design.facts().ok()?, self.design.row().lock))
    }

    /// Returns a shortest way to corrupt the data that uses only what happened in the first run that did so.
    ///
    /// A design can have several weaknesses. The shortest of all could be a lost write, when the run has only a pause.
    pub(crate) fn explanation(&self) -> Option<Narration> {
        let facts = self.design.facts().ok()?;
        let observed = self.first_corruption()?.diagnosed(|case| {
            let has_retry = case
                .entries
                .iter()
                .any(|entry| matches!(&entry.event, Event::Invoke(op) if op.retry_of.is_some()));
            let has_lost_write = case.analysis.blame.iter().any(|party| party == Party::Resource);
            Some(Facts {
                token_can_repeat: facts.token_can_repeat && case.analysis.counts.token_faults > 0,
                data_can_roll_back: facts.data_can_roll_back && has_lost_write,
                retry_writes: if has_retry { facts.retry_writes } else { RetryPolicy::Never },
                restart: if has_retry { facts.restart } else { RestartPolicy::Forget },
                ..facts
            })
        })?;
        Narration::of(observed, self.design.row().lock)
    }

    /// Returns a run of the first test that corrupted the data, or else one that a search found.
    fn first_corruption(&self) -> Option<Failure> {
        let row = self.design.row();
        let test =
            [&self.baseline].into_iter().chain(&self.faults).find(|test| test.outcome == Outcome::Corrupted);
        if let Some(test) = test
            && let Some(seed) = test.result.first_harmed_seed()
        {
            return Some(Failure { scenario: test.scenario.clone(), row, example: Example::of(seed) });
        }
        let found = self.searched_corruption(test.map(|test| test.test.name()))?;
        let example = Example { seed: found.seed, finding: found.finding };
        Some(Failure { scenario: found.parse("counterexample").ok()?, row, example })
    }

    /// Returns the first run that corrupted the data in the search of the named test or of other faults, or else in the
    /// hunt.
    pub(crate) fn searched_corruption(&self, test: Option<&str>) -> Option<&Counterexample> {
        let witnessed = self.witnesses.iter().filter(|witness| witness.is_loss && witness.test == test);
        let hunted = self.hunt.iter().flat_map(|report| &report.findings);
        witnessed
            .map(|witness| &witness.counterexample)
            .chain(hunted.map(|finding| &finding.counterexample))
            .find(|found| found.error.is_none())
    }
}
