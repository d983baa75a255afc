//! Finds the tables, columns and conditions of an SQL statement, for the parent module.
//!
//! The statement is parsed, and each table in it or in its subqueries yields one [`DataAccess`]. For example,
//! `UPDATE wallets SET balance = 5 WHERE id = 1` changes the place `wallets`, overwrites the column
//! `balance`, and concerns only rows with `id = 1`. With `balance = balance - 5` it overwrites nothing, so it
//! cannot lose an update.
//!
//! The result serves only explanations and fixes, so a construct that is not understood is skipped.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;
use sqlparser::ast::{
    Assignment, BinaryOperator, Expr, FromTable, FunctionArg, FunctionArgExpr, FunctionArguments, InTarget,
    Insert, OnConflict, OnConflictAction, OnInsert, Query, Select, SelectItem, SetExpr, Statement,
    TableFactor, TableWithJoins, UnaryOperator, Value,
};
use sqlparser::dialect::{Dialect, MySqlDialect, PostgreSqlDialect};
use sqlparser::parser::Parser;

use super::{DataAccess, Term, Verb};
use crate::record::exchange::{Server, words_of};

/// The longest statement that is parsed. The depth of its tree, and so of the stack, grows with its length.
const LENGTH_MAX: usize = 20_000;
/// The stack of the thread that parses. It must hold the deepest statement of [`LENGTH_MAX`] bytes.
const STACK_BYTES: usize = 256 << 20;

/// Returns the accesses of a statement, or none if it is too long or cannot be parsed.
pub(crate) fn sql_accesses(text: &str, server: Server) -> Vec<DataAccess> {
    // The parser expects the rows of a COPY to follow it.
    if let Some(copy) = pattern!(r"(?is)^\s*COPY\s+([^\s(]+)\s*(?:\([^()]*\))?\s*FROM\b").captures(text) {
        return vec![DataAccess { verb: Verb::Insert, ..selected(&&copy[1], "", None) }];
    }
    let parse = || {
        let dialect: &dyn Dialect =
            if server == Server::Mysql { &MySqlDialect {} } else { &PostgreSqlDialect {} };
        let mut collector = AccessCollector::default();
        for statement in &Parser::parse_sql(dialect, text).unwrap_or_default() {
            collector.statement(statement);
        }
        collector.accesses
    };
    // Without optimisation, the parser's frames are too large for an ordinary stack.
    let thread = (text.len() <= LENGTH_MAX).then(|| std::thread::Builder::new().stack_size(STACK_BYTES));
    std::thread::scope(|scope| thread?.spawn_scoped(scope, parse).ok()?.join().ok()).unwrap_or_default()
}

/// Returns the words of some SQL in lower case, except those in string literals. They include every column
/// that it names.
fn names_in(sql: &impl ToString) -> BTreeSet<String> {
    words_of(&pattern!("'[^']*'").replace_all(&sql.to_string(), "")).map(str::to_lowercase).collect()
}

/// Returns the last part of a name, without quotes and in lower case.
fn bare(name: &impl ToString) -> String {
    words_of(&name.to_string()).next_back().unwrap_or_default().to_lowercase()
}

/// Returns SQL without the qualifiers of its names, so that `b.room` becomes `room`. String literals stay as
/// they are.
fn unqualified(sql: &impl ToString) -> String {
    pattern!(r#"('[^']*')|(?:"[^"]*"|`[^`]*`|\b[A-Za-z_]\w*)\."#)
        .replace_all(&sql.to_string(), "$1")
        .into_owned()
}

/// Returns an expression without its outer parentheses and casts.
fn unwrapped(expr: &Expr) -> &Expr {
    match expr {
        Expr::Nested(inner) | Expr::Cast { expr: inner, .. } => unwrapped(inner),
        _ => expr,
    }
}

fn is_column(expr: &Expr) -> bool {
    matches!(unwrapped(expr), Expr::Identifier(_) | Expr::CompoundIdentifier(_))
}

/// Returns a literal that has only one spelling, so that another text means another row. A time, a decimal or
/// a Boolean has several, and gives `None`.
fn identifying_value(expr: &Expr) -> Option<String> {
    let Expr::Value(value) = unwrapped(expr) else { return None };
    let text = value.to_string().trim_matches('\'').to_lowercase();
    (pattern!(r"^(?:[\w@-]+|[\w.+-]+@[\w.-]+)$").is_match(&text) && !matches!(value.value, Value::Boolean(_)))
        .then_some(text)
}

/// Splits a condition at each `AND`.
fn conjuncts(expr: &Expr) -> Vec<&Expr> {
    match unwrapped(expr) {
        Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
            [conjuncts(left), conjuncts(right)].concat()
        }
        other => vec![other],
    }
}

