//! Folds re-entrant holds into one: a process acquires a lock that it holds, and later releases it as many
//! times.
//!
//! `tracker` makes two holds of `a acquired, a acquired, a released, a released`, which would count as a
//! double holder. This module keeps the outer one. For the check of the service, it turns the inner acquire
//! into a renewal, and the inner release into an operation without effect. `gaps` calls it if the lock may be
//! re-entrant.

use fencepost_linear::event::{Event, F, Name, Process};
use rustc_hash::FxHashMap;

use super::holders::{Hold, Origin};
use crate::history::disregard;

/// Merges each nested hold into the one around it, and rewrites its operations for the check of the service.
/// `holds` are sorted by lock and then by start. Returns the nested holds.
pub(super) fn fold(holds: &mut Vec<Hold>, events: &mut [Event]) -> Vec<Hold> {
    let mut is_nested = Vec::with_capacity(holds.len());
    for of_lock in holds.chunk_by_mut(|a, b| a.lock == b.lock) {
        // The log may end inside the last hold, which lies among the last client's final run of grants.
        // Elsewhere, a missing release means that the hold was lost.
        let last_client = of_lock[of_lock.len() - 1].client.clone();
        let last_run_start =
            of_lock.iter().rposition(|hold| hold.client != last_client).map_or(0, |index| index + 1);
        let has_releases = of_lock.iter().any(|hold| hold.is_released);
        // The index of the latest hold that is not nested: for each client and process, and among all.
        let mut outers = FxHashMap::<(Name, Process), usize>::default();
        let mut latest_outer = 0;
        for index in 0..of_lock.len() {
            let hold = of_lock[index].clone();
            let outer = outers.entry((hold.client.clone(), hold.process)).or_insert(index);
            let around = &mut of_lock[*outer];
            let encloses = if around.is_released {
                around.until > hold.until
            } else {
                *outer >= last_run_start && has_releases
            };
            // A new token is a new grant.
            let is_same_grant = around.token.zip(hold.token).is_none_or(|(a, b)| a == b);
            let nests = *outer != index && encloses && is_same_grant && hold.origin == Origin::Granted;
            is_nested.push(nests);
            if !nests {
                (*outer, latest_outer) = (index, index);
                continue;
            }
            around.until = around.until.max(hold.until);
            // Re-entry restarts the lease, as a renewal does, unless another client has taken it over.
            let renews = latest_outer == *outer && around.origin == Origin::Granted;
            rewrite(&hold, events, if renews { |event| event.f = F::Renew } else { disregard });
        }
    }
    let mut is_nested = is_nested.into_iter();
    holds.extract_if(.., |_| is_nested.next() == Some(true)).collect()
}

/// Applies `change` to both events of a hold's acquire, and removes the effect of its release.
fn rewrite(hold: &Hold, events: &mut [Event], change: fn(&mut Event)) {
    let (granted, released) = (hold.from.index as usize, hold.until.index as usize);
    let process = events[granted].process;
    // A hold starts at the completion of its acquire, whose invocation is the process's event before. It ends
    // at the invocation of its release, whose completion is the process's next.
    events[..=granted].iter_mut().rev().filter(|event| event.process == process).take(2).for_each(change);
    if hold.is_released {
        let process = events[released].process;
        events[released..].iter_mut().filter(|event| event.process == process).take(2).for_each(disregard);
    }
}
