//! Decides what results mean. Every command and output format takes its claims, rankings and fixes from here.
//!
//! A zero is not a pass. A design *withstands* a fault only if the fault was put to the test and a known mechanism
//! explains why the data survived it.

mod case;
mod claim;
mod remedy;

pub use case::Case;
pub use claim::{Basis, Claim, sound_fences};
pub use remedy::{Cause, Remedy, fixes};
