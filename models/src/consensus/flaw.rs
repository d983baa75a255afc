//! Bugs from real Raft implementations, injected to test that the [invariants](super::Invariant) detect them.

/// A deliberate Raft bug. Only tests and deliberately buggy etcd variants enable one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The leader commits entries from earlier terms by counting replicas (bakwc/PySyncObj#169; figure 8 of
    /// the paper).
    CommitsOldTerms,
    /// The vote is not persisted (NodeDB-Lab/nodedb#161).
    ForgetsVote,
    /// Neither the term nor the vote is persisted (bakwc/PySyncObj#202).
    ForgetsTerm,
    /// Entries are written, but not synced before they are acknowledged.
    AcknowledgesUnsynced,
    /// The leader counts its own copy of an entry before it is durable, and applies entries committed that
    /// way (etcd-io/etcd#14370).
    CountsItselfEarly,
    /// The term and the vote are not written atomically, so a restart can pair a new term with an old vote.
    /// That vote is then granted without comparing logs (hashicorp/raft#661).
    StoresVoteApart,
}
