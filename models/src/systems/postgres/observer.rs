//! Hooks through which a server reports lock and row changes to the history.

use std::collections::BTreeMap;

use fencepost_checker::history::EndCause;

use super::locks::{Lockable, RowId};
use super::table::Row;
use crate::base::rpc::Traced;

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

    /// Called when a row change commits. `new` is `None` for a deletion.
    fn written(&self, at: RowId, new: Option<&Row>, by: Option<&Traced<()>>);

    /// Called with all committed rows when the server starts accepting writes.
    fn found(&self, rows: &BTreeMap<RowId, Row>);
}

/// The no-op observer.
impl Observer for () {
    fn locked(&self, _: Lockable, _: &Traced<()>) {}
    fn confirmed(&self, _: Lockable, _: &Traced<()>) {}

    fn freed(&self, _: Lockable, _: EndCause, _: Option<&Traced<()>>) {}
    fn written(&self, _: RowId, _: Option<&Row>, _: Option<&Traced<()>>) {}
    fn found(&self, _: &BTreeMap<RowId, Row>) {}
}
