//! Execution of statements that read or change rows.
//!
//! Source: PostgreSQL's documentation, 13.2.1, and `EvalPlanQual` in `src/backend/executor/execMain.c`. A
//! statement finds rows in its snapshot, computes their new values and then locks each one. After a
//! concurrent update, `READ COMMITTED` re-evaluates *only that row*. Stricter levels fail with a
//! serialization error.

use super::Backend;
use super::evaluate::{Bound, QueryContext, Relation};
use crate::systems::postgres::Rows;
use crate::systems::postgres::error::{
    CONCURRENT_UPDATE, FAILED_TRANSACTION, READ_ONLY, SqlError, UNDEFINED, UNIQUE_VIOLATION,
};
use crate::systems::postgres::locks::{Lockable, RowId, Strength};
use crate::systems::postgres::sql::{
    Body, Expr, Isolation, Item, Locking, Name, OnConflict, Operator, Query, Select, WaitPolicy,
};
use crate::systems::postgres::table::{KeyConflict, Row, Snapshot, Table};
use crate::systems::postgres::value::Value;
use std::rc::Rc;

/// A row that a statement matched.
struct Found {
    at: RowId,
    /// The commit number of this version.
    seen: u64,
    row: Row,
    /// The joined row of the `FROM` table.
    partner: Vec<Value>,
}

/// The names in a statement's scope: those of the target table and of the `FROM` table.
struct Binding {
    table: Name,
    columns: Vec<Name>,
    from: Name,
    from_columns: Vec<Name>,
}

impl Binding {
    fn of<'r>(&'r self, row: &'r [Value], partner: &'r [Value]) -> [Bound<'r>; 2] {
        let own = Bound { table: &self.table, columns: &self.columns, row };
        [own, Bound { table: &self.from, columns: &self.from_columns, row: partner }]
    }
}

/// The result of locking a matched row.
enum Locked {
    AsSeen,
    /// The row was concurrently updated, or deleted (`None`).
    Changed(Option<Row>),
    /// `SKIP LOCKED` skipped the row.
    Skipped,
}

impl Backend {
    /// Executes a query in the open transaction, or else in autocommit mode.
    pub(super) async fn run_query(&self, query: &Query, parameters: &[Value]) -> Result<Rows, SqlError> {
        self.begin(None, false);
        if self.with(|transaction| transaction.has_failed) {
            return Err(FAILED_TRANSACTION);
        }
        let is_own = !self.is_in_block();
        // A level of its own lets the statement be undone alone.
        self.with(|transaction| transaction.level += u32::from(self.database.dialect.undoes_only_statement));
        let outcome = self.query(query, parameters).await;
        match &outcome {
            Ok(_) if is_own => {
                self.commit().await?;
            }
            Err(_) if is_own => self.roll_back(),
            Err(error) => self.handle_error(*error),
            Ok(_) => {}
        }
        outcome
    }

    async fn query(&self, query: &Query, parameters: &[Value]) -> Result<Rows, SqlError> {
        let only_reads = matches!(&query.body, Body::Select(select) if select.locking.is_none())
            && query.with.iter().all(|(_, select)| select.locking.is_none());
        if self.database.is_standby.get() && !only_reads {
            return Err(READ_ONLY);
        }
        let snapshot = if self.database.dialect.has_current_reads { self.current() } else { self.snapshot() };
        let context = QueryContext::new(parameters, snapshot);
        for (name, select) in &query.with {
            let found = Rc::new(self.select(&context, select).await?);
            context.with.borrow_mut().push((name.clone(), found));
        }
        let (returned, count) = match &query.body {
            Body::Select(select) => {
                let rows = self.select(&context, select).await?.rows;
                let count = rows.len();
                (rows, count)
            }
            Body::Insert { table, columns, rows, on_conflict, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let (mut returned, mut count) = (Vec::new(), 0);
                for row in rows {
                    if let Some(new) = self.insert(&context, table, (columns, row), on_conflict).await? {
                        count += 1;
                        self.returns(&context, table, &new, returning, &mut returned).await?;
                    }
                }
                (returned, count)
            }
            Body::Update { table, set, from, filter, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let change =
                    UpdateOrDelete { table, set: Some(set), from: from.as_ref(), filter: filter.as_ref() };
                self.change(&context, &change, returning).await?
            }
            Body::Delete { table, filter, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let change = UpdateOrDelete { table, set: None, from: None, filter: filter.as_ref() };
                self.change(&context, &change, returning).await?
            }
        };
        Ok(Rows { rows: returned, count: count as u64 })
    }

