//! Quantities, names and quoting, as they appear in files and flags.

pub mod bound;
pub(crate) mod cron;
pub(crate) mod distinct;
pub mod escape;
pub mod fence_names;
pub mod key;
pub mod load;
pub(crate) mod lock_names;
pub mod nearest;
pub mod quantity;
pub mod shell;
pub(crate) mod source_code;
pub(crate) mod unknown_lock;
