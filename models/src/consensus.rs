//! Raft consensus and replicated state machines, independent of any lock service.
//!
//! - `raft.rs` is the algorithm, organized like the paper. It performs no I/O.
//! - `member.rs` drives it: it ticks, persists, sends messages and applies committed entries to a
//!   [`Machine`].
//! - `server.rs` serves clients, and `lessor.rs` expires leases.
//! - `invariants.rs` checks Raft's safety invariants across all members after each step, in every run.

mod disk_wait;
mod flaw;
mod group;
mod ids;
mod invariants;
mod lessor;
mod member;
pub mod raft;
pub(crate) mod server;
mod sessions;
mod storage;

use crate::base::fault_targets::{Named, Role};

pub(crate) use disk_wait::DiskWait;
pub use flaw::Flaw;
pub use group::{Applied, Group, Machine};
pub use ids::Ids;
pub use invariants::{Breach, Invariant};
pub use lessor::{LeaseId, Leased, Lessor, LessorConfig, NotLeader};
pub use member::{LeaderStatus, Member};

/// The fault-target role of the Raft leader.
pub const LEADER: Role =
    Role { name: "leader", plural: "leaders", description: "a lock server that believes it is the leader" };

/// The event that triggers faults aimed at a newly elected leader.
pub(crate) const ELECTED: Named = ("elected", "a lock server is elected leader");
