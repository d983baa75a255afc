//! What all sessions of a server share.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use fencepost_sim::{DiskError, Node};

use super::Site;
use super::alarms::Alarms;
use super::ledger_store::LedgerStore;
use super::locks::{BackendId, Locks, RowId};
use super::prepared::AllPrepared;
use super::replication::Standbys;
use super::sql::{Body, Column, Expr, Name, Query, Statement, parse};
use super::table::{Row, Table, TransactionId};
use super::value::Value;
use super::wal::{self, Record, Wal};
use super::witness::Witness;

/// How many numbers of a sequence are logged ahead (`SEQ_LOG_VALS`).
const LOGGED_AHEAD: i64 = 32;

#[derive(Clone, Copy, Debug, Default)]
struct Sequence {
    last: i64,
    logged: i64,
}

/// What a serializable transaction has read and written: rows, or whole tables.
#[derive(Clone, Debug, Default)]
pub(super) struct Footprint {
    pub(super) read: BTreeSet<(usize, Option<u64>)>,
    pub(super) written: BTreeSet<(usize, u64)>,
}

impl Footprint {
    /// Whether it has read what another one has written, in another version.
    fn overlooks(&self, other: &Footprint) -> bool {
        let is_read = |&(table, row): &(usize, u64)| {
            self.read.contains(&(table, None)) || self.read.contains(&(table, Some(row)))
        };
        other.written.iter().any(is_read)
    }
}

/// A serializable transaction that is over.
#[derive(Debug)]
struct Past {
    committed: u64,
    footprint: Footprint,
    /// Whether it has overlooked what somebody had committed before it.
    has_overlooked: bool,
}

pub(super) struct Database {
    pub(super) tables: RefCell<Vec<Table>>,
    pub(super) locks: Locks,
    pub(super) wal: Wal,
    pub(super) standbys: Standbys,
    /// Whether it takes no writes, but follows another server.
    pub(super) is_standby: Cell<bool>,
    pub(super) prepared: RefCell<AllPrepared>,
    /// The sessions that somebody can cancel or end.
    pub(super) sessions: RefCell<BTreeMap<BackendId, Rc<Alarms>>>,
    pub(super) witness: Rc<dyn Witness>,
    /// The ledger, if it is here.
    pub(super) ledger_store: Option<LedgerStore>,
    sequences: RefCell<BTreeMap<Name, Sequence>>,
    /// The number of the last commit.
    commits: Cell<u64>,
    transactions: Cell<u64>,
    /// The views that are in use for longer than one command.
    views: RefCell<BTreeMap<TransactionId, u64>>,
    past: RefCell<Vec<Past>>,
    plans: RefCell<BTreeMap<&'static str, Option<Rc<Statement>>>>,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Database({} commits)", self.commits.get())
    }
}

