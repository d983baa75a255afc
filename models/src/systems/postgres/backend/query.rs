//! Commands that read or change rows.
//!
//! Source: PostgreSQL's documentation, 13.2.1, and `EvalPlanQual` in `src/backend/executor/execMain.c`. A command first finds
//! its rows as they were when it began, and works out their new values. Then it locks each. If somebody else has changed one
//! meanwhile, `READ COMMITTED` looks at *that row* again, and at nothing else; the other levels give up.

use super::Backend;
use super::evaluate::{Bound, Look, Relation};
use crate::systems::postgres::Rows;
use crate::systems::postgres::error::{
    CONCURRENT_UPDATE, FAILED_TRANSACTION, READ_ONLY, SqlError, UNDEFINED, UNIQUE_VIOLATION,
};
use crate::systems::postgres::locks::{Lockable, RowId, Strength};
use crate::systems::postgres::sql::{
    Body, Expr, Isolation, Item, Name, OnConflict, Operator, Query, Select, WaitPolicy,
};
use crate::systems::postgres::table::{Row, Table, Taken};
use crate::systems::postgres::value::Value;
use std::rc::Rc;

/// A row that a command has found.
struct Found {
    at: RowId,
    /// The commit that had made it.
    seen: u64,
    row: Row,
    /// The row of `FROM` that goes with it.
    partner: Vec<Value>,
}

/// What the names of a command refer to: a row of its table, and one of `FROM`.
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

/// What has become of a row by the time it is locked.
enum Locked {
    AsSeen,
    /// It is another one now, or gone.
    Changed(Option<Row>),
    /// Somebody else has it, and nobody wants to wait.
    Skipped,
}

impl Backend {
    /// Carries a command out, in the transaction that runs or in one of its own.
    pub(super) async fn run_query(&self, query: &Query, parameters: &[Value]) -> Result<Rows, SqlError> {
        self.begin(Isolation::ReadCommitted, false);
        if self.with(|it| it.has_failed) {
            return Err(FAILED_TRANSACTION);
        }
        let is_own = !self.is_in_block();
        let outcome = self.query(query, parameters).await;
        match &outcome {
            Ok(_) if is_own => {
                self.commit().await?;
            }
            Err(_) if is_own => self.roll_back(),
            Err(_) => self.fail(),
            Ok(_) => {}
        }
        outcome
    }

    async fn query(&self, query: &Query, parameters: &[Value]) -> Result<Rows, SqlError> {
        let only_reads = matches!(&query.body, Body::Select(select) if select.locking.is_none());
        if self.database.is_standby.get() && !only_reads {
            return Err(READ_ONLY);
        }
        let look = Look::new(parameters, self.view());
        for (name, select) in &query.with {
            let found = Rc::new(self.select(&look, select).await?);
            look.with.borrow_mut().push((name.clone(), found));
        }
        let (returned, count) = match &query.body {
            Body::Select(select) => {
                let rows = self.select(&look, select).await?.rows;
                let count = rows.len();
                (rows, count)
            }
            Body::Insert { table, columns, rows, on_conflict, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let (mut returned, mut count) = (Vec::new(), 0);
                for row in rows {
                    if let Some(new) = self.insert(&look, table, (columns, row), on_conflict).await? {
                        count += 1;
                        self.returns(&look, table, &new, returning, &mut returned).await?;
                    }
                }
                (returned, count)
            }
            Body::Update { table, set, from, filter, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let change = Change { table, set: Some(set), from: from.as_ref(), filter: filter.as_ref() };
                self.change(&look, &change, returning).await?
            }
            Body::Delete { table, filter, returning } => {
                let table = self.database.table(table).ok_or(UNDEFINED)?;
                let change = Change { table, set: None, from: None, filter: filter.as_ref() };
                self.change(&look, &change, returning).await?
            }
        };
        Ok(Rows { rows: returned, count: count as u64 })
    }

