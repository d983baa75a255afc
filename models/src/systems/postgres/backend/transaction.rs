//! Transactions: how they begin, and what is left of them.
//!
//! Source: PostgreSQL's documentation, 13.2 and `src/backend/access/transam/README`. A commit is written down, flushed, and
//! only then visible to others; until then its locks are held.

use std::pin::pin;
use std::time::Duration;

use fencepost_checker::history::EndCause;
use fencepost_sim::DiskError;
use futures_util::future::{Either, select};

use super::Backend;
use crate::systems::postgres::RESTART;
use crate::systems::postgres::alarms::Alarm;
use crate::systems::postgres::database::Footprint;
use crate::systems::postgres::error::{DEPENDENCIES, SqlError, TERMINATED, UNDEFINED};
use crate::systems::postgres::ledger_store::Draft;
use crate::systems::postgres::locks::{LockRequest, Lockable, RowId, Scope, Strength};
use crate::systems::postgres::settings::SynchronousCommit;
use crate::systems::postgres::sql::{Isolation, Name};
use crate::systems::postgres::table::{Row, TransactionId, View};
use crate::systems::postgres::wal::Record;

/// `wal_writer_delay` is 200 ms, and a commit can wait for three rounds.
const WAL_WRITER: Duration = Duration::from_millis(600);

#[derive(Debug)]
pub(in crate::systems::postgres) struct Transaction {
    pub(super) id: TransactionId,
    pub(super) isolation: Isolation,
    /// When it began, on the wall clock: `now()`.
    pub(super) began_ns: i64,
    /// What it sees until its end, from the first look on. Under `READ COMMITTED` each command looks anew.
    view: Option<u64>,
    /// Whether somebody has said `BEGIN`.
    is_block: bool,
    pub(in crate::systems::postgres) has_failed: bool,
    /// Grows with each savepoint.
    level: u32,
    savepoints: Vec<(Name, u32)>,
    written: Vec<(RowId, u32)>,
    /// Whether something is in the log that must be on the disk before the end.
    pub(super) has_logged: bool,
    pub(super) footprint: Footprint,
    /// What it has made of the ledger.
    pub(in crate::systems::postgres) draft: Option<Draft>,
}

impl Backend {
    pub(super) fn begin(&self, isolation: Isolation, is_block: bool) {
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
        assert!(self.database.locks.try_lock(own), "nobody knows of it");
        self.transaction.replace(Some(Transaction {
            id,
            isolation,
            began_ns: self.arrived_ns.get(),
            view: None,
            is_block,
            has_failed: false,
            level: 0,
            savepoints: Vec::new(),
            written: Vec::new(),
            has_logged: false,
            footprint: Footprint::default(),
            draft: None,
        }));
    }

    /// Does something with the transaction that runs.
    pub(in crate::systems::postgres) fn with<R>(&self, act: impl FnOnce(&mut Transaction) -> R) -> R {
        act(self.transaction.borrow_mut().as_mut().expect("a transaction runs"))
    }

    /// What a command sees that begins now.
    pub(super) fn view(&self) -> View {
        let now = self.database.now();
        self.with(|it| {
            let until = match it.isolation {
                Isolation::ReadCommitted => now,
                _ => *it.view.get_or_insert_with(|| self.database.keep_view(it.id)),
            };
            View { until, own: it.id }
        })
    }

    /// The scope of a lock that is taken now.
    pub(super) fn scope(&self) -> Scope {
        Scope::Transaction { level: self.with(|it| it.level) }
    }

    pub(super) fn write(&self, at: RowId, new: Option<Row>) {
        self.with(|it| {
            self.database.tables.borrow_mut()[at.table].write(at.row, it.id, it.level, new);
            it.written.push((at, it.level));
            it.footprint.written.insert((at.table, at.row));
        });
    }

    /// Makes it count, and tells whether it does: a transaction that has failed is rolled back instead.
    pub(super) async fn commit(&self) -> Result<bool, SqlError> {
        if self.transaction.borrow().as_ref().is_none_or(|it| it.has_failed) {
            self.roll_back();
            return Ok(false);
        }
        let since = self.with(|it| it.view.filter(|_| it.isolation == Isolation::Serializable));
        if let Some(since) = since
            && !self.database.is_serializable(&self.with(|it| it.footprint.clone()), since)
        {
            self.roll_back();
            return Err(DEPENDENCIES);
        }
        let rows = self.outcome();
        if !rows.is_empty() {
            let plain = |(table, row, new): &(usize, u64, Option<Row>)| {
                (*table, *row, new.as_ref().map(|new| new.to_vec()))
            };
            self.survives(self.database.wal.insert(&Record::Commit(rows.iter().map(plain).collect()))).await;
        }
        let draft = self.with(|it| it.draft.take());
        if let Some(draft) = &draft {
            self.survives(self.database.wal.insert(&Record::Ledger(draft.state.clone()))).await;
        }
        let must_flush = !rows.is_empty() || draft.is_some() || self.with(|it| it.has_logged);
        let interrupted = if must_flush { self.make_durable().await } else { Ok(()) };
        if !rows.is_empty() {
            self.tell_written(&rows);
            self.database.commit(rows);
        }
        if let (Some(ledger_store), Some(draft)) = (&self.database.ledger_store, draft) {
            ledger_store.commit(draft);
        }
        if let Some(since) = since {
            self.database.remember(self.with(|it| it.footprint.clone()), since);
        }
        self.end_transaction();
        interrupted.map(|()| true)
    }