/// Classifies one conjunct of a `WHERE` clause. `fix` builds a unique or exclusion constraint from such
/// terms.
fn term_of(expr: &Expr) -> Term {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq, PGOverlap};
    let filter = Term::Filter(unqualified(expr));
    let is_range = pattern!(r" (?:[<>]=?|&&|@>|<@|BETWEEN|OVERLAPS) ").is_match(&expr.to_string());
    let other = if is_range { Term::Range } else { Term::Other };
    match expr {
        Expr::BinaryOp { left, op, right } => {
            // `9 > low` means `low < 9`.
            let is_mirrored = is_column(right);
            let (subject, given) = if is_mirrored { (right, left) } else { (left, right) };
            let sql = unqualified(subject);
            match op {
                // A comparison of two columns has no given value.
                _ if is_column(given) => other,
                // Tests such as `active = true` and `state <> 'cancelled'` are taken to be the same in each
                // call.
                Eq if matches!(unwrapped(given), Expr::Value(value) if matches!(value.value, Value::Boolean(_))) => {
                    filter
                }
                NotEq => filter,
                Eq if matches!(**subject, Expr::Identifier(_) | Expr::CompoundIdentifier(_)) => {
                    Term::Equal(sql, unwrapped(given).to_string())
                }
                // An index needs parentheses around an expression, as in `(lower(email))`.
                Eq => Term::Equal(format!("({sql})"), unwrapped(given).to_string()),
                PGOverlap => Term::Overlaps(sql),
                Lt | LtEq | Gt | GtEq if matches!(op, Lt | LtEq) != is_mirrored => {
                    Term::Below(sql, matches!(op, LtEq | GtEq))
                }
                Lt | LtEq | Gt | GtEq => Term::Above(sql, matches!(op, LtEq | GtEq)),
                _ => other,
            }
        }
        Expr::IsNull(_) | Expr::IsNotNull(_) | Expr::IsTrue(_) | Expr::IsFalse(_) => filter,
        // A list of words, as in `status IN ('trial', 'active')`, selects a kind of row.
        Expr::In { target: InTarget::List(_), .. }
            if pattern!(r"(?i) IN \(('[a-z_ -]+'(::\w+)?(, )?)+\)$").is_match(&expr.to_string()) =>
        {
            filter
        }
        Expr::UnaryOp { op: UnaryOperator::Not, expr } if is_column(expr) => filter,
        _ if is_column(expr) => filter,
        _ => other,
    }
}

/// Returns a read of the rows that a condition selects from a table. `alias` is the table's name in the
/// statement.
fn selected(table: &impl ToString, alias: &str, condition: Option<&Expr>) -> DataAccess {
    let mut access = DataAccess { place: bare(table), table: table.to_string(), ..DataAccess::default() };
    for expr in condition.map(conjuncts).unwrap_or_default() {
        access.terms.push(term_of(expr));
        if let Expr::BinaryOp { left, op: BinaryOperator::Eq, right } = expr {
            let column = match &**left {
                Expr::Identifier(column) => Some(column),
                // In a join, `u.id = 2` says nothing about the rows of another table.
                Expr::CompoundIdentifier(parts) => {
                    parts.last().filter(|_| parts.iter().any(|part| bare(part) == bare(&alias)))
                }
                _ => None,
            };
            access.values.extend(column.map(bare).zip(identifying_value(right)));
        }
    }
    access
}

