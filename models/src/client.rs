//! The client runtime, shared by all locks.
//!
//! [`lock`] defines the traits that a lock implements. [`session`] drives them: it acquires, renews, checks and
//! releases. [`ledger`] accesses the protected resource on behalf of a holder.

pub mod advice;
pub(crate) mod driver;
pub(crate) mod endpoints;
pub(crate) mod journal;
pub mod ledger;
pub mod lock;
pub(crate) mod owner;
pub mod profile;
pub mod retry;
pub mod session;
