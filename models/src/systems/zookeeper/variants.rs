//! The ZooKeeper lock variants: uses of Curator and known bugs.

use fencepost_checker::history::CheckDepth;

use super::FAMILY;
use crate::client::lock::{ClientMisuse, LockInfo};

/// A Curator recipe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recipe {
    /// `InterProcessMutex`.
    Mutex,
    /// `LeaderLatch`.
    Latch,
}

/// A difference from current Curator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deviation {
    /// Every waiter watches the whole directory.
    Herd,
    /// The client adopts a znode from its previous session (CURATOR-498, CURATOR-604, CURATOR-696).
    OldSession,
    /// The client does not clean up after an indeterminate create or delete (CURATOR-79, CURATOR-486).
    NoCleanup,
    /// The fencing token is the znode's sequence number.
    SequenceToken,
}

const OLD_SESSION: &str = "zookeeper-old-session";
const NO_CLEANUP: &str = "zookeeper-no-cleanup";
const SEQUENCE: &str = "zookeeper-sequence";
const HERD: &str = "zookeeper-herd";
pub(super) const LATCH: &str = "zookeeper-latch";
const LATCH_OLD_SESSION: &str = "zookeeper-latch-old-session";

/// The ZooKeeper lock variants.
pub const LOCKS: &[LockInfo] = &[
    lock("zookeeper", "Curator's InterProcessMutex; the holder stops when the connection is SUSPENDED"),
    LockInfo {
        misuse: Some(ClientMisuse::OnlyListens),
        ..lock(
            "zookeeper-ignores-suspended",
            "Curator lock whose holder ignores SUSPENDED and works until the session is LOST",
        )
    },
    lock(HERD, "ZooKeeper lock in which each release wakes every waiter (herd effect)"),
    lock(
        SEQUENCE,
        "Curator lock whose token is the znode's sequence number, which resets if the parent is deleted",
    ),
    lock(OLD_SESSION, "Curator lock that adopts an ephemeral znode from its previous session"),
    lock(NO_CLEANUP, "Curator lock that orphans its znode if a create or delete gets no response"),
    latch(LATCH, "Curator's LeaderLatch; the leader stops when SUSPENDED and resumes when RECONNECTED"),
    latch(
        LATCH_OLD_SESSION,
        "LeaderLatch of Curator 5.4 to 5.6, which leads on a znode of its previous session",
    ),
];

/// Builds a latch. It follows the connection state, and has neither a deadline nor a token.
const fn latch(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo { tokens: false, misuse: Some(ClientMisuse::OnlyListens), ..lock(name, summary) }
}

/// Builds a variant. The check is a timer, because Curator's listener interrupts the work on SUSPENDED or
/// LOST.
const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo { check: CheckDepth::Timer, ..LockInfo::new(&FAMILY, name, summary) }
}

pub(super) fn behaviour(lock: &LockInfo) -> (Recipe, Option<Deviation>) {
    match lock.name {
        HERD => (Recipe::Mutex, Some(Deviation::Herd)),
        SEQUENCE => (Recipe::Mutex, Some(Deviation::SequenceToken)),
        OLD_SESSION => (Recipe::Mutex, Some(Deviation::OldSession)),
        NO_CLEANUP => (Recipe::Mutex, Some(Deviation::NoCleanup)),
        LATCH => (Recipe::Latch, None),
        LATCH_OLD_SESSION => (Recipe::Latch, Some(Deviation::OldSession)),
        _ => (Recipe::Mutex, None),
    }
}