/// Turns an access into a change of the assigned columns.
fn assigning(access: DataAccess, assignments: &[Assignment]) -> DataAccess {
    let column = |assignment: &Assignment| bare(&assignment.target);
    // `n = n + 1` builds on the stored value. `n = excluded.n` names the column too, but only copies a value.
    let is_overwrite = |assignment: &&Assignment| {
        is_column(&assignment.value) || !names_in(&assignment.value).contains(&column(assignment))
    };
    DataAccess {
        verb: Verb::Change,
        columns: Some(assignments.iter().map(column).collect()),
        overwritten: assignments.iter().filter(is_overwrite).map(column).collect(),
        ..access
    }
}

/// The read of one table in a `FROM` clause.
struct TableRead {
    access: DataAccess,
    /// The name by which the statement refers to the table.
    alias: String,
}

/// A visitor that collects the accesses of a statement and its subqueries.
///
/// The parameter `can_lock` of its methods says whether `FOR UPDATE` could be appended to the query. That is
/// so only for an outermost `SELECT` that has no locking clause yet.
#[derive(Default)]
struct AccessCollector {
    accesses: Vec<DataAccess>,
}

impl AccessCollector {
    fn statement(&mut self, statement: &Statement) {
        match statement {
            Statement::Query(query) => {
                self.query(query, query.locks.is_empty());
                self.note_negation(query);
            }
            Statement::Insert(insert) => self.insert(insert),
            Statement::Update(update) => {
                for assignment in &update.assignments {
                    self.subqueries(&assignment.value);
                }
                // Only the first table is taken to be changed. Any others are joined to select its rows.
                let rows = self.rows(std::slice::from_ref(&update.table), update.selection.as_ref());
                self.accesses.extend(
                    rows.into_iter()
                        .take(1)
                        .map(|TableRead { access, .. }| assigning(access, &update.assignments)),
                );
            }
            Statement::Delete(delete) => {
                let (FromTable::WithFromKeyword(from) | FromTable::WithoutKeyword(from)) = &delete.from;
                let rows = self.rows(from, delete.selection.as_ref());
                self.accesses.extend(
                    rows.into_iter()
                        .take(1)
                        .map(|TableRead { access, .. }| DataAccess { verb: Verb::Change, ..access }),
                );
            }
            _ => {}
        }
    }

    /// Marks the only read so far as negated if the query is true when that read finds no row, as with
    /// `NOT EXISTS (...)` and `count(*) = 0`.
    fn note_negation(&mut self, query: &Query) {
        let (SetExpr::Select(select), [read]) = (&*query.body, &mut self.accesses[..]) else { return };
        let results = select.projection.iter().take(1).filter_map(|item| match item {
            SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => Some(expr),
            _ => None,
        });
        // With a table of its own, the condition only selects rows.
        let condition = select.selection.iter().filter(|_| select.from.is_empty());
        read.is_negated = results.chain(condition.flat_map(conjuncts)).any(|expr| match unwrapped(expr) {
            Expr::Exists { negated, .. } => *negated,
            Expr::BinaryOp { op: BinaryOperator::Eq, right, .. } => {
                right.to_string() == "0" && read.aggregates.contains_key("count")
            }
            _ => false,
        });
    }

    fn insert(&mut self, insert: &Insert) {
        let mut access = DataAccess { verb: Verb::Insert, ..selected(&insert.table, "", None) };
        if let Some(source) = &insert.source {
            self.query(source, false);
            self.note_negation(source);
            if let SetExpr::Values(values) = &*source.body
                && let [row] = &values.rows[..]
            {
                let cells = insert.columns.iter().zip(&row.content);
                access.values.extend(
                    cells.filter_map(|(column, value)| Some((bare(column), identifying_value(value)?))),
                );
            }
        }
        // An upsert counts as a change. The conflict decides which row it changes, so the inserted values do
        // not identify that row.
        let assignments = match &insert.on {
            Some(OnInsert::DuplicateKeyUpdate(assignments)) => assignments,
            Some(OnInsert::OnConflict(OnConflict { action: OnConflictAction::DoUpdate(update), .. })) => {
                &update.assignments
            }
            _ => return self.accesses.push(access),
        };
        self.accesses.push(assigning(DataAccess { values: BTreeMap::new(), ..access }, assignments));
    }

