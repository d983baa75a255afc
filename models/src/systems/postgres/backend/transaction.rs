//! Transactions: begin, commit, rollback and savepoints.
//!
//! Source: PostgreSQL's documentation, 13.2, and `src/backend/access/transam/README`. A commit is logged and
//! flushed before it becomes visible and releases its locks.

use std::pin::pin;

use fencepost_checker::history::EndCause;
use fencepost_sim::DiskError;
use futures_util::future::{Either, select};

use super::Backend;
use crate::recording::notes::{Note, note};
use crate::systems::postgres::RESTART;
use crate::systems::postgres::alarms::Alarm;
use crate::systems::postgres::database::ReadWriteSet;
use crate::systems::postgres::error::{DEADLOCK, DEPENDENCIES, READ_ONLY, SqlError, TERMINATED, UNDEFINED};
use crate::systems::postgres::ledger_store::{LedgerSnapshot, PendingUpdate};
use crate::systems::postgres::locks::{LockRequest, Lockable, RowId, Scope, Strength};
use crate::systems::postgres::observer::{Commit, Reading};
use crate::systems::postgres::settings::SynchronousCommit;
use crate::systems::postgres::sql::{Isolation, Name};
use crate::systems::postgres::table::{Row, Snapshot, TransactionId};
use crate::systems::postgres::wal::Record;

#[derive(Debug)]
pub(in crate::systems::postgres) struct Transaction {
    pub(super) id: TransactionId,
    pub(super) isolation: Isolation,
    /// The start time, which `now()` returns.
    pub(super) began: Reading,
    /// The result of the last `now()` or `clock_timestamp()`.
    pub(super) read: Option<Reading>,
    /// The snapshot taken by the first query. `None` under `READ COMMITTED`, where each statement takes its
    /// own.
    snapshot: Option<u64>,
    /// The ledger as of `snapshot`.
    pub(super) ledger_snapshot: Option<LedgerSnapshot>,
    /// Whether the transaction began with an explicit `BEGIN`.
    is_block: bool,
    pub(in crate::systems::postgres) has_failed: bool,
    /// The subtransaction level, incremented by each savepoint.
    pub(super) level: u32,
    savepoints: Vec<(Name, u32)>,
    written: Vec<(RowId, u32)>,
    /// Whether the transaction has WAL records that must be flushed at commit.
    pub(super) has_logged: bool,
    pub(super) rw_set: ReadWriteSet,
    /// Uncommitted changes to the ledger.
    pub(in crate::systems::postgres) pending_update: Option<PendingUpdate>,
}

impl Backend {
    pub(super) fn begin(&self, isolation: Option<Isolation>, is_block: bool) {
        if self.transaction.borrow().is_some() {
            return;
        }
        let id = self.database.new_transaction();
        let by = self.id;
        let own = LockRequest {
            what: Lockable::Transaction(id.0),
            by,
            scope: Scope::Transaction { level: 0 },
            strength: Strength::Update,
        };
        assert!(self.database.locks.try_lock(own), "a new transaction ID must be unlocked");
        self.transaction.replace(Some(Transaction {
            id,
            isolation: isolation.unwrap_or(self.settings.borrow().isolation),
            began: self.arrived.get(),
            read: None,
            snapshot: None,
            ledger_snapshot: None,
            is_block,
            has_failed: false,
            level: 0,
            savepoints: Vec::new(),
            written: Vec::new(),
            has_logged: false,
            rw_set: ReadWriteSet::default(),
            pending_update: None,
        }));
    }

    /// Calls `act` on the current transaction. Panics if there is none.
    pub(in crate::systems::postgres) fn with<R>(&self, act: impl FnOnce(&mut Transaction) -> R) -> R {
        act(self.transaction.borrow_mut().as_mut().expect("a transaction is in progress"))
    }

    /// Returns the snapshot for a statement that starts now.
    pub(super) fn snapshot(&self) -> Snapshot {
        let now = self.database.now();
        self.with(|transaction| {
            let until = match transaction.isolation {
                Isolation::ReadCommitted => now,
                _ => *transaction.snapshot.get_or_insert_with(|| {
                    transaction.ledger_snapshot =
                        self.database.ledger_store.as_ref().map(|ledger| ledger.snapshot());
                    self.database.register_snapshot(transaction.id)
                }),
            };
            Snapshot { until, own: transaction.id }
        })
    }

    /// Returns a view of the newest committed rows, whatever the isolation level.
    pub(super) fn current(&self) -> Snapshot {
        Snapshot { until: self.database.now(), own: self.with(|transaction| transaction.id) }
    }

    /// Returns the lock scope of the current subtransaction.
    pub(super) fn scope(&self) -> Scope {
        Scope::Transaction { level: self.with(|transaction| transaction.level) }
    }

