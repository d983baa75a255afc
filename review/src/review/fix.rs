//! Searches for the smallest set of changes with which a design passes.
//!
//! A change that rescues one seed is only a candidate. The faults are scaled to the changed design and run again,
//! followed by new searches. The failures of a rejected candidate suggest what to add to it.

use fencepost_reports::exit::Exit;
use fencepost_scenarios::advice::remedy::Remedy;
use fencepost_scenarios::definition::expectation::Count;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::file::change::Change;

use super::{Assessment, Failure, Review, ReviewError, Stage, Step};

/// The search for changes ends after this many rejected candidates, or once this many of them have taken a hunt.
const CANDIDATES_MAX: usize = 12;
const HUNTS_MAX: usize = 5;

/// A source of changes that fix one failing run.
pub type Advisor = fn(&Failure) -> Vec<Change>;

/// A tested set of changes.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The changes to the original design.
    pub changes: Vec<Change>,
    /// The results with all of them.
    pub assessment: Assessment,
}

impl Candidate {
    fn is_accepted(&self) -> bool {
        let Candidate { assessment, .. } = self;
        let is_clean = assessment.evidence().searched.hunt == Some(Exit::AsExpected);
        !assessment.needs_fix() && (is_clean || assessment.design.accepts_repeats() && assessment.is_searched)
    }
}

impl Review {
    /// Tests changes to the original design until one passes, and then the other approaches, such as a row lock.
    pub(super) fn search(
        &mut self,
        stage: Stage,
        advisor: Advisor,
        options: &Options,
        progress: &(dyn Fn(Step<'_>) + Sync),
    ) -> Result<(), ReviewError> {
        // The number of candidates is not known in advance, so each counts as a quarter of the work that remains.
        let mut left = 0.9;
        let mut progress = |design: &Design| {
            left *= 0.75;
            progress(Step { design, share: 1.0 - left });
        };
        // The reflexes are what teams try first. They are tested to say whether they are enough, and are not extended.
        let reflexes = self.original.evidence().reflexes();
        let mut queue = [reflexes.clone(), extensions(&[], &self.original, advisor)].concat();
        while let Some((changes, design)) = self.next_candidate(&queue) {
            progress(&design);
            let candidate = self.test(changes, &design, options)?;
            // A short timeout meets any limit, at the price of the jobs that wait their turn.
            if abandoned_jobs(&candidate.assessment) > 0 && abandoned_jobs(&self.original) == 0 {
                queue.retain(|changes| *changes != candidate.changes);
                continue;
            }
            if candidate.is_accepted() {
                self.fix = Some(candidate);
                break;
            }
            if !reflexes.contains(&candidate.changes) {
                queue.extend(extensions(&candidate.changes, &candidate.assessment, advisor));
            }
            self.rejected.push(candidate);
        }
        for changes in self.original.evidence().other_approaches() {
            // In a comparison, the other options are the other approaches.
            if self.fix.is_some() && stage == Stage::Fix || self.original.design.is_option {
                break;
            }
            let Some(design) = self.original.design.replaced(&changes) else { continue };
            progress(&design);
            match self.test(changes, &design, options)? {
                candidate if !candidate.is_accepted() => self.rejected.push(candidate),
                candidate if self.fix.is_none() => self.fix = Some(candidate),
                candidate => self.alternatives.push(candidate),
            }
        }
        Ok(())
    }

    /// Tests a changed design, cheapest tests first, until it has a defect.
    fn test(
        &self,
        changes: Vec<Change>,
        design: &Design,
        options: &Options,
    ) -> Result<Candidate, ReviewError> {
        let mut assessment = Assessment::of_headlines(design, false, options)?;
        for (test, original) in assessment.faults.iter_mut().zip(&self.original.faults) {
            if self.original.evidence().has_failed(original) {
                test.judge_like(original, design);
            }
        }
        if !assessment.needs_fix() && !self.original.evidence().is_evaded_by(assessment.evidence()) {
            for rejected in &self.rejected {
                assessment.retry_stall_of(&rejected.assessment);
            }
            assessment.retry_stall_of(&self.original);
            assessment.search_stalls(options)?;
            if !assessment.needs_fix() {
                assessment.challenge(Some(&self.original), options)?;
            }
            if !assessment.needs_fix() {
                assessment.run_hunt(options)?;
                assessment.is_searched = true;
            }
        }
        Ok(Candidate { changes, assessment })
    }

    /// Returns the smallest valid candidate that is untested, or `None` if there is none or the budget is used up.
    fn next_candidate(&self, queue: &[Vec<Change>]) -> Option<(Vec<Change>, Design)> {
        let hunts = self.rejected.iter().filter(|candidate| candidate.assessment.hunt.is_some()).count();
        if self.rejected.len() >= CANDIDATES_MAX || hunts >= HUNTS_MAX {
            return None;
        }
        let is_rejected = |changes: &[Change]| self.rejected.iter().any(|old| old.changes == changes);
        let mut untested = Vec::from_iter(queue.iter().filter(|changes| !is_rejected(changes)));
        untested.sort_by_key(|changes| self.original.evidence().effort(changes));
        untested.into_iter().find_map(|changes| {
            let design = changes
                .iter()
                .try_fold(self.original.design.clone(), |design, change| design.with(change))?;
            Some((changes.clone(), design))
        })
    }
}

/// Returns the number of runs without a fault in which a client gave up a job.
fn abandoned_jobs(assessment: &Assessment) -> u64 {
    assessment.baseline.result.tally(Count::JobsGivenUp).seeds
}

/// Returns the next candidates: `changes`, with which `failed` was tested, and one more change against its defects.
fn extensions(changes: &[Change], failed: &Assessment, advisor: Advisor) -> Vec<Vec<Change>> {
    // A failure without a fault is fixed first, so the advice for any other would only distract.
    let relevant = if failed.evidence().is_broken_at_rest() { 1 } else { usize::MAX };
    let advised =
        failed.failures().take(relevant).map(|failure| advisor(&failure)).find(|fixes| !fixes.is_empty());
    let shortening = failed.outage_remedy.iter().flat_map(Remedy::worth_reviewing).collect();
    failed.evidence().extensions(changes, advised.unwrap_or_default(), shortening)
}