    fn query(&mut self, query: &Query, can_lock: bool) {
        for cte in query.with.iter().flat_map(|with| &with.cte_tables) {
            self.query(&cte.query, false);
        }
        self.body(&query.body, can_lock);
    }

    fn body(&mut self, body: &SetExpr, can_lock: bool) {
        match body {
            SetExpr::Select(select) => self.select(select, can_lock),
            SetExpr::Query(query) => self.query(query, false),
            SetExpr::SetOperation { left, right, .. } => {
                self.body(left, false);
                self.body(right, false);
            }
            SetExpr::Values(values) => {
                for value in values.rows.iter().flat_map(|row| &row.content) {
                    self.subqueries(value);
                }
            }
            SetExpr::Insert(inner) | SetExpr::Update(inner) | SetExpr::Delete(inner) => self.statement(inner),
            _ => {}
        }
    }

    fn select(&mut self, select: &Select, can_lock: bool) {
        let (mut columns, mut aggregates) = (Some(names_in(select)), BTreeMap::new());
        for item in &select.projection {
            match item {
                SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => {
                    self.subqueries(expr)
                }
                // A wildcard reads every column.
                _ => columns = None,
            }
            let text = unqualified(item);
            let calls = pattern!(r"(?i)\b(count|sum|min|max|avg|\w+_agg)\(([^()]*)").captures_iter(&text);
            aggregates.extend(calls.map(|call| (call[1].to_lowercase(), call[2].to_owned())));
        }
        let rows = self.rows(&select.from, select.selection.as_ref());
        let is_joined = rows.len() > 1;
        // PostgreSQL does not allow `FOR UPDATE` with an aggregate or with `DISTINCT`.
        let can_lock = can_lock && aggregates.is_empty() && select.distinct.is_none();
        for TableRead { mut access, alias } in rows {
            // A join selects rows in a way that no constraint on one table can express.
            access.terms.extend(is_joined.then_some(Term::Other));
            let lock_clause = can_lock
                .then(|| if is_joined { format!("FOR UPDATE OF {alias}") } else { "FOR UPDATE".to_owned() });
            self.accesses.push(DataAccess {
                columns: columns.clone(),
                aggregates: aggregates.clone(),
                lock_clause,
                ..access
            });
        }
    }

    /// Returns the rows that a condition selects from each table of a `FROM` clause, and visits the
    /// subqueries of both.
    fn rows(&mut self, from: &[TableWithJoins], condition: Option<&Expr>) -> Vec<TableRead> {
        if let Some(condition) = condition {
            self.subqueries(condition);
        }
        let mut rows = Vec::new();
        for factor in from.iter().flat_map(|table| {
            [&table.relation].into_iter().chain(table.joins.iter().map(|join| &join.relation))
        }) {
            match factor {
                TableFactor::Table { name, alias, .. } => {
                    let alias = alias.as_ref().map_or(unqualified(name), |alias| alias.name.to_string());
                    rows.push(TableRead { access: selected(name, &alias, condition), alias });
                }
                TableFactor::Derived { subquery, .. } => self.query(subquery, false),
                _ => {}
            }
        }
        rows
    }