    pub(super) fn write(&self, at: RowId, new: Option<Row>) {
        self.with(|transaction| {
            self.database.tables.borrow_mut()[at.table].write(at.row, transaction.id, transaction.level, new);
            transaction.written.push((at, transaction.level));
            transaction.rw_set.written.insert((at.table, at.row));
        });
    }

    /// Commits the transaction. Returns `false` if there is none, or if it had failed and was rolled back.
    pub(super) async fn commit(&self) -> Result<bool, SqlError> {
        if self.transaction.borrow().as_ref().is_none_or(|transaction| transaction.has_failed) {
            self.roll_back();
            return Ok(false);
        }
        let since = self.with(|transaction| {
            transaction.snapshot.filter(|_| transaction.isolation == Isolation::Serializable)
        });
        if let Some(since) = since
            && !self.database.is_serializable(&self.with(|transaction| transaction.rw_set.clone()), since)
        {
            self.roll_back();
            return Err(DEPENDENCIES);
        }
        let rows = self.outcome();
        // A server can become read-only while a transaction is open.
        if self.database.is_standby.get()
            && (!rows.is_empty() || self.with(|transaction| transaction.pending_update.is_some()))
        {
            self.roll_back();
            return Err(READ_ONLY);
        }
        let has_commit_record = !rows.is_empty() || self.with(|transaction| transaction.has_logged);
        if has_commit_record {
            let plain = |(table, row, new): &(usize, u64, Option<Row>)| {
                (*table, *row, new.as_ref().map(|new| new.to_vec()))
            };
            self.exit_on_error(self.database.wal.insert(&Record::Commit(rows.iter().map(plain).collect())))
                .await;
            for (table, row, new) in &rows {
                let at = RowId { table: *table, row: *row };
                self.database.observer.logged(at, new.as_ref(), self.header.borrow().as_ref());
            }
        }
        let pending_update = self.with(|transaction| transaction.pending_update.take());
        if let Some(pending_update) = &pending_update {
            self.exit_on_error(self.database.wal.insert(&Record::Ledger(pending_update.changes.clone())))
                .await;
        }
        let must_flush = has_commit_record || pending_update.is_some();
        let waits_later = self.settings.borrow().is_visible_before_standby;
        let (mut interrupted, mut lsn) = (Ok(()), None);
        if must_flush {
            lsn = self.make_durable().await;
        }
        if let Some(lsn) = lsn.filter(|_| !waits_later) {
            interrupted = self.await_standby(lsn).await;
        }
        if !rows.is_empty() {
            self.notify_written(&rows);
            self.database.commit(rows);
        }
        if let (Some(ledger_store), Some(pending_update)) = (&self.database.ledger_store, pending_update) {
            ledger_store.commit(pending_update);
        }
        if let Some(since) = since {
            self.database.remember(self.with(|transaction| transaction.rw_set.clone()), since);
        }
        self.end_transaction();
        if let Some(lsn) = lsn.filter(|_| waits_later) {
            interrupted = self.await_standby(lsn).await;
        }
        interrupted.map(|()| true)
    }

    /// Flushes the log and returns its end, or returns `None` if the commit is asynchronous.
    async fn make_durable(&self) -> Option<usize> {
        if self.settings.borrow().synchronous_commit == SynchronousCommit::Off {
            let (node, database) = (self.node.clone(), self.database.clone());
            self.node.spawn(async move {
                node.idle(database.dialect.flush_delay).await;
                if database.wal.flush().await.is_err() {
                    node.exit(Some(RESTART));
                }
            });
            return None;
        }
        self.exit_on_error(self.database.wal.flush().await).await;
        Some(self.database.wal.length())
    }

    /// Waits until a standby has the log up to `lsn`, if `synchronous_commit` requires that. If the wait is cancelled
    /// or times out, or the session is terminated, the transaction still commits (`SyncRepWaitForLSN`).
    async fn await_standby(&self, lsn: usize) -> Result<(), SqlError> {
        let (settings, standbys) = (*self.settings.borrow(), &self.database.standbys);
        let mut replicated = pin!(standbys.replicated(lsn, settings.synchronous_commit));
        self.alarms.set(Alarm::Standby, settings.standby_timeout);
        let outcome = loop {
            match select(replicated.as_mut(), pin!(self.alarms.next())).await {
                Either::Left(_) | Either::Right((Alarm::Cancel, _)) => break Ok(()),
                Either::Right((Alarm::Terminate, _)) => break Err(TERMINATED),
                Either::Right((Alarm::Standby, _)) => standbys.fall_back(),
                Either::Right(_) => {}
            }
        };
        self.alarms.stop(Alarm::Standby);
        outcome
    }

    /// Returns the final value of each changed row.
    pub(in crate::systems::postgres) fn outcome(&self) -> Vec<(usize, u64, Option<Row>)> {
        let mut rows =
            self.with(|transaction| transaction.written.iter().map(|(at, _)| *at).collect::<Vec<_>>());
        rows.sort_unstable();
        rows.dedup();
        let outcome = |at: RowId| (at.table, at.row, self.database.tables.borrow()[at.table].outcome(at.row));
        rows.into_iter().map(outcome).collect()
    }

