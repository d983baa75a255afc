//! The keyspace of a Redis server, and the semantics of its commands.
//!
//! Sources: `t_string.c`, `db.c`, `expire.c` of redis/redis; the commands' documentation pages. A deadline
//! is an absolute wall-clock millisecond; each command or script uses one time sample for all its decisions
//! (`commandTimeSnapshot`). An access deletes a key when `now > deadline`, so that at the exact millisecond
//! the key still lives with PTTL 0; the active cycle deletes it when `now >= deadline`.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};

use serde::{Deserialize, Serialize};

use super::command::{Command, RedisError, Reply, Script, Text};
use super::names::is_same_value;

/// A change to a key: the unit of replication, persistence and recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// The key was created or overwritten.
    Stored {
        /// The key.
        key: Text,
        /// Its value.
        value: Text,
        /// Its deadline in Unix milliseconds. `None` means no expiry.
        deadline_ms: Option<i64>,
    },
    /// The key's deadline changed.
    Extended {
        /// The key.
        key: Text,
        /// Its value.
        value: Text,
        /// Its new deadline, in Unix milliseconds.
        deadline_ms: i64,
    },
    /// The key was deleted.
    Deleted {
        /// The key.
        key: Text,
        /// Its last value.
        value: Text,
        /// The cause of the deletion.
        #[serde(rename = "why")]
        cause: Deletion,
    },
}

impl Change {
    /// Returns the affected key.
    pub fn key(&self) -> &Text {
        match self {
            Change::Stored { key, .. } | Change::Extended { key, .. } | Change::Deleted { key, .. } => key,
        }
    }
}

/// The cause of a key's deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deletion {
    /// Its deadline passed.
    Expired,
    /// A client deleted it after comparing its value.
    Compared,
    /// A client deleted it without checking its value.
    Unconditional,
    /// It was evicted to free memory.
    Evicted,
}

/// The keys of a server.
#[derive(Clone, Debug, Default)]
pub struct Keyspace {
    pub(super) items: BTreeMap<Text, Item>,
    /// The keys that have a deadline, earliest first. Only [`put`](Self::put) changes this and `items`.
    deadlines: BTreeSet<(i64, Text)>,
    /// The script cache, which is neither persisted nor replicated.
    scripts: Vec<Discriminant<Script>>,
}

#[derive(Clone, Debug)]
pub(super) struct Item {
    pub(super) value: Text,
    pub(super) deadline_ms: Option<i64>,
}

const INVALID_EXPIRE: Reply = Reply::Error(RedisError::InvalidExpire);
const NOT_AN_INTEGER: Reply = Reply::Error(RedisError::NotAnInteger);

impl Keyspace {
    /// Executes a command at wall time `now_ms`, and appends its effects to `changes`.
    pub(crate) fn execute(&mut self, now_ms: i64, command: &Command, changes: &mut Vec<Change>) -> Reply {
        match command {
            Command::SetNxPx { key, value, px } => self.set_nx_px(now_ms, key, value, *px, changes),
            Command::Set { key, value, px } => self.set(now_ms, key, value, *px, changes),
            Command::SetNx { key, value } => {
                let is_free = self.get(now_ms, key, changes).is_none();
                if is_free {
                    self.store(key, value.clone(), None, changes);
                }
                Reply::Integer(is_free.into())
            }
            Command::Ledger { .. } => unreachable!("the ledger runs its own script"),
            Command::GetSet { key, value } => {
                let before = self.get(now_ms, key, changes);
                self.store(key, value.clone(), None, changes);
                before.map_or(Reply::Nil, Reply::Bulk)
            }
            Command::Pexpire { key, px } => self.pexpire(now_ms, key, *px, changes),
            Command::Pttl { key } => Reply::Integer(match self.get(now_ms, key, changes) {
                None => -2,
                Some(_) => self.items[key].deadline_ms.map_or(-1, |deadline_ms| deadline_ms - now_ms),
            }),
            Command::Get { key } => self.get(now_ms, key, changes).map_or(Reply::Nil, Reply::Bulk),
            Command::Del { key } => {
                let there = self.get(now_ms, key, changes).is_some();
                self.delete(key, Deletion::Unconditional, changes);
                Reply::Integer(there.into())
            }
            Command::DelexIfeq { key, value } => self.delex_ifeq(now_ms, key, value, changes),
            Command::Incr { key } => self.incr(now_ms, key, changes),
            // The event loop handles this command, because only it knows the replicas.
            Command::Wait { .. } => Reply::Integer(0),
            Command::Eval(script) => {
                if !self.has_seen(script) {
                    self.scripts.push(discriminant(script));
                }
                self.run(now_ms, script, changes)
            }
            Command::EvalSha(script) if self.has_seen(script) => self.run(now_ms, script, changes),
            Command::EvalSha(_) => Reply::Error(RedisError::NoScript),
        }
    }

