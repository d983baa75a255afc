//! Consensus: how several servers keep one log, and with it one state, though some of them fail. Nothing here knows of
//! locks.
//!
//! - `raft.rs` is the algorithm, to be read beside its paper. It is a calculation: it neither waits nor writes.
//! - `member.rs` is what a server's process does around it: it keeps the time, writes to the disk, sends, and applies
//!   what is committed to a [`Machine`].
//! - `server.rs` is how it serves clients, and `lessor.rs` how leases run out.
//! - `invariants.rs` sees all members of a group at once, in every run, and knows at once when one of the algorithm's
//!   invariants breaks.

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

use crate::base::aims::{Named, Role};

pub use flaw::Flaw;
pub use group::{Applied, Group, Machine};
pub use ids::Ids;
pub use invariants::{Breach, Invariant};
pub use lessor::{LeaseId, Leased, Lessor, NotLeader, Terms};
pub use member::{Member, Standing, Standing as LeaderStatus};

/// The role of the server that leads the others.
pub const LEADER: Role = Role {
    name: "leader",
    plural: "leaders",
    meaning: "the server of the lock that leads the others, as far as it knows",
};

/// The event after which a fault can hit whoever leads from then on.
pub const ELECTED: Named = ("elected", "a server of the lock is elected to lead the others");