impl Database {
    /// A database with the tables and rows of a site, and with what the disk has.
    pub(super) fn start(node: &Node, site: &Site, is_standby: bool) -> Rc<Self> {
        let database = Rc::new(Database {
            tables: RefCell::default(),
            locks: Locks::default(),
            wal: Wal::of(node),
            standbys: Standbys::default(),
            is_standby: Cell::new(true),
            prepared: RefCell::default(),
            sessions: RefCell::default(),
            witness: site.witness.get().expect("it is there before the run begins").clone(),
            ledger_store: site.durable_ledger.as_ref().map(LedgerStore::open),
            sequences: RefCell::default(),
            commits: Cell::new(1),
            transactions: Cell::new(0),
            views: RefCell::default(),
            past: RefCell::default(),
            plans: RefCell::default(),
        });
        for sql in site.schema {
            let statement = database.plan(sql).unwrap_or_else(|| panic!("the schema can be read: {sql}"));
            database.define(&statement);
        }
        for table in &mut *database.tables.borrow_mut() {
            for number in 1..=site.numbers {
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

    /// Its log goes its own way from here on, and it takes writes. Sessions go on.
    pub(super) async fn promote(&self) -> Result<(), DiskError> {
        if self.is_standby.get() {
            self.wal.insert(&Record::Timeline(self.wal.timeline() + 1))?;
            self.wal.flush().await?;
            self.lead();
        }
        Ok(())
    }

    /// It takes writes from now on.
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
        self.witness.found(&found);
    }

    /// Does what the primary has written into its log.
    pub(super) fn redo(&self, log: &[u8]) {
        wal::records(log).for_each(|record| self.replay(record));
    }

    /// Reads a command, each text once.
    pub(super) fn plan(&self, sql: &'static str) -> Option<Rc<Statement>> {
        self.plans.borrow_mut().entry(sql).or_insert_with(|| parse(sql).map(Rc::new)).clone()
    }

    /// What is there from the beginning: tables, sequences, and rows of plain values.
    fn define(&self, statement: &Statement) {
        match statement {
            Statement::CreateTable { name, columns } => {
                let column = |it: &Column| Column { name: it.name.clone(), is_unique: it.is_unique };
                let columns = columns.iter().map(column).collect();
                self.tables.borrow_mut().push(Table::new(name.clone(), columns));
            }
            Statement::CreateSequence(name) => {
                self.sequences.borrow_mut().insert(name.clone(), Sequence::default());
            }
            Statement::Query(Query { body: Body::Insert { table, rows, .. }, .. }) => {
                let table = self.table(table).expect("a table of the schema");
                let mut tables = self.tables.borrow_mut();
                for row in rows {
                    let value = |it: &Expr| match it {
                        Expr::Value(value) => value.clone(),
                        _ => panic!("the rows of a schema have plain values"),
                    };
                    let (place, new) = (tables[table].new_row(), row.iter().map(value).collect());
                    tables[table].commit(place, 1, Some(new), 0);
                }
            }
            _ => panic!("a schema creates tables and sequences, and inserts rows"),
        }
    }

    fn replay(&self, record: Record) {
        match record {
            Record::Commit(rows) => {
                let rows = rows.into_iter().map(|(table, row, new)| (table, row, new.map(Row::from)));
                self.commit(rows.collect());
            }
            Record::Ledger(state) => {
                if let Some(ledger_store) = &self.ledger_store {
                    ledger_store.replay(state);
                }
            }
            Record::Prepare { name, rows, locks } => self.prepare_again(&name, rows, locks),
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

    /// The next number of a sequence, and whether it had to be logged.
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

    /// The number of the last commit: what a reader sees who begins now.
    pub(super) fn now(&self) -> u64 {
        self.commits.get()
    }

    /// A transaction goes on looking at what is there now.
    pub(super) fn keep_view(&self, transaction: TransactionId) -> u64 {
        self.views.borrow_mut().insert(transaction, self.now());
        self.now()
    }

    pub(super) fn drop_view(&self, transaction: TransactionId) {
        self.views.borrow_mut().remove(&transaction);
    }

    /// These rows are in force from now on, and everybody who looks now sees them.
    pub(super) fn commit(&self, rows: Vec<(usize, u64, Option<Row>)>) {
        let at = self.commits.get() + 1;
        let oldest = self.views.borrow().values().copied().min().unwrap_or(at);
        let mut tables = self.tables.borrow_mut();
        for (table, row, new) in rows {
            tables[table].commit(row, at, new, oldest);
        }
        self.commits.set(at);
    }

    /// Whether a serializable transaction can be committed: as if all of them had run one after the other. Those count
    /// that were committed since it began (`since`).
    ///
    /// Source: Ports and Grittner, "Serializable Snapshot Isolation in PostgreSQL", 3.2. Of a chain of two who overlook the
    /// next one, the one in the middle goes, or the first if the middle one is over.
    pub(super) fn is_serializable(&self, own: &Footprint, since: u64) -> bool {
        let past = self.past.borrow();
        let concurrent = || past.iter().filter(|other| other.committed > since);
        let mut overlooked = concurrent().filter(|other| own.overlooks(&other.footprint)).peekable();
        let is_overlooked = concurrent().any(|other| other.footprint.overlooks(own));
        let is_in_the_middle = overlooked.peek().is_some() && is_overlooked;
        !is_in_the_middle && !overlooked.any(|other| other.has_overlooked)
    }

    /// A serializable transaction was committed.
    pub(super) fn remember(&self, footprint: Footprint, since: u64) {
        let mut past = self.past.borrow_mut();
        let has_overlooked =
            past.iter().any(|other| other.committed > since && footprint.overlooks(&other.footprint));
        past.push(Past { committed: self.now(), footprint, has_overlooked });
        let oldest = self.views.borrow().values().copied().min().unwrap_or(u64::MAX);
        past.retain(|other| other.committed > oldest);
    }
}