    /// Returns whether `script` is cached.
    pub(super) fn has_seen(&self, script: &Script) -> bool {
        self.scripts.contains(&discriminant(script))
    }

    fn run(&mut self, now_ms: i64, script: &Script, changes: &mut Vec<Change>) -> Reply {
        match script {
            Script::Acquire { key, value, px, counter } => {
                match self.set_nx_px(now_ms, key, value, *px, changes) {
                    Reply::Ok => self.incr(now_ms, counter, changes),
                    refused => refused,
                }
            }
            Script::CompareAndDelete { key, value } => self.delex_ifeq(now_ms, key, value, changes),
            Script::CompareAndExtend { key, value, px } => match self.get(now_ms, key, changes) {
                Some(found) if is_same_value(&found, value) => self.pexpire(now_ms, key, *px, changes),
                _ => Reply::Integer(0),
            },
            Script::ExtendOrCreate { key, value, px } => match self.get(now_ms, key, changes) {
                Some(found) if found == *value => self.pexpire(now_ms, key, *px, changes),
                // The same owner continues under another grant.
                Some(found) if is_same_value(&found, value) => {
                    self.store(key, value.clone(), now_ms.checked_add(*px), changes);
                    Reply::Integer(1)
                }
                Some(_) => Reply::Integer(0),
                None => match self.set_nx_px(now_ms, key, value, *px, changes) {
                    Reply::Ok => Reply::Integer(1),
                    refused => refused,
                },
            },
            Script::Reentrant { step, key, value, px } => {
                self.run_reentrant(now_ms, *step, (key, value, *px), changes)
            }
        }
    }

    /// Runs the active expiry cycle, which deletes keys that have reached their deadline.
    pub(crate) fn expire_cycle(&mut self, now_ms: i64, changes: &mut Vec<Change>) {
        let due = self.deadlines.iter().take_while(|(deadline, _)| now_ms >= *deadline);
        let keys: BTreeSet<Text> = due.map(|(_, key)| key.clone()).collect();
        for key in keys {
            self.delete(&key, Deletion::Expired, changes);
        }
    }

    /// Returns `true` if there are no keys.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Returns the earliest deadline of any key.
    pub(crate) fn next_deadline_ms(&self) -> Option<i64> {
        self.deadlines.first().map(|(deadline_ms, _)| *deadline_ms)
    }

    /// Sets or, with `None`, removes a key. Returns its previous item.
    pub(super) fn put(&mut self, key: &Text, item: Option<Item>) -> Option<Item> {
        let deadline = |item: &Option<Item>| Some((item.as_ref()?.deadline_ms?, key.clone()));
        let new = deadline(&item);
        let before = match item {
            Some(item) => self.items.insert(key.clone(), item),
            None => self.items.remove(key),
        };
        if let Some(old) = deadline(&before) {
            self.deadlines.remove(&old);
        }
        self.deadlines.extend(new);
        before
    }

    /// Replaces the keys, and keeps the script cache.
    pub(super) fn replace_keys(&mut self, with: Keyspace) {
        (self.items, self.deadlines) = (with.items, with.deadlines);
    }

    /// Returns a key's value and deadline, even if it has expired.
    pub fn peek(&self, key: &str) -> Option<(&Text, Option<i64>)> {
        self.items.get(key).map(|item| (&item.value, item.deadline_ms))
    }

    /// Reads a key, lazily deleting it if it has expired.
    pub(super) fn get(&mut self, now_ms: i64, key: &Text, changes: &mut Vec<Change>) -> Option<Text> {
        let item = self.items.get(key)?;
        if item.deadline_ms.is_some_and(|deadline| now_ms > deadline) {
            self.delete(key, Deletion::Expired, changes);
            return None;
        }
        Some(item.value.clone())
    }

    fn set_nx_px(
        &mut self,
        now_ms: i64,
        key: &Text,
        value: &Text,
        px: i64,
        changes: &mut Vec<Change>,
    ) -> Reply {
        let Some(deadline_ms) = now_ms.checked_add(px).filter(|_| px > 0) else {
            return INVALID_EXPIRE;
        };
        if self.get(now_ms, key, changes).is_some() {
            return Reply::Nil;
        }
        self.store(key, value.clone(), Some(deadline_ms), changes);
        Reply::Ok
    }

    fn set(
        &mut self,
        now_ms: i64,
        key: &Text,
        value: &Text,
        px: Option<i64>,
        changes: &mut Vec<Change>,
    ) -> Reply {
        let deadline_ms = px.map(|px| now_ms.checked_add(px).filter(|_| px > 0));
        if deadline_ms == Some(None) {
            return INVALID_EXPIRE;
        }
        self.get(now_ms, key, changes);
        self.store(key, value.clone(), deadline_ms.flatten(), changes);
        Reply::Ok
    }