    pub(super) async fn select(
        &self,
        context: &QueryContext<'_>,
        select: &Select,
    ) -> Result<Relation, SqlError> {
        let columns = |of_table: &[Name]| {
            let name = |item: &Item| match item {
                Item::All => of_table.to_vec(),
                Item::Expr(_, name) => vec![name.clone()],
            };
            select.items.iter().flat_map(name).collect()
        };
        let Some(from) = &select.from else {
            let mut rows = Vec::new();
            if self.passes(context, select.filter.as_ref(), &[]).await? {
                rows.push(self.project(context, &select.items, &[]).await?);
            }
            return Ok(Relation { columns: columns(&[]), rows });
        };
        let (names, found) = self.rows_of(context, select, from).await?;
        let bound = |row| Bound { table: from, columns: &names, row };
        let mut rows = Vec::new();
        if let Some(aggregate) = self.aggregate(context, &select.items, &found, &bound).await? {
            rows.push(aggregate);
        } else {
            for row in &found {
                rows.push(self.project(context, &select.items, &[bound(row)]).await?);
            }
        }
        Ok(Relation { columns: columns(&names), rows })
    }

    /// Returns the column names and rows of a `SELECT`, applying its locking clause.
    async fn rows_of(
        &self,
        context: &QueryContext<'_>,
        select: &Select,
        from: &Name,
    ) -> Result<(Vec<Name>, Vec<Vec<Value>>), SqlError> {
        let limit = select.limit.unwrap_or(usize::MAX);
        let with =
            context.with.borrow().iter().find(|(name, _)| name == from).map(|(_, result)| result.clone());
        if let Some(with) = with {
            let mut rows = Vec::new();
            for row in &with.rows {
                let bound = [Bound { table: from, columns: &with.columns, row }];
                if rows.len() < limit && self.passes(context, select.filter.as_ref(), &bound).await? {
                    rows.push(row.clone());
                }
            }
            return Ok((with.columns.clone(), rows));
        }
        let table = self.database.table(from).ok_or(UNDEFINED)?;
        let (Binding { columns: names, .. }, mut found) =
            self.matching(context, table, None, select.filter.as_ref(), select.locking).await?;
        if let Some(column) = &select.order_by {
            let index = names.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            found.sort_by(|one, two| one.row[index].cmp(&two.row[index]));
        }
        let mut rows = Vec::new();
        for one in found {
            if rows.len() == limit {
                break;
            }
            let row = match select.locking {
                None => one.row,
                Some(locking) => match self.lock_row(&one, locking.strength, locking.wait_policy).await? {
                    Locked::AsSeen => one.row,
                    Locked::Changed(Some(row)) => {
                        let bound = [Bound { table: from, columns: &names, row: &row }];
                        if !self.passes(context, select.filter.as_ref(), &bound).await? {
                            continue;
                        }
                        row
                    }
                    Locked::Changed(None) | Locked::Skipped => continue,
                },
            };
            rows.push(row.to_vec());
        }
        Ok((names, rows))
    }

