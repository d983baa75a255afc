//! Redis commands, replies and errors.

use std::sync::Arc;
use std::time::Duration;

use fencepost_sim::{Message, NodeId};

use crate::base::rpc::NoReply;
use crate::resources::ledger;

/// A key or a value.
pub type Text = Arc<str>;

/// The subset of Redis commands that locks use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// `SET key value NX PX px`.
    SetNxPx {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
        /// The TTL, in milliseconds.
        px: i64,
    },
    /// `SET key value PX px`, or without `PX`: overwrites, and drops the old deadline.
    Set {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
        /// The TTL, in milliseconds. `None` means no expiry.
        px: Option<i64>,
    },
    /// `SETNX key value`: sets an absent key, without a TTL.
    SetNx {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
    },
    /// The script that applies a request to a ledger in this Redis.
    Ledger {
        /// The ledger's key.
        key: Text,
        /// The request.
        request: Box<ledger::Request>,
    },
    /// `GETSET key value`: overwrites the key, clears its TTL and returns the old value.
    GetSet {
        /// The key.
        key: Text,
        /// The new value.
        value: Text,
    },
    /// `PEXPIRE key px`.
    Pexpire {
        /// The key.
        key: Text,
        /// The new TTL, in milliseconds.
        px: i64,
    },
    /// `PTTL key`.
    Pttl {
        /// The key.
        key: Text,
    },
    /// `GET key`.
    Get {
        /// The key.
        key: Text,
    },
    /// `DEL key`.
    Del {
        /// The key.
        key: Text,
    },
    /// `DELEX key IFEQ value` (8.4): compare and delete in one command.
    DelexIfeq {
        /// The key.
        key: Text,
        /// The expected value.
        value: Text,
    },
    /// `INCR key`.
    Incr {
        /// The key.
        key: Text,
    },
    /// `EVAL script`: runs a script atomically.
    Eval(Script),
    /// `EVALSHA digest`: runs a script that the server has cached since its last start.
    EvalSha(Script),
    /// `WAIT replicas timeout` or `WAITAOF local replicas timeout`: blocks until earlier writes have enough
    /// copies or the timeout expires, then returns the number of copies.
    Wait {
        /// The required copies.
        copies: Copies,
        /// The maximum wait. Zero means no limit.
        timeout: Duration,
    },
}

/// A replication and durability requirement for `WAIT` or `WAITAOF`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copies {
    /// Whether a copy must be in an fsynced AOF (`WAITAOF`).
    pub(crate) on_disk: bool,
    /// 1 if the primary must also have fsynced the write, otherwise 0.
    pub(crate) local: u32,
    /// The required number of replicas.
    pub(crate) replicas: u32,
}

impl Copies {
    /// `INFO`, then `WAIT` for its `connected_slaves`, as one command. The reply holds both results. As in Redisson's
    /// `syncedEval`, it fails only if replicas are connected and none of them acknowledges.
    pub(super) const CONNECTED: Copies = Copies::in_memory(u32::MAX);

    /// Returns a `WAIT` requirement.
    pub(crate) const fn in_memory(replicas: u32) -> Self {
        Copies { on_disk: false, local: 0, replicas }
    }

    /// Returns a `WAITAOF` requirement.
    pub const fn on_disk(local: u32, replicas: u32) -> Self {
        Copies { on_disk: true, local, replicas }
    }

    pub(super) fn is_satisfied_by(self, reply: &Reply) -> bool {
        match *reply {
            Reply::Integers([connected, replicas]) if self == Copies::CONNECTED => {
                connected == 0 || replicas > 0
            }
            Reply::Integer(replicas) => replicas >= self.replicas.into(),
            Reply::Integers([local, replicas]) => {
                local >= self.local.into() && replicas >= self.replicas.into()
            }
            _ => false,
        }
    }
}

impl Command {
    /// Returns the key that the command operates on, or `None` for `WAIT` and `WAITAOF`.
    pub fn key(&self) -> Option<&Text> {
        match self {
            Command::SetNxPx { key, .. }
            | Command::Set { key, .. }
            | Command::SetNx { key, .. }
            | Command::GetSet { key, .. }
            | Command::Ledger { key, .. }
            | Command::Pexpire { key, .. }
            | Command::Pttl { key }
            | Command::Get { key }
            | Command::Del { key }
            | Command::DelexIfeq { key, .. }
            | Command::Incr { key } => Some(key),
            Command::Eval(script) | Command::EvalSha(script) => match script {
                Script::Acquire { key, .. }
                | Script::CompareAndDelete { key, .. }
                | Script::CompareAndExtend { key, .. }
                | Script::ExtendOrCreate { key, .. }
                | Script::Reentrant { key, .. } => Some(key),
            },
            Command::Wait { .. } => None,
        }
    }
}

