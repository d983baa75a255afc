//! History events, using Jepsen's field names.

use std::fmt;
use std::sync::Arc;

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The process that performs the operation.
    pub process: Process,
    /// The event type (Jepsen's `:type`).
    pub kind: Kind,
    /// The function invoked.
    pub f: F,
    /// The key, if the history records it separately from the value.
    pub key: Option<Box<Value>>,
    /// The argument of an invocation, or the result of a completion.
    pub value: Value,
    /// The reason for a failed or indeterminate outcome.
    pub error: Option<Box<Value>>,
    /// Timestamp in nanoseconds, if recorded.
    pub time_ns: Option<i64>,
    /// The 1-based input line on which the event starts.
    pub line: u64,
}

/// The source of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Process {
    /// A client process, which has at most one operation in flight.
    Client(i64),
    /// The fault injector. Checkers ignore its events.
    Nemesis,
}

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The operation was invoked.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The outcome is indeterminate: the operation may take effect at any time, or never.
    Info,
}

/// The function that an operation invokes (Jepsen's `:f`).
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the variants are self-explanatory")]
pub enum F {
    Acquire,
    Renew,
    Release,
    Read,
    Write,
    Cas,
    Get,
    Put,
    Append,
    Add,
    Txn,
    Other(Arc<str>),
}

/// A dynamically typed value.
///
/// JSON has fewer types than EDN, so keywords, symbols and strings all map to `Text`, and vectors, lists and
/// sets all map to `List`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Value {
    /// EDN `nil`, JSON `null`, or a missing value.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A string, keyword or symbol.
    Text(Arc<str>),
    /// A vector, list or set.
    List(Vec<Value>),
    /// Key-value pairs.
    Map(Vec<(Value, Value)>),
    /// A map that contains only the fields of a [`Lock`].
    Lock(Lock),
}

/// The value of a lock operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Lock {
    /// The name of the lock. Defaults to 0, for histories with a single lock.
    pub lock: Name,
    /// The client, for histories in which the process does not identify it.
    pub owner: Option<Name>,
    /// The fencing token.
    pub token: Option<i64>,
    /// Lease duration, in nanoseconds.
    pub ttl_ns: Option<i64>,
}

/// The identifier of a lock or a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Name {
    /// A numeric identifier.
    Int(i64),
    /// A string identifier.
    Text(Arc<str>),
}

impl Default for Lock {
    fn default() -> Self {
        Lock { lock: Name::Int(0), owner: None, token: None, ttl_ns: None }
    }
}

impl F {
    /// Returns the name used in history files.
    pub fn name(&self) -> &str {
        match self {
            F::Acquire => "acquire",
            F::Renew => "renew",
            F::Release => "release",
            F::Read => "read",
            F::Write => "write",
            F::Cas => "cas",
            F::Get => "get",
            F::Put => "put",
            F::Append => "append",
            F::Add => "add",
            F::Txn => "txn",
            F::Other(name) => name,
        }
    }
}

impl From<&str> for F {
    fn from(name: &str) -> Self {
        match name {
            "acquire" | "lock" => F::Acquire,
            "renew" => F::Renew,
            "release" | "unlock" => F::Release,
            "read" => F::Read,
            "write" => F::Write,
            "cas" => F::Cas,
            "get" => F::Get,
            "put" => F::Put,
            "append" => F::Append,
            "add" => F::Add,
            "txn" => F::Txn,
            other => F::Other(other.into()),
        }
    }
}

impl Kind {
    /// Returns the name used in history files.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info].into_iter().find(|kind| kind.name() == name)
    }
}

impl Value {
    /// Creates a [`Value::Text`].
    pub fn text(text: &str) -> Self {
        Value::Text(text.into())
    }

    /// Returns the items of a list, or an empty slice for any other value.
    pub fn items(&self) -> &[Value] {
        if let Value::List(items) = self { items } else { &[] }
    }

