//! Lists the changes of a review's fix as flags, as instructions and as recipes. A [`Recipe`] has the code for a fence
//! or a lock.

use fencepost_checker::history::FenceMode;
use fencepost_reports::recipe::Recipe;
use fencepost_reports::storage::Storage;
use fencepost_reports::wording::unbroken;
use fencepost_scenarios::advice::instruction::{recipe, sentence};
use fencepost_scenarios::file::change::Change;

use crate::review::{Assessment, Candidate, Review};

/// Returns the changes as flags.
pub(crate) fn flags(changes: &[Change]) -> String {
    Vec::from_iter(changes.iter().map(|change| unbroken(&change.to_string()))).join(" ")
}

/// Returns an imperative sentence for each change that a candidate makes to the design that `failed`.
pub(crate) fn instructions(failed: &Assessment, candidate: &Candidate) -> String {
    // Another lock makes the old fence unnecessary, not harmful.
    let mut changes =
        Vec::from_iter(candidate.changes.iter().filter(|change| **change != Change::Fence(FenceMode::Off)));
    // The fence comes last.
    changes.sort_by_key(|change| matches!(change, Change::Fence(_)));
    let cause = failed.cause_at_rest.or(failed.outage_remedy.as_ref().map(|remedy| remedy.cause));
    let sentences = changes
        .into_iter()
        .map(|change| sentence(&failed.design, cause, &candidate.assessment.design, change));
    Vec::from_iter(sentences).join(" ")
}

/// Returns the recipes for a design's fix, and for the fence on which it already relies. Without a storage they
/// are for PostgreSQL.
pub(crate) fn recipes(review: &Review) -> Vec<Recipe> {
    let design = &review.best().design;
    let locks =
        review.fix.iter().flat_map(|fix| &fix.changes).filter(|change| matches!(change, Change::Lock(_)));
    let (fence, storage) = (Change::Fence(design.row().fence), design.storage().unwrap_or(Storage::Postgres));
    locks.chain([&fence]).filter_map(|change| recipe(change, Some(storage))).collect()
}

/// Returns the recipes for the alternatives that need another one than the fix.
pub(crate) fn other_recipes(review: &Review) -> Vec<Recipe> {
    let (own, storage) = (recipes(review), review.original.design.storage().unwrap_or(Storage::Postgres));
    let changes = review.alternatives.iter().flat_map(|alternative| &alternative.changes);
    changes.filter_map(|change| recipe(change, Some(storage))).filter(|other| !own.contains(other)).collect()
}

/// Returns a note if the recipes of a design assume a storage that the team has not named.
pub(crate) fn storage_note(review: &Review) -> Option<&'static str> {
    let note = "This recipe is for PostgreSQL. For another system, pass --storage mysql, redis, dynamodb, s3 or http.";
    (review.best().design.storage().is_none() && !recipes(review).is_empty()).then_some(note)
}