    /// Returns the statement's bindings, and the rows in its snapshot that match `filter`. `locking` is the lock that
    /// the statement will take on them.
    async fn matching(
        &self,
        context: &QueryContext<'_>,
        table: usize,
        from: Option<&Name>,
        filter: Option<&Expr>,
        locking: Option<Locking>,
    ) -> Result<(Binding, Vec<Found>), SqlError> {
        let key = filter.and_then(|filter| key_of(filter, &self.database.tables.borrow()[table]));
        let key = match key {
            Some((column, value)) => Some((column, self.eval(context, value, &[]).await?)),
            None => None,
        };
        let is_whole = key.is_none();
        let candidates = self.database.tables.borrow()[table].candidates(key);
        let reads = candidates.iter().map(|row| (table, Some(*row)));
        self.with(|transaction| {
            transaction.rw_set.read.extend(reads.chain(is_whole.then_some((table, None))))
        });
        let (from_columns, partners) = match from {
            Some(from) => self.partners(context, from)?,
            None => (Vec::new(), vec![Vec::new()]),
        };
        let binding = Binding {
            table: self.database.tables.borrow()[table].name.clone(),
            columns: self.names(table),
            from: from.cloned().unwrap_or_default(),
            from_columns,
        };
        let mut found = Vec::new();
        for index in candidates {
            let Some(snapshot) = self.view(context, RowId { table, row: index }, locking).await? else {
                continue;
            };
            let Some((seen, row)) = self.database.tables.borrow()[table].read(index, snapshot) else {
                continue;
            };
            for partner in &partners {
                if self.passes(context, filter, &binding.of(&row, partner)).await? {
                    let at = RowId { table, row: index };
                    found.push(Found { at, seen, row: row.clone(), partner: partner.clone() });
                    break;
                }
            }
        }
        Ok((binding, found))
    }

    /// Returns the snapshot in which a statement examines a row, or `None` if it skips a locked one.
    async fn view(
        &self,
        context: &QueryContext<'_>,
        at: RowId,
        locking: Option<Locking>,
    ) -> Result<Option<Snapshot>, SqlError> {
        Ok(match locking {
            _ if !self.database.dialect.has_current_reads => Some(context.snapshot),
            None => Some(self.snapshot()),
            Some(_) if self.with(|transaction| transaction.isolation) == Isolation::ReadCommitted => {
                Some(self.current())
            }
            Some(Locking { strength, wait_policy }) => self
                .lock(Lockable::Row(at), self.scope(), strength, wait_policy)
                .await?
                .then(|| self.current()),
        })
    }

    /// Returns the columns and snapshot rows of the `FROM` table of an `UPDATE`.
    fn partners(
        &self,
        context: &QueryContext<'_>,
        from: &Name,
    ) -> Result<(Vec<Name>, Vec<Vec<Value>>), SqlError> {
        if let Some((_, with)) = context.with.borrow().iter().find(|(name, _)| name == from) {
            return Ok((with.columns.clone(), with.rows.clone()));
        }
        let table = self.database.table(from).ok_or(UNDEFINED)?;
        let tables = self.database.tables.borrow();
        let rows = tables[table].candidates(None).into_iter();
        let rows = rows.filter_map(|row| Some(tables[table].read(row, context.snapshot)?.1.to_vec()));
        Ok((self.names(table), rows.collect()))
    }

    async fn lock_row(
        &self,
        found: &Found,
        strength: Strength,
        wait_policy: WaitPolicy,
    ) -> Result<Locked, SqlError> {
        if !self.lock(Lockable::Row(found.at), self.scope(), strength, wait_policy).await? {
            return Ok(Locked::Skipped);
        }
        // A row lock is stored in the row, and is logged like any other change to it (`heap_lock_tuple`).
        self.with(|transaction| transaction.has_logged |= self.database.dialect.logs_row_locks);
        let own = self.with(|transaction| transaction.id);
        let (newest, row) = self.database.tables.borrow()[found.at.table].newest(found.at.row, own);
        match self.with(|transaction| transaction.isolation) {
            _ if newest == found.seen => Ok(Locked::AsSeen),
            Isolation::ReadCommitted => Ok(Locked::Changed(row)),
            _ => Err(CONCURRENT_UPDATE),
        }
    }

    fn names(&self, table: usize) -> Vec<Name> {
        self.database.tables.borrow()[table].columns.iter().map(|column| column.name.clone()).collect()
    }
}

/// An `UPDATE`, or a `DELETE` if `set` is `None`.
struct UpdateOrDelete<'q> {
    table: usize,
    set: Option<&'q Vec<(Name, Expr)>>,
    from: Option<&'q Name>,
    filter: Option<&'q Expr>,
}

