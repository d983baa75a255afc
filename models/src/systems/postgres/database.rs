//! State shared by all sessions of a server.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use fencepost_sim::{DiskError, Node};

use super::ServerSetup;
use super::alarms::Alarms;
use super::dialect::Dialect;
use super::ledger_store::LedgerStore;
use super::locks::{BackendId, Locks, RowId};
use super::observer::Observer;
use super::prepared::AllPrepared;
use super::replication::Standbys;
use super::sql::{Body, Column, Expr, Name, Query, Statement, parse};
use super::table::{Row, Table, TransactionId};
use super::value::Value;
use super::wal::{self, Record, Wal};

/// The number of sequence values that are logged in advance (`SEQ_LOG_VALS`).
const LOGGED_AHEAD: i64 = 32;

#[derive(Clone, Copy, Debug, Default)]
struct Sequence {
    last: i64,
    logged: i64,
}

/// The (table, row) pairs that a serializable transaction read and wrote. A `None` row is a full table scan.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadWriteSet {
    pub(super) read: BTreeSet<(usize, Option<u64>)>,
    pub(super) written: BTreeSet<(usize, u64)>,
}

impl ReadWriteSet {
    /// Returns whether this transaction read data that the concurrent `other` wrote (an rw-antidependency).
    fn has_rw_conflict_to(&self, other: &ReadWriteSet) -> bool {
        let is_read = |&(table, row): &(usize, u64)| {
            self.read.contains(&(table, None)) || self.read.contains(&(table, Some(row)))
        };
        other.written.iter().any(is_read)
    }
}

/// A committed serializable transaction.
#[derive(Debug)]
struct CommittedTransaction {
    committed: u64,
    rw_set: ReadWriteSet,
    /// Whether it has an rw-conflict to a transaction that committed earlier.
    has_conflict_out: bool,
}

pub(super) struct Database {
    pub(super) dialect: &'static Dialect,
    pub(super) tables: RefCell<Vec<Table>>,
    pub(super) locks: Locks,
    pub(super) wal: Wal,
    pub(super) standbys: Standbys,
    /// Whether the server is a read-only standby.
    pub(super) is_standby: Cell<bool>,
    /// WAL that the standby has written but not yet replayed.
    pub(super) received: RefCell<Vec<u8>>,
    pub(super) prepared: RefCell<AllPrepared>,
    /// The alarms of each session, used to cancel or terminate it.
    pub(super) sessions: RefCell<BTreeMap<BackendId, Rc<Alarms>>>,
    pub(super) observer: Rc<dyn Observer>,
    /// The ledger, or `None` if it is outside the database.
    pub(super) ledger_store: Option<LedgerStore>,
    sequences: RefCell<BTreeMap<Name, Sequence>>,
    /// The number of the last commit.
    commits: Cell<u64>,
    transactions: Cell<u64>,
    /// Snapshots that outlive a single statement.
    snapshots: RefCell<BTreeMap<TransactionId, u64>>,
    past: RefCell<Vec<CommittedTransaction>>,
    plans: RefCell<BTreeMap<&'static str, Option<Rc<Statement>>>>,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Database({} commits)", self.commits.get())
    }
}

impl Database {
    /// Creates the initial tables and rows, then replays the WAL.
    pub(super) fn start(node: &Node, setup: &ServerSetup, is_standby: bool) -> Rc<Self> {
        let database = Rc::new(Database {
            dialect: setup.settings.dialect,
            tables: RefCell::default(),
            locks: Locks::default(),
            wal: Wal::of(node, &setup.settings),
            standbys: Standbys::default(),
            is_standby: Cell::new(true),
            received: RefCell::default(),
            prepared: RefCell::default(),
            sessions: RefCell::default(),
            observer: setup.observer.get().expect("the observer is set before the run starts").clone(),
            ledger_store: setup.durable_ledger.as_ref().map(LedgerStore::open),
            sequences: RefCell::default(),
            commits: Cell::new(1),
            transactions: Cell::new(0),
            snapshots: RefCell::default(),
            past: RefCell::default(),
            plans: RefCell::default(),
        });
        for sql in setup.schema {
            let statement =
                database.plan(sql).unwrap_or_else(|| panic!("cannot parse schema statement: {sql}"));
            database.define(&statement);
        }
        for table in &mut *database.tables.borrow_mut() {
            for number in 1..=setup.generated_rows {
                let row = [Value::Int(number.into())].into_iter().chain(std::iter::repeat(Value::Null));
                table.commit(number.into(), 1, Some(row.take(table.columns.len()).collect()), 0);
            }
        }
        database.wal.load().into_iter().for_each(|record| database.replay(record));
        if !is_standby {
            database.lead();
        }
        database
    }

    /// Promotes a standby onto a new timeline. Existing sessions stay open.
    pub(super) async fn promote(&self) -> Result<(), DiskError> {
        if self.is_standby.get() {
            self.wal.insert(&Record::Timeline(self.wal.timeline() + 1))?;
            self.wal.flush().await?;
            self.redo();
            self.lead();
        }
        Ok(())
    }

    /// Starts accepting writes.
    pub(super) fn lead(&self) {
        self.is_standby.set(false);
        if let Some(ledger_store) = &self.ledger_store {
            ledger_store.lead();
        }
        let (tables, mut found) = (self.tables.borrow(), BTreeMap::new());
        for (table, rows) in tables.iter().enumerate() {
            for row in rows.candidates(None) {
                if let (_, Some(content)) = rows.newest(row, TransactionId(0)) {
                    found.insert(RowId { table, row }, content);
                }
            }
        }
        self.observer.found(&found);
    }

    /// Replays WAL received from the primary.
    pub(super) fn redo(&self) {
        wal::records(&self.received.take()).for_each(|record| self.replay(record));
    }

