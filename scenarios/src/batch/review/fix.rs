//! Searches for the smallest set of changes with which a design passes.
//!
//! A change that rescues one seed is only a candidate. The faults are scaled to the changed design and run again,
//! followed by a new hunt. The failures of a rejected candidate suggest what to add to it.

use std::mem::discriminant;

use fencepost_checker::history::CheckDepth;
use fencepost_models::catalogue::Library;

use super::{Assessment, Design, Failure, GC_PAUSE, Outcome, Review, ReviewError};
use crate::execution::exit::Exit;
use crate::execution::runner::Options;
use crate::execution::trial::Change;
use crate::syntax::quantity::written_duration;

const CHANGES_MAX: usize = 3;
const CANDIDATES_MAX: usize = 12;
const HUNTS_MAX: usize = 5;
/// The longest lease that is worth the time to simulate at twice its length.
const DOUBLED_LEASE_MAX_NS: u64 = 60_000_000_000;

/// A source of changes that fix one failing run.
pub type Advisor = fn(&Failure) -> Vec<Change>;

/// A tested set of changes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Candidate {
    /// The changes to the original design.
    pub changes: Vec<Change>,
    /// The results with all of them.
    pub assessment: Assessment,
}

impl Review {
    pub(super) fn search(
        &mut self,
        advisor: Advisor,
        options: &Options,
        progress: &dyn Fn(&Design),
    ) -> Result<(), ReviewError> {
        let reflexes = reflexes(&self.original);
        let mut queue = [reflexes.clone(), extensions(&[], &self.original, advisor)].concat();
        while let Some((changes, design)) = self.next_candidate(&queue) {
            progress(&design);
            let mut assessment = Assessment::of_headlines(&design, options)?;
            if !assessment.needs_fix() && !self.is_evaded_by(&assessment) {
                assessment.run_hunt(options)?;
            }
            if !assessment.needs_fix()
                && assessment.hunt.as_ref().is_some_and(|it| it.exit() == Exit::AsExpected)
            {
                self.fix = Some(Candidate { changes, assessment });
                break;
            }
            if !reflexes.contains(&changes) {
                queue.extend(extensions(&changes, &assessment, advisor));
            }
            self.rejected.push(Candidate { changes, assessment });
        }
        Ok(())
    }

    /// Returns the smallest valid candidate that is untested, or `None` if there is none or the budget is used up.
    fn next_candidate(&self, queue: &[Vec<Change>]) -> Option<(Vec<Change>, Design)> {
        let hunts = self.rejected.iter().filter(|it| it.assessment.hunt.is_some()).count();
        if self.rejected.len() >= CANDIDATES_MAX || hunts >= HUNTS_MAX {
            return None;
        }
        let mut untested =
            Vec::from_iter(queue.iter().filter(|it| self.rejected.iter().all(|old| old.changes != **it)));
        untested.sort_by_key(|changes| (changes.len(), changes.iter().map(Change::size).max()));
        untested.into_iter().find_map(|changes| {
            let design =
                changes.iter().try_fold(self.original.design.clone(), |design, it| design.with(it))?;
            Some((changes.clone(), design))
        })
    }

    /// Returns `true` if a change keeps a fault from being tested, for example because no work gets done.
    fn is_evaded_by(&self, changed: &Assessment) -> bool {
        let is_open = |outcome: &Outcome| matches!(outcome, Outcome::Inconclusive(_));
        let mut pairs = self.original.faults.iter().zip(&changed.faults);
        pairs.any(|(before, after)| is_open(&after.outcome) && !is_open(&before.outcome))
    }
}

/// Returns the changes that teams try first against a pause, so that the review can say whether they are enough.
fn reflexes(failed: &Assessment) -> Vec<Vec<Change>> {
    let pause = failed.faults_with(Outcome::Corrupted).find(|it| it.scenario.name == GC_PAUSE);
    let Some(pause) = pause.filter(|_| failed.lease_ns > 0) else { return Vec::new() };
    let is_unchecked = pause.scenario.run_config(failed.design.row(), 0).check() == CheckDepth::None;
    let check = is_unchecked.then(|| Change::Set("deadline_check", "before-write".to_owned()));
    let longer = (failed.lease_ns <= DOUBLED_LEASE_MAX_NS)
        .then(|| Change::Set("lease", written_duration(2 * failed.lease_ns as i64)));
    check.into_iter().chain(longer).map(|it| vec![it]).collect()
}

/// Returns `changes` with each further change that addresses a remaining failure, and with each sound fence.
fn extensions(changes: &[Change], failed: &Assessment, advisor: Advisor) -> Vec<Vec<Change>> {
    let is_library = Library::of(failed.design.row().lock).is_some();
    let advised = failed.failures().map(|it| advisor(&it)).find(|it| !it.is_empty());
    let advised = advised.into_iter().flatten().filter(|it| match it {
        Change::Set(..) => true,
        Change::Fence(_) => false,
        // Replacing a library would also replace its lease and behaviour.
        Change::Lock(_) => !is_library,
    });
    let fences = failed.design.sound_fences().iter().map(|it| Change::Fence(*it));
    let extended = advised.chain(failed.design.retry_fixes()).chain(fences).map(|new| {
        let mut all = Vec::from_iter(changes.iter().filter(|old| !replaces(&new, old)).cloned());
        all.push(new);
        all.sort_by_key(Change::to_string);
        all
    });
    extended.filter(|it| it.len() <= CHANGES_MAX).collect()
}

fn replaces(new: &Change, old: &Change) -> bool {
    match (new, old) {
        (Change::Set(new, _), Change::Set(old, _)) => new == old,
        _ => discriminant(new) == discriminant(old),
    }
}
