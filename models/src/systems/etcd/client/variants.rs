//! The etcd lock variants: uses of the Go client, other libraries and known bugs.

use fencepost_checker::history::CheckDepth;

use crate::client::lock::{DataPlacement, LockInfo};
use crate::systems::etcd::{FAMILY, Version};

/// A catalogue entry and its behaviour.
#[derive(Clone, Copy, Debug)]
struct Variant {
    info: LockInfo,
    deviation: Option<Deviation>,
}

/// A difference from the current Go client and servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deviation {
    /// The library and servers of etcd 3.4.3 (October 2019).
    Of2019,
    /// jetcd: acquires through the `Lock` service and times keepalives by the wall clock.
    Java,
    /// A waiter waits only for its immediate predecessor (microsoft/etcd3#176).
    WaitsForOne,
    /// The servers commit entries from earlier terms by counting replicas. The client is unchanged.
    CountedOldTerms,
    /// An indeterminate unlock is retried, and the session is reused (etcd-io/etcd@06eca942c).
    UnlockRetry,
}

const VARIANTS: &[Variant] = &[
    client("etcd", "Mutex of etcd's Go client; renews its lease and checks its deadline before each write"),
    client("etcd-unchecked", "etcd Mutex that writes without checking its deadline").checks(CheckDepth::None),
    client("etcd-no-keepalive", "etcd Mutex that never renews its lease").never_renews(),
    client("etcd-3.4.3", "etcd Mutex and servers of 2019; a waiter can acquire with an expired lease")
        .deviates(Deviation::Of2019),
    client(
        "etcd-jetcd",
        "etcd's Java client; times keepalives by the wall clock and never checks its deadline",
    )
    .deviates(Deviation::Java)
    .checks(CheckDepth::None),
    client(
        "etcd-is-owner",
        "etcd Mutex with the data in etcd; each write requires that the lock key still exists",
    )
    .keeps_ledger(),
    client("etcd-waits-for-one", "etcd lock that waits only for its immediate predecessor in the queue")
        .deviates(Deviation::WaitsForOne),
    client(
        "etcd-counts-old-terms",
        "etcd Mutex on servers with a Raft bug: entries from earlier terms commit too early",
    )
    .deviates(Deviation::CountedOldTerms),
    client(
        "etcd-unlock-retry",
        "etcd Mutex that retries an unlock that got no response, then reuses the lease",
    )
    .deviates(Deviation::UnlockRetry),
];

const fn client(name: &'static str, summary: &'static str) -> Variant {
    Variant { info: LockInfo::new(&FAMILY, name, summary), deviation: None }
}

impl Variant {
    const fn checks(mut self, check: CheckDepth) -> Self {
        self.info.check = check;
        self
    }

    const fn never_renews(mut self) -> Self {
        self.info.renews = false;
        self
    }

    /// Stores the ledger in etcd and guards each transaction with `IsOwner`.
    const fn keeps_ledger(mut self) -> Self {
        self.info.data = DataPlacement::WithLock;
        self
    }

    const fn deviates(mut self, deviation: Deviation) -> Self {
        self.deviation = Some(deviation);
        self
    }
}

/// Returns the catalogue entries.
pub(in crate::systems::etcd) const fn infos() -> [LockInfo; VARIANTS.len()] {
    let mut infos = [VARIANTS[0].info; VARIANTS.len()];
    let mut row = 1;
    while row < VARIANTS.len() {
        infos[row] = VARIANTS[row].info;
        row += 1;
    }
    infos
}

pub(super) fn deviation(lock: &LockInfo) -> Option<Deviation> {
    VARIANTS.iter().find(|variant| variant.info.name == lock.name)?.deviation
}

/// Returns the release that `lock` requires, or `None` if it runs on any.
pub(in crate::systems::etcd) fn version(lock: &LockInfo) -> Option<Version> {
    match deviation(lock)? {
        Deviation::Of2019 => Some(Version::V3_4_3),
        Deviation::CountedOldTerms => Some(Version::CountsOldTerms),
        _ => None,
    }
}
