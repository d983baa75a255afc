//! Proposes the changes that address a failure. `verdict` has decided that there is one.
//!
//! [`remedy`] diagnoses one run, and tests each change on its seed. [`design`] selects the changes that a review then
//! puts through all of its tests.

mod design;
pub(crate) mod remedy;
pub(crate) mod safeguards;
mod trial;