/// Changing rows.
impl Backend {
    async fn change(
        &self,
        context: &QueryContext<'_>,
        change: &UpdateOrDelete<'_>,
        returning: &[Item],
    ) -> Result<(Vec<Vec<Value>>, usize), SqlError> {
        let (mut returned, mut count) = (Vec::new(), 0);
        let locking = Some(Locking { strength: Strength::NoKeyUpdate, wait_policy: WaitPolicy::Waits });
        let (binding, all) =
            self.matching(context, change.table, change.from, change.filter, locking).await?;
        for found in all {
            let mut new = self.new_row(context, change, &binding.of(&found.row, &found.partner)).await?;
            let strength = match &new {
                Some(new) if !self.changes_key(change.table, &found.row, new) => Strength::NoKeyUpdate,
                _ => Strength::Update,
            };
            match self.lock_row(&found, strength, WaitPolicy::Waits).await? {
                Locked::AsSeen => {}
                Locked::Changed(Some(row)) => {
                    let bound = binding.of(&row, &found.partner);
                    if !self.passes(context, change.filter, &bound).await? {
                        continue;
                    }
                    new = self.new_row(context, change, &bound).await?;
                }
                Locked::Changed(None) | Locked::Skipped => continue,
            }
            self.write(found.at, new.clone());
            count += 1;
            self.returns(context, change.table, &new.unwrap_or(found.row), returning, &mut returned).await?;
        }
        Ok((returned, count))
    }

