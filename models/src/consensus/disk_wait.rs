//! What a Raft member does while an fsync of its log is in progress.

/// How much of a member waits for its disk. This decides whether a stalled disk deposes a leader, and whether the
/// leader notices.
///
/// The behaviour of ZooKeeper 3.8.0 and Consul 1.7.3 was measured on three servers, with each fsync delayed by 45 s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskWait {
    /// The member receives messages, but neither ticks nor sends. A leader is deposed and does not notice.
    ///
    /// Source: `raftNode` in `server/etcdserver/raft.go` of etcd-io/etcd.
    Everything,
    /// The member still sends and answers heartbeats, but does not tick. A leader stays in office, and does not
    /// step down if it loses its quorum.
    ///
    /// Source: `heartbeat` in `replication.go` and `processHeartbeat` in `raft.go` of hashicorp/raft.
    AllButHeartbeats,
    /// Only votes and acknowledgements wait. A leader commits through its followers, and steps down without them.
    ///
    /// Source: `SyncRequestProcessor.java` and `Leader.lead` of apache/zookeeper.
    Acknowledgements,
}
