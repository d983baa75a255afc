//! Redlock libraries and their deviations from the documented algorithm.
//!
//! Sources, as of 2025: SPSCommerce/redlock-py `redlock/__init__.py`; antirez/redlock-rb `redlock.rb`;
//! mike-marcacci/node-redlock `src/index.ts`. Behaviour common to all, such as the drift allowance, is not
//! listed.
//!
//! Deviations: node-redlock counts validity from its first attempt, and pipelines a command behind an unanswered one.
//! The model counts from the last attempt, and opens another connection. A library that exhausts its retries is called
//! again after one more retry delay.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_checker::history::CheckDepth;
use fencepost_sim::Node;

use super::servers::{FAMILY, NODE_TIMEOUT};
use crate::base::policy::Variation;
use crate::base::setting::Settings;
use crate::client::lock::LockInfo;
use crate::harness::config::RunConfig;

/// The behaviour of one library.
#[derive(Debug)]
pub(super) struct Library {
    lock: LockInfo,
    /// Whether requests go to the servers in parallel rather than sequentially.
    pub(super) is_parallel: bool,
    /// Whether the library proceeds once a quorum agrees, rather than waiting for every server.
    pub(super) stops_at_quorum: bool,
    /// Whether the per-server timeout is `redlock_timeout` rather than the general `timeout`.
    has_node_timeout: bool,
    /// The source of `t1` and `t2`.
    pub(super) clock: Clock,
    /// Whether the elapsed time is checked against the TTL.
    pub(super) checks_validity: bool,
    /// The number of failed attempts after which partially acquired keys are deleted.
    pub(super) tries_before_cleanup: u32,
    /// Whether one failed server causes an exception, even though a quorum granted the lock.
    pub(super) raises_if_one_fails: bool,
    /// The delay between attempts. `None` uses the scenario's.
    retry_delay: Option<RangeInclusive<Duration>>,
}

/// The clock that a library reads.
#[derive(Clone, Copy, Debug)]
pub(super) enum Clock {
    Monotonic,
    Wall,
}

/// The Redlock variants.
pub const LOCKS: &[LockInfo] =
    &[DOCUMENTATION.lock, REDLOCK_RB.lock, REDLOCK_PY.lock, UNTIMED.lock, NODE_REDLOCK.lock];

const LIBRARIES: &[Library] = &[DOCUMENTATION, REDLOCK_RB, REDLOCK_PY, UNTIMED, NODE_REDLOCK];

const DOCUMENTATION: Library = Library {
    lock: lock("redlock", "SET NX PX on a majority of five servers, as documented by Redis"),
    is_parallel: true,
    stops_at_quorum: false,
    has_node_timeout: true,
    clock: Clock::Monotonic,
    checks_validity: true,
    tries_before_cleanup: 1,
    raises_if_one_fails: false,
    retry_delay: None,
};

const REDLOCK_RB: Library = Library {
    lock: bare("redlock-rb", "antirez/redlock-rb: sequential Redlock on the wall clock; no renewal"),
    is_parallel: false,
    has_node_timeout: false,
    clock: Clock::Wall,
    retry_delay: Some(ms(0)..=ms(199)),
    ..DOCUMENTATION
};

const REDLOCK_PY: Library = Library {
    lock: bare(
        "redlock-py",
        "sequential Redlock, no renewal; fails and leaves its keys if one server is down",
    ),
    raises_if_one_fails: true,
    retry_delay: Some(ms(200)..=ms(200)),
    ..REDLOCK_RB
};

const UNTIMED: Library = Library {
    lock: lock("redlock-node", "Redlock without the elapsed-time check; keeps keys between attempts"),
    has_node_timeout: false,
    clock: Clock::Wall,
    checks_validity: false,
    tries_before_cleanup: 11,
    retry_delay: Some(ms(100)..=ms(300)),
    ..DOCUMENTATION
};

const NODE_REDLOCK: Library = Library {
    lock: lock("redlock-node-quorum", "like redlock-node, but proceeds as soon as a majority agrees"),
    stops_at_quorum: true,
    ..UNTIMED
};

/// Builds the variant of a library that can only acquire and release.
const fn bare(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo { check: CheckDepth::None, renews: false, ..lock(name, summary) }
}

/// Builds a variant that renews its lease and checks its deadline before each write.
const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo { tokens: false, ..LockInfo::new(&FAMILY, name, summary) }
}

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Returns `true` if a client has no timeout of its own for each server.
pub(in crate::systems::redis) fn lacks_node_timeout(lock: &LockInfo) -> bool {
    LIBRARIES.iter().any(|library| library.lock == *lock && !library.has_node_timeout)
}

impl Library {
    pub(super) fn of(lock: &LockInfo) -> &'static Library {
        let library = LIBRARIES.iter().find(|library| library.lock == *lock);
        library.expect("every Redlock variant has a library entry")
    }

    /// Returns the per-server timeout.
    pub(super) fn timeout(&self, config: &RunConfig) -> Duration {
        let node_timeout = config.settings.duration(&NODE_TIMEOUT);
        let applies = match config.variation() {
            Some(Variation::Deadline { .. }) => false,
            // This library leaves the timeout to its driver, so the setting applies only if it is changed.
            Some(Variation::StopsAtMajority) => node_timeout != Settings::default().duration(&NODE_TIMEOUT),
            _ => self.has_node_timeout,
        };
        if applies { node_timeout } else { config.request_timeout() }
    }

    pub(super) fn retry_delay(&self, config: &RunConfig) -> RangeInclusive<Duration> {
        self.retry_delay.clone().unwrap_or_else(|| config.retry.clone())
    }
}

impl Clock {
    pub(super) fn now_ns(self, node: &Node) -> i64 {
        match self {
            Clock::Monotonic => node.monotonic_ns() as i64,
            Clock::Wall => node.wall_ns(),
        }
    }
}
