//! The effect of `maxmemory` on locks that share a server with other data.
//!
//! Sources: `performEvictions` in `evict.c`, `processCommand` in `server.c`, `scriptVerifyOOM` in `script.c`
//! of redis/redis. Background writes fill the memory once per `redis_turnover`. The result depends on
//! `maxmemory-policy`:
//!
//! - `allkeys-lru`: any key that has been idle for that long is evicted, including a lock. A failed acquire
//!   also counts as an access.
//! - `volatile-lru`: the same, but only for keys with a TTL. A lock has one, and its token counter does not.
//! - `noeviction`: commands that store data are rejected. Deleting a key or changing its TTL is still
//!   allowed, including from a script that declares no flags.
//!
//! Deviation: Redis approximates LRU by sampling five keys. The model uses exact LRU.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_sim::Node;

use super::command::{Command, Reentrance, Script, Text};
use super::keyspace::{Change, Deletion, Keyspace};
use crate::base::setting::{Setting, Settings};
use crate::harness::advice::{Advice, Hazard};
use crate::recording::lull::Lull;

pub(super) const POLICY: Setting = Setting::choice(
    "redis_maxmemory",
    &["enough", "allkeys-lru", "noeviction", "volatile-lru", "full"],
    "Redis eviction policy when other data fills its memory",
)
.with_detail(
    "`enough`: memory never fills. `allkeys-lru`: evicts the least recently used keys, including locks. \
     `noeviction`: rejects commands that store data. `volatile-lru`: evicts only keys with a TTL, such as locks. \
     `full`: the deployment's default, which is volatile-lru on redis-managed and noeviction elsewhere.",
);

pub(super) const TURNOVER: Setting = Setting::duration(
    "redis_turnover",
    Duration::from_secs(600),
    "time for other data to fill a Redis server's memory",
);

pub(super) const SETTINGS: &[Setting] = &[POLICY, TURNOVER];

pub(super) const ADVICE: &[Advice] = &[
    Advice::on(&POLICY)
        .injects()
        .safe(&[
            (Hazard::FullMemory, &["enough"]),
            (Hazard::EvictedData, &["enough", "noeviction", "volatile-lru", "full"]),
            (Hazard::EvictedCounter, &["volatile-lru", "enough", "noeviction", "full"]),
        ])
        .apply(&[("enough", "keep the lock on a Redis of its own, where other data cannot fill the memory")]),
    Advice::on(&TURNOVER).needs(&POLICY, &["allkeys-lru", "noeviction", "volatile-lru", "full"]),
];

/// The eviction state of a server process.
#[derive(Debug)]
pub(super) struct Memory {
    policy: Policy,
    turnover_ms: i64,
    started_ms: i64,
    /// The last access time of each key.
    touched_ms: RefCell<BTreeMap<Text, i64>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Policy {
    Enough,
    AllkeysLru,
    VolatileLru,
    Noeviction,
}

impl Policy {
    fn evicts(self) -> bool {
        matches!(self, Policy::AllkeysLru | Policy::VolatileLru)
    }
}

impl Memory {
    /// `default` is the `maxmemory-policy` of a server on which it was never set.
    pub(super) fn new(settings: &Settings, default: &str, keys: &Keyspace, node: &Node) -> Self {
        let now_ms = node.wall_ms();
        let policy =
            match Some(settings.choice(&POLICY)).filter(|choice| *choice != "full").unwrap_or(default) {
                "allkeys-lru" => Policy::AllkeysLru,
                "volatile-lru" => Policy::VolatileLru,
                "noeviction" => Policy::Noeviction,
                _ => Policy::Enough,
            };
        // A refused poll keeps the lock from eviction, and is the first to meet a full memory.
        if policy != Policy::Enough {
            Lull::of(node).keep_polls();
        }
        let turnover_ms = i64::try_from(settings.duration(&TURNOVER).as_millis()).unwrap_or(i64::MAX);
        let loaded = keys.living(now_ms).filter(|_| policy.evicts());
        let touched_ms = loaded.map(|(key, ..)| (key.clone(), now_ms)).collect();
        Memory { policy, turnover_ms, started_ms: now_ms, touched_ms: RefCell::new(touched_ms) }
    }

    /// Returns whether `command` must be rejected with `OOM`.
    pub(super) fn has_no_room_for(&self, command: &Command, keys: &Keyspace, now_ms: i64) -> bool {
        self.policy == Policy::Noeviction
            && now_ms - self.started_ms >= self.turnover_ms
            && would_store(command, keys, now_ms)
    }

    /// Updates the access time of the command's key and of every changed key, if they exist.
    pub(super) fn touch(&self, command: &Command, keys: &Keyspace, changes: &[Change], now_ms: i64) {
        if self.policy.evicts() {
            let changed = changes.iter().map(Change::key);
            let touched = command.key().into_iter().chain(changed).filter(|key| keys.peek(key).is_some());
            self.touched_ms.borrow_mut().extend(touched.map(|key| (key.clone(), now_ms)));
        }
    }

    /// Evicts keys that have been idle for a full turnover.
    pub(super) fn evict(&self, keys: &mut Keyspace, now_ms: i64, changes: &mut Vec<Change>) {
        self.touched_ms.borrow_mut().retain(|key, touched_ms| {
            let stays = now_ms - *touched_ms < self.turnover_ms;
            let has_ttl = || keys.peek(key).is_some_and(|(_, deadline_ms)| deadline_ms.is_some());
            if !stays && (self.policy == Policy::AllkeysLru || has_ttl()) {
                keys.delete(key, Deletion::Evicted, changes);
            }
            stays
        });
    }

    /// Returns the wall-clock time of the next eviction, if any.
    pub(super) fn next_ms(&self) -> Option<i64> {
        if !self.policy.evicts() {
            return None;
        }
        self.touched_ms.borrow().values().min().map(|touched_ms| touched_ms + self.turnover_ms)
    }
}

/// Models the `denyoom` command flag. A script fails only if it would call such a command.
fn would_store(command: &Command, keys: &Keyspace, now_ms: i64) -> bool {
    match command {
        Command::SetNxPx { .. }
        | Command::Set { .. }
        | Command::SetNx { .. }
        | Command::GetSet { .. }
        | Command::Ledger { .. }
        | Command::Incr { .. } => true,
        Command::Eval(script) | Command::EvalSha(script) => match script {
            Script::Acquire { .. } => true,
            Script::ExtendOrCreate { key, .. } => keys.read_only(now_ms, key).is_none(),
            // The hold count is updated with `HINCRBY`.
            Script::Reentrant { step, .. } => *step != Reentrance::Renew,
            Script::CompareAndDelete { .. } | Script::CompareAndExtend { .. } => false,
        },
        Command::Pexpire { .. }
        | Command::Pttl { .. }
        | Command::Get { .. }
        | Command::Del { .. }
        | Command::DelexIfeq { .. }
        | Command::Wait { .. } => false,
    }
}