    pub(super) async fn select(&self, look: &Look<'_>, select: &Select) -> Result<Relation, SqlError> {
        let columns = |of_table: &[Name]| {
            let name = |item: &Item| match item {
                Item::All => of_table.to_vec(),
                Item::Expr(_, name) => vec![name.clone()],
            };
            select.items.iter().flat_map(name).collect()
        };
        let Some(from) = &select.from else {
            let mut rows = Vec::new();
            if self.passes(look, select.filter.as_ref(), &[]).await? {
                rows.push(self.project(look, &select.items, &[]).await?);
            }
            return Ok(Relation { columns: columns(&[]), rows });
        };
        let (names, found) = self.rows_of(look, select, from).await?;
        let bound = |row| Bound { table: from, columns: &names, row };
        let mut rows = Vec::new();
        if let Some(summary) = self.summary(look, &select.items, &found, &bound).await? {
            rows.push(summary);
        } else {
            for row in &found {
                rows.push(self.project(look, &select.items, &[bound(row)]).await?);
            }
        }
        Ok(Relation { columns: columns(&names), rows })
    }

    /// The rows of a `SELECT`, locked if it says so, and the names of their columns.
    async fn rows_of(
        &self,
        look: &Look<'_>,
        select: &Select,
        from: &Name,
    ) -> Result<(Vec<Name>, Vec<Vec<Value>>), SqlError> {
        let limit = select.limit.unwrap_or(usize::MAX);
        let with = look.with.borrow().iter().find(|(name, _)| name == from).map(|(_, it)| it.clone());
        if let Some(with) = with {
            let mut rows = Vec::new();
            for row in &with.rows {
                let bound = [Bound { table: from, columns: &with.columns, row }];
                if rows.len() < limit && self.passes(look, select.filter.as_ref(), &bound).await? {
                    rows.push(row.clone());
                }
            }
            return Ok((with.columns.clone(), rows));
        }
        let table = self.database.table(from).ok_or(UNDEFINED)?;
        let (Binding { columns: names, .. }, mut found) =
            self.matching(look, table, None, select.filter.as_ref()).await?;
        if let Some(column) = &select.order_by {
            let place = names.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            found.sort_by(|one, two| one.row[place].cmp(&two.row[place]));
        }
        let mut rows = Vec::new();
        for one in found {
            if rows.len() == limit {
                break;
            }
            let row = match select.locking {
                None => one.row,
                Some(locking) => match self.lock_row(&one, locking.strength, locking.patience).await? {
                    Locked::AsSeen => one.row,
                    Locked::Changed(Some(row)) => {
                        let bound = [Bound { table: from, columns: &names, row: &row }];
                        if !self.passes(look, select.filter.as_ref(), &bound).await? {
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

    /// The rows that pass a condition, as they were when the command began, and what its names refer to.
    async fn matching(
        &self,
        look: &Look<'_>,
        table: usize,
        from: Option<&Name>,
        filter: Option<&Expr>,
    ) -> Result<(Binding, Vec<Found>), SqlError> {
        let key = filter.and_then(|filter| key_of(filter, &self.database.tables.borrow()[table]));
        let key = match key {
            Some((column, value)) => Some((column, self.eval(look, value, &[]).await?)),
            None => None,
        };
        let is_whole = key.is_none();
        let candidates = self.database.tables.borrow()[table].candidates(key);
        let reads = candidates.iter().map(|row| (table, Some(*row)));
        self.with(|it| it.footprint.read.extend(reads.chain(is_whole.then_some((table, None)))));
        let (from_columns, partners) = match from {
            Some(from) => self.partners(look, from)?,
            None => (Vec::new(), vec![Vec::new()]),
        };
        let binding = Binding {
            table: self.database.tables.borrow()[table].name.clone(),
            columns: self.names(table),
            from: from.cloned().unwrap_or_default(),
            from_columns,
        };
        let mut found = Vec::new();
        for place in candidates {
            let Some((seen, row)) = self.database.tables.borrow()[table].read(place, look.view) else {
                continue;
            };
            for partner in &partners {
                if self.passes(look, filter, &binding.of(&row, partner)).await? {
                    let at = RowId { table, row: place };
                    found.push(Found { at, seen, row: row.clone(), partner: partner.clone() });
                    break;
                }
            }
        }
        Ok((binding, found))
    }

    /// The rows of the other table of an `UPDATE`, as they were when it began.
    fn partners(&self, look: &Look<'_>, from: &Name) -> Result<(Vec<Name>, Vec<Vec<Value>>), SqlError> {
        if let Some((_, with)) = look.with.borrow().iter().find(|(name, _)| name == from) {
            return Ok((with.columns.clone(), with.rows.clone()));
        }
        let table = self.database.table(from).ok_or(UNDEFINED)?;
        let tables = self.database.tables.borrow();
        let rows = tables[table].candidates(None).into_iter();
        let rows = rows.filter_map(|row| Some(tables[table].read(row, look.view)?.1.to_vec()));
        Ok((self.names(table), rows.collect()))
    }

    async fn lock_row(
        &self,
        found: &Found,
        strength: Strength,
        patience: WaitPolicy,
    ) -> Result<Locked, SqlError> {
        if !self.lock(Lockable::Row(found.at), self.scope(), strength, patience).await? {
            return Ok(Locked::Skipped);
        }
        let own = self.with(|it| it.id);
        let (newest, row) = self.database.tables.borrow()[found.at.table].newest(found.at.row, own);
        match self.with(|it| it.isolation) {
            _ if newest == found.seen => Ok(Locked::AsSeen),
            Isolation::ReadCommitted => Ok(Locked::Changed(row)),
            _ => Err(CONCURRENT_UPDATE),
        }
    }

    fn names(&self, table: usize) -> Vec<Name> {
        self.database.tables.borrow()[table].columns.iter().map(|column| column.name.clone()).collect()
    }
}

/// An `UPDATE`, or a `DELETE` if nothing is set.
struct Change<'q> {
    table: usize,
    set: Option<&'q Vec<(Name, Expr)>>,
    from: Option<&'q Name>,
    filter: Option<&'q Expr>,
}

/// Changing rows.
impl Backend {
    async fn change(
        &self,
        look: &Look<'_>,
        change: &Change<'_>,
        returning: &[Item],
    ) -> Result<(Vec<Vec<Value>>, usize), SqlError> {
        let (mut returned, mut count) = (Vec::new(), 0);
        let (binding, all) = self.matching(look, change.table, change.from, change.filter).await?;
        for found in all {
            let mut new = self.new_row(look, change, &binding.of(&found.row, &found.partner)).await?;
            let strength = match &new {
                Some(new) if !self.changes_key(change.table, &found.row, new) => Strength::NoKeyUpdate,
                _ => Strength::Update,
            };
            match self.lock_row(&found, strength, WaitPolicy::Waits).await? {
                Locked::AsSeen => {}
                Locked::Changed(Some(row)) => {
                    let bound = binding.of(&row, &found.partner);
                    if !self.passes(look, change.filter, &bound).await? {
                        continue;
                    }
                    new = self.new_row(look, change, &bound).await?;
                }
                Locked::Changed(None) | Locked::Skipped => continue,
            }
            self.write(found.at, new.clone());
            count += 1;
            self.returns(look, change.table, &new.unwrap_or(found.row), returning, &mut returned).await?;
        }
        Ok((returned, count))
    }

    async fn new_row(
        &self,
        look: &Look<'_>,
        change: &Change<'_>,
        bound: &[Bound<'_>],
    ) -> Result<Option<Row>, SqlError> {
        match change.set {
            Some(set) => self.assign(look, set, bound).await.map(Some),
            None => Ok(None),
        }
    }

    /// The first of these rows, with what is set.
    async fn assign(
        &self,
        look: &Look<'_>,
        set: &[(Name, Expr)],
        bound: &[Bound<'_>],
    ) -> Result<Row, SqlError> {
        let mut new = bound[0].row.to_vec();
        for (column, expr) in set {
            let place = bound[0].columns.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            new[place] = self.eval(look, expr, bound).await?;
        }
        Ok(new.into())
    }

    fn changes_key(&self, table: usize, old: &[Value], new: &[Value]) -> bool {
        let tables = self.database.tables.borrow();
        let columns = tables[table].columns.iter().zip(old.iter().zip(new));
        columns.filter(|(column, _)| column.is_unique).any(|(_, (old, new))| old != new)
    }

    /// Inserts a row; nothing comes out if its key is taken, and that is all right.
    async fn insert(
        &self,
        look: &Look<'_>,
        table: usize,
        (columns, values): (&[Name], &[Expr]),
        on_conflict: &OnConflict,
    ) -> Result<Option<Row>, SqlError> {
        let names = self.names(table);
        let mut new = vec![Value::Null; names.len()];
        for (column, value) in columns.iter().zip(values) {
            let place = names.iter().position(|name| name == column).ok_or(UNDEFINED)?;
            new[place] = self.eval(look, value, &[]).await?;
        }
        let own = self.with(|it| it.id);
        for place in 0..names.len() {
            if !self.database.tables.borrow()[table].columns[place].is_unique {
                continue;
            }
            while let Some(taken) = {
                let tables = self.database.tables.borrow();
                tables[table].is_taken(place, &new[place], own)
            } {
                match taken {
                    Taken::Perhaps(other) => {
                        let its_end = Lockable::Transaction(other.0);
                        self.lock(its_end, self.scope(), Strength::Share, WaitPolicy::Waits).await?;
                    }
                    Taken::For(row) => {
                        let at = RowId { table, row };
                        return self.resolve(look, at, (&names, &new), on_conflict).await;
                    }
                }
            }
        }
        let (place, new) = (self.database.tables.borrow_mut()[table].new_row(), Row::from(new));
        self.write(RowId { table, row: place }, Some(new.clone()));
        Ok(Some(new))
    }

    /// `ON CONFLICT`
    async fn resolve(
        &self,
        look: &Look<'_>,
        at: RowId,
        (names, new): (&[Name], &[Value]),
        on_conflict: &OnConflict,
    ) -> Result<Option<Row>, SqlError> {
        let own = self.with(|it| it.id);
        let newest = || self.database.tables.borrow()[at.table].newest(at.row, own);
        let is_news = newest().0 > look.view.until && newest().0 != u64::MAX;
        if is_news
            && !matches!(on_conflict, OnConflict::Fail)
            && self.with(|it| it.isolation) != Isolation::ReadCommitted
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
        if !self.passes(look, filter.as_ref(), &bound).await? {
            return Ok(None);
        }
        let changed = self.assign(look, set, &bound).await?;
        self.write(at, Some(changed.clone()));
        Ok(Some(changed))
    }
}

/// Results.
impl Backend {
    async fn project(
        &self,
        look: &Look<'_>,
        items: &[Item],
        row: &[Bound<'_>],
    ) -> Result<Vec<Value>, SqlError> {
        let mut values = Vec::new();
        for item in items {
            match item {
                Item::All => values.extend(row.iter().flat_map(|bound| bound.row).cloned()),
                Item::Expr(expr, _) => values.push(self.eval(look, expr, row).await?),
            }
        }
        Ok(values)
    }

    async fn returns(
        &self,
        look: &Look<'_>,
        table: usize,
        row: &[Value],
        items: &[Item],
        returned: &mut Vec<Vec<Value>>,
    ) -> Result<(), SqlError> {
        if !items.is_empty() {
            let (name, names) = (self.database.tables.borrow()[table].name.clone(), self.names(table));
            returned.push(self.project(look, items, &[Bound { table: &name, columns: &names, row }]).await?);
        }
        Ok(())
    }

    /// `count(*)`, `sum` and `max`: one row for all.
    async fn summary<'r>(
        &self,
        look: &Look<'_>,
        items: &[Item],
        rows: &'r [Vec<Value>],
        bound: &impl Fn(&'r [Value]) -> Bound<'r>,
    ) -> Result<Option<Vec<Value>>, SqlError> {
        let mut summary = Vec::new();
        for item in items {
            let Item::Expr(Expr::Call(function, arguments), _) = item else { return Ok(None) };
            let mut values = Vec::new();
            for row in rows {
                if let Some(argument) = arguments.first() {
                    values.push(self.eval(look, argument, &[bound(row)]).await?);
                }
            }
            let sum = |sum: Value, value: &Value| sum.combine(Operator::Plus, value).ok_or(UNDEFINED);
            summary.push(match &**function {
                "count" => Value::Int(rows.len() as i64),
                "sum" => values.iter().try_fold(Value::Int(0), sum)?,
                "max" => values.into_iter().max().unwrap_or_default(),
                _ => return Ok(None),
            });
        }
        Ok(Some(summary))
    }
}

/// A part of a condition that asks for one value in a unique column: then an index finds the row.
fn key_of<'e>(filter: &'e Expr, table: &Table) -> Option<(usize, &'e Expr)> {
    match filter {
        Expr::Binary(left, Operator::And, right) => key_of(left, table).or_else(|| key_of(right, table)),
        Expr::Binary(left, Operator::Equal, right) => {
            let Expr::Column { column, .. } = &**left else { return None };
            let place = table.column(column).filter(|place| table.columns[*place].is_unique)?;
            matches!(**right, Expr::Value(_) | Expr::Parameter(_)).then_some((place, &**right))
        }
        _ => None,
    }
}
