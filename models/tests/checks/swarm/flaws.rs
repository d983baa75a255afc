//! The declared flaws of the built-in locks. A lock without an entry is presumed correct.
//!
//! An entry follows from what the flaw is. If a run shows another blame, suspect the checker or the model first.

use fencepost_checker::finding::ClientBug::{self, *};
use fencepost_checker::history::{CheckDepth, TokenOrigin};
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::catalogue;
use fencepost_models::client::lock::{ClientMisuse, LockInfo};

/// A defect in the protocol of a lock's client or server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A release can remove a grant other than the one that it was sent for.
    UncheckedRelease,
    /// A client's grants share one owner value, so a delayed release can remove its next grant.
    ReusedOwner,
    /// A renewal can extend or replace another client's grant, and then reports success.
    UncheckedRenewal,
    /// A renewal can acquire the lock again, so the holder does not notice that others had it in between.
    RenewalReacquires,
    /// An acquire can replace a grant that has not expired.
    EarlyTakeover,
    /// The client can report a lock that the service has not granted it, or that has already expired.
    UnverifiedGrant,
    /// The lease starts earlier at the service than the client assumes, and can be over before it is reported.
    EarlyLeaseStart,
    /// Clients set and compare expiry times on their own clocks, so a clock fault at a client can cause an
    /// [`EarlyTakeover`] or an [`EarlyLeaseStart`].
    TrustsClientClocks,
    /// The client counts its lease from before it began, so that its deadline passes before its first renewal.
    EarlyDeadline,
    /// A fault can end the renewals for good, without a notification to the holder.
    StopsRenewing,
    /// The holder stops only once the service reports the loss, which can be long after its deadline.
    OutlivesDeadline,
    /// The client releases before its write has committed.
    ReleaseBeforeCommit,
    /// The client goes on with its job after a statement of its own has released the lock.
    WorksAfterRelease,
    /// The client reads from a snapshot that it took before it had the lock.
    EarlySnapshot,
    /// The client makes its own tokens.
    ClientTokens(TokenOrigin),
    /// The service's token counter can restart.
    TokensRestart,
    /// The servers can lose a committed entry when their leader changes.
    UnsafeCommit,
    /// Clients ask any of several servers that do not share their locks.
    AnyServer,
    /// A client can wait for ever.
    Blocks,
}

use Flaw::*;

const FLAWS: &[(&str, &[Flaw])] = &[
    ("redis-plain-del", &[UncheckedRelease]),
    ("redis-del-retry", &[UncheckedRelease]),
    ("redis-shared-value", &[UncheckedRelease, UncheckedRenewal]),
    ("redis-pexpire", &[UncheckedRenewal]),
    ("redis-get-then-set", &[UncheckedRenewal, RenewalReacquires]),
    ("redis-extend-creates", &[RenewalReacquires]),
    ("redis-extend-seconds", &[Blocks]),
    ("redis-token-apart", &[ClientTokens(TokenOrigin::Apart)]),
    ("redis-token-clock", &[ClientTokens(TokenOrigin::Clock)]),
    ("redis-token-expires", &[TokensRestart]),
    ("redis-orphan-renewal", &[Blocks]),
    ("redis-first-try", &[EarlyDeadline]),
    ("redis-provisional", &[UncheckedRenewal, UnverifiedGrant, EarlyLeaseStart]),
    ("redis-no-ttl", &[Blocks]),
    ("redis-setnx", &[UncheckedRenewal, Blocks]),
    ("redis-setnx-repair", &[UncheckedRenewal, EarlyTakeover]),
    ("redis-getset", &[EarlyTakeover, EarlyLeaseStart, UncheckedRelease]),
    ("redis-getset-mine", &[EarlyTakeover, EarlyLeaseStart, UncheckedRelease, UnverifiedGrant]),
    ("redis-reentrant", &[Blocks]),
    ("redlock-py", &[Blocks]),
    ("redlock-node", &[UnverifiedGrant]),
    ("redlock-node-quorum", &[UnverifiedGrant]),
    ("etcd-waits-for-one", &[UnverifiedGrant]),
    ("etcd-counts-old-terms", &[UnsafeCommit]),
    // A keepalive confirms the lease, and so succeeds after a repeated unlock has deleted the next key.
    ("etcd-unlock-retry", &[UncheckedRelease, UnverifiedGrant]),
    ("zookeeper-ignores-suspended", &[OutlivesDeadline]),
    ("zookeeper-sequence", &[TokensRestart]),
    ("zookeeper-old-session", &[UnverifiedGrant]),
    ("zookeeper-no-cleanup", &[Blocks]),
    ("zookeeper-latch", &[OutlivesDeadline]),
    ("zookeeper-latch-old-session", &[OutlivesDeadline, UnverifiedGrant]),
    ("consul-lock-index", &[TokensRestart]),
    ("consul-late-index", &[ClientTokens(TokenOrigin::Apart)]),
    ("kubernetes-2017", &[Blocks]),
    ("postgres-advisory-early-unlock", &[ReleaseBeforeCommit]),
    ("postgres-advisory-xact-rollback", &[UnverifiedGrant, WorksAfterRelease]),
    ("postgres-advisory-pgbouncer", &[UnverifiedGrant, UncheckedRelease, Blocks]),
    ("postgres-lease-no-renewal", &[UnverifiedGrant]),
    ("postgres-lease-now", &[EarlyLeaseStart]),
    ("postgres-lease-client-clock", &[EarlyLeaseStart, TrustsClientClocks]),
    ("postgres-lease-renews-any", &[UncheckedRenewal]),
    ("postgres-lease-releases-any", &[UncheckedRelease]),
    ("postgres-lease-hostname", &[EarlyTakeover, UncheckedRelease, UncheckedRenewal, RenewalReacquires]),
    ("postgres-lease-by-id", &[EarlyTakeover]),
    ("postgres-flag", &[Blocks]),
    ("mysql-get-lock-early-snapshot", &[EarlySnapshot]),
    ("mysql-get-lock-early-release", &[ReleaseBeforeCommit]),
    ("mysql-for-update-early-snapshot", &[EarlySnapshot]),
    // Its COMMIT is also its release, and no lock makes the next holder wait for it.
    ("mysql-for-update-ignores-timeout", &[UnverifiedGrant, ReleaseBeforeCommit]),
    ("mysql-lease-client-clock", &[EarlyLeaseStart, TrustsClientClocks]),
    ("mysql-replicated-lease-client-clock", &[EarlyLeaseStart, TrustsClientClocks]),
    ("mysql-galera", &[AnyServer]),
    ("dynamodb-rvn", &[StopsRenewing]),
    ("dynamodb-hold-on-503", &[StopsRenewing, EarlyLeaseStart, UnverifiedGrant]),
    ("dynamodb-skip-1.2", &[StopsRenewing, Blocks]),
    // These count the lease from before their transaction, but do not check how much of it is left.
    ("shedlock-jdbc", &[UnverifiedGrant, TrustsClientClocks]),
    ("shedlock-jdbc-db-time", &[UnverifiedGrant]),
    ("spring-jdbc", &[UnverifiedGrant, TrustsClientClocks]),
];

