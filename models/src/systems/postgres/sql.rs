//! The part of SQL that locks are made of.
//!
//! Clients send the very text that one would type into `psql`. Departures: names are not quoted, a `SELECT` reads one table,
//! a subquery does not refer to the query around it, and all numbers are whole.

mod lexer;
mod parser;

use std::rc::Rc;

pub(super) use parser::parse;

use super::locks::Strength;
use super::value::Value;

/// What something is called, in small letters.
pub(super) type Name = Rc<str>;

/// A command.
#[derive(Debug)]
pub(super) enum Statement {
    Begin(Isolation),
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
pub(super) enum Isolation {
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

/// A command that reads or changes rows, with the ones in its `WITH`, which are done before.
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
    /// By this column, from the smallest on.
    pub(super) order_by: Option<Name>,
    pub(super) limit: Option<usize>,
    pub(super) locking: Option<Locking>,
}

/// `FOR UPDATE` and its kin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Locking {
    pub(super) strength: Strength,
    pub(super) patience: WaitPolicy,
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
    /// An expression, and what the result calls it.
    Expr(Expr, Name),
}

#[derive(Debug)]
pub(super) enum Expr {
    Value(Value),
    /// `$1` is 0.
    Parameter(usize),
    Column {
        table: Option<Name>,
        column: Name,
    },
    Not(Box<Expr>),
    IsNull(Box<Expr>),
    Binary(Box<Expr>, Operator, Box<Expr>),
    Call(Name, Vec<Expr>),
    /// Its only value; `NULL` if there is none.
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
