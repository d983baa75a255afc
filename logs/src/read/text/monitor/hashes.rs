//! Reads a re-entrant lock in a hash, such as Redisson's, whose only field is its owner.
//!
//! Its scripts write only after they have tested the key, so their calls show each result, and nothing is
//! replayed. For the key `k` and the owner `O`, the calls of one script are:
//!
//! ```text
//! exists k, hincrby k O 1, pexpire k 5000       a grant
//! exists k, hexists k O, pttl k                 a refusal
//! hexists k O, pexpire k 5000                   a renewal
//! hexists k O, hincrby k O -1, del k            the last release
//! hexists k O                                   a release or a renewal that came too late
//! ```
//!
//! A client also sends a bare `HEXISTS k O` to ask whether it still holds the lock, usually just before its release.
//!
//! `monitor` passes in every request. Counters and semaphores use similar scripts, so only [`Hashes::finish`]
//! decides which keys are locks.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;
use rustc_hash::{FxHashMap, FxHashSet};

use super::keys::{expiry_us, host};
use super::{Command, Operation};
use crate::history::forced::ForcedUnlock;

/// Number of recent steps on a key among which the owner of a script is sought. It bounds the work for each
/// request.
const RECENT_STEPS: usize = 64;

/// The effect of one script on one key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// It has incremented the owner's count. `may_reenter` unless it found that the key did not exist.
    Grant {
        may_reenter: bool,
    },
    Renewal,
    /// It has decremented the owner's count, and deleted the lock if that `is_last`.
    Release {
        is_last: bool,
    },
    /// It has only tested the key, and asked for nothing but the owner if that `is_owner_test`.
    Miss {
        is_owner_test: bool,
    },
    /// It has deleted the lock without naming an owner, as `forceUnlock()` does.
    Deletion,
    /// The client itself has asked for the owner, without a script.
    Query,
}

/// One run of a script on a key that may be a lock.
struct Step {
    line: u64,
    time_us: i64,
    /// The address of the connection.
    client: String,
    owner: String,
    /// The index of the script, or of the command if there is none.
    script: usize,
    effect: Effect,
    lease_us: Option<i64>,
}

/// The scripts that have run so far.
#[derive(Default)]
pub(super) struct Hashes {
    /// The steps of each key, in order.
    steps: FxHashMap<String, Vec<Step>>,
    /// The index of each script, by its source or its digest.
    scripts: FxHashMap<String, usize>,
    /// The effect of each script when it succeeds, which shows what a miss of that script was meant to do.
    purposes: FxHashMap<usize, Effect>,
    /// The lock of each key that its scripts keep beside it, such as a queue of waiters.
    companions: FxHashMap<String, String>,
    /// Number of steps of all keys.
    items: usize,
}

/// The locks in hashes.
#[derive(Default)]
pub(super) struct HashLocks {
    pub(super) names: FxHashSet<String>,
    /// The keys that their scripts keep beside them.
    pub(super) companions: FxHashSet<String>,
    pub(super) operations: Vec<Operation>,
    pub(super) forced_unlocks: Vec<ForcedUnlock>,
    /// Number of refused requests.
    pub(super) refused: u64,
}

/// Returns the effect of a script's calls on one key, with the owner if they name it. `None` if they are not
/// a lock's.
fn effect<'c>(calls: &[&'c Command]) -> Option<(Effect, Option<&'c str>)> {
    let is_test = |call: &&&Command| ["exists", "hexists", "pttl", "ttl"].contains(&call.word(0));
    let tests: Vec<_> = calls.iter().take_while(is_test).collect();
    let tested_owner = tests.iter().find(|call| call.word(0) == "hexists").map(|call| call.word(2));
    let tests_key = tests.iter().any(|call| call.word(0) == "exists");
    let writes =
        calls[tests.len()..].iter().map(|call| match (call.word(0), call.word(3), call.words.len()) {
            ("hset" | "hincrby", "1", 4) => ("enter", Some(call.word(2))),
            ("hincrby", "-1", 4) => ("leave", Some(call.word(2))),
            ("del" | "unlink" | "hdel", ..) => ("delete", None),
            ("expire" | "pexpire", ..) => ("expire", None),
            _ => ("other", None),
        });
    let effect = match writes.collect::<Vec<_>>()[..] {
        [("enter", owner), ("expire", _)] if tests_key => {
            return Some((Effect::Grant { may_reenter: tested_owner.is_some() }, owner));
        }
        [] => Effect::Miss { is_owner_test: tested_owner.is_some() && tests.len() == 1 },
        // A lock's script renews or releases only after it has checked the owner.
        _ if tested_owner.is_none() => return None,
        [("expire", _)] => Effect::Renewal,
        [("leave", _)] | [("leave", _), ("expire", _)] => Effect::Release { is_last: false },
        [("delete", _)] | [("leave", _), ("delete", _)] => Effect::Release { is_last: true },
        _ => return None,
    };
    Some((effect, tested_owner))
}

