//! Turns a change to a simulated design into an instruction, and a recipe, for the real one.
//!
//! A [`Change`] names another lock, a fence or one of Fencepost's parameters. The instruction uses the names and
//! notation of the team's own library or database where those are known. A [`Recipe`] has the code for a fence or a
//! lock.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::Library;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::client::profile::Lifetime;
use fencepost_models::harness::advice::Hazard;
use fencepost_reports::recipe::Recipe;
use fencepost_reports::storage::Storage;
use fencepost_reports::wording::{capitalised, unbroken};
use fencepost_scenarios::advice::remedy::Cause;
use fencepost_scenarios::definition::fence_names::labelled;
use fencepost_scenarios::design::{Design, server_of};
use fencepost_scenarios::failure::Failure;
use fencepost_scenarios::failure::views::cure;
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::story::instruction::{action, is_idle_setting, prevents};
use fencepost_scenarios::verdict::server_loss::replicated;

use crate::review::{Assessment, Candidate, Review};

/// Returns the changes as flags.
pub(crate) fn flags(changes: &[Change]) -> String {
    Vec::from_iter(changes.iter().map(|change| unbroken(&labelled(change)))).join(" ")
}

/// Returns an imperative sentence for each change that a candidate makes to the design that `failed`.
pub(crate) fn instructions(failed: &Assessment, candidate: &Candidate) -> String {
    // Another lock makes the old fence unnecessary, not harmful.
    let mut changes =
        Vec::from_iter(candidate.changes.iter().filter(|change| **change != Change::Fence(FenceMode::Off)));
    // The fence comes last.
    changes.sort_by_key(|change| matches!(change, Change::Fence(_)));
    let sentences =
        changes.into_iter().map(|change| instruction(failed, &candidate.assessment.design, change));
    Vec::from_iter(sentences).join(" ")
}

/// Returns the sentence for one of the changes that lead to the `changed` design, in the most specific words available.
fn instruction(failed: &Assessment, changed: &Design, change: &Change) -> String {
    let (old_lock, new_lock) = (failed.design.row().lock, changed.row().lock);
    if let Some(text) = dedicated_instruction(&failed.design, change) {
        return text.to_owned();
    }
    if let Some(recipe) = recipe(change, changed.storage()) {
        return recipe.change.to_owned();
    }
    let general = |lock: &LockInfo| capitalised(&action(lock, change)) + ".";
    match (change, failed.design.mistake()) {
        (Change::Set("mistake", _), Some(mistake)) => Failure::of_mistake(mistake).fix.to_owned(),
        // The candidate may replace the lock, and the timeout is then for the new one.
        (Change::Set(name, _), _) if is_idle_setting(new_lock, name) => general(new_lock),
        (Change::Lock(lock), _)
            if old_lock.profile().corrected == Some(lock.name) && Library::of(old_lock).is_none() =>
        {
            client_repair(failed).unwrap_or_else(|| general(old_lock))
        }
        _ => general(old_lock),
    }
}

/// Returns the sentence for a change that has its own: a replica, the correction of a known defect, or another Redis.
fn dedicated_instruction(original: &Design, change: &Change) -> Option<&'static str> {
    let old_lock = original.row().lock;
    let profile = old_lock.profile();
    let durable = profile.deployment.and_then(|deployment| deployment.durable);
    let is_durable = |lock: &LockInfo| {
        lock.profile().deployment.is_some_and(|deployment| Some(deployment.name) == durable)
    };
    match change {
        Change::Lock(lock) if replicated(old_lock) == Some(*lock) => {
            Some("Give the lock server a replica and automatic failover.")
        }
        Change::Lock(lock) if profile.corrected == Some(lock.name) => {
            profile.defect.map(|defect| defect.correction)
        }
        Change::Lock(lock) if is_durable(lock) => {
            Some("Move to a managed Redis with a durable log, such as MemoryDB.")
        }
        _ if prevents(change, Hazard::FullMemory) && original.may_share_servers() => {
            Some("Keep both the lock and the data on a Redis whose memory never fills, apart from any cache.")
        }
        _ => None,
    }
}

/// Says how to repair a flawed lock client, going by the diagnosed cause of its failure.
fn client_repair(failed: &Assessment) -> Option<String> {
    match failed.cause_at_rest.or(failed.outage_remedy.as_ref().map(|remedy| remedy.cause))? {
        // These have cures that no other client brings.
        Cause::AwaitedExpiry | Cause::Unavailable | Cause::NotRenewed { .. } => None,
        cause => cure(cause, "grant"),
    }
}

fn recipe(change: &Change, storage: Option<Storage>) -> Option<Recipe> {
    match change {
        Change::Fence(fence) => Recipe::fence(storage?, *fence),
        Change::Lock(lock)
            if (lock.data, lock.profile().lifetime) == (DataPlacement::WithLock, Lifetime::Transaction) =>
        {
            Recipe::lock(server_of(lock)?, lock.profile().is_row_lock)
        }
        _ => None,
    }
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