    pub(in crate::systems::postgres) fn notify_written(&self, rows: &[(usize, u64, Option<Row>)]) {
        let (header, read) = (
            self.header.borrow(),
            self.transaction.borrow().as_ref().and_then(|transaction| transaction.read),
        );
        let commit = Commit { by: header.as_ref(), now: Reading::take(&self.node), read };
        for (table, row, new) in rows {
            self.database.observer.written(RowId { table: *table, row: *row }, new.as_ref(), commit);
        }
    }

    pub(in crate::systems::postgres) async fn log_and_flush(&self, record: &Record) {
        self.exit_on_error(self.database.wal.insert(record)).await;
        self.exit_on_error(self.database.wal.flush().await).await;
    }

    /// Detaches a prepared transaction from the session.
    pub(in crate::systems::postgres) fn forget_transaction(&self) {
        if let Some(transaction) = self.transaction.take() {
            self.database.drop_snapshot(transaction.id);
        }
    }

    /// `PANIC`: after a WAL error, the server exits and recovers from its disk.
    async fn exit_on_error(&self, written: Result<(), DiskError>) {
        if written.is_err() {
            self.node.exit(Some(RESTART));
            std::future::pending::<()>().await;
        }
    }

    pub(in crate::systems::postgres) fn roll_back(&self) {
        note(&self.node, Note::Rollback);
        self.abort(EndCause::Released);
    }

    /// Rolls back the current transaction, if any.
    pub(super) fn abort(&self, why: EndCause) {
        if self.transaction.borrow().is_some() {
            self.undo(0, why);
            self.end_transaction();
        }
    }

    fn end_transaction(&self) {
        let Some(transaction) = self.transaction.take() else { return };
        self.database.drop_snapshot(transaction.id);
        self.release_locks(|scope| scope != Scope::Session, EndCause::Released);
    }

    /// Marks the transaction as failed. Changes and locks since the last savepoint are undone immediately,
    /// without waiting for `ROLLBACK`.
    fn fail(&self) {
        let level = self.with(|transaction| {
            transaction.has_failed = true;
            transaction.savepoints.last().map_or(0, |(_, level)| *level)
        });
        self.undo(level, EndCause::Released);
    }

    /// Handles the error of a statement in a transaction block. The statement ran at the current level.
    pub(super) fn handle_error(&self, error: SqlError) {
        match self.database.dialect.undoes_only_statement {
            false => self.fail(),
            true if error == DEADLOCK => self.roll_back(),
            true => self.undo_changes(self.with(|transaction| transaction.level)),
        }
    }

    /// Undoes the changes and releases the locks of level `since` and above.
    fn undo(&self, since: u32, why: EndCause) {
        self.undo_changes(since);
        self.release_locks(|scope| matches!(scope, Scope::Transaction { level } if level >= since), why);
    }

    fn undo_changes(&self, since: u32) {
        let undone = self.with(|transaction| {
            let (kept, undone) = transaction.written.drain(..).partition(|(_, level)| *level < since);
            transaction.written = kept;
            transaction.pending_update =
                transaction.pending_update.take().and_then(|update| update.below(since));
            undone
        });
        for (at, _) in undone {
            self.database.tables.borrow_mut()[at.table].undo(at.row, since);
        }
    }

    pub(super) fn set_savepoint(&self, name: &Name) {
        if self.transaction.borrow().is_some() {
            self.with(|transaction| {
                transaction.level += 1;
                transaction.savepoints.push((name.clone(), transaction.level));
            });
        }
    }

    pub(super) fn roll_back_to(&self, name: &Name) -> Result<(), SqlError> {
        let index = self.savepoint(name)?;
        let level = self.with(|transaction| {
            transaction.savepoints.truncate(index + 1);
            transaction.has_failed = false;
            let (_, level) = transaction.savepoints[index];
            level
        });
        self.undo(level, EndCause::Released);
        Ok(())
    }

    pub(super) fn release_savepoint(&self, name: &Name) -> Result<(), SqlError> {
        let index = self.savepoint(name)?;
        self.with(|transaction| transaction.savepoints.truncate(index));
        Ok(())
    }

    fn savepoint(&self, name: &Name) -> Result<usize, SqlError> {
        let transaction = self.transaction.borrow();
        let savepoints = &transaction.as_ref().ok_or(UNDEFINED)?.savepoints;
        savepoints.iter().rposition(|(other, _)| other == name).ok_or(UNDEFINED)
    }

    /// Returns whether an explicit transaction block is open.
    pub(in crate::systems::postgres) fn is_in_block(&self) -> bool {
        self.transaction.borrow().as_ref().is_some_and(|transaction| transaction.is_block)
    }
}
