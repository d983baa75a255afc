//! What a lock has to fear from other data in the same Redis, when `maxmemory` is reached.
//!
//! Sources: `performEvictions` in `evict.c`, `processCommand` in `server.c`, `scriptVerifyOOM` in `script.c` of
//! redis/redis. Others write all the time, so much that they fill the memory once in `redis_turnover`. Then it is up to
//! `maxmemory-policy`:
//!
//! - `allkeys-lru`: what nobody has touched for that long makes room, a lock as well as a page of the cache. Who asks
//!   for a lock that is taken touches it, too.
//! - `noeviction`: nothing makes room. Who wants to store something is refused. To delete a key, or to move its
//!   deadline, is still allowed, also from a script without flags of its own.
//!
//! Departure: Redis looks at five keys and evicts the one that was not touched for the longest time; here it always
//! finds the right one.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use super::command::{Command, Reentrance, Script, Text};
use super::keyspace::{Change, Deletion, Keyspace};
use crate::base::setting::{Setting, Settings};

/// What happens when the memory is full.
pub(super) const POLICY: Setting = Setting::choice(
    "redis_maxmemory",
    &["enough", "allkeys-lru", "noeviction"],
    "what a Redis server does when other data fill its memory",
)
.with_detail(
    "`enough`: that never happens. `allkeys-lru`: what was not touched for the longest time is evicted, locks as well. \
     `noeviction`: nothing can be stored any more.",
);

/// How much others write.
pub(super) const TURNOVER: Setting = Setting::duration(
    "redis_turnover",
    Duration::from_secs(600),
    "how long other data need to fill the memory of a Redis server",
);

/// The memory of a server's process.
#[derive(Debug)]
pub(super) struct Memory {
    policy: Policy,
    turnover_ms: i64,
    started_ms: i64,
    /// When each key was touched last.
    touched_ms: RefCell<BTreeMap<Text, i64>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Policy {
    Enough,
    AllkeysLru,
    Noeviction,
}

impl Memory {
    /// A process begins with these keys.
    pub(super) fn new(settings: &Settings, keys: &Keyspace, now_ms: i64) -> Self {
        let policy = match settings.choice(&POLICY) {
            "allkeys-lru" => Policy::AllkeysLru,
            "noeviction" => Policy::Noeviction,
            _ => Policy::Enough,
        };
        let turnover_ms = i64::try_from(settings.duration(&TURNOVER).as_millis()).unwrap_or(i64::MAX);
        let loaded = keys.living(now_ms).filter(|_| policy == Policy::AllkeysLru);
        let touched_ms = loaded.map(|(key, ..)| (key.clone(), now_ms)).collect();
        Memory { policy, turnover_ms, started_ms: now_ms, touched_ms: RefCell::new(touched_ms) }
    }

    /// Whether there is no room for what a command would store: `OOM`.
    pub(super) fn has_no_room_for(&self, command: &Command, keys: &Keyspace, now_ms: i64) -> bool {
        self.policy == Policy::Noeviction
            && now_ms - self.started_ms >= self.turnover_ms
            && would_store(command, keys, now_ms)
    }

    /// A command was executed, and touches its key, if that is there, and all that it has changed.
    pub(super) fn touch(&self, command: &Command, keys: &Keyspace, changes: &[Change], now_ms: i64) {
        if self.policy == Policy::AllkeysLru {
            let changed = changes.iter().map(Change::key);
            let touched = command.key().into_iter().chain(changed).filter(|key| keys.peek(key).is_some());
            self.touched_ms.borrow_mut().extend(touched.map(|key| (key.clone(), now_ms)));
        }
    }

    /// Others need room.
    pub(super) fn evict(&self, keys: &mut Keyspace, now_ms: i64, changes: &mut Vec<Change>) {
        self.touched_ms.borrow_mut().retain(|key, touched_ms| {
            let stays = now_ms - *touched_ms < self.turnover_ms;
            if !stays {
                keys.delete(key, Deletion::Evicted, changes);
            }
            stays
        });
    }

    /// What the wall clock shows when the next key must go, if ever.
    pub(super) fn next_ms(&self) -> Option<i64> {
        self.touched_ms.borrow().values().min().map(|touched_ms| touched_ms + self.turnover_ms)
    }
}

/// The flag `denyoom` of a command. A script is let in, and stopped where it would call such a command.
fn would_store(command: &Command, keys: &Keyspace, now_ms: i64) -> bool {
    match command {
        Command::SetNxPx { .. }
        | Command::Set { .. }
        | Command::SetNx { .. }
        | Command::GetSet { .. }
        | Command::Incr { .. } => true,
        Command::Eval(script) | Command::EvalSha(script) => match script {
            Script::Acquire { .. } => true,
            Script::ExtendOrCreate { key, .. } => keys.read_only(now_ms, key).is_none(),
            // It counts by `HINCRBY`.
            Script::Reentrant { step, .. } => *step != Reentrance::Stay,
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
