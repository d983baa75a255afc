//! Hooks through which a server reports lock and row changes to the history.

use std::collections::BTreeMap;

use fencepost_checker::history::{EndCause, Hold, LockId};
use fencepost_sim::Node;

use super::locks::{Lockable, RowId};
use super::table::Row;
use crate::base::rpc::Traced;

/// The last time that a transaction took from the server's wall clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub wall_ns: i64,
    /// The monotonic time of the reading, from which later jumps of the wall clock can be told.
    monotonic_ns: u64,
}

impl Reading {
    pub fn take(node: &Node) -> Self {
        Reading { wall_ns: node.wall_ns(), monotonic_ns: node.monotonic_ns() }
    }

    /// Returns what the wall clock would show at the time of `later`, if it had not jumped since this reading.
    pub fn continued_to(self, later: Reading) -> i64 {
        self.wall_ns.saturating_add_unsigned(later.monotonic_ns - self.monotonic_ns)
    }
}

/// The circumstances of a commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit<'a> {
    pub by: Option<&'a Traced<()>>,
    /// The clock at the commit.
    pub now: Reading,
    /// The clock as the transaction used it, if it did.
    pub read: Option<Reading>,
}

/// An observer that the server calls at the instant each change takes effect.
pub(super) trait Observer {
    /// Called when a session acquires a lock that it did not already hold.
    fn locked(&self, what: Lockable, by: &Traced<()>);

    /// Called when a session acquires a lock that it already holds.
    fn reentered(&self, _: Lockable, _: &Traced<()>) {}

    /// Called for each lock of a session that responds to a ping.
    fn confirmed(&self, what: Lockable, by: &Traced<()>);

    /// Called when a session no longer holds a lock. `by` is the request responsible, or `None` if the
    /// session ended.
    fn freed(&self, what: Lockable, why: EndCause, by: Option<&Traced<()>>);

    /// Called before `freed` for each lock of a session whose peer disconnects after the request `last`.
    fn disconnected(&self, _: Lockable, _last: &Traced<()>) {}

    /// Called when a row change enters the log. After a crash, it can be recovered although it was never `written`.
    fn logged(&self, _: RowId, _new: Option<&Row>, _by: Option<&Traced<()>>) {}

    /// Called when a row change commits. `new` is `None` for a deletion.
    fn written(&self, at: RowId, new: Option<&Row>, commit: Commit<'_>);

    /// Returns the grant that holds `lock` at this server.
    fn holder(&self, _: LockId) -> Option<Hold> {
        None
    }

    /// Called with all committed rows when the server starts accepting writes.
    fn found(&self, rows: &BTreeMap<RowId, Row>);
}

/// The no-op observer.
impl Observer for () {
    fn locked(&self, _: Lockable, _: &Traced<()>) {}
    fn confirmed(&self, _: Lockable, _: &Traced<()>) {}

    fn freed(&self, _: Lockable, _: EndCause, _: Option<&Traced<()>>) {}
    fn written(&self, _: RowId, _: Option<&Row>, _: Commit<'_>) {}
    fn found(&self, _: &BTreeMap<RowId, Row>) {}
}