    /// Returns the entry `name` of a [`Value::Map`].
    pub fn field(&self, name: &str) -> Option<&Value> {
        let Value::Map(pairs) = self else { return None };
        pairs
            .iter()
            .find(|(key, _)| matches!(key, Value::Text(key) if **key == *name))
            .map(|(_, value)| value)
    }

    /// Creates a map, or a [`Value::Lock`] if there are fields and all of them are lock fields.
    pub fn map(pairs: Vec<(Value, Value)>) -> Self {
        let mut lock = Lock::default();
        let is_lock =
            pairs.iter().all(|(name, value)| matches!(name, Value::Text(name) if lock.set(name, value)));
        if is_lock && !pairs.is_empty() { Value::Lock(lock) } else { Value::Map(pairs) }
    }
}

impl Lock {
    /// Sets a field. Returns `false` if the name is unknown or the value is invalid for it.
    pub(crate) fn set(&mut self, name: &str, value: &Value) -> bool {
        match (name, value) {
            ("lock", Value::Int(lock)) => self.lock = Name::Int(*lock),
            ("lock", Value::Text(lock)) => self.lock = Name::Text(lock.clone()),
            ("owner", Value::Int(owner)) => self.owner = Some(Name::Int(*owner)),
            ("owner", Value::Text(owner)) => self.owner = Some(Name::Text(owner.clone())),
            ("token", Value::Int(token)) => self.token = Some(*token),
            ("ttl", Value::Int(ttl_ns)) => self.ttl_ns = Some(*ttl_ns),
            ("ttl", Value::Text(text)) => {
                let Ok(ttl_ns) = crate::duration::parse(text) else { return false };
                self.ttl_ns = Some(ttl_ns);
            }
            ("ttl_ms", Value::Int(ms)) => {
                let Some(ttl_ns) = ms.checked_mul(1_000_000) else { return false };
                self.ttl_ns = Some(ttl_ns);
            }
            ("owner" | "token" | "ttl" | "ttl_ms", Value::Nil) => {}
            _ => return false,
        }
        true
    }
}

impl Name {
    /// Returns the name of the lock that an event's `key` and this `lock` field identify together.
    #[must_use]
    pub fn under(&self, key: &Value) -> Name {
        let key = match key {
            Value::Nil => return self.clone(),
            Value::Int(number) => Name::Int(*number),
            Value::Text(text) => Name::Text(text.clone()),
            other => Name::Text(other.to_string().into()),
        };
        if *self == Name::Int(0) || *self == key { key } else { Name::Text(format!("{key}/{self}").into()) }
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Client(number) => write!(f, "process {number}"),
            Process::Nemesis => f.write_str("nemesis"),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Name::Int(number) => write!(f, "{number}"),
            Name::Text(text) => f.write_str(text),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |f: &mut fmt::Formatter<'_>, items: &[Value]| {
            for (index, item) in items.iter().enumerate() {
                write!(f, "{}{item}", if index > 0 { " " } else { "" })?;
            }
            Ok(())
        };
        match self {
            Value::Nil => f.write_str("nil"),
            Value::Bool(is_true) => write!(f, "{is_true}"),
            Value::Int(number) => write!(f, "{number}"),
            Value::Text(text) => write!(f, "{text:?}"),
            Value::List(items) => {
                f.write_str("[")?;
                list(f, items)?;
                f.write_str("]")
            }
            Value::Map(pairs) => {
                f.write_str("{")?;
                for (index, (name, value)) in pairs.iter().enumerate() {
                    write!(f, "{}{name} {value}", if index > 0 { ", " } else { "" })?;
                }
                f.write_str("}")
            }
            Value::Lock(Lock { lock, owner, token, .. }) => {
                write!(f, "lock {lock}")?;
                if let Some(owner) = owner {
                    write!(f, " for {owner}")?;
                }
                token.iter().try_for_each(|token| write!(f, ", token {token}"))
            }
        }
    }
}