    /// Waits until the log is as safe as the session wants it. Others do not see yet what is committed, and its locks are held. Who is
    /// cancelled while he waits for a standby has committed all the same, and so has he whose session ends then
    /// (`SyncRepWaitForLSN`).
    async fn make_durable(&self) -> Result<(), SqlError> {
        let (wal, level) = (&self.database.wal, self.settings.borrow().synchronous_commit);
        if level == SynchronousCommit::Off {
            let (node, database) = (self.node.clone(), self.database.clone());
            self.node.spawn(async move {
                node.idle(WAL_WRITER).await;
                if database.wal.flush().await.is_err() {
                    node.exit(Some(RESTART));
                }
            });
            return Ok(());
        }
        self.survives(wal.flush().await).await;
        let mut have = pin!(self.database.standbys.have(wal.length(), level));
        loop {
            match select(have.as_mut(), pin!(self.alarms.next())).await {
                Either::Left(_) | Either::Right((Alarm::Cancel, _)) => return Ok(()),
                Either::Right((Alarm::Terminate, _)) => return Err(TERMINATED),
                Either::Right(_) => {}
            }
        }
    }

    /// What it has made of each row that it has changed.
    pub(in crate::systems::postgres) fn outcome(&self) -> Vec<(usize, u64, Option<Row>)> {
        let mut rows = self.with(|it| it.written.iter().map(|(at, _)| *at).collect::<Vec<_>>());
        rows.sort_unstable();
        rows.dedup();
        let outcome = |at: RowId| (at.table, at.row, self.database.tables.borrow()[at.table].outcome(at.row));
        rows.into_iter().map(outcome).collect()
    }

    pub(in crate::systems::postgres) fn tell_written(&self, rows: &[(usize, u64, Option<Row>)]) {
        for (table, row, new) in rows {
            let at = RowId { table: *table, row: *row };
            self.database.witness.written(at, new.as_ref(), self.header.borrow().as_ref());
        }
    }

    /// Ends when a record is on the disk.
    pub(in crate::systems::postgres) async fn write_down(&self, record: &Record) {
        self.survives(self.database.wal.insert(record)).await;
        self.survives(self.database.wal.flush().await).await;
    }

    /// The session has no transaction any more; that one goes on by itself.
    pub(in crate::systems::postgres) fn forget_transaction(&self) {
        if let Some(transaction) = self.transaction.take() {
            self.database.drop_view(transaction.id);
        }
    }

    /// `PANIC`: a server that cannot write its log ends itself, and begins anew with what is there.
    async fn survives(&self, written: Result<(), DiskError>) {
        if written.is_err() {
            self.node.exit(Some(RESTART));
            std::future::pending::<()>().await;
        }
    }

    pub(in crate::systems::postgres) fn roll_back(&self) {
        self.abort(EndCause::Released);
    }

    /// Ends the transaction, if there is one, as if it had never been.
    pub(super) fn abort(&self, why: EndCause) {
        if self.transaction.borrow().is_some() {
            self.undo(0, why);
            self.end_transaction();
        }
    }

    fn end_transaction(&self) {
        let Some(transaction) = self.transaction.take() else { return };
        self.database.drop_view(transaction.id);
        self.give_back(|scope| scope != Scope::Session, EndCause::Released);
    }

    /// An error takes back what was done since the last savepoint, with the locks, before the client says anything.
    pub(super) fn fail(&self) {
        let level = self.with(|it| {
            it.has_failed = true;
            it.savepoints.last().map_or(0, |(_, level)| *level)
        });
        self.undo(level, EndCause::Released);
    }

    /// Takes back what was done since a savepoint, and gives back what was locked.
    fn undo(&self, since: u32, why: EndCause) {
        let undone = self.with(|it| {
            let (kept, undone) = it.written.drain(..).partition(|(_, level)| *level < since);
            it.written = kept;
            undone
        });
        for (at, _) in undone {
            self.database.tables.borrow_mut()[at.table].undo(at.row, since);
        }
        let is_undone = |scope| matches!(scope, Scope::Transaction { level } if level >= since);
        self.give_back(is_undone, why);
    }

    pub(super) fn set_savepoint(&self, name: &Name) {
        if self.transaction.borrow().is_some() {
            self.with(|it| {
                it.level += 1;
                it.savepoints.push((name.clone(), it.level));
            });
        }
    }

    pub(super) fn roll_back_to(&self, name: &Name) -> Result<(), SqlError> {
        let place = self.savepoint(name)?;
        let level = self.with(|it| {
            it.savepoints.truncate(place + 1);
            it.has_failed = false;
            it.savepoints[place].1
        });
        self.undo(level, EndCause::Released);
        Ok(())
    }

    pub(super) fn release_savepoint(&self, name: &Name) -> Result<(), SqlError> {
        let place = self.savepoint(name)?;
        self.with(|it| it.savepoints.truncate(place));
        Ok(())
    }

    fn savepoint(&self, name: &Name) -> Result<usize, SqlError> {
        let transaction = self.transaction.borrow();
        let savepoints = transaction.iter().flat_map(|it| &it.savepoints);
        savepoints.map(|(it, _)| it).collect::<Vec<_>>().iter().rposition(|it| **it == *name).ok_or(UNDEFINED)
    }

    /// Whether there is a transaction, and whether a command ends it.
    pub(in crate::systems::postgres) fn is_in_block(&self) -> bool {
        self.transaction.borrow().as_ref().is_some_and(|it| it.is_block)
    }
}
