//! The server-side scripts of the re-entrant lock.
//!
//! Source: `RedissonLock.tryLockInnerAsync`, `unlockInnerAsync` and `renewExpirationAsync` of
//! redisson/redisson. Redisson stores a hash that maps the caller to its hold count. The model stores the
//! string `caller*count`.

use super::command::{Reentrance, Reply, Text};
use super::keyspace::{Change, Deletion, Keyspace};

impl Keyspace {
    /// Runs a script for the caller identified by `value`.
    pub(super) fn run_reentrant(
        &mut self,
        now_ms: i64,
        step: Reentrance,
        (key, value, px): (&Text, &Text, i64),
        changes: &mut Vec<Change>,
    ) -> Reply {
        let found = self.get(now_ms, key, changes);
        // `None` if another caller holds the lock.
        let count = found.as_deref().map_or(Some(0), |found| count_of(found, value));
        let mut count_to = |count: i64| {
            self.store(key, format!("{value}*{count}").into(), now_ms.checked_add(px), changes);
        };
        match (step, count) {
            (Reentrance::Enter, Some(count)) => {
                count_to(count + 1);
                Reply::Nil
            }
            (Reentrance::Enter, None) => {
                let deadline_ms = self.peek(key).and_then(|(_, deadline_ms)| deadline_ms);
                Reply::Integer(deadline_ms.map_or(-1, |deadline_ms| deadline_ms - now_ms))
            }
            (Reentrance::Stay, Some(1..)) => self.pexpire(now_ms, key, px, changes),
            (Reentrance::Stay, _) => Reply::Integer(0),
            (Reentrance::Leave, Some(1)) => {
                self.delete(key, Deletion::Compared, changes);
                Reply::Integer(1)
            }
            (Reentrance::Leave, Some(count @ 2..)) => {
                count_to(count - 1);
                Reply::Integer(0)
            }
            (Reentrance::Leave, _) => Reply::Nil,
        }
    }
}

fn count_of(found: &str, value: &str) -> Option<i64> {
    found.strip_prefix(value)?.strip_prefix('*')?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::super::{Command, Script};
    use super::*;
    use crate::systems::redis::reentrance::Reentrance::{Enter, Leave, Stay};

    fn responses(steps: &[(i64, Reentrance, &str)]) -> Vec<Reply> {
        let mut keys = Keyspace::default();
        let step = |&(now_ms, step, value): &(i64, Reentrance, &str)| {
            let script = Script::Reentrant { step, key: "lock".into(), value: value.into(), px: 100 };
            keys.execute(now_ms, &Command::Eval(script), &mut Vec::new())
        };
        steps.iter().map(step).collect()
    }

    #[test]
    fn two_acquires_need_two_releases() {
        let replies =
            responses(&[(0, Enter, "a"), (1, Enter, "a"), (2, Leave, "a"), (3, Leave, "a"), (4, Leave, "a")]);
        assert_eq!(replies, [Reply::Nil, Reply::Nil, Reply::Integer(0), Reply::Integer(1), Reply::Nil]);
    }

    #[test]
    fn non_owner_cannot_acquire_renew_or_release() {
        let replies = responses(&[
            (0, Enter, "a"),
            (10, Enter, "b"),
            (11, Stay, "b"),
            (12, Leave, "b"),
            (13, Stay, "a"),
        ]);
        assert_eq!(
            replies,
            [Reply::Nil, Reply::Integer(90), Reply::Integer(0), Reply::Nil, Reply::Integer(1)]
        );
        assert_eq!(
            responses(&[(0, Enter, "a"), (101, Stay, "a"), (102, Enter, "b")])[1..],
            [Reply::Integer(0), Reply::Nil]
        );
    }
}
