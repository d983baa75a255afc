//! The clients of etcd: its Go library in the hands of users of different care, and those that are known for what they do
//! otherwise. One row each.

use fencepost_checker::history::CheckDepth;

use crate::client::lock::{Data, LockInfo};
use crate::systems::etcd::{FAMILY, Version};

/// A client of this family.
#[derive(Clone, Copy, Debug)]
struct Variant {
    info: LockInfo,
    departure: Option<Departure>,
}

/// What a client does otherwise than the Go library of today.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Departure {
    /// Library and servers are those of October 2019.
    Of2019,
    /// The Java library: a server waits for the lock in its place, and its keepalives go by the wall clock.
    Java,
    /// Who waits does so for the one just before him, and then has the lock (microsoft/etcd3#176).
    WaitsForOne,
    /// Nothing: it is the servers that count the copies of an entry of an earlier term.
    CountedOldTerms,
    /// An unlock that got no answer is sent again, and the session is used on (etcd-io/etcd@06eca942c).
    UnlockRetry,
}

const VARIANTS: &[Variant] = &[
    client(
        "etcd",
        "Mutex of the Go client; keeps its lease alive, and checks its deadline before each write",
    ),
    client("etcd-unchecked", "the same, but looks at nothing before it writes").checks(CheckDepth::None),
    client("etcd-no-keepalive", "the same as etcd, but nobody keeps its lease alive").never_renews(),
    client(
        "etcd-3.4.3",
        "the same as etcd as of 2019, when nobody looked whether a waiter's lease was still there",
    )
    .departs(Departure::Of2019),
    client(
        "etcd-jetcd",
        "the Java client; its keepalives go by the wall clock, and it never checks its deadline",
    )
    .departs(Departure::Java)
    .checks(CheckDepth::None),
    client(
        "etcd-is-owner",
        "the same as etcd, and the data are in etcd: written only if the lock's key is there",
    )
    .keeps_ledger(),
    client("etcd-waits-for-one", "has the lock as soon as the one before it in the queue is gone")
        .departs(Departure::WaitsForOne),
    client(
        "etcd-counts-old-terms",
        "the same as etcd, but its servers commit too early what an earlier leader has begun",
    )
    .departs(Departure::CountedOldTerms),
    client("etcd-unlock-retry", "sends an unlock again that got no reply, and uses the same lease on")
        .departs(Departure::UnlockRetry),
];

const fn client(name: &'static str, summary: &'static str) -> Variant {
    let (check, renews, slip) = (CheckDepth::BeforeWrite, true, None);
    let info =
        LockInfo { name, family: &FAMILY, summary, tokens: true, check, renews, slip, data: Data::Elsewhere };
    Variant { info, departure: None }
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

    /// What the lock protects is in etcd, too, and each transaction on it asks `IsOwner`.
    const fn keeps_ledger(mut self) -> Self {
        self.info.data = Data::WithLock;
        self
    }

    const fn departs(mut self, departure: Departure) -> Self {
        self.departure = Some(departure);
        self
    }
}

/// What the catalogue lists.
pub(in crate::systems::etcd) const fn infos() -> [LockInfo; VARIANTS.len()] {
    let mut infos = [VARIANTS[0].info; VARIANTS.len()];
    let mut row = 1;
    while row < VARIANTS.len() {
        infos[row] = VARIANTS[row].info;
        row += 1;
    }
    infos
}

/// What a lock's client does otherwise.
pub(super) fn departure(lock: &LockInfo) -> Option<Departure> {
    VARIANTS.iter().find(|variant| variant.info.name == lock.name)?.departure
}

/// The release that a lock stands for, if it is one.
pub(in crate::systems::etcd) fn version(lock: &LockInfo) -> Option<Version> {
    match departure(lock)? {
        Departure::Of2019 => Some(Version::V3_4_3),
        Departure::CountedOldTerms => Some(Version::CountsOldTerms),
        _ => None,
    }
}
