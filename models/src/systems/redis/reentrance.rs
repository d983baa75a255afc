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
            (Reentrance::Acquire, Some(count)) => {
                count_to(count + 1);
                Reply::Nil
            }
            (Reentrance::Acquire, None) => {
                let deadline_ms = self.peek(key).and_then(|(_, deadline_ms)| deadline_ms);
                Reply::Integer(deadline_ms.map_or(-1, |deadline_ms| deadline_ms - now_ms))
            }
            (Reentrance::Renew, Some(1..)) => self.pexpire(now_ms, key, px, changes),
            (Reentrance::Renew, _) => Reply::Integer(0),
            (Reentrance::Release, Some(1)) => {
                self.delete(key, Deletion::Compared, changes);
                Reply::Integer(1)
            }
            (Reentrance::Release, Some(count @ 2..)) => {
                count_to(count - 1);
                Reply::Integer(0)
            }
            (Reentrance::Release, _) => Reply::Nil,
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
    use crate::systems::redis::reentrance::Reentrance::{Acquire, Release, Renew};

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
        let replies = responses(&[
            (0, Acquire, "a"),
            (1, Acquire, "a"),
            (2, Release, "a"),
            (3, Release, "a"),
            (4, Release, "a"),
        ]);
        assert_eq!(replies, [Reply::Nil, Reply::Nil, Reply::Integer(0), Reply::Integer(1), Reply::Nil]);
    }

    #[test]
    fn non_owner_cannot_acquire_renew_or_release() {
        let replies = responses(&[
            (0, Acquire, "a"),
            (10, Acquire, "b"),
            (11, Renew, "b"),
            (12, Release, "b"),
            (13, Renew, "a"),
        ]);
        assert_eq!(
            replies,
            [Reply::Nil, Reply::Integer(90), Reply::Integer(0), Reply::Nil, Reply::Integer(1)]
        );
        assert_eq!(
            responses(&[(0, Acquire, "a"), (101, Renew, "a"), (102, Acquire, "b")])[1..],
            [Reply::Integer(0), Reply::Nil]
        );
    }
}
