//! Prepared transactions (two-phase commit). They belong to no session, and end only by an explicit commit or
//! rollback.
//!
//! Source: PostgreSQL's documentation, `PREPARE TRANSACTION`: "it is unwise to leave transactions in the
//! prepared state for a long time … they will continue to hold locks". Deviation: a transaction that has
//! changed the ledger cannot be prepared.

use std::collections::BTreeMap;

use fencepost_checker::history::EndCause;

use super::backend::Backend;
use super::database::Database;
use super::error::{SqlError, UNDEFINED};
use super::locks::{BackendId, LockRequest, Lockable, Scope, Strength};
use super::sql::Name;
use super::table::Row;
use super::value::Value;
use super::wal::Record;

/// Changed rows as (table, row, new value). `None` is a deletion.
type Rows = Vec<(usize, u64, Option<Row>)>;

/// A prepared transaction.
#[derive(Debug)]
pub(super) struct Prepared {
    /// The dummy backend that holds its locks. These IDs count down from `u32::MAX`.
    owner: BackendId,
    rows: Rows,
}

pub(super) type AllPrepared = BTreeMap<Name, Prepared>;

impl Database {
    fn next_owner(&self) -> BackendId {
        BackendId(
            self.prepared.borrow().values().map(|prepared| prepared.owner.0).min().unwrap_or(u32::MAX) - 1,
        )
    }

    /// Restores a prepared transaction from the WAL, after a restart or on a standby.
    pub(super) fn recover_prepared(
        &self,
        name: &str,
        rows: Vec<(usize, u64, Option<Vec<Value>>)>,
        locks: Vec<(Lockable, Strength)>,
    ) {
        let (owner, transaction) = (self.next_owner(), self.new_transaction());
        for (what, strength) in locks {
            let request = LockRequest { what, by: owner, scope: Scope::Transaction { level: 0 }, strength };
            assert!(self.locks.try_lock(request), "a prepared transaction must regain its locks");
        }
        let rows: Rows = rows.into_iter().map(|(table, row, new)| (table, row, new.map(Row::from))).collect();
        for (table, row, new) in &rows {
            self.tables.borrow_mut()[*table].write(*row, transaction, 0, new.clone());
        }
        self.prepared.borrow_mut().insert(name.into(), Prepared { owner, rows });
    }

    /// Commits or rolls back a prepared transaction. Returns its locks and rows, or `None` for an unknown
    /// name.
    pub(super) fn end_prepared(&self, name: &str, is_committed: bool) -> Option<(Vec<Lockable>, Rows)> {
        let Prepared { owner, rows } = self.prepared.borrow_mut().remove(name)?;
        if is_committed {
            self.commit(rows.clone());
        } else {
            rows.iter().for_each(|(table, row, _)| self.tables.borrow_mut()[*table].undo(*row, 0));
        }
        Some((self.locks.release(owner, |_| true), rows))
    }
}

impl Backend {
    /// `PREPARE TRANSACTION`: logs the transaction with its locks, and detaches it from the session.
    pub(super) async fn prepare(&self, name: &Name) -> Result<(), SqlError> {
        let is_fit = !self.database.prepared.borrow().contains_key(name);
        if !self.is_in_block()
            || self.with(|transaction| transaction.has_failed || transaction.pending_update.is_some())
            || !is_fit
        {
            self.roll_back();
            return Err(UNDEFINED);
        }
        let (owner, rows) = (self.database.next_owner(), self.outcome());
        let locks = self.database.locks.hand_over(self.id, owner);
        let plain = rows.iter().map(|(table, row, new)| (*table, *row, new.as_ref().map(|new| new.to_vec())));
        let record = Record::Prepare { name: name.to_string(), rows: plain.collect(), locks };
        self.database.prepared.borrow_mut().insert(name.clone(), Prepared { owner, rows });
        self.forget_transaction();
        self.log_and_flush(&record).await;
        Ok(())
    }

    /// `COMMIT PREPARED` or `ROLLBACK PREPARED`: any session can do it.
    pub(super) async fn end_prepared(&self, name: &Name, is_committed: bool) -> Result<(), SqlError> {
        if !self.database.prepared.borrow().contains_key(name) {
            return Err(UNDEFINED);
        }
        self.log_and_flush(&Record::EndPrepared(name.to_string(), is_committed)).await;
        let (locked, rows) = self.database.end_prepared(name, is_committed).ok_or(UNDEFINED)?;
        if is_committed {
            self.notify_written(&rows);
        }
        for what in locked {
            self.notify_released(what, EndCause::Released);
        }
        Ok(())
    }
}