    fn delex_ifeq(&mut self, now_ms: i64, key: &Text, value: &Text, changes: &mut Vec<Change>) -> Reply {
        let is_equal = self.get(now_ms, key, changes).is_some_and(|found| is_same_value(&found, value));
        if is_equal {
            self.delete(key, Deletion::Compared, changes);
        }
        Reply::Integer(is_equal.into())
    }

    pub(super) fn pexpire(&mut self, now_ms: i64, key: &Text, px: i64, changes: &mut Vec<Change>) -> Reply {
        let Some(value) = self.get(now_ms, key, changes) else { return Reply::Integer(0) };
        let Some(deadline_ms) = now_ms.checked_add(px) else { return INVALID_EXPIRE };
        if px <= 0 {
            self.delete(key, Deletion::Unconditional, changes);
            return Reply::Integer(1);
        }
        self.put(key, Some(Item { value: value.clone(), deadline_ms: Some(deadline_ms) }));
        changes.push(Change::Extended { key: key.clone(), value, deadline_ms });
        Reply::Integer(1)
    }

    fn incr(&mut self, now_ms: i64, key: &Text, changes: &mut Vec<Change>) -> Reply {
        let before = self.get(now_ms, key, changes);
        let number = before.as_deref().map_or(Ok(0), str::parse::<i64>);
        let Some(number) = number.ok().and_then(|number| number.checked_add(1)) else {
            return NOT_AN_INTEGER;
        };
        let deadline_ms = self.items.get(key).and_then(|item| item.deadline_ms);
        self.store(key, number.to_string().into(), deadline_ms, changes);
        Reply::Integer(number)
    }

    pub(super) fn store(
        &mut self,
        key: &Text,
        value: Text,
        deadline_ms: Option<i64>,
        changes: &mut Vec<Change>,
    ) {
        changes.push(Change::Stored { key: key.clone(), value: value.clone(), deadline_ms });
        self.put(key, Some(Item { value, deadline_ms }));
    }

