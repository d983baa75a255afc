//! The instruction that addresses each cause. It stands beside [`Cause`], so that a new one cannot go without.

use super::Cause;

/// Returns the instruction in full sentences, in which `{item}` stands for the state that a server lost. Returns `None` for
/// a cause whose instruction depends on the run.
pub fn cure(cause: Cause) -> Option<&'static str> {
    Some(match cause {
        Cause::NotRenewed { may_outlast_lease: true } => {
            "Renew the lease while working, or use one that outlasts the work."
        }
        Cause::NotRenewed { .. } => {
            "Renew the lease while working, so that a delay is less likely to outlast it."
        }
        Cause::RenewalFailed => "Renewals can fail or come too late.",
        Cause::NoTimer => {
            "Stop the work with a timer at the deadline. Until its next check, the client works without the lock."
        }
        Cause::SessionEnded => {
            "The lock ends with its session. Ping the connection while working, or use an idle timeout that \
             outlasts the work."
        }
        Cause::Known(defect) => defect.correction,
        Cause::PooledSession => {
            "A session lock belongs to a server connection, which transaction pooling passes on to other clients. \
             Take a transaction-level lock (pg_advisory_xact_lock) in the transaction that writes, or switch \
             PgBouncer to session pooling."
        }
        Cause::SharedOwner => {
            "Give each process a unique owner name, such as a random ID that it draws at start-up."
        }
        Cause::Takeover => {
            "Take a lock over only if it has expired on the server's clock, and test that atomically with the \
             update. Neither a client's clock nor an earlier read proves that it has."
        }
        Cause::ServerClock => {
            "The server's clock ran ahead. Time leases with a monotonic clock, and allow for its drift."
        }
        Cause::SessionForgotten => {
            "A session lock does not survive a restart or failover of its server. Write in the session that \
             holds the lock, so that both fail together."
        }
        Cause::HealthCheck => {
            "A failed health check ends a session while its holder still relies on the TTL. Create the session \
             without health checks, or use a lock-delay that is at least as long as the TTL."
        }
        Cause::RestoredBackup => {
            "A restored backup lacks every {item} made since it was taken, whether or not that was synced. \
             Recover those from a log before serving clients again."
        }
        Cause::LyingDisk => {
            "The disk reported an fsync that it had not done. Use storage that honours fsync, or keep each \
             {item} on hosts that fail independently."
        }
        Cause::Failover { is_synchronous: true } => {
            "Replication was synchronous, but the failover still promoted a server without the {item}. Use a \
             service that commits by consensus."
        }
        Cause::Failover { .. } => {
            "The failover promoted a replica that lacked the {item}, so the old primary's disk does not help. Wait \
             for a replica before relying on a {item}. That narrows the gap; only consensus closes it."
        }
        Cause::AbandonedMigration => {
            "The slot was closed after some of its keys had moved, which strands them on the other node. Finish an \
             interrupted migration, for example with redis-cli's cluster fix command, instead of setting the slot to STABLE."
        }
        Cause::InterruptedMigration => {
            "The primary failed while the slot was migrating. Its replica knew nothing of the migration, so it did not \
             redirect clients to the key that had moved. Move a slot only while none of its locks is held."
        }
        Cause::Flushed => {
            "Keep the lock on a Redis of its own, which no deployment or cache command flushes."
        }
        Cause::DeletedData => {
            "Redis deleted the data, in a flush or to free memory. Keep the data off any Redis that serves as a cache."
        }
        Cause::ShortTimeout(_) => "Give each request several round trips before it times out.",
        Cause::Unsynced => "Sync each {item} to disk before acknowledging it.",
        Cause::UnsyncedReplica => {
            "With this synchronous_commit, a commit does not wait until the standby has the {item} on disk. Set it to on."
        }
        Cause::PartlySynchronous => {
            "Commits waited for the replica only until a timeout, or only after they were visible, so the failover \
             lost a {item}. Have them wait before they are visible, for longer than any outage. Writes then stop while \
             no replica is connected."
        }
        Cause::NotDurable => {
            "The service must not acknowledge a {item} until it would survive a crash and a failover."
        }
        Cause::MissingReplica => {
            "A client accepts a grant only once a replica has it, so a primary without a replica cannot serve \
             the lock. Run enough replicas that one is left after a failover."
        }
        Cause::FencedOut => {
            "Tokens must keep increasing after every restart, failover and expiry. If the lock cannot guarantee that, \
             have the storage check the record's version instead."
        }
        Cause::ClockBehind => {
            "Set and compare expiry times on the server's clock, not on those of the clients."
        }
        Cause::BlockedWaiters => {
            "Limit each wait for the lock on the client's side, with a socket timeout, so that the next request opens \
             a new connection."
        }
        Cause::SlowStartup => {
            "Keep the lock on a server with little other data, so that it restarts quickly."
        }
        Cause::FullMemory => "Keep the lock on a server whose memory other data cannot fill.",
        Cause::MissingLog => {
            "A client accepts a grant only once it is on disk, so a server without an append-only file cannot serve \
             the lock. Turn the append-only file on."
        }
        Cause::IdleSession | Cause::SilentPeer => {
            "Such a lock ends only with its session. The wait is bounded only if the server ends idle or dead sessions."
        }
        Cause::OrphanRenewal => {
            "Stop the renewals and release the grant whenever an acquire is abandoned or the work ends. A re-entrant \
             lock needs one release for every acquire that reached the server."
        }
        Cause::NoExpiry => "Give every grant an expiry, and set it atomically with the grant.",
        Cause::AwaitedExpiry => "The lease bounds this wait.",
        Cause::BrokenRelease => {
            "Make sure that each grant is released: check the result of a release, and also release after an acquire \
             whose outcome is unknown."
        }
        Cause::OtherConnection => {
            "Keep one connection from the lock to the unlock, or take a transaction-level lock \
             (pg_advisory_xact_lock), which the commit releases."
        }
        Cause::OpenTransaction => "Have the server end a session that is idle inside a transaction.",
        Cause::Unavailable => {
            "A client obtains the lock only once the service has recovered and that client has reconnected to it."
        }
        Cause::Blamed(_)
        | Cause::LateStop
        | Cause::Mistake(_)
        | Cause::Misuse(_)
        | Cause::RepeatedTick { .. }
        | Cause::EvictedCounter => return None,
    })
}