    fn arguments(&mut self, arguments: &FunctionArguments) {
        match arguments {
            FunctionArguments::Subquery(subquery) => self.query(subquery, false),
            FunctionArguments::List(list) => {
                for argument in &list.args {
                    if let FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) = argument {
                        self.subqueries(expr);
                    }
                }
            }
            FunctionArguments::None => {}
        }
    }

    /// Visits the subqueries within an expression.
    fn subqueries(&mut self, expr: &Expr) {
        match unwrapped(expr) {
            Expr::Subquery(subquery)
            | Expr::Exists { subquery, .. }
            | Expr::In { target: InTarget::Subquery(subquery), .. } => self.query(subquery, false),
            Expr::BinaryOp { left, right, .. } => {
                self.subqueries(left);
                self.subqueries(right);
            }
            Expr::UnaryOp { expr, .. } | Expr::IsNull(expr) | Expr::IsNotNull(expr) => self.subqueries(expr),
            Expr::Case { operand, conditions, else_result, .. } => {
                let branches = conditions.iter().flat_map(|branch| [&branch.condition, &branch.result]);
                branches
                    .chain(operand.as_deref())
                    .chain(else_result.as_deref())
                    .for_each(|part| self.subqueries(part))
            }
            Expr::Function(function) => self.arguments(&function.args),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first(sql: &str) -> DataAccess {
        sql_accesses(sql, Server::Postgres).remove(0)
    }

    #[test]
    fn statements_meet_unless_their_columns_or_rows_differ() {
        let read = first(
            r#"SELECT "w"."balance" FROM public."Wallets" "w" LEFT JOIN users u ON true WHERE "w"."id" = '1' AND u.id = 2"#,
        );
        assert_eq!(read.lock_clause.as_deref(), Some(r#"FOR UPDATE OF "w""#));
        for (sql, may_overlap, overwrites) in [
            ("UPDATE wallets SET balance = 5 WHERE id = 1::int", true, true),
            ("UPDATE wallets SET balance = balance - 5 WHERE id = $1", true, false),
            ("UPDATE wallets SET balance = 5 WHERE id = 2", false, true),
            ("UPDATE wallets SET note = 'balance'", false, false),
            ("INSERT INTO wallets (id) VALUES (3)", false, false),
            (r#"COPY public."Wallets"(id, balance) FROM STDIN (FORMAT binary)"#, true, false),
            ("WITH gone AS (DELETE FROM wallets RETURNING 1) SELECT 1", true, false),
        ] {
            assert_eq!(
                (read.may_overlap(&first(sql)), first(sql).overwritten.contains("balance")),
                (may_overlap, overwrites),
                "{sql}"
            );
        }
    }

    #[test]
    fn the_terms_of_a_check_are_found_in_a_subquery() {
        let check = first(
            "SELECT EXISTS (SELECT 1 FROM b WHERE (lower(b.room) = 'a.b' AND 9 > b.low) AND b.high >= 3 AND NOT b.gone)",
        );
        let terms = [
            Term::Equal("(lower(room))".into(), "'a.b'".into()),
            Term::Below("low".into(), false),
            Term::Above("high".into(), true),
            Term::Filter("NOT gone".into()),
        ];
        assert_eq!((&check.terms[..], check.lock_clause), (&terms[..], None));
    }

    #[test]
    fn a_read_is_negated_only_if_it_is_true_without_rows() {
        for (sql, is_negated) in [
            ("SELECT (NOT EXISTS (SELECT 1 FROM t)) AS free", true),
            ("SELECT count(*) = 0 FROM t", true),
            ("INSERT INTO t SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM t)", true),
            ("SELECT id FROM t WHERE NOT EXISTS (SELECT 1)", false),
        ] {
            assert_eq!(first(sql).is_negated, is_negated, "{sql}");
        }
    }

    #[test]
    fn a_subquery_is_found_within_an_expression() {
        for sql in [
            "coalesce((SELECT n FROM t), 0)",
            "CASE WHEN (SELECT n FROM t) IS NULL THEN 1 END",
            "ARRAY(SELECT n FROM t)",
        ] {
            assert_eq!(first(&format!("SELECT {sql}")).place, "t");
        }
    }

    #[test]
    fn deep_sql_does_not_exhaust_the_stack() {
        assert_eq!(first(&format!("SELECT 1{} FROM t", "+1".repeat(LENGTH_MAX / 2 - 10))).place, "t");
        assert!(sql_accesses(&format!("SELECT {}", "(".repeat(999)), Server::Mysql).is_empty());
    }
}
