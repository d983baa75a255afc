//! Libraries that implement Redlock, and where they depart from its documentation.
//!
//! Sources, as they were in 2025: SPSCommerce/redlock-py `redlock/__init__.py`; antirez/redlock-rb `redlock.rb`;
//! mike-marcacci/node-redlock `src/index.ts`. What is the same in all of them, such as the drift, is no column here.
//!
//! Departures: node-redlock goes on as soon as a majority has answered; here it waits for everybody, or for its time-out.
//! It counts the validity from its first try, here from the last one. Libraries that try a number of times and then give
//! up are called again at once.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_checker::history::CheckDepth;
use fencepost_sim::Node;

use super::servers::{FAMILY, NODE_TIMEOUT};
use crate::client::lock::{Data, LockInfo};
use crate::harness::config::RunConfig;

/// What one library does.
#[derive(Debug)]
pub(super) struct Library {
    lock: LockInfo,
    /// Whether it sends to all servers at once, or to one after the other.
    pub(super) asks_all_at_once: bool,
    /// Whether it waits for a server only `redlock_timeout`, or as long as for any other service.
    waits_little: bool,
    /// What it takes `t1` and `t2` from.
    pub(super) clock: Clock,
    /// Whether it takes `t2` at all.
    pub(super) looks_at_the_clock_again: bool,
    /// After how many tries it deletes the keys that it did get.
    pub(super) tries_before_it_frees: u32,
    /// Whether it throws an exception, with the lock in its hands, because one server did not answer.
    pub(super) raises_if_one_fails: bool,
    /// How long it waits between two tries; as long as the scenario says if it leaves that to its user.
    retry_delay: Option<RangeInclusive<Duration>>,
}

/// The clock that a library reads.
#[derive(Clone, Copy, Debug)]
pub(super) enum Clock {
    /// Only counts on.
    Monotonic,
    /// Can be set.
    Wall,
}

/// All of them, with the care of a user of `redis`.
pub const LOCKS: &[LockInfo] = &[DOCUMENTATION.lock, REDLOCK_RB.lock, REDLOCK_PY.lock, NODE_REDLOCK.lock];

const LIBRARIES: &[Library] = &[DOCUMENTATION, REDLOCK_RB, REDLOCK_PY, NODE_REDLOCK];

const DOCUMENTATION: Library = Library {
    lock: lock("redlock", "SET NX PX on a majority of five servers, as the Redis documentation has it"),
    asks_all_at_once: true,
    waits_little: true,
    clock: Clock::Monotonic,
    looks_at_the_clock_again: true,
    tries_before_it_frees: 1,
    raises_if_one_fails: false,
    retry_delay: None,
};

const REDLOCK_RB: Library = Library {
    lock: lock("redlock-rb", "the same, one server after the other, timed by the wall clock"),
    asks_all_at_once: false,
    waits_little: false,
    clock: Clock::Wall,
    retry_delay: Some(ms(0)..=ms(199)),
    ..DOCUMENTATION
};

const REDLOCK_PY: Library = Library {
    lock: lock(
        "redlock-py",
        "like redlock-rb; throws the lock away, but not its keys, if one server is down",
    ),
    raises_if_one_fails: true,
    retry_delay: Some(ms(200)..=ms(200)),
    ..REDLOCK_RB
};

const NODE_REDLOCK: Library = Library {
    lock: lock(
        "redlock-node",
        "does not look how long it took; keeps the keys of a failed try for the next one",
    ),
    waits_little: false,
    clock: Clock::Wall,
    looks_at_the_clock_again: false,
    tries_before_it_frees: 11,
    retry_delay: Some(ms(100)..=ms(300)),
    ..DOCUMENTATION
};

const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    let (family, check) = (&FAMILY, CheckDepth::BeforeWrite);
    LockInfo { name, family, summary, tokens: false, check, renews: true, slip: None, data: Data::Elsewhere }
}

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

impl Library {
    /// The library behind a lock of this family.
    pub(super) fn of(lock: &LockInfo) -> &'static Library {
        let library = LIBRARIES.iter().find(|library| library.lock == *lock);
        library.expect("each lock of the family is a library's")
    }

    /// How long it waits for one server.
    pub(super) fn timeout(&self, config: &RunConfig) -> Duration {
        if self.waits_little { config.settings.duration(&NODE_TIMEOUT) } else { config.timeout }
    }

    /// How long it waits between two tries.
    pub(super) fn retry_delay(&self, config: &RunConfig) -> RangeInclusive<Duration> {
        self.retry_delay.clone().unwrap_or_else(|| config.retry.clone())
    }
}

impl Clock {
    /// What it shows, in nanoseconds.
    pub(super) fn now_ns(self, node: &Node) -> i64 {
        match self {
            Clock::Monotonic => node.monotonic_ns() as i64,
            Clock::Wall => node.wall_ns(),
        }
    }
}
