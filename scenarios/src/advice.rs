//! Proposes the changes that address a failure. `verdict` has decided that there is one.
//!
//! [`attribution`] finds the faults and settings that a failure needs. [`remedy`] diagnoses one run, and tests each change on its seed. [`design`] selects the changes that a review then
//! puts through all of its tests.

pub(crate) mod attribution;
mod design;
pub(crate) mod incident;
pub(crate) mod remedy;
pub(crate) mod safeguards;
mod trial;