impl Hashes {
    /// Returns the number of items that are kept in memory.
    pub(super) fn len(&self) -> usize {
        self.items + self.companions.len()
    }

    /// Applies a client's command, which is followed by those of its script. Returns the keys that it used as
    /// locks.
    pub(super) fn apply(&mut self, request: &[Command]) -> Vec<String> {
        let Some((origin, inner)) = request.split_first() else { return Vec::new() };
        let mut by_key = BTreeMap::<String, Vec<&Command>>::new();
        let is_query = origin.word(0) == "hexists" && self.steps.contains_key(&origin.key(1));
        for call in if is_query { request } else { inner } {
            by_key.entry(call.key(1)).or_default().push(call);
        }
        let mut used = Vec::new();
        for (name, calls) in &by_key {
            if let ([call], Some(steps)) = (&calls[..], self.steps.get_mut(name))
                && call.word(0) == "del"
            {
                let Command { line, time_us, .. } = *origin;
                steps.push(Step {
                    line,
                    time_us,
                    client: origin.client.clone(),
                    owner: String::new(),
                    script: usize::MAX,
                    effect: Effect::Deletion,
                    lease_us: None,
                });
                self.items += 1;
            }
            let Some((effect, owner)) = effect(calls) else { continue };
            let effect = if is_query { Effect::Query } else { effect };
            // An owner is an argument of the script. The first three words are `EVALSHA`, the script and the
            // number of keys.
            let is_passed =
                |owner: &&str| is_query || origin.words.iter().skip(3).any(|argument| argument == owner);
            // A release that finds no key may stop before it names its owner.
            let recent = || {
                self.steps.get(name)?.iter().rev().take(RECENT_STEPS).map(|step| &*step.owner).find(is_passed)
            };
            let Some(owner) = owner.or_else(recent).filter(is_passed).map(str::to_owned) else { continue };
            let next = self.scripts.len();
            let script = *self.scripts.entry(origin.word(usize::from(!is_query)).to_owned()).or_insert(next);
            if !matches!(effect, Effect::Miss { .. }) {
                self.purposes.insert(script, effect);
            }
            // A grant's last call is its `PEXPIRE`.
            let lease_us = calls.last().and_then(|call| Some(expiry_us(call)? - call.time_us));
            let (line, time_us, client) = (origin.line, origin.time_us, origin.client.clone());
            let step = Step { line, time_us, client, owner, script, effect, lease_us };
            self.steps.entry(name.clone()).or_default().push(step);
            self.items += 1;
            // A companion has the lock's key in its name, as in `latch:{k}:O`.
            let companions = by_key.keys().filter(|other| *other != name && other.contains(calls[0].word(1)));
            self.companions.extend(companions.map(|other| (other.clone(), name.clone())));
            used.push(name.clone());
        }
        used
    }

    /// Returns the keys that have proved to be locks, with their operations.
    pub(super) fn finish(self) -> HashLocks {
        // A counter has the same first script, but its field is no thread, and no script ever asks for it.
        let is_lock = |steps: &&Vec<Step>| {
            let has_owner = |step: &Step| {
                matches!(step.effect, Effect::Release { .. } | Effect::Miss { is_owner_test: true })
                    || names_thread(&step.owner)
            };
            steps.iter().any(|step| matches!(step.effect, Effect::Grant { .. }))
                && steps.iter().any(has_owner)
        };
        let scripts_of = |accepts: &dyn Fn(&&Vec<Step>) -> bool| -> FxHashSet<usize> {
            let steps = self.steps.values().filter(accepts).flatten();
            steps
                .filter(|step| !matches!(step.effect, Effect::Query | Effect::Deletion))
                .map(|step| step.script)
                .collect()
        };
        let (lock_scripts, semaphore_scripts) =
            (scripts_of(&is_lock), scripts_of(&|steps| has_two_owners(steps)));
        let mut locks = HashLocks::default();
        // The log may show only the grant or only the release of a key, but its script is known from another.
        for (name, steps) in &self.steps {
            let uses = |scripts: &FxHashSet<usize>| steps.iter().any(|step| scripts.contains(&step.script));
            if uses(&lock_scripts) && !uses(&semaphore_scripts) {
                locks.add(name, steps, &self.purposes);
            }
        }
        let is_companion =
            |(key, lock): &(String, String)| locks.names.contains(lock) && !self.steps.contains_key(key);
        let companions = self.companions.into_iter().filter(is_companion).map(|(key, _)| key).collect();
        HashLocks { companions, ..locks }
    }
}

