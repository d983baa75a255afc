//! The explanations of the flawed MySQL locks.

use fencepost_checker::finding::{Blame, ClientBug, ServiceFault};
use fencepost_checker::history::WorkerId;

use super::ISOLATION;
use crate::client::advice::KnownDefect;

const fn client(bug: ClientBug) -> Option<Blame> {
    Some(Blame::ClientBug { of: WorkerId(0), bug })
}

pub(super) const EARLY_SNAPSHOT: KnownDefect = KnownDefect {
    blame: client(ClientBug::ReadBeforeLock),
    cause: "The transaction reads a table before it takes the lock. Under REPEATABLE READ that fixes its snapshot, so \
            the read under the lock misses the previous holder's commit.",
    correction: "Take the lock before the transaction's first read of any table, read the data FOR UPDATE, or use READ \
                 COMMITTED.",
    setting: Some((ISOLATION.name, "read-committed")),
};

pub(super) const EARLY_RELEASE: KnownDefect = KnownDefect {
    blame: client(ClientBug::ReleasedWithOpenWrite),
    cause: "RELEASE_LOCK runs before COMMIT, so the next holder reads the data without the last write.",
    correction: "Commit first, and release the lock afterwards.",
    setting: None,
};

pub(super) const IGNORED_TIMEOUT: KnownDefect = KnownDefect {
    blame: client(ClientBug::WrongConclusion),
    cause: "The client carries on after a lock wait timeout (error 1205). MySQL undoes only that statement, so the \
            transaction commits without the lock.",
    correction: "After error 1205, roll back and start the transaction again.",
    setting: None,
};

pub(super) const ANY_NODE: KnownDefect = KnownDefect {
    blame: Some(Blame::Service(ServiceFault::DoubleGrant)),
    cause: "Galera does not replicate GET_LOCK, so clients on different nodes each get the lock.",
    correction: "Send every lock connection to the same node. The lock is still lost whenever that node changes.",
    setting: None,
};

pub(super) const CHANGED_NODE: KnownDefect = KnownDefect {
    cause: "Galera does not replicate GET_LOCK, and a fault has moved some clients to another node.",
    correction: "Do not rely on a named lock across a change of node.",
    ..ANY_NODE
};
