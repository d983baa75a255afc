//! The value with which a client marks a lock as its own.
//!
//! Several grants can share an owner value, but the history must tell them apart. A stored value therefore has two
//! parts: the ID of the owner, which servers compare, and the grant that wrote it, which only recorders read.

use fencepost_checker::history::Hold;
use fencepost_sim::Node;

use crate::base::policy::OwnerScope;

/// An owner that outlasts a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OwnerId(pub(crate) u32);

impl OwnerId {
    /// The ID that all clients have under [`OwnerScope::Shared`].
    pub(crate) const SHARED: OwnerId = OwnerId(1);

    /// Returns the ID of a process that starts on `node`, or `None` if the process is not the owner.
    pub(crate) fn new(node: &Node, scope: OwnerScope) -> Option<OwnerId> {
        match scope {
            OwnerScope::Grant | OwnerScope::Session | OwnerScope::Call => None,
            OwnerScope::Shared => Some(OwnerId::SHARED),
            OwnerScope::Host => Some(OwnerId(node.id().0 + 2)),
            // A random ID, like the UUID of a real library, and above those of the hosts.
            OwnerScope::Thread | OwnerScope::Process => Some(OwnerId(node.draw(1 << 20..=1 << 30) as u32)),
        }
    }

    /// Returns the ID of a call under [`OwnerScope::Call`], whose first attempt asks for `first`.
    pub(crate) fn of_call(first: Hold) -> OwnerId {
        OwnerId(first.0 as u32 + 2)
    }

    /// Returns `true` if two grants with these owners belong to one client, so that the later may replace the earlier.
    pub(crate) fn is_same_client(one: Option<OwnerId>, other: Option<OwnerId>) -> bool {
        one == other && one.is_some_and(|id| id != OwnerId::SHARED)
    }
}
