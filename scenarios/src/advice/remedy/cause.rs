//! The causes that a diagnosis distinguishes: first those in a client, then those in a service, and then
//! mostly those of a stall. The sibling modules choose one, and `failure::views` gives it its wording.

use fencepost_checker::finding::Blame;
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::advice::KnownDefect;
use fencepost_models::client::lock::ClientMisuse;

/// The cause of a finding or a stall, in as much detail as its remedy needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The checker's blame, to which the diagnosis adds nothing.
    Blamed(Blame),
    /// A defect that the lock itself explains.
    Known(&'static KnownDefect),

    /// A lease that is not renewed expired during the work.
    NotRenewed {
        /// Whether the work may take longer than the lease even without a delay.
        may_outlast_lease: bool,
    },
    /// The renewals failed or came too late.
    RenewalFailed,
    /// The client worked past its deadline, because it checks the deadline only before a write.
    NoTimer,
    /// The client's deadline check stopped it too late.
    LateStop,
    /// The session of a lock without a lease ended during the work.
    SessionEnded,
    /// The application misuses its library in a way that concerns the deadline.
    Misuse(ClientMisuse),
    /// The application calls its library wrongly, and the same seed is sound without that mistake.
    Mistake(Mistake),
    /// A connection pooler passed the session that holds the lock to other clients.
    PooledSession,
    /// A client took over a lock that had not expired.
    Takeover,
    /// A client found the lock free, and ran a tick that had already run.
    RepeatedTick {
        /// The longest interval between the first and the last acquire request for one tick, in nanoseconds.
        spread_ns: u64,
    },

    /// The server's clock ran ahead and ended a lease early.
    ServerClock,
    /// A restart or failover of the server ended a session lock.
    SessionForgotten,
    /// A failed health check ended a session within its TTL.
    HealthCheck,
    /// A restored backup lacked acknowledged state.
    RestoredBackup,
    /// A disk reported an fsync that it had not done.
    LyingDisk,
    /// A failover promoted a replica that lacked acknowledged state.
    Failover {
        /// Whether the design already waits for a replica.
        is_synchronous: bool,
    },
    /// The server evicted the token counter.
    EvictedCounter,
    /// The server was told to delete all of its keys.
    Flushed,
    /// An abandoned slot migration left keys on a node that no longer serves them.
    AbandonedMigration,
    /// A failover during a slot migration promoted a replica that did not know where the moved keys were.
    InterruptedMigration,
    /// The server acknowledges state before it has synced it.
    Unsynced,
    /// Replication is synchronous, but a commit does not wait until the replica has synced it.
    UnsyncedReplica,
    /// Commits waited for a replica, but only for a limited time or after they were visible.
    PartlySynchronous,
    /// The service lost acknowledged state for another reason.
    NotDurable,

    /// Clients wait for a replica, and none is left.
    MissingReplica,
    /// Clients wait for an fsync, and the server keeps no append-only file.
    MissingLog,
    /// A session kept the lock long after its holder had stopped using it.
    IdleSession,
    /// A client kept renewing a grant that it did not use.
    OrphanRenewal,
    /// An unused grant had no expiry, or one far beyond the lease.
    NoExpiry,
    /// An unused grant kept the lock until its lease expired.
    AwaitedExpiry,
    /// The client's release does not free the lock.
    BrokenRelease,
    /// A session lock was released through another connection than the one that holds it.
    OtherConnection,
    /// A session kept the lock because the server did not notice that its client was gone.
    SilentPeer,
    /// The lock's tokens fell below one that the fence had seen, so the fence rejects valid holders.
    FencedOut,
    /// A client's clock was stepped back, so that it took a free lock for a held one.
    ClockBehind,
    /// Waiters stayed blocked on connections that a restarted server had lost.
    BlockedWaiters,
    /// A restarted server was loading its data.
    SlowStartup,
    /// The server's memory was full, so it rejected every new grant.
    FullMemory,
    /// The lease was free, but a transaction that a client had left open kept its row locked.
    OpenTransaction,
    /// The timeout of this name is shorter than a round trip, so no request succeeds.
    ShortTimeout(&'static str),
    /// The lock was free, but the service did not grant it.
    Unavailable,
    /// All clients have one owner name, so each takes another's lock for its own.
    SharedOwner,
    /// A client uses one owner name for all its grants, so a late request of an earlier one passes the owner check.
    ReusedOwner,
    /// A rollback frees a lock that belongs to its transaction, and the job goes on.
    RolledBack,
    /// Redis deleted the data, in a flush or to free memory.
    DeletedData,
    /// Each process counts the period of a scheduled job from its own start, so several run it in one period.
    UnalignedSchedule,
}