/// A Lua script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Script {
    /// `if SET key value NX PX px then return INCR counter end`: the grant and its fencing token in one step.
    Acquire {
        /// The lock's key.
        key: Text,
        /// The random value that identifies the owner.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
        /// The key of the fencing token counter.
        counter: Text,
    },
    /// `if GET key == value then return DEL key end`: the documented release.
    CompareAndDelete {
        /// The lock's key.
        key: Text,
        /// The random value that identifies the owner.
        value: Text,
    },
    /// `if GET key == value then return PEXPIRE key px end`: the renewal that libraries use.
    CompareAndExtend {
        /// The lock's key.
        key: Text,
        /// The random value that identifies the owner.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
    /// `if GET key == value then return PEXPIRE key px elseif SET key value NX PX px then return 1 end`: what redsync
    /// sends with `WithSetNXOnExtend`.
    ExtendOrCreate {
        /// The lock's key.
        key: Text,
        /// The random value that identifies the owner.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
    /// An operation on a re-entrant lock.
    Reentrant {
        /// The operation.
        step: Reentrance,
        /// The lock's key.
        key: Text,
        /// The random value that identifies the owner.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
}

/// The scripts of Redisson's re-entrant lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reentrance {
    /// Acquire. If the lock is free or the caller owns it, increments the hold count, resets the TTL and
    /// returns `nil`. Otherwise returns `PTTL`.
    Acquire,
    /// Renew. If the caller owns the lock, resets the TTL and returns 1. Otherwise returns 0.
    Renew,
    /// Release. If the caller owns the lock, decrements the hold count and returns 1 if that deleted the key,
    /// or 0 if not. Otherwise returns `nil`.
    Release,
}

/// A server's response to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// `OK`.
    Ok,
    /// The null reply, such as for a missing key or a failed condition.
    Nil,
    /// An integer.
    Integer(i64),
    /// The local and replica counts of `WAITAOF`.
    Integers([i64; 2]),
    /// A bulk string.
    Bulk(Text),
    /// The result of [`Command::Ledger`].
    Ledger(Box<ledger::Response>),
    /// The command was rejected.
    Error(RedisError),
}

impl Message for Reply {}

/// The reason that a server rejected a command.
///
/// An error is a definite failure: the command changed nothing. An indeterminate command has no response at
/// all, because the connection breaks or the request times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedisError {
    /// A TTL is not positive, or its deadline is out of range.
    InvalidExpire,
    /// The value to increment is not an integer, or would overflow.
    NotAnInteger,
    /// The script is not in the script cache.
    NoScript,
    /// The server is a replica.
    ReadOnly,
    /// The server is loading its data after a restart.
    Loading,
    /// The server failed to write to its disk.
    Misconf,
    /// The server has reached `maxmemory`.
    Oom,
    /// The server has too few replicas to accept writes.
    NoReplicas,
    /// `WAITAOF` requires a local fsync, but the AOF is disabled.
    NoAppendonly,
    /// The server was demoted while the client was blocked in `WAIT` or `WAITAOF`. Whether the write was
    /// replicated is unknown.
    Unblocked,
    /// This node of a cluster owns the slot.
    Moved(NodeId),
    /// This node of a cluster may have the key, and serves one command after `ASKING`.
    Ask(NodeId),
    /// A migration has separated the command's keys.
    TryAgain,
    /// The cluster serves no slot.
    ClusterDown,
}

impl RedisError {
    /// Returns the error message that the client receives.
    pub fn message(self) -> &'static str {
        match self {
            RedisError::InvalidExpire => "ERR invalid expire time",
            RedisError::NotAnInteger => "ERR value is not an integer or out of range",
            RedisError::NoScript => "NOSCRIPT No matching script. Please use EVAL.",
            RedisError::ReadOnly => "READONLY You can't write against a read only replica.",
            RedisError::Loading => "LOADING Redis is loading the dataset in memory",
            RedisError::Oom => "OOM command not allowed when used memory > 'maxmemory'.",
            RedisError::Misconf => {
                "MISCONF Errors writing to the disk: commands that modify the data set are disabled"
            }
            RedisError::Moved(_) => "MOVED",
            RedisError::Ask(_) => "ASK",
            RedisError::TryAgain => "TRYAGAIN Multiple keys request during rehashing of slot",
            RedisError::ClusterDown => "CLUSTERDOWN The cluster is down",
            RedisError::NoReplicas => "NOREPLICAS Not enough good replicas to write.",
            RedisError::NoAppendonly => {
                "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
            }
            RedisError::Unblocked => {
                "UNBLOCKED force unblock from blocking operation, instance state changed"
            }
        }
    }
}

impl From<RedisError> for NoReply {
    fn from(error: RedisError) -> Self {
        NoReply::Error(error.message())
    }
}

/// Converts a TTL to milliseconds, saturating at `i64::MAX`.
pub(super) fn milliseconds(ttl: Duration) -> i64 {
    i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX)
}