    /// Parses a statement and caches the result. Returns `None` on a syntax error.
    pub(super) fn plan(&self, sql: &'static str) -> Option<Rc<Statement>> {
        self.plans.borrow_mut().entry(sql).or_insert_with(|| parse(sql).map(Rc::new)).clone()
    }

    /// Applies a schema statement, which creates a table or sequence or inserts literal rows.
    fn define(&self, statement: &Statement) {
        match statement {
            Statement::CreateTable { name, columns } => {
                let column =
                    |declared: &Column| Column { name: declared.name.clone(), is_unique: declared.is_unique };
                let columns = columns.iter().map(column).collect();
                self.tables.borrow_mut().push(Table::new(name.clone(), columns));
            }
            Statement::CreateSequence(name) => {
                self.sequences.borrow_mut().insert(name.clone(), Sequence::default());
            }
            Statement::Query(Query { body: Body::Insert { table, rows, .. }, .. }) => {
                let table = self.table(table).expect("the schema defines the table");
                let mut tables = self.tables.borrow_mut();
                for row in rows {
                    let value = |expr: &Expr| match expr {
                        Expr::Value(value) => value.clone(),
                        _ => panic!("schema rows must contain only literals"),
                    };
                    let (row_id, new) = (tables[table].new_row(), row.iter().map(value).collect());
                    tables[table].commit(row_id, 1, Some(new), 0);
                }
            }
            _ => panic!("a schema may only create tables and sequences and insert rows"),
        }
    }

    fn replay(&self, record: Record) {
        match record {
            Record::Commit(rows) => {
                let rows = rows.into_iter().map(|(table, row, new)| (table, row, new.map(Row::from)));
                self.commit(rows.collect());
            }
            Record::Ledger(changes) => {
                if let Some(ledger_store) = &self.ledger_store {
                    ledger_store.replay(&changes);
                }
            }
            Record::Prepare { name, rows, locks } => self.recover_prepared(&name, rows, locks),
            Record::EndPrepared(name, is_committed) => drop(self.end_prepared(&name, is_committed)),
            Record::Timeline(_) => {}
            Record::Sequence(name, logged) => {
                let sequence = Sequence { last: logged, logged };
                self.sequences.borrow_mut().insert(name.as_str().into(), sequence);
            }
        }
    }

    pub(super) fn table(&self, name: &str) -> Option<usize> {
        self.tables.borrow().iter().position(|table| &*table.name == name)
    }

    /// Advances a sequence. Returns its value and whether that required a WAL record, or `None` for an
    /// unknown name.
    pub(super) fn next_value(&self, name: &str) -> Option<(i64, bool)> {
        let mut sequences = self.sequences.borrow_mut();
        let sequence = sequences.get_mut(name)?;
        sequence.last += 1;
        let is_logged = sequence.last > sequence.logged;
        if is_logged {
            sequence.logged = sequence.last + LOGGED_AHEAD;
            let _ = self.wal.insert(&Record::Sequence(name.to_owned(), sequence.logged));
        }
        Some((sequence.last, is_logged))
    }
}

/// Transactions.
impl Database {
    pub(super) fn new_transaction(&self) -> TransactionId {
        self.transactions.set(self.transactions.get() + 1);
        TransactionId(self.transactions.get())
    }

    /// Returns the latest commit number, which defines a snapshot taken now.
    pub(super) fn now(&self) -> u64 {
        self.commits.get()
    }

    /// Takes a snapshot and retains its row versions until it is dropped.
    pub(super) fn register_snapshot(&self, transaction: TransactionId) -> u64 {
        self.snapshots.borrow_mut().insert(transaction, self.now());
        self.now()
    }

    pub(super) fn drop_snapshot(&self, transaction: TransactionId) {
        self.snapshots.borrow_mut().remove(&transaction);
    }

    /// Makes `rows` visible under the next commit number.
    pub(super) fn commit(&self, rows: Vec<(usize, u64, Option<Row>)>) {
        let at = self.commits.get() + 1;
        let oldest = self.snapshots.borrow().values().copied().min().unwrap_or(at);
        let mut tables = self.tables.borrow_mut();
        for (table, row, new) in rows {
            tables[table].commit(row, at, new, oldest);
        }
        self.commits.set(at);
    }

    /// Returns whether a serializable transaction can commit, given those that committed after its snapshot
    /// `since`.
    ///
    /// Source: Ports and Grittner, "Serializable Snapshot Isolation in PostgreSQL", 3.2. In a chain of two
    /// rw-conflicts, the pivot aborts, or the first transaction if the pivot has already committed.
    pub(super) fn is_serializable(&self, own: &ReadWriteSet, since: u64) -> bool {
        let past = self.past.borrow();
        let concurrent = || past.iter().filter(|other| other.committed > since);
        let mut conflicts_out = concurrent().filter(|other| own.has_rw_conflict_to(&other.rw_set)).peekable();
        let has_conflict_in = concurrent().any(|other| other.rw_set.has_rw_conflict_to(own));
        let is_pivot = conflicts_out.peek().is_some() && has_conflict_in;
        !is_pivot && !conflicts_out.any(|other| other.has_conflict_out)
    }

    /// Records a committed serializable transaction for later conflict checks.
    pub(super) fn remember(&self, rw_set: ReadWriteSet, since: u64) {
        let mut past = self.past.borrow_mut();
        let has_conflict_out =
            past.iter().any(|other| other.committed > since && rw_set.has_rw_conflict_to(&other.rw_set));
        past.push(CommittedTransaction { committed: self.now(), rw_set, has_conflict_out });
        let oldest = self.snapshots.borrow().values().copied().min().unwrap_or(u64::MAX);
        past.retain(|other| other.committed > oldest);
    }
}
