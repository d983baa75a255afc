//! Identifiers: indices into the [`Header`](super::Header), or counters scoped to one history.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! id {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

id! {
    /// The index of a simulated machine in [`Header::nodes`](super::Header::nodes).
    NodeId(u32)
}
id! {
    /// The index of a worker (a task, not an OS process) in [`Header::workers`](super::Header::workers).
    WorkerId(u32)
}
id! {
    /// The index of a lock in [`Header::locks`](super::Header::locks).
    LockId(u32)
}
id! {
    /// The index of a protected resource in [`Header::resources`](super::Header::resources).
    ResourceId(u32)
}
id! {
    /// The client-chosen ID of one grant, like the random value of a Redis lock. Unique within a history.
    ///
    /// The client chooses it before sending the acquire, so an indeterminate acquire has one too.
    Hold(u64)
}
id! {
    /// The ID that pairs an operation's invocation with its completion.
    OpId(u64)
}
id! {
    /// The ID of a unit of work that should run once, such as booking a debit or charging an invoice.
    JobId(u64)
}
id! {
    /// The ID of one attempt to debit the ledger. Unique within a history.
    DebitId(u64)
}