/// Returns `true` for an owner as Redisson writes it: the UUID of the client, and the ID of the thread.
fn names_thread(owner: &str) -> bool {
    pattern!("^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?[0-9]+$").is_match(owner)
}

/// Returns `true` if a script has found an owner in the hash after another's grant, as in a semaphore.
fn has_two_owners(steps: &[Step]) -> bool {
    let mut latest = None;
    steps.iter().any(|step| match step.effect {
        Effect::Grant { .. } => {
            latest = Some(&step.owner);
            false
        }
        Effect::Renewal | Effect::Release { .. } => latest.is_some_and(|owner| *owner != step.owner),
        Effect::Miss { .. } | Effect::Query | Effect::Deletion => false,
    })
}

impl HashLocks {
    /// Adds the operations of one lock. A re-entry and an inner release count as renewals, so that the hold
    /// lasts from the outermost grant to the last release.
    fn add(&mut self, name: &str, steps: &[Step], purposes: &FxHashMap<usize, Effect>) {
        self.names.insert(name.to_owned());
        // The depth to which each owner that has appeared believes that it holds the lock.
        let mut depths = FxHashMap::<&str, u32>::default();
        let (mut latest_holder, mut idle_owners) = (None, FxHashSet::default());
        // The grant that the key still shows, and the deletion of each owner that has not appeared since.
        let (mut open_grant, mut unlocks) = (None::<&Step>, FxHashMap::<&str, usize>::default());
        for step in steps {
            let Step { line, time_us, client, owner, script, effect, lease_us } = step;
            let (is_new, depth) = (!depths.contains_key(&**owner), depths.entry(owner).or_default());
            // An owner that first appears without a grant may have held the lock since before the log.
            let believes = *depth > 0 || is_new;
            // A request that comes too late has no effect, but shows that its client was still working.
            let intended = match (*effect, purposes.get(script)) {
                (Effect::Miss { .. }, Some(Effect::Grant { .. })) => {
                    self.refused += 1;
                    idle_owners.insert(owner);
                    continue;
                }
                // The holder may have forced its own lock open.
                (Effect::Deletion, _) => {
                    idle_owners.extend(latest_holder);
                    if let Some(grant) = open_grant.take() {
                        unlocks.insert(&grant.owner, self.forced_unlocks.len());
                        self.forced_unlocks.push(ForcedUnlock {
                            line: *line,
                            time_ns: time_us.saturating_mul(1_000),
                            lock: name.to_owned(),
                            grant_line: grant.line,
                            is_by_holder: host(client) == host(&grant.client),
                        });
                    }
                    continue;
                }
                // A `finally` block also asks after an acquire that has failed, and its client is then not at work.
                (Effect::Query, _) if *depth > 0 && !idle_owners.contains(owner) => Effect::Renewal,
                (Effect::Miss { .. }, _) if !believes => continue,
                (Effect::Miss { .. }, Some(Effect::Release { .. })) => {
                    Effect::Release { is_last: *depth <= 1 }
                }
                (Effect::Miss { .. }, Some(Effect::Renewal))
                | (Effect::Miss { is_owner_test: true }, None) => Effect::Renewal,
                (effect, _) => effect,
            };
            let (f, new_depth) = match intended {
                // This is re-entry, unless another owner has had the lock in between.
                Effect::Grant { may_reenter: true }
                    if *depth > 0 && latest_holder.is_none_or(|last| last == owner) =>
                {
                    ("renewed", *depth + 1)
                }
                Effect::Grant { .. } => ("acquired", 1),
                Effect::Renewal => ("renewed", (*depth).max(1)),
                Effect::Release { is_last: false } => ("renewed", depth.saturating_sub(1).max(1)),
                Effect::Release { is_last: true } => ("released", 0),
                Effect::Miss { .. } | Effect::Query | Effect::Deletion => continue,
            };
            *depth = new_depth;
            let unlock = unlocks.remove(&**owner);
            if f == "acquired" {
                (latest_holder, open_grant) = (Some(owner), Some(step));
                idle_owners.remove(owner);
            } else if let Some(index) = unlock {
                self.forced_unlocks[index].is_by_holder = false;
            } else if f == "released" {
                open_grant.take_if(|grant| grant.owner == *owner);
            }
            let (line, time_us, client, key) = (*line, *time_us, owner.clone(), name.to_owned());
            let lease_us = lease_us.filter(|_| f == "acquired");
            self.operations.push(Operation { line, time_us, client, f, key, lease_us });
        }
    }
}
