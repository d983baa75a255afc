//! The syntax tree of the SQL subset that locks use.
//!
//! Clients send ordinary SQL text. Limits: no quoted identifiers, one table per `SELECT`, no correlated
//! subqueries, and only integer numbers.

mod lexer;
mod parser;

use std::rc::Rc;

pub(super) use parser::parse;

use super::locks::Strength;
use super::value::Value;

/// A lowercase identifier.
pub(super) type Name = Rc<str>;

#[derive(Debug)]
pub(super) enum Statement {
    /// `None` uses the session's isolation level.
    Begin(Option<Isolation>),
    Commit,
    Rollback,
    Savepoint(Name),
    RollbackTo(Name),
    Release(Name),
    /// `PREPARE TRANSACTION`
    Prepare(Name),
    /// `COMMIT PREPARED`, or else `ROLLBACK PREPARED`
    EndPrepared {
        name: Name,
        is_committed: bool,
    },
    Set {
        name: Name,
        value: Value,
    },
    Discard,
    CreateTable {
        name: Name,
        columns: Vec<Column>,
    },
    CreateSequence(Name),
    Query(Query),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Isolation {
    #[default]
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: Name,
    /// `PRIMARY KEY` or `UNIQUE`
    pub(super) is_unique: bool,
}

/// A statement that reads or changes rows. Its `WITH` queries run first.
#[derive(Debug)]
pub(super) struct Query {
    pub(super) with: Vec<(Name, Select)>,
    pub(super) body: Body,
}

#[derive(Debug)]
pub(super) enum Body {
    Select(Select),
    Insert {
        table: Name,
        columns: Vec<Name>,
        rows: Vec<Vec<Expr>>,
        on_conflict: OnConflict,
        returning: Vec<Item>,
    },
    Update {
        table: Name,
        set: Vec<(Name, Expr)>,
        from: Option<Name>,
        filter: Option<Expr>,
        returning: Vec<Item>,
    },
    Delete {
        table: Name,
        filter: Option<Expr>,
        returning: Vec<Item>,
    },
}

#[derive(Debug)]
pub(super) enum OnConflict {
    Fail,
    Nothing,
    Update { set: Vec<(Name, Expr)>, filter: Option<Expr> },
}

#[derive(Debug)]
pub(super) struct Select {
    pub(super) items: Vec<Item>,
    pub(super) from: Option<Name>,
    pub(super) filter: Option<Expr>,
    /// The column to sort by, in ascending order.
    pub(super) order_by: Option<Name>,
    pub(super) limit: Option<usize>,
    pub(super) locking: Option<Locking>,
}

/// A locking clause, such as `FOR UPDATE`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Locking {
    pub(super) strength: Strength,
    pub(super) wait_policy: WaitPolicy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitPolicy {
    Waits,
    /// `NOWAIT`
    Fails,
    /// `SKIP LOCKED`
    Skips,
}

#[derive(Debug)]
pub(super) enum Item {
    /// `*`
    All,
    /// An expression and its output column name.
    Expr(Expr, Name),
}

#[derive(Debug)]
pub(super) enum Expr {
    Value(Value),
    /// A zero-based parameter index: `$1` is 0.
    Parameter(usize),
    Column {
        table: Option<Name>,
        column: Name,
    },
    Not(Box<Expr>),
    IsNull(Box<Expr>),
    Binary(Box<Expr>, Operator, Box<Expr>),
    Call(Name, Vec<Expr>),
    /// A scalar subquery, which is `NULL` if it returns no rows.
    Subquery(Box<Select>),
    Exists(Box<Select>),
    In(Box<Expr>, Box<Select>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Or,
    And,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Plus,
    Minus,
    Times,
}