    async fn new_row(
        &self,
        context: &QueryContext<'_>,
        change: &UpdateOrDelete<'_>,
        bound: &[Bound<'_>],
    ) -> Result<Option<Row>, SqlError> {
        match change.set {
            Some(set) => self.assign(context, set, bound).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns the first bound row with the assignments applied.
    async fn assign(
        &self,
        context: &QueryContext<'_>,
        set: &[(Name, Expr)],
        bound: &[Bound<'_>],
    ) -> Result<Row, SqlError> {
        let mut new = bound[0].row.to_vec();
        for (column, expr) in set {
            let index = bound[0].columns.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            new[index] = self.eval(context, expr, bound).await?;
        }
        Ok(new.into())
    }

    fn changes_key(&self, table: usize, old: &[Value], new: &[Value]) -> bool {
        let tables = self.database.tables.borrow();
        let columns = tables[table].columns.iter().zip(old.iter().zip(new));
        columns.filter(|(column, _)| column.is_unique).any(|(_, (old, new))| old != new)
    }

    /// Inserts a row. Returns `None` if `ON CONFLICT` skips it.
    async fn insert(
        &self,
        context: &QueryContext<'_>,
        table: usize,
        (columns, values): (&[Name], &[Expr]),
        on_conflict: &OnConflict,
    ) -> Result<Option<Row>, SqlError> {
        let names = self.names(table);
        let mut new = vec![Value::Null; names.len()];
        for (column, value) in columns.iter().zip(values) {
            let index = names.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            new[index] = self.eval(context, value, &[]).await?;
        }
        let own = self.with(|transaction| transaction.id);
        for index in 0..names.len() {
            if !self.database.tables.borrow()[table].columns[index].is_unique {
                continue;
            }
            while let Some(taken) = {
                let tables = self.database.tables.borrow();
                tables[table].find_conflict(index, &new[index], own)
            } {
                match taken {
                    KeyConflict::InProgress(other) => {
                        let its_end = Lockable::Transaction(other.0);
                        self.lock(its_end, self.scope(), Strength::Share, WaitPolicy::Waits).await?;
                    }
                    KeyConflict::Row(row) => {
                        let at = RowId { table, row };
                        return self.resolve(context, at, (&names, &new), on_conflict).await;
                    }
                }
            }
        }
        let (index, new) = (self.database.tables.borrow_mut()[table].new_row(), Row::from(new));
        self.write(RowId { table, row: index }, Some(new.clone()));
        Ok(Some(new))
    }

    /// Applies `ON CONFLICT`.
    async fn resolve(
        &self,
        context: &QueryContext<'_>,
        at: RowId,
        (names, new): (&[Name], &[Value]),
        on_conflict: &OnConflict,
    ) -> Result<Option<Row>, SqlError> {
        let own = self.with(|transaction| transaction.id);
        let newest = || self.database.tables.borrow()[at.table].newest(at.row, own);
        // The commit number is `u64::MAX` for the transaction's own uncommitted version.
        let (commit, _) = newest();
        let has_changed = commit > context.snapshot.until && commit != u64::MAX;
        if has_changed
            && !self.database.dialect.has_current_reads
            && !matches!(on_conflict, OnConflict::Fail)
            && self.with(|transaction| transaction.isolation) != Isolation::ReadCommitted
        {
            return Err(CONCURRENT_UPDATE);
        }
        let (set, filter) = match on_conflict {
            OnConflict::Fail => return Err(UNIQUE_VIOLATION),
            OnConflict::Nothing => return Ok(None),
            OnConflict::Update { set, filter } => (set, filter),
        };
        self.lock(Lockable::Row(at), self.scope(), Strength::NoKeyUpdate, WaitPolicy::Waits).await?;
        let (_, Some(old)) = newest() else { return Ok(None) };
        let name = self.database.tables.borrow()[at.table].name.clone();
        let own = Bound { table: &name, columns: names, row: &old };
        let bound = [own, Bound { table: "excluded", columns: names, row: new }];
        if !self.passes(context, filter.as_ref(), &bound).await? {
            return Ok(None);
        }
        let changed = self.assign(context, set, &bound).await?;
        self.write(at, Some(changed.clone()));
        Ok(Some(changed))
    }
}

/// Results.
impl Backend {
    async fn project(
        &self,
        context: &QueryContext<'_>,
        items: &[Item],
        row: &[Bound<'_>],
    ) -> Result<Vec<Value>, SqlError> {
        let mut values = Vec::new();
        for item in items {
            match item {
                Item::All => values.extend(row.iter().flat_map(|bound| bound.row).cloned()),
                Item::Expr(expr, _) => values.push(self.eval(context, expr, row).await?),
            }
        }
        Ok(values)
    }

    async fn returns(
        &self,
        context: &QueryContext<'_>,
        table: usize,
        row: &[Value],
        items: &[Item],
        returned: &mut Vec<Vec<Value>>,
    ) -> Result<(), SqlError> {
        if !items.is_empty() {
            let (name, names) = (self.database.tables.borrow()[table].name.clone(), self.names(table));
            returned
                .push(self.project(context, items, &[Bound { table: &name, columns: &names, row }]).await?);
        }
        Ok(())
    }

    /// Evaluates `count(*)`, `sum` and `max`. Returns `None` if any item is not an aggregate.
    async fn aggregate<'r>(
        &self,
        context: &QueryContext<'_>,
        items: &[Item],
        rows: &'r [Vec<Value>],
        bound: &impl Fn(&'r [Value]) -> Bound<'r>,
    ) -> Result<Option<Vec<Value>>, SqlError> {
        let mut aggregate = Vec::new();
        for item in items {
            let Item::Expr(Expr::Call(function, arguments), _) = item else { return Ok(None) };
            let mut values = Vec::new();
            for row in rows {
                if let Some(argument) = arguments.first() {
                    values.push(self.eval(context, argument, &[bound(row)]).await?);
                }
            }
            let sum = |sum: Value, value: &Value| sum.combine(Operator::Plus, value).ok_or(UNDEFINED);
            aggregate.push(match &**function {
                "count" => Value::Int(rows.len() as i64),
                "sum" => values.iter().try_fold(Value::Int(0), sum)?,
                "max" => values.into_iter().max().unwrap_or_default(),
                _ => return Ok(None),
            });
        }
        Ok(Some(aggregate))
    }
}

/// Finds an equality condition on a unique column, which allows an index lookup.
fn key_of<'e>(filter: &'e Expr, table: &Table) -> Option<(usize, &'e Expr)> {
    match filter {
        Expr::Binary(left, Operator::And, right) => key_of(left, table).or_else(|| key_of(right, table)),
        Expr::Binary(left, Operator::Equal, right) => {
            let Expr::Column { column, .. } = &**left else { return None };
            let index = table.column(column).filter(|index| table.columns[*index].is_unique)?;
            matches!(**right, Expr::Value(_) | Expr::Parameter(_)).then_some((index, &**right))
        }
        _ => None,
    }
}