    pub(super) fn delete(&mut self, key: &Text, why: Deletion, changes: &mut Vec<Change>) {
        if let Some(item) = self.put(key, None) {
            changes.push(Change::Deleted { key: key.clone(), value: item.value, cause: why });
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(text: &str) -> Text {
        text.into()
    }

    fn set(px: i64) -> Command {
        Command::SetNxPx { key: text("lock"), value: text("a"), px }
    }

    #[test]
    fn a_key_lives_at_its_exact_deadline_and_is_gone_a_millisecond_later() {
        let mut keys = Keyspace::default();
        let mut changes = Vec::new();
        assert_eq!(keys.execute(1_000, &set(500), &mut changes), Reply::Ok);
        let get = Command::Get { key: text("lock") };
        assert_eq!(keys.execute(1_500, &get, &mut changes), Reply::Bulk(text("a")));
        assert_eq!(keys.execute(1_500, &set(500), &mut changes), Reply::Nil);
        assert_eq!(keys.execute(1_501, &get, &mut changes), Reply::Nil);
    }

    #[test]
    fn the_active_cycle_deletes_at_the_exact_deadline() {
        let mut keys = Keyspace::default();
        keys.execute(1_000, &set(500), &mut Vec::new());
        let mut changes = Vec::new();
        keys.expire_cycle(1_499, &mut changes);
        assert_eq!(changes, []);
        keys.expire_cycle(1_500, &mut changes);
        let deleted = Change::Deleted { key: text("lock"), value: text("a"), cause: Deletion::Expired };
        assert_eq!(changes, [deleted]);
    }

    #[test]
    fn a_deadline_that_is_not_in_the_future_is_an_error() {
        for px in [0, -1, i64::MAX] {
            assert_eq!(Keyspace::default().execute(1_000, &set(px), &mut Vec::new()), INVALID_EXPIRE);
        }
    }

    #[test]
    fn only_the_owner_releases_or_extends_by_comparison() {
        let owner = |value: &str| {
            [
                Command::DelexIfeq { key: text("lock"), value: text(value) },
                Command::Eval(Script::CompareAndDelete { key: text("lock"), value: text(value) }),
                Command::Eval(Script::CompareAndExtend { key: text("lock"), value: text(value), px: 9 }),
            ]
        };
        for command in owner("b") {
            let mut keys = Keyspace::default();
            keys.execute(0, &set(500), &mut Vec::new());
            let mut changes = Vec::new();
            assert_eq!(keys.execute(1, &command, &mut changes), Reply::Integer(0));
            assert_eq!(changes, [], "{command:?}");
        }
        for command in owner("a") {
            let mut keys = Keyspace::default();
            keys.execute(0, &set(500), &mut Vec::new());
            assert_eq!(keys.execute(1, &command, &mut Vec::new()), Reply::Integer(1));
        }
    }

    #[test]
    fn del_has_no_owner_check() {
        let mut keys = Keyspace::default();
        keys.execute(0, &set(500), &mut Vec::new());
        assert_eq!(keys.execute(1, &Command::Del { key: text("lock") }, &mut Vec::new()), Reply::Integer(1));
        assert_eq!(keys.execute(1, &set(500), &mut Vec::new()), Reply::Ok);
    }

    /// Runs commands on an empty keyspace, 1 ms apart, and returns the replies.
    fn responses(commands: impl IntoIterator<Item = Command>) -> Vec<Reply> {
        let mut keys = Keyspace::default();
        let mut changes = Vec::new();
        (0..).zip(commands).map(|(now_ms, command)| keys.execute(now_ms, &command, &mut changes)).collect()
    }

    #[test]
    fn overwriting_a_key_clears_its_ttl() {
        let (key, pttl) = (text("lock"), Command::Pttl { key: text("lock") });
        let plain_set = Command::Set { key: key.clone(), value: text("b"), px: None };
        let with_px = Command::Set { key: key.clone(), value: text("b"), px: Some(9) };
        let getset = Command::GetSet { key, value: text("c") };
        let replies = responses([pttl.clone(), set(500), pttl.clone(), plain_set, pttl.clone()]);
        let number = Reply::Integer;
        assert_eq!(replies, [number(-2), Reply::Ok, number(499), Reply::Ok, number(-1)]);
        let replies = responses([getset.clone(), with_px, pttl.clone(), getset, pttl]);
        assert_eq!(replies, [Reply::Nil, Reply::Ok, number(8), Reply::Bulk(text("b")), number(-1)]);
        let refused = Command::Set { key: text("lock"), value: text("b"), px: Some(0) };
        assert_eq!(responses([refused]), [INVALID_EXPIRE]);
    }

    #[test]
    fn setnx_key_has_no_ttl_until_pexpire() {
        let setnx = || Command::SetNx { key: text("lock"), value: text("b") };
        let pexpire = |px| Command::Pexpire { key: text("lock"), px };
        let replies =
            responses([pexpire(1), setnx(), setnx(), pexpire(1), setnx(), setnx(), pexpire(0), setnx()]);
        assert_eq!(replies, [0, 1, 0, 1, 0, 1, 1, 1].map(Reply::Integer));
    }

    #[test]
    fn evalsha_requires_a_cached_script() {
        let release = || Script::CompareAndDelete { key: text("lock"), value: text("a") };
        let replies =
            responses([Command::EvalSha(release()), Command::Eval(release()), Command::EvalSha(release())]);
        assert_eq!(replies, [Reply::Error(RedisError::NoScript), Reply::Integer(0), Reply::Integer(0)]);
    }

    #[test]
    fn extend_or_create_acquires_only_a_free_lock() {
        let extend =
            |value| Command::Eval(Script::ExtendOrCreate { key: text("lock"), value: text(value), px: 9 });
        let replies = responses([extend("a"), extend("a"), extend("b")]);
        assert_eq!(replies, [1, 1, 0].map(Reply::Integer));
    }

    #[test]
    fn incr_keeps_the_deadline_and_refuses_text() {
        let mut keys = Keyspace::default();
        keys.execute(0, &Command::SetNxPx { key: text("n"), value: text("7"), px: 5 }, &mut Vec::new());
        let incr = Command::Incr { key: text("n") };
        assert_eq!(keys.execute(0, &incr, &mut Vec::new()), Reply::Integer(8));
        assert_eq!(keys.execute(6, &incr, &mut Vec::new()), Reply::Integer(1));
        keys.execute(7, &set(500), &mut Vec::new());
        let text_key = Command::Incr { key: text("lock") };
        assert_eq!(keys.execute(8, &text_key, &mut Vec::new()), NOT_AN_INTEGER);
    }

    proptest! {
        #[test]
        fn acquires_exclude_each_other_and_tokens_rise(
            requests in proptest::collection::vec((0i64..200, 1i64..100, 0u8..4), 1..60),
        ) {
            let mut keys = Keyspace::default();
            let (mut now, mut free_from, mut token) = (0, 0, 0);
            for (wait, px, client) in requests {
                now += wait;
                let acquire = Script::Acquire {
                    key: text("lock"),
                    value: client.to_string().into(),
                    px,
                    counter: text("token"),
                };
                match keys.execute(now, &Command::Eval(acquire), &mut Vec::new()) {
                    Reply::Integer(next) => {
                        prop_assert!(now > free_from || token == 0);
                        prop_assert!(next > token);
                        (free_from, token) = (now + px, next);
                    }
                    reply => {
                        prop_assert_eq!(reply, Reply::Nil);
                        prop_assert!(now <= free_from);
                    }
                }
            }
        }
    }
}
