//! What clients ask of a Redis server, and what it answers.

use std::sync::Arc;
use std::time::Duration;

use fencepost_sim::Message;

use crate::base::rpc::NoReply;

/// A key or a value.
pub type Text = Arc<str>;

/// A command, as far as locks need them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// `SET key value NX PX px`.
    SetNxPx {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
        /// How long it lives, in milliseconds.
        px: i64,
    },
    /// `SET key value PX px`, or without `PX`: overwrites, and drops the old deadline.
    Set {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
        /// How long it lives, in milliseconds; for ever if absent.
        px: Option<i64>,
    },
    /// `SETNX key value`: lives for ever.
    SetNx {
        /// The key.
        key: Text,
        /// The value.
        value: Text,
    },
    /// `GETSET key value`: overwrites, drops the old deadline, and replies what was there.
    GetSet {
        /// The key.
        key: Text,
        /// The new value.
        value: Text,
    },
    /// `PEXPIRE key px`, whatever it holds.
    Pexpire {
        /// The key.
        key: Text,
        /// How long it lives from now on, in milliseconds.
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
    /// `DEL key`, whatever it holds.
    Del {
        /// The key.
        key: Text,
    },
    /// `DELEX key IFEQ value` (8.4): compare and delete in one command.
    DelexIfeq {
        /// The key.
        key: Text,
        /// What it must hold.
        value: Text,
    },
    /// `INCR key`.
    Incr {
        /// The key.
        key: Text,
    },
    /// `EVAL script`: runs to its end with nothing interleaved.
    Eval(Script),
    /// `EVALSHA digest`: the same, if the server has seen the script since it was started.
    EvalSha(Script),
    /// `WAIT replicas timeout`, or `WAITAOF local replicas timeout`: answers once there are so many copies of what was
    /// written, or after the time-out; with how many there are.
    Wait {
        /// How many.
        copies: Copies,
        /// For how long it waits.
        timeout: Duration,
    },
}

/// How many copies of what it wrote a client wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copies {
    /// Whether a copy counts only once a log has it that is synced: `WAITAOF`.
    pub on_disk: bool,
    /// 1 if the server that was written to must have such a log, too.
    pub local: u32,
    /// How many replicas.
    pub replicas: u32,
}

impl Copies {
    /// Those of `WAIT`.
    pub const fn in_memory(replicas: u32) -> Self {
        Copies { on_disk: false, local: 0, replicas }
    }

    /// Those of `WAITAOF`.
    pub const fn on_disk(local: u32, replicas: u32) -> Self {
        Copies { on_disk: true, local, replicas }
    }

    /// Whether a reply says that there are so many.
    pub(super) fn are_told(self, reply: &Reply) -> bool {
        match *reply {
            Reply::Integer(replicas) => replicas >= self.replicas.into(),
            Reply::Integers([local, replicas]) => {
                local >= self.local.into() && replicas >= self.replicas.into()
            }
            _ => false,
        }
    }
}

impl Command {
    /// The key that it is about, if there is one.
    pub fn key(&self) -> Option<&Text> {
        match self {
            Command::SetNxPx { key, .. }
            | Command::Set { key, .. }
            | Command::SetNx { key, .. }
            | Command::GetSet { key, .. }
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
        /// The random value of its client.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
        /// The counter that tokens come from.
        counter: Text,
    },
    /// `if GET key == value then return DEL key end`: the release of the documentation.
    CompareAndDelete {
        /// The lock's key.
        key: Text,
        /// The random value of its client.
        value: Text,
    },
    /// `if GET key == value then return PEXPIRE key px end`: the extension of the libraries.
    CompareAndExtend {
        /// The lock's key.
        key: Text,
        /// The random value of its client.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
    /// `if GET key == value then return PEXPIRE key px elseif SET key value NX PX px then return 1 end`: what redsync
    /// sends with `WithSetNXOnExtend`.
    ExtendOrCreate {
        /// The lock's key.
        key: Text,
        /// The random value of its client.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
    /// A step of a lock that its holder can enter more than once.
    Reentrant {
        /// Which one.
        step: Reentrance,
        /// The lock's key.
        key: Text,
        /// The random value of its client.
        value: Text,
        /// The lease, in milliseconds.
        px: i64,
    },
}

/// The scripts of Redisson, whose locks count how often their holder has entered them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reentrance {
    /// If nobody has the lock, or the caller has, count one up and give it the lease: `nil`. Else `PTTL`.
    Enter,
    /// If the caller has the lock, give it the lease anew: 1. Else 0.
    Stay,
    /// If the caller has the lock, count one down: 0 if it is still inside, and 1 if that deleted the lock. Else `nil`.
    Leave,
}

/// What a server answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// `OK`.
    Ok,
    /// Nothing there, or not done.
    Nil,
    /// A number.
    Integer(i64),
    /// Two numbers.
    Integers([i64; 2]),
    /// A value.
    Bulk(Text),
    /// Not executed.
    Error(RedisError),
}

impl Message for Reply {}

/// Why a server does not execute a command.
///
/// After any of these the client knows for certain that nothing was changed. What may have been executed all the same
/// has no answer at all: the connection breaks, or nothing comes in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedisError {
    /// A TTL is not positive, or its deadline is out of range.
    InvalidExpire,
    /// What shall be counted up is no number.
    NotAnInteger,
    /// It has not seen the script since it was started.
    NoScript,
    /// The server is a replica.
    ReadOnly,
    /// It has just been started, and loads what its disk has.
    Loading,
    /// It could not write to its disk.
    Misconf,
    /// Its memory is full.
    Oom,
    /// The server has too few replicas to take writes.
    NoReplicas,
    /// Nobody can wait for a log that the server does not write.
    NoAppendonly,
    /// The server has become a replica while the client waited for others to have what it wrote. Whether they do, nobody
    /// knows.
    Unblocked,
}

impl RedisError {
    /// The error as the client reads it.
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

/// A TTL as commands have it.
pub(super) fn milliseconds(ttl: Duration) -> i64 {
    i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX)
}
