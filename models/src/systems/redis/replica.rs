//! Keyspace operations on a replica.
//!
//! Sources: `db.c` (`expireIfNeeded`, `deleteExpiredKeyFromOverwriteAndPropagate`) of redis/redis, and the
//! replication documentation. A replica applies the primary's changes in order, including expirations, and
//! never expires a key itself. Until it is promoted, its clock affects only client reads.

use super::command::{Command, RedisError, Reply, Script, Text};
use super::keyspace::{Change, Item, Keyspace};

impl Keyspace {
    /// Returns the changes that recreate this keyspace, on a replica or after a restart.
    pub(crate) fn snapshot(&self) -> Vec<Change> {
        let stored = |(key, item): (&Text, &Item)| Change::Stored {
            key: key.clone(),
            value: item.value.clone(),
            deadline_ms: item.deadline_ms,
        };
        self.items.iter().map(stored).collect()
    }

    /// Applies a replicated or persisted change.
    pub fn replicate(&mut self, change: &Change) {
        match change {
            Change::Stored { key, value, deadline_ms } => {
                let item = Item { value: value.clone(), deadline_ms: *deadline_ms };
                self.put(key, Some(item));
            }
            Change::Extended { key, deadline_ms, .. } => {
                if let Some(item) = self.items.get(key).cloned() {
                    self.put(key, Some(Item { deadline_ms: Some(*deadline_ms), ..item }));
                }
            }
            Change::Deleted { key, .. } => drop(self.put(key, None)),
        }
    }

    /// Executes a command, rejecting writes with `why`. A script runs until its first write.
    pub(crate) fn execute_read_only(&self, now_ms: i64, command: &Command, why: RedisError) -> Reply {
        match command {
            Command::Get { key } => {
                self.read_only(now_ms, key).map_or(Reply::Nil, |value| Reply::Bulk(value.clone()))
            }
            Command::Pttl { key } => Reply::Integer(match self.read_only(now_ms, key) {
                None => -2,
                Some(_) => self.items[key].deadline_ms.map_or(-1, |deadline_ms| deadline_ms - now_ms),
            }),
            Command::EvalSha(script) if !self.has_seen(script) => Reply::Error(RedisError::NoScript),
            Command::Eval(script) | Command::EvalSha(script) if !self.would_write(now_ms, script) => {
                Reply::Integer(0)
            }
            _ => Reply::Error(why),
        }
    }

    fn would_write(&self, now_ms: i64, script: &Script) -> bool {
        match script {
            Script::Acquire { .. } | Script::Reentrant { .. } => true,
            Script::CompareAndDelete { key, value } | Script::CompareAndExtend { key, value, .. } => {
                self.read_only(now_ms, key) == Some(value)
            }
            Script::ExtendOrCreate { key, value, .. } => {
                self.read_only(now_ms, key).is_none_or(|found| found == value)
            }
        }
    }

    /// Reads a key as a replica does: an expired key is reported as missing, but stays in memory until the
    /// primary deletes it.
    pub fn read_only(&self, now_ms: i64, key: &str) -> Option<&Text> {
        let (value, deadline_ms) = self.peek(key)?;
        deadline_ms.is_none_or(|deadline_ms| now_ms <= deadline_ms).then_some(value)
    }

    /// Returns the key, value and deadline of every entry that has not expired at `now_ms`.
    pub(crate) fn living(&self, now_ms: i64) -> impl Iterator<Item = (&Text, &Text, Option<i64>)> {
        let lives = move |item: &Item| item.deadline_ms.is_none_or(|deadline_ms| now_ms <= deadline_ms);
        let living = self.items.iter().filter(move |(_, item)| lives(item));
        living.map(|(key, item)| (key, &item.value, item.deadline_ms))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn acquire(value: &str, px: i64) -> Command {
        Command::Eval(Script::Acquire {
            key: "lock".into(),
            value: value.into(),
            px,
            counter: "token".into(),
        })
    }

    /// Returns a primary that has executed the timestamped commands, and its replica.
    fn after(commands: &[(i64, Command)]) -> (Keyspace, Keyspace) {
        let (mut primary, mut replica) = (Keyspace::default(), Keyspace::default());
        for (now_ms, command) in commands {
            let mut changes = Vec::new();
            primary.execute(*now_ms, command, &mut changes);
            changes.iter().for_each(|change| replica.replicate(change));
        }
        (primary, replica)
    }

    #[test]
    fn expired_key_is_hidden_but_kept_until_the_primary_deletes_it() {
        let (mut primary, mut replica) = after(&[(0, acquire("a", 500))]);
        assert_eq!(replica.read_only(500, "lock").map(|value| &**value), Some("a"));
        assert_eq!(replica.read_only(501, "lock"), None);
        assert!(replica.peek("lock").is_some());
        let mut changes = Vec::new();
        primary.expire_cycle(500, &mut changes);
        changes.iter().for_each(|change| replica.replicate(change));
        assert!(replica.peek("lock").is_none());
    }

    #[test]
    fn replica_rejects_client_writes() {
        let (_, replica) = after(&[(0, acquire("a", 500))]);
        let execute = |command: Command| replica.execute_read_only(1, &command, RedisError::ReadOnly);
        let release = |value: &str| {
            execute(Command::Eval(Script::CompareAndDelete { key: "lock".into(), value: value.into() }))
        };
        let read_only = Reply::Error(RedisError::ReadOnly);
        assert_eq!(execute(Command::Get { key: "lock".into() }), Reply::Bulk("a".into()));
        assert_eq!(execute(acquire("b", 500)), read_only);
        assert_eq!(release("a"), read_only);
        assert_eq!(release("b"), Reply::Integer(0), "the script ends before it would write");
    }

    /// With a clock 20 s fast, the replica grants the lock again 11 s into a 30 s lease, with the next token.
    #[test]
    fn promoted_replica_uses_its_own_clock() {
        let (_, mut replica) = after(&[(0, acquire("a", 30_000))]);
        assert_eq!(replica.execute(11_000, &acquire("b", 30_000), &mut Vec::new()), Reply::Nil);
        assert_eq!(replica.execute(31_000, &acquire("b", 30_000), &mut Vec::new()), Reply::Integer(2));
    }

    proptest! {
        #[test]
        fn caught_up_replica_matches_the_primary(
            steps in proptest::collection::vec((0i64..300, 0u8..5, 0u8..3, 1i64..400), 1..60),
        ) {
            let mut now_ms = 0;
            let commands = steps.into_iter().map(|(wait, what, client, px)| {
                now_ms += wait;
                let (key, value) = (Text::from("lock"), Text::from(client.to_string()));
                (now_ms, match what {
                    0 => acquire(&value, px),
                    1 => Command::DelexIfeq { key, value },
                    2 => Command::Eval(Script::CompareAndExtend { key, value, px }),
                    3 => Command::Del { key },
                    _ => Command::Get { key },
                })
            });
            let (primary, replica) = after(&commands.collect::<Vec<_>>());
            for key in ["lock", "token"] {
                prop_assert_eq!(primary.peek(key), replica.peek(key));
            }
        }
    }
}
