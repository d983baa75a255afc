//! Built-in models: registers, a key-value store, a set and locks.
//!
//! A model behaves like its namesake in Knossos or in Jepsen's Hazelcast tests, where one exists.

mod locks;
mod observed;
mod registers;
mod strict;

pub use locks::{LockOp, Locks, Permit};
pub(crate) use locks::{lock_of, lock_op, owner_of, require_token, token_of, validate_value};
pub(crate) use observed::ObservedKeyValue;
pub use registers::{Access, Edit, KeyValue, MultiRegister, Register, Set};
pub(crate) use strict::StrictNil;
