//! Proposes the changes that address a failure. `verdict` has decided that there is one.
//!
//! No change is recommended until it has been run. For one failing run, the steps are:
//!
//! ```text
//! failure      Redis loses power, restarts without A's lock and grants it to B. A debit is lost.
//! attribution  Without the power loss no debit is lost, so that is the cause. A slow link was harmless.
//! diagnosis    The server acknowledged the grant before it had synced it.
//! candidates   Sync every write, or add a version check.
//! trial        The same seed runs again with each. A candidate is a fix if the power loss still
//!              happens, the work finishes and no debit is lost.
//! ```
//!
//! - `attribution` finds the faults and settings that a failure needs.
//! - [`remedy`] diagnoses one run and selects the candidates, and `trial` tests each on that run's seed.
//! - [`instruction`] words a change for the real system.
//! - [`safeguards`] proposes the settings against a hazard, even if no run has shown it.

pub(crate) mod attribution;
pub mod instruction;
pub mod remedy;
pub mod safeguards;
mod trial;
