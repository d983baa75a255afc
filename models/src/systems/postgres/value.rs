//! SQL values and operators, with three-valued logic.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::sql::Operator;

/// A value of a column, a parameter or a result.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Value {
    /// `NULL`
    #[default]
    Null,
    /// `boolean`
    Bool(bool),
    /// `bigint`, or any other number
    Int(i64),
    /// `text`
    Text(Arc<str>),
    /// `timestamptz`: nanoseconds of the server's wall clock, since 1970.
    Time(i64),
    /// `interval`, in nanoseconds.
    Interval(i64),
}

impl From<i64> for Value {
    fn from(number: i64) -> Self {
        Value::Int(number)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value::Text(text.into())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Bool(is_true) => write!(f, "{is_true}"),
            Value::Int(number) => write!(f, "{number}"),
            Value::Text(text) => f.write_str(text),
            Value::Time(ns) | Value::Interval(ns) => write!(f, "{} ms", ns / 1_000_000),
        }
    }
}

impl Value {
    /// Returns whether the value satisfies a `WHERE` clause. `NULL` does not.
    pub(super) fn is_true(&self) -> bool {
        *self == Value::Bool(true)
    }

    /// Evaluates `self operator other`. Returns `None` if the operator is undefined for these types.
    pub(super) fn combine(&self, operator: Operator, other: &Value) -> Option<Value> {
        use Operator::*;
        use Value::*;
        Some(match (operator, self, other) {
            (And, Bool(false), _) | (And, _, Bool(false)) => Bool(false),
            (Or, Bool(true), _) | (Or, _, Bool(true)) => Bool(true),
            (_, Null, _) | (_, _, Null) => Null,
            (And, Bool(one), Bool(two)) => Bool(*one && *two),
            (Or, Bool(one), Bool(two)) => Bool(*one || *two),
            (Plus, Int(one), Int(two)) => Int(one.saturating_add(*two)),
            (Minus, Int(one), Int(two)) => Int(one.saturating_sub(*two)),
            (Times, Int(one), Int(two)) => Int(one.saturating_mul(*two)),
            (Plus, Time(at), Interval(by)) | (Plus, Interval(by), Time(at)) => Time(at.saturating_add(*by)),
            (Minus, Time(at), Interval(by)) => Time(at.saturating_sub(*by)),
            (Minus, Time(one), Time(two)) => Interval(one.saturating_sub(*two)),
            (Plus, Interval(one), Interval(two)) => Interval(one.saturating_add(*two)),
            (Times, Int(times), Interval(by)) | (Times, Interval(by), Int(times)) => {
                Interval(by.saturating_mul(*times))
            }
            (And | Or | Plus | Minus | Times, _, _) => return None,
            (_, one, two) if std::mem::discriminant(one) != std::mem::discriminant(two) => return None,
            (Equal, one, two) => Bool(one == two),
            (NotEqual, one, two) => Bool(one != two),
            (Less, one, two) => Bool(one < two),
            (LessOrEqual, one, two) => Bool(one <= two),
            (Greater, one, two) => Bool(one > two),
            (GreaterOrEqual, one, two) => Bool(one >= two),
        })
    }
}
