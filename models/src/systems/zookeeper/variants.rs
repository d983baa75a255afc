//! The lock of ZooKeeper in the hands of different users, and in the versions that have a known bug. One row each.

use fencepost_checker::history::CheckDepth;

use super::FAMILY;
use crate::client::lock::{Data, LockInfo, Slip};

/// What a client does otherwise than Curator does today.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Departure {
    /// Whoever waits watches the whole directory.
    Herd,
    /// A node that ends with an earlier session is taken for its own (CURATOR-498, CURATOR-604).
    OldSession,
    /// If nobody knows whether its node was created, or deleted, it leaves it at that (CURATOR-79, CURATOR-486).
    NoCleanup,
    /// Its token is the number at the end of its node's name.
    SequenceToken,
}

const OLD_SESSION: &str = "zookeeper-old-session";
const NO_CLEANUP: &str = "zookeeper-no-cleanup";
const SEQUENCE: &str = "zookeeper-sequence";
const HERD: &str = "zookeeper-herd";

/// What the catalogue lists.
pub const LOCKS: &[LockInfo] = &[
    lock("zookeeper", "Curator's InterProcessMutex; its user stops when the connection is SUSPENDED"),
    LockInfo {
        slip: Some(Slip::OnlyListens),
        ..lock("zookeeper-ignores-suspended", "the same, but its user goes on until the session is LOST")
    },
    lock(HERD, "the same as zookeeper, but each release wakes everybody who waits"),
    lock(SEQUENCE, "its token is the number in its node's name, which begins anew with the directory"),
    lock(OLD_SESSION, "takes a node that ends with an earlier session for its own"),
    lock(NO_CLEANUP, "forgets its node if the request to create or delete it got no answer"),
];

/// Curator says SUSPENDED and LOST to a listener, which breaks the work off.
const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    let (tokens, check, renews, slip) = (true, CheckDepth::Timer, true, None);
    LockInfo { name, family: &FAMILY, summary, tokens, check, renews, slip, data: Data::Elsewhere }
}

/// What the client of a lock does otherwise.
pub(super) fn departure(lock: &LockInfo) -> Option<Departure> {
    Some(match lock.name {
        HERD => Departure::Herd,
        SEQUENCE => Departure::SequenceToken,
        OLD_SESSION => Departure::OldSession,
        NO_CLEANUP => Departure::NoCleanup,
        _ => return None,
    })
}
