//! Who sees what a server does with its locks and rows, and tells the history.

use std::collections::BTreeMap;

use fencepost_checker::history::EndCause;

use super::locks::{Lockable, RowId};
use super::table::Row;
use crate::base::rpc::Traced;

/// Is told at the instant at which it happens.
pub(super) trait Witness {
    /// A session has a lock now that it had not.
    fn locked(&self, what: Lockable, by: &Traced<()>);

    /// It has it no longer. `by`: what has asked for that.
    fn freed(&self, what: Lockable, why: EndCause, by: Option<&Traced<()>>);

    /// Everybody sees now what a transaction has made of a row; nothing if it has deleted it.
    fn written(&self, at: RowId, new: Option<&Row>, by: Option<&Traced<()>>);

    /// A server begins, and has found these rows in its log.
    fn found(&self, rows: &BTreeMap<RowId, Row>);
}

/// Nobody looks.
impl Witness for () {
    fn locked(&self, _: Lockable, _: &Traced<()>) {}
    fn freed(&self, _: Lockable, _: EndCause, _: Option<&Traced<()>>) {}
    fn written(&self, _: RowId, _: Option<&Row>, _: Option<&Traced<()>>) {}
    fn found(&self, _: &BTreeMap<RowId, Row>) {}
}