/// Returns the flaws of a lock. A library without an entry has those of the lock that models its protocol.
pub fn flaws(lock: &LockInfo) -> Vec<Flaw> {
    let entry = |name| FLAWS.iter().find(|(listed, _)| *listed == name).map(|(_, flaws)| flaws.to_vec());
    entry(lock.client_name()).or_else(|| entry(catalogue::base_lock(lock).client_name())).unwrap_or_default()
}

/// Returns the flaws that follow from sharing an owner value between grants.
pub fn flaws_of(scope: OwnerScope) -> &'static [Flaw] {
    match scope {
        OwnerScope::Thread | OwnerScope::Process | OwnerScope::Host | OwnerScope::Call => &[ReusedOwner],
        OwnerScope::Shared => &[UncheckedRelease, UncheckedRenewal, RenewalReacquires, EarlyTakeover],
        _ => &[],
    }
}

/// Returns `true` if the lock checks its deadline and declares no flaw.
pub fn is_correct(lock: &LockInfo) -> bool {
    lock.misuse.is_none() && lock.check != CheckDepth::None && flaws(lock).is_empty()
}

impl Flaw {
    /// Returns `true` if a client with this flaw can be blamed for `bug`.
    pub fn causes(self, bug: ClientBug) -> bool {
        match self {
            UncheckedRelease | ReusedOwner => bug == EndedAnothersTenure,
            UncheckedRenewal => matches!(bug, ExtendedAnothersTenure | WrongConclusion),
            RenewalReacquires | EarlySnapshot => bug == ReadBeforeLock,
            EarlyTakeover => bug == ExtendedAnothersTenure,
            UnverifiedGrant => bug == WrongConclusion,
            EarlyLeaseStart => matches!(bug, OverstatedLease | WrongConclusion),
            EarlyDeadline | StopsRenewing => bug == Overstayed,
            OutlivesDeadline => matches!(bug, NoCheck | Overstayed),
            WorksAfterRelease => bug == ClientBug::ActedAfterRelease,
            ReleaseBeforeCommit => bug == ReleasedWithOpenWrite,
            ClientTokens(origin) => bug == Token(origin),
            TrustsClientClocks | TokensRestart | UnsafeCommit | AnyServer | Blocks => false,
        }
    }
}

/// Returns the blames that an application's bug can earn.
pub fn bugs_of(misuse: ClientMisuse) -> &'static [ClientBug] {
    match misuse {
        ClientMisuse::ErrorEndsRenewal | ClientMisuse::ErrorEndsAllRenewals => &[Overstayed],
        // A clock fault excuses the holder.
        ClientMisuse::WallClock => &[],
        ClientMisuse::AnotherName => &[AnotherLock],
        ClientMisuse::ReadsFirst => &[ReadBeforeLock, DidNotRead],
        // Its check consults only the monitor, so it passes after the deadline and after a refused renewal.
        ClientMisuse::OnlyListens => &[WrongCheck, Overstayed, ActedAfterLoss],
        ClientMisuse::WaitsForRenewal => &[NoCheck, Overstayed],
        ClientMisuse::FinishesFirst => &[IgnoredCheck, Overstayed, StayedAfterLoss, ActedAfterLoss],
    }
}

#[test]
fn every_entry_names_a_lock() {
    for (name, _) in FLAWS {
        assert!(catalogue::lock(name).is_some(), "{name}");
    }
}
